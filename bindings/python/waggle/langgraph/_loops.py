"""Finds the saves that a run has yet to begin. LangGraph does not announce them to a checkpointer,
so this file, and no other, uses the private object that executes a run: its PregelLoop.
"""

import asyncio
import os
import sys
import traceback
import weakref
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


class Loops:
    """The loops of one hold's runs, oldest first."""

    def __init__(self) -> None:
        # The id of the frame of each loop's stream. The frame itself would keep the run alive.
        self._frames: dict[weakref.ref[Any], int] = {}
        self._process = os.getpid()  # a forked child leaves the runs to its parent
        self._latest: weakref.ref[Any] | None = None  # not a subgraph's

    def add_caller(self) -> None:
        """Adds the loop that is reading its first checkpoint in this thread, if there is one."""
        for frame, _ in traceback.walk_stack(sys._getframe(1)):
            if frame.f_code.co_qualname.endswith(("PregelLoop.__enter__", "PregelLoop.__aenter__")):
                loop = weakref.ref(frame.f_locals["self"], self._frames.pop)
                self._frames.setdefault(loop, id(frame.f_back))
                if not getattr(loop(), "is_nested", False):
                    self._latest = weakref.ref(frame.f_locals["self"])

    def are_known(self) -> bool:
        """False with a version of LangGraph whose loops this file cannot find or read."""
        loops = [loop() for loop in self._frames.copy()]
        return bool(self._latest or loops) and all(map(_is_known, filter(None, loops)))

    def is_overtaken(self) -> bool:
        """True if a run has started without the state that an open stream has yet to save."""
        return any(not loop.is_nested and weakref.ref(loop) != self._latest
                   for loop in self._saving_at_exit())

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
            running = {id(frame) for top in sys._current_frames().values()
                       for frame, _ in traceback.walk_stack(top)}
            if hasattr(loop, "__exit__") and self._frames[weakref.ref(loop)] not in running:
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
        loops: list[Any] = [loop() for loop in self._frames.copy() if self._process == os.getpid()]
        return [loop for loop in loops
                if _is_known(loop) and loop.status != "input" and loop.stack._exit_callbacks]

    def _take_exits(self, loop: Any) -> Any:
        def refuse(kind: type | None, *_: object) -> None:
            if kind is None or issubclass(kind, Exception):
                raise Denied("this run no longer holds its thread; finish it inside the block")

        del self._frames[weakref.ref(loop)]
        exits = loop.stack.pop_all()
        loop.stack.push(refuse)  # a stream that is read further would end without saving
        return exits
