"""Installs LangGraph below a build directory, and starts scripts and coordinators."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]


class Child:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdin and process.stdout
        self.process, self._input, self._output = process, process.stdin, process.stdout

    def read(self) -> str:
        if line := self._output.readline():
            return line.strip()
        raise SystemExit(f"{self.process.args!r} exited with {self.process.wait()}")

    def write(self, line: str) -> None:
        print(line, file=self._input, flush=True)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def installed(build: Path, language: str) -> str | None:
    """Python's interpreter or TypeScript's folder; None if LangGraph is not available."""
    done = subprocess.run([ROOT / "packaging/langgraph/install.sh", build, language], text=True,
                          stdout=subprocess.PIPE)
    if done.returncode == 77:
        return None
    done.check_returncode()
    return done.stdout.strip()


@contextlib.contextmanager
def started(build: Path, *command: str | Path, quiet: bool = False) -> Iterator[Child]:
    """Runs it without the user's settings, which could also send traces to LangSmith."""
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith(("WAGGLE_", "LANGCHAIN_", "LANGSMITH_"))}
    environment["PYTHONPATH"] = str(build / "bindings/python")
    with subprocess.Popen(command, env=environment, text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL if quiet else None) as process:
        try:
            yield Child(process)
        finally:
            process.kill()


@contextlib.contextmanager
def coordinator(build: Path, data: Path, earlier: dict[str, Any] | None = None
                ) -> Iterator[tuple[Child, dict[str, Any]]]:
    """Yields the process and its `ready` event. It takes over the addresses of an `earlier` one."""
    listen = earlier["endpoint"] if earlier else "tcp://127.0.0.1:0"
    http = earlier["http"].removeprefix("http://") if earlier else "127.0.0.1:0"
    with started(build, build / "cli/waggle", "serve", "--json", "--data", data, "--listen", listen,
                 "--http", http, quiet=True) as child:
        yield child, json.loads(child.read())
