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


class EntitiesOfCommands(PresenceCase):
    MOVE = "presence set ada --space yard --at 12,34".split()
    BLUR = ("--privacy", '{"precision":100}')

    def positions(self):
        found = self.json("presence", "near", "--space", "yard")["entities"]
        return [entity["position"] for entity in found]

    def assert_stays_private(self):
        self.assertIn("was private", self.expect(1, *self.MOVE).stderr)
        self.assertEqual(self.positions(), [])
        self.out(*self.MOVE, *self.BLUR, "--ttl", "1h")
        self.out(*self.MOVE)
        self.assertEqual(self.positions(), [[50, 50]])

    def test_a_restart_does_not_make_a_private_entity_public(self):
        self.swarm()
        self.out(*self.MOVE, *self.BLUR)
        self.restart_coordinator()
        self.assert_stays_private()

    def test_expiry_does_not_make_a_private_entity_public(self):
        self.swarm()
        self.out(*self.MOVE, *self.BLUR, "--ttl", "50ms")
        self.until(lambda: not self.positions(), "it expires")
        self.assert_stays_private()

    def test_a_forced_removal_does_not_make_a_private_entity_public(self):
        self.swarm()
        self.out(*self.MOVE, *self.BLUR)
        self.out(*"presence rm ada --space yard --force".split())
        self.assert_stays_private()

    def test_a_clear_does_not_make_a_private_entity_public(self):
        self.swarm()
        self.out(*self.MOVE, *self.BLUR)
        self.out("clear", "--yes")
        self.restart_coordinator()
        self.assert_stays_private()

    def test_the_owner_can_end_the_protection(self):
        self.swarm()
        for command in [*self.MOVE, "--privacy", "{}"], "presence rm ada --space yard".split():
            self.out(*self.MOVE, *self.BLUR)
            self.restart_coordinator()
            self.out(*command)
            self.restart_coordinator()
            self.out(*self.MOVE)
            self.assertEqual(self.positions(), [[12, 34]])

    def test_the_stored_marker_names_nothing_and_is_written_once(self):
        self.swarm()
        for _ in range(3):
            self.out(*self.MOVE, "--privacy", '{"allow":["friend"]}')
        change, = self.json("delta", "--since", "0")["changes"]
        self.assertRegex(change["key"], "^~presence//private/[0-9a-f]{32}$")
        self.assertEqual((change["version"], change["value"]), (1, ""))


class EntitiesOfAgents(PresenceCase):
    def test_a_new_process_of_the_agent_does_not_make_a_private_entity_public(self):
        ada, bob = self.swarm("ada", "bob")
        for name in "abc":
            self.put(ada, name, 12, 34, privacy={"precision": 100})
        self.succeed(ada, "presence_remove", entity="c")
        ada.end()
        ada = self.attached_agent("ada")
        self.assertIn("was private", self.ask(ada, "presence_set", entity="a", at=[12, 34])["text"])
        self.put(ada, "a", 12, 34, privacy={"precision": 100})
        self.put(ada, "b", 12, 34, privacy={})
        self.put(ada, "c", 12, 34)
        self.assertEqual([one["position"] for one in self.near(bob)],
                         [[50, 50], [12, 34], [12, 34]])

    def test_a_restore_does_not_make_the_entities_of_a_running_agent_public(self):
        ada, = self.swarm("ada")
        self.put(ada, "stored", 1, 1, durable=True, privacy={})
        snapshot, restored = self.directory / "old.wsnap", self.directory / "restored"
        self.out("snapshot", "save", snapshot, "--store", self.directory / "coordinator")
        self.out("snapshot", "restore", snapshot, "--store", restored)
        self.succeed(ada, "presence_remove", entity="stored")
        for name in "new", "stored":
            self.put(ada, name, 12, 34, privacy={"precision": 100})
        self.coordinator.end()
        self.serve("--data", restored, listen=self.endpoint)
        ada.wait_for("entity_lost", entity="stored")
        self.ask(ada, "presence_set", entity="stored", at=[13, 34])
        self.assertEqual([one["position"] for one in self.near(ada)], [[50, 50], [1, 1]])
        self.put(ada, "stored", 13, 34, durable=False)
        self.assertEqual([one["position"] for one in self.near(ada)], [[50, 50], [50, 50]])

    def test_moves_of_a_private_entity_commit_nothing(self):
        ada, = self.swarm("ada")
        self.put(ada, "a", 0, 0, privacy={"precision": 100})
        self.put(ada, "a", 500, 0)
        self.put(ada, "a", status="away")
        self.assertEqual(self.json("status")["swarms"][0]["revision"], 1)


class FailedPrivacy(PresenceCase):
    BLUR = {"precision": 100}

    def test_a_command_that_was_not_delivered_keeps_the_next_one_from_publishing(self):
        self.serve("--memory").end()
        move = ("presence", "set", "ada", "--space", "town", "--at", "12,34")
        self.expect(5, *move, "--privacy", '{"precision":100}', "--timeout", "100ms")
        self.serve("--memory", listen=self.endpoint)
        self.assertIn("privacy", self.expect(1, *move).stderr)
        self.out(*move, "--privacy", '{"precision":100}')
        self.out(*move)

    def test_updates_queued_behind_any_failure_are_refused_until_privacy_is_set(self):
        ada, bob = self.swarm("ada", "bob")
        nowhere = {"effect": "deny", "during": {"weekdays": "sun", "time_zone": "Mars/Base"}}
        for number, fields in enumerate([
                {"privacy": {"precison": 100}}, {"privacy": {"precision": -1}},
                {"privacy": {"anonymizer": "unknown"}}, {"privacy": {"rules": [nowhere]}},
                {"privacy": {"noise": float("nan")}}, {"ttl": 5}, {"at": [1, 2, 3]}]):
            space = f"s{number}"
            self.put(ada, "old", 1, 1, space=space, power_mode="low_power")
            for entity in "old", "new":
                move = {"op": "presence_set", "space": space, "entity": entity, "at": [12, 34]}
                ada.send({**move, "privacy": self.BLUR, **fields}, move)
                self.assertIn("privacy", ada.ask(id=next(self.ids), **move).get("text", ""), fields)
            self.assertEqual([one["position"] for one in self.near(bob, space=space)], [[1, 1]])
            self.put(ada, "new", 12, 34, space=space, privacy=self.BLUR)
            self.put(ada, "new", 112, 34, space=space)
            self.succeed(ada, "presence_remove", space=space, entity="old")
            self.put(ada, "old", 2, 2, space=space)
            self.assertEqual([one["position"] for one in self.near(bob, space=space)],
                             [[150, 50], [2, 2]])

    def test_a_failure_blocks_the_next_process_of_its_agent_and_no_other_agent(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(bob, "b", 1, 1)
        self.ask(ada, "presence_set", privacy="blur", entities=[{"entity": n} for n in "abc"])
        ada.close_input()
        ada.wait()
        ada = self.attached_agent("ada")
        self.assertIn("privacy", self.ask(ada, "presence_set", entity="a", at=[1, 1])["text"])
        for name in "bc":
            self.put(bob, name, 2, 2)

    def test_a_failed_command_blocks_later_ones_also_after_a_restart(self):
        self.swarm()
        move = "presence set --space yard --at 12,34".split()
        self.out(*move, "weak", "--privacy", '{"precision":1}')
        self.out(*move, "dock", "--durable", "--privacy", "{}")
        failures = {"weak": (2, "{"), "unset": (2, ""), "dock": (1, '{"noise":9}'),
                    "flag": (2, '{"noise":9}', "--ttl", "soon"), "new": (1, '{"anonymizer":"x"}')}
        for name, (code, *words) in failures.items():
            self.expect(code, *move, name, "--privacy", *words)
            self.assertIn("privacy", self.expect(1, *move, name).stderr)
        self.restart_coordinator()
        for name in failures:
            self.assertIn("privacy", self.expect(1, *move, name).stderr)
            self.out(*move, name, "--privacy", "{}")
            self.out(*move, name)

    def test_privacy_that_is_misplaced_in_a_list_of_entities_blocks_its_entity(self):
        ada, = self.swarm("ada")
        self.ask(ada, "presence_set", entities=[{"entity": "a", "at": [1, 1], "privacy": self.BLUR},
                                                {"entity": "b", "at": [1, 1]}])
        self.assertFalse(self.ask(ada, "presence_set", entity="a", at=[1, 1]).get("ok"))
        self.put(ada, "b", 1, 1)

    def test_a_command_with_an_unknown_option_blocks_its_private_entity(self):
        self.swarm()
        move = "presence set --space yard --at 12,34".split()
        for name, code, *words in [("a", 1, "--privacy", '{"noise":9}', "--tll", "1m"),
                                   ("b", 1, "--pirvacy", '{"noise":9}'), ("c", 0, "--tll", "1m")]:
            self.assertIn("has no flag", self.expect(2, *move, name, *words).stderr)
            self.expect(code, *move, name)

    def test_a_misspelled_privacy_blocks_too(self):
        ada, = self.swarm("ada")
        for name in "Privacy", "private", "pirvacy":
            self.ask(ada, "presence_set", entity=name, at=[1, 1], **{name: self.BLUR})
            self.assertFalse(self.ask(ada, "presence_set", entity=name, at=[1, 1]).get("ok"), name)

    def test_a_move_that_was_held_back_is_sent_with_the_next_privacy_settings(self):
        ada, bob = self.swarm("ada", "bob")
        for entity in "van", "witness":
            self.put(ada, entity, 1, 1, coalesce={"min_interval": "1s"})
            self.put(ada, entity, 112, 1)
        self.ask(ada, "presence_set", entity="van", privacy="blur")
        self.until(lambda: "witness" in self.names(bob, at=[112, 1], radius=1), "the hold ends")
        self.put(ada, "van", privacy=self.BLUR)
        self.assertEqual(self.names(bob, at=[150, 50], radius=1), ["van"])

    def test_a_command_warns_if_it_cannot_tell_the_coordinator(self):
        self.serve().end()
        done = self.expect(2, *"presence set a --space yard --privacy blur --timeout 200ms".split())
        self.assertRegex(done.stderr, "privacy: expected a JSON object.*may be published")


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
