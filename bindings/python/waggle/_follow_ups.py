"""The tasks that an attempt adds with `nowait`, and without which it must not be completed."""

import contextvars
from collections.abc import Callable
from typing import Any

from ._returns import ReplyFuture
from .errors import WaggleError

_NO_ROOM = ("state_full", "disk_full", "too_many")
current: "contextvars.ContextVar[FollowUps | None]" = contextvars.ContextVar("task", default=None)


class FollowUps:
    """Collects them within a `with` block."""

    def __init__(self) -> None:
        self._futures: list[tuple[ReplyFuture[Any], bool]] = []
        self._collecting = False  # an asyncio task can outlive the work whose context it copied

    def is_empty(self) -> bool:
        return not self._futures

    def __enter__(self) -> None:
        self._outer, self._collecting = current.get(), True
        current.set(self)

    def __exit__(self, *exception: object) -> None:
        self._collecting = False
        current.set(self._outer)

    def add(self, future: ReplyFuture[Any], is_child: bool) -> None:
        """Any refusal of a child counts. For another task, only that of a full swarm does."""
        if self._collecting:
            self._futures.append((future, is_child))

    def settle(self, accepted: Callable[[], None], refused: Callable[[WaggleError], None]) -> None:
        """Calls one of the two when the results are in. The work may have handled a refusal."""
        while self._futures:
            future, is_child = self._futures[-1]
            if not future.done():
                future.add_done_callback(lambda _: self.settle(accepted, refused))
                return
            self._futures.pop()
            if (error := future._unretrieved) and (is_child or error.reason in _NO_ROOM):
                future.exception()  # the failed attempt reports it, so it is not lost
                refused(error)
                return
        accepted()
