"""A round over an area cannot lower a key's quorum."""

import program
from presence_case import PresenceCase

POLICIES = """
[[policy]]
prefix = "nest"
strategy = "quorum"

[[policy]]
prefix = "route"
strategy = "quorum"
otherwise = "lww"

[[policy]]
prefix = "queen"
strategy = "quorum"
weights = ["ada=3"]
"""


class AreaQuorum(PresenceCase):
    def setUp(self):
        super().setUp()
        self.agents = self.swarm("ada", "bob", "eve", config=POLICIES)
        for x, agent in enumerate(self.agents):
            self.put(agent, f"e{x}", 10 * x, 0)

    def round(self, key, members, *arguments, code=0):
        """The first `members` agents are in the area and offer a new value."""
        for agent in self.agents[:members]:
            agent.ask(id=next(self.ids), op="offer", key=key, value="new")
        report = self.json("sync", *(arguments or [key]), "--space", "yard", "--at", "0,0",
                           "--radius", 10 * members - 5, code=code)
        return report["outcome"], self.out("state", "get", key)

    def test_one_agent_of_three_does_not_override_a_quorum(self):
        for key in "nest", "route":
            self.out("state", "put", key, "old")
            self.assertEqual(self.round(key, 1, code=4), ("no_quorum", "old"))
            self.assertEqual(self.round(key, 1, "--all", code=4), ("no_quorum", "old"))

    def test_a_quorum_inside_the_area_decides(self):
        self.assertEqual(self.round("nest", 2), ("resolved", "new"))
        self.assertEqual(self.round("queen", 1), ("resolved", "new"))
        self.out("receipt", "verify", "nest")


if __name__ == "__main__":
    program.main()
