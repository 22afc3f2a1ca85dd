"""Measures how long moving a swarm between shards pauses its writes, and prints JSON.

Like cluster.py, it needs tests/cluster on PYTHONPATH.
"""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import NODES, Writer
from local_cluster import LocalCluster
from postgres import Postgres, wait_until

SWARM = "bench"  # that of Writer
VALUE_BYTES = 256
PAUSE_GOAL = 2.0  # seconds


def fill(program: str, cluster: LocalCluster, keys: int) -> None:
    def record(number: int) -> str:
        value = base64.b64encode(os.urandom(VALUE_BYTES * 3 // 4)).decode()
        return json.dumps({"key": f"key/{number:07}", "value": value}) + "\n"

    subprocess.run(
        [program, "state", "import", "--swarm", SWARM, "--coordinator", cluster.endpoints,
         "--timeout", "60s"], input="".join(map(record, range(keys))), text=True, check=True,
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def measure_move(cluster: LocalCluster, writer: Writer) -> dict[str, float]:
    """Moves the swarm to the other shard. The pause is the longest gap between acknowledgements."""
    def settled_shards() -> list[list[str]] | None:
        shards = cluster.admin("status")["shards"]
        balanced = len({shard["owner"] for shard in shards} - {None}) == len(shards)
        ready = all(shard["standbys"] == NODES - 1 for shard in shards)
        return [shard["swarms"] for shard in shards] if balanced and ready else None

    target = wait_until(settled_shards, "owners and standbys").index([])
    first = writer.wait_for_progress()
    start = time.monotonic()
    cluster.admin("move", SWARM, "--shard", str(target))
    duration = time.monotonic() - start
    last = writer.wait_for_progress()
    times = writer.acknowledged_at[first:last]
    pause = max(later - earlier for earlier, later in zip(times, times[1:]))
    return {"pause_seconds": round(pause, 3), "command_seconds": round(duration, 3)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="absolute path of the waggle program")
    parser.add_argument("--keys", type=int, default=100_000)
    parser.add_argument("--moves", type=int, default=3)
    options = parser.parse_args()
    with (tempfile.TemporaryDirectory() as scratch,
          contextlib.closing(Postgres(replicas=NODES - 1)) as database,
          contextlib.closing(LocalCluster(options.program, database, pathlib.Path(scratch),
                                          ("--cluster-shards", 2))) as cluster,
          ThreadPoolExecutor(1) as pool):
        for _ in range(NODES):
            cluster.add_node()
        fill(options.program, cluster, options.keys)
        writer = Writer(options.program, cluster.endpoints)
        pool.submit(writer.run)
        try:
            moves = [measure_move(cluster, writer) for _ in range(options.moves)]
        finally:
            writer.process.kill()
            writer.process.wait()
    print(json.dumps({"keys": options.keys, "value_bytes": VALUE_BYTES, "moves": moves,
                      "longest_pause_seconds": max(move["pause_seconds"] for move in moves),
                      "goal_seconds": PAUSE_GOAL}))


if __name__ == "__main__":
    main()
