"""Commands that act for an agent."""

import json

import program
from interval_case import NEVER, IntervalCase

LONG = "n" * 64
FITS = "f" * 39  # into a client's id, but not with the number of an instance
NAMES = ("ada", "bob", "eve", LONG)


def key(name: str) -> tuple[str, ...]:
    return "--key", f"{name}.key", "--coordinator-key", "hive.key.pub"


class Acting(IntervalCase):
    def serve_with_keys(self, config: str = "") -> None:
        self.issue_keys(*NAMES, FITS, LONG[:62])
        self.serve("--key", "hive.key", config=config)

    def test_a_long_name_is_the_writer_and_pays_for_its_keys(self) -> None:
        self.serve_with_keys("[limits]\nkeys = 1\n")
        self.out("state", "put", "a", "1", *key(LONG))
        self.assertEqual(self.json("state", "get", "a", *key("ada"))["writer"], LONG)
        self.assertIn(f"agent '{LONG}'", self.waggle("state", "put", "b", "1", *key(LONG)).stderr)
        self.out("state", "put", "b", "1", *key("ada"))

    def assert_deletes_as(self, name: str, *arguments: str) -> None:
        """An agent makes its bulk operations as a client."""
        agent = self.attached_agent(name, *arguments)
        agent.send({"op": "put", "key": "job/1", "value": 1, "id": 1})
        since = agent.wait_for("settled", id=1)["revision"]
        self.assertTrue(agent.ask(op="delete_prefix", prefix="job/", id=2)["ok"])
        changes = self.json("delta", "--since", since, *arguments)["changes"]
        self.assertEqual([one["writer"] for one in changes], [name])

    def test_the_rules_and_records_name_a_long_name_without_a_key(self) -> None:
        (self.directory / "rules").write_text(
            '[[rule]]\nagents = ["*"]\nallow = ["read", "propose"]\n'
            f'[[rule]]\nagents = ["{LONG}"]\nallow = ["write", "vote"]\n')
        self.serve("--access-rules", "rules")
        self.assert_deletes_as(LONG)
        self.out("propose", "t", "--id", "p", "--electorate", f"{LONG},bob", "--for", "10m")
        self.out("vote", "p", "for", "--id", LONG)
        self.assertEqual(self.json("proposal", "show", "p")["votes"], {LONG: "for"})

    def test_an_instance_whose_name_is_too_long_is_the_writer(self) -> None:
        self.serve_with_keys()
        for owner in FITS, LONG[:62]:
            self.assert_deletes_as(owner + "~2", *key(owner))

    def test_a_commands_write_is_not_taken_for_its_agents_own(self) -> None:
        self.serve_with_keys('[[policy]]\nprefix = "plan"\nstrategy = "merge"\n')
        self.out("state", "put", "plan", '{"l":1,"r":1}', "--type", "json", *key("ada"))
        agent = self.attached_agent(LONG, *key(LONG))
        bob = self.idle_agent("bob", *NEVER, *key("bob"))
        bob.ask(op="get", key="plan", id=1)
        self.out("state", "put", "plan", '{"l":2,"r":1}', "--type", "json", *key(LONG))
        listed = self.expect(1, "audit", "verify", "--authorized-keys", "authorized_keys",
                             *key("ada")).stdout
        self.assertNotIn(LONG, listed)
        bob.send({"op": "put", "key": "plan", "value": {"l": 1, "r": 2}, "id": 2},
                 {"op": "delta", "id": 3})
        revision = bob.wait_for("settled", id=2)["revision"]
        merged = agent.ask(op="get", key="plan", at_least=revision, id=1)
        self.assertEqual(merged["value"], {"l": 2, "r": 2})
        self.assertEqual([one for one in agent.events if one["event"] == "overruled"], [])

    def test_a_tree_edit_conflicts_with_its_agents_command(self) -> None:
        self.serve_with_keys()
        self.out("tree", "create", "t", "a", *key("ada"))
        agent = self.idle_agent(LONG, *NEVER, *key(LONG))
        agent.ask(op="node_get", tree="t", node="a", id=1)
        self.out("tree", "update", "t", "a", "--type", "task", *key(LONG))
        agent.send({"op": "node_update", "tree": "t", "node": "a", "content": "x", "id": 2},
                   {"op": "delta", "id": 3})
        self.until(lambda: "structure" in self.out("conflict", "ls", *key("ada")), "it is parked")

    def test_a_claim_has_a_long_name_and_keeps_its_label(self) -> None:
        self.serve_with_keys()
        token = self.out("claim", "take", "plan", "--as", "w1", "--ttl", "10m", *key(LONG)).strip()
        (claim,) = self.json("claim", "ls", *key("ada"))["claims"]
        self.assertEqual((claim["holder"], claim["label"]), (LONG, "w1"))
        self.expect(7, "claim", "release", "plan", "--token", token, *key("ada"))
        self.out("claim", "release", "plan", "--token", token, *key(LONG))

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
        lines = self.out("audit", "verify", "~proposal/*", "--json",
                         "--authorized-keys", "authorized_keys", *key("ada")).splitlines()
        self.assertEqual(sorted(one["writer"] for one in map(json.loads, lines)
                                if one["verdict"] == "signed"), voters)
        for agent in agents:  # none was replaced by a command
            agent.send({"op": "incr", "key": "n", "id": 1})
            self.assertTrue(agent.wait_for("settled", id=1)["ok"])


if __name__ == "__main__":
    program.main()
