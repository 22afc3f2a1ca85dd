"""Upgrades a cluster under load, node by node, from the program of another commit to this one.

Every shard must keep a standby. If both programs have the same store format, nodes also go back.
`./dev compat COMMIT` runs this. WAGGLE_SEED repeats the order of an earlier run.
"""

import concurrent.futures
import os
import random
import threading
import time
from collections.abc import Callable
from typing import Any

import program
from compat import OTHER, THIS, run_by
from local_cluster import LocalCluster, Node
from older_owner import have_same_store_format
from postgres import Postgres
from upgrade_load import Load

SWARMS = ("ash", "elm", "oak")  # one for each shard
# A node that has handed a shard over reopens its copy before it reports itself as a standby.
HANDOVER_SECONDS = 10
# How long a node that must decline shards is given to take one by mistake.
REBALANCE_SECONDS = 20


class RollingUpgrade(program.Case):
    def setUp(self) -> None:
        super().setUp()
        with run_by(OTHER):
            if "--cluster" not in self.out("serve", "--help").split():
                self.skipTest("the other program has no clusters")
        self.same_format = have_same_store_format(self)
        database = Postgres()
        self.addCleanup(database.close)
        self.cluster = LocalCluster(OTHER, database, self.directory, [
            "--cluster-shards", len(SWARMS), "--cluster-checkpoint-bytes", "64KiB"])
        self.addCleanup(self.cluster.close)
        for _ in range(3):
            self.cluster.add_node()
        self.endpoint = self.cluster.endpoints
        self.until(lambda: all(shard["standbys"] == 2 for shard in self.shards()), "the standbys")
        self.had_standby: dict[int, float] = {}
        self.start_load()

    def start_load(self) -> None:
        self.loads = {
            swarm: [Load(name, self.attached_agent(name, "--swarm", swarm, program=which),
                         large_values=self.same_format)
                    for name, which in (("old", OTHER), ("new", THIS))] for swarm in SWARMS}
        self.all_loads = [load for loads in self.loads.values() for load in loads]
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(len(self.all_loads)))
        self.stop = threading.Event()
        self.addCleanup(self.stop.set)
        self.running = [pool.submit(load.run, self.stop) for load in self.all_loads]
        self.await_progress()
        self.assertTrue(all(set(shard["swarms"]) & set(SWARMS) for shard in self.shards()))

    def shards(self) -> Any:
        return self.cluster.admin("status")["shards"]

    def monitor_until(self, condition: Callable[[Any], object], what: str) -> Any:
        """Checks the load and the standbys until the shards meet the condition. Returns them."""
        deadline = time.monotonic() + program.HANG_LIMIT
        while True:
            for ended in concurrent.futures.wait(self.running, timeout=0.25).done:
                ended.result()
            status, now = self.cluster.admin("status"), time.monotonic()
            for shard in status["shards"]:
                if shard["standbys"]:
                    self.had_standby[shard["shard"]] = now
                self.assertLess(now - self.had_standby.setdefault(shard["shard"], now),
                                HANDOVER_SECONDS, f"a shard has no standby: {status}")
            if condition(status["shards"]):
                return status["shards"]
            self.assertLess(now, deadline, f"not in time: {what}: {status}")

    def await_progress(self, standbys: int = 1) -> None:
        """Waits until each load has run a whole cycle, and the shards have their standbys."""
        goals = {load: load.cycles + 2 for load in self.all_loads}
        self.monitor_until(lambda _: all(load.cycles >= goals[load] for load in goals), "the load")
        self.monitor_until(
            lambda shards: all(one["owner"] and one["standbys"] >= standbys for one in shards),
            "the standbys")

    def await_checkpoint_by(self, node: Node) -> None:
        def owned(shards: Any) -> list[Any]:
            return [shard for shard in shards if shard["owner"] == node.name]

        before = self.monitor_until(owned, f"a shard for {node.name}")
        # A purge causes a checkpoint at once.
        for swarm in set(SWARMS).intersection(owned(before)[0]["swarms"]):
            self.out("state", "put", "scratch", "value", "--swarm", swarm)
            self.out("state", "rm", "scratch", "--purge", "--swarm", swarm)
        self.monitor_until(
            lambda shards: any(shard["checkpoint"] > before[shard["shard"]]["sequence"]
                               for shard in owned(shards)), f"a checkpoint by {node.name}")

    def restart(self, node: Node, which: str, how: str) -> None:
        print(f"{time.strftime('%X')} {how} {node.name}, and start {which}", flush=True)
        if how == "drain":
            self.cluster.admin("drain", node.name)
        if how in ("drain", "stop"):
            node.process.terminate()
            self.assertEqual(node.process.wait(program.PATIENCE), 0, node.log.read_text())
        if how == "replace":
            node.destroy()
        else:
            node.kill()
        self.await_progress()
        # An older `cluster status` does not count a standby that has a newer store format.
        node.program = self.cluster.program = which
        node.start()
        self.endpoint = self.cluster.endpoints
        if self.same_format:
            self.await_checkpoint_by(node)
        else:
            end = time.monotonic() + REBALANCE_SECONDS
            self.monitor_until(
                lambda shards: time.monotonic() > end
                or any(shard["owner"] == node.name for shard in shards), "rebalancing")
        self.await_progress(standbys=2 if self.same_format else 1)

    def check_results(self) -> None:
        self.stop.set()
        for load_run in self.running:
            load_run.result()
        for swarm, loads in self.loads.items():
            reader = self.attached_agent("reader", "--swarm", swarm)
            reader.wait_for("caught_up", again=True)
            for load in loads:
                if load.large:
                    large = self.out("state", "get", f"large/{load.name}", "--swarm", swarm)
                    self.assertTrue(large == load.large, large[:100])
                found = load.found(reader)
                for kind, expected in load.expected().items():
                    self.assertTrue(found[kind] == expected, f"{swarm} {load.name} {kind}: "
                                    f"{found[kind]!r:.2000} instead of {expected!r:.2000}")

    def test_every_shard_keeps_a_standby_and_every_write_applies_once(self) -> None:
        seed = int(os.environ.get("WAGGLE_SEED", random.randrange(1_000_000)))
        print(f"WAGGLE_SEED={seed}")
        choices = random.Random(seed)
        if self.same_format:
            pair = choices.sample(self.cluster.nodes, 2)
            for node, how in zip(pair, choices.sample(["drain", "stop"], 2)):
                self.restart(node, THIS, how)
            # One reopens the copies that this program wrote, and one loads its checkpoints.
            choices.shuffle(pair)
            self.restart(pair[0], OTHER, "replace")
            self.restart(pair[1], OTHER, choices.choice(["drain", "stop", "kill"]))
        for node, how in zip(choices.sample(self.cluster.nodes, 3),
                             choices.sample(["drain", "stop", "kill"], 3)):
            self.restart(node, THIS, how)
        self.await_progress(standbys=2)
        self.check_results()
