"""The tasks that an attempt adds with `nowait`, which a full swarm refuses instead of deferring."""

import contextvars
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .errors import WaggleError

if TYPE_CHECKING:
    from ._nowait import ReplyFuture

_NO_ROOM = ("state_full", "disk_full", "too_many")
current: "contextvars.ContextVar[FollowUps | None]" = contextvars.ContextVar("task", default=None)


class FollowUps:
    """Collects them within a `with` block."""

    def __init__(self) -> None:
        self._futures: list[ReplyFuture[Any]] = []
        self._collecting = False  # an asyncio task can outlive the work whose context it copied

    def is_empty(self) -> bool:
        return not self._futures

    def __enter__(self) -> None:
        self._outer, self._collecting = current.get(), True
        current.set(self)

    def __exit__(self, *exception: object) -> None:
        self._collecting = False
        current.set(self._outer)

    def add(self, future: "ReplyFuture[Any]") -> None:
        if self._collecting:
            self._futures.append(future)

    def settle(self, accepted: Callable[[], None], refused: Callable[[WaggleError], None]) -> None:
        """Calls one of the two when the results are in. The work may have handled a refusal."""
        while self._futures:
            if not self._futures[-1].done():
                self._futures[-1].add_done_callback(lambda _: self.settle(accepted, refused))
                return
            future = self._futures.pop()
            if (error := future._unretrieved) and error.reason in _NO_ROOM:
                future.exception()  # the failed attempt reports it, so it is not lost
                refused(error)
                return
        accepted()
