"""Watches report positions that reach the coordinator together."""

import program
from presence_case import PresenceCase

TRACK = (-20, -5, 3, 7, 15, 30)
CROSSING = ["enter cart", "move cart", "leave cart"]


class Bursts(PresenceCase):
    def setUp(self):
        super().setUp()
        self.fleet, self.gate = self.swarm("fleet", "gate")
        self.watch(self.gate, box=[0, 0, 10, 10])

    def pipeline(self, calls):
        lines = [{"id": next(self.ids), "op": "presence_set", "space": "yard", "entity": "cart",
                  **call} for call in calls]
        self.fleet.send(*lines[:-1])
        self.assertEqual(self.fleet.ask(**lines[-1])["event"], "presence_set")

    def test_pipelined_moves_cross_the_area(self):
        self.pipeline({"position": [x, 5]} for x in TRACK * 20)
        self.assertEqual(self.history(self.gate), CROSSING * 20)

    def test_pipelined_calls_with_settings_cross_the_area(self):
        self.pipeline({"position": [x, 5], "status": "busy"} for x in TRACK * 20)
        self.assertEqual(self.history(self.gate), CROSSING * 20)

    def test_one_call_that_repeats_an_entity_crosses_the_area(self):
        self.succeed(self.fleet, "presence_set",
                     entities=[{"entity": "cart", "position": [x, 5]} for x in TRACK])
        self.assertEqual(self.history(self.gate), CROSSING)
        inside = [e["position"] for e in self.gate.events if e["event"] in ("enter", "move")]
        self.assertEqual(inside, [[3, 5], [7, 5]])


if __name__ == "__main__":
    program.main()
