"""A steady clock error reorders no write, and `health` shows it."""

import json
import os
import time

import program
from remedy_case import RemedyCase

APART = 0.3  # seconds; more than the error of a corrected clock


class Clocks(RemedyCase):
    def shifted(self, seconds):
        return program.environment(LD_PRELOAD=os.environ["WAGGLE_SHIFTED_CLOCK"],
                                   WAGGLE_CLOCK_SHIFT=seconds, WAGGLE_COORDINATOR=self.endpoint,
                                   ASAN_OPTIONS="verify_asan_link_order=0")

    def run_agent(self, name, seconds, *calls, offline=False):
        where = ("--coordinator", "ipc://offline", "--drain", "0s") if offline else (
            "--drain", "1m")
        lines = [json.dumps(call) + "\n" for call in calls or [{"op": "delta"}]]
        self.waggle("agent", "run", "--id", name, "--data", name, *where,
                    env=self.shifted(seconds), input="".join(lines))

    def test_offline_writes_keep_their_order_whether_or_not_the_agent_has_connected(self):
        self.serve("--memory")
        self.put("start", 0)
        for seconds in -60, -3, 3, 60:
            for name in f"known{seconds}", f"new{seconds}":
                if name.startswith("known"):
                    self.run_agent(name, seconds)
                self.put(f"{name}/b", "earlier")
                time.sleep(APART)
                self.run_agent(name, seconds, {"op": "put", "key": f"{name}/a", "value": "earlier"},
                               {"op": "put", "key": f"{name}/b", "value": "later"}, offline=True)
                time.sleep(APART)
                self.put(f"{name}/a", "later")
                self.run_agent(name, seconds)
                self.assertEqual([self.get(f"{name}/{key}") for key in "ab"], ["later"] * 2, name)

    def test_a_step_of_the_clock_ends_the_correction(self):
        self.serve("--memory")
        self.put("start", 0)
        self.run_agent("ada", 60)
        self.put("key", "earlier")
        time.sleep(APART)
        self.run_agent("ada", 0, {"op": "put", "key": "key", "value": "later"}, offline=True)
        self.run_agent("ada", 0)
        self.assertEqual(self.get("key"), "later")

    def test_a_command_with_a_slow_clock_beats_an_older_offline_write(self):
        self.serve("--memory")
        self.put("start", 0)
        self.run_agent("ada", 0)
        self.run_agent("ada", 0, {"op": "put", "key": "key", "value": "earlier"}, offline=True)
        time.sleep(APART)
        self.out("state", "put", "key", "later", env=self.shifted(-60))
        self.run_agent("ada", 0)
        self.assertEqual(self.get("key"), "later")

    def test_a_right_clock_ends_the_warning(self):
        self.serve("--memory", heartbeat=program.SHORT_HEARTBEAT)
        agent = self.attached_agent("ada", env=self.shifted(60))
        self.await_warning("clocks", "Synchronize")
        self.leave(agent)
        self.attached_agent("ada")
        self.await_check("clocks", "ok")


if __name__ == "__main__":
    program.main()
