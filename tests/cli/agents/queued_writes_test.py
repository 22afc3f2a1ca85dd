"""Writes that were queued behind a refused one keep their meaning, or are handed back."""

import itertools
import json
import signal

import program
from interval_case import NEVER, IntervalCase

IDS = itertools.count(1)
CONFIG = """
[[policy]]
prefix = "short"
schema = '{"maxLength": 13, "additionalProperties": {"maxLength": 13}}'

[[policy]]
prefix = "limit"
elements_max = 13

[[policy]]
prefix = "steps"
schema = '{"items": {"required": ["step"]}}'

[[policy]]
prefix = "doc"
schema = '{"properties": {"age": {"minimum": 0}}}'

[[policy]]
prefix = "~tree/t/meta/"
schema = '{"properties": {"age": {"minimum": 0}}}'

[[policy]]
prefix = "manual"
strategy = "manual"
"""
NEVER_HOLDS = {"depends_on": {"absent": 999}}
OFFLINE = ("--coordinator", "tcp://127.0.0.1:1", "--drain", "0s")


def ask(agent, op, **arguments):
    return agent.ask(id=next(IDS), op=op, **arguments)


def call(op, key, **arguments):
    return {"op": op, "key": key, **arguments}


def codes(answers):
    return [answer["code"] for answer in answers]


class QueuedWrites(IntervalCase):
    def value(self, key, *arguments):
        return self.json("state", "get", key, *arguments)["value"]

    def batch(self, calls, *arguments):
        done = self.waggle("agent", "run", "--id", "ada", "--data", "ada", *arguments,
                           input="".join(json.dumps(one) + "\n" for one in calls))
        return [json.loads(line) for line in done.stdout.splitlines()]

    def after_restart(self, *queues, meanwhile=lambda: None, arguments=()):
        """Queues each list of calls in a process of its own, offline. Returns all answers."""
        self.batch([{"op": "delta"}], *arguments)
        for calls in queues:
            events = self.batch(calls, *OFFLINE, *arguments)
            self.assertEqual(sum(event["event"] == "queued" for event in events), len(calls))
        meanwhile()
        events = self.batch([{"op": "delta"}], "--drain", "25s", *arguments)
        answers = [event for event in events if event["event"] == "settled"]
        self.assertEqual(len(answers), sum(map(len, queues)))
        return answers

    def in_process(self, agent, calls, meanwhile=lambda: None):
        """The same for an agent that sends nothing until it is told to."""
        calls = [{**one, "id": next(IDS)} for one in calls]
        agent.send(*calls)
        ask(agent, "status")
        meanwhile()
        ask(agent, "delta")
        return [agent.wait_for("settled", id=one["id"]) for one in calls]

    def test_a_patch_that_counts_on_a_refused_array_element_is_handed_back(self):
        self.serve(config=CONFIG)
        self.out("state", "put", "doc", '{"list":["keep"],"other":["a"]}', "--type", "json")
        patches = ([{"op": "add", "path": "/list/0", "value": "tmp"},
                    {"op": "add", "path": "/age", "value": -1}],
                   [{"op": "remove", "path": "/list/0"}],
                   [{"op": "replace", "path": "/other/0", "value": "b"}],
                   [{"op": "add", "path": "/list/-", "value": "end"}])
        answers = self.after_restart([call("patch", "doc", patch=one) for one in patches])
        self.assertEqual(codes(answers), ["rejected", "conflict", "committed", "committed"])
        self.assertEqual(self.value("doc"), {"list": ["keep", "end"], "other": ["b"]})

    def test_positions_in_a_deleted_text_do_not_hit_a_later_append(self):
        self.serve()
        ada = self.attached_agent("ada")
        for key in ("deleted", "recreated"):
            self.out("state", "append", key, "old")
            ask(ada, "delta")
            ask(ada, "get", key=key)
            self.out("state", "rm", key)
            if key == "recreated":
                self.out("state", "append", key, "theirs ")
            ask(ada, "delta")
            ask(ada, "append", key=key, text="new")
            self.assertEqual(ask(ada, "erase", key=key, at=0, count=3)["code"], "conflict")
            self.assertTrue(self.value(key).endswith("new"))

    def test_positions_after_a_listing_count_only_own_edits(self):
        self.serve()
        ada = self.attached_agent("ada")
        ask(ada, "list")
        ask(ada, "append", key="text", text="ab")
        self.out("state", "insert", "text", "0", "X")
        ask(ada, "delta")
        ask(ada, "erase", key="text", at=0, count=1)
        self.assertEqual(self.value("text"), "Xb")

    def test_positions_do_not_count_in_a_text_that_was_received_as_absent(self):
        self.serve()
        ada = self.attached_agent("ada")
        for read in (call("get", "get"), {"op": "list"}):
            with self.subTest(key := read["op"]):
                ask(ada, **read)
                self.out("state", "append", key, "theirs")
                ask(ada, "delta")
                self.assertFalse(ask(ada, "erase", key=key, at=0, count=1)["ok"])
                self.assertEqual(self.value(key), "theirs")

    def test_an_edit_keeps_the_characters_that_its_writer_chose(self):
        self.serve(config=CONFIG)
        refusals = {"short": {}, "limit": {}, "dependency": NEVER_HOLDS,
                    "condition": {"if_version": 999}, "token": {"token": 999},
                    "short/map": {"field": "text"}}
        place = {**dict.fromkeys(refusals, {}), "short/map": {"field": "text"}}
        ada = self.attached_agent("bob")
        for key in refusals:
            ask(ada, "append", key=key, text="hello world", **place[key])
        conditional = ["dependency", "condition"]
        others = [key for key in refusals if key not in conditional]

        def erasures(keys):
            return [call("erase", key, at=2, count=8, **place[key]) for key in keys]

        def insertions(keys):
            return [call("insert", key, at=7, text="!", **place[key]) for key in keys]
        answers = self.after_restart(
            [call("insert", key, at=0, text="Oh, ", **more) for key, more in refusals.items()]
            + erasures(conditional) + insertions(conditional),
            erasures(others), insertions(others),
            meanwhile=lambda: ask(ada, "erase", key="dependency", at=7, count=2))
        for answer in answers[:len(refusals)]:
            self.assertFalse(answer["ok"], answer)
        self.assertEqual(set(codes(answers[len(refusals):])), {"committed"})
        texts = refusals.keys() - {"short/map"}
        self.assertEqual({key: self.value(key) for key in texts},
                         {**dict.fromkeys(texts, "world!"), "dependency": "wld!"})
        self.assertEqual(self.json("state", "get", "short/map")["fields"][0]["value"], "world!")

    def test_positions_do_not_count_a_conditional_edit_that_the_last_read_left_out(self):
        self.serve("--memory")
        ada = self.idle_agent("ada", *NEVER, "--flush-count", "999")
        for key, holds, result in (("fails", False, "world"), ("holds", True, "Oh, world")):
            version = self.json("state", "append", key, "hello world")["revision"]
            ask(ada, "delta")
            insertion = call("insert", key, id=next(IDS), at=0, text="Oh, ",
                             if_version=version if holds else 999)
            ada.send(insertion)
            self.assertEqual(ask(ada, "get", key=key)["value"], "hello world")

            def a_second_edit_fails(key=key):
                self.assertEqual(ask(ada, "get", key=key)["value"], "world")
                self.assertEqual(ask(ada, "erase", key=key, at=0, count=1)["code"], "conflict")
            answers = self.in_process(ada, [call("erase", key, at=0, count=6)], a_second_edit_fails)
            self.assertEqual(codes(answers), ["committed"])
            self.assertEqual(ada.wait_for("settled", again=True, id=insertion["id"])["ok"], holds)
            self.assertEqual(self.value(key), result)

    def test_a_position_behind_a_conditional_edit_of_an_earlier_process_needs_a_read(self):
        self.serve()
        self.out("state", "append", "text", "hello world")
        self.batch([{"op": "delta"}])
        self.batch([call("insert", "text", at=0, text="Oh, ", **NEVER_HOLDS)], *OFFLINE)
        erase = call("erase", "text", at=0, count=6)
        events = self.batch([{**erase, "id": 1}, call("get", "text"), erase], *OFFLINE)
        self.assertEqual(codes(event for event in events if event.get("id") == 1), ["conflict"])
        self.batch([{"op": "delta"}], "--drain", "25s")
        self.assertEqual(self.value("text"), "world")

    def test_a_put_does_not_overwrite_what_a_rebuilt_patch_took_in(self):
        self.serve("--memory", config=CONFIG)
        bob = self.idle_agent("bob", *NEVER, "--flush-count", "999")
        for key, put_is_queued in (("manual/later", False), ("manual/queued", True)):
            self.out("state", "put", key, '{"age":1}', "--type", "json")
            ask(bob, "delta")
            ask(bob, "get", key=key)
            put = [call("put", key, value={"age": 3}, if_unchanged=True)]
            answers = self.in_process(
                bob, [call("put", key, value={"age": 2}), call("patch", key, patch={"a": 1})]
                + (put if put_is_queued else []),
                meanwhile=lambda key=key: self.out("state", "patch", key, '{"other":1}'))
            if not put_is_queued:
                answers += self.in_process(bob, put)
            self.assertEqual(codes(answers), ["parked", "committed", "conflict"], key)
            self.assertEqual(self.value(key), {"age": 1, "other": 1, "a": 1})

    def test_a_put_in_a_rebuilt_group_still_loses_to_a_later_write(self):
        self.serve(config=CONFIG)
        self.out("state", "append", "short", "hello world")
        self.out("state", "put", "owner", "nobody")
        answers = self.after_restart([
            call("insert", "short", at=0, text="Oh, "),
            {"op": "group", "entries": [call("erase", "short", at=4, count=6),
                                        call("put", "owner", value="ada")]}],
            meanwhile=lambda: self.out("state", "put", "owner", "bob"))
        self.assertEqual((answers[1]["code"], answers[1]["key"]), ("conflict", "owner"), answers)
        self.assertEqual((self.value("short"), self.value("owner")), ("hello world", "bob"))

    def test_an_edit_behind_a_refused_removal_spares_what_was_not_removed(self):
        self.serve(config=CONFIG)
        for key in ("erased", "deleted"):
            self.out("state", "append", key, "abcdef")
        self.after_restart([
            call("erase", "erased", at=2, count=2, **NEVER_HOLDS),
            call("erase", "erased", at=1, count=2),
            call("delete", "deleted", token=999),
            call("append", "deleted", text="xyz"),
            call("erase", "deleted", at=0, count=1)])
        self.assertEqual((self.value("erased"), self.value("deleted")), ("acdf", "abcdefyz"))

    def test_appends_are_kept_in_order_however_many_are_refused(self):
        self.serve(config=CONFIG)
        steps = [{"step" if n % 3 else "stpe": n} for n in range(60)]
        answers = self.after_restart([call("append", "steps", elements=[one]) for one in steps])
        self.assertEqual(self.value("steps"), [{"step": n} for n in range(60) if n % 3])
        self.assertEqual([answer["returned"]["value"] for answer in answers if not answer["ok"]],
                         [[{"stpe": n}] for n in range(0, 60, 3)])

    def test_a_patch_applies_to_the_real_value(self):
        self.serve(config=CONFIG)
        for key in ("doc", "dependency", "policy", "manual"):
            self.out("state", "put", key, '{"age":1}', "--type", "json")

        def meanwhile():
            for key in ("doc", "manual"):
                self.out("state", "patch", key, '{"other":1}')
        answers = self.after_restart([
            call("put", "doc", value={"age": -1}), call("patch", "doc", patch={"a": 1}),
            call("patch", "doc", patch=[{"op": "test", "path": "/age", "value": -1},
                                        {"op": "add", "path": "/b", "value": 1}]),
            call("patch", "doc", patch={"c": 1}),
            call("patch", "dependency", patch={"age": 2}, **NEVER_HOLDS),
            call("patch", "dependency", patch={"a": 1}),
            call("patch", "policy", patch={"age": 2}, token=999),
            call("patch", "policy", patch={"a": 1}, if_unchanged=False),
            call("put", "manual", value={"age": 2}), call("patch", "manual", patch={"a": 1})],
            meanwhile=meanwhile)
        self.assertEqual(codes(answers)[1:], ["committed", "rejected", "committed", "conflict",
                                              "committed", "denied", "committed", "parked",
                                              "committed"])
        self.assertEqual(answers[2]["returned"]["value"][1]["path"], "/b")
        self.assertEqual(self.value("doc"), {"age": 1, "other": 1, "a": 1, "c": 1})
        self.assertEqual(self.value("manual"), {"age": 1, "other": 1, "a": 1})
        for key in ("dependency", "policy"):
            self.assertEqual(self.value(key), {"age": 1, "a": 1})

    def test_a_rebuilt_write_keeps_its_order_and_its_token(self):
        server = self.serve("--memory", config=CONFIG)
        self.out("state", "append", "short", "hello world")
        ada = self.idle_agent("ada", *NEVER, "--flush-count", "999")
        ask(ada, "claim", pattern="short")
        # Writes under a claim leave at once, and the first must not be refused before the last.
        server.signal(signal.SIGSTOP)
        answers = self.in_process(ada, [
            call("insert", "short", at=0, text="Oh, "), call("erase", "short", at=4, count=6),
            call("put", "other", value=1), call("append", "short", text="!")],
            meanwhile=lambda: server.signal(signal.SIGCONT))
        self.assertEqual(codes(answers), ["rejected"] + ["committed"] * 3)
        revisions = [answer["revision"] for answer in answers[1:]]
        self.assertEqual(revisions, sorted(revisions))
        self.assertEqual(self.value("short"), "world!")

    def test_a_group_that_cannot_be_rebuilt_is_handed_back_whole(self):
        self.serve(config=CONFIG)
        for key in ("short", "second"):
            self.out("state", "append", key, "hello world")
        answers = self.after_restart([
            call("insert", "short", at=0, text="Oh, "),
            {"op": "group", "entries": [call("erase", "short", at=0, count=2),
                                        call("insert", "second", at=0, text="Ah, ")]},
            call("erase", "second", at=4, count=6)])
        self.assertEqual(codes(answers), ["rejected", "rejected", "committed"])
        self.assertEqual((answers[1]["reason"], answers[1]["returned"]["value"]),
                         ("base_lost", {"short": [], "second": ["Ah, "]}))
        self.assertEqual((self.value("short"), self.value("second")), ("hello world", "world"))

    def test_a_partial_replica_rebuilds_too(self):
        self.serve(config=CONFIG)
        self.out("state", "append", "short", "hello world")
        self.after_restart([call("insert", "short", at=0, text="Oh, "),
                            call("erase", "short", at=4, count=6)],
                           arguments=("--subscribe", "short*"))
        self.assertEqual(self.value("short"), "world")

    def test_a_node_gets_only_the_metadata_of_its_valid_patches(self):
        self.serve(config=CONFIG)
        ask(self.attached_agent("bob"), "node_create", tree="t", node="n", content="text")
        node = {"op": "node_metadata", "tree": "t", "node": "n"}
        answers = self.after_restart([{**node, "metadata": {"age": -1}},
                                      {**node, "metadata": {"tag": "a"}}])
        self.assertEqual(codes(answers), ["rejected", "committed"])
        self.assertEqual(self.value("~tree/t/meta/n"), {"tag": "a"})

    def test_a_sealed_patch_is_rebuilt_but_never_stored(self):
        self.serve("--memory")
        self.out("keys", "group", "team", "--for", "secret", coordinator=False)
        key = ("--group-key", "team")
        self.out("state", "put", "secret", "{}", "--type", "json", *key)
        calls = [call("patch", "secret", patch={"a": 1}, token=999),
                 call("patch", "secret", patch={"b": "under the oak"})]

        def nothing_is_plain():
            for file in (self.directory / "ada").rglob("*"):
                self.assertFalse(file.is_file() and b"under the oak" in file.read_bytes(), file)
        answers = self.after_restart(calls, meanwhile=nothing_is_plain, arguments=key)
        self.assertEqual([answer["returned"]["value"] for answer in answers],
                         [{"a": 1}, {"a": 1, "b": "under the oak"}])
        self.assertEqual(self.value("secret", *key), {})
        bob = self.idle_agent("bob", *NEVER, "--flush-count", "999", *key)
        self.assertEqual(codes(self.in_process(bob, calls)), ["denied", "committed"])
        self.assertEqual(self.value("secret", *key), {"b": "under the oak"})

    def test_a_position_that_may_count_on_a_refused_edit_needs_a_new_read(self):
        self.serve(config=CONFIG)
        self.out("state", "append", "short", "hello world")
        ada = self.idle_agent("ada")
        self.assertFalse(ask(ada, "insert", key="short", at=5, text=", oh")["ok"])
        self.assertTrue(ask(ada, "insert", key="short", at=5, text=",")["ok"])
        self.assertTrue(ask(ada, "append", key="short", text="!")["ok"])
        self.assertEqual(ask(ada, "erase", key="short", at=7, count=5)["code"], "conflict")
        self.assertEqual(ask(ada, "get", key="short")["value"], "hello, world!")
        self.assertTrue(ask(ada, "erase", key="short", at=7, count=5)["ok"])
        self.assertEqual(self.value("short"), "hello, !")

    def test_what_access_rules_deny_is_handed_back(self):
        rules = self.directory / "access.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nallow = ["read"]\n'
                         '[[rule]]\nagents = ["~client"]\nallow = ["write"]\n')
        rules.chmod(0o644)
        self.serve("--access-rules", rules)
        self.out("state", "put", "first", "creates the swarm")
        answers = self.after_restart([
            call("put", "a", value="draft"), call("append", "b", text="one"),
            call("append", "b", text="two"),
            {"op": "group", "entries": [call("put", "c", value=1), call("incr", "d", amount=2)]},
            {"op": "message_send", "to": "bob", "body": {"say": "hi"}}])
        self.assertEqual(set(codes(answers)), {"denied"})
        self.assertEqual([answer["returned"]["value"] for answer in answers],
                         ["draft", ["one"], ["two"], {"c": 1, "d": 2}, {"say": "hi"}])


if __name__ == "__main__":
    program.main()
