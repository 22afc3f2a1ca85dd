"""What a run consists of: its setup, and steps whose calls one actor makes without waiting.

Calls are those of docs/reference/operations.md, or one of the EVENTS. They name revisions and
times by the step after which they held, so they keep their meaning when other steps are removed.
The application aborts a write that is marked "aborted" while the network holds its request, which
reaches the server only at the end of the step. The mark says what happens to its connection.
An agent that goes offline "as_new" loses its data directory, so it has never connected.
"""

import json
from dataclasses import dataclass
from fnmatch import fnmatchcase

from .keys import SUBSCRIPTION

WRITES = ("put", "patch", "delete", "incr", "add", "remove", "max", "min", "once", "on", "off",
          "setfield", "rmfield", "insert", "erase", "append", "group")
EVENTS = ("report", "pause", "resume", "restart", "leave", "crash", "join", "go_offline",
          "restart_coordinator")
CLIENT = "~client"
LIBRARIES = ("json_lines", "python")  # these have data directories and subscriptions
STORAGE = "typescript_storage"  # it queues writes and has a local copy, but no replica
TYPESCRIPT = ("typescript", STORAGE)
HTTP_MEMBERS = (*TYPESCRIPT, "mcp_http")


@dataclass(frozen=True)
class Actor:
    name: str
    front_end: str
    partial: bool = False
    handler: bool = False  # whether it answers rounds with a report
    proxied: bool = False  # whether its link can be paused
    durable: bool = True  # whether it has a data directory, if its front end supports one

    @property
    def remembers(self):
        return self.front_end != "commands"

    @property
    def subscriptions(self):
        if self.front_end in HTTP_MEMBERS:
            return set()
        return {SUBSCRIPTION} if self.partial else None


@dataclass(frozen=True)
class Setup:
    keys: tuple
    actors: tuple
    network_seed: int = None  # of the faults on the links of TypeScript and MCP, if there are any
    detach: bool = False  # whether the policies detach every register that they can

    def actor(self, name):
        return next(actor for actor in self.actors if actor.name == name)


@dataclass(frozen=True)
class Step:
    number: int
    actor: str
    calls: tuple

    def __str__(self):
        lines = [json.dumps(call, default=str, ensure_ascii=False) for call in self.calls]
        return f"{self.number:4} {self.actor:8}" + ("\n" + " " * 13).join(lines)


@dataclass(frozen=True)
class RevisionAfter:
    step: int


@dataclass(frozen=True)
class TimeAfter:
    step: int


@dataclass(frozen=True)
class VersionAfter:
    key: str
    step: int


@dataclass(frozen=True)
class ConflictOf:
    key: str


def is_local(call):
    """Whether an agent takes the call without asking the coordinator."""
    return call["op"] in (*WRITES, "list", "offer", "withdraw") or (
        call["op"] == "get" and "at" not in call)


def is_conditional(call):
    """Whether a write appears in the view only after it commits."""
    return "if_version" in call or "depends_on" in call


def keys_of(call, keys):
    """Those of `keys` that a call reads or writes."""
    patterns = [one["key"] for one in (call, *call.get("entries", ()), *call.get("records", ()))
                if "key" in one]
    patterns += [*call.get("keys", ()), *call.get("depends_on", ())]
    if "conflict" in call:
        patterns.append(call["conflict"].key)
    if "pattern" in call:
        patterns.append(call["pattern"])
    patterns = patterns or [call.get("glob") or call.get("prefix", "") + "*"]
    return [key for key in keys if any(fnmatchcase(key, pattern) for pattern in patterns)]
