"""A cursor that resumes a copy notices new access rules."""

import json
import signal
from typing import Any

import program
import waggle
from http_case import HttpCase

RULES = """
[[rule]]
agents = ["boss"]
allow = ["read", "write"]

[[rule]]
agents = ["reader", "~client"]
keys = ["%s"]
allow = ["read"]
"""


class CursorRules(HttpCase):
    def setUp(self) -> None:
        super().setUp()
        boss, reader = (self.out("token", "new", name, "--tokens", "tokens").strip()
                        for name in ("boss", "reader"))
        self.write_rules("a")
        self.serve_http("--http-tokens", "tokens", "--access-rules", "rules.toml")
        self.token = self.boss = boss
        for key in "ab":
            self.put(key)
        self.token = reader

    def write_rules(self, pattern: str) -> None:
        (self.directory / "rules.toml").write_text(RULES % pattern)

    def allow(self, pattern: str, keys: list[str]) -> None:
        self.write_rules(pattern)
        self.server.signal(signal.SIGHUP)
        self.until(lambda: [one["key"] for one in self.call("/v1/list")["records"]] == keys,
                   "the new rules apply")

    def test_the_operation_changes_starts_over(self) -> None:
        agent = self.attached_agent("reader")

        def ask_agent(since: str) -> Any:
            agent.send({"op": "changes", "since": since, "or_snapshot": True, "id": since})
            return agent.wait_for("result", id=since)["result"]

        def ask_server(since: str) -> Any:
            return self.call("/v1/changes", {"since": since, "or_snapshot": True})

        cursor = ask_server("0")["to"]
        for pattern, keys in (("b", ["b"]), ("*", ["a", "b"]), ("a", ["a"])):
            self.assertEqual(self.call("/v1/changes", {"since": cursor})["changes"], [])
            self.allow(pattern, keys)
            self.assertIn("access rules",
                          self.call("/v1/changes", {"since": cursor}, status=410)["text"])
            for delta in (ask_agent(cursor), ask_server(cursor),
                          self.json("delta", "--since", cursor, "--or-snapshot")):
                self.assertEqual((delta["snapshot"], [one["key"] for one in delta["changes"]]),
                                 (True, keys))
            cursor = delta["to"]

    def test_the_cursor_of_a_read_is_stale_only_for_a_reader_with_new_permissions(self) -> None:
        first = self.call("/v1/get", {"key": "a"})["cursor"]
        for pattern, keys in (("b", ["b"]), ("*", ["a", "b"]), ("a", ["a"])):
            cursor = self.call("/v1/list")["cursor"]
            self.assertEqual(self.call("/v1/changes", {"since": cursor})["changes"], [])
            self.allow(pattern, keys)
            for since in (cursor, int(cursor.partition("@")[2])):
                self.call("/v1/changes", {"since": since}, status=410)
        self.token = self.boss
        self.assertEqual(self.call("/v1/changes", {"since": first})["changes"], [])

    def test_a_running_agent_accepts_a_cursor_of_the_new_rules(self) -> None:
        agent = self.attached_agent("reader")
        agent.ask(op="changes", since=0, id=1)
        self.allow("b", ["b"])
        reply = agent.ask(op="changes", since=self.call("/v1/changes", {"since": 0})["to"], id=2)
        self.assertEqual((reply["result"]["reset"], reply["result"]["changes"]), (False, []))

    def test_running_feeds_get_the_keys_that_become_readable(self) -> None:
        tail = self.start("tail", "--json", "--from", "0", "--coordinator", self.endpoint)
        log_tail = self.start("tail", "--json", "--every-change", "--from", "0",
                              "--coordinator", self.endpoint)
        log_tail.wait_for("change", key="a")
        tail.wait_for("change", key="a")
        with waggle.Agent("reader", self.endpoint) as agent:
            with agent.changes(since=0, timeout=program.PATIENCE) as feed:
                self.assertEqual(next(feed).key, "a")
                self.allow("*", ["a", "b"])
                self.assertIn("b", (change.key for change in feed))
        tail.wait_for("reset")
        tail.wait_for("change", key="b")
        self.assertEqual(log_tail.wait(), 5)

    def test_a_cursor_from_a_live_feed_starts_over(self) -> None:
        with waggle.Agent("reader", self.endpoint) as agent:
            with agent.changes(timeout=program.PATIENCE) as feed:
                with waggle.Agent("boss", self.endpoint) as boss:
                    boss.put("a", "new")
                cursor = next(feed).cursor
            self.allow("b", ["b"])
            with agent.changes(since=cursor, timeout=program.PATIENCE) as feed:
                self.assertTrue(next(feed).reset)
                self.assertEqual(next(feed).key, "b")

    def test_a_cursor_from_any_page_resumes_without_a_gap(self) -> None:
        self.allow("p*", [])
        keys = [f"p{number}" for number in range(6)]
        with waggle.Agent("boss", self.endpoint) as boss:
            for key in keys:
                boss.put(key, key * 400_000)
        with waggle.Agent("reader", self.endpoint) as agent:
            with agent.changes(since=0, timeout=program.PATIENCE) as feed:
                changes = [next(feed) for _ in keys]
        self.assertEqual([change.key for change in changes], keys)
        for read in (2, 4):
            rest = self.json("delta", "--since", changes[read - 1].cursor)["changes"]
            self.assertLessEqual(set(keys[read:]), {one["key"] for one in rest})

    def test_such_a_cursor_also_names_a_revision(self) -> None:
        delta = self.call("/v1/changes", {"since": 0})
        read = self.call("/v1/get", {"key": "a", "at": delta["to"]})
        self.assertEqual((read["value"], read["cursor"]), ("x", f"{delta['epoch']}@2"))

    def test_tail_starts_over(self) -> None:
        def tail(cursor: str) -> list[Any]:
            lines = self.out("tail", "--json", "--from", cursor, "--count", "1").splitlines()
            return [json.loads(line) for line in lines]

        cursor = tail("0")[-1]["cursor"]
        self.allow("b", ["b"])
        self.assertEqual([(one["event"], one.get("key")) for one in tail(cursor)],
                         [("reset", None), ("change", "b"), ("cursor", None)])


class FirstRules(HttpCase):
    def test_a_cursor_from_before_the_first_rules_starts_over(self) -> None:
        self.serve_http("--data", "store")
        for key in "ab":
            self.put(key)
        cursor = self.call("/v1/changes", {"since": 0})["to"]
        self.server.signal(signal.SIGTERM)
        self.server.wait()
        (self.directory / "rules.toml").write_text(RULES % "a")
        self.serve_http("--data", "store", "--access-rules", "rules.toml")

        self.call("/v1/changes", {"since": cursor}, status=410)
        delta = self.json("delta", "--since", cursor, "--or-snapshot")
        self.assertEqual((delta["snapshot"], [one["key"] for one in delta["changes"]]),
                         (True, ["a"]))
        self.assertEqual(self.json("delta", "--since", delta["to"])["changes"], [])
        self.assertIn('"reset"', self.out("tail", "--json", "--from", cursor, "--count", "1"))
        self.assertEqual(self.call("/v1/get", {"key": "a", "at": cursor})["value"], "x")

        boss = self.attached_agent("boss")
        self.assertEqual(boss.ask(op="changes", since=cursor)["result"]["changes"], [])
        boss.send({"op": "put", "key": "a", "value": "new"})
        boss.wait_for("settled")
        listed = self.call("/v1/list")["cursor"]
        self.assertEqual(self.call("/v1/changes", {"since": listed})["changes"], [])

        self.server.end()
        self.serve_http("--data", "store")
        self.call("/v1/changes", {"since": listed}, status=410)
        for cursor in (self.call("/v1/list")["cursor"], self.json("delta", "--since", 0)["to"]):
            self.assertEqual(self.call("/v1/changes", {"since": cursor})["changes"], [])


if __name__ == "__main__":
    program.main()
