"""A failed call with privacy settings blocks its entity through moves and takeovers."""

import http.client
import json
import signal
import urllib.parse

import program
from move_case import MoveCase

PRIVATE = {"privacy": {"precision": 100}}


def update(entity, **settings):
    return {"space": "yard", "entity": entity, "at": [12, 34], **settings}


class FailedPrivacy(MoveCase):
    member = None

    def post(self, node, path, *lines):
        address = urllib.parse.urlsplit(node.ready["http"]).netloc
        connection = http.client.HTTPConnection(address, timeout=program.PATIENCE)
        self.addCleanup(connection.close)
        connection.request("POST", "/v1/" + path, "\n".join(map(json.dumps, lines)),
                           {"Waggle-Member": self.member} if self.member else {})
        return json.load(connection.getresponse())

    def test_a_block_and_a_gap_in_a_trail_outlast_a_move_and_a_takeover(self):
        first = self.node("a", "--cluster-shards", 2)
        command = "presence set van --space yard --at 12,34 --timeout 30s".split()
        past = "presence near --space yard --past".split()
        self.out(*command, "--trail", "1h")
        self.expect(2, *command, "--privacy", "blur")
        self.move(1 - self.shard_of())
        self.assertIn("privacy", self.expect(1, *command).stderr)
        self.assertTrue(self.json(*past)["truncated"])
        self.node("b")
        self.stop(first)
        self.assertIn("privacy", self.expect(1, *command).stderr)
        self.assertTrue(self.json(*past)["truncated"])
        self.out(*command, "--privacy", "{}")

    def test_calls_that_a_disconnected_member_drops_block_later_updates(self):
        front = self.node("a", "--http", "127.0.0.1:0", "--timeout", "2s")
        self.put("key", "value")
        opened = self.post(front, "members", {"id": "ada", "ttl": "5m", "sequenced": True})
        self.member = opened["member"]
        owner = self.node("b", lease="60s", heartbeat="200ms")
        self.admin("drain", "a")
        self.await_shards("owner", ["b"])

        def move(entity, **settings):
            return self.post(front, "presence_set", update(entity, **settings)).get("text", "")

        self.until(lambda: not move("witness"), "the member follows the takeover")
        owner.signal(signal.SIGSTOP)
        self.until(lambda: "not connected" in move("witness"), "the member is disconnected")
        self.assertIn("not connected", move("expired", **PRIVATE))
        self.post(front, "members/calls", {"seq": 1},
                  update("abandoned", op="presence_set", privacy={}),
                  update("abandoned", op="presence_set", **PRIVATE), {"abandon": 2})
        owner.signal(signal.SIGCONT)
        self.until(lambda: not move("witness"), "the member is connected")
        for entity in "expired", "abandoned":
            self.assertIn("privacy", move(entity), entity)


if __name__ == "__main__":
    program.main()
