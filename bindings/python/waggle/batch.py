"""Calls that are collected and then sent together."""

import json
from typing import Any

from ._session import Results, Session
from .operations import Operations
from .values import Call, Reply, checked, make_call, to_json

_IMMUTABLE = frozenset({str, int, float, bool})


class Batch(Operations[None]):
    """Sent when its `with` block ends, unless the block raises. `results` has the replies."""

    def __init__(self, atomic: bool = False) -> None:
        self.results: list[Reply] = []
        self._atomic = atomic
        self._calls: list[Call] = []

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> None:
        call = make_call(op, arguments, durations)
        # The caller may reuse a list or dict before the batch is sent.
        self._calls.append(call if _IMMUTABLE.issuperset(map(type, call.values()))
                           else json.loads(to_json(call)))

    def _to_send(self) -> list[Call]:
        if self._atomic and self._calls:
            return [{"op": "group", "entries": self._calls}]
        return self._calls

    def _finish(self, results: Results, session: Session) -> None:
        """Raises the first failure, and logs the writes that were refused after it."""
        self.results = list(map(Reply, results))
        failures = [result for result in results if result.get("ok") is False]
        if failures:
            session.discard(failures[1:])
            checked(failures[0])
