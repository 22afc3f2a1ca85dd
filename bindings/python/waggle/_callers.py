"""Names the threads and asyncio tasks that share an agent, so that they exclude each other."""

import itertools
import sys
import threading
import weakref

from .values import Call

_numbers = itertools.count(1)
_tasks: weakref.WeakKeyDictionary[object, str] = weakref.WeakKeyDictionary()
_thread = threading.local()


def with_caller(call: Call) -> Call:
    """Adds the current task or thread to a claim request that names no caller."""
    if call.get("op") not in ("claim", "task_claim", "presence_claim") or "caller" in call:
        return call
    return {**call, "caller": _current_caller()}


def forget_thread() -> None:
    """Makes the current thread a new caller."""
    vars(_thread).pop("name", None)


def new_caller() -> str:
    return f"~caller-{next(_numbers)}"  # unlike an id(), this is never reused


def _current_caller() -> str:
    try:
        task = sys.modules["asyncio"].current_task()
    except (KeyError, AttributeError, RuntimeError):  # no event loop runs in this thread
        task = None
    name = new_caller()
    if task is not None:
        return _tasks.setdefault(task, name)
    return str(vars(_thread).setdefault("name", name))
