"""Drives the Pool of a blocking agent, and runs its tasks in threads.

Waking a thread costs more than a short task. So a thread that has finished a task briefly steps the
pool in place of the caller of work(), and runs the next task itself.
"""

import contextlib
import contextvars
import queue
import threading
import time
from collections.abc import Callable

from ._callers import forget_thread
from ._pool import Pool
from .claims import Task

_STAND_IN_SECONDS = 0.02


class PoolThreads:
    def __init__(self, spawn: Callable[..., object], work: Callable[[Task], BaseException | None]
                 ) -> None:
        """`work` returns what the task's function raised."""
        self._spawn = spawn
        self._work = work
        # These queues are safe in a signal handler.
        self._caller_wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._stand_in_wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._standing_in = threading.Lock()
        self._stepping = threading.Lock()

    def wake(self) -> None:
        if self._standing_in.locked():
            self._stand_in_wakeups.put(None)
        if not self._standing_in.locked():  # it may just have left
            self._caller_wakeups.put(None)

    def run(self, pool: Pool) -> None:
        try:
            while True:
                with self._stepping:
                    if task := pool.step():
                        self._spawn(self._work_from, task, pool)
                    if pool.finished:
                        return
                    pause = pool.pause()
                _await_wakeups(self._caller_wakeups, pause)
        finally:
            with self._stepping:
                pool.close()

    def _work_from(self, task: Task | None, pool: Pool) -> None:
        while task:
            forget_thread()
            error = contextvars.Context().run(self._work, task)
            if not self._standing_in.acquire(blocking=False):
                pool.end(task, error)
                self.wake()
                return
            try:
                pool.end(task, error)
                task = self._next_task(pool)
            finally:
                self._standing_in.release()
            if not task or not self._stand_in_wakeups.empty():
                self.wake()

    def _next_task(self, pool: Pool) -> Task | None:
        end = time.monotonic() + _STAND_IN_SECONDS
        while (left := end - time.monotonic()) > 0:
            _drop_wakeups(self._stand_in_wakeups)
            with self._stepping:
                if (task := pool.step()) or pool.finished:
                    return task
            _await_wakeups(self._stand_in_wakeups, left)
        return None


def _await_wakeups(wakeups: queue.SimpleQueue[None], seconds: float) -> None:
    with contextlib.suppress(queue.Empty):
        wakeups.get(timeout=seconds)
    _drop_wakeups(wakeups)


def _drop_wakeups(wakeups: queue.SimpleQueue[None]) -> None:
    while not wakeups.empty():
        wakeups.get()
