#!/usr/bin/env python3
"""Measures how long a task takes to die while unrelated chains are awaited. Prints JSON.

usage: task_deaths.py PROGRAM [--count 10000]
"""

import argparse
import contextlib
import itertools
import json
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

DEATHS = 50
BATCH = 100  # its replies fit in a pipe


class Process:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin is not None and process.stdout is not None
        self.input, self.output = process.stdin, process.stdout
        self.ids = itertools.count()

    def send(self, op: str, **arguments: Any) -> int:
        call = next(self.ids)
        print(json.dumps({"op": op, "id": call, **arguments}), file=self.input, flush=True)
        return call

    def answer(self, call: int) -> None:
        for line in self.output:
            event = json.loads(line)
            if event["event"] == "error" or event.get("ok") is False:
                raise RuntimeError(line)
            if event.get("id") == call and event["event"] != "queued":
                return
        raise RuntimeError("the agent has ended")

    def ask(self, op: str, **arguments: Any) -> None:
        self.answer(self.send(op, **arguments))


@contextlib.contextmanager
def start(program: Path, *words: str) -> Iterator[Process]:
    with tempfile.TemporaryDirectory() as home, subprocess.Popen(
            [str(program), *words], cwd=home, env={"HOME": home}, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            yield Process(process)
        finally:
            process.terminate()


def death_millis(program: Path, length: int) -> float:
    """The median time of a fatal `task_fail` while the end of a chain of that length is awaited."""
    with start(program, "serve", "--memory", "--json", "--listen", "tcp://127.0.0.1:0") as server:
        endpoint = json.loads(server.output.readline())["endpoint"]
        with start(program, "agent", "run", "--id", "lead", "--coordinator", endpoint) as agent:
            for link in range(length):
                call = agent.send("task_add", title="link", task_id=f"link{link}",
                                  after=[f"link{link - 1}"] if link else [])
                if (length - link) % BATCH == 1:
                    agent.answer(call)
            agent.send("task_wait", task_id=[f"link{length - 1}"])
            samples = []
            for death in range(DEATHS):
                agent.ask("task_add", title="doomed", task_id=f"doomed{death}")
                agent.ask("task_claim", task_id=f"doomed{death}")
                began = time.perf_counter()
                agent.ask("task_fail", task_id=f"doomed{death}", retry=False)
                samples.append((time.perf_counter() - began) * 1000)
            return round(statistics.median(samples), 2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--count", type=int, default=10_000, help="tasks in the awaited chain")
    options = parser.parse_args()
    print(json.dumps({f"death_ms.{length}": death_millis(options.program.resolve(), length)
                      for length in (1, options.count)}))


if __name__ == "__main__":
    main()
