"""The operation log through the real program: history, undo, retention, export and import."""

import json
import random
import re
import signal

import program

EVERY_TYPE = [
    {"op": "put", "key": "text", "value": "north", "metadata": {"source": "test"}},
    {"op": "put", "key": "json", "value": {"a": [1, 2.5]}},
    {"op": "put", "key": "bytes", "base64": "/wA="},
    {"op": "put", "key": "multi", "value": "one", "beside": True},
    *({"op": "incr", "key": kind, "amount": 5, "type": kind}
      for kind in ("counter", "grow-counter", "resettable-counter", "bounded-counter")),
    *({"op": "add", "key": kind, "elements": ["a", "b"], "type": kind}
      for kind in ("set", "grow-set", "remove-wins-set")),
    {"op": "remove", "key": "remove-wins-set", "elements": ["a"], "type": "remove-wins-set"},
    {"op": "max", "key": "max", "value": 0.1},
    {"op": "min", "key": "min", "value": -3},
    {"op": "once", "key": "once"},
    {"op": "on", "key": "enabled", "type": "enable-flag"},
    {"op": "off", "key": "disabled", "type": "disable-flag"},
    {"op": "append", "key": "song", "text": "hüm"},
    {"op": "append", "key": "list", "elements": ["x", "y"]},
    {"op": "setfield", "key": "map", "field": ["home", "city"], "value": "Oslo"},
    {"op": "append", "key": "map", "field": "notes", "text": "nested"},
]
RULES = """
[[rule]]
agents = ["boss"]
allow = ["read", "write"]
[[rule]]
agents = ["~client"]
keys = ["open/*"]
allow = ["read", "write"]
"""


def put(key, value):
    return {"op": "put", "key": key, "value": value}


def json_lines(items):
    return "".join(json.dumps(item) + "\n" for item in items)


class HistoryCase(program.Case):
    def lines(self, *arguments, **options):
        return [json.loads(line) for line in self.out(*arguments, **options).splitlines()]

    def log(self, *arguments):
        return self.lines("log", "--json", *arguments)

    def write(self, name, *calls):
        """Runs the calls on an agent, and returns the last revision."""
        events = self.lines("agent", "run", "--id", name, input=json_lines(calls))
        settled = [event for event in events if event["event"] == "settled" and event["ok"]]
        self.assertEqual(len(settled), len(calls), [e for e in events if "text" in e])
        return settled[-1]["revision"]

    def values(self, *arguments):
        volatile = ("version", "writer", "committed_at")
        return {record["key"]: {k: v for k, v in record.items() if k not in volatile}
                for record in self.json("state", "ls", *arguments)["records"]}

    def crash(self, coordinator, **options):
        coordinator.end()
        return self.serve(listen=self.endpoint, **options)

    def on_disk(self, text):
        try:
            files = list((self.directory / "coordinator" / "db").iterdir())
            return any(text.encode() in file.read_bytes() for file in files)
        except FileNotFoundError:  # a compaction replaced it
            return self.on_disk(text)


class Reading(HistoryCase):
    def test_the_log_names_every_operation_and_its_origin(self):
        coordinator = self.serve()
        self.write("ada", put("plan", "north"), put("plan", "south"), {"op": "incr", "key": "n"})
        self.out("state", "rm", "plan", env=program.environment(
            WAGGLE_COORDINATOR=self.endpoint, WAGGLE_USER="eve", WAGGLE_DEVICE="laptop"))
        self.crash(coordinator)
        log = self.log()
        self.assertEqual(
            [(o["revision"], o["key"], o["op"], o["writer"], o["parent_version"]) for o in log],
            [(1, "plan", "put", "ada", 0), (2, "plan", "put", "ada", 1), (3, "n", "incr", "ada", 0),
             (4, "plan", "delete", "~client", 2)])
        self.assertEqual((log[3]["user"], log[3]["device"]), ("eve", "laptop"))
        self.assertEqual(len({operation["checksum"] for operation in log}), 4)
        self.assertEqual(self.log("plan", "--since", 1, "--by", "ada"), [log[1]])
        self.assertEqual(self.log("--limit", 2), log[:2])
        self.assertIn("laptop", self.out("log"))
        self.assertEqual([self.out("state", "get", "plan", "--at", at) for at in (1, 2, 3)],
                         ["north", "south", "south"])
        for at in (0, 4):
            self.expect(3, "state", "get", "plan", "--at", at)
        self.assertIn("the latest is 4", self.expect(1, "state", "get", "n", "--at", 5).stderr)
        self.assertEqual(self.out("diff", 1, 3), "+ n: 1\n- plan: north\n+ plan: south\n")
        self.assertEqual([(c["key"], c["change"]) for c in self.json("diff", 4, 2)["changes"]],
                         [("n", "deleted"), ("plan", "added")])
        reply = self.agent("bob").ask(id=1, op="get", key="plan", at=1)
        self.assertEqual(reply["result"]["value"], "north")

    def test_diff_shows_where_long_values_differ(self):
        self.serve()
        self.write("ada", put("k", "é" * 500 + "old"), put("k", "é" * 500 + "new"))
        self.assertRegex(self.out("diff", 1), r"- k: \.\.\.é+old\n\+ k: \.\.\.é+new\n")

    def test_commits_that_span_pages_are_listed_whole(self):
        self.serve()
        self.out("state", "import", input=json_lines(put(f"k{n}", n) for n in range(1500)))
        cleared = int(self.out("clear", "--yes"))
        self.assertEqual(len(self.log()), 3000)
        self.assertEqual(len(self.log("--since", cleared - 1, "--limit", 1)), 1500)
        self.assertEqual(len(self.json("diff", cleared - 1)["changes"]), 1500)

    def test_tail_skips_no_value_even_across_a_restart(self):
        coordinator = self.serve()
        tail = self.start("tail", "song", "--every-change", "--coordinator", self.endpoint)
        tail.wait_for_message("following")
        append = {"op": "append", "key": "song", "text": "tra-la-la "}
        self.write("ada", put("other", 1), *[append] * 100)
        self.crash(coordinator)
        self.write("bob", *[append] * 100)
        changes = [tail.wait_for("change") for _ in range(200)]
        self.assertEqual([len(change["value"]) for change in changes], list(range(10, 2001, 10)))
        tail.signal(signal.SIGTERM)
        self.assertEqual(tail.wait(), 143)
        cursor = changes[49]["cursor"]
        resumed = self.lines("tail", "--every-change", "--from", cursor, "--count", 2)
        self.assertEqual(resumed[:-1], changes[50:52])

    def test_a_replica_gets_a_small_delta_after_a_restart(self):
        coordinator = self.serve()
        fields = [{"op": "setfield", "key": "m", "field": str(n), "value": n} for n in range(501)]
        self.write("ada", *fields[:-1])
        reader = ("agent", "run", "--id", "reader", "--data", "reader")
        self.out(*reader, input='{"op":"delta"}')
        self.write("bob", fields[-1])
        self.crash(coordinator)
        events = self.lines(*reader, input='{"op":"delta"}')
        self.assertIn(sum(e["bytes"] for e in events if e["event"] == "caught_up"), range(1, 1000))

    def test_an_in_memory_coordinator_says_that_it_has_no_history(self):
        self.serve("--memory")
        self.out("state", "put", "k", "v")
        self.assertIn("--data", self.expect(1, "log").stderr)
        self.assertIn("--data", self.expect(1, "tail", "--every-change").stderr)


class Undoing(HistoryCase):
    def test_every_type_is_restored_after_a_clear(self):
        coordinator = self.serve()
        at = self.write("ada", *EVERY_TYPE)
        before = self.values()
        self.out("clear", "--yes")
        self.write("bob", {"op": "incr", "key": "text"}, put("map", "another type"))
        for key in before:
            self.out("state", "restore", key, "--at", at)
        self.crash(coordinator)
        self.assertEqual(self.values(), before)
        self.assertEqual(self.out("diff", at), "")
        self.write("eve", *EVERY_TYPE)
        self.assertEqual(self.out("state", "get", "song"), "hümhüm")
        self.expect(3, "state", "restore", "song", "--at", 1)
        self.expect(4, "state", "restore", "song", "--at", at, "--if-version", 1)

    def test_revert_leaves_the_keys_that_others_changed(self):
        self.serve()
        since = self.write("ada", put("plan", "north"), put("shared", 1), put("kept", "yes"),
                           {"op": "incr", "key": "n"})
        before = self.values()
        self.write("rogue", put("plan", "x"), put("plan", "y"), put("junk", 1), put("shared", 2),
                   {"op": "delete", "key": "kept"}, {"op": "incr", "key": "n", "amount": 99})
        head = self.write("bob", put("shared", 3))
        revert = ("revert", "--by", "rogue", "--since", since)
        plan = self.json(*revert, "--dry-run")
        self.assertEqual([item["key"] for item in plan["reverted"]], ["junk", "kept", "n", "plan"])
        self.assertEqual(self.log("--since", head), [])
        self.assertIn("skip shared: changed by bob", self.expect(4, *revert).stdout)
        before["shared"]["value"] = 3
        self.assertEqual(self.values(), before)

    def test_a_restored_counter_remembers_what_each_agent_offered(self):
        self.serve()
        agent = self.attached_agent("ada")

        def total_after(offered):
            agent.ask(id=len(agent.events), op="offer", key="n", value=offered, crdt="counter")
            self.out("sync", "n")
            return int(self.out("state", "get", "n"))

        self.assertEqual([total_after(42), total_after(1000)], [42, 1000])
        self.out("state", "restore", "n", "--at", 1)
        self.assertEqual(total_after(43), 43)
        deleted = self.write("rogue", {"op": "delete", "key": "n"})
        self.out("revert", "--by", "rogue", "--since", deleted - 1)
        self.assertEqual(total_after(44), 44)
        exported = self.out("state", "export")
        self.out("state", "rm", "n")
        self.out("state", "import", input=exported)
        self.assertNotIn("~shares", self.out("diff", 1, "--json") + str(self.values()))
        self.assertEqual(total_after(45), 45)

    def test_revert_can_be_repeated_and_undoes_an_expiry(self):
        self.serve()
        since = self.write("ada", put("plan", "north"), *EVERY_TYPE)
        before = self.values()
        revert = ("revert", "--by", "rogue", "--since", since)
        self.write("rogue", put("plan", "x"), put("junk", 1), *EVERY_TYPE)
        self.out(*revert)
        self.assertEqual(self.out(*revert), "")
        self.write("rogue", put("plan", "y") | {"ttl": "1s"})
        self.until(lambda: self.log("plan")[-1]["op"] == "expire", "the key expires")
        self.out(*revert)
        self.assertEqual(self.values(), before)

    def test_a_purge_erases_the_history_and_the_bytes(self):
        coordinator = self.serve()
        secret = "Zq8xK2mVw7pLr4Ty"
        self.write("ada", put("password", secret), put("other", 1),
                   {"op": "delete", "key": "password"})
        self.assertTrue(self.on_disk(secret))
        coordinator = self.crash(coordinator)  # moves the rows into tables
        self.assertEqual(self.out("state", "get", "password", "--at", 1), secret)
        self.expect(2, "state", "rm", "pass", "--purge", "--prefix")
        self.out("state", "rm", "password", "--purge")
        self.crash(coordinator)
        self.until(lambda: self.json("status")["counters"].get("store_purge_pending") == 0,
                   "the files are compacted")
        self.assertFalse(self.on_disk(secret))
        self.assertEqual([(o["key"], o["op"]) for o in self.log()],
                         [("other", "put"), ("password", "purge")])
        self.expect(3, "state", "get", "password", "--at", 1)


class Retention(HistoryCase):
    def test_the_size_limit_discards_the_oldest_history(self):
        coordinator = self.serve(config='[limits]\nlog_bytes = "1MiB"\n')
        values = [random.Random(n).randbytes(200_000) for n in range(12)]
        for value in values:
            self.out("state", "put", "k", input=value)
        self.crash(coordinator)
        refused = self.waggle("state", "get", "k", "--at", 1)
        oldest = int(re.search(r"oldest revision kept is (\d+)", refused.stderr)[1])
        self.assertIn(oldest, range(5, 11))
        self.assertEqual(self.expect(0, "state", "get", "k", "--at", oldest).bytes,
                         values[oldest - 1])

    def test_the_age_limit_applies_without_further_writes(self):
        coordinator = self.serve(config='[limits]\nlog_age = "1s"\n')
        self.write("ada", *EVERY_TYPE)
        before = self.values()
        self.until(lambda: not self.log(), "the log expires")
        self.crash(coordinator)
        self.assertEqual(self.values(), before)

    def test_a_deleted_swarm_leaves_no_history(self):
        coordinator = self.serve()
        self.out("state", "put", "k", "old")
        self.out("swarm", "rm", "--yes", "default")
        self.out("state", "put", "k", "new")
        self.crash(coordinator)
        self.assertEqual(len(self.log()), 1)
        self.assertEqual(self.out("state", "get", "k"), "new")


class Protection(HistoryCase):
    def test_access_rules_cover_the_log(self):
        rules = self.directory / "access.toml"
        rules.write_text(RULES)
        rules.chmod(0o644)
        self.serve("--access-rules", rules)
        self.write("boss", put("secret", 1), put("open/a", 1), put("secret", 2))
        self.assertEqual([operation["key"] for operation in self.log()], ["open/a"])
        self.assertEqual(self.out("diff", 0), "+ open/a: 1\n")
        self.expect(7, "log", "secret")
        self.expect(7, "state", "get", "secret", "--at", 1)
        self.expect(7, "state", "rm", "open/a", "--purge")

    def test_a_conditional_import_undoes_no_later_write(self):
        self.serve("--memory")
        self.out("state", "put", "a", "old")
        self.out("state", "incr", "b")
        self.out("presence", "set", "dock", "--space", "yard", "--at", "0,0", "--durable")
        self.out("tree", "create", "notes", "nest", "--content", "old")
        lines = self.out("state", "export") + '{"key":"new","value":1}\n'
        self.out("state", "import", "--if-version", input=lines)
        for change in (("state", "put", "a", "edit"), ("state", "incr", "b"),
                       ("presence", "set", "dock", "--space", "yard", "--at", "1,1"),
                       ("tree", "update", "notes", "nest", "--content", "edit")):
            lines = self.out("state", "export")
            self.out(*change)
            edited = set(self.out("state", "export").splitlines()) - set(lines.splitlines())
            self.expect(4, "state", "import", "--if-version", input=lines)
            self.assertLessEqual(edited, set(self.out("state", "export").splitlines()))
        self.expect(4, "state", "import", "--if-version", input='{"key":"new","value":2}')

    def test_sealed_values_stay_sealed(self):
        self.out("keys", "group", "team", "--for", "secret")
        self.serve()
        member = ("--group-key", "team")
        for value in ("under the oak", "moved"):
            self.out("state", "put", "secret", value, *member)
        self.expect(7, "state", "get", "secret", "--at", 1)
        self.assertEqual(self.out("state", "get", "secret", "--at", 1, *member), "under the oak")
        exported = self.out("state", "export")
        for keys in (member, ()):
            self.out("state", "restore", "secret", "--at", 1, *keys)
            self.assertEqual(self.out("state", "get", "secret", *member), "under the oak")
            self.out("state", "import", *keys, input=exported)
            self.assertEqual(self.out("state", "get", "secret", *member), "moved")
        self.assertFalse(self.on_disk("under the oak"))


class Transfer(HistoryCase):
    def test_every_type_moves_to_another_swarm(self):
        self.serve()
        self.write("ada", *EVERY_TYPE)
        before = self.values()
        self.write("bob", {"op": "task_add", "title": "not exported"})
        (self.directory / "keys.jsonl").write_text(self.out("state", "export"))
        self.out("state", "incr", "text", "--swarm", "copy")
        for _ in range(2):
            done = self.json("state", "import", "keys.jsonl", "--swarm", "copy")
            self.assertEqual(done, {"imported": len(before)})
            self.assertEqual(self.values("--swarm", "copy"), before)

    def test_a_bad_line_imports_nothing(self):
        self.serve()
        self.out("state", "incr", "n")
        edited = self.lines("state", "export")[0] | {"value": 2}
        for bad in ("{", "[]", '{"key":"k"}', '{"key":"k","encoded":"Dw=="}', json.dumps(edited),
                    '{"key":"~task/t","value":{}}'):
            refused = self.expect(2, "state", "import", input=json_lines([put("good", 1)]) + bad)
            self.assertIn("line 2", refused.stderr)
        for path in ("absent.jsonl", "."):
            self.assertIn("cannot read", self.expect(2, "state", "import", path).stderr)
        self.assertEqual(list(self.values()), ["n"])


if __name__ == "__main__":
    program.main()
