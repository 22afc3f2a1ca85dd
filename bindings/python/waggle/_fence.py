"""Makes the writes of a task's work part of its attempt, which the coordinator checks."""

import contextlib
import contextvars
from collections.abc import Iterator
from typing import TypeAlias

Place: TypeAlias = tuple[str, str]  # a coordinator and a swarm


class Fence:
    def __init__(self, place: Place | None, attempt: str) -> None:
        """Without a place, it lifts the fences of all swarms."""
        self.place = place
        self.attempt = attempt
        # An asyncio task can outlive the work whose context it copied. Once the task is done, no
        # attempt can follow.
        self.applies = True

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        outer = _fences.get()
        _fences.set((self, *outer))
        try:
            yield
        finally:
            _fences.set(outer)


_fences = contextvars.ContextVar[tuple[Fence, ...]]("fences", default=())  # the innermost first


def current_attempt(place: Place) -> str | None:
    for fence in _fences.get():
        if fence.applies and fence.place in (place, None):
            return fence.attempt
    return None


def unfenced() -> contextlib.AbstractContextManager[None]:
    """The writes in this block are not part of a task, so they apply even if that was lost."""
    return Fence(None, "").applied()
