"""Entities, queries, privacy and regions, through real processes."""

import json

import program
from presence_case import AREA, PresenceCase


class Entities(PresenceCase):
    def test_a_command_finds_entities_nearest_first(self):
        self.swarm()
        near = "presence near --space yard --at 3,4 --radius 5".split()
        self.assertEqual(self.json(*near), {"entities": []})
        self.out(*"presence set dock --space yard --at -1,4 --attribute bay=2".split())
        self.put(self.attached_agent("ada"), "r1", 3, 4)
        self.assertEqual([(e["entity"], e["distance"], e["attributes"])
                          for e in self.json(*near)["entities"]],
                         [("r1", 0, {}), ("dock", 4, {"bay": 2})])
        self.assertRegex(self.out(*near), r"dock +4.00 +-1,4 +mobile")
        self.assertEqual(self.json("status")["swarms"][0]["revision"], 0)

    def test_wgs84_works_across_the_antimeridian_and_the_pole(self):
        ada, = self.swarm("ada")
        for name, lat, lon in ("east", 0, 179.999), ("west", 0, -179.999), ("pole", 89.999, 10):
            self.put(ada, name, lat=lat, lon=lon)
        self.assertAlmostEqual(self.near(ada, around="east", k=1)[0]["distance"], 222.639, 3)
        self.assertCountEqual(self.names(ada, box=[-1, 179, 1, -179]), ["east", "west"])
        near = "presence near --space yard --at 89.999,-170 --radius 224 --geojson".split()
        feature, = json.loads(self.out(*near))["features"]
        self.assertEqual(feature["geometry"], {"type": "Point", "coordinates": [10, 89.999]})
        self.assertIn("latitude", self.ask(ada, "presence_near", at=[91, 0])["text"])

    def test_filters_time_window_and_resolution(self):
        ada, = self.swarm("ada")
        self.put(ada, "a", 1, 1, type="drone", attributes={"load": 17}, confidence=0.5)
        self.put(ada, "b", 8, 0, broadcast_radius=3, velocity=[1000, 0])
        self.put(ada, "b", status="busy")
        first, last = (entity["updated_ms"] for entity in self.near(ada))
        for query, expected in [({"type": "drone"}, "a"), ({"status": ["busy", "away"]}, "b"),
                                ({"attributes": {"load": 17}}, "a"), ({"min_confidence": 1}, "b"),
                                (AREA, "a"), ({"at": [6, 0]}, "ba"), ({"since": last + 1}, ""),
                                ({"until": first - 1}, ""), ({"max_age": "1h"}, "ab")]:
            self.assertEqual(self.names(ada, **query), list(expected), query)
        coarse = self.near(ada, resolution=10, attribute_resolution=5, time_resolution="1m")[0]
        self.assertEqual((coarse["position"], coarse["attributes"], coarse["updated_ms"] % 60000),
                         ([5, 5], {"load": 15}, 0))
        self.until(lambda: self.near(ada, extrapolate=True)[1]["predicted"]["position"][0] > 8,
                   "the prediction advances")

    def test_bad_input_changes_nothing(self):
        ada, bob = self.swarm("ada", "bob", config="[limits]\nentities = 2\n")
        self.put(ada, "r1", 3, 4)
        before = self.near(ada)
        for fields, text in [({"lat": 91, "lon": 0}, "latitude"), ({"lat": 1}, "together"),
                             ({"lat": 1, "lon": 2}, "not WGS84"), ({"position": [1]}, "2 or 3"),
                             ({"position": [1, 2, 3]}, "not 3D"), ({"confidence": 2}, "0 and 1"),
                             ({"position": [1, 2], "lat": 1, "lon": 2}, "mixed"),
                             ({"position": ["NaN", 0]}, "numbers"),
                             ({"position": [1e300, 0]}, "coordinate"),
                             ({"privacy": {"precison": 5}}, "precision"),
                             ({"attributes": {"a": "x" * 5000}}, "limit"),
                             ({"durable": True, "privacy": {"noise": 1}}, "privacy")]:
            self.assertIn(text, self.ask(ada, "presence_set", entity="r1", **fields)["text"])
        many = [{"entity": name, "position": [0, 0]} for name in ("r1", "r2", "r3")]
        self.assertIn("too many", self.ask(ada, "presence_set", entities=many, privacy={})["text"])
        for op in "presence_set", "presence_remove":
            self.assertEqual(self.ask(bob, op, entity="r1")["code"], "denied")
        for words, text in ("--at nan,0", "finite"), ("--at 0,0 --radius -1", "radius"):
            self.assertIn(text, self.expect(2, *f"presence near --space y {words}".split()).stderr)
        self.assertEqual(self.near(ada), before)

    def test_one_refused_move_does_not_affect_those_pipelined_with_it(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(bob, "7", 0, 0)
        ada.send(*({"op": "presence_set", "id": f"move {i}", "space": "yard",
                    "entity": str(i % 10), "position": [i, 0]} for i in range(200)))
        self.assertEqual([entity["position"][0] for entity in self.near(ada)],
                         [0 if i == 197 else i for i in range(190, 200)])
        self.assertEqual([event["id"] for event in ada.events if event["event"] == "error"],
                         [f"move {i}" for i in range(7, 200, 10)])

    def test_only_durable_entities_outlive_their_agent_and_the_coordinator(self):
        ada, = self.swarm("ada")
        for name in "dock", "gate", "moved":
            self.put(ada, name, 1, 2, durable=name != "moved")
        self.succeed(ada, "presence_remove", entity="gate")
        ada.end()
        self.restart_coordinator()
        bob = self.attached_agent("bob")
        dock, = self.near(bob)
        self.assertEqual((dock["position"], dock["owner"], dock["type"]), ([1, 2], "ada", "static"))
        self.assertIn("durable", self.waggle("state", "rm", "~presence/yard/dock").stderr)
        self.expect(7, *"presence rm dock --space yard".split())
        self.out(*"presence rm dock --space yard --force".split())
        self.put(bob, "mast", lat=1, lon=2, durable=True)
        self.out("clear", "--yes")
        self.assertEqual(self.near(bob), [])

    def test_an_entity_that_is_no_longer_durable_is_restored_by_its_agent(self):
        ada, = self.swarm("ada")
        self.put(ada, "dock", 1, 2, durable=True)
        self.put(ada, "dock", durable=False)
        self.restart_coordinator()
        self.assertEqual([entity["position"] for entity in self.near(ada)], [[1, 2]])

    def test_a_call_that_times_out_behind_a_rate_limit_names_it(self):
        ada, = self.swarm("ada", config="[limits]\nwrites_per_second = 1\n")
        self.succeed(ada, "presence_set", entities=[
            {"entity": str(i), "position": [i, 0]} for i in range(100)])
        reply = self.ask(ada, "presence_set", entity="0", position=[1, 1])
        self.assertIn("limits.writes_per_second", reply["text"])

    def test_a_sender_holds_minor_updates_and_sends_the_latest(self):
        ada, = self.swarm("ada")
        self.put(ada, "a", 0, 0, attributes={"t": 0}, coalesce={"min_distance": 5, "min_change": 2})
        for fields, held in [({"position": [3, 0]}, 1), ({"position": [6, 0]}, 0),
                             ({"attributes": {"t": 3}}, 0), ({"attributes": {"t": 4}}, 1),
                             ({"position": [7, 0]}, 1), ({"status": "away"}, 0)]:
            self.assertEqual(self.put(ada, "a", **fields)["coalesced"], held, fields)
        seen, = self.near(ada)
        self.assertEqual((seen["position"], seen["attributes"]), ([7, 0], {"t": 4}))
        for x in range(5):
            self.put(ada, "b", x, 0, coalesce={"min_interval": "300ms"})
        self.until(lambda: self.near(ada)[1]["position"] == [4, 0], "the held update is sent")

    def test_updates_over_the_rate_limit_are_delayed(self):
        ada, = self.swarm("ada", config="[limits]\nwrites_per_second = 100\n")
        for count in 200, 100:
            self.succeed(ada, "presence_set", entities=[
                {"entity": f"{count}-{i}", "position": [i, 0]} for i in range(count)])
        self.assertEqual(len(self.near(ada)), 300)
        self.assertGreater(self.json("status")["counters"]["over_limit_writes"], 0)


class Privacy(PresenceCase):
    def test_lists_and_hidden_attributes_also_bind_filters_and_watches(self):
        ada, bob, eve = self.swarm("ada", "bob", "eve")
        self.put(ada, "a", 1, 1, attributes={"pin": 7})
        self.watch(eve, **AREA)
        self.put(ada, "a", privacy={"deny": ["e*"], "hidden": ["pin"]})
        self.put(ada, "b", 2, 2, privacy={"allow": ["bob"]})
        self.put(ada, "c", 3, 3, privacy={"allow": []})
        self.assertEqual(["".join(self.names(x)) for x in (ada, bob, eve)], ["abc", "ab", ""])
        self.assertEqual(self.history(eve), ["enter a", "leave a"])
        self.assertEqual(self.ask(eve, "presence_near", around="a")["code"], "not_found")
        self.assertEqual(self.near(bob)[0]["attributes"], {})
        self.assertEqual([self.names(x, attributes={"pin": 7}) for x in (ada, bob)], [["a"], []])

    def test_only_the_disclosed_position_matches_even_after_expiry(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(ada, "a", 1, 1, privacy={"precision": 100}, ttl="50ms")
        self.put(ada, "b", 1, 1, privacy={"retention": "50ms"})
        self.until(lambda: not self.near(bob), "both expire")
        self.watch(bob, at=[50, 50], radius=1)
        self.put(ada, "a", 2, 2, ttl="0s")
        self.put(ada, "a", 3, 3, velocity=[1, 1])
        self.assertEqual(self.near(bob, **AREA), [])
        self.assertEqual(self.history(bob), ["enter a"])

    def test_a_command_can_refuse_to_recreate_an_expired_entity(self):
        bob, = self.swarm("bob")
        move = "presence set a --space yard --at 1,1".split()
        self.out(*move, "--privacy", '{"precision":100}')
        self.out(*move, "--existing", "--ttl", "50ms")
        self.until(lambda: not self.near(bob), "it expires")
        self.expect(3, *move, "--existing")

    def test_only_its_owner_can_search_around_a_withheld_entity(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(bob, "post", 150, 50)
        self.watch(ada, around="me", radius=5)
        for x in 1, 101, 201:
            self.put(ada, "me", x, 1, privacy={"k_anonymity": 2})
        self.assertEqual(self.history(ada), ["enter post", "leave post"])
        self.assertEqual(self.ask(bob, "presence_near", around="me")["code"], "not_found")

    def test_access_rules_apply_to_spaces_and_entities(self):
        rules = self.directory / "access.toml"
        rules.write_text('[[rule]]\nagents = ["ada"]\nallow = ["read", "write"]\n[[rule]]\n'
                         'agents = ["bob"]\nkeys = ["~presence/yard/r*"]\nallow = ["read"]\n')
        self.serve(env=program.environment(WAGGLE_ACCESS_RULES=rules))
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        for name in "r1", "secret":
            self.put(ada, name, 0, 0)
        self.assertEqual(self.names(bob), ["r1"])
        for op, fields in [("presence_near", {"space": "lab"}), ("presence_claim", AREA),
                           ("presence_watch", {"space": "lab"}),
                           ("presence_set", {"entity": "r2", "position": [0, 0]})]:
            self.assertEqual(self.ask(bob, op, **fields)["code"], "denied", op)


class Regions(PresenceCase):
    def test_a_claim_excludes_overlapping_regions_across_a_restart(self):
        self.swarm()
        box = "--space yard --box 5,5,20,20".split()
        token = self.out("presence", "claim", *box, "--ttl", "1h").strip()
        self.restart_coordinator()
        ada = self.attached_agent("ada")
        self.assertEqual(self.ask(ada, "presence_claim", **AREA)["code"], "conflict")
        self.succeed(ada, "presence_claim", box=[20, 5, 30, 20])
        self.succeed(ada, "presence_claim", space="lab", **AREA)
        ada.send({"op": "presence_claim", "id": "next", "space": "yard", "wait": "30s", **AREA})
        ada.wait_for("claim_waits")
        self.out("presence", "release", *box, "--token", token)
        self.assertTrue(ada.wait_for("claimed", id="next")["ok"])
        self.put(ada, "ship", space="sea", lat=0, lon=0)
        self.assertIn("--wgs84", self.ask(ada, "presence_claim", space="sea", **AREA)["text"])
        self.succeed(ada, "presence_claim", space="sea", wgs84=True, **AREA)

    def test_rounds_and_proposals_ask_only_agents_in_the_area(self):
        ada, bob = self.swarm("ada", "bob", config='[[policy]]\nprefix = "law/"\nvote = "simple"\n')
        for agent, name, x in (ada, "near", 1), (bob, "far", 50):
            self.put(agent, name, x, 0, broadcast_radius=0.5)
            agent.ask(id="offer", op="offer", key="route", value=name)
        area = "--space yard --at 0,0 --radius 10".split()
        self.assertEqual(self.json("sync", "route", *area)["answered"], ["ada"])
        self.assertEqual(self.out("state", "get", "route"), "near")
        self.assertEqual(self.ask(ada, "sync", all=True, box=[40, -1, 60, 1])["answered"], ["bob"])
        nobody = self.expect(5, *"sync route --space lab --box 0,0,1,1".split())
        self.assertIn("in this area", nobody.stderr)
        self.out("propose", "stop", "--id", "p", *area)
        self.assertFalse(bob.ask(id="vote", op="vote", proposal_id="p", vote="for")["ok"])
        ada.ask(id="vote", op="vote", proposal_id="p", vote="for")
        self.assertEqual(self.json("proposal", "show", "p")["state"], "approved")
        self.expect(7, "propose", "coup", "--write", "law/a=1", *area)


if __name__ == "__main__":
    program.main()
