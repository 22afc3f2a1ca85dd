"""Members over HTTP in a cluster."""

import http.client
import json
import urllib.parse

import program
from database_case import DatabaseCase


class Members(DatabaseCase):
    member = None

    def call(self, node, path, status=200, **arguments):
        address = urllib.parse.urlsplit(node.ready["http"]).netloc
        connection = http.client.HTTPConnection(address, timeout=program.PATIENCE)
        self.addCleanup(connection.close)
        connection.request("POST", "/v1/" + path, json.dumps(arguments),
                           {"Waggle-Member": self.member} if self.member else {})
        response = connection.getresponse()
        body = json.load(response)
        self.assertEqual(response.status, status, body)
        return body

    def test_a_member_keeps_its_claim_through_takeovers(self):
        options = ("--http", "127.0.0.1:0", "--timeout", "30s")
        first = self.node("a", *options)
        self.put("key", "value")
        second = self.node("b", *options)
        self.await_shards("owner", ["a"])
        self.member = self.call(first, "members", id="ada", ttl="5m")["member"]
        token = self.call(first, "claim", pattern="count", ttl="5m")["token"]
        self.assertIn("another node", self.call(second, "members/renew", 410)["text"])

        self.admin("drain", "a")
        self.await_shards("owner", ["b"])
        self.call(first, "incr", key="count")
        third = self.node("c", *options)
        self.stop(second)
        self.call(first, "incr", key="count")
        # The drained node may have stood in. A goodbye during its handover could be lost.
        self.await_shards("owner", ["c"])

        self.assertEqual(self.call(first, "get", key="count")["value"], 2)
        self.assertEqual(self.call(first, "claim_renew", pattern="count")["token"], token)
        self.call(first, "leave")
        self.member = None
        self.call(third, "claim", pattern="count", wait="10s")


if __name__ == "__main__":
    program.main()
