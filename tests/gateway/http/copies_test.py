"""The server's copies of a value end with a purge, or with the right to read it."""

import json

import program
from http_case import next_event
from mcp_test import McpHttpCase
from members_test import Member

RULES = """
[[rule]]
agents = ["~client"]
allow = ["read", "write", "administer"]

[[rule]]
agents = ["guest"]
keys = ["%s"]
allow = ["read"]

[[rule]]
agents = ["guest"]
allow = ["write"]
"""


class Copies(McpHttpCase):
    def setUp(self):
        super().setUp()
        self.token = self.out("token", "new", "guest", "--tokens", "tokens").strip()
        self.rules = self.directory / "rules.toml"
        self.rules.write_text(RULES % "*")
        self.rules.chmod(0o600)
        self.serve_http("--memory", "--http-tokens", "tokens", "--access-rules", self.rules)

    def check_copies_end_with(self, end):
        self.put("big", "hunter2" * 20_000)
        self.put("password", "hunter2")
        guest, session = Member(self).listen(), self.initialize()
        guest("subscribe", pattern="password")
        while not guest.wait_for("change")["changes"]:
            pass
        long = self.tool(session, "state_read", action="get", key="big")["shortened"]["result_id"]
        callers = [{"Idempotency-Key": "one"}, {"Idempotency-Key": "one", **guest.headers}]

        def repeat(status):
            for headers in callers:
                self.call("/v1/incr", {"key": "n"}, {**headers, "Idempotency-Key": "two"})
            put = {"key": "password", "value": "z", "if_absent": True}
            return [str(self.call("/v1/put", put, headers, status=status)) for headers in callers]

        for _ in range(2):
            self.assertTrue(all("hunter2" in body for body in repeat(409)))
            self.assertIn("hunter2", self.tool(session, "result_read", result_id=long)["part"])
            self.reload()

        end()
        self.assertNotIn("hunter2", str(repeat(504)))
        self.assertEqual(self.call("/v1/get?key=n")["value"], 2)
        self.assertEqual(self.tool(session, "result_read", result_id=long)["code"], "not_found")
        guest.listen("0")
        guest("subscribe", pattern="n")
        events = [next_event(guest.events)]
        while '"key": "n"' not in json.dumps(events[-1]):
            events.append(next_event(guest.events))
        self.assertIn("lagged", [event["event"] for event in events])
        self.assertNotIn("hunter2", str(events))

    def test_a_purge_from_the_command_line(self):
        self.check_copies_end_with(lambda: self.out("state", "rm", "password", "--purge"))

    def test_a_loss_of_read_permission(self):
        def restrict():
            self.rules.write_text(RULES % "n")
            self.reload()
        self.check_copies_end_with(restrict)


if __name__ == "__main__":
    program.main()
