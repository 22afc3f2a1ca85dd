"""Stores large values in the background, and keeps the later calls behind them."""

import collections
import threading
import time
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, field
from typing import TypeAlias

from .errors import Overloaded
from .values import Call

_HELD_MAX = 100_000
Keys: TypeAlias = set[str | None]  # None stands for any key


def _keys_of(calls: Iterable[Call]) -> Keys:
    keys: Keys = set()
    for call in calls:
        if call.get("op") == "group":
            keys |= _keys_of(call.get("entries", ()))
        else:
            keys.add(key if isinstance(key := call.get("key"), str) else None)
    return keys


@dataclass
class _Held:
    keys: Keys
    start: Callable[[], None]
    notices: dict[Hashable, Callable[[], None]] = field(default_factory=dict)


class Uploads:
    def __init__(self) -> None:
        # Each stays here until its function has returned.
        self.held: collections.deque[_Held] = collections.deque()
        self._lock = threading.RLock()
        self._holders: collections.Counter[str | None] = collections.Counter()  # by key
        self._ended_at = -float("inf")

    def delays(self, calls: list[Call]) -> bool:
        """Only the reads of other keys may pass the held calls."""
        return any(call.get("op") != "get" for call in calls) or self._holds(_keys_of(calls))

    def hold(self, calls: list[Call], start: Callable[[], None],
             announce: Callable[[], None]) -> None:
        """Runs `announce` now, and `start` on another thread, after the earlier calls."""
        with self._lock:
            if len(self.held) >= _HELD_MAX:
                raise Overloaded("too many calls wait for an upload; wait for their results")
            announce()
            self.held.append(_Held(_keys_of(calls), start))
            self._holders.update(self.held[-1].keys)
            if len(self.held) == 1:
                threading.Thread(target=self._run, name="waggle-uploads", daemon=True).start()

    def notify(self, keys: Keys, name: Hashable, notice: Callable[[], None]) -> None:
        """Runs `notice` once the held calls on these keys have started.

        It replaces a notice of the same name, unless a call was made in between.
        """
        with self._lock:
            if not self.held or not self._holds(keys):
                return notice()
            last = self.held[-1]
            self._holders.update(keys - last.keys)
            last.keys |= keys
            last.notices.pop(name, None)
            last.notices[name] = notice

    def silence(self) -> float:
        """The seconds since the last upload. One that runs has a timeout of its own."""
        return 0 if self.held else time.monotonic() - self._ended_at

    def _holds(self, keys: Keys) -> bool:
        return None in keys or any(key in self._holders for key in (None, *keys))

    def _run(self) -> None:
        while True:
            first = self.held[0]
            first.start()
            with self._lock:
                for notice in first.notices.values():
                    notice()
                for key in first.keys:
                    self._holders[key] -= 1
                    if not self._holders[key]:
                        del self._holders[key]
                self._ended_at = time.monotonic()
                self.held.popleft()
                if not self.held:
                    return
