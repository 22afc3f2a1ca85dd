"""The program of another commit serves a store between two runs of this one, as in a cluster that
is being upgraded. It does not maintain what it does not know. `./dev compat COMMIT` runs this.
"""

import program
from compat import OTHER, THIS

EPHEMERAL = '[[policy]]\nprefix = "here/"\nclass = "ephemeral"\n'
VAN = {"op": "presence_set", "space": "yard", "entity": "van", "at": [12, 34]}


def have_same_store_format(case: program.Case) -> bool:
    for name, which in ("other", OTHER), ("this", THIS):
        case.serve("--data", name, program=which).end()
    return len({case.json("doctor", "--store", name)["format"] for name in ("other", "this")}) == 1


class OlderOwner(program.Case):
    def setUp(self) -> None:
        super().setUp()
        if not have_same_store_format(self):
            self.skipTest("the other program has another store format")
        self.owner = self.serve(config=EPHEMERAL)

    def hand_over(self, which: str, *options: str) -> None:
        self.owner.end()
        self.owner = self.serve(*options, listen=self.endpoint, config=EPHEMERAL, program=which)
        self.out("state", "incr", "terms")

    def test_an_entity_that_was_made_public_stays_public(self) -> None:
        command = ["presence", "set", "van", "--space", "yard", "--at", "12,34"]
        self.out(*command, "--privacy", '{"precision": 100}')
        self.hand_over(OTHER)
        self.out(*command, "--privacy", "{}")
        self.hand_over(THIS)
        self.out(*command)

    def test_the_process_that_changed_the_privacy_restores_its_entity(self) -> None:
        first = self.attached_agent("ada")
        self.assertTrue(first.ask(**VAN, privacy={"precision": 10})["ok"])
        first.end()
        self.hand_over(OTHER)
        second = self.attached_agent("ada")
        self.assertTrue(second.ask(**VAN, privacy={"precision": 100})["ok"])
        self.hand_over(THIS)
        reply = second.ask(**VAN)
        self.assertTrue(reply.get("ok"), reply)

    def test_the_last_writer_of_an_ephemeral_key_restores_it(self) -> None:
        self.out("state", "put", "here/ada", "first", "--ephemeral", "--ttl", "1h")
        self.out("state", "put", "durable", "stores the key's writer too")
        self.hand_over(OTHER)
        agent = self.attached_agent("ada")
        self.assertTrue(agent.ask(op="put", key="here/ada", value="second", ephemeral=True)["ok"])
        self.hand_over(THIS)
        self.assertTrue(agent.ask(op="put", key="here/later", value="third", ephemeral=True)["ok"])
        self.assertEqual(self.out("state", "get", "here/ada"), "second")

    def test_history_and_replicas_pass_the_empty_commit_of_new_access_rules(self) -> None:
        agent = self.attached_agent("ada", program=OTHER)
        for which, readers in (THIS, "a*"), (THIS, "b*"), (OTHER, "b*"), (THIS, "c*"):
            (self.directory / "rules.toml").write_text(
                '[[rule]]\nagents = ["*"]\nkeys = ["terms"]\nallow = ["read", "write"]\n'
                f'[[rule]]\nagents = ["{readers}"]\nkeys = ["other"]\nallow = ["read"]\n')
            self.hand_over(which, "--access-rules", "rules.toml")
            terms = self.json("state", "get", "terms")
            self.assertEqual(len(self.out("log", "terms", "--json").splitlines()), terms["value"])
            self.assertEqual(agent.ask(op="get", key="terms", at_least=terms["version"])["value"],
                             terms["value"])
