"""Trails, queries about the past, and predicted updates."""

import signal

import program
from presence_case import AREA, PresenceCase

GUESS = {"predicted": True, "confidence": 0.5, "predicted_for": "1h"}


class Trails(PresenceCase):
    def points(self, agent, entity, **fields):
        return self.succeed(agent, "presence_trail", entity=entity, **fields)["points"]

    def test_a_trail_outlives_its_owner_and_tells_who_was_in_an_area(self):
        ada, bob = self.swarm("ada", "bob")
        for x in 1, 20, 30:
            self.put(ada, "cart", x, 0, trail="1h")
        self.put(bob, "post", 2, 0)
        points = self.points(bob, "cart")
        self.assertEqual([(one["position"][0], "until_ms" in one) for one in points],
                         [(1, True), (20, True), (30, False)])
        ada.close_input()
        self.until(lambda: self.names(bob) == ["post"], "ada's entity goes")
        self.assertEqual(self.names(bob, past=True, max_age="1h", **AREA), ["cart", "post"])
        self.assertEqual(self.names(bob, past=True, until=points[0]["since_ms"] - 1, **AREA), [])
        self.assertIn("keeps no trail", self.ask(bob, "presence_trail", entity="post")["text"])
        done = self.expect(0, "presence", "trail", "cart", "--space", "yard", "--limit", 1)
        self.assertRegex(done.stdout, r"^POSITION +SINCE_MS +UNTIL_MS\n30,0 +\d+ +\d+\n$")
        self.assertIn("cut off", done.stderr)

    def test_another_owner_of_the_name_does_not_inherit_the_trail(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(ada, "cart", 1, 0, trail="1h", ttl="50ms")
        self.until(lambda: not self.near(bob), "it expires")
        self.put(bob, "cart", 2, 0, trail="1h")
        self.assertEqual([one["position"] for one in self.points(bob, "cart")], [[2, 0]])
        self.assertTrue(self.succeed(bob, "presence_near", past=True)["truncated"])

    def test_clear_erases_the_trail_of_a_durable_entity(self):
        self.swarm()
        self.out(*"presence set dock --space yard --at 1,1 --durable --trail 1h".split())
        self.out(*"presence trail dock --space yard".split())
        self.out("clear", "--yes")
        self.expect(3, *"presence trail dock --space yard".split())

    def test_clear_drops_the_earlier_positions_of_other_entities(self):
        ada, = self.swarm("ada")
        self.put(ada, "gone", 1, 0, trail="1h", ttl="50ms")
        for x in 1, 2:
            self.put(ada, "cart", x, 0, trail="1h")
        self.until(lambda: self.names(ada) == ["cart"], "it expires")
        self.out("clear", "--yes")
        self.assertEqual(self.names(ada, past=True), ["cart"])
        self.assertEqual([one["position"] for one in self.points(ada, "cart")], [[2, 0]])

    def test_replies_say_that_a_restart_lost_earlier_positions(self):
        ada, = self.swarm("ada")
        self.put(ada, "cart", 1, 0, trail="1h")
        self.put(ada, "dock", 1, 0, trail="1h", durable=True)
        self.assertNotIn("truncated", self.succeed(ada, "presence_near", past=True))
        self.restart_coordinator()
        self.put(ada, "new", 1, 0, trail="1h")
        self.assertEqual([self.succeed(ada, "presence_trail", entity=name).get("truncated")
                          for name in ("cart", "dock", "new")], [True, True, None])
        self.assertTrue(self.succeed(ada, "presence_near", past=True)["truncated"])
        since = self.points(ada, "new")[0]["since_ms"]
        self.assertNotIn("truncated", self.succeed(ada, "presence_near", past=True, since=since))


class GainingAccess(PresenceCase):
    def setUp(self):
        super().setUp()
        self.write_rules("bus")
        self.coordinator = self.serve("--access-rules", "rules.toml")
        self.ada, self.bob = self.attached_agent("ada"), self.attached_agent("bob")
        for x in 1, 2:
            for name in "bus", "van":
                self.put(self.ada, name, x, 0, trail="1h")

    def write_rules(self, entities):
        (self.directory / "rules.toml").write_text(
            '[[rule]]\nagents = ["ada"]\nallow = ["read", "write"]\n[[rule]]\nagents = ["bob"]\n'
            f'keys = ["~presence/yard/{entities}"]\nallow = ["read"]\n')

    def let_bob_read(self, entities):
        self.write_rules(entities)
        self.coordinator.signal(signal.SIGHUP)
        self.until(lambda: ("van" in self.names(self.bob)) == (entities == "*"), "the reload")

    def trail(self, agent, entity):
        points = self.succeed(agent, "presence_trail", entity=entity)["points"]
        return [point["position"][0] for point in points]

    def test_a_reload_discloses_nothing_from_before_it(self):
        self.put(self.ada, "post", 1, 0)
        denied_at = self.near(self.ada)[1]["updated_ms"]
        self.put(self.ada, "gone", 1, 0, trail="1h", ttl="50ms")
        self.until(lambda: "gone" not in self.names(self.ada), "it expires")
        self.let_bob_read("*")
        self.assertEqual([self.trail(self.bob, "van"), self.trail(self.bob, "bus"),
                          self.trail(self.ada, "van")], [[2], [1, 2], [1, 2]])
        self.assertEqual(self.names(self.bob, past=True, at=[1, 0], radius=0.1), ["bus", "post"])
        self.assertEqual(self.names(self.bob, past=True, until=denied_at), ["bus"])
        self.assertEqual(self.ask(self.bob, "presence_trail", entity="gone")["code"], "not_found")

    def test_access_that_returns_does_not_disclose_the_break(self):
        self.let_bob_read("*")
        self.let_bob_read("bus")
        for x in 3, 4:
            self.put(self.ada, "van", x, 0)
        self.let_bob_read("*")
        self.assertEqual(self.trail(self.bob, "van"), [4])

    def test_a_restart_with_other_rules_discloses_only_the_current_position(self):
        self.coordinator.end()
        self.write_rules("*")
        self.serve("--access-rules", "rules.toml", listen=self.endpoint)
        self.assertEqual((self.trail(self.ada, "van"), self.trail(self.bob, "van")), ([2], [2]))


class NewKeys(PresenceCase):
    def authorize(self, name):
        self.out("keys", "authorize", f"{name}.key.pub", "--id", name,
                 "--authorized-keys", "authorized_keys")

    def reload(self, coordinator):
        since = len(coordinator.err.lines)
        coordinator.signal(signal.SIGHUP)
        coordinator.wait_for_message("HUP received", since)

    def presence(self, name, *words):
        return self.json("presence", *words, "van", "--space", "yard", "--key", f"{name}.key",
                         "--coordinator-key", "hive.key.pub")

    def test_a_key_gets_no_trail_from_while_it_was_not_authorized(self):
        for name in "hive", "ada", "old", "new", "back":
            self.out("keys", "new", f"{name}.key")
        for name in "ada", "old":
            self.authorize(name)
        keys = self.directory / "authorized_keys"
        without_back = keys.read_text()
        self.authorize("back")
        coordinator = self.serve("--key", "hive.key")
        keys.write_text(without_back)
        self.reload(coordinator)
        for x in 1, 2:
            self.presence("ada", "set", f"--at={x},0", "--trail=1h")
        for name in "new", "back":
            self.authorize(name)
        self.reload(coordinator)
        self.assertEqual([len(self.presence(name, "trail")["points"])
                          for name in ("old", "new", "back")], [2, 1, 1])


class Predictions(PresenceCase):
    def test_readers_see_the_mark_until_a_real_update(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(ada, "a", 1, 0, attributes={"load": 1})
        self.put(ada, "a", 2, 0, status="busy", attributes={"load": 2}, **GUESS)
        seen, = self.near(bob)
        self.assertEqual((seen["position"], seen["status"], seen["attributes"]),
                         ([2, 0], "busy", {"load": 2}))
        self.assertEqual(list(seen["predicted"]), ["confidence", "expires_in_ms"])
        self.assertEqual(seen["predicted"]["confidence"], 0.5)
        self.assertTrue(0 < seen["predicted"]["expires_in_ms"] <= 3_600_000)
        self.assertEqual(list(self.near(bob, extrapolate=True)[0]["predicted"]),
                         ["position", "confidence", "expires_in_ms"])
        self.assertIn("confidence 0.5", self.out("presence", "near", "--space", "yard"))
        self.put(ada, "a", 3, 0)
        seen, = self.near(bob)
        self.assertEqual((seen.get("predicted"), seen["status"], seen["attributes"],
                          seen["confidence"]), (None, "active", {"load": 1}, 1))

    def test_a_watch_sees_the_real_state_return(self):
        bob, = self.swarm("bob")
        move = "presence set a --space yard --at".split()
        self.out(*move, "1,0")
        self.watch(bob, **AREA)
        self.out(*move, "50,0", "--predicted", "--confidence", "0.5", "--predicted-for", "200ms")
        bob.wait_for("leave", entity="a")
        back = bob.wait_for("enter", entity="a")
        self.assertEqual((back["position"], back.get("predicted")), ([1, 0], None))

    def test_both_states_are_restored_after_a_restart(self):
        ada, = self.swarm("ada")
        self.put(ada, "a", 1, 0)
        self.put(ada, "a", 2, 0, **GUESS)
        self.restart_coordinator()
        self.assertEqual([(one["position"], "predicted" in one) for one in self.near(ada)],
                         [([2, 0], True)])
        self.put(ada, "a", status="away")
        self.assertEqual(self.near(ada)[0]["position"], [1, 0])

    def test_an_incomplete_prediction_is_refused(self):
        ada, = self.swarm("ada")
        for change in ({"predicted": None}, {"confidence": None}, {"predicted_for": None},
                       {"confidence": 2}, {"predicted_for": "0s"}):
            reply = self.ask(ada, "presence_set", entity="a", at=[1, 1], **{**GUESS, **change})
            self.assertEqual(reply.get("code"), "rejected", change)
            self.assertIn(next(iter(change)), reply["text"])


if __name__ == "__main__":
    program.main()
