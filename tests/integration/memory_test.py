"""Memory runs out at the coordinator: it ends by itself or refuses, and after a start with memory
enough all that was acknowledged is there, once."""

import resource
import sys
import time
import unittest

from inbox import program

MEBIBYTE = 1 << 20
ROOM = (1, 3, 6, 10)  # MiB that it may take in addition, so that another allocation fails each time
AT_ONCE = 25
MOST = 3000
REFUSING_AFTER = 3  # seconds without an answer


@unittest.skipIf(program.SANITIZERS, "a sanitizer reports a failed allocation and ends the process")
class OutOfMemory(program.Case):
    heartbeat = program.SHORT_HEARTBEAT

    def address_space(self, process):
        with open(f"/proc/{process.pid}/status") as file:
            return next(int(line.split()[1]) << 10 for line in file if line.startswith("VmSize"))

    def limit(self, process, room):
        most = self.address_space(process) + room * MEBIBYTE
        resource.prlimit(process.pid, resource.RLIMIT_AS, (most, resource.RLIM_INFINITY))

    def settled(self, agent):
        return {e["id"] for e in agent.events if e.get("event") == "settled" and e["ok"]}

    def write_until_it_ends(self, coordinator, agent, number):
        """The number of the last write."""
        while coordinator.process.poll() is None:
            self.assertLess(number, MOST, "it never ran out of memory")
            for number in range(number + 1, number + AT_ONCE + 1):
                agent.send({"op": "group", "id": number, "entries": [
                    {"op": "put", "key": f"k{number}", "value": str(number % 10) * 150_000},
                    {"op": "incr", "key": "n"}]})
            agent.wait_for("queued", id=number)
            self.await_answers_or_end(coordinator.process, agent)
        return number

    def await_answers_or_end(self, process, agent):
        """A coordinator that cannot decode a write refuses it for as long as memory is short, and
        must commit it once there is enough. It is then killed, to go on with the next limit."""
        def answered_or_ended():
            return process.poll() is not None or self.outbox_of(agent) == 0

        deadline = time.monotonic() + REFUSING_AFTER
        self.until(lambda: answered_or_ended() or time.monotonic() > deadline, "the deadline")
        if answered_or_ended():
            return
        resource.prlimit(process.pid, resource.RLIMIT_AS, (resource.RLIM_INFINITY,) * 2)
        self.until(answered_or_ended, "it answers or ends when it has memory again")
        process.kill()
        process.wait()

    def outbox_of(self, agent):
        agent.send({"op": "status", "id": "look"})
        return agent.wait_for("status", id="look")["outbox"]

    def test_nothing_acknowledged_is_lost(self):
        coordinator = self.serve()
        agent = self.attached_agent("a", "--data", "agent")
        number = 0
        for room in ROOM:
            self.limit(coordinator.process, room)
            number = self.write_until_it_ends(coordinator, agent, number)
            acknowledged = {f"k{name}" for name in self.settled(agent)}
            self.assertNotEqual(coordinator.wait(), 0)
            print(f"{room} MiB more: {len(acknowledged)} of {number} acknowledged, it ended with "
                  f"{coordinator.process.returncode}: {coordinator.messages[:200]}", file=sys.stderr)
            coordinator = self.serve(listen=self.endpoint)
            self.assertLessEqual(acknowledged, set(self.out("state", "ls", "k*").split()))
            agent.wait_for("settled", again=True, id=number)
        self.assertEqual(int(self.out("state", "get", "n")), number)
        self.assertEqual(self.settled(agent), set(range(1, number + 1)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
