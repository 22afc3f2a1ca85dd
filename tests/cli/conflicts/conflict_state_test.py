"""A resolution can name the sides that it saw."""

import re

import program

MANUAL = '[[policy]]\nprefix = "plan"\nstrategy = "manual"\n'


class ConflictState(program.Case):
    def test_a_resolution_fails_if_a_side_was_added_and_sides_keep_their_names(self):
        coordinator = self.serve(config=MANUAL)
        self.out("state", "put", "plan", "old")
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        for agent in (ada, bob):
            agent.ask(id=1, op="get", key="plan", at_least=1)
        self.out("state", "put", "plan", "standing")
        ada.ask(id=2, op="put", key="plan", value="first")
        state = re.search(r"--if-state (\w+)", self.out("conflict", "show", "C1"))[1]
        self.assertEqual(self.json("conflict", "show", "C1")["state"], state)
        bob.ask(id=2, op="put", key="plan", value="second")
        for take in ("B", "dismiss"):
            refused = self.expect(4, "conflict", "resolve", "C1", "--take", take,
                                  "--if-state", state)
            self.assertIn("has changed since it was read", refused.stderr)
            self.assertIn("--if-state", self.expect(4, "conflict", "resolve", "C1",
                                                    "--take", take).stderr)

        shown = self.json("conflict", "show", "C1")
        self.assertEqual([(side["side"], side["value"]) for side in shown["sides"]],
                         [("A", "standing"), ("B", "first"), ("C", "second")])
        coordinator.end()
        self.serve(config=MANUAL)
        self.out("conflict", "resolve", "C1", "--take", "C", "--if-state", shown["state"])
        record = self.json("state", "get", "plan")
        self.assertEqual(record["value"], "second")
        self.assertNotIn("~state", record["metadata"])

    def test_a_side_that_was_replaced_after_it_was_shown_is_not_taken(self) -> None:
        self.serve(config=MANUAL)
        self.out("state", "put", "plan", "north")
        ada = self.attached_agent("ada")
        ada.ask(id=1, op="get", key="plan", at_least=1)
        self.out("state", "put", "plan", "south")
        ada.ask(id=2, op="put", key="plan", value="west")
        self.assertIn("west", self.out("conflict", "show", "C1"))
        ada.ask(id=3, op="put", key="plan", value="jump")
        self.assertIn("side B", self.expect(4, "conflict", "resolve", "C1", "--take", "B").stderr)
        self.assertEqual(self.out("state", "get", "plan"), "south")
        state = self.json("conflict", "show", "C1")["state"]
        self.out("conflict", "resolve", "C1", "--take", "B", "--if-state", state)
        self.assertEqual(self.out("state", "get", "plan"), "jump")


if __name__ == "__main__":
    program.main()
