"""Keeps open agents and coordinators alive, closes them at exit, and disowns them after fork()."""

import atexit
import contextlib
import functools
import logging
import os
import sys
import weakref
from collections.abc import Callable
from typing import Protocol

from . import _native

FORKED = "this object was inherited through fork(); open a new one in the child"


class Resource(Protocol):
    def close(self) -> None:
        """Stops the resource's threads."""

    def after_fork(self) -> None:
        """Marks it unusable, without taking any lock."""


_open: dict[int, Resource] = {}
_reports: dict[object, Callable[[], None]] = {}
_exiting = False
# By agent: its first loss of a write or an offer that no exception has reported.
losses: dict[object, str] = {}


def register(resource: Resource) -> None:
    _open[id(resource)] = resource
    if (process := sys.modules.get("multiprocessing.process")) and process.parent_process():
        _close_when_worker_exits(os.getpid())


def unregister(resource: Resource) -> None:
    _open.pop(id(resource), None)


def report_later(owner: object, report: Callable[[], None]) -> Callable[[], object]:
    """Calls `report` when `owner` is collected or the program exits, unless the result is called.

    weakref.finalize alone stops working at its own exit handler, which may run before agents close.
    """
    key = object()
    _reports[key] = report
    weakref.finalize(owner, _report, key)
    if _exiting:
        _report(key)
    return lambda: _reports.pop(key, None)


def _report(key: object) -> None:
    if report := _reports.pop(key, None):
        report()


def _close_all() -> None:
    global _exiting
    _exiting = True
    # Newest first, so that agents leave before their coordinator stops.
    with contextlib.ExitStack() as stack:
        for resource in list(_open.values()):
            stack.callback(resource.close)
        for key in _reports.copy():
            _report(key)
    if losses:
        logging.getLogger("waggle").error("exiting with lost work: %s", next(iter(losses.values())))
        _native.fail_at_exit()


def _fail_worker() -> None:
    if losses and not sys.exception():
        with contextlib.suppress(Exception):
            sys.stdout.flush()
        os._exit(6)


@functools.cache
def _close_when_worker_exits(pid: int) -> None:
    import multiprocessing.util  # slow to load, and only its workers get here

    # A forked multiprocessing worker skips atexit.
    multiprocessing.util.Finalize(None, _close_all, exitpriority=0)
    multiprocessing.util.Finalize(None, _fail_worker, exitpriority=-1000)


def _disown_all() -> None:
    losses.clear()
    while _open:
        _open.popitem()[1].after_fork()


atexit.register(_close_all)
os.register_at_fork(after_in_child=_disown_all)
