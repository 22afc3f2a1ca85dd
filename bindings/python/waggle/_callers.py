"""Names the threads and asyncio tasks that share an agent, so that they exclude each other."""

import asyncio
import itertools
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


def _current_caller() -> str:
    try:
        task = asyncio.current_task()
    except RuntimeError:  # no event loop runs in this thread
        task = None
    name = f"~caller-{next(_numbers)}"  # unlike an id(), this is never reused
    if task is not None:
        return _tasks.setdefault(task, name)
    return str(vars(_thread).setdefault("name", name))
