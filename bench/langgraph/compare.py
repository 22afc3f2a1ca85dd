"""Compares the TypeScript checkpointer with LangGraph's PostgreSQL saver on a long transcript."""

import argparse
import contextlib
import json
import statistics
import subprocess
import tempfile
from pathlib import Path

from langgraph_setup import coordinator, installed, node_command, started
from postgres import Postgres

STEPS = 121  # of transcript.mjs
TABLES = ("checkpoints", "checkpoint_blobs", "checkpoint_writes")


def state_bytes(build: Path, endpoint: str) -> int:
    status = subprocess.check_output([build / "cli/waggle", "status", "--json", "--coordinator",
                                      endpoint])
    return sum(swarm["state_bytes"] for swarm in json.loads(status)["swarms"])


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench langgraph", description=__doc__)
    parser.add_argument("build", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--runs", type=int, default=5, help="for each saver (default: 5)")
    options = parser.parse_args()
    build, runs = options.build, max(options.runs, 1)
    script = node_command(Path(str(installed(build, "typescript")), "transcript.mjs"))
    with contextlib.ExitStack() as stack:
        data = Path(stack.enter_context(tempfile.TemporaryDirectory()), "store")
        _, ready = stack.enter_context(coordinator(build, data))
        postgres = stack.enter_context(contextlib.closing(Postgres()))
        database = (f"postgresql://waggle:{postgres.password}@127.0.0.1:{postgres.primary.port}"
                    "/postgres")
        addresses = {"waggle": ready["http"], "postgres": database, "memory": ""}
        runners = {kind: stack.enter_context(started(build, *script, kind, address))
                   for kind, address in addresses.items()}
        seconds: dict[str, list[float]] = {kind: [] for kind in runners}
        for run in range(runs + 1):  # the first one warms up
            for kind, runner in runners.items():
                runner.write(f"thread-{run}")
                seconds[kind].append(float(runner.read()))
        sizes = "+".join(f"pg_total_relation_size('{table}')" for table in TABLES)
        stored = {"waggle": state_bytes(build, ready["endpoint"]),
                  "postgres": int(postgres.sql(f"SELECT {sizes}"))}
        on_disk = sum(file.stat().st_size for file in data.rglob("*") if file.is_file())
    print(f"{'saver':10}{'steps/s':>10}{'MiB a run':>12}")
    for kind, times in seconds.items():
        size = f"{stored[kind] / (runs + 1) / 2**20:.1f}" if kind in stored else "-"
        print(f"{kind:10}{STEPS / statistics.median(times[1:]):10.0f}{size:>12}")
    print(f"Waggle's data directory, with its history and write-ahead log: "
          f"{on_disk / (runs + 1) / 2**20:.1f} MiB a run")


if __name__ == "__main__":
    main()
