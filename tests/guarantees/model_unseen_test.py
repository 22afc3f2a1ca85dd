"""Scripts for the model in which a writer's replica has a change that its program has not seen."""

import program
from model.check import compare
from model.steps import LIBRARIES, Actor, RevisionAfter, Setup, Step

REGISTERS = ("lww", "keep", "manual", "merge", "vector")


def call(op, key, **arguments):
    return {"op": op, "key": key, **arguments}


class UnseenChangeTest(program.Case):
    def check(self, front_ends, script):
        """Eve makes the unseen changes, and instances of ada use the front ends."""
        names = {one: f"ada~{number}" for number, one in enumerate(front_ends, 2)}
        actors = (Actor("eve", "json_lines"), *(Actor(names[one], one) for one in front_ends))
        keys = tuple(sorted({one["key"] for _, one in script if "key" in one}))
        steps = [Step(number, names.get(actor, actor), (one,))
                 for number, (actor, one) in enumerate(script, 1)]
        run = compare(Setup(keys, actors), steps)
        self.assertIsNone(run.error, str(run))
        self.assertEqual(run.steps[:len(steps)], steps)

    def test_a_put_after_reading_one_field_has_not_seen_the_others(self):
        front_ends, script = (*LIBRARIES, "typescript", "mcp"), []
        for writer in front_ends:
            for kind, condition in ("lww", {"if_unchanged": True}), ("merge", {}):
                key = f"app/open/{writer}/{kind}"
                script += [("eve", call("put", key, value={"a": 0, "b": 0})),
                           (writer, call("get", key)),
                           ("eve", call("put", key, value={"a": 0, "b": 1})),
                           (writer, call("get", key, field="a")),
                           (writer, call("put", key, value={"a": 1, "b": 0}, **condition))]
        self.check(front_ends, script)

    def test_creating_a_key_again_does_not_hide_its_deletion_from_if_unchanged(self):
        key, writer = "app/open/counter", "json_lines"
        incr = call("incr", key, amount=1)
        self.check((writer,), [("eve", incr), (writer, call("get", key)),
                               ("eve", call("delete", key)), (writer, incr),
                               (writer, {**incr, "if_unchanged": True})])

    def test_a_text_that_its_writer_restores_as_empty_can_be_edited_without_a_read(self):
        key, writer = "app/open/text", "typescript"
        self.check((writer,), [("eve", call("append", key, text="a")),
                               ("eve", call("erase", key, at=0, count=1)),
                               ("eve", call("append", key, text="b")),
                               (writer, call("restore", key, at=RevisionAfter(2))),
                               (writer, call("append", key, text="cd")),
                               (writer, call("insert", key, at=1, text="e"))])

    def test_a_put_takes_back_a_patch_between_an_offer_and_its_round(self):
        key, writer = "app/open/merge", "json_lines"
        sync = {"op": "sync", "keys": [key], "timeout": "10m"}
        self.check((writer,), [("eve", call("offer", key, value={"a": 2, "b": 2})), ("eve", sync),
                               (writer, call("put", key, value={"a": 0, "b": 0})),
                               (writer, call("offer", key, value={"a": 1, "b": 0})),
                               (writer, call("patch", key, patch={"b": 1})), (writer, sync),
                               (writer, call("put", key, value={"a": 1, "b": 0}))])

    def test_writes_before_the_first_connection_have_not_seen_later_commits(self):
        older, later = [], []
        for writer, kinds in zip(LIBRARIES, (REGISTERS[:3], REGISTERS[2:]), strict=True):
            older += [(writer, {"op": "go_offline", "as_new": True}),
                      (writer, call("off", f"app/open/{writer}/flag"))]
            later.append(("eve", call("on", f"app/open/{writer}/flag")))
            for key in (f"app/open/{writer}/{kind}" for kind in kinds):
                older.append((writer, call("put", key, value={"a": 1})))
                later.append(("eve", call("put", key, value={"a": 2})))
        self.check(LIBRARIES, older + later + [(one, {"op": "restart"}) for one in LIBRARIES])


if __name__ == "__main__":
    program.main()
