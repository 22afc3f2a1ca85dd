"""Calls that return a future instead of waiting."""

from collections.abc import Callable
from functools import partial
from typing import Any

from . import _follow_ups, _native
from ._returns import ReplyFuture
from ._session import Results, Session, log
from ._transfers import FileOperations
from .errors import error_from
from .values import Reply, make_call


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
