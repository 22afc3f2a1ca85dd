"""Calls that are collected and then sent together."""

from functools import cached_property
from typing import Any

from ._session import Results, Session, each_reply
from ._transfers import FileOperations
from .values import Call, Reply, checked, make_call


class Batch(FileOperations[None]):
    """Sent when its `with` block ends, unless the block raises."""

    def __init__(self, atomic: bool = False) -> None:
        self._atomic = atomic
        self._calls: list[Call] = []
        self._results: Results = []

    @cached_property
    def results(self) -> list[Reply]:
        """The replies, once the block has ended."""
        return each_reply(self._results)

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> None:
        # The caller may reuse a list or dict before the batch is sent.
        self._calls.append(make_call(op, arguments, durations, copy=True))

    def _to_send(self) -> list[Call]:
        if self._atomic and self._calls:
            return [{"op": "group", "entries": self._calls}]
        return self._calls

    def _finish(self, results: Results, session: Session) -> None:
        """Raises the first failure, and logs the calls that were refused after it."""
        self._results = results
        vars(self).pop("results", None)  # it may have been read within the block
        failures = [result for result in results if result.get("ok") is False]
        if failures:
            session.discard(failures[1:])
            checked(failures[0])
