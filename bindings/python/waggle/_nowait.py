"""Calls that return a future instead of waiting."""

import asyncio
import contextlib
from collections.abc import Callable, Generator
from concurrent.futures import Future
from functools import partial
from typing import Any, TypeVar

from . import _follow_ups, _native
from ._lifetime import report_later
from ._session import Results, Session, log
from ._transfers import FileOperations
from .errors import WaggleError, error_from
from .values import Reply, make_call

T = TypeVar("T")


class ReplyFuture(Future[T]):
    """The result of a `nowait` call. It can also be awaited.

    Reports a failure that nobody has retrieved when it is collected or the program exits.
    """

    _unretrieved: WaggleError | None = None
    _cancel_report: Callable[[], object] | None = None

    def __init__(self, before_await: Callable[[], object] | None) -> None:
        super().__init__()
        self._before_await = before_await

    def __await__(self) -> Generator[Any, None, T]:
        # asyncio.wrap_future() would retrieve the failure even after a cancellation.
        if not self.done():
            if self._before_await:
                self._before_await()
            loop, finished = asyncio.get_running_loop(), asyncio.Event()

            def wake(_: object) -> None:
                with contextlib.suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(finished.set)

            self.add_done_callback(wake)
            yield from finished.wait().__await__()
        return self.result()

    def fail(self, error: WaggleError, report: Callable[[], None]) -> None:
        self._cancel_report = report_later(self, report)
        self._unretrieved = error
        self.set_exception(error)

    def result(self, timeout: float | None = None) -> T:
        self.exception(timeout)
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        error = super().exception(timeout)
        if self._cancel_report:
            self._cancel_report()
            self._unretrieved = None
        return error


class NoWait(FileOperations[ReplyFuture[Reply]]):
    def __init__(self, session: Session, before_await: Callable[[], object] | None = None) -> None:
        self._session = session
        self._before_await = before_await

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> ReplyFuture[Reply]:
        future: ReplyFuture[Reply] = ReplyFuture(self._before_await)
        future.set_running_or_notify_cancel()
        key = arguments.get("key")

        def resolve(results: Results) -> None:
            result = results[0]
            try:
                if result.get("ok") is not False:
                    future.set_result(Reply(result))
                elif "kept" in result:  # unanswered at the close, which reports the lost ones
                    if not result["kept"]:
                        self._session.unstored = error_from(result)
                    future.set_exception(error_from(result))
                else:
                    is_work = _native.is_lasting_work(op)
                    if is_work and "seq" not in result:
                        self._session.unstored = self._session.unstored or error_from(result)
                    future.fail(error_from(result), partial(
                        self._session.log_failure, f"nowait.{op}", result, key, is_work))
            except BaseException:  # Future catches only Exception
                log.exception("a future's callback failed")

        ticket = self._session.submit([make_call(op, arguments, durations)], resolve)
        if op in ("task_add", "task_spawn") and (follow_ups := _follow_ups.current.get()):
            follow_ups.add(future, op == "task_spawn")
            self._session.expedite(ticket)
        return future
