"""Readers that stand still or never read, while others write far more than any queue holds: the
coordinator's memory stays where it was, and whoever reads again gets what it missed.

    slow_reader_test.py [--mebibytes N]
"""

import argparse
import random
import signal
import sys
import unittest

import proxy
from inbox import program

SIZE = 100_000  # of a value; neither compressible nor like the one before
KEYS = 50       # so that what is held stays small
AT_ONCE = 40


class SlowReaders(program.Case):
    heartbeat = program.SHORT_HEARTBEAT
    mebibytes = 150

    def memory(self):
        """Resident MiB of the coordinator, without what the system may drop at will."""
        with open(f"/proc/{self.coordinator.process.pid}/status") as file:
            return next(int(line.split()[1]) for line in file if line.startswith("RssAnon")) >> 10

    def write(self, mebibytes):
        """The most memory that was seen meanwhile."""
        most = 0
        for _ in range(max(1, (mebibytes << 20) // SIZE // AT_ONCE)):
            for _ in range(AT_ONCE):
                self.written += 1
                self.near.send({"op": "put", "key": f"k{self.written % KEYS}", "id": self.written,
                                "value": self.random.randbytes(SIZE // 2).hex()})
            self.near.wait_for("settled", id=self.written)
            self.near.events.clear()
            self.near._at = 0
            most = max(most, self.memory())
        return most

    def test_memory_is_bounded_and_they_catch_up(self):
        port, channel = proxy.free_ports(2)
        self.coordinator = self.serve(
            listen=f"tcp://127.0.0.1:{port}",
            config=f"[coordinator]\nbroadcast_ports = [{channel}, {channel}]\n")
        try:
            link = proxy.Proxy(proxy.NEAR, "127.0.0.1", [port, channel])
        except OSError as error:
            self.skipTest(f"{proxy.NEAR} can't be listened on: {error}")
        self.addCleanup(link.close)
        self.near = self.attached_agent("near")
        stopped = self.attached_agent("stopped")
        behind = self.start("agent", "run", "--id", "behind", "--coordinator",
                            f"tcp://{proxy.NEAR}:{port}")
        behind.wait_for("link", state="attached")
        for agent in (stopped, behind):
            agent.wait_for("caught_up")  # with nothing: from now on there is something to go on from
        self.random = random.Random(1)
        self.written = 0

        stopped.signal(signal.SIGSTOP)
        link.stalled = {"down"}
        first = self.write(self.mebibytes // 3)
        most = self.write(self.mebibytes - self.mebibytes // 3)
        print(f"{self.mebibytes} MiB written; the coordinator took {first} MiB during the first "
              f"third, {most} MiB after it", file=sys.stderr)
        self.assertLess(most, first + 40)

        stopped.signal(signal.SIGCONT)
        link.stalled = set()
        head = self.json("status")["swarms"][0]
        for agent in (self.near, stopped, behind):
            agent.send({"op": "get", "key": "k0", "at_least": head["revision"], "timeout": "30s",
                        "id": "end"})
            agent.wait_for("value", id="end")
            agent.send({"op": "status", "id": "digest"})
            self.assertEqual(agent.wait_for("status", id="digest")["digest"], head["digest"])
        # Only with what changed: neither the whole state nor all that was sent meanwhile.
        for agent in (stopped, behind):
            caught_up = [one for one in agent.events if one["event"] == "caught_up" and one["from"]]
            self.assertTrue(caught_up)
            self.assertFalse([one for one in caught_up if one["snapshot"]])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mebibytes", type=int, default=SlowReaders.mebibytes)
    given, rest = parser.parse_known_args()
    SlowReaders.mebibytes = given.mebibytes
    unittest.main(argv=[sys.argv[0], *rest], verbosity=2)
