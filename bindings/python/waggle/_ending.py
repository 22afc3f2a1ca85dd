"""Ends an attempt as the life cycle in docs/features/workers.md requires.

It is driven by the session's results, so it completes even if nobody waits for it any more.
"""

import time
import traceback
from collections.abc import Callable, Mapping
from typing import Any

from . import _native
from ._session import failure_of
from .claims import Task
from .errors import PermanentFailure, Throttled, Unavailable, WaggleError, error_from
from .values import make_call

_STOP_OUTCOMES = {"cancelled": "cancelled", "deadline": "timed out", "lost": "lost",
                  "interrupted": "given back"}
_STORED_LENGTH = 4096  # the library shortens a failure further, to its limits in bytes


class Ending:
    def __init__(self, task: Task, error: BaseException | None,
                 on_outcome: Callable[[], object] = lambda: None, defers: bool = False) -> None:
        """Starts to report the task. `error` is what its work raised.

        With `defers`, a success may be added to the session's deferred calls before this returns.
        """
        self.outcome: str | None = None
        self._on_outcome = on_outcome
        self.refusal: Exception | None = None  # why the report was not stored, or not in full
        self.denied = False  # the worker may not report, so it must take no more tasks
        self.changed_at = time.monotonic()
        self._task = task
        self._defers = defers and task._follow_ups.is_empty()  # those are answered later
        self._session = task._session
        if self._session.open_tasks.get(task.pattern) == task._note_report:  # not a newer attempt
            self._session.open_tasks.pop(task.pattern, None)
        if task._reported:
            self._finish(task._reported)
        elif error is None:
            task._follow_ups.settle(self._complete, self._follow_up_refused)
        elif task.stop_reason:
            self._release(_STOP_OUTCOMES[task.stop_reason])
        elif task._interrupted:
            self._release("given back")
        else:
            self._fail(error, retry=not isinstance(error, PermanentFailure))

    def _complete(self) -> None:
        task = self._task
        try:
            writes = [{"key": key, "value": value} for key, value in task.writes.items()]
            self._report("task_done", "done", self._result_refused,
                         result=task.result, writes=writes or None)
        except Exception as error:  # of an encoder
            self.refusal = error
            self._fail(error, retry=False)

    def _follow_up_refused(self, error: WaggleError) -> None:
        self.refusal = error
        self._fail(error, retry=True)

    def _result_refused(self, result: Mapping[str, Any]) -> None:
        self.refusal = error_from(result)
        if result["code"] in ("unavailable", "unknown", "timeout"):  # the agent has stopped
            self._finish("unknown")
        elif "attempt_end" in result:
            self._report_refused(result)
        else:  # it has not reached the coordinator, or this worker may not report
            self._fail(self.refusal, retry=False)

    def _fail(self, error: BaseException, *, retry: bool) -> None:
        """If the report is refused as invalid, it gives up as little of it as it must."""
        throttled = isinstance(error, Throttled)
        delay: object = self._task.retry_after if retry else None
        if isinstance(error, Throttled) and error.retry_after is not None:
            delay = error.retry_after
        # The text may be too large, or the delay invalid.
        fallback_delays = [delay, None]

        def send(delay: object, refusal: str | None = None) -> None:
            why = _describe(error) if not refusal else f"{_describe(error)[:200]} ({refusal})"
            try:
                self._report("task_fail", "throttled" if throttled else "failed",
                             lambda result: refused(result, refusal),
                             why=why, retry=retry, output=None if refusal else _traceback(error),
                             retry_after=delay, throttled=throttled or None)
            except (TypeError, ValueError, OverflowError) as invalid:
                refused({"code": "rejected", "text": f'"retry_after": {invalid}'}, refusal)

        def refused(result: Mapping[str, Any], earlier: str | None) -> None:
            if result["code"] != "rejected" or "attempt_end" in result or not fallback_delays:
                return self._report_refused(result)
            if not earlier:
                self.refusal = error_from(result)
            send(fallback_delays.pop(0), earlier or str(self.refusal)[:300])

        send(delay)

    def _report_refused(self, result: Mapping[str, Any]) -> None:
        if self._task._reported:
            self.refusal = None
            self._finish(self._task._reported)
        elif result.get("attempt_end") in ("done", "failed", "throttled"):
            self._finish(result["attempt_end"])
        elif "attempt_end" in result:
            self._release(result["attempt_end"])
        elif result["code"] == "denied":
            self.refusal, self.denied = error_from(result), True
            self._release("unknown")
        else:
            self._release("lost")

    def _report(self, op: str, outcome: str, refused: Callable[[Mapping[str, Any]], None],
                **arguments: Any) -> None:
        def answered(result: Mapping[str, Any]) -> None:
            if result.get("ok") is False:
                refused(result)
            else:
                self._finish(outcome)

        self._send(op, dict(arguments, task_id=self._task.id, final=True), answered)

    def _release(self, outcome: str) -> None:
        """Also frees the group place of a cancelled task."""
        waits = self._session.connected
        unconfirmed = "unknown" if outcome == "given back" else outcome

        def answered(result: Mapping[str, Any]) -> None:
            if waits:
                self._finish(outcome if result["code"] == "committed" else unconfirmed)

        self._send("claim_release", {"pattern": self._task.pattern}, answered)
        if not waits:
            self._finish(unconfirmed)

    def _send(self, op: str, arguments: dict[str, Any],
              answered: Callable[[Mapping[str, Any]], None]) -> None:
        defers = self._defers and op == "task_done"
        call = make_call(op, dict(arguments, token=self._task.token), copy=defers)
        if defers:
            return self._session.deferred.add([call], lambda results: answered(results[0]))
        try:
            ticket = self._session.submit([call], lambda results: answered(results[0]))
        except Unavailable as error:
            answered(failure_of(error))
        else:
            self._session.expedite(ticket)

    def _finish(self, outcome: str) -> None:
        self._task._stop_listening()
        self._task._fence.applies = outcome != "done"
        self.changed_at = time.monotonic()
        self.outcome = outcome
        self._on_outcome()


def _masked(text: str) -> str:
    """The library masks too, but would not recognize a secret that was cut short here."""
    return _native.mask_secrets(text.encode(errors="surrogatepass")).decode(errors="surrogatepass")


def _describe(error: BaseException) -> str:
    try:
        return _masked(repr(error))[:_STORED_LENGTH]
    except Exception:
        return type(error).__name__


def _traceback(error: BaseException) -> str | None:
    try:
        return _masked("".join(traceback.format_exception(error)))[-_STORED_LENGTH:]
    except Exception:
        return None
