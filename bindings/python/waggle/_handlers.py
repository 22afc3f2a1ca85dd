"""Runs the calls of a handler so that one that hangs costs only its own answer.

Calls start in order, one at a time and on one thread or task, as long as they return promptly. A
call that has run for PATIENCE keeps its worker, and the next call gets a new one.
"""

import math
import queue
import threading
import time
from collections.abc import Callable

from ._session import Session

PATIENCE = 0.5  # seconds
RUNNING_MAX = 16
PLACE_POLL = 0.02


def patience_left(started: float, deadline: float) -> float:
    """How much longer a call with this deadline waits for one that has started."""
    now = time.monotonic()
    return max(started + min(PATIENCE, (deadline - now) / 2) - now, 0)


class _Thread:
    def __init__(self, name: str) -> None:
        self.calls: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self.idle = threading.Event()
        self.started = -math.inf
        self.thread = threading.Thread(target=self._work, name=name, daemon=True)
        self.thread.start()

    def _work(self) -> None:
        while call := self.calls.get():
            call()
            del call  # and with it the request
            self.idle.set()


class HandlerThreads:
    """One thread uses it. The calls must not raise."""

    def __init__(self, session: Session, name: str) -> None:
        self._session = session
        self._name = name
        self._current: _Thread | None = None
        self._slow: list[_Thread] = []  # each ends after its call

    def start(self, call: Callable[[], None], deadline: float = math.inf) -> None:
        """Waits for the call's turn. Drops the call if its deadline passes or the agent closes."""
        worker = self._current
        if worker and not worker.idle.wait(patience_left(worker.started, deadline)):
            self._slow.append(worker)
            self.close()
        while not self._session.closed and time.monotonic() < deadline:
            self._slow = [one for one in self._slow if one.thread.is_alive()]
            if len(self._slow) < RUNNING_MAX:
                worker = self._current = self._current or _Thread(self._name)
                worker.idle.clear()
                worker.started = time.monotonic()
                worker.calls.put(call)
                return
            time.sleep(PLACE_POLL)

    def close(self) -> None:
        """Lets the current thread end after its call."""
        if self._current:
            self._current.calls.put(None)
        self._current = None
