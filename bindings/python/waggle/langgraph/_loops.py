"""Finds where a run starts and ends, and the saves that it has yet to begin. LangGraph announces
none of that, so this file, and no other, uses the private object that executes it: its PregelLoop.
"""

import asyncio
import os
import sys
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


def _running_frames() -> set[int]:
    return {id(frame) for top in sys._current_frames().values()
            for frame, _ in traceback.walk_stack(top)}


class Entering:
    """The loop that is reading its first checkpoint on this stack. None if there is none."""

    def __init__(self) -> None:
        self.loop: Any = None
        for frame, _ in traceback.walk_stack(sys._getframe(1)):
            if frame.f_code.co_qualname.endswith(("PregelLoop.__enter__", "PregelLoop.__aenter__")):
                if hasattr(loop := frame.f_locals["self"], "stack"):
                    self.loop = loop
                # The stream's frame or its task, but not so that it keeps the run alive.
                self.reader = (id(frame.f_back) if hasattr(loop, "__exit__")
                               else weakref.ref(asyncio.current_task()))
                return

    def tag(self, key: str, value: object) -> None:
        """The config that a saver reads with may be a copy, but tasks get theirs from this one."""
        for name in ("config", "checkpoint_config"):
            if config := getattr(self.loop, name, None):
                config["configurable"][key] = value

    def at_end(self, call: Callable[[], None]) -> None:
        self.loop.stack.callback(call)  # the first callback runs last, after all saves
        weakref.finalize(self.loop, call)  # a loop that fails to start runs no callback


class Loops:
    """The loops of one claim's runs, oldest first."""

    def __init__(self) -> None:
        self._readers: dict[weakref.ref[Any], Any] = {}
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

    def are_read(self) -> bool:
        """True if a thread is inside one of their streams, or the task that started one goes on."""
        return any(one() and not one().done() if callable(one) else one in _running_frames()
                   for one in [self._readers.get(weakref.ref(loop)) for loop in self._open()])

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
            if (hasattr(loop, "__exit__")
                    and self._readers[weakref.ref(loop)] not in _running_frames()):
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
