"""Numbers the threads and asyncio tasks that share an agent, for their claims and conditions."""

import functools
import itertools
import sys
import threading
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, ParamSpec, TypeVar

from .values import Call

CLAIM_REQUESTS = ("claim", "task_claim", "presence_claim")
P = ParamSpec("P")
T = TypeVar("T")
_numbers = itertools.count(1)  # unlike an id(), none is reused
_tasks: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()


class _Thread(threading.local):
    number = 0


_thread = _Thread()


def with_caller(call: Call) -> Call:
    """Adds the current task or thread to a claim request that names no caller."""
    if call.get("op") not in CLAIM_REQUESTS or "caller" in call:
        return call
    return {**call, "caller": f"~caller-{current_caller()}"}


def for_caller(function: Callable[P, Coroutine[Any, Any, T]]
               ) -> Callable[P, Coroutine[Any, Any, T]]:
    """Keeps the caller of a coroutine that gather() or wait_for() runs as a task of its own."""
    async def run(caller: int, /, *arguments: P.args, **options: P.kwargs) -> T:
        task = sys.modules["asyncio"].current_task()
        if task in _tasks:
            return await function(*arguments, **options)
        _tasks[task] = caller
        try:
            return await function(*arguments, **options)
        finally:
            del _tasks[task]

    @functools.wraps(function)
    def call(*arguments: P.args, **options: P.kwargs) -> Coroutine[Any, Any, T]:
        return run(current_caller(), *arguments, **options)

    return call


def forget_thread() -> None:
    """Makes the current thread a new caller."""
    _thread.number = 0


def new_caller() -> str:
    return f"~caller-{next(_numbers)}"


def current_caller() -> int:
    # Every read asks, and current_task() raises an exception outside an event loop.
    running_loop = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    if running_loop and running_loop() and (task := sys.modules["asyncio"].current_task()):
        return _tasks.get(task) or _tasks.setdefault(task, next(_numbers))
    if not _thread.number:
        _thread.number = next(_numbers)
    return _thread.number
