"""Commands that act for an agent."""

import json

import program

LONG = "n" * 64
NAMES = ("ada", "bob", "eve", LONG)


def key(name: str) -> tuple[str, ...]:
    return "--key", name, "--coordinator-key", "hive.pub"


class Acting(program.Case):
    def serve_with_keys(self, config: str = "") -> None:
        self.out("keys", "new", "hive")
        for name in NAMES:
            self.out("keys", "new", name)
            self.out("keys", "authorize", name + ".pub", "--id", name, "--authorized-keys", "keys")
        self.serve("--key", "hive", "--authorized-keys", "keys", config=config)

    def test_a_long_name_is_the_writer_and_pays_for_its_keys(self) -> None:
        self.serve_with_keys("[limits]\nkeys = 1\n")
        self.out("state", "put", "a", "1", *key(LONG))
        self.assertEqual(self.json("state", "get", "a", *key("ada"))["writer"], LONG)
        self.assertIn(f"agent '{LONG}'", self.waggle("state", "put", "b", "1", *key(LONG)).stderr)
        self.out("state", "put", "b", "1", *key("ada"))

    def test_a_command_with_a_long_name_cannot_spend_its_agents_reserve(self) -> None:
        self.serve_with_keys()
        self.out("state", "incr", "stock", "5", "--type", "bounded-counter", *key(LONG))
        agent = self.attached_agent(LONG, *key(LONG))
        agent.ask(op="get", key="stock", id=1)
        agent.send({"op": "reserve", "key": "stock", "amount": 5, "id": 2})
        self.assertTrue(agent.wait_for("settled", id=2)["ok"])
        refused = self.waggle("state", "incr", "stock", "--json", *key(LONG), "--", "-1")
        self.assertEqual(json.loads(refused.stdout)["reason"], "not_enough")

    def test_a_command_votes_for_a_running_agent_within_its_permissions(self) -> None:
        (self.directory / "rules").write_text(
            '[[rule]]\nagents = ["*"]\nallow = ["read", "propose"]\n'
            '[[rule]]\nagents = ["ada"]\nallow = ["vote"]\n')
        self.serve("--access-rules", "rules")
        for name in "ada", "bob":
            self.attached_agent(name)
        self.out("propose", "t", "--id", "p", "--electorate", "ada,bob", "--for", "10m")
        self.expect(7, "vote", "p", "for", "--id", "bob")
        self.assertTrue(self.json("vote", "p", "for", "--id", "ada", "--reason", "near")["changed"])
        shown = self.json("proposal", "show", "p")
        self.assertEqual((shown["votes"], shown["reasons"]), ({"ada": "for"}, {"ada": "near"}))

    def test_a_vote_for_a_running_agent_needs_its_key_and_is_signed(self) -> None:
        self.serve_with_keys()
        agents = [self.attached_agent(name, *key(name)) for name in NAMES]
        self.out("propose", "t", "--id", "p", "--byzantine", "1", "--electorate", ",".join(NAMES),
                 "--for", "10m", *key("ada"))
        voters = ["ada", "bob", LONG]
        for name in voters:
            self.expect(7, "vote", "p", "against", "--id", name, *key("eve"))
            self.out("vote", "p", "for", "--id", name, *key(name))
        self.assertEqual(self.json("proposal", "show", "p", *key("ada"))["state"], "approved")
        lines = self.out("audit", "verify", "~proposal/*", "--json", "--authorized-keys", "keys",
                         *key("ada")).splitlines()
        self.assertEqual(sorted(one["writer"] for one in map(json.loads, lines)
                                if one["verdict"] == "signed"), voters)
        for agent in agents:  # none was replaced by a command
            agent.send({"op": "incr", "key": "n", "id": 1})
            self.assertTrue(agent.wait_for("settled", id=1)["ok"])


if __name__ == "__main__":
    program.main()
