"""A space keeps its coordinate system."""

import program
from presence_case import PresenceCase


class CoordinateSystems(PresenceCase):
    def expire_ferry(self, agent):
        self.put(agent, "ferry", lat=54.5, lon=11.2, ttl="50ms")
        self.until(lambda: not self.near(agent), "it expires")

    def test_an_expired_entity_returns_in_wgs84(self):
        ada, = self.swarm("ada")
        self.expire_ferry(ada)
        self.put(ada, "ferry", at=[54.7, 11.2], ttl="0s")
        ferry, = self.near(ada, at=[54.5, 11.2])
        self.assertEqual(round(ferry["distance"] / 1000), 22)

    def test_a_space_is_still_geographic_after_a_restart(self):
        self.swarm()
        self.out(*"presence set ferry --space sea --lat 54.5 --lon 11.2".split())
        self.restart_coordinator()
        self.out(*"presence set tug --space sea --at 54.7,11.2".split())
        tug, = self.json(*"presence near --space sea --at 54.5,11.2".split())["entities"]
        self.assertEqual(round(tug["distance"] / 1000), 22)

    def test_a_region_of_an_empty_geographic_space_is_not_in_metres(self):
        ada, = self.swarm("ada")
        self.expire_ferry(ada)
        region = {"at": [54.5, 11.2], "radius": 500}
        self.assertIn("--wgs84", self.ask(ada, "presence_claim", **region)["text"])
        self.succeed(ada, "presence_claim", wgs84=True, **region)

    def test_an_empty_space_can_be_given_another_system(self):
        ada, bob = self.swarm("ada", "bob")
        self.expire_ferry(ada)
        self.put(bob, "cart", 1, 2)
        refused = self.ask(ada, "presence_set", entity="ferry", at=[54.7, 11.2])
        self.assertIn("not WGS84", refused["text"])
        self.succeed(bob, "presence_remove", entity="cart")
        self.put(bob, "cart", at=[500, 500])
        self.assertEqual(self.near(bob)[0]["position"], [500, 500])


if __name__ == "__main__":
    program.main()
