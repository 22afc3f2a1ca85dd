"""Counts the instructions that a coordinator executes for each kind of request, under callgrind.

Periodic work is counted too, so a busy machine adds a few percent. With a second program, it fails
if the first one needs over 3% more than that.
"""

import argparse
import itertools
import json
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

ALLOWED_RISE = 1.03
CONFIG = """
[limits]
messages_per_second = 0
writes_per_second = 0
[timing]
heartbeat = "10m"
"""

Event = dict[str, Any]


class Process:
    """A `waggle` that prints JSON lines."""

    def __init__(self, stack: ExitStack, *command: str | Path) -> None:
        self.popen = stack.enter_context(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        stack.callback(self.popen.kill)
        self._ids = itertools.count()

    def wait_for(self, matches: Callable[[Event], object]) -> Event:
        assert self.popen.stdout
        for event in map(json.loads, self.popen.stdout):
            if event.get("ok") is False:
                raise RuntimeError(f"a call failed: {event}")
            if matches(event):
                return dict(event)
        raise RuntimeError(f"{self.popen.args!r} has ended")

    def call(self, op: str, **arguments: object) -> Event:
        number = next(self._ids)
        print(json.dumps({"op": op, "id": number, **arguments}), file=self.popen.stdin, flush=True)
        return self.wait_for(lambda event: event.get("id") == number and event["event"] != "queued")


class Swarm:
    def __init__(self, stack: ExitStack, program: Path, directory: Path) -> None:
        self._stack = stack
        self._program = program
        self._names = itertools.count()
        (directory / "waggle.toml").write_text(CONFIG)
        self.coordinator = Process(
            stack, "valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no",
            f"--log-file={directory}/valgrind.log",
            f"--callgrind-out-file={directory}/profile", program, "serve", "--json",
            "--config", directory / "waggle.toml", "--data", directory / "data",
            "--listen", "tcp://127.0.0.1:0")
        self._endpoint = self.coordinator.wait_for(lambda event: "endpoint" in event)["endpoint"]

    def join(self) -> Process:
        agent = Process(self._stack, self._program, "agent", "run", "--timeout", "10m",
                        "--id", f"agent-{next(self._names)}", "--coordinator", self._endpoint)
        agent.wait_for(lambda event: event.get("state") == "attached")
        return agent

    def control(self, option: str) -> None:
        subprocess.run(["callgrind_control", option, str(self.coordinator.popen.pid)], check=True,
                       capture_output=True)


Load = Callable[[int], object]  # takes the number of the repetition


def random_value() -> str:
    """256 bytes that do not compress."""
    return secrets.token_urlsafe(192)


def put(swarm: Swarm) -> Load:
    agent = swarm.join()
    return lambda _: agent.call("put", key="key", value=random_value())


def lock(swarm: Swarm) -> Load:
    agent = swarm.join()
    return lambda _: (agent.call("claim", pattern="lock", ttl="10m"),
                      agent.call("claim_release", pattern="lock"))


def task(swarm: Swarm) -> Load:
    agent = swarm.join()
    return lambda number: (agent.call("task_add", task_id=f"task-{number}", title="count"),
                           agent.call("task_claim", ttl="10m"),
                           agent.call("task_done", task_id=f"task-{number}"))


def join(swarm: Swarm) -> Load:
    return lambda _: swarm.join()


def conflict_round(members: int) -> Callable[[Swarm], Load]:
    def start(swarm: Swarm) -> Load:
        agents = [swarm.join() for _ in range(members)]

        def run(_: int) -> None:
            for agent in agents:
                agent.call("offer", key="key", value=random_value())
            agents[0].call("sync", keys=["key"], timeout="10m")
            for agent in agents[1:]:
                agent.wait_for(lambda event: event["event"] == "offer_settled")
        return run
    return start


def presence(swarm: Swarm) -> Load:
    mover, watcher = swarm.join(), swarm.join()
    watcher.call("presence_watch", watch="all", space="yard", position=[0, 0], radius=1000)
    names = [f"robot-{number}" for number in range(100)]

    def run(number: int) -> None:
        mover.call("presence_set", space="yard", entities=[
            {"entity": name, "position": [number, row]} for row, name in enumerate(names)])
        for _ in names:
            watcher.wait_for(lambda event: event["event"] in ("enter", "move"))
    return run


# With the number of repetitions that are counted.
LOADS: dict[str, tuple[Callable[[Swarm], Load], int]] = {
    "put": (put, 400), "lock": (lock, 200), "task": (task, 200), "join": (join, 50),
    "round.1": (conflict_round(1), 300), "round.100": (conflict_round(100), 30),
    "presence.100": (presence, 100)}


@contextmanager
def fresh_swarm(program: Path) -> Iterator[tuple[Swarm, Path]]:
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        yield Swarm(stack, program, directory), directory


def count(program: Path, name: str, profiles: Path | None) -> int:
    start, repetitions = LOADS[name]
    warm_up = repetitions // 10
    with fresh_swarm(program) as (swarm, directory):
        run = start(swarm)
        for number in range(warm_up):
            run(number)
        swarm.control("--instr=on")
        for number in range(warm_up, warm_up + repetitions):
            run(number)
        swarm.control("--dump")
        profile = directory / "profile.1"
        if profiles:
            shutil.copy(profile, profiles / f"callgrind.{name}")
        return int(re.findall(r"^totals: (\d+)", profile.read_text(), re.M)[-1]) // repetitions


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench instructions", description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("other", type=Path, nargs="?")
    parser.add_argument("--only", nargs="+", choices=LOADS, default=LOADS, metavar="NAME",
                        help=", ".join(LOADS))
    parser.add_argument("--profiles", type=Path, metavar="DIR",
                        help="keep the first program's profiles there, for callgrind_annotate")
    options = parser.parse_args()
    if options.profiles:
        options.profiles.mkdir(parents=True, exist_ok=True)
    risen = []
    for name in options.only:
        now = count(options.program, name, options.profiles)
        line = f"{name:10} {now:>11,}"
        if options.other:
            before = count(options.other, name, None)
            line += f"  before: {before:>11,}  {now / before:.3f}"
            risen += [name] * (now > before * ALLOWED_RISE)
        print(line, flush=True)
    if risen:
        print(f"risen by over {ALLOWED_RISE - 1:.0%}: {' '.join(risen)}", file=sys.stderr)
    return 1 if risen else 0


if __name__ == "__main__":
    sys.exit(main())
