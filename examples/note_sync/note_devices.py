"""Runs a coordinator, and devices that keep a replica on disk between sessions."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from note_folders import Message

PROGRAM = os.environ.get("WAGGLE", "waggle")
ENVIRONMENT = {name: text for name, text in os.environ.items() if not name.startswith("WAGGLE_")}


class SyncError(Exception):
    """Waggle failed, or the devices did not converge."""


@contextlib.contextmanager
def coordinator(data: Path) -> Iterator[str]:
    """Yields the endpoint."""
    command = [PROGRAM, "serve", "--json", "--data", str(data), "--listen", "tcp://127.0.0.1:0"]
    with subprocess.Popen(command, env=ENVIRONMENT, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as server:
        try:
            assert server.stdout
            ready = json.loads(server.stdout.readline() or "{}")
            if "endpoint" not in ready:
                raise SyncError(f"the coordinator did not start: {ready}")
            yield ready["endpoint"]
        finally:
            server.terminate()


@dataclass
class Device:
    name: str
    home: Path

    def session(self, endpoint: str | None, calls: Sequence[Message] = ()) -> list[Message]:
        """Runs the calls and returns all events. Without an endpoint, the device is offline."""
        lines = [{**call, "tree": "notes"} for call in calls]
        # The agent exits only after this reply, which follows the storing of every edit.
        lines.append({"op": "delta"} if endpoint else {"op": "get", "key": "done"})
        done = subprocess.run(
            [PROGRAM, "agent", "run", "--id", self.name, "--data", str(self.home / self.name),
             "--interval", "--coordinator", endpoint or f"ipc://{self.home}/offline",
             "--drain", "10m" if endpoint else "1ms"],
            input="".join(json.dumps(line) + "\n" for line in lines).encode(),
            env=ENVIRONMENT, capture_output=True, check=False)
        events: list[Message] = [json.loads(line) for line in done.stdout.splitlines()]
        errors = [event["text"] for event in events if event["event"] == "error"]
        if errors or done.returncode != 0:
            raise SyncError(f"{self.name}: {errors[0] if errors else done.stderr.decode()}")
        return events

    def nodes(self, endpoint: str) -> list[Message]:
        """Syncs, then lists the device's own replica."""
        self.session(endpoint)
        events = self.session(endpoint, [{"op": "tree_show"}])
        return [node for event in events for node in event.get("nodes", [])]
