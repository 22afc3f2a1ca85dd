"""A write refers to what its application received, whether its agent has a replica or not."""

import json

import program
from http_case import HttpCase
from members_test import Member

POLICIES = """
[[policy]]
prefix = "merge/"
strategy = "merge"

[[policy]]
prefix = "manual/"
strategy = "manual"
"""


class WriteRules:
    def setUp(self):
        super().setUp()
        self.serve_http(config=POLICIES)
        self.join()

    def other(self, op, key, **arguments):
        self.call(f"/v1/{op}", {"key": key, **arguments})
        self.ask("delta")

    def value(self, key):
        return self.call("/v1/get", {"key": key})["value"]

    def write(self, op, key, code="committed", **arguments):
        reply = self.ask(op, key=key, **arguments)
        self.assertEqual(reply["code"], code, reply)
        return reply

    def read_then_changed(self, key, first, second):
        self.other("put", key, value=first)
        self.ask("get", key=key)
        self.other("put", key, value=second)

    def test_reading_a_field_counts_only_for_that_field(self):
        self.read_then_changed("merge/a", {"x": 0, "y": 0}, {"x": 0, "y": 1})
        self.ask("get", key="merge/a", field="x")
        self.write("put", "merge/a", "conflict", value={"x": 1, "y": 0}, if_unchanged=True)
        self.write("setfield", "merge/a", "conflict", field="y", value=2, if_unchanged=True)
        self.write("setfield", "merge/a", field="x", value=1, if_unchanged=True)
        self.write("put", "merge/a", "conflict", value={"x": 2, "y": 0}, if_unchanged=True)
        self.write("put", "merge/a", value={"x": 2, "y": 0})
        self.assertEqual(self.value("merge/a"), {"x": 2, "y": 1})

    def test_positions_count_in_the_version_in_which_their_field_was_read(self):
        self.other("append", "m", field="a", text="world")
        self.ask("get", key="m", field="a")
        self.other("insert", "m", field="a", at=0, text="hello ")
        self.ask("get", key="m", field="b")
        self.write("insert", "m", field="a", at=5, text="!")
        self.assertEqual(self.ask("get", key="m")["fields"][0]["value"], "hello world!")

    def test_a_program_that_reads_only_one_field_can_retry_its_condition(self):
        self.other("put", "a", value={"x": 0})
        self.ask("get", key="a", field="x")
        self.other("put", "a", value={"x": 1})
        self.write("delete", "a", "conflict", if_unchanged=True)
        self.ask("get", key="a", field="x")
        self.write("delete", "a", if_unchanged=True)

    def test_a_put_is_merged_with_an_unseen_change(self):
        self.read_then_changed("merge/a", {"x": 0, "y": 0}, {"x": 1, "y": 0})
        self.write("put", "merge/a", value={"x": 0, "y": 1})
        self.assertEqual(self.value("merge/a"), {"x": 1, "y": 1})

    def test_a_put_decides_the_field_that_its_own_patch_set(self):
        self.read_then_changed("merge/a", {"status": "idle", "note": ""},
                               {"status": "idle", "note": "hurry"})
        self.write("patch", "merge/a", patch={"status": "busy"})
        self.write("put", "merge/a", value={"status": "idle", "note": ""})
        self.assertEqual(self.value("merge/a"), {"status": "idle", "note": "hurry"})

    def test_a_put_decides_the_members_that_its_own_operations_set(self):
        first = {"status": "idle", "n": 0, "note": ""}
        self.read_then_changed("merge/a", first, first | {"note": "hurry"})
        self.assertTrue(self.write("setfield", "merge/a", field="status", value="busy")["merged"])
        self.write("incr", "merge/a", field="n")
        self.write("put", "merge/a", value=first | {"n": 5})
        self.assertEqual(self.value("merge/a"), {"status": "idle", "n": 5, "note": "hurry"})

    def test_own_writes_never_conflict(self):
        self.write("put", "manual/a", value={"n": 0})
        self.write("patch", "manual/a", patch={"n": 1})
        self.write("incr", "manual/a", field="n")
        self.write("put", "manual/a", value={"n": 5}, if_unchanged=True)
        self.other("delete", "manual/a")
        self.write("put", "manual/a", value={"n": 6})

    def test_a_conflict_does_not_blame_its_reader(self):
        self.read_then_changed("a", {"n": 0}, {"n": 1})
        self.write("patch", "a", patch={"m": 1})
        text = self.write("put", "a", "conflict", value={}, if_unchanged=True)["text"]
        self.assertIn("another writer", text)
        self.assertNotIn("ada", text)

    def test_an_own_write_hides_no_change_from_if_unchanged(self):
        for key, (op, arguments) in enumerate([
                ("incr", {}), ("max", {"value": 1}), ("add", {"elements": ["e"]}),
                ("append", {"text": "t"}), ("setfield", {"field": "f", "value": 1})]):
            with self.subTest(op):
                key, later = str(key), {"value": 9} if op == "max" else {}
                self.other(op, key, **arguments)
                self.ask("get", key=key)
                self.write(op, key, **arguments)
                self.write(op, key, **arguments, if_unchanged=True)
                self.other(op, key, **arguments | ({"value": 5} if later else {}))
                self.write(op, key, **arguments | later)
                self.write(op, key, "conflict", **arguments, if_unchanged=True)

    def test_a_key_that_came_and_went_has_changed(self):
        self.ask("get", key="a")
        self.other("put", "a", value=1)
        self.other("delete", "a")
        self.write("put", "a", "conflict", value=2, if_unchanged=True)

    def test_positions_count_in_the_version_read(self):
        self.other("append", "t", text="hello")
        self.ask("get", key="t")
        self.other("insert", "t", at=0, text=">> ")
        self.write("append", "t", text="!")
        self.write("erase", "t", at=0, count=1)
        self.assertEqual(self.value("t"), ">> ello!")

    def test_positions_in_a_deleted_text_are_a_conflict(self):
        self.other("append", "t", text="hello", field="f")
        self.ask("get", key="t")
        self.other("rmfield", "t", field="f")
        self.write("append", "t", text="new words", field="f")
        self.write("erase", "t", "conflict", at=0, count=5, field="f")

    def test_positions_after_an_own_removal_count_in_the_new_text(self):
        self.other("append", "t", text="hello", field="f")
        self.ask("get", key="t")
        self.write("rmfield", "t", field="f")
        self.write("append", "t", text="new words", field="f")
        self.write("erase", "t", at=0, count=4, field="f")
        self.assertEqual(self.out("state", "get", "t", "--field", "f").strip(), "words")

    def test_a_removal_spares_an_unseen_addition(self):
        self.other("add", "s", elements=["a"])
        self.ask("get", key="s")
        self.other("add", "s", elements=["a"])
        self.write("add", "s", elements=["a"])
        self.ask("remove", key="s", elements=["a"])
        self.assertEqual(self.value("s"), ["a"])

    def test_a_text_of_a_node_is_merged(self):
        self.call("/v1/node_create", {"tree": "t", "node": "n", "content": "a\nb\nc\n"})
        self.ask("delta")
        self.ask("node_get", tree="t", node="n")
        self.call("/v1/node_update", {"tree": "t", "node": "n", "content": "A\nb\nc\n"})
        self.ask("delta")
        self.ask("node_update", tree="t", node="n", content="a\nb\nC\n")
        self.assertEqual(self.value("~tree/t/text/n"), "A\nb\nC\n")

    def test_own_edits_of_a_tree_hide_no_change_from_a_deletion(self):
        for tree, hard in ("hard", True), ("soft", False):
            for node in ("shared", "own", "top"):
                self.call("/v1/node_create", {"tree": tree, "node": node})
            self.ask("delta")
            self.ask("tree_show", tree=tree)
            self.call("/v1/node_create", {"tree": tree, "node": "unseen", "parent": "shared"})
            self.ask("delta")
            self.ask("node_create", tree=tree, node="draft", parent="own")
            self.ask("node_move", tree=tree, node="shared", parent="top")
            codes = [self.ask("node_delete", tree=tree, node=node, hard=hard)["code"]
                     for node in ("own", "shared")]
            self.assertEqual(codes, ["committed", "conflict"], tree)

    def test_first_guesses_change_the_json(self):
        for first, op, arguments, expected in [
                (0, "incr", {"amount": 0.1}, 0.1),
                ([], "add", {"elements": ["a", {"b": 1}]}, ["a", {"b": 1}]),
                (["a", "b"], "remove", {"elements": ["a"]}, ["b"]),
                ([], "append", {"text": "a"}, ["a"]),
                ([1], "append", {"elements": ["a"]}, [1, "a"]),
                ({}, "setfield", {"field": ["a", "b"], "value": 1}, {"a": {"b": 1}}),
                ({"a": 1, "b": 2}, "rmfield", {"field": "a"}, {"b": 2}),
                ({"n": 1}, "incr", {"field": "n"}, {"n": 2})]:
            with self.subTest(op=op, first=first):
                self.write("put", "manual/a", value=first)
                self.write(op, "manual/a", **arguments)
                self.assertEqual(self.ask("get", key="manual/a")["value"], expected)
        self.assertEqual(self.write("add", "manual/a", "rejected", elements=["a"])["reason"],
                         "type_mismatch")
        self.write("put", "manual/a", value={"a": None})
        self.assertFalse(self.ask("rmfield", key="manual/a", field=["a", "b"])["changed"])

    def test_an_increment_of_json_does_not_receive_the_value(self):
        self.read_then_changed("manual/a", 0, 10)
        self.write("incr", "manual/a")
        self.write("put", "manual/a", "parked", value=1)
        self.assertEqual(self.value("manual/a"), 11)

    def test_a_field_reads_back_its_last_write(self):
        def fields():
            return {one["name"]: one["value"] for one in self.ask("get", key="m")["fields"]}

        self.write("setfield", "m", field="n", value=10)
        self.write("incr", "m", field="n", amount=5)
        self.write("incr", "m", field="c")
        self.write("setfield", "m", field="c", value=100)
        self.write("incr", "m", field="c")
        self.write("setfield", "m", field="l", value=["x"])
        self.write("append", "m", field="l", elements=["y"])
        self.write("setfield", "m", field="o", value={"x": 1})
        self.write("setfield", "m", field=["o", "y"], value=2)
        self.assertEqual(fields(), {"n": 15, "c": 101, "l": ["x", "y"], "o": {"x": 1, "y": 2}})

    def test_a_patch_of_a_member_of_a_register_is_refused(self):
        self.write("put", "a", value={"a": {"x": 1}})
        self.write("patch", "a", "rejected", field="a", patch={"y": 2})

    def test_a_command_appends_to_json(self):
        self.write("put", "a", value=[1])
        self.other("append", "a", elements=["b"])
        self.assertEqual(self.value("a"), [1, "b"])

    def test_a_failed_call_keeps_an_entity_private(self):
        def private(space):
            return {"op": "presence_set", "space": space, "entity": "e", "at": [1, 2],
                    "privacy": {"precision": 100}}

        self.ask("group", entries=[private("a"), private("b")])
        self.send_text(json.dumps(private("c")).replace("[1, 2]", "[NaN 2"))
        for space in "abc":
            reply = self.ask("presence_set", space=space, entity="e", at=[1, 2])
            self.assertIn("privacy settings", reply["text"])


class WithReplica(WriteRules, HttpCase):
    def join(self):
        self.ada = self.attached_agent("ada")

    def ask(self, op, **arguments):
        return self.ada.ask(op=op, **arguments)

    def send_text(self, text):
        self.ada.send(text)

    def test_a_restart_of_the_coordinator_does_not_change_if_unchanged(self):
        for key in "ab":
            self.other("incr", key)
            self.ask("get", key=key)
        self.other("incr", "b")
        for key in "abab":
            self.write("incr", key)
        self.server.end()
        self.serve(listen=self.endpoint)
        self.write("incr", "a", if_unchanged=True)
        self.write("incr", "b", "conflict", if_unchanged=True)

    def test_queued_writes_of_a_new_key_do_not_conflict(self):
        self.ada.send("\n".join(json.dumps(one | {"key": "k"}) for one in (
            {"op": "put", "value": {"n": 0}}, {"op": "patch", "patch": {"a": 1}},
            {"op": "put", "value": {"d": 1}, "if_unchanged": True, "id": "last"})))
        self.assertEqual(self.ada.wait_for("settled", id="last")["code"], "committed")

    def test_only_the_loser_of_a_member_is_told(self):
        bob = self.attached_agent("bob")
        for key, member in ("spared", "a"), ("lost", "b"):
            self.write("put", key, value={"a": 0, "b": 0})
            self.ask("get", key=key)
            bob.ask(op="delta")
            bob.ask(op="setfield", key=key, field="b", value=1)
            self.write("setfield", key, field=member, value=2)
        self.assertEqual(bob.wait_for("overruled", again=True)["key"], "lost")

    def test_the_loser_of_a_field_is_told(self):
        bob = self.attached_agent("bob")
        self.write("setfield", "m", field="f", value=0)
        self.ask("get", key="m")
        bob.ask(op="delta")
        bob.ask(op="setfield", key="m", field="f", value=1)
        self.ask("delta")
        self.write("setfield", "m", field="f", value=2)
        self.assertEqual(bob.wait_for("overruled", again=True)["rule"], "field(lww)")


class OverHttp(WriteRules, HttpCase):
    def join(self):
        self.ada = Member(self, id="ada")

    def ask(self, op, **arguments):
        return self.send_text(json.dumps(arguments), op)

    def send_text(self, text, op="presence_set"):
        return json.load(self.begin(f"/v1/{op}", text.encode(), self.ada.headers).getresponse())

    def test_a_write_of_an_unread_key_acts_on_the_current_value(self):
        self.other("put", "manual/a", value=1)
        self.write("put", "manual/a", value=2)
        self.other("append", "t", text="ab")
        self.write("insert", "t", at=1, text="-")
        self.assertEqual(self.value("t"), "a-b")


if __name__ == "__main__":
    program.main()
