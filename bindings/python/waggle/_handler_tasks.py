"""Runs the calls of an asynchronous handler by the rules of _handlers.py."""

import asyncio
import contextlib
import math
import time
from collections.abc import Awaitable, Callable

from ._handlers import PLACE_POLL, RUNNING_MAX, patience_left


class _Task:
    def __init__(self, tasks: set[asyncio.Task[None]]) -> None:
        self.calls: asyncio.Queue[Callable[[], Awaitable[None]] | None] = asyncio.Queue()
        self.idle = asyncio.Event()
        self.started = -math.inf
        self.deadline = math.inf
        self.task = asyncio.create_task(self._work())
        tasks.add(self.task)
        self.task.add_done_callback(tasks.discard)

    async def _work(self) -> None:
        while call := await self.calls.get():
            await call()
            del call
            self.idle.set()


class HandlerTasks:
    """Like HandlerThreads. If all places are taken, it cancels the calls that are too late."""

    def __init__(self, tasks: set[asyncio.Task[None]]) -> None:
        """`tasks` lists the running tasks, for the agent to cancel when it closes."""
        self._tasks = tasks
        self._current: _Task | None = None
        self._slow: list[_Task] = []

    async def start(self, call: Callable[[], Awaitable[None]], deadline: float = math.inf, *,
                    useful_until: float | None = None) -> None:
        """The call may be cancelled after `useful_until`, which defaults to its deadline."""
        if worker := self._current:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(patience_left(worker.started, deadline)):
                    await worker.idle.wait()
            if not worker.idle.is_set():
                self._slow.append(worker)
                self.close()
        while time.monotonic() < deadline:
            self._slow = [one for one in self._slow if not one.task.done()]
            if len(self._slow) < RUNNING_MAX:
                worker = self._current = self._current or _Task(self._tasks)
                worker.idle.clear()
                worker.started = time.monotonic()
                worker.deadline = deadline if useful_until is None else useful_until
                worker.calls.put_nowait(call)
                return
            for one in self._slow:
                if one.deadline <= time.monotonic() and not one.task.cancelling():
                    one.task.cancel()
            await asyncio.sleep(PLACE_POLL)

    def close(self) -> None:
        if self._current:
            self._current.calls.put_nowait(None)
        self._current = None
