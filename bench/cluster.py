"""Measures failover time, and write throughput directly, forwarded and on a three-node etcd.

Run it with `./dev bench cluster`.
"""

import argparse
import contextlib
import json
import pathlib
import random
import statistics
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from local_cluster import LocalCluster
from postgres import Postgres, free_port, wait_until

NODES = 3
OPTIONS = ("--cluster-lease", "2s")
OUTAGE_GOALS = {"kill": 3.0, "drain": 0.5}  # seconds
THROUGHPUT_GOAL = 3.0  # times the rate of etcd
FORWARDING_GOAL = 0.6  # times the direct rate


class Writer:
    """An agent that keeps one write in flight."""

    def __init__(self, program: str, endpoints: str) -> None:
        self.acknowledged_at: list[float] = []
        self.process = subprocess.Popen(
            [program, "agent", "run", "--id", "writer", "--swarm", "bench", "--coordinator",
             endpoints], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def run(self) -> None:
        assert self.process.stdin is not None and self.process.stdout is not None
        for event in map(json.loads, self.process.stdout):
            if event["event"] == "settled" and event["ok"]:
                self.acknowledged_at.append(time.monotonic())
            if event["event"] in ("hello", "settled"):
                self.process.stdin.write(b'{"op":"incr","key":"writes"}\n')
                self.process.stdin.flush()

    def wait_for_progress(self) -> int:
        """Returns the number of a write that was sent and acknowledged during this call."""
        number = len(self.acknowledged_at) + 2
        wait_until(lambda: len(self.acknowledged_at) > number, "writes to resume")
        return number


def measure_outage(cluster: LocalCluster, writer: Writer, fault: str) -> float:
    """The longest time between two acknowledgements around one takeover."""
    cluster.wait_for_standbys()
    owner = cluster.owner()
    time.sleep(random.uniform(0.5, 1.0))  # varies the fault's phase within the nodes' timers
    first = writer.wait_for_progress()
    if fault == "drain":
        cluster.admin("drain", owner.name)
    owner.kill()
    times = writer.acknowledged_at[first:writer.wait_for_progress()]
    owner.start()
    return max(later - earlier for earlier, later in zip(times, times[1:]))


def report_outages(program: str, cluster: LocalCluster, runs: int) -> None:
    writer = Writer(program, cluster.endpoints)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(writer.run)
        try:
            for fault, goal in OUTAGE_GOALS.items():
                outages = [measure_outage(cluster, writer, fault) for _ in range(runs)]
                print(f"outage after a {fault}: median {statistics.median(outages):.2f} s, worst "
                      f"{max(outages):.2f} s of {runs} (goal: {goal} s)", flush=True)
        finally:
            writer.process.kill()
            writer.process.wait()


def is_etcd_leader(port: int) -> bool:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://127.0.0.1:{port}/metrics", timeout=5) as response:
            return b"\netcd_server_is_leader 1" in response.read()
    except OSError:
        return False


@contextlib.contextmanager
def etcd_leader(directory: pathlib.Path) -> Iterator[tuple[int, int]]:
    """Runs an etcd cluster, and yields its leader's port and process id."""
    peers = {f"etcd-{n}": f"http://127.0.0.1:{free_port()}" for n in range(NODES)}
    members = []
    with contextlib.ExitStack() as stack:
        for name, peer in peers.items():
            port = free_port()
            client = f"http://127.0.0.1:{port}"
            process = stack.enter_context(subprocess.Popen(
                ["etcd", f"--name={name}", f"--data-dir={directory / name}",
                 f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                 f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                 "--initial-cluster=" + ",".join(map("=".join, peers.items()))],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
            members.append((port, process.pid))
        yield wait_until(lambda: [one for one in members if is_etcd_leader(one[0])], "etcd")[0]


def report_writes(bench: str, server: str, port: int, pid: int, note: str = "") -> float:
    output = subprocess.check_output([bench, "--load", server, str(port), str(pid)], text=True)
    rate, details = output.splitlines()[-1].split(";", 1)
    print(f"durable writes, {server}{note}: median {float(rate):,.0f} /s;{details}", flush=True)
    return float(rate)


def report_cluster_writes(bench: str, cluster: LocalCluster, runs: int) -> float:
    """Alternates between the two paths, and returns the mean direct rate."""
    direct, forwarded = [], []
    for _ in range(runs):
        cluster.wait_for_standbys()
        owner = cluster.owner().process.pid
        shard = int(cluster.shard()["address"].rpartition(":")[2])
        standby = int(cluster.with_role("standby")[0].endpoint.rpartition(":")[2])
        direct.append(report_writes(bench, "waggle", shard, owner))
        forwarded.append(report_writes(bench, "waggle", standby, owner, " forwarded"))
    print(f"forwarded against direct: {sum(forwarded) / sum(direct):.2f} (goal: {FORWARDING_GOAL})")
    return statistics.mean(direct)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="absolute path of the waggle program")
    parser.add_argument("bench", help="the waggle_bench program, which generates the load")
    parser.add_argument("--quick", action="store_true", help="measure everything only once")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        directory = pathlib.Path(scratch)
        with (contextlib.closing(Postgres(replicas=NODES - 1)) as database,
              contextlib.closing(LocalCluster(options.program, database, directory,
                                              OPTIONS)) as cluster):
            for _ in range(NODES):
                cluster.add_node()
            report_outages(options.program, cluster, 1 if options.quick else 5)
            ours = report_cluster_writes(options.bench, cluster, 1 if options.quick else 3)
        with etcd_leader(directory) as leader:
            theirs = report_writes(options.bench, "etcd", *leader)
    print(f"ratio to etcd: {ours / theirs:.2f} (goal: {THROUGHPUT_GOAL})")


if __name__ == "__main__":
    main()
