"""Keeps open agents and coordinators alive, closes them at exit, and disowns them after fork()."""

import atexit
import contextlib
import functools
import multiprocessing.util
import os
from typing import Protocol

FORKED = "this object was inherited through fork(); open a new one in the child"


class Resource(Protocol):
    def close(self) -> None:
        """Stops the resource's threads."""

    def after_fork(self) -> None:
        """Marks it unusable, without taking any lock."""


_open: dict[int, Resource] = {}


def register(resource: Resource) -> None:
    _open[id(resource)] = resource
    if multiprocessing.parent_process():
        _close_when_worker_exits(os.getpid())


def unregister(resource: Resource) -> None:
    _open.pop(id(resource), None)


def _close_all() -> None:
    # Newest first, so that agents leave before their coordinator stops.
    with contextlib.ExitStack() as stack:
        for resource in list(_open.values()):
            stack.callback(resource.close)


@functools.cache
def _close_when_worker_exits(pid: int) -> None:
    # A forked multiprocessing worker skips atexit.
    multiprocessing.util.Finalize(None, _close_all, exitpriority=0)


def _disown_all() -> None:
    while _open:
        _open.popitem()[1].after_fork()


atexit.register(_close_all)
os.register_at_fork(after_in_child=_disown_all)
