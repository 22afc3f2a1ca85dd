"""Hundreds of agents whose coordinator is killed and comes back, or stands still until all of them
dial anew: all are attached again, each write of theirs counts once, all hold the same, and neither
side keeps descriptors or memory of those that were.

    storm_test.py [--agents N] [--cycles N]
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import time
import unittest

from inbox import program

MANY = os.environ.get("WAGGLE_MANY_AGENTS", "waggle_many_agents")
KEYS = 40  # that change while everybody is away


class Crowd:
    def __init__(self, test, count):
        self.process = subprocess.Popen([MANY, test.endpoint, str(count)], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._out = program.Stream(self.process.stdout)
        test.addCleanup(self.end)

    def say(self, word):
        self.process.stdin.write(word + "\n")
        self.process.stdin.flush()

    def look(self):
        self.say("look")
        return json.loads(self._out.next(time.monotonic() + program.PATIENCE))

    def end(self):
        self.process.stdin.close()
        try:
            self.process.wait(program.PATIENCE)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


def taken(process):
    """Descriptors and resident MiB."""
    with open(f"/proc/{process.pid}/status") as file:
        memory = next(int(line.split()[1]) for line in file if line.startswith("VmRSS"))
    return len(os.listdir(f"/proc/{process.pid}/fd")), memory >> 10


class Storm(program.Case):
    agents = 200
    cycles = 2

    def setUp(self):
        super().setUp()
        self.coordinator = self.begin()
        self.crowd = Crowd(self, self.agents)
        self.written = 0

    def begin(self, **options):
        # Else the beats of so many agents would be the test.
        return self.serve(heartbeat="3s", **options)

    def settle(self, what):
        """All are back and hold the same."""
        began = time.monotonic()
        deadline = began + 3 * program.PATIENCE
        while True:
            seen = self.crowd.look()
            head = self.json("status")["swarms"]
            if (seen["attached"] == self.agents and seen["unsettled"] == 0 and seen["states"] == 1
                    and head and head[0]["digest"] == seen["digest"]):
                break
            self.assertLess(time.monotonic(), deadline, f"{what}: {seen}")
            time.sleep(0.05)
        found = taken(self.coordinator.process), taken(self.crowd.process)
        print(f"{what}: {time.monotonic() - began:.1f} s; coordinator {found[0]}, agents {found[1]} "
              f"(descriptors, MiB)", file=sys.stderr, flush=True)
        return found

    def write_from_everybody(self):
        self.crowd.say("write")
        self.written += self.agents

    def kill(self):
        self.coordinator.signal(signal.SIGKILL)
        self.coordinator.process.wait()
        self.write_from_everybody()
        self.coordinator = self.begin(listen=self.endpoint)
        for number in range(KEYS):
            self.out("state", "put", f"k{number}", str(self.written) * 500)

    def stall(self):
        before = self.crowd.look()["counters"].get("links_lost", 0)
        self.coordinator.signal(signal.SIGSTOP)
        self.write_from_everybody()
        self.until(lambda: self.crowd.look()["counters"].get("links_lost", 0) >= before + self.agents,
                   "everybody dials anew")
        self.coordinator.signal(signal.SIGCONT)

    def test_all_come_back_and_nothing_is_left_of_their_old_connections(self):
        before = self.settle("joined")
        settled = [before]
        for cycle in range(self.cycles):
            kind = (self.kill, self.stall)[cycle % 2]
            kind()
            after = self.settle(f"cycle {cycle + 1}, {kind.__name__}")
            self.assertEqual(int(self.out("state", "get", "n")), self.written)
            for was, found in zip(before, after):
                self.assertLess(found[0], was[0] + 100)
            settled.append(after)
        # What a storm needs for a while is not given back: the later ones take no more.
        for side in range(2):
            first = max(found[side][1] for found in settled[:1 + self.cycles // 2])
            self.assertLess(after[side][1], 2 * first + 100)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--agents", type=int, default=Storm.agents)
    parser.add_argument("--cycles", type=int, default=Storm.cycles)
    given, rest = parser.parse_known_args()
    Storm.agents, Storm.cycles = given.agents, given.cycles
    unittest.main(argv=[sys.argv[0], *rest], verbosity=2)
