"""Raw values over HTTP in a cluster."""

import http.client
import json
import random
import urllib.parse

import program
from database_case import DatabaseCase

DATA = random.Random(1).randbytes(3 << 20)
UPLOAD = "value/upload?key=model&upload=first"


class Values(DatabaseCase):
    def call(self, node, method, path, body=None, headers=None):
        address = urllib.parse.urlsplit(node.ready["http"]).netloc
        connection = http.client.HTTPConnection(address, timeout=program.PATIENCE)
        self.addCleanup(connection.close)
        connection.request(method, "/v1/" + path, body, headers or {})
        response = connection.getresponse()
        reply = response.read()
        self.assertEqual(response.status, 200, reply[:200])
        return reply

    def test_any_node_transfers_a_value_and_continues_an_upload(self):
        options = ("--http", "127.0.0.1:0", "--timeout", "30s")
        owner = self.node("a", *options)
        self.put("key", "value")
        other = self.node("b", *options)
        self.await_shards("owner", ["a"])
        self.call(other, "PUT", "value?key=file", DATA)
        self.assertTrue(self.call(other, "GET", "value?key=file") == DATA)

        half = len(DATA) // 2
        self.call(other, "PUT", UPLOAD, DATA[:half // 2])
        self.call(owner, "PUT", UPLOAD, DATA[half // 2:half],
                  {"Content-Range": f"bytes {half // 2}-{half - 1}/*"})
        self.stop(owner)
        done = self.call(other, "PUT", UPLOAD, DATA[half:],
                         {"Content-Range": f"bytes {half}-{len(DATA) - 1}/*"})
        stub = json.loads(done)["stub"]
        self.call(other, "POST", "put", json.dumps({"key": "model", "stub": stub}))
        self.assertTrue(self.call(other, "GET", "value?key=model") == DATA)


if __name__ == "__main__":
    program.main()
