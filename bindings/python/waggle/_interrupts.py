"""Tells workers about SIGINT and SIGTERM, and keeps the program's own handlers working."""

import contextlib
import dataclasses
import os
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any


@dataclasses.dataclass(eq=False)
class _Listener:
    callback: Callable[[], None]
    defers_exit: bool
    deferred: BaseException | None = None


_listeners: list[_Listener] = []
_replaced: dict[int, Any] = {}  # the program's handlers, by signal


@contextlib.contextmanager
def on_interrupt(callback: Callable[[], None], *, defers_exit: bool = False) -> Iterator[None]:
    """Calls back from the signal handler. Does nothing outside the main thread.

    With `defers_exit`, the first signal that would end the program does so after the block.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    listener = _Listener(callback, defers_exit)
    _listeners.append(listener)
    for number in (signal.SIGINT, signal.SIGTERM):
        handler = signal.getsignal(number)
        if number not in _replaced and (
                callable(handler) or (defers_exit and handler is signal.SIG_DFL)):
            _replaced[number] = handler
            signal.signal(number, _handle)
    try:
        yield
    finally:
        with contextlib.suppress(ValueError):  # in a forked child
            _listeners.remove(listener)
        if not _listeners:
            _restore()
    if listener.deferred:
        raise listener.deferred


def _handle(number: int, frame: FrameType | None) -> None:
    handler = _replaced.get(number, signal.SIG_DFL)
    for listener in _listeners.copy():
        listener.callback()
    if handler not in (signal.SIG_DFL, signal.default_int_handler):
        handler(number, frame)
        return
    ending = KeyboardInterrupt() if number == signal.SIGINT else SystemExit(128 + number)
    deferring = [one for one in _listeners if one.defers_exit and not one.deferred]
    if not deferring:
        raise ending
    for listener in deferring:
        listener.deferred = ending


def _restore() -> None:
    _listeners.clear()
    while _replaced:
        number, handler = _replaced.popitem()
        if signal.getsignal(number) is _handle:
            signal.signal(number, handler)


os.register_at_fork(after_in_child=_restore)
