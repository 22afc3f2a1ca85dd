"""Presence watches, through real processes."""

import itertools
import json
import signal
import subprocess
import time

import program
from presence_case import AREA, PresenceCase


class Watches(PresenceCase):
    def test_entities_leave_by_moving_expiring_and_with_their_agent(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(ada, "a", 1, 1)
        self.watch(bob, **AREA)
        for x in 2, 2, 50, 60, 3:
            self.put(ada, "a", x, 1)
        self.put(ada, "b", 0, 0)
        self.put(ada, "b", ttl="50ms")
        bob.wait_for("leave", entity="b")
        ada.close_input()
        self.assertEqual(bob.wait_for("leave", entity="a")["position"], [3, 1])
        self.assertEqual(", ".join(self.history(bob)),
                         "enter a, move a, leave a, enter a, enter b, leave b, leave a")

    def test_the_command_follows_an_entity(self):
        ada, = self.swarm("ada")
        self.put(ada, "post", 20, 0)
        watch = self.start(*"presence watch --space yard --around r1 --radius 5 --count 2".split(),
                           "--coordinator", self.endpoint)
        watch.wait_for("watch_ready")
        for x in 0, 17, 18, 30:
            self.put(ada, "r1", x, 0)
        self.assertEqual(watch.wait(), 0)
        self.assertEqual([(e["event"], e["distance"]) for e in watch.events[1:]],
                         [("enter", 3), ("leave", 3)])

    def test_a_reconnect_reports_only_the_difference(self):
        ada, bob = self.swarm("ada", "bob")
        for name in "stays", "moves", "goes":
            self.put(ada, name, 1, 1)
        self.watch(bob, **AREA)
        bob.signal(signal.SIGSTOP)
        self.restart_coordinator()
        for name, x in ("moves", 2), ("goes", 99), ("new", 3):
            self.put(ada, name, x, 1)
        bob.signal(signal.SIGCONT)
        bob.wait_for("watch_ready")
        self.assertCountEqual(self.history(bob)[3:], ["move moves", "leave goes", "enter new"])

    def test_a_watch_can_be_replaced_and_ended(self):
        ada, = self.swarm("ada")
        self.watch(ada, watch="wrong", lat=0, lon=0, radius=5)
        self.put(ada, "a", 0, 0)
        self.assertIn("not WGS84", ada.wait_for("watch_ended")["text"])
        self.watch(ada, watch="w", **AREA)
        self.watch(ada, watch="w", max_age="300ms")
        ada.wait_for("leave", again=True)
        self.assertTrue(ada.ask(id="end", op="presence_unwatch", watch="w")["ok"])
        self.put(ada, "a", 1, 0)
        self.assertEqual(self.history(ada), ["enter a", "leave a"])
        self.succeed(ada, "presence_watch", ttl="50ms")
        ada.wait_for("watch_ended", text="the watch expired")

    def test_strong_and_temporal_watches_override_their_pacing(self):
        ada, eventual, strong, temporal = self.swarm("ada", "eventual", "strong", "temporal")
        self.watch(eventual, max_hz=0.001)
        self.watch(strong, max_hz=0.001, consistency="strong")
        self.watch(temporal, bandwidth=1, consistency="temporal", max_staleness="100ms")
        for x in range(5):
            self.put(ada, "a", x, 0)
        self.assertEqual((self.history(eventual), self.history(strong)), ([], ["enter a"]))
        self.put(ada, "last", 0, 0)
        temporal.wait_for("enter", entity="last")

    def test_a_blocked_reader_skips_states_and_gets_the_latest(self):
        ada, = self.swarm("ada")
        watch = self.enterContext(subprocess.Popen(
            [program.PROGRAM, *"presence watch --space yard --coordinator".split(), self.endpoint],
            env=program.environment(), stdout=subprocess.PIPE))
        self.addCleanup(watch.kill)
        self.assertIn(b"watch_ready", watch.stdout.readline())
        steps = itertools.count()

        def move_until_events_are_held():
            step = next(steps)
            for name in range(50):
                self.put(ada, str(name), step, 0, attributes={"notes": f"{name:4000}"})
            counters = self.json("status")["counters"]
            return counters["entity_updates"] - counters["presence_events"] > 150

        self.until(move_until_events_are_held, "the coordinator holds events back")
        last = next(steps) - 1
        lines, deadline = program.Stream(watch.stdout), time.monotonic() + program.PATIENCE
        view = {}
        while list(view.values()) != [last] * 50:
            event = json.loads(lines.next(deadline))
            view[event["entity"]] = event["position"][0]
        self.assertLess(len(lines.lines), 50 * last)

    def test_distant_entities_update_less_often(self):
        ada, bob = self.swarm("ada", "bob")
        self.watch(bob, at=[0, 0], radius=1000, consistency="spatial")
        for step in range(40):
            for name, x in ("near", 0), ("far", 990):
                self.put(ada, name, x, step / 100)
        bob.wait_for("move", entity="far", position=[990, 0.39])
        self.assertEqual(self.history(bob).count("move near"), 39)
        self.assertLess(self.history(bob).count("move far"), 39)


if __name__ == "__main__":
    program.main()
