"""Injects faults into a loaded cluster, then checks linearizability and exactly-once writes.

usage: faults_test.py [--takeovers N] [--seed S]
"""

import argparse
import collections
import concurrent.futures
import json
import random
import subprocess
import sys
import threading
import unittest

import linearizable_test as history
from failover_case import FailoverCase
from program import environment

WINDOW = 8  # writes that the agent has in flight


class FaultsUnderLoad(FailoverCase):
    database_replicas = 2
    options = argparse.Namespace(takeovers=4, seed=1)

    def count_with_agent(self, agent):
        while not self.over.wait(0.01):
            agent.send(*[{"op": "incr", "key": "by-agent"}] * WINDOW)
            for _ in range(WINDOW):
                self.assertTrue(agent.wait_for("settled")["ok"])
            self.acknowledged["by-agent"] += WINDOW

    def count_with_commands(self):
        while not self.over.wait(0.01):
            self.succeed("state", "incr", "by-command")
            self.acknowledged["by-command"] += 1

    def wait_for_progress(self):
        """Waits for a write of each counter that started after this call."""
        goal = self.acknowledged + collections.Counter({"by-agent": 2 * WINDOW, "by-command": 2})
        self.until(lambda: self.acknowledged >= goal or any(c.done() for c in self.counters),
                   "writes resume")
        for counter in self.counters:
            if counter.done():
                counter.result()

    def inject_faults(self):
        faults = [self.destroyed, self.paused, self.cut_off, self.drained]
        plan = [faults[n % len(faults)] for n in range(self.options.takeovers)]
        random.Random(self.options.seed).shuffle(plan)
        self.wait_for_progress()
        owner = self.cluster.owner()
        for number, fault in enumerate(plan):
            if number == len(plan) // 2:
                print("promoting a database replica", flush=True)
                self.database.fail_over()
                self.wait_for_progress()
                owner = self.cluster.owner()
            print(f"takeover {number + 1}: {owner.name} {fault.__name__}", flush=True)
            with fault(owner):
                self.wait_for_progress()
                owner = self.cluster.owner(other_than=owner)

    def assert_linearizable(self, clients):
        operations = history.Linearizable.all_of(clients) + history.untold(clients)
        checked = subprocess.run([history.CHECKER], capture_output=True, text=True, check=False,
                                 input="".join(json.dumps(one) + "\n" for one in operations))
        self.assertEqual(checked.returncode, 0, checked.stdout + checked.stderr)
        print(f"{len(operations)} operations are linearizable")

    def test_history_is_linearizable_and_each_write_applies_once(self):
        self.start_cluster("--cluster-checkpoint-bytes", 65536, lease="1s")
        self.environment = environment(HOME=self.directory)
        self.over = threading.Event()
        self.acknowledged = collections.Counter({"by-agent": 0, "by-command": 0})
        self.succeed("state", "put", "first", "write")
        agent = self.attached_agent("counter")
        first_sync = agent.wait_for("caught_up")
        agent.ask(op="realtime_watch", category="noise", id="w")  # must not delay a failover
        clients = [history.Client(self, f"c{n}", self.options.seed + n) for n in range(3)]
        with concurrent.futures.ThreadPoolExecutor(len(clients) + 2) as pool:
            self.counters = [pool.submit(self.count_with_agent, agent),
                             pool.submit(self.count_with_commands)]
            recorders = [pool.submit(client.run) for client in clients]
            try:
                self.inject_faults()
                self.until(lambda: sum(len(client.operations) for client in clients) >= 40,
                           "enough history")
            finally:
                self.over.set()
        for load in self.counters + recorders:
            load.result()

        self.assert_linearizable(clients)
        for key, count in self.acknowledged.items():
            stored = self.succeed("state", "get", key)
            self.assertEqual(stored["value"], count, key)
            self.assertEqual(stored["cursor"].split("@")[0], first_sync["to"].split("@")[0])
            print(f"{key}: {count} increments acknowledged and stored")
        self.until(lambda: agent.ask(op="status", id="s")["digest"]
                   == self.succeed("status")["swarms"][0]["digest"], "the replica converges")
        reloads = [event for event in agent.events if event.get("snapshot")
                   or event["event"] in ("writes_lost", "digest_mismatch")]
        self.assertEqual(reloads, [first_sync])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--takeovers", type=int)
    parser.add_argument("--seed", type=int)
    _, rest = parser.parse_known_args(namespace=FaultsUnderLoad.options)
    unittest.main(argv=[sys.argv[0], *rest])
