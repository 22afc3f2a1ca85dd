"""Trails, queries about the past, and predicted updates."""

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

    def test_a_period_in_unix_seconds_is_refused(self):
        ada, = self.swarm("ada")
        for op, fields in ("presence_near", {"past": True}), ("presence_trail", {"entity": "a"}):
            self.assertIn("seconds", self.ask(ada, op, until=1_800_000_000, **fields)["text"])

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
