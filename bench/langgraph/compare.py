"""Compares the savers and the store with LangGraph's own for PostgreSQL."""

import argparse
import contextlib
import itertools
import json
import statistics
import subprocess
import tempfile
from pathlib import Path

from langgraph_setup import Child, coordinator, installed, node_command, started
from postgres import Postgres

STEPS = 121  # of transcript.mjs
COST_RUNS = 30
ACTIONS = {"delta": "read a DeltaChannel of 300 steps", "puts": "batch of 2,000 store puts"}
TABLES = ("checkpoints", "checkpoint_blobs", "checkpoint_writes")


def state_bytes(build: Path, endpoint: str) -> int:
    status = subprocess.check_output([build / "cli/waggle", "status", "--json", "--coordinator",
                                      endpoint])
    return sum(swarm["state_bytes"] for swarm in json.loads(status)["swarms"])


def cpu_seconds(server: int) -> dict[Path, float]:
    """For each thread of the process and of its children."""
    seconds = {}
    for task in Path(f"/proc/{server}/task").glob("*"):
        with contextlib.suppress(OSError):  # it has just ended
            seconds[task] = int((task / "schedstat").read_text().split()[0]) / 1e9
            for child in (task / "children").read_text().split():
                seconds |= cpu_seconds(int(child))
    return seconds


def cost(client: Child, server: int, action: str) -> tuple[float, float]:
    """The CPU milliseconds of the client and of the server."""
    before = cpu_seconds(server)
    client.write(action)
    own = float(client.read())
    served = sum(now - before.get(task, 0) for task, now in cpu_seconds(server).items())
    return 1000 * own, 1000 * served


def print_costs(build: Path, language: str, command: list[str | Path],
                servers: dict[str, tuple[str, int]]) -> None:
    """`servers` has the address and the process id of each. They take turns."""
    with contextlib.ExitStack() as stack:
        clients = {kind: stack.enter_context(started(build, *command, kind, address))
                   for kind, (address, _) in servers.items()}
        actions = {kind: client.read().split() for kind, client in clients.items()}
        for action in actions["waggle"]:
            runs: dict[str, list[tuple[float, float]]] = {
                kind: [] for kind in servers if action in actions[kind]}
            for _, kind in itertools.product(range(COST_RUNS), runs):
                runs[kind].append(cost(clients[kind], servers[kind][1], action))
            medians: list[list[float]] = [[statistics.median(part) for part in zip(*one)]
                                          for one in runs.values()]
            cells = [f"{own:.1f} + {served:.1f}" for own, served in medians] + ["-"]
            ratio = f"{sum(medians[0]) / sum(medians[1]):.1f}" if len(medians) == 2 else "-"
            print(f"{language + ': ' + ACTIONS[action]:46}{cells[0]:>16}{cells[1]:>16}{ratio:>7}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench langgraph", description=__doc__)
    parser.add_argument("build", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--runs", type=int, default=5, help="for each saver (default: 5)")
    parser.add_argument("--python", help="an interpreter with LangGraph 1.2 and "
                        "langgraph-checkpoint-postgres; without them, some cells are left out")
    options = parser.parse_args()
    build, runs = options.build, max(options.runs, 1)
    project = Path(str(installed(build, "typescript")))
    script = node_command(project / "transcript.mjs")
    python = options.python or installed(build, "python")
    with contextlib.ExitStack() as stack:
        data = Path(stack.enter_context(tempfile.TemporaryDirectory()), "store")
        waggle, ready = stack.enter_context(coordinator(build, data))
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
        postmaster = int((postgres.primary.data / "postmaster.pid").read_text().split()[0])
        print(f"{'CPU ms, client + server':46}{'waggle':>16}{'postgres':>16}{'ratio':>7}")
        print_costs(build, "TypeScript", node_command(project / "costs.mjs"),
                    {"waggle": (ready["http"], waggle.process.pid),
                     "postgres": (database, postmaster)})
        if python:
            print_costs(build, "Python", [python, Path(__file__).with_name("costs.py")],
                        {"waggle": (ready["endpoint"], waggle.process.pid),
                         "postgres": (database, postmaster)})
    print(f"\n{'saver':10}{'steps/s':>10}{'MiB a run':>12}")
    for kind, times in seconds.items():
        size = f"{stored[kind] / (runs + 1) / 2**20:.1f}" if kind in stored else "-"
        print(f"{kind:10}{STEPS / statistics.median(times[1:]):10.0f}{size:>12}")
    print(f"Waggle's data directory, with its history and write-ahead log: "
          f"{on_disk / (runs + 1) / 2**20:.1f} MiB a run")


if __name__ == "__main__":
    main()
