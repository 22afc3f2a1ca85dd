"""Routes a native agent's results and events. A thread or an event loop calls pump()."""

import collections
import contextvars
import itertools
import json
import logging
import re
import select
import threading
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Protocol, TypeAlias

from . import _lifetime, _native
from ._callers import current_caller, with_caller
from ._fence import Fence, current_attempt
from ._simulation import SimulationThread
from ._transfers import has_source, stored, with_sources, without_sources
from ._update import ExactRead, parse_exactly
from ._uploads import Uploads
from .errors import Overloaded, Unavailable, WaggleError, WorkLost, error_from
from .realtime import Simulation
from .values import Call, Reply, copied, to_json

# One for each call, except that a range of writes has only its first; see each_reply().
Results: TypeAlias = list[dict[str, Any]]
Submit: TypeAlias = Callable[[list[Call], Callable[[Results], object]], int]
_Origin: TypeAlias = tuple[bool, int]  # whether a handler makes the calls, and their caller
DRAIN_SECONDS = 5.0
_OWN_REPORTS = {"task_done": "done", "task_fail": "failed", "claim_release": "given back",
                "claim_handover": "given back"}
_REFUSALS = ("rejected", "denied", "conflict", "overloaded", "unsupported")
_INVALID_OFFER = re.compile("state-request handler (was left out|failed: offer)")
log = logging.getLogger("waggle")
# True within on_state_request, whose calls must not wait for the round.
in_handler = contextvars.ContextVar("in_handler", default=False)


def each_reply(results: Results) -> list[Reply]:
    """Expands the ranges of native/batch_results.h, so that each call has a reply."""
    replies = []
    for result in results:
        replies.append(first := Reply(result))
        for step in range(1, first.pop("~followers", 0) + 1):
            replies.append(Reply(first, seq=first["seq"] + step, revision=first["revision"] + step))
    return replies


def failure_of(error: WaggleError) -> dict[str, Any]:
    return {"ok": False, "code": error.code, "text": str(error)}


class Listener(Protocol):
    wants_changes: bool

    def on_event(self, event: Reply) -> None:
        """Must not block."""

    def close(self, error: WaggleError | None = None) -> None:
        """The agent has stopped."""


_CallGroup = tuple[list[Call], Callable[[Results], None]]


class DeferredCalls:
    """Calls that are submitted together by flush(), or before the session's next call."""

    def __init__(self, session: "Session") -> None:
        self._session = session
        self._calls: list[_CallGroup] = []
        self._since = 0.0
        self._lock = threading.RLock()  # held while submitting, so that no call overtakes them

    def add(self, calls: list[Call], answered: Callable[[Results], None]) -> None:
        with self._lock:
            if not self._calls:
                self._since = time.monotonic()
            self._calls.append((calls, answered))

    def age(self) -> float:
        return time.monotonic() - self._since if self._calls else 0

    def flush(self) -> None:
        with self._lock:
            if self._calls:
                calls, self._calls = self._calls, []
                self._submit(calls)

    def _submit(self, groups: list[_CallGroup]) -> None:
        def distribute(results: Results) -> None:
            # An agent that has failed gives one result for all calls.
            replies = itertools.cycle(each_reply(results))
            for calls, answered in groups:
                answered([next(replies) for _ in calls])

        try:
            self._session.expedite(
                self._session.submit([call for calls, _ in groups for call in calls], distribute))
        except WaggleError as error:
            if len(groups) == 1:
                return distribute([failure_of(error)])
            for one in groups:  # an invalid call must not fail the others
                self._submit([one])


class Session:
    def __init__(self, options: dict[str, Any]) -> None:
        self.native = _native.Agent(to_json(options))
        self.link = Reply(state="joining")
        self.caught_up = False
        self.on_connected: Callable[[], object] | None = None  # pump() calls it once
        self.closed = False
        self.closing = False  # transfers stop at their next chunk
        self.forked = False
        self.overdue = False  # the pending calls have had the time that close() would give them
        self.uploads = Uploads()
        self.deferred = DeferredCalls(self)
        self.failure: WaggleError | None = None
        self.recent_losses: collections.deque[Reply] = collections.deque(maxlen=64)
        # By claim pattern. Each is told the outcome if the application reports that task itself.
        self.open_tasks: dict[str, Callable[[str], None]] = {}
        self.id = self.native.id()
        self.swarm: str = options["swarm"]
        self.has_data = bool(options["data"])
        self.unstored: WaggleError | None = None  # of a nowait write, until wait_stored() raises it
        self._loss_key = object()  # outlives the session in _lifetime.losses
        self._batches_writes = "sync_every" in options
        self._tickets = itertools.count(1)
        self._waiting: dict[int, Callable[[Results], object]] = {}
        self._unreceived: list[Call] = []  # see log_failure()
        self._unsettled_offers: list[str] = []  # their keys, reported just before "left"
        self._exact: set[int] = set()  # the tickets of ExactRead calls
        self._listeners: set[Listener] = set()
        self._pumping = threading.RLock()
        self._listening = threading.RLock()
        _lifetime.register(self)

    @property
    def connected(self) -> bool:
        return self.caught_up and self.link["state"] == "attached" and not self.closed

    def check_open(self) -> None:
        if self.failure is not None:
            raise self.failure.with_traceback(None)
        if self.closed:
            raise Unavailable("the agent is closed")

    def submit(self, calls: list[Call], on_results: Callable[[Results], object],
               may_upload: bool = True) -> int:
        self.deferred.flush()
        self.overdue = False
        ticket = next(self._tickets)
        self._waiting[ticket] = (
            self._noting_reports(calls, on_results) if self.open_tasks else on_results)
        if calls and isinstance(calls[0], ExactRead):
            self._exact.add(ticket)
        try:
            if calls and "simulation" in calls[0]:
                self._join(ticket, **calls[0])
            else:
                if (attempt := current_attempt(self.swarm)) is not None:
                    calls = [{**call, "attempt": attempt} for call in calls]
                self._start(ticket, list(map(with_caller, calls)), may_upload)
        except BaseException:
            self.abandon(ticket)
            raise
        return ticket

    def expedite(self, ticket: int | None = None) -> None:
        """In interval mode, syncs the writes of one ticket, or of all, without delay."""
        if ticket is None:
            self.deferred.flush()
        if self._batches_writes:
            self.native.expedite([ticket] if ticket else list(self._waiting))

    def send(self, call: Call) -> bool:
        """Runs a clean-up call whose result does not matter. Returns false if there is no room."""
        try:
            self.submit([call], lambda results: None)
        except Unavailable as error:
            return not isinstance(error, Overloaded)
        return True

    def received(self, key: str, version: int, deleted: bool) -> None:
        """The application has been given this change. Its earlier calls do not refer to it."""
        note = partial(self.native.received, key, version, deleted, current_caller())
        if self.uploads.held:
            self.uploads.notify({key}, key, note)
        else:
            note()

    def listed(self, prefix: str, revision: int) -> None:
        """The same for all keys with this prefix, so that the others count as absent."""
        self.uploads.notify({None}, (prefix,),
                            partial(self.native.listed, prefix, revision, current_caller()))

    def abandon(self, ticket: int) -> None:
        self._waiting.pop(ticket, None)
        self._exact.discard(ticket)
        self.native.abandon(ticket)

    def discard(self, results: Results, raised: bool = False) -> None:
        """Handles the results of a caller that gave up: releases claims, logs refusals.

        `raised` means that the caller gets an exception for them.
        """
        for result in results:
            if result.get("ok") is False and "seq" in result:
                self.log_failure("a queued write", result, is_work=not raised)
            elif result.get("ok") is False and result["code"] in _REFUSALS:
                self.log_failure("a call", result)
            if result.get("granted"):
                release = dict(op="claim_release", pattern=result["pattern"], token=result["token"])
                if "value" in result.get("checkpoint", ()):  # a release without it would discard it
                    release["checkpoint"] = result["checkpoint"]["value"]
                self.send(release)

    def log_failure(self, what: str, result: Mapping[str, Any], key: str | None = None,
                    is_work: bool = False) -> None:
        """Logs a failure that no caller receives. The log record has the result in `reply`."""
        if self.forked:
            return
        if "seq" in result and not result.get("earlier"):
            # This may run in a finalizer, so the next pump() tells the agent.
            self._unreceived.append(
                dict(op="refused_keep", incarnation=result["incarnation"], seq=result["seq"]))
        key = result.get("returned_key") or key or result.get("key")
        subject = f"{what} of '{key}'" if key else what
        is_kept = "seq" in result and self.has_data and not self.closing
        self._warn(f"{self.id}: {subject} failed: {result['code']}: {error_from(result)}",
                   is_loss=is_work and not is_kept, reply=Reply(result))

    def _warn(self, text: str, is_loss: bool = True, **extra: object) -> None:
        if is_loss:
            _lifetime.losses.setdefault(self._loss_key, text)
        log.warning("%s", text, extra=extra)

    def raise_loss(self) -> None:
        if text := _lifetime.losses.pop(self._loss_key, None):
            raise WorkLost(text)

    def listen(self, listener: Listener, on: bool = True) -> None:
        with self._listening:
            (self._listeners.add if on else self._listeners.discard)(listener)
            if listener.wants_changes:
                self.native.watch(any(one.wants_changes for one in self._listeners.copy()))

    def pump(self) -> None:
        if self.forked:
            return
        with self._pumping:
            for ticket, text in self.native.poll():
                if ticket in self._exact:
                    self._exact.discard(ticket)
                    self._waiting.pop(ticket, self.discard)(parse_exactly(text))
                elif ticket:
                    self._waiting.pop(ticket, self.discard)(json.loads(text))
                else:
                    self._dispatch(Reply(json.loads(text)))
            while self._unreceived:
                self.send(self._unreceived.pop(0))

    def wait(self, millis: int) -> None:
        readable = select.poll()
        readable.register(self.native, select.POLLIN)
        readable.poll(millis)

    def draining(self, since: float) -> bool:
        waited = DRAIN_SECONDS if self.overdue else time.monotonic() - since
        silence = min(waited, self.native.silence(), self.uploads.silence())
        return bool(self.uploads.held and not self.forked) or (
            self.connected and self.native.writing() and silence < DRAIN_SECONDS)

    def close(self) -> None:
        since = time.monotonic()
        try:
            self.expedite()
            while self.draining(since):
                self.wait(10)
                self.pump()
            self.pump()  # so that the agent keeps the last refusals
        finally:
            self.closing = True
            self.native.close()
            self.pump()

    def after_fork(self) -> None:
        self.closed = self.forked = True
        self.deferred = DeferredCalls(self)
        self.failure = Unavailable(_lifetime.FORKED)

    def check_transfer(self, is_wanted: Callable[[], bool]) -> None:
        if self.closing or not is_wanted():
            raise Unavailable("the agent is closed" if self.closing else "the call was cancelled")

    def _start(self, ticket: int, calls: list[Call], may_upload: bool) -> None:
        waits = (self.uploads.held and self.uploads.delays(calls)) or any(map(has_source, calls))
        origin = in_handler.get(), current_caller()
        if waits or not self._submit_now(ticket, calls, origin):
            self.check_open()
            if not may_upload:
                raise Unavailable("the calls would wait for an upload")
            calls = [copied(with_sources(call)) for call in calls]
            texts = [to_json(without_sources(call)) for call in calls]
            self.uploads.hold(calls, partial(self._start_held, ticket, calls, origin),
                              partial(self.native.announce, ticket, texts))

    def _submit_now(self, ticket: int, calls: list[Call], origin: _Origin,
                    is_stored: bool = False) -> bool:
        """Returns False if a value must be stored first."""
        if calls and "~queued" in calls[0]:
            self.native.await_queued(ticket)
            return True
        if not calls or "~page" not in calls[0]:
            return self.native.submit(ticket, calls, to_json, *origin, is_stored)
        page = calls[0].pop("~page")
        self.native.fetch_page(ticket, to_json(calls[0]), page)
        return True

    def _start_held(self, ticket: int, calls: list[Call], origin: _Origin) -> None:
        """If one value cannot be stored, none of the calls runs."""
        check = partial(self.check_transfer, lambda: ticket in self._waiting)
        try:
            calls = [stored(self.native, call, check) for call in calls]
            self._submit_now(ticket, calls, origin, is_stored=True)
        except BaseException as error:  # the later calls must still start
            failure = error if isinstance(error, WaggleError) else WaggleError(repr(error))
            self._fail_held(ticket, len(calls), failure)
        self.expedite(ticket)
        if ticket not in self._waiting:
            self.native.abandon(ticket)

    def _fail_held(self, ticket: int, count: int, error: WaggleError) -> None:
        on_results = self._waiting.get(ticket, lambda results: None)
        failures = [failure_of(error)] * count
        # Results must come from pump(), which an empty batch wakes.
        self._waiting[ticket] = lambda _: on_results(failures)
        try:
            self.native.submit(ticket, [], to_json, False, 0)
        except Unavailable:
            self._waiting.pop(ticket, self.discard)([])

    def _noting_reports(self, calls: list[Call], on_results: Callable[[Results], object]
                        ) -> Callable[[Results], object]:
        reports = [
            (index, note) for index, call in enumerate(calls) if call.get("op") in _OWN_REPORTS
            if (note := self.open_tasks.get(str(
                call.get("pattern") or f"~task/{call.get('task_id')}")))]

        def note_and_pass_on(results: Results) -> None:
            replies = each_reply(results)
            for index, note in reports:
                if index < len(replies) and replies[index].get("ok"):
                    call = calls[index]
                    note("throttled" if call.get("throttled") else _OWN_REPORTS[call["op"]])
            on_results(results)

        return note_and_pass_on if reports else on_results

    def _join(self, ticket: int, simulation: Simulation, **call: Any) -> None:
        thread = SimulationThread(call.get("category", ""), simulation)
        self.native.join(ticket, to_json(call), thread.native)
        thread.start()

    def _fail_waiting(self, error: WaggleError) -> None:
        for ticket in list(self._waiting):
            self._waiting.pop(ticket, self.discard)([failure_of(error)])

    def _dispatch(self, event: Reply) -> None:
        name = event["event"]
        if name == "claim_lost":
            self.recent_losses.append(event)
        if name == "notice":
            level = logging.WARNING if _INVALID_OFFER.search(event["text"]) else logging.INFO
            log.log(level, "%s: %s", self.id, event["text"])
        elif name == "writes_lost":
            log.warning("%s: %s: %s", self.id, name, event["text"])
        elif name in ("claim_lost", "entity_lost"):
            log.warning("%s: %s: '%s': %s", self.id, name, event.get("pattern") or event["entity"],
                        event.get("text", ""))
        elif name == "settled" and not event["ok"]:
            self.log_failure("an earlier write", event)
        elif name == "ready":
            self.caught_up = True
        elif name == "link":
            self.link = event
            if event["state"] == "ended":
                self.failure = error_from({"code": "unavailable", **event})
                if self.failure.code == "unknown":  # the store failed, so no answer will come
                    self._fail_waiting(self.failure)
        elif name == "unsettled" and "offer" in event:
            self._unsettled_offers.append(event["offer"])
        elif name == "left":
            self.closed = True
            _lifetime.unregister(self)
            if count := len(self._unsettled_offers):
                first = ", ".join(map(repr, self._unsettled_offers[:3]))
                self._warn(f"{self.id} closed with {count} unsettled offer{'s' * (count > 1)}: "
                           f"{first}{', ...' * (count > 3)}")
            if not event["kept"]:
                why = "its data directory is gone" if self.has_data else "pass data= to keep them"
                self._warn(f"{self.id} closed with {event['outbox']} unacknowledged writes; {why}")
        if (on_connected := self.on_connected) and self.connected:
            self.on_connected = None
            on_connected()
        for listener in self._listeners.copy():
            listener.on_event(event)
            if self.closed or self.failure:
                listener.close(self.failure)


class FencedSession:
    """Stands for a session, and submits its calls as a part of one attempt from any thread."""

    def __init__(self, session: Session, fence: Fence) -> None:
        vars(self).update(_session=session, _fence=fence)

    def submit(self, *arguments: Any, **options: Any) -> Any:
        with self._fence.applied():
            return self._session.submit(*arguments, **options)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._session, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._session, name, value)
