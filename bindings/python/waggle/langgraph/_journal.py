"""What a run needs to be resumed, kept in memory because its thread can expire during a node."""

import secrets
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Literal

from ..errors import NotFound
from ._chunks import Typed
from ._connection import Connection

Values = dict[tuple[str, object], Typed | None]  # by channel and version
Loss = Literal["expired", "deleted", "unknown"]  # how a thread ended


@dataclass(eq=False)
class Entry:
    """A checkpoint, or pending writes of it."""

    namespace: str
    id: str
    write_again: Callable[[Any], None]  # takes the thread that is passed to restore()
    may_pause: bool = False  # the run may end after it without another checkpoint
    values: Values = field(default_factory=dict)  # a node may change the objects themselves


class Journal:
    """The latest checkpoints of a run and its subgraphs, with their pending writes. Thread-safe."""

    def __init__(self) -> None:
        self._entries: dict[Entry, None] = {}  # oldest first
        self._lost: dict[Entry, None] = {}
        self._loss: Loss | None = None
        self._was_lost = False
        self.has_loaded = False  # the run continues from a stored checkpoint
        self.has_saved = False
        self.writer = secrets.token_hex(16)  # each commit names it in the thread's key
        self._start: int | None = None  # that key's version; None outside a run or an update

    def begin(self, connection: Connection, thread_key: str, is_fork: bool) -> None:
        """Call it before the first read. Forks are meant to diverge, so they are one writer."""
        if self._start is None:
            [self._start] = connection.versions(thread_key)
            if is_fork:
                self.writer = "fork"

    def is_overtaken(self, version: int, writer: str) -> bool:
        """True if the thread's last commit is another writer's, and this run has not read it."""
        return self._start not in (None, version) and writer != self.writer

    def add(self, entry: Entry) -> None:
        self._entries[entry] = None

    def add_checkpoint(self, entry: Entry) -> None:
        prefix = entry.namespace and entry.namespace + "|"
        for old in self._entries.copy():
            if old.id < entry.id and f"{old.namespace}|".startswith(prefix):
                self._entries.pop(old, None)
        self.add(entry)

    def values(self, id: str | None) -> Values:
        return next((one.values for one in self._entries.copy() if one.id == id and one.values), {})

    def mark_lost(self, cause: Callable[[], Loss]) -> None:
        self._loss, self._lost = cause() if self._entries else None, self._entries.copy()
        self._was_lost = self.has_loaded

    def check_never_lost(self, name: str, exists: Callable[[], bool]) -> None:
        if self.has_loaded and (not exists() or self._was_lost):
            raise _lost_error(name)

    def check_resumable(self, name: str, id: str) -> None:
        if self._loss != "expired" and any(one.id == id for one in self._lost):
            raise _lost_error(name)

    def check_root_resumable(self, name: str, ttl: float | None) -> None:
        if self._loss == "deleted" and not ttl:  # the run may still finish and be saved
            return
        for entry in self._entries.copy():
            if not entry.namespace:
                self.check_resumable(name, entry.id)

    def restore(self, thread: object) -> None:
        """Newest first, so that a checkpoint appears with its writes and its subgraphs."""
        if self._loss != "expired":
            return
        if self._lost and any(one.may_pause for one in self._entries.copy()):
            lost, self._lost = self._lost, {}
            for entry in filter(self._entries.__contains__, reversed(lost)):
                entry.write_again(thread)


def _lost_error(name: str) -> NotFound:
    return NotFound(f"thread '{name}' has expired or was deleted during this run; start a "
                    "new run, and use hold() to keep the thread during a run")
