"""Stores large values in the background, and keeps the later calls behind them."""

import collections
import threading
import time
from collections.abc import Callable

from .errors import Overloaded
from .values import Call

_HELD_MAX = 100_000


class Uploads:
    def __init__(self) -> None:
        # Each stays here until its function has returned.
        self.held: collections.deque[tuple[list[Call], Callable[[], None]]] = collections.deque()
        self._ended_at = -float("inf")
        self._lock = threading.RLock()

    def delays(self, calls: list[Call]) -> bool:
        """Only the reads of other keys may pass the held calls."""
        keys = [call.get("key") if call.get("op") == "get" else None for call in calls]
        return None in keys or any(call.get("key") in (None, *keys)
                                   for earlier, _ in self.held.copy() for call in earlier)

    def hold(self, calls: list[Call], start: Callable[[], None]) -> None:
        """Runs `start` on another thread, after the earlier ones."""
        with self._lock:
            if len(self.held) >= _HELD_MAX:
                raise Overloaded("too many calls wait for an upload; wait for their results")
            self.held.append((calls, start))
            if len(self.held) == 1:
                threading.Thread(target=self._run, name="waggle-uploads", daemon=True).start()

    def silence(self) -> float:
        """The seconds since the last upload. One that runs has a timeout of its own."""
        return 0 if self.held else time.monotonic() - self._ended_at

    def _run(self) -> None:
        while True:
            self.held[0][1]()
            with self._lock:
                self._ended_at = time.monotonic()
                self.held.popleft()
                if not self.held:
                    return
