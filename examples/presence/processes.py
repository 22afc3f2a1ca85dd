"""Starts a coordinator and agents, and talks to them in JSON lines."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from typing import Any

Message = dict[str, Any]


class DemoError(Exception):
    """Waggle failed or gave a wrong answer."""


class Process:
    def __init__(self, child: subprocess.Popen[str]) -> None:
        assert child.stdin and child.stdout
        self.input, self.output = child.stdin, child.stdout
        self.events: list[Message] = []

    def wait_for(self, name: str) -> Message:
        """Returns the next event of that name. Earlier ones are added to `events`."""
        for line in self.output:
            event: Message = json.loads(line)
            if event["event"] == name:
                return event
            if event["event"] == "error":
                raise DemoError(event["text"])
            self.events.append(event)
        raise DemoError(f"waggle exited before reporting {name}")

    def call(self, op: str, **arguments: Any) -> Message:
        print(json.dumps({"op": op, "space": "square", **arguments}), file=self.input, flush=True)
        return self.wait_for(op)


@contextlib.contextmanager
def waggle(*arguments: str) -> Iterator[Process]:
    """Runs the program named by $WAGGLE, without the user's settings."""
    command = [os.environ.get("WAGGLE", "waggle"), *arguments]
    environment = {k: v for k, v in os.environ.items() if not k.startswith("WAGGLE_")}
    with subprocess.Popen(command, env=environment, text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as child:
        try:
            yield Process(child)
        finally:
            child.kill()
