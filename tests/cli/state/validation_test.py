"""Schemas through the real program. commit_gate_test.py tries them on every way of writing."""

import itertools
import json

import program
from interval_case import NEVER, IntervalCase

IDS = itertools.count(1)
PERSON = {"type": "object", "maxProperties": 2, "properties": {"age": {"minimum": 0}}}


def policy(prefix, schema, more=""):
    return f"[[policy]]\nprefix = \"{prefix}\"\nschema = '{json.dumps(schema)}'\n{more}\n"


def ask(agent, op, **arguments):
    return agent.ask(id=next(IDS), op=op, **arguments)


class Validation(IntervalCase):
    def refused(self, reply, cause):
        self.assertEqual((reply.get("code"), reply.get("reason")), ("rejected", "invalid"), reply)
        self.assertIn(cause, reply["text"])
        return reply["returned"]["value"]

    def test_a_schema_file_is_relative_to_the_configuration_and_checked_when_set(self):
        folder = self.directory / "etc"
        folder.mkdir()

        def check(setting):
            (folder / "waggle.toml").write_text(f'[[policy]]\nprefix = "a"\n{setting}\n')
            return self.waggle("config", "check", "etc/waggle.toml")
        (folder / "good.json").write_text(json.dumps(PERSON), encoding="utf-8-sig")
        (folder / "bad.json").write_text('{"items":{"$ref":"other.json"}}')
        self.assertEqual(check('schema = "good.json"').returncode, 0)
        for setting, cause in [
                ('schema = "bad.json"',
                 "waggle.toml:3: policy.schema: invalid schema: #/items/$ref"),
                ('schema = "none.json"', "'etc/none.json': No such file"),
                ('schema = "."', "not a regular file"),
                ("check_formats = true", "no `schema`"),
                ("schema = '{'", "not JSON"),
                ('schema = {type = "object"}', "JSON Schema in quotes"),
                ('schema = "good.json"\nsealed = true', "cannot validate")]:
            done = check(setting)
            self.assertNotEqual(done.returncode, 0, setting)
            self.assertIn(cause, done.stderr)

    def test_registers_are_checked_after_a_patch_and_can_be_deleted(self):
        self.serve("--memory", config=policy("p", PERSON))
        self.assertIn("use --type json", self.expect(1, "state", "put", "p", "{}").stderr)
        self.assertIn("is binary",
                      self.expect(1, "state", "put", "p", "{}", "--type", "bytes").stderr)
        self.out("state", "put", "p", '{"age":1,"name":"Ada"}', "--type", "json")
        self.assertEqual(self.refused(ask(self.attached_agent("ada"), "patch", key="p",
                                          patch={"age": -1}), "/age must be at least 0"),
                         {"age": -1})
        self.out("state", "rm", "p")

    def test_a_document_that_is_put_as_text_passes_only_a_schema_of_strings(self):
        self.serve("--memory", config=policy("any", {"required": ["name"]})
                   + policy("text", {"type": ["string", "null"]}))
        self.assertIn("use --type json", self.expect(1, "state", "put", "any", "{}").stderr)
        self.refused(ask(self.attached_agent("ada"), "put", key="any", value="[]"), "as text")
        self.out("state", "put", "any", "[draft]")
        self.out("state", "put", "text", "{}")

    def test_unknown_keywords_are_ignored_and_definitions_can_be_grouped(self):
        words = "note comment name units version nullable enumNames markdownDescription".split()
        schema = {
            "properties": {"a": {"$ref": "#/definitions/shared/title"},
                           "b": {"$ref": "#/components/list/items"},
                           "c": {"$ref": "#/components/list"}},
            "definitions": {"shared": {"title": {"type": "string"}, "item": {}}},
            "components": {"list": {"items": {"minimum": 0}}}} | dict.fromkeys(words, 1)
        self.serve("--memory", config=policy("p", schema))
        ada = self.attached_agent("ada")
        self.assertTrue(ask(ada, "put", key="p", value={"a": "x", "b": 1, "c": [1]})["ok"])
        for value, rule in [({"a": 1}, "shared/title/type"), ({"b": -1}, "items/minimum"),
                            ({"c": [-1]}, "items/minimum")]:
            self.refused(ask(ada, "put", key="p", value=value), rule)
        for schema, cause in [
                ({"requierd": []}, '"required"'), ({"max_length": 1}, '"maxLength"'),
                ({"ref": "#"}, '"$ref"'), ({"min": 1}, '"minimum"'),
                ({"$ref": "#/$defs/a", "$defs": {"a": {"propertes": {}}}}, '"properties"'),
                ({"$ref": "#/own/a", "own": {"a": {"$ref": "#/own/a"}}}, "leads back here")]:
            (self.directory / "bad.toml").write_text(policy("p", schema))
            self.assertIn(cause, self.waggle("config", "check", "bad.toml").stderr)

    def test_typed_values_are_checked_as_they_would_become(self):
        self.serve("--memory", config=(
            policy("counter", {"maximum": 1, "multipleOf": 0.1}) + policy("set", {"maxItems": 1})
            + policy("list", {"items": {"required": ["a"]}}) + policy("text", {"maxLength": 3})
            + policy("map", {"properties": {"home": {"properties": {"city": {"enum": ["Ulm"]}}}}})
            + policy("max", {"maximum": 5}) + policy("multi", {"items": {"const": "a"}})))
        for good, bad, cause, returned in [
                (("incr", "counter", "0.7"), ("incr", "counter", "0.4"), "at most 1", 0.4),
                (("add", "set", "a"), ("add", "set", "b"), "at most 1 item (", ["b"]),
                (("append", "list", '{"a":1}', "--objects"),
                 ("append", "list", '{"b":1}', "--objects"), "/1 must have", [{"b": 1}]),
                (("append", "text", "hé"), ("append", "text", "llo"), "3 characters", ["llo"]),
                (("setfield", "map", "/home/city", "Ulm"), ("setfield", "map", "/home/city", "Rom"),
                 "/home/city must be one of", "Rom"),
                (("max", "max", "5"), ("max", "max", "6"), "at most 5", 6),
                (("put", "multi", "a", "--beside"), ("put", "multi", "b", "--beside"),
                 'must be "a"', "b")]:
            with self.subTest(key=good[1]):
                self.out("state", *good)
                before = self.out("state", "get", good[1])
                self.assertEqual(self.refused(self.json("state", *bad, code=1), cause), returned)
                self.assertEqual(self.out("state", "get", good[1]), before)

    def test_offline_writes_are_handed_back_and_never_parked(self):
        self.serve("--memory", config=(
            policy("p", PERSON, 'strategy = "merge"\notherwise = "manual"')
            + policy("~tree/t/meta/", PERSON)))
        for key in ("p/merged", "p/overlap"):
            self.out("state", "put", key, '{"age":1}', "--type", "json")
        ada = self.idle_agent("ada", *NEVER, "--flush-count", "999")
        ada.send({"id": "merged", "op": "put", "key": "p/merged", "value": {"age": 1, "a": 1}},
                 {"id": "overlap", "op": "put", "key": "p/overlap", "value": {"age": -1}},
                 {"id": "node", "op": "node_create", "tree": "t", "node": "n", "content": "draft",
                  "metadata": {"age": -1}},
                 {"id": "later", "op": "put", "key": "p/later", "value": {}})
        ask(ada, "status")
        for key in ("p/merged", "p/overlap"):
            self.out("state", "put", key, '{"age":2,"b":1}', "--type", "json")
        ask(ada, "delta")
        ada.wait_for("settled", id="later", code="committed")
        settled = {event["id"]: event for event in ada.events if event["event"] == "settled"}
        self.assertEqual(self.refused(settled["merged"], "invalid merged value"),
                         {"age": 1, "a": 1})
        self.assertEqual(self.refused(settled["overlap"], "/age"), {"age": -1})
        node = self.refused(settled["node"], "/age")
        self.assertEqual((node["~tree/t/text/n"], node["~tree/t/meta/n"]), ("draft", {"age": -1}))
        self.assertEqual(self.json("conflict", "ls")["conflicts"], [])
        self.assertEqual(self.out("state", "ls", "~tree/*"), "")
        self.assertEqual(ask(ada, "get", key="p/merged")["value"], {"age": 2, "b": 1})

    def test_the_writes_behind_a_refused_node_do_not_create_it(self):
        self.serve("--memory", config=policy("~tree/t/meta/", PERSON))
        ada = self.idle_agent("ada", *NEVER, "--flush-count", "999")
        calls = [("node_create", "good", {}, None),
                 ("node_create", "bad", {"parent": "good", "metadata": {"age": -1}}, "invalid"),
                 ("node_update", "bad", {"content": "edited"}, "base_lost"),
                 ("node_update", "bad", {"metadata": {"age": 1}}, "base_lost"),
                 ("node_create", "child", {"parent": "bad"}, "base_lost"),
                 ("node_move", "bad", {}, "base_lost"),
                 ("node_move", "good", {"parent": "child"}, "base_lost"),
                 ("node_update", "good", {"content": "edited"}, None)]
        ada.send(*({"id": f"call{at}", "op": op, "tree": "t", "node": node, **options}
                   for at, (op, node, options, _) in enumerate(calls)),
                 {"id": "plain", "op": "put", "key": "~tree/t/text/plain", "value": "copied"})
        ask(ada, "status")
        ask(ada, "delta")
        ada.wait_for("settled", id="plain", code="committed")
        settled = {event["id"]: event for event in ada.events if event["event"] == "settled"}
        self.assertEqual([settled[f"call{at}"].get("reason") for at in range(len(calls))],
                         [reason for *_, reason in calls])
        self.assertEqual(settled["call2"]["returned"]["value"], "edited")
        self.assertEqual([one["key"] for one in self.json("state", "ls", "~tree/*")["records"]],
                         ["~tree/t/place/good", "~tree/t/text/good", "~tree/t/text/plain"])

    def test_a_round_checks_joined_offers_together_and_others_alone(self):
        self.serve("--memory", config=(
            policy("joined", {"required": ["a", "b"]}, 'strategy = "crdt"')
            + policy("excess", {"maxProperties": 1}, 'strategy = "crdt"')
            + policy("chosen", {"required": ["a"]})))
        keys = ["joined", "excess", "chosen"]
        agents = [self.attached_agent(name) for name in "ab"]
        for agent, name in zip(agents, "ab"):
            for key in keys:
                ask(agent, "offer", key=key, value={name: 1})
        ask(agents[0], "sync", keys=keys, timeout="10s")
        self.assertEqual({one["key"]: one["value"] for one in self.json("state", "ls")["records"]},
                         {"joined": {"a": 1, "b": 1}, "chosen": {"a": 1}})

    def test_formats_are_checked_where_the_policy_asks(self):
        day = {"format": "date"}
        self.serve("--memory", config=(
            policy("free", day) + policy("after", day, "check_formats = true")
            + policy("before", day).replace("prefix", "check_formats = true\nprefix")))
        self.out("state", "put", "free", "2030-02-30")
        for key in ("before", "after"):
            self.out("state", "put", key, "2030-02-28")
            self.refused(self.json("state", "put", key, "2030-02-30", code=1), "must be a date")

    def test_appends_to_a_long_list_are_checked_against_all_of_it(self):
        self.serve("--memory", config=policy("log", {"maxItems": 502, "items": {"maxLength": 4}}))
        ada = self.attached_agent("ada")
        for elements in (["step"] * 500, ["more"]):
            self.assertTrue(ask(ada, "append", key="log", elements=elements)["ok"])
        self.refused(ask(ada, "append", key="log", elements=["too long"]), "/501 must have")
        self.refused(ask(ada, "append", key="log", elements=["a", "b"]), "at most 502 items")
        self.assertTrue(ask(ada, "append", key="log", elements=["last"])["ok"])

    def test_ephemeral_keys_are_checked(self):
        self.serve("--memory", config=policy("e", PERSON, 'class = "ephemeral"'))
        put = ("state", "put", "e", "--type", "json", "--ephemeral", "--ttl", "10m")
        self.out(*put, '{"age":1}')
        self.assertIn("/age must be at least 0", self.expect(1, *put, '{"age":-1}').stderr)
        self.assertEqual(self.json("state", "get", "e")["value"], {"age": 1})

    def test_a_refusal_reveals_nothing_to_a_writer_that_may_not_read(self):
        rules = self.directory / "access.toml"
        rules.write_text('[[rule]]\nagents = ["ada"]\nallow = ["read", "write"]\n'
                         '[[rule]]\nagents = ["bob"]\nallow = ["write"]\n')
        rules.chmod(0o644)
        self.serve("--memory", "--access-rules", rules,
                   config=policy("m", {"dependencies": {"flag": {"additionalProperties": False}}}))
        self.assertTrue(ask(self.attached_agent("ada"), "setfield", key="m", field="secret",
                            value=1)["ok"])
        reply = ask(self.attached_agent("bob"), "setfield", key="m", field="flag", value=2)
        self.assertEqual(self.refused(reply, "may not read it"), 2)
        self.assertNotIn("secret", reply["text"])


if __name__ == "__main__":
    program.main()
