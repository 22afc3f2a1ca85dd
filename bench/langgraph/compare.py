"""Compares the savers and the store with LangGraph's own for PostgreSQL."""

import argparse
import contextlib
import itertools
import json
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from langgraph_setup import Child, coordinator, installed, started
from postgres import Postgres

STEPS = 121  # of transcript.mjs
COST_RUNS = 30
ACTIONS = {"delta": "read a DeltaChannel of 300 steps", "puts": "batch of 2,000 store puts"}
TABLES = ("checkpoints", "checkpoint_blobs", "checkpoint_writes")


def gauge(build: Path, endpoint: str, name: str) -> int:
    status = subprocess.check_output([build / "cli/waggle", "status", "--json", "--coordinator",
                                      endpoint])
    return sum(swarm[name] for swarm in json.loads(status)["swarms"])


def disk_bytes(data: Path) -> int:
    total = 0
    for file in data.rglob("*"):
        with contextlib.suppress(OSError):  # a compaction has just removed it
            total += file.stat().st_size if file.is_file() else 0
    return total


def resident_bytes(process: int) -> int:
    return 1024 * int(Path(f"/proc/{process}/status").read_text().split("VmRSS:")[1].split()[0])


def print_chats(build: Path, python: str, chats: int) -> None:
    """The second half shows what a further chat costs, without the store's fixed buffers."""
    with (tempfile.TemporaryDirectory() as directory,
          coordinator(build, Path(directory, "store")) as (waggle, ready),
          started(build, python, Path(__file__).with_name("chats.py"), ready["endpoint"]) as saver):
        saver.read()
        memory, start = [resident_bytes(waggle.process.pid)], time.monotonic()
        for count in (chats // 2, chats):
            saver.write(str(count))
            saver.read()
            memory.append(resident_bytes(waggle.process.pid))
        print(f"{chats:,} five-turn chats in {time.monotonic() - start:.0f} s, with "
              f"{gauge(build, ready['endpoint'], 'keys') / chats:.0f} keys each. kB a chat:")
        totals = {"coordinator's memory (target: 30)": memory[2] - memory[0],
                  "  in the second half": 2 * (memory[2] - memory[1]),
                  "state": gauge(build, ready["endpoint"], "state_bytes"),
                  "data directory": disk_bytes(Path(directory))}
        for name, total in totals.items():
            print(f"  {name:36}{total / chats / 1000:8.1f}", flush=True)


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
    parser.add_argument("--chats", type=int, default=2000,
                        help="five-turn chats whose memory to measure (default: 2000)")
    parser.add_argument("--only-chats", action="store_true", help="skip the comparisons")
    options = parser.parse_args()
    build, runs = options.build, max(options.runs, 1)
    python = options.python or installed(build, "python")
    if python:
        print_chats(build, python, max(options.chats, 2))
    if options.only_chats:
        return
    project = Path(str(installed(build, "typescript")))
    script: list[str | Path] = ["node", project / "transcript.mjs"]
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
        stored = {"waggle": disk_bytes(data), "postgres": int(postgres.sql(f"SELECT {sizes}"))}
        state = gauge(build, ready["endpoint"], "state_bytes")
        postmaster = int((postgres.primary.data / "postmaster.pid").read_text().split()[0])
        print(f"\n{'CPU ms, client + server':46}{'waggle':>16}{'postgres':>16}{'ratio':>7}")
        print_costs(build, "TypeScript", ["node", project / "costs.mjs"],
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
    print("Waggle's size is its data directory, with the history and the write-ahead log. Its "
          f"state in memory: {state / (runs + 1) / 2**20:.2f} MiB a run")


if __name__ == "__main__":
    main()
