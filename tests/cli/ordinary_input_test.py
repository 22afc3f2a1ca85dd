"""Arguments as models and loosely typed clients send them."""

import itertools
import json
import time

import program


class OrdinaryInput(program.Case):
    def setUp(self):
        super().setUp()
        self.serve("--memory")
        self.ada = self.attached_agent("ada")
        self.ids = itertools.count()

    def call(self, op, agent=None, **arguments):
        """The last event that answers the operation."""
        agent, number = agent or self.ada, next(self.ids)
        agent.send({"op": op, "id": number, **arguments})
        deadline = time.monotonic() + program.PATIENCE
        while True:
            event = agent.next_event(deadline)
            if event.get("id") == number and event["event"] != "queued":
                return event

    def do(self, op, agent=None, **arguments):
        event = self.call(op, agent, **arguments)
        self.assertTrue(event["event"] != "error" and event.get("ok", True), event)
        return event.get("result", event)

    def refusal(self, op, **arguments):
        event = self.call(op, **arguments)
        self.assertEqual(event["code"], "rejected", event)
        return event["text"]

    def value(self, key):
        return self.json("state", "get", key)["value"]

    def test_a_pattern_with_a_final_slash_covers_its_keys(self):
        self.out("state", "put", "plan/goal", "north")
        self.assertEqual(len(self.json("state", "ls", "plan/")["records"]), 1)
        self.expect(1, "state", "put", "route", "east", "--depends-on", "plan/=0")
        self.out("claim", "take", "plan/")
        self.expect(7, "state", "put", "plan/goal", "south")
        self.ada.ask(op="offer", key="sensors/wind", value=4)
        self.out("sync", "sensors/")
        self.assertEqual(self.json("state", "get", "sensors/wind")["value"], 4)

    def test_a_written_number_stays_json_only_where_it_replaces_json(self):
        self.out("state", "put", "pages", "1", "--type", "json")
        self.out("task", "add", "count", "--id", "job")
        self.out("task", "run", "--", program.PROGRAM, "task", "done", "job",
                 "--write", "pages=42", "--write", "code=7")
        self.assertEqual([self.json("state", "get", key)["value"] for key in ("code", "pages")],
                         ["7", 42])

    def test_null_omits_an_option_but_stays_a_value(self):
        self.do("put", key="a", value=None, ttl=None, metadata=None, glob=None)
        self.assertIsNone(self.value("a"))
        self.do("put", key="b", value=None, base64="aGk=", type="text")
        self.assertEqual(self.value("b"), "hi")
        self.assertIn("found null", self.refusal("put", key=None, value=1))
        self.do("claim", pattern="c", checkpoint="half")
        self.do("claim_renew", pattern="c", checkpoint=None)
        self.assertEqual(self.json("claim", "ls")["claims"][0]["checkpoint"]["value"], "half")
        self.do("task_add", task={"title": "t"}, title=None, body=None)

    def test_null_for_an_amount_or_a_condition_is_refused(self):
        self.do("incr", key="n", amount=10)
        self.do("append", key="song", text="hum")
        self.do("setfield", key="map", field="a", value=1)
        self.do("task_add", task_id="t", title="t")
        cursor = self.json("state", "ls")["cursor"]
        put = {"key": "k", "value": 1}
        for op, name, others in [
                ("incr", "amount", {"key": "n"}), ("erase", "count", {"key": "song", "at": 0}),
                ("delete", "field", {"key": "map"}), ("task_cancel_all", "group", {}),
                ("revert", "dry_run", {"by": "ada", "since": 0}),
                ("realtime_set", "expected_version", {"category": "c", **put}),
                *(("put", name, put) for name in ("if_version", "if_absent", "token",
                                                  "depends_on"))]:
            self.assertRegex(self.refusal(op, **others, **{name: None}),
                             f'"{name}": .* found null; .* leave the field out')
        guarded = {**put, "if_version": None}
        self.assertIn("found null", self.refusal("group", entries=[{"op": "put", **guarded}]))
        self.assertIn("if_version", self.refusal("propose", title="t", writes=[guarded]))
        self.assertEqual(self.json("state", "ls")["cursor"], cursor)

    def test_a_command_keeps_a_json_key_json(self):
        large = {"text": "x" * 2**20}
        for old, text, new in [({"a": 1}, ' {"a": 2}', {"a": 2}), (2, "0", 0), (2, "two", "two"),
                               ("text", '{"a": 2}', '{"a": 2}')]:
            self.do("put", key="k", value=old)
            self.out("state", "put", "k", text)
            self.assertEqual(self.value("k"), new)
            self.do("setfield", key="map", field="f", value=old)
            self.out("state", "setfield", "map", "f", text)
            self.assertEqual(self.json("state", "get", "map")["fields"][0]["value"], new)
        self.do("put", key="k", value=[1])
        self.assertIn("--type text", self.expect(1, "state", "put", "k", "[2,").stderr)
        self.out("state", "put", "k", input=json.dumps(large))
        self.assertEqual(self.json("state", "ls", "k")["records"][0]["type"], "json")
        self.out("state", "put", "k", "[2]", "--type", "text")
        self.assertEqual(self.value("k"), "[2]")

    def test_values_at_the_limits_are_accepted(self):
        deep = json.loads("[" * 64 + "]" * 64)
        for value in deep, 10**4095, -10**400, 1.7976931348623157e308, 5e-324:
            self.do("put", key="k", value=value)
            self.assertEqual(self.do("get", key="k")["value"], value)
        self.do("group", entries=[{"op": "put", "key": "k", "value": deep}])
        self.assertIn("deeper than 64", self.refusal("put", key="k", value=[deep]))
        self.assertIn("4096 characters", self.refusal("put", key="k", value=10**4096))
        for key, element in enumerate(["e" * 65536, '\\u"\n\1é\\' * 8192, {"a": "e" * 65528}]):
            for op in "add", "append":
                self.do(op, key=f"{op}{key}", elements=[element])
                self.assertEqual(self.value(f"{op}{key}"), [element])
        self.assertIn("65536", self.refusal("add", key="set", elements=["e" * 65537]))

    def test_a_refusal_abridges_long_input(self):
        long = "1" * 100_000
        for text in long, f'"{long}', f'{{"{long}":1,"{long}":1}}':
            self.assertLess(len(self.expect(1, "state", "put", "k", "--type", "json",
                                            input=text).stderr), 1000)
        for text in (self.refusal("put", key="k", value=1, ttl=long),
                     self.refusal("restore", key="k", at=long)):
            self.assertLess(len(text), 1000)

    def test_the_fields_of_a_document_are_converted(self):
        task = {"priority": 5, "retries": 1, "always": True, "needs": ["go"], "backoff_ms": 7,
                "deadline_ms": 900, "not_before": 1, "concurrency": 2}
        kept = {"title": "5", "group": "6", "body": {"priority": "5", "after": None}}
        (self.directory / "task").write_text(json.dumps(
            {name: json.dumps(value) for name, value in task.items()} | kept | {"after": None}))
        self.out("task", "add", "--id", "t", "--file", "task")
        shown = self.json("task", "show", "t")
        self.assertEqual(shown, shown | task | kept)
        self.assertIn("whole", self.refusal("task_add", task={"title": "t", "priority": "1.5"}))
        self.do("propose", proposal={
            "title": "t", "participation": "0.5", "changes": "false", "timeout_ms": "60000",
            "electorate": {"ada": {"weight": "2"}}, "depends_on": {"k": "0"}, "options": [
                "1", {"name": "2", "writes": [{"key": "k", "value": None, "if_version": "0"}]}]})
        self.do("node_create", tree="notes", node="a")
        self.do("node_embed", tree="notes", embeddings={"a": ["1", "0.5"]})

    def test_numbers_and_flags_are_converted_only_without_loss(self):
        for amount in 2.0, "3", "4.0":
            self.do("incr", key="n", amount=amount)
        self.assertEqual(self.value("n"), 9)
        for amount in 1e-19, "three", 1e300, 2.0 ** 60, True:
            self.assertIn("amount", self.refusal("incr", key="n", amount=amount))
        for count in 2.5, "2.5":
            self.assertIn("whole", self.refusal("erase", key="n", at=0, count=count))
        self.assertEqual(self.call("put", key="n", value=1, if_absent="true")["code"], "conflict")
        self.do("max", key="best", value="7")
        self.assertEqual(self.value("best"), 7)

    def test_a_computed_amount_is_rounded_and_typed_digits_are_exact(self):
        for amount in 3 * 2.5e-6, 0.1 + 0.2, "0.10000000000000002":
            self.do("incr", key="cost", amount=amount)
        for amount in "7.500000000000001e-06", "0.10000000000000002":
            self.out("state", "incr", "cost", amount)
        self.assertEqual(self.json("state", "get", "cost")["decimal"], "0.50001500000000004")
        self.do("offer", key="total", value=7.500000000000001e-06, crdt="counter")
        self.do("sync", keys=["total"])
        self.assertEqual(self.json("state", "get", "total")["decimal"], "0.0000075")

    def test_an_empty_write_changes_nothing(self):
        self.do("append", key="text", text="a")
        self.do("append", key="list", elements=["a"])
        self.do("add", key="set", elements=["a"])
        for op, arguments in (("append", {"key": "text", "text": ""}),
                              ("insert", {"key": "text", "at": 1, "text": ""}),
                              ("append", {"key": "list", "elements": []}),
                              ("append", {"key": "absent", "field": "f", "text": ""}),
                              ("add", {"key": "set", "elements": []}),
                              ("remove", {"key": "set", "elements": []})):
            self.assertFalse(self.do(op, **arguments)["changed"], (op, arguments))
        self.out("state", "append", "text", "")
        self.do("append", key="text", text="b")
        self.assertEqual(self.value("text"), "ab")

    def test_an_empty_register_becomes_a_list_or_a_text(self):
        bob = self.attached_agent("bob")
        self.do("put", key="list", value=[])
        self.do("put", key="text", value="")
        for agent, word in (self.ada, "a"), (bob, "b"):
            self.do("get", agent, key="list", at_least=self.json("state", "get", "text")["version"])
            self.do("append", agent, key="list", elements=[word])
            self.do("append", agent, key="text", text=word)
        self.assertEqual([self.do("get", bob, key=key)["value"] for key in ("list", "text")],
                         [["a", "b"], "ab"])
        self.out("state", "put", "typed", "[]")
        self.out("state", "append", "typed", "a")
        self.assertEqual(self.value("typed"), ["a"])
        self.do("put", key="full", value={"a": 1})
        self.assertIn("type register", self.refusal("append", key="full", elements=["a"]))

    def test_a_long_string_is_an_element(self):
        long = 'line "é"\n' * 2_000
        self.do("append", key="list", elements=["short", long])
        self.do("add", key="set", elements=[long])
        exported = self.out("state", "export")
        self.out("state", "import", "--swarm", "copy", input=exported)
        for swarm in "default", "copy":
            self.assertEqual([self.json("state", "get", key, "--swarm", swarm)["value"]
                              for key in ("list", "set")], [["short", long], [long]])
        self.assertEqual(self.out("state", "get", "set"), long + "\n")
        self.assertTrue(self.do("remove", key="set", elements=[long])["changed"])
        self.assertIn("65536", self.refusal("append", key="list", elements=["x" * 70_000]))

    def test_a_size_refusal_names_the_limit_that_applied(self):
        self.do("append", key="log", text="x" * 900_000)
        self.assertIn("the limit is 983040", self.refusal("append", key="log", text="x" * 90_000))

    def test_a_body_keeps_its_text(self):
        for number, body in enumerate(("", "1.10", "4071e23")):
            self.out("task", "add", "t", "--id", f"t{number}", "--body", body)
            self.assertEqual(self.do("task_claim", task_id=f"t{number}")["task"]["body"], body)
        self.do("propose", proposal_id="p", title="t", body="")
        self.assertEqual(self.json("proposal", "show", "p")["body"], "")

    def test_json_in_a_string_is_parsed_only_where_a_string_cannot_be_meant(self):
        self.do("put", key="text", value='{"a":1}')
        self.assertEqual(self.value("text"), '{"a":1}')
        self.do("patch", key="doc", patch='{"a":1}')
        self.assertEqual(self.value("doc"), {"a": 1})
        self.do("add", key="tags", elements='["red"]')
        self.assertEqual(self.value("tags"), ["red"])
        self.do("node_create", tree="t", node="1", metadata='{"a":1}', embedding='["1",0]')
        self.assertEqual(self.json("tree", "get", "t", "1")["metadata"], {"a": 1})

    def test_a_duration_needs_a_unit_unless_it_is_zero(self):
        self.assertIn('"1s" or "1ms"', self.refusal("claim", pattern="c", wait=1))
        self.do("claim", pattern="c", wait=0)

    def test_a_field_of_a_document_is_returned(self):
        self.do("put", key="plan", value={"goal": "north", "steps": [{"by": None}]})
        self.do("setfield", key="map", field="doc", value={"a": 1})
        for key, field, value in (("plan", "goal", "north"), ("plan", ["steps", "0", "by"], None),
                                  ("map", ["doc", "a"], 1)):
            self.assertEqual(self.do("get", key=key, field=field)["fields"][0]["value"], value)
        self.assertFalse(self.call("get", key="plan", field=["steps", "1"])["exists"])
        self.assertEqual(self.out("state", "get", "plan", "--field", "goal").strip(), '"north"')
        self.expect(3, "state", "get", "plan", "--field", "other")

    def test_a_group_takes_action_for_op_and_changes_need_no_cursor(self):
        self.do("group", entries=[{"action": "put", "key": "a", "value": 1, "ttl": None},
                                  {"op": "incr", "key": "b", "amount": "2"}])
        self.assertEqual([one["value"] for one in self.do("changes")["changes"]], [1, 2])

    def test_a_task_is_claimed_and_handed_over_by_its_id(self):
        bob = self.attached_agent("bob")
        for name in "first", "second":
            self.do("task_add", task_id=name, title=name)
        self.assertEqual(self.do("task_claim", task_id="second")["task_id"], "second")
        self.refusal("task_claim", task_id="f*")
        self.do("claim_handover", task_id="second", to="bob")
        bob.wait_for("claim_gained")
        self.do("task_done", bob, task_id="second")

    def test_a_vote_may_be_yes_or_no_and_keeps_its_reason(self):
        bob = self.attached_agent("bob")
        self.do("propose", proposal_id="p", title="t", threshold="1", open_for="1m")
        for reason in "safe", "safe and short":
            self.do("vote", proposal_id="p", vote="yes", reason=reason)
        shown = self.json("proposal", "show", "p")
        self.assertEqual((shown["votes"], shown["reasons"]),
                         ({"ada": "for"}, {"ada": "safe and short"}))
        self.do("vote", bob, proposal_id="p", vote="no", reason="far")
        shown = self.json("proposal", "show", "p")
        self.assertEqual((shown["state"], shown["reasons"]["bob"]), ("rejected", "far"))
        self.do("propose", proposal_id="q", title="t", options=["yes", "no"], electorate=["ada"])
        self.do("vote", proposal_id="q", vote="no")
        self.assertEqual(self.json("proposal", "show", "q")["chosen"], "no")

    def test_a_real_time_value_with_a_trailing_zero_is_a_number(self) -> None:
        self.assertEqual(self.json("realtime", "set", "game", "speed", "0.50")["value"], 0.5)


if __name__ == "__main__":
    program.main()
