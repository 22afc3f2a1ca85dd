"""Privacy holds where presence meets restarts, expiry and proposals."""

import program
from presence_case import PresenceCase


class HiddenAttributes(PresenceCase):
    def test_hidden_takes_globs(self):
        ada, bob = self.swarm("ada", "bob")
        attributes = {"pin": 7, "pin_hint": "x", "battery": 80}
        for hidden, shown in (["*"], {}), (["pin*"], {"battery": 80}):
            self.put(ada, "a", 1, 1, attributes=attributes, privacy={"hidden": hidden})
            self.assertEqual(self.near(bob)[0]["attributes"], shown)
            self.assertEqual(self.names(bob, attributes={"pin": 7}), [])
            self.assertEqual(self.near(ada)[0]["attributes"], attributes)


class AreaProposals(PresenceCase):
    def propose(self, agent, name):
        self.succeed(agent, "propose", proposal_id=name, title="meet", at=[1234, 5678], radius=2)
        return self.json("state", "get", f"~proposal/{name}")["value"]

    def test_the_record_omits_an_area_that_holds_a_private_entity(self):
        ada, bob, _ = self.swarm("ada", "bob", "eve")
        for name, privacy in ("allowed", {"allow": ["bob"]}), ("denied", {"deny": ["eve"]}):
            self.put(ada, "me", 1234, 5678, privacy=privacy)
            record = self.propose(bob, name)
            self.assertEqual(list(record["electorate"]), ["ada"])
            self.assertNotIn("area", record)
        self.put(ada, "me", privacy={})
        self.assertEqual(self.propose(bob, "public")["area"], "~region/yard/circle:1234,5678,2")

    def test_the_record_omits_an_area_that_access_rules_restrict(self):
        rules = self.directory / "access.toml"
        rules.write_text('[[rule]]\nagents = ["ada"]\n'
                         'allow = ["read", "write", "propose", "vote"]\n'
                         '[[rule]]\nagents = ["*"]\nkeys = ["~proposal/*"]\nallow = ["read"]\n')
        self.serve("--access-rules", rules)
        ada = self.attached_agent("ada")
        self.put(ada, "me", 1234, 5678)
        self.assertNotIn("area", self.propose(ada, "p"))


if __name__ == "__main__":
    program.main()
