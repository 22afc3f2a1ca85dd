"""An administrator can free the reserve of an agent that does not return."""

import program

RULES = """
[[rule]]
agents = ["scout", "thief"]
allow = ["read", "write"]
[[rule]]
agents = ["~client"]
allow = ["read", "write", "administer"]
"""


class Reclaim(program.Case):
    def test_a_reserve_is_freed_only_by_an_administrator_and_is_not_spent_twice(self):
        (self.directory / "rules.toml").write_text(RULES)
        self.serve("--memory", "--access-rules", "rules.toml")
        self.out("state", "incr", "fuel", 10, "--type", "bounded-counter")
        scout = self.attached_agent("scout")
        self.assertTrue(scout.ask(id=1, op="reserve", key="fuel", amount=6)["ok"])
        stolen = self.attached_agent("thief").ask(id=1, op="reclaim", key="fuel", amount=6,
                                                  **{"from": "scout"})
        self.assertEqual(stolen["code"], "denied")
        self.assertIn("'scout' has reserved 6",
                      self.expect(1, "state", "reclaim", "fuel", 7, "--from", "scout").stderr)

        self.out("state", "reclaim", "fuel", 6, "--from", "scout")
        self.out("state", "incr", "fuel", "--", -10)
        late = scout.ask(id=2, op="incr", key="fuel", amount=-1, type="bounded-counter")
        self.assertFalse(late.get("ok"), late)
        self.assertEqual(self.out("state", "get", "fuel").strip(), "0")


if __name__ == "__main__":
    program.main()
