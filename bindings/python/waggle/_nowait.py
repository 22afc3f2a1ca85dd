"""Calls that return a future instead of waiting."""

import weakref
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from ._session import Results, Session, log
from .errors import error_from
from .operations import Operations
from .values import Reply, make_call


class _LoggingFuture(Future[Reply]):
    """Reports a failure that nobody has retrieved when it is collected or the program exits."""

    _cancel_report: Callable[[], object] | None = None

    def fail(self, error: Exception, report: Callable[[], None]) -> None:
        self._cancel_report = weakref.finalize(self, report).detach
        self.set_exception(error)

    def result(self, timeout: float | None = None) -> Reply:
        self.exception(timeout)
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        error = super().exception(timeout)
        if self._cancel_report:
            self._cancel_report()
        return error


class NoWait(Operations[Future[Reply]]):
    def __init__(self, session: Session) -> None:
        self._session = session

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> Future[Reply]:
        future = _LoggingFuture()
        future.set_running_or_notify_cancel()
        key = arguments.get("key")

        def resolve(results: Results) -> None:
            result = results[0]
            try:
                if result.get("ok") is not False:
                    future.set_result(Reply(result))
                elif "kept" in result:  # unanswered at the close, which reports the lost ones
                    future.set_exception(error_from(result))
                else:
                    future.fail(error_from(result), self._reporter(op, key, result))
            except BaseException:  # Future catches only Exception
                log.exception("a future's callback failed")

        self._session.submit([make_call(op, arguments, durations)], resolve)
        return future

    def _reporter(self, op: str, key: str | None, result: dict[str, Any]) -> Callable[[], None]:
        return lambda: self._session.log_failure(f"nowait.{op}", result, key)
