"""Finds where a run starts and ends, and the saves that it has yet to begin. LangGraph announces
none of that, so this file, and no other, uses the private object that executes it: its PregelLoop.
"""

import asyncio
import os
import sys
import time
import traceback
import weakref
from collections.abc import Callable
from operator import attrgetter
from typing import Any

from ..errors import Denied


def _is_known(loop: Any) -> bool:
    try:
        attrgetter("status", "durability", "is_nested", "checkpoint_pending_writes",
                   "stack._exit_callbacks")(loop)
        return all(isinstance(flags, tuple) for flags in loop.submit.__self__.tasks.copy().values())
    except AttributeError:
        return False


class Reader:
    """Whoever iterates over a run's stream. The run does not advance between two of its calls."""

    def __init__(self, events: Any) -> None:
        """`events` is the stream's queue. The run goes on when it finds that empty."""
        self.away_since: float | None = None  # None until it gets an event, and once it asks again

        def get_event(*arguments: Any, **options: Any) -> Any:
            self.away_since = None
            event = get(*arguments, **options)
            self.away_since = time.monotonic()
            return event

        name = "get_nowait" if isinstance(events, asyncio.Queue) else "get"
        get: Any = getattr(events, name, None)
        if get:
            setattr(events, name, get_event)

    def is_away(self, seconds: float = 0) -> bool:
        since = self.away_since
        return since is not None and time.monotonic() - since >= seconds


class Entering:
    """The loop that is reading its first checkpoint on this stack. None if there is none."""

    def __init__(self) -> None:
        self.loop: Any = None
        events = None
        for frame, _ in traceback.walk_stack(sys._getframe(1)):
            if frame.f_code.co_qualname.endswith(("PregelLoop.__enter__", "PregelLoop.__aenter__")):
                if frame.f_back and hasattr(frame.f_locals["self"], "stack"):
                    self.loop, events = frame.f_locals["self"], frame.f_back.f_locals.get("stream")
                break
        self.reader = Reader(events)

    def tag(self, key: str, value: object) -> None:
        """The config that a saver reads with may be a copy, but tasks get theirs from this one."""
        for name in ("config", "checkpoint_config"):
            if config := getattr(self.loop, name, None):
                config["configurable"][key] = value

    def at_end(self, call: Callable[[], None]) -> None:
        def on_error(*arguments: Any, **options: Any) -> Any:
            call()
            return report_error(*arguments, **options)

        self.loop.stack.callback(call)  # the first callback runs last, after all saves
        # A loop that fails to start runs no callback, but its run reports the error.
        if manager := getattr(self.loop, "manager", None):
            report_error, manager.on_chain_error = manager.on_chain_error, on_error
        weakref.finalize(self.loop, call)


class Loops:
    """The loops of one claim's runs, oldest first."""

    def __init__(self) -> None:
        self._readers: dict[weakref.ref[Any], Reader] = {}
        self._process = os.getpid()  # a forked child leaves the runs to its parent
        self._has_found = False

    def add(self, entering: Entering) -> None:
        if entering.loop:
            self._readers[weakref.ref(entering.loop, self._readers.pop)] = entering.reader
            self._has_found = True

    def are_known(self) -> bool:
        """False with a version of LangGraph whose loops this file cannot find or read."""
        loops = [loop() for loop in self._readers.copy()]
        return self._has_found and all(map(_is_known, filter(None, loops)))

    def have_tasks(self) -> bool:
        """True if an event loop is running a node or a save, which may block their reader."""
        return any(asyncio.isfuture(task) and not task.done() and task.get_loop().is_running()
                   for loop in self._open() for task in loop.submit.__self__.tasks.copy())

    def queued(self, kind: Any) -> int:
        """Counts the futures of that kind that may be saves, which can wait behind slow nodes."""
        # Only under asyncio can a node be told from a save, by its flag to cancel it on exit.
        return sum(asyncio.isfuture(future)
                   or bool(loop.checkpoint_pending_writes and not future.running())
                   for loop in self._open()
                   for future, (is_node, *_) in loop.submit.__self__.tasks.copy().items()
                   if isinstance(future, kind) and not is_node and not future.done())

    def is_unsaved(self) -> bool:
        """True if a run will save only when its stream is closed."""
        return any(not loop.is_nested for loop in self._saving_at_exit())

    def close(self) -> None:
        """Does what closing such a blocking stream would, unless another thread is running it."""
        for loop in self._saving_at_exit():
            if hasattr(loop, "__exit__") and self._readers[weakref.ref(loop)].is_away():
                self._take_exits(loop).__exit__(GeneratorExit, GeneratorExit(), None)

    async def aclose(self) -> None:
        """Also closes the streams of this event loop."""
        for loop in self._saving_at_exit():
            if getattr(loop.submit.__self__, "loop", None) is asyncio.get_running_loop():
                await self._take_exits(loop).__aexit__(GeneratorExit, GeneratorExit(), None)
        if self._saving_at_exit():
            await asyncio.to_thread(self.close)

    def _saving_at_exit(self) -> list[Any]:
        return [loop for loop in self._open() if loop.durability == "exit"]

    def _open(self) -> list[Any]:
        loops: Any = [loop() for loop in self._readers.copy() if self._process == os.getpid()]
        return [loop for loop in loops
                if _is_known(loop) and loop.status != "input" and loop.stack._exit_callbacks]

    def _take_exits(self, loop: Any) -> Any:
        def refuse(kind: type | None, *_: object) -> None:
            if kind is None or issubclass(kind, Exception):
                raise Denied("this run no longer holds its thread; finish it inside the block")

        del self._readers[weakref.ref(loop)]
        exits = loop.stack.pop_all()
        loop.stack.push(refuse)  # a stream that is read further would end without saving
        return exits
