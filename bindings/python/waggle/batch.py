"""Calls that are collected and then sent together."""

import collections
import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import cached_property
from typing import Any

from ._session import Results, Session, Submit, each_reply
from ._transfers import FileOperations
from .errors import Rejected, WaggleError
from .values import Call, Reply, checked, make_call

_PART_CALLS = 128
_UNANSWERED_PARTS_MAX = 64


class _Part:
    """Calls that were sent before anybody waits for them."""

    def __init__(self, session: Session, calls: list[Call], is_last: bool) -> None:
        self.calls = calls
        self.results: Future[Results] = Future()
        # A failed upload drops its whole part, so no other part may follow.
        self.ticket = session.submit(calls, self.results.set_result, may_upload=is_last)

    def follow(self, calls: list[Call], on_results: Callable[[Results], object]) -> int:
        """Stands in for Session.submit()."""
        self.results.add_done_callback(lambda done: on_results(done.result()))
        return self.ticket


class Batch(FileOperations[None]):
    """Sent when its `with` block ends, unless the block raises. An eager one starts earlier."""

    def __init__(self, atomic: bool = False, eager_in: Session | None = None) -> None:
        if atomic and eager_in:
            raise Rejected("an atomic pipeline is one commit, so it cannot be eager")
        self._atomic = atomic
        self._eager_in = eager_in
        self._calls: list[Call] = []
        self._parts: collections.deque[_Part] = collections.deque()
        self._results: Results = []

    @cached_property
    def results(self) -> list[Reply]:
        """The replies, once the block has ended."""
        return each_reply(self._results)

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> None:
        # The caller may reuse a list or dict before the batch is sent.
        self._calls.append(make_call(op, arguments, durations, copy=True))
        if self._eager_in and len(self._calls) >= _PART_CALLS and (
                len(self._parts) < _UNANSWERED_PARTS_MAX
                or self._parts[-_UNANSWERED_PARTS_MAX].results.done()):
            try:
                self._send(self._eager_in, is_last=False)
            except (WaggleError, TypeError, ValueError):
                self._eager_in = None  # the end of the block sends these calls, or raises

    def _send(self, session: Session, is_last: bool) -> None:
        self._parts.append(_Part(session, self._calls, is_last))
        self._calls = []

    def _to_await(self, session: Session) -> Iterator[tuple[list[Call], Submit]]:
        if not self._parts:
            group: list[Call] = [{"op": "group", "entries": self._calls}]
            yield group if self._atomic and self._calls else self._calls, session.submit
        elif self._calls:
            self._send(session, is_last=True)
        while self._parts:
            part = self._parts.popleft()
            yield part.calls, part.follow

    @contextlib.contextmanager
    def _settling(self, session: Session) -> Iterator[None]:
        """Encloses filling the batch and waiting for its results."""
        try:
            yield
        except BaseException:
            self._abandon(session)
            raise
        self._finish(session)

    def _abandon(self, session: Session) -> None:
        """Releases the claims and logs the refusals among the calls that were sent."""
        session.discard(self._results)
        for part in self._parts:
            session.abandon(part.ticket)
            part.follow(part.calls, session.discard)

    def _finish(self, session: Session) -> None:
        """Raises the first failure, and logs the calls that were refused after it."""
        vars(self).pop("results", None)  # it may have been read within the block
        failures = [result for result in self._results if result.get("ok") is False]
        if failures:
            session.discard(failures[1:], raised=True)
            checked(failures[0])
