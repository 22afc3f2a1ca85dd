"""An agent's own put or deletion counts as received, so it never conflicts with itself."""

import itertools

import program

POLICIES = "".join(f'[[policy]]\nprefix = "{s}"\nstrategy = "{s}"\n'
                   for s in ("keep", "merge", "manual"))


class OwnWrites(program.Case):
    def setUp(self):
        super().setUp()
        self.serve("--memory", config=POLICIES)
        self.ada, self.bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.ids = itertools.count(1)

    def call(self, agent, op, key, **arguments):
        agent.ask(op="delta", id=next(self.ids))
        return agent.ask(op=op, key=key, id=next(self.ids), **arguments)

    def write(self, agent, op, key, **arguments):
        answer = self.call(agent, op, key, **arguments)
        self.assertEqual(answer["code"], "committed", answer)

    def value(self, key):
        return self.json("state", "get", key)["value"]

    def test_a_put_follows_a_patch_of_a_key_that_the_agent_deleted(self):
        self.call(self.ada, "delete", "keep")
        self.write(self.ada, "patch", "keep", patch={"b": 2})
        self.write(self.ada, "put", "keep", value={"a": 0}, if_unchanged=True)
        self.assertEqual(self.value("keep"), {"a": 0})

    def test_creating_a_key_again_does_not_hide_a_compacted_deletion(self):
        self.write(self.bob, "incr", "old")
        self.call(self.ada, "get", "old")
        deleted = self.call(self.bob, "delete", "old")["revision"]
        self.call(self.ada, "get", "new")
        self.out("compact", "--floor", str(deleted))
        for key, code in (("old", "conflict"), ("new", "committed"), ("unread", "committed")):
            self.write(self.ada, "incr", key)
            self.assertEqual(self.call(self.ada, "incr", key, if_unchanged=True)["code"], code, key)

    def test_a_put_is_the_next_ancestor_also_after_a_patch(self):
        self.write(self.bob, "put", "merge", value={"a": 0, "b": 0})
        self.write(self.ada, "put", "merge", value={"a": 0, "b": 0, "d": 2})
        self.write(self.bob, "patch", "merge", patch={"b": 3})
        self.write(self.bob, "put", "merge", value={"a": 1, "b": 3})
        self.write(self.ada, "put", "merge", value={"a": 0, "b": 0, "c": 1, "d": 2})
        self.write(self.bob, "put", "merge", value={"a": 2, "b": 3})
        self.assertEqual(self.value("merge"), {"a": 2, "b": 3, "c": 1, "d": 2})

    def test_a_removal_after_the_agents_own_deletion_applies_to_the_view(self):
        self.write(self.ada, "setfield", "map", field="c", value=1)
        self.write(self.ada, "delete", "map")
        self.write(self.bob, "setfield", "map", field="b", value=1)
        self.write(self.ada, "rmfield", "map", field="b")
        self.assertEqual(self.json("state", "get", "map")["fields"], [])

    def test_a_conflict_with_a_deletion_is_resolved_with_the_type_of_the_other_side(self):
        self.write(self.ada, "put", "manual", value={"a": 0})
        self.call(self.bob, "get", "manual")
        self.write(self.ada, "delete", "manual")
        self.call(self.bob, "put", "manual", value={"a": 1})
        self.out("conflict", "resolve", "C1", "--value", '{"a":2}')
        self.assertEqual(self.value("manual"), {"a": 2})


if __name__ == "__main__":
    program.main()
