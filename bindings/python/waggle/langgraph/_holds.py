"""Claims on threads, and the runs that write under them. A context variable brings the fencing
token to a run, and the run's config to its writes.

A client holds the claims, because an agent would give them up during an outage longer than their
ttl.
"""

import asyncio
import contextlib
import inspect
import json
import logging
import os
import threading
import time
import weakref
from collections.abc import AsyncIterator, Iterator, Mapping
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from types import FrameType
from typing import Any, TypeAlias, TypeVar, cast

from .._extension import _native
from ..errors import Conflict, Denied, NotFound, Rejected, Timeout, WaggleError
from ..values import Duration, Reply, checked, make_call, seconds, to_json
from ._connection import Connection
from ._journal import Journal
from ._loops import Loops

log = logging.getLogger("waggle")

_RETRY_SECONDS = 0.1
_POLL_SECONDS = 0.001
_QUIET_POLLS = 50  # far more turns of the scheduler than lie between two saves of a backlog
# LangGraph keeps such names out of a checkpoint's metadata, and out of the configs that it streams.
_TOKEN_KEY = "__pregel_waggle_token"
_RUN_KEY = "__pregel_waggle_run"
_RUN_MARK = "__pregel_runtime"  # only a run's private copy of a config has it

ConfigT = TypeVar("ConfigT", bound=Mapping[str, Any])
Scope: TypeAlias = tuple[str, str, str]  # coordinator, swarm and key

_holds: ContextVar[Mapping[Scope, "HeldThread"]] = ContextVar("waggle_threads", default={})


def _callers() -> Iterator[FrameType]:
    """The application's frames on this thread's stack, innermost first."""
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        if frame.f_globals.get("__name__", "").partition(".")[0] not in ("waggle", "contextlib"):
            yield frame


class HeldThread:
    """A claim on a thread. A thread of this process takes, renews and releases it.

    `token` is its fencing token, and `lost` becomes true if it ends early. A run that is given
    `config` has the token even if it starts outside the block's context, until the block ends.
    """

    def __init__(self, connection: Connection, scope: Scope, config: Mapping[str, Any]) -> None:
        self.token = 0
        self.lost = False
        self.config: Any = {**config, "configurable": {**config["configurable"]}}
        self._connection = connection
        self._scope = scope
        self._process = os.getpid()
        self._frame: FrameType | None = None  # that of the `with` statement
        self._outer: HeldThread | None = None  # the block in whose context this one waits
        self._waiting: _native.Client | None = None
        self._ended = threading.Event()
        self._granted: Future[None] = Future()
        self._released: Future[None] = Future()
        self._ttl = 0.0
        self._runs: weakref.WeakSet[Run] = weakref.WeakSet()  # a finished run drops its config
        self._loops = Loops()
        self._saves: dict[object, bool] = {}  # in progress; True if it needs the event loop
        self._saves_begun = 0
        self._failures: dict[str, Exception] = {}  # of the latest run, by namespace

    def _start(self, ttl: Duration, wait: Duration) -> None:
        call = to_json(make_call("claim", {"pattern": self._scope[2], "ttl": ttl, "wait": wait},
                                 ("ttl", "wait")))
        self._ttl = seconds(ttl)
        for future in (self._granted, self._released):
            future.set_running_or_notify_cancel()
        threading.Thread(target=self._run, args=(call, bool(wait)), name="waggle-hold",
                         daemon=True).start()

    def _pauses(self, can_await: bool) -> Iterator[float]:
        """Yields times to sleep until the saves of the block's runs are done.

        A stream delivers a step before it is saved, and LangGraph begins each save only after the
        one before. So a run that still exists counts as done once it has been quiet for a while.
        """
        deadline, quiet, begun = time.monotonic() + self._ttl, 0, self._saves_begun
        while self._process == os.getpid():
            is_queued = not self._saves and self._loops.queued(object if can_await else Future)
            if any(can_await or not needs_loop for needs_loop in self._saves.copy().values()):
                quiet = 0
            elif not self._runs or (quiet >= _QUIET_POLLS and not is_queued):
                return
            if is_queued or begun != self._saves_begun:
                quiet, begun = 0, self._saves_begun
                if time.monotonic() > deadline:
                    self._failures.setdefault("", Timeout(
                        f"a run was still saving '{self._scope[2]}' {self._ttl:g} s after its "
                        "block had ended; let the run finish inside the block"))
                    return
            quiet += 1
            yield _POLL_SECONDS

    def _note_overtaken(self) -> None:
        if self._loops.is_overtaken():
            self._failures.setdefault("", Conflict(
                f"a run of '{self._scope[2]}' started before an earlier stream had saved its "
                "turn; finish or close a stream before the next run"))

    def _note_unsaved(self) -> None:
        if self._loops.is_unsaved() or self._loops.queued(asyncio.Future) > len(self._saves):
            self._failures.setdefault("", Rejected(
                f"a run had not saved '{self._scope[2]}' when its block ended; let the run finish "
                "inside the block, and use ahold() under asyncio"))

    def _check(self) -> None:
        self._released.result()  # the coordinator decides whether the claim has lasted
        for failure in self._failures.copy().values():  # an abandoned stream does not report it
            raise failure
        if self._runs and not self._loops.are_known():
            log.warning("cannot tell whether a run has saved '%s' with this version of LangGraph; "
                        "finish or close each stream inside the block", self._scope[2])

    def _end(self) -> None:
        self._ended.set()
        self._frame = None
        self.config["configurable"].pop(_TOKEN_KEY, None)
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
        self.config["configurable"][_TOKEN_KEY] = (*self._scope, self.token)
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
        except (Conflict, Timeout) as error:
            if self._outer and not self._outer._ended.is_set():
                raise Conflict("this block is inside another that already holds "
                               f"'{self._scope[2]}', and that one did not end in time") from error
            raise
        finally:
            self._waiting = self._outer = None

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


@dataclass(eq=False)
class Run:
    """What the writes of one run of a graph share. So do those of an update.

    Any other call is a run of its own.
    """

    scope: Scope
    token: int | None
    held: HeldThread | None  # None also if the token is from another saver's `config`
    namespace: str | None = None  # None if it is not a graph's run
    is_update: bool = False  # of update_state() or bulk_update_state()
    failure: Exception | None = None
    newest: str = ""  # for a fork, the key of the thread's latest checkpoint when it started
    saved: str = ""  # the id of its latest checkpoint
    early: set[str] = field(default_factory=set)  # later ids, whose pending writes came first
    journal: Journal = field(default_factory=Journal)  # shared with its subgraphs

    def watch_caller(self) -> None:
        if self.held:
            self.held._loops.add_caller()

    def check(self) -> None:
        """LangGraph goes on saving after a failed save, which would leave a gap in the thread."""
        if self.failure:
            raise self.failure

    @contextlib.contextmanager
    def saving(self, needs_loop: bool = False) -> Iterator[None]:
        """The hold does not end before this block does."""
        held, save = self.held, object()
        if held:
            held._saves[save] = needs_loop
            held._saves_begun += 1
        try:
            yield
        except Exception as error:
            self.failure = self.failure or error
            if held and self.namespace is not None:
                held._failures.setdefault(self.namespace, error)
            raise
        finally:
            if held:
                del held._saves[save]


class Holds:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._open: set[HeldThread] = set()

    def close(self) -> None:
        for held in self._open.copy():
            held._end()
            held._released.exception()

    def run_of(self, key: str, config: object = None) -> Run:
        """The run with that config, or else one in the block that this code runs in."""
        given = config.get("configurable", {}) if isinstance(config, Mapping) else {}
        scope, run = self._scope(key), given.get(_RUN_KEY)
        if isinstance(run, Run) and run.scope == scope:
            return run
        held = _holds.get().get(scope)
        *given_scope, token = given.get(_TOKEN_KEY) or [None]
        if tuple(given_scope) == scope and not (held and held.token == token):
            return Run(scope, token, next((one for one in self._open.copy()
                                           if one.token == token), None))
        if held and not held._ended.is_set():
            return Run(scope, held.token, held)
        return Run(scope, None, None)

    def with_update(self, key: str, config: ConfigT) -> ConfigT:
        """Adds the Run that the calling update's steps share. Only the stack shows an update."""
        given = config["configurable"]
        if _RUN_MARK in given or _RUN_KEY in given:
            return config
        for frame in _callers():
            if frame.f_code.co_name in ("bulk_update_state", "abulk_update_state"):
                new = replace(self.run_of(key, config), is_update=True)
                run = frame.f_locals.setdefault(_RUN_KEY, new)
                return cast(ConfigT, {**config, "configurable": {**given, _RUN_KEY: run}})
        return config

    def bind_run(self, key: str, config: Mapping[str, Any]) -> None:
        """Puts a new Run into the config of a run that is starting. A subgraph keeps the token.

        A run first reads its checkpoint in the caller's context, and derives the config of all its
        writes from the one that it passes. It makes some of those writes outside that context.
        """
        given = config["configurable"]
        if _RUN_MARK not in given:
            return
        outer = self.run_of(key, config)
        journal = outer.journal if given.get("checkpoint_ns") else Journal()
        if not outer.token:  # a node may hold the thread for a subgraph
            outer = self.run_of(key)
        namespace = given.get("checkpoint_ns") or ""
        given[_RUN_KEY] = run = Run(outer.scope, outer.token, outer.held, namespace,
                                    journal=journal)
        if run.held:
            run.held._runs.add(run)
            run.watch_caller()
            for failed in [*run.held._failures]:
                if failed.startswith(namespace):
                    run.held._failures.pop(failed, None)

    @contextlib.contextmanager
    def hold(self, key: str, config: Mapping[str, Any], ttl: Duration, wait: Duration
             ) -> Iterator[HeldThread]:
        held = self._request(key, config, ttl, wait)
        try:
            held._granted.result()
            with self._fenced(held):
                yield held
        finally:
            try:
                for pause in held._pauses(can_await=False):
                    time.sleep(pause)
                held._note_overtaken()
                held._loops.close()
                held._note_unsaved()
            finally:
                self._end(held)
            held._released.exception()
        held._check()

    @contextlib.asynccontextmanager
    async def ahold(self, key: str, config: Mapping[str, Any], ttl: Duration, wait: Duration
                    ) -> AsyncIterator[HeldThread]:
        async def finish_saves() -> None:
            for pause in held._pauses(can_await=True):
                await asyncio.sleep(pause)
            held._note_overtaken()
            await held._loops.aclose()
            held._note_unsaved()

        held = self._request(key, config, ttl, wait)
        try:
            await asyncio.wrap_future(held._granted)
            with self._fenced(held):
                yield held
        finally:
            try:
                loop = asyncio.get_running_loop()
            except RuntimeError:  # the garbage collector ends the task of a closed loop
                self._end(held)
                raise
            # A server cancels the block, and may do so repeatedly, when its client disconnects.
            finishing = loop.create_task(finish_saves())
            finishing.add_done_callback(lambda _: self._end(held))
            await asyncio.shield(finishing)
            with contextlib.suppress(WaggleError):
                await asyncio.wrap_future(held._released)
        held._check()

    def _request(self, key: str, config: Mapping[str, Any], ttl: Duration, wait: Duration
                 ) -> HeldThread:
        if wait is None or ttl is None:
            raise Rejected("wait and ttl take a duration, such as 30 or '24h', and not None")
        held = HeldThread(self._connection, self._scope(key), config)
        # The context also reaches the tasks that a block starts, and the reader of a generator.
        outer = self.run_of(key).held
        if outer and (not wait or outer._frame in list(_callers())):
            raise Conflict(f"this block is inside another that already holds '{key}'")
        held._frame, held._outer = next(_callers(), None), outer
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
        return self._connection.options["endpoint"], self._connection.options["swarm"], key
