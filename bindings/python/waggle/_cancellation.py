"""Cancels asyncio work whose task has to stop."""

import asyncio
import contextlib
from collections.abc import Iterator

from .claims import Task


@contextlib.contextmanager
def cancelled_on_stop(task: Task) -> Iterator[None]:
    """As asyncio.timeout() does, cancels the block and then raises TaskStopped in its place."""
    loop, runner = asyncio.get_running_loop(), asyncio.current_task()
    assert runner is not None
    earlier_requests, cancel_runner = runner.cancelling(), runner.cancel
    inside, requested = True, False

    def cancel() -> None:
        nonlocal requested
        if inside and not requested:
            requested = cancel_runner()

    def on_stop() -> None:
        if not loop.is_closed():
            loop.call_soon_threadsafe(cancel)

    task._on_stop = on_stop
    if task.stop_reason:
        on_stop()
    try:
        yield
    except asyncio.CancelledError:
        if requested and runner.cancelling() <= earlier_requests + 1:
            task.check()
        raise
    finally:
        inside = False
        if requested:
            runner.uncancel()
