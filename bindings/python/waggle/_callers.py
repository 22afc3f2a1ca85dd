"""Numbers the threads and asyncio tasks that share an agent, for their claims and conditions."""

import itertools
import sys
import threading
import weakref

from .values import Call

_numbers = itertools.count(1)  # unlike an id(), none is reused
_tasks: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()


class _Thread(threading.local):
    number = 0


_thread = _Thread()


def with_caller(call: Call) -> Call:
    """Adds the current task or thread to a claim request that names no caller."""
    if call.get("op") not in ("claim", "task_claim", "presence_claim") or "caller" in call:
        return call
    return {**call, "caller": f"~caller-{current_caller()}"}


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
