"""Thousands of connections that say nothing, almost nothing, or vanish, beside agents that work: the
agents are served, newcomers get in, and the coordinator keeps descriptors for its store."""

import os
import pathlib
import resource
import subprocess
import sys
import time
import unittest

from inbox import program

DESCRIPTORS = 4096      # of the coordinator
HELD = 6000             # connections at once
AGENTS = 10
VALUE = "x" * 900_000   # few of them fill a file of the store
# On a slow machine nobody is taken for dead meanwhile.
HEARTBEAT = "5s"


class Crowd:
    """A process that dials and dials, see crowd.py."""

    def __init__(self, ports):
        script = pathlib.Path(__file__).with_name("crowd.py")
        self._process = subprocess.Popen([sys.executable, script, str(HELD), *map(str, ports)],
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._out = program.Stream(self._process.stdout)

    def look(self):
        """How many were dialled, how many were ended from the other side, how many it holds."""
        return tuple(map(int, self._out.next(time.monotonic() + program.PATIENCE).split()))

    def leave(self):
        self._process.stdin.close()
        self._process.wait(program.PATIENCE)


class Flood(program.Case):
    def setUp(self):
        super().setUp()
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if most != resource.RLIM_INFINITY and most < HELD + 1000:
            self.skipTest(f"a process may have only {most} descriptors here")

    def crowd_before(self, coordinator, *key):
        resource.prlimit(coordinator.process.pid, resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))
        channel = self.json("status", *key)["swarms"][0]["channel"]
        crowd = Crowd([int(self.endpoint.rsplit(":", 1)[1]), int(channel.rsplit(":", 1)[1])])
        self.addCleanup(crowd.leave)
        return crowd

    def descriptors(self, coordinator):
        return len(os.listdir(f"/proc/{coordinator.process.pid}/fd"))

    def memory(self, coordinator):
        with open(f"/proc/{coordinator.process.pid}/status") as file:
            return next(int(line.split()[1]) for line in file if line.startswith("VmRSS")) << 10

    def check_served(self, coordinator, join, *key):
        agents = [join(f"a{i}") for i in range(AGENTS)]
        descriptors, memory = self.descriptors(coordinator), self.memory(coordinator)
        crowd = self.crowd_before(coordinator, *key)
        self.until(lambda: crowd.look()[2] > DESCRIPTORS // 2, "the crowd is there")
        self.assertLess(self.memory(coordinator) - memory, program.MEMORY_FACTOR * 64 << 20)
        highest = 0
        for number in range(3):
            for agent in agents:
                agent.send({"op": "put", "key": f"k{number}", "value": VALUE, "id": number})
            for agent in agents:
                agent.wait_for("settled", id=number)
                highest = max(highest, self.descriptors(coordinator))
        agents.append(join("late"))
        self.until(lambda: self.json("status", *key)["counters"]["connections_refused"] > 0,
                   "a sample shows that the crowd was a crowd")
        # Half of them are kept free, but for some 500 that each of the two sockets may be ahead.
        self.assertLess(highest, DESCRIPTORS * 3 // 4)
        crowd.leave()
        self.until(lambda: self.descriptors(coordinator) < descriptors + 100,
                   "what the crowd took is free again")
        self.assertIsNone(coordinator.process.poll())

    @program.without_quarantine
    def test_a_crowd_of_strangers(self):
        coordinator = self.serve(heartbeat=HEARTBEAT)
        self.check_served(coordinator, self.attached_agent)

    @program.long_tier
    @program.without_quarantine
    def test_a_crowd_of_strangers_before_a_coordinator_with_keys(self):
        self.issue_keys(*(f"a{i}" for i in range(AGENTS)), "late")
        def key(name):
            return ["--key", f"{name}.key", "--coordinator-key", "hive.key.pub"]
        coordinator = self.serve("--key", "hive.key", heartbeat=HEARTBEAT)
        self.check_served(coordinator, lambda name: self.attached_agent(name, *key(name)),
                          *key("a0"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
