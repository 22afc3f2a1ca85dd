"""Compares the CPU per empty task of work() with Celery, BullMQ and a Lua queue.

Every server syncs before it replies. Every worker runs one task at a time, acknowledges it after
its work, and stores its result. The queues take turns, so that other load affects them alike.
Adding the tasks is not measured.
"""

import argparse
import contextlib
import json
import math
import pathlib
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

HERE = pathlib.Path(__file__).resolve().parent
LABELS = {"python": "Waggle, Python", "asyncio": "Waggle, asyncio", "celery": "Celery",
          "typescript": "Waggle, TypeScript", "bullmq": "BullMQ", "lua": "Lua queue"}
TARGETS = {"python": ("celery", 0.15), "asyncio": ("celery", 0.15), "typescript": ("bullmq", 1.2)}
UNBATCHED_TARGETS = {"python": ("celery", 0.33), "asyncio": ("celery", 0.33),
                     "typescript": ("bullmq", math.inf)}
IN_NODE = ("typescript", "bullmq")
NODE_WARM_UP_TURNS = 6  # for its compiler; the others take one
SETTLE_SECONDS = 0.1  # for the last reports


class Process(subprocess.Popen[str]):
    def __init__(self, *command: object) -> None:
        super().__init__(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                         text=True)

    def __exit__(self, *exception: object) -> None:
        self.send_signal(signal.SIGCONT)
        self.terminate()
        self.communicate()

    def line_with(self, text: str) -> str:
        for line in self.stdout or ():
            if text in line:
                return line
        raise SystemExit(f"{self.args!r} has ended")

    def ask(self, request: str) -> int:
        print(request, file=self.stdin, flush=True)
        return int(self.line_with(""))


def cpu_micros(pid: int) -> float:
    """Of a process and its living children. The clock is that of clock_getcpuclockid()."""
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split()
    return time.clock_gettime(~pid << 3 | 2) * 1e6 + sum(cpu_micros(int(one)) for one in children)


@contextlib.contextmanager
def server_for(kind: str, program: pathlib.Path, directory: str) -> Iterator[tuple[Process, str]]:
    if kind in TARGETS:
        with Process(program, "serve", "--json", "--listen", "tcp://127.0.0.1:0",
                     "--http", "127.0.0.1:0", "--data", f"{directory}/store") as server:
            ready = json.loads(server.line_with("endpoint"))
            assert ready["level"] == "durable"
            yield server, ready["http" if kind in IN_NODE else "endpoint"]
        return
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with Process("redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", directory,
                 "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                 "--auto-aof-rewrite-percentage", 0) as server:
        server.line_with("Ready to accept")
        yield server, f"redis://127.0.0.1:{port}"


class Queue:
    def __init__(self, stack: contextlib.ExitStack, kind: str, options: argparse.Namespace) -> None:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=options.directory))
        self.server, address = stack.enter_context(
            server_for(kind, options.build / "cli/waggle", directory))
        script = (["node", options.build / "bench/workers/queues.mjs"] if kind in IN_NODE
                  else [sys.executable, "-B", HERE / "queues.py"])
        self.lead, self.worker = (
            stack.enter_context(Process(*script, kind, role, address, options.tasks, options.batch))
            for role in ("lead", "worker"))
        self.added = 0
        self.label = LABELS[kind]
        for _ in range(NODE_WARM_UP_TURNS if kind in IN_NODE else 1):
            self.turn("warm-up")

    def turn(self, name: str) -> tuple[float, float]:
        """Returns the microseconds per task of the worker and of the server."""
        self.worker.send_signal(signal.SIGSTOP)
        count = self.lead.ask("add")
        self.added += count
        worker, server = cpu_micros(self.worker.pid), cpu_micros(self.server.pid)
        self.worker.send_signal(signal.SIGCONT)
        self.worker.line_with("turn ended")
        time.sleep(SETTLE_SECONDS)
        worker = (cpu_micros(self.worker.pid) - worker) / count
        server = (cpu_micros(self.server.pid) - server) / count
        print(f"{name}: {self.label}: worker {worker:,.0f} us, server {server:,.0f} us", flush=True)
        return worker, server


def install_for_node(target: pathlib.Path) -> None:
    print("installing BullMQ and compiling the TypeScript package", flush=True)
    shutil.copytree(HERE, target, dirs_exist_ok=True)
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=target,
                   check=True, stdout=sys.stderr)
    subprocess.run([HERE.parents[1] / "bindings/typescript/pack.sh", target / "waggle"],
                   check=True, stdout=sys.stderr)


def print_table(turns: list[dict[str, tuple[float, float]]], batch: int) -> None:
    print(f"CPU per empty task in microseconds, median of {len(turns)} turns")
    print(f"{'':<20}{'Worker':>8}{'Server':>8}{'Both':>8}")
    both = {kind: statistics.median(sum(turn[kind]) for turn in turns) for kind in turns[0]}
    for kind, total in both.items():
        worker, server = (statistics.median(turn[kind][part] for turn in turns) for part in (0, 1))
        line = f"{LABELS[kind]:<20}{worker:>8,.0f}{server:>8,.0f}{total:>8,.0f}"
        rival, target = (TARGETS if batch > 1 else UNBATCHED_TARGETS).get(kind, ("", 0))
        if rival in both:
            ratio = total / both[rival]
            line += f"  {ratio:.2f} of {LABELS[rival]}"
            line += f"; target {target}" if target < math.inf else ""
            line += ", MISSED" if ratio > target else ""
        print(line)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="the build directory")
    parser.add_argument("--tasks", type=int, default=500, help="tasks per turn")
    parser.add_argument("--batch", type=int, default=10, help="tasks to prefetch, except in BullMQ")
    parser.add_argument("--turns", type=int, default=5, help="measured turns")
    parser.add_argument("--quick", action="store_const", dest="turns", const=1, help="one turn")
    parser.add_argument("--only", nargs="+", choices=LABELS, default=list(LABELS))
    parser.add_argument("--directory", default=".", help="a directory on the disk to measure")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    if set(options.only) & set(IN_NODE):
        install_for_node(options.build.resolve() / "bench/workers")
    with contextlib.ExitStack() as stack:
        queues = {kind: Queue(stack, kind, options) for kind in options.only}
        turns = [{kind: queue.turn(f"turn {number + 1} of {options.turns}")
                  for kind, queue in queues.items()} for number in range(options.turns)]
        for queue in queues.values():
            if (done := queue.lead.ask("count")) != queue.added:
                raise SystemExit(f"{queue.label} has completed {done} of {queue.added} tasks")
    print_table(turns, options.batch)


if __name__ == "__main__":
    main()
