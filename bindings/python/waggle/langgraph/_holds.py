"""Claims on threads. A context variable brings the fencing token to a run, and the run's config
to its writes.

A client holds them, because an agent would give them up during an outage longer than their ttl.
"""

import asyncio
import contextlib
import json
import os
import threading
from collections.abc import AsyncIterator, Iterator, Mapping
from concurrent.futures import Future
from contextvars import ContextVar
from typing import Any, TypeAlias

from .._extension import _native
from ..errors import Conflict, Denied, NotFound, Rejected, WaggleError
from ..values import Duration, Reply, checked, make_call, to_json
from ._connection import Connection

_RETRY_SECONDS = 0.1
_CONFIG_KEY = "__waggle_hold"  # LangGraph keeps such names out of a checkpoint's metadata
_RUN_MARK = "__pregel_runtime"  # only a run's private copy of a config has it

Scope: TypeAlias = tuple[str, str, str]  # coordinator, swarm and key

_holds: ContextVar[Mapping[Scope, "HeldThread"]] = ContextVar("waggle_threads", default={})


class HeldThread:
    """A claim on a thread. A thread of this process takes, renews and releases it.

    `token` is its fencing token, and `lost` becomes true if it ends early. A run that is given
    `config` has the token even if it starts outside the block's context.
    """

    def __init__(self, connection: Connection, scope: Scope, config: Mapping[str, Any]) -> None:
        self.token = 0
        self.lost = False
        self.config: Any = {**config, "configurable": {**config["configurable"]}}
        self._connection = connection
        self._scope = scope
        self._process = os.getpid()
        self._waiting: _native.Client | None = None
        self._ended = threading.Event()
        self._granted: Future[None] = Future()
        self._released: Future[None] = Future()

    def _start(self, ttl: Duration, wait: Duration) -> None:
        call = to_json(make_call("claim", {"pattern": self._scope[2], "ttl": ttl, "wait": wait},
                                 ("ttl", "wait")))
        for future in (self._granted, self._released):
            future.set_running_or_notify_cancel()
        threading.Thread(target=self._run, args=(call, bool(wait)), name="waggle-hold",
                         daemon=True).start()

    def _end(self) -> None:
        self._ended.set()
        if self._process != os.getpid():  # the claim stays with the parent
            self._released = Future()
            self._released.set_result(None)
        elif waiting := self._waiting:
            waiting.stop()

    def _run(self, call: str, waits: bool) -> None:
        try:
            grant = self._take(call)
        except BaseException as error:
            self._released.set_result(None)
            return self._granted.set_exception(error)
        self.token = grant["token"]
        self.config["configurable"][_CONFIG_KEY] = (*self._scope, self.token)
        self._granted.set_result(None)
        interval = grant["ttl_ms"] / 3000
        # A grant from the queue lasts only seconds until its first renewal.
        self._renew_until_ended(0 if waits else interval, interval)
        try:
            self._connection.claim_release(self._scope[2], token=self.token)
        except BaseException as error:
            return self._released.set_exception(error)
        self._released.set_result(None)

    def _take(self, call: str) -> Reply:
        # A client that has been granted the claim would get the same grant again.
        self._waiting = client = self._connection.new_client()
        try:
            if self._ended.is_set():
                client.stop()
            return checked(json.loads(client.run(call)))
        finally:
            self._waiting = None

    def _renew_until_ended(self, pause: float, interval: float) -> None:
        while not self._ended.wait(pause):
            try:
                self._connection.claim_renew(self._scope[2], token=self.token)
                pause = interval
            except (Denied, NotFound):
                self.lost = True
                self._ended.wait()
            except WaggleError:
                pause = _RETRY_SECONDS


class Holds:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._open: set[HeldThread] = set()

    def close(self) -> None:
        for held in self._open.copy():
            held._end()
            held._released.exception()

    def token(self, key: str, config: object = None) -> int | None:
        """The token of the run with that config, or else of the block that this code runs in."""
        given = config.get("configurable", {}) if isinstance(config, Mapping) else {}
        *scope, token = given.get(_CONFIG_KEY) or [None]
        if tuple(scope) == self._scope(key):
            return int(token or 0)
        held = _holds.get().get(self._scope(key))
        return held.token if held and not held._ended.is_set() else None

    def bind_run(self, key: str, config: Mapping[str, Any]) -> None:
        """Puts the block's token into the config of a run that is starting.

        A run first reads its checkpoint in the caller's context, and derives the config of all its
        writes from the one that it passes. It makes some of those writes outside that context.
        """
        given = config["configurable"]
        if _RUN_MARK in given and (token := self.token(key, config)):
            given[_CONFIG_KEY] = (*self._scope(key), token)

    @contextlib.contextmanager
    def hold(self, key: str, config: Mapping[str, Any], ttl: Duration, wait: Duration
             ) -> Iterator[HeldThread]:
        held = self._request(key, config, ttl, wait)
        try:
            held._granted.result()
            with self._fenced(held):
                yield held
        finally:
            self._end(held)
            held._released.exception()
        held._released.result()  # the coordinator decides whether the claim has lasted

    @contextlib.asynccontextmanager
    async def ahold(self, key: str, config: Mapping[str, Any], ttl: Duration, wait: Duration
                    ) -> AsyncIterator[HeldThread]:
        held = self._request(key, config, ttl, wait)
        try:
            await asyncio.wrap_future(held._granted)
            with self._fenced(held):
                yield held
        finally:
            self._end(held)
            with contextlib.suppress(WaggleError):
                await asyncio.wrap_future(held._released)
        held._released.result()

    def _request(self, key: str, config: Mapping[str, Any], ttl: Duration, wait: Duration
                 ) -> HeldThread:
        if self.token(key):
            raise Conflict(f"this block is inside another that already holds '{key}'")
        if wait is None or ttl is None:
            raise Rejected("wait and ttl take a duration, such as 30 or '24h', and not None")
        held = HeldThread(self._connection, self._scope(key), config)
        held._start(ttl, wait)
        self._open.add(held)
        return held

    def _end(self, held: HeldThread) -> None:
        self._open.discard(held)
        held._end()

    @contextlib.contextmanager
    def _fenced(self, held: HeldThread) -> Iterator[None]:
        _holds.set({**_holds.get(), held._scope: held})
        try:
            yield
        finally:  # reset() would fail if a framework ends the block in another context
            _holds.set({scope: one for scope, one in _holds.get().items() if one is not held})

    def _scope(self, key: str) -> Scope:
        return self._connection.options["coordinator"], self._connection.options["swarm"], key
