"""Claims on threads, and the runs that write under them. A run has either the fencing token of a
hold, which a context variable brings to it, or a turn. Its config brings the run to its writes.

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
from concurrent.futures import Future, wait as wait_for
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from types import FrameType
from typing import Any, TypeAlias, TypeVar, cast

from langchain_core.runnables import ensure_config

from .._extension import _native
from ..errors import Conflict, Denied, NotFound, Overloaded, Rejected, Timeout, WaggleError
from ..values import Duration, Reply, checked, make_call, seconds, to_json
from ._connection import Connection
from ._journal import Journal
from ._loops import Entering, Loops, Reader

log = logging.getLogger("waggle")

_RETRY_SECONDS = 0.1
_POLL_SECONDS = 0.001
_TURN_TTL = 5  # also how long a grant from the queue lasts until its first renewal
_TURN_WAIT = 10  # it outlasts the turn of a process that was killed
_QUIET_POLLS = 50  # far more turns of the scheduler than lie between two saves of a backlog
# LangGraph keeps such names out of a checkpoint's metadata, and out of the configs that it streams.
_TOKEN_KEY = "__pregel_waggle_token"
_RUN_KEY = "__pregel_waggle_run"
_RUN_MARK = "__pregel_runtime"  # only a run's private copy of a config has it

ConfigT = TypeVar("ConfigT", bound=Mapping[str, Any])
Scope: TypeAlias = tuple[str, str, str]  # coordinator, swarm and key

_holds: ContextVar[Mapping[Scope, "HeldThread"]] = ContextVar("waggle_threads", default={})
_turns: ContextVar[tuple["Turn", ...]] = ContextVar("waggle_turns", default=())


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

    def __init__(self, connection: Connection, scope: Scope, thread: object = None) -> None:
        config = thread if isinstance(thread, Mapping) else {"configurable": {"thread_id": thread}}
        self.token = 0
        self.lost = False
        self.config: Any = {**config, "configurable": {**config["configurable"]}}
        self._connection = connection
        self._scope = scope
        self._process = os.getpid()
        self._frame: FrameType | None = None  # that of the `with` statement
        self._outer: threading.Event | None = None  # the end of the block that this one waits in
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

    def _start(self, ttl: Duration, wait: Duration, unreleased: set["HeldThread"]) -> None:
        call = to_json(make_call("claim", {"pattern": self._scope[2], "ttl": ttl, "wait": wait},
                                 ("ttl", "wait")))
        self._ttl = seconds(ttl)
        for future in (self._granted, self._released):
            future.set_running_or_notify_cancel()
        unreleased.add(self)
        self._released.add_done_callback(lambda _: unreleased.discard(self))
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
            return self._refuse(error)
        self.token = grant["token"]
        self.config["configurable"][_TOKEN_KEY] = (*self._scope, self.token)
        self._granted.set_result(None)
        interval = grant["ttl_ms"] / 3000
        pause = 0 if waits and self._ttl > _TURN_TTL else interval
        while not self._ended.wait(pause):
            try:
                self._renew()
                pause = interval
            except (Denied, NotFound):
                self.lost = True
                self._ended.wait()
            except WaggleError:
                pause = _RETRY_SECONDS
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

    def _refuse(self, error: BaseException) -> None:
        self._granted.set_exception(self._explain(error))

    def _explain(self, error: BaseException) -> BaseException:
        if isinstance(error, (Conflict, Timeout)) and self._outer and not self._outer.is_set():
            return Conflict("this block is inside another that already holds "
                            f"'{self._scope[2]}', and that one did not end in time")
        return error

    def _renew(self) -> None:
        self._connection.claim_renew(self._scope[2], token=self.token)


class _InOwnTurn(Exception):
    """A node has asked for the turn that its run has."""


class Turn(HeldThread):
    """A claim that makes other writers wait for a run, so that none builds on a part of it.

    A run keeps it until it ends, or has been idle for _TURN_TTL. It is on a key that nobody writes,
    so a run that loses its turn fails only if another overtakes it.
    """

    def __init__(self, connection: Connection, scope: Scope, can_await: bool,
                 own: "Turn | None") -> None:
        """`own` is the turn of the run whose node is asking, if any."""
        super().__init__(connection, scope)
        self.reader = Reader(None)  # of the run that keeps it
        self._can_await = can_await
        self._is_in_node = bool(own)
        turns = [one for one in _turns.get() if not one._ended.is_set()]
        streams = [one for one in turns if one._scope == scope and one.reader.is_away()]
        self._blocked = [own] if own else streams  # these runs cannot end while the caller waits
        _turns.set((*turns, self))  # a stream runs in the context of its reader

    def _take(self, call: str) -> Reply:
        while self._blocked:
            earlier = self._blocked.pop()
            for pause in earlier._pauses(self._can_await):
                time.sleep(pause)
            if self._is_in_node:
                raise _InOwnTurn
            earlier._end()
        return super()._take(call)

    def _refuse(self, error: BaseException) -> None:
        if isinstance(error, Conflict):
            error = Conflict(f"another run has not released '{self._scope[2]}', so nothing was "
                             "saved; try again, or use hold() to wait longer", error.reply)
        elif isinstance(error, (Denied, Overloaded, _InOwnTurn)):  # it may write all the same
            return self._granted.set_result(None)
        self._granted.set_exception(error)

    def _renew(self) -> None:
        if self.reader.is_away(_TURN_TTL) and not self._loops.have_tasks():
            self._end()  # an abandoned stream must not keep its thread
        else:
            super()._renew()


@dataclass(eq=False)
class Run:
    """What the writes of one run of a graph share. So do those of an update.

    Any other call is a run of its own.
    """

    scope: Scope
    token: int | None
    held: HeldThread | None  # or its turn; None if the token is from another saver's `config`
    namespace: str | None = None  # None if it is not a graph's run
    is_update: bool = False  # of update_state() or bulk_update_state()
    has_waited: bool = False  # for its turn
    failure: Exception | None = None
    newest: str = ""  # for a fork, the key of the thread's latest checkpoint when it started
    saved: str = ""  # the id of its latest checkpoint
    early: set[str] = field(default_factory=set)  # later ids, whose pending writes came first
    journal: Journal = field(default_factory=Journal)  # shared with its subgraphs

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

    def join_claim(self, entering: Entering) -> None:
        """Lets the claim wait for this run's saves, and forget the failures of the run before."""
        if held := self.held:
            held._runs.add(self)
            held._loops.add(entering)
            for failed in [*held._failures]:
                if failed.startswith(self.namespace or ""):
                    held._failures.pop(failed, None)


def _release(claims: set[HeldThread], timeout: float | None) -> None:
    for held in (claims := claims.copy()):
        held._end()
    wait_for([held._released for held in claims], timeout)


class Holds:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._open: set[HeldThread] = set()  # until they are released
        weakref.finalize(self, _release, self._open, 1)  # also when the interpreter exits

    def close(self) -> None:
        _release(self._open, None)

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

    @contextlib.contextmanager
    def reading(self, key: str, config: Mapping[str, Any], can_await: bool
                ) -> Iterator[Future[None] | None]:
        """Surrounds a read. The first of a run or an update must wait for the future, its turn."""
        entering, given = Entering(), config["configurable"]
        run, namespace = self.run_of(key, config), given.get("checkpoint_ns") or ""
        is_new = _RUN_MARK in given and run.namespace != namespace
        if is_new:  # LangGraph derives the config of each write from this one
            journal = run.journal if namespace else Journal()
            if not run.token and (block := self.run_of(key)).token:  # a node may hold the thread
                run = block
            given[_RUN_KEY] = run = Run(run.scope, run.token, run.held, namespace, journal=journal)
            entering.tag(_RUN_KEY, run)
        is_root = bool(entering.loop) and not namespace
        needs_turn = (is_root or run.is_update) and not run.token and not run.has_waited
        # An update needs its turn only for this read, and forks run side by side.
        keeps_turn = not run.is_update and not given.get("checkpoint_id")
        turn = None
        if needs_turn:
            run.has_waited = True
            turn = self._turn(key, _TURN_WAIT, can_await)
            if keeps_turn:
                run.held, turn.reader = turn, entering.reader
                entering.at_end(turn._ended.set)  # the turn itself may refer to the loop
        if is_new:
            run.join_claim(entering)
        try:
            yield turn._granted if turn else None
        except BaseException:
            keeps_turn = False
            raise
        finally:
            if turn and not keeps_turn:
                turn._end()

    @contextlib.contextmanager
    def hold(self, key: str, thread: object, ttl: Duration, wait: Duration) -> Iterator[HeldThread]:
        held = self._request(key, thread, ttl, wait)
        with self._starting(held, ttl, seconds(wait), can_await=False) as turn:
            turn.result()
        try:
            held._granted.result()
            with self._fenced(held):
                yield held
        finally:
            try:
                for pause in held._pauses(can_await=False):
                    time.sleep(pause)
                held._loops.close()
                held._note_unsaved()
            finally:
                held._end()
            held._released.exception()
        held._check()

    @contextlib.asynccontextmanager
    async def ahold(self, key: str, thread: object, ttl: Duration, wait: Duration
                    ) -> AsyncIterator[HeldThread]:
        async def finish_saves() -> None:
            for pause in held._pauses(can_await=True):
                await asyncio.sleep(pause)
            await held._loops.aclose()
            held._note_unsaved()

        held = self._request(key, thread, ttl, wait)
        with self._starting(held, ttl, seconds(wait), can_await=True) as turn:
            await asyncio.wrap_future(turn)
        try:
            await asyncio.wrap_future(held._granted)
            with self._fenced(held):
                yield held
        finally:
            try:
                loop = asyncio.get_running_loop()
            except RuntimeError:  # the garbage collector ends the task of a closed loop
                held._end()
                raise
            # A server cancels the block, and may do so repeatedly, when its client disconnects.
            finishing = loop.create_task(finish_saves())
            finishing.add_done_callback(lambda _: held._end())
            await asyncio.shield(finishing)
            with contextlib.suppress(WaggleError):
                await asyncio.wrap_future(held._released)
        held._check()

    @contextlib.contextmanager
    def _starting(self, held: HeldThread, ttl: Duration, wait: float, can_await: bool
                  ) -> Iterator[Future[None]]:
        """Claims the thread once the block has waited for the future, a turn.

        The turn lasts until the claim is decided, so that no run starts in between.
        """
        deadline = time.monotonic() + wait
        turn_wait = wait if held._outer else max(wait, _TURN_WAIT)  # a held thread has no other run
        turn = self._turn(held._scope[2], turn_wait, can_await)
        try:
            yield turn._granted
            held._start(ttl, max(deadline - time.monotonic(), 0), self._open)
        except BaseException as error:
            turn._end()
            raise held._explain(error) from None
        held._granted.add_done_callback(lambda _: turn._end())

    def _turn(self, key: str, wait: float, can_await: bool) -> Turn:
        held = self.run_of(key, ensure_config()).held  # inside a node, that is the node's config
        own = held if isinstance(held, Turn) and not held._ended.is_set() else None
        turn = Turn(self._connection, self._scope(key + "/turn"), can_await, own)
        turn._start(_TURN_TTL, wait, self._open)
        return turn

    def _request(self, key: str, thread: object, ttl: Duration, wait: Duration) -> HeldThread:
        if wait is None or ttl is None:
            raise Rejected("wait and ttl take a duration, such as 30 or '24h', and not None")
        if seconds(wait) < 0:
            raise Rejected(f"wait must not be negative; got {wait!r}")
        held = HeldThread(self._connection, self._scope(key), thread)
        # The context also reaches the tasks that a block starts, and the reader of a generator.
        outer = self.run_of(key).held
        if outer and (not wait or outer._frame in list(_callers())):
            raise Conflict(f"this block is inside another that already holds '{key}'")
        held._frame, held._outer = next(_callers(), None), outer._ended if outer else None
        return held

    @contextlib.contextmanager
    def _fenced(self, held: HeldThread) -> Iterator[None]:
        _holds.set({**_holds.get(), held._scope: held})
        try:
            yield
        finally:  # reset() would fail if a framework ends the block in another context
            _holds.set({scope: one for scope, one in _holds.get().items() if one is not held})

    def _scope(self, key: str) -> Scope:
        return self._connection.options["endpoint"], self._connection.options["swarm"], key
