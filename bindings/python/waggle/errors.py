"""Exceptions for the result codes of docs/reference/result-codes.md."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any


class WaggleError(Exception):
    """The base class. `reply` is the whole answer, and `reason` refines `code`."""

    code = "internal"

    def __init__(self, text: str, reply: Mapping[str, Any] | None = None) -> None:
        super().__init__(text)
        self.reply = reply or {}
        self.code = self.reply.get("code", self.code)
        self.reason: str | None = self.reply.get("reason")


class Rejected(WaggleError, ValueError):
    """The call is invalid as written."""
    code = "rejected"


class NotFound(WaggleError, LookupError):
    """There is no such task, proposal or swarm."""
    code = "not_found"


class Conflict(WaggleError):
    """A condition failed, a concurrent write won, or another agent holds the claim."""
    code = "conflict"


class Denied(WaggleError):
    """Access rules, a claim or a policy forbid the call."""
    code = "denied"


class TaskStopped(Denied):
    """The work on a task has to stop. `Task.stop_reason` says why."""


class PermanentFailure(Exception):
    """Raise it from the work on a task to fail the task without a retry."""


class MayHaveHappened(PermanentFailure):
    """A step with once=True has begun before, and has stored no result."""


class Throttled(Exception):
    """Raise it from the work on a task if a rate limit has refused that work.

    The task goes back without using an attempt, and its group waits. `retry_after` is a duration, a
    time, the value of a Retry-After header, or a provider's error, response or headers. Without a
    delay, the wait starts at the task's backoff, and doubles up to a minute.
    """

    def __init__(self, retry_after: object = None) -> None:
        self.retry_after: float | timedelta | datetime | str | None = _delay_in(retry_after)
        super().__init__(self.retry_after)


def _delay_in(source: Any) -> Any:
    for holder in getattr(source, "response", None), source:
        if hasattr(headers := getattr(holder, "headers", holder), "items"):
            values = {name.lower(): value for name, value in headers.items()}
            millis = str(values.get("retry-after-ms")).strip()
            is_number = re.fullmatch(r"\d+(\.\d+)?", millis)
            return f"{millis}ms" if is_number else values.get("retry-after")
    return None if isinstance(source, BaseException) else source


class Stale(WaggleError):
    """The cursor or revision is outside the coordinator's history."""
    code = "stale"


class Unavailable(WaggleError):
    """The coordinator cannot be reached, or the object is closed."""
    code = "unavailable"


class Overloaded(Unavailable):
    """A queue or rate limit is full."""
    code = "overloaded"


class HeldBack(Overloaded):
    """work() has ended while a rate, a pause, throttling or a budget holds back its tasks."""

    outcomes: Mapping[str, int] = {}  # what work() would have returned


class Timeout(WaggleError, TimeoutError):
    """No answer arrived. A write may still apply."""
    code = "timeout"


class ClaimTimeout(Conflict, Timeout):
    """The claim was still taken when the wait ran out."""
    code = "timeout"


class TaskTimeout(NotFound, Timeout):
    """No task was ready when the wait ran out."""
    code = "timeout"


class UnknownId(Rejected, NotFound):
    """A write names a task or proposal that does not exist."""


class WorkLost(WaggleError):
    """The agent has closed, and a write or an offer was lost. Such a write may have applied."""
    code = "unknown"


class Unsupported(WaggleError):
    """This coordinator or process lacks the feature."""
    code = "unsupported"


class RoundFailed(WaggleError):
    """A sync round did not settle every key."""

    @property
    def outcome(self) -> str:
        return str(self.reply["outcome"])


_TYPES = {kind.code: kind for kind in WaggleError.__subclasses__() if kind is not RoundFailed}
_TYPES.update(overloaded=Overloaded, parked=Conflict, unknown=Timeout)


def error_type(code: str) -> type[WaggleError]:
    return _TYPES.get(code, WaggleError)


def _refined_type(reply: Mapping[str, Any], text: str) -> type[WaggleError]:
    """Tells a wait that ran out from a missing answer, and an unknown id from an invalid call."""
    kind = error_type(reply["code"])
    if kind is Timeout and text.startswith("no task"):
        return TaskTimeout
    if kind is Timeout and reply.get("reason") == "claimed":
        return ClaimTimeout
    if kind is Rejected and text.startswith(("there is no task '", "there is no proposal '")):
        return UnknownId
    return kind


def _first_cause(report: Mapping[str, Any]) -> str:
    for key in report.get("keys", ()):
        if unused := key.get("unused_offers"):
            return f"; '{key['key']}': {unused[0]['text']}"
        if "reason" in key:
            return f"; '{key['key']}': {key['reason']}"
    return ""


def error_from(reply: Mapping[str, Any]) -> WaggleError:
    text = reply.get("text") or reply.get("conflict") or reply["code"]
    if reply.get("outcome", "resolved") not in ("resolved", "unchanged"):
        return RoundFailed(f"the round failed: {text}{_first_cause(reply)}", reply)
    return _refined_type(reply, text)(text, reply)
