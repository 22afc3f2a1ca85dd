"""`waggle mcp` at the level of JSON-RPC lines."""

import itertools
import pathlib
import subprocess
import sys
import time

from program import PATIENCE, PROGRAM, Case, main


class McpTest(Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve()
        self.ids = itertools.count(1)
        self.connect()

    def connect(self, *flags):
        self.mcp = self.start("mcp", "--id", "ada", "--coordinator", self.endpoint, *flags)

    def send(self, method, **params):
        number = next(self.ids)
        self.mcp.send({"jsonrpc": "2.0", "id": number, "method": method, "params": params})
        return number

    def receive(self, number):
        response = self.mcp.next_event(time.monotonic() + PATIENCE)
        self.assertEqual(response["id"], number)
        return response.get("error") or response["result"]

    def request(self, method, **params):
        return self.receive(self.send(method, **params))

    def call(self, tool, /, **arguments):
        return self.request("tools/call", name=tool, arguments=arguments)["structuredContent"]

    def test_bad_messages_get_errors_and_the_server_goes_on(self):
        start = '{"jsonrpc":"2.0","id":"x",'
        for line, number, code in [
            ("nonsense", None, -32700), ("[" * 1000, None, -32700), (start, "x", -32700),
            ("[]", None, -32600), ('{"id":1,"method":"ping"}', 1, -32600),
            ('{"jsonrpc":"2.0","id":{},"method":"ping"}', None, -32600),
            (start + '"method":3}', "x", -32600), (start + '"method":"nope"}', "x", -32601),
            (start + '"method":"ping","params":[]}', "x", -32600),
            (start + '"method":"tools/call"}', "x", -32602), ("x" * (17 << 20), None, -32600),
        ]:
            self.mcp.send(line)
            self.assertEqual(self.receive(number)["code"], code, line[:80])
        self.mcp.send("", start + '"result":{}}', '{"jsonrpc":"2.0","method":"unknown"}')
        self.assertIn("key", self.call("state_write", action="put", kee="k")["text"])
        self.assertEqual(self.call("changes", since=0, limit=0)["code"], "rejected")
        self.assertTrue(self.call("state_write", action="put", key="k", value=1)["ok"])

    def test_versions_are_negotiated(self):
        for asked, agreed in (("2024-11-05", "2024-11-05"), ("1999", "2025-11-25")):
            result = self.request("initialize", protocolVersion=asked)
            self.assertEqual(result["protocolVersion"], agreed)
        error = self.request("tools/list", _meta={"io.modelcontextprotocol/protocolVersion": "9"})
        self.assertEqual((error["code"], error["data"]["supported"]), (-32022, ["2026-07-28"]))

    def test_changes_come_in_pages_of_whole_commits_and_can_be_awaited(self):
        self.out("state", "put", "first", "0")
        cursor = self.call("state_read", action="list")["at"]
        self.call("state_write", action="group", entries=[{"op": "incr", "key": k} for k in "yz"])
        self.call("state_write", action="incr", key="a")
        for expected in ((["y", "z"], True), (["a"], False), ([], False)):
            page = self.call("changes", since=cursor, limit=1, wait="50ms")
            self.assertEqual(([one["key"] for one in page["changes"]], page["more"]), expected)
            cursor = page["to"]
        poll = self.send("tools/call", name="changes",
                         arguments={"since": cursor, "prefix": "plan", "wait": "1h"})
        self.call("state_write", action="incr", key="a")
        self.out("state", "put", "plan", "go")
        [change] = self.receive(poll)["structuredContent"]["changes"]
        self.assertEqual(change["value"], "go")

    def test_lists_come_in_pages(self):
        for name in "abc":
            self.call("task_write", action="task_add", title=name, task_id=name)
        first = self.call("task_read", action="task_list", limit=2)
        rest = self.call("task_read", action="task_list", offset=first["next_offset"])
        self.assertEqual([task["id"] for task in first["tasks"] + rest["tasks"]], list("abc"))
        self.assertNotIn("next_offset", rest)

    def test_the_advanced_tool_has_history_but_no_administration(self):
        for value in (1, 2):
            self.call("state_write", action="put", key="k", value=value)
        self.assertIn("at", self.call("advanced", action="restore", describe=True)["example"])
        self.call("advanced", action="restore", arguments={"key": "k", "at": 1})
        self.assertFalse(self.call("advanced", action="clear", arguments={"yes": True})["ok"])
        self.assertEqual(self.call("state_read", action="get", key="k")["value"], 1)

    def test_a_cancelled_call_gets_no_response_and_keeps_no_claim(self):
        token = self.out("claim", "take", "k").strip()
        waiting = self.send("tools/call", name="claim",
                            arguments={"action": "claim", "pattern": "k", "wait": "20s"})
        self.call("state_write", action="incr", key="other")
        self.mcp.send({"jsonrpc": "2.0", "method": "notifications/cancelled",
                       "params": {"requestId": waiting}})
        self.request("ping")
        self.out("claim", "release", "k", "--token", token)
        self.out("claim", "take", "k", "--wait", "30s")
        self.assertEqual(self.request("ping"), {})

    def test_a_lost_claim_is_noticed_and_others_end_with_the_input(self):
        self.call("claim", action="claim", pattern="kept")
        token = self.call("claim", action="claim", pattern="k")["token"]
        self.out("claim", "release", "k", "--token", token)
        self.assertEqual(self.call("advanced", action="delta")["notices"][0]["event"], "claim_lost")
        self.mcp.close_input()
        self.assertEqual(self.mcp.wait(), 0)
        self.assertEqual(self.json("claim", "ls")["claims"], [])

    def test_a_write_without_a_coordinator_is_safe_to_retry(self):
        self.server.end()
        self.connect("--timeout", "200ms")
        self.assertEqual(self.call("state_write", action="incr", key="n")["code"], "unavailable")
        self.serve(listen=self.endpoint)
        self.until(lambda: self.call("state_write", action="incr", key="n")["ok"], "a connection")
        self.assertEqual(self.out("state", "get", "n").strip(), "1")

    def test_the_example_runs(self):
        example = pathlib.Path(__file__).resolve().parents[2] / "examples/mcp_tasks.py"
        output = subprocess.check_output([sys.executable, example, PROGRAM], timeout=PATIENCE)
        self.assertIn(b"the task is done: 4 words", output)


if __name__ == "__main__":
    main()
