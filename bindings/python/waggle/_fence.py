"""Makes the writes of a task's work part of its attempt, which the coordinator checks."""

import contextlib
import contextvars
import functools
import os
import threading
from collections.abc import Callable, Iterator
from typing import Any

_ENV_POSITION = 11  # among the arguments of Popen.__init__()


class Fence:
    def __init__(self, swarm: str | None, attempt: str) -> None:
        """Without a swarm, it lifts the fences of all swarms."""
        self.swarm = swarm
        self.attempt = attempt
        # A thread or an asyncio task can outlive the work that started it. Once the task is done,
        # no attempt can follow.
        self.applies = True

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        outer = _fences.get()
        _fences.set((self, *outer))
        try:
            yield
        finally:
            _fences.set(outer)


_fences = contextvars.ContextVar[tuple[Fence, ...]]("fences", default=())  # the innermost first


def _call_with(fences: tuple[Fence, ...], function: Callable[..., Any], /, *args: Any,
               **kwargs: Any) -> Any:
    outer = _fences.set(fences)
    try:
        return function(*args, **kwargs)
    finally:
        _fences.reset(outer)


@functools.cache
def follow_work() -> None:
    """From now on, threads, the jobs of thread pools and subprocesses inherit the fences.

    Python does not pass on context variables there, so this wraps three methods.
    """
    import subprocess  # slow to load, and only a worker gets here
    from concurrent.futures import ThreadPoolExecutor

    start, submit = threading.Thread.start, ThreadPoolExecutor.submit
    open_process = subprocess.Popen.__init__

    @functools.wraps(start)
    def start_fenced(thread: Any) -> None:
        if (fences := _fences.get()) and not thread.name.startswith("waggle-"):
            thread.run = functools.partial(_call_with, fences, thread.run)
        start(thread)

    @functools.wraps(submit)
    def submit_fenced(pool: Any, /, *args: Any, **kwargs: Any) -> Any:
        if not (fences := _fences.get()):
            return submit(pool, *args, **kwargs)
        # The pool may start a thread, which will also run the jobs of others.
        return _call_with((), submit, pool, _call_with, fences, *args, **kwargs)

    @functools.wraps(open_process)
    def open_fenced(*args: Any, **kwargs: Any) -> None:
        if (attempt := current_attempt()) is not None and len(args) <= _ENV_POSITION:
            given = kwargs.get("env")
            kwargs["env"] = {**(os.environ if given is None else given),
                             "WAGGLE_TASK_FENCE": attempt}
        open_process(*args, **kwargs)

    setattr(threading.Thread, "start", start_fenced)
    setattr(ThreadPoolExecutor, "submit", submit_fenced)
    setattr(subprocess.Popen, "__init__", open_fenced)


def current_attempt(swarm: str | None = None) -> str | None:
    """That of the innermost task, or of the innermost one in a swarm of that name."""
    for fence in _fences.get():
        if fence.applies and (swarm is None or fence.swarm in (swarm, None)):
            return fence.attempt
    return None


def unfenced() -> contextlib.AbstractContextManager[None]:
    """The writes in this block are not part of a task, so they apply even if that was lost."""
    return Fence(None, "").applied()
