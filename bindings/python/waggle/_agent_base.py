"""What Agent and AsyncAgent share."""

import contextlib
import copy
import os
import random
import threading
import time
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import Future
from functools import partial
from typing import Any, Self, TypeAlias, TypeVar, cast

from . import _native
from ._callers import new_caller
from ._feeds import AreaFeed, StateRequestFeed
from ._fence import Fence, follow_work
from ._nowait import NoWait
from ._pool import Pool, StopEvent
from ._returns import ReplyFuture
from ._session import FencedSession, Results, Session, in_handler, log
from ._task_calls import TaskCalls
from ._transfers import Check, FileOperations
from .changes import ChangeFeed, matches_key
from .claims import Task
from .coordinator import SwarmCoordinator
from .errors import Conflict, Denied, NotFound, Rejected, Timeout, Unavailable
from .interval import Interval
from .offers import Offers, StateRequest
from .operations import Operations
from .realtime import Simulation
from .values import Call, Duration, Reply, checked, make_call, seconds, value_of

R = TypeVar("R")
Path: TypeAlias = str | os.PathLike[str]
Vote: TypeAlias = bool | str | Sequence[str] | None
LONG_WAIT = "24h"
DEFAULT_TIMEOUT = 10


def _designed_wait(call: Call) -> Any:
    # The agent core knows how long a round may last, and always answers.
    if call["op"] == "sync":
        return LONG_WAIT
    default = LONG_WAIT if call["op"] == "task_wait" else 0
    return call.get("wait") or call.get("timeout") or default


def connection_options(coordinator: str | SwarmCoordinator | None, swarm: str | None,
                       timeout: Duration | None, key: Path | None, coordinator_key: Path | None,
                       group_keys: Sequence[Path] | None) -> dict[str, Any]:
    """The options that native agents and clients share. The user's settings are the defaults."""
    is_embedded = isinstance(coordinator, SwarmCoordinator) and coordinator._address is None
    if isinstance(coordinator, SwarmCoordinator):
        coordinator = coordinator.endpoint
    options = _native.user_settings(coordinator or "")
    if is_embedded:  # the user's keys are for another coordinator
        options.update(key="", coordinator_key="")
    options["coordinator"] = coordinator or options["coordinator"]
    options["endpoint"] = _native.coordinator_or_default(options["coordinator"])
    options["swarm"] = swarm or options["swarm"]
    if timeout is None and options["timeout_ms"]:
        timeout = options["timeout_ms"] / 1000
    limit = seconds(DEFAULT_TIMEOUT if timeout is None else timeout)
    if not 0 < limit <= 86_400:
        raise ValueError("timeout must be above 0 and at most one day")
    options.update(timeout_ms=round(limit * 1000), timeout_measures_silence=timeout is None)
    for name, file in (("key", key), ("coordinator_key", coordinator_key)):
        if file is not None:
            options[name] = os.path.expanduser(file)
    if group_keys is not None:
        options["group_keys"] = [os.path.expanduser(path) for path in group_keys]
    return options


class _CallBuilder(Operations[Call]):
    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> Call:
        return make_call(op, arguments, durations)


class AgentBase(FileOperations[R]):
    nowait: FileOperations[ReplyFuture[Reply]]
    _task_calls = TaskCalls

    def __init__(
        self, id: str, coordinator: str | SwarmCoordinator | None = None, *,
        swarm: str | None = None, data: Path = "", observer: bool = False,
        subscribe: Sequence[str] | None = None, offline: bool = False,
        timeout: Duration | None = None, key: Path | None = None,
        coordinator_key: Path | None = None, store_key: Path = "",
        group_keys: Sequence[Path] | None = None, accept_new_store: bool = False,
        interval: Interval | bool | None = None, any_instance: bool = False,
        on_state_request: Callable[[StateRequest], Offers | Awaitable[Offers]] | None = None,
        on_proposal: Callable[[Reply], Vote | Awaitable[Vote]] | None = None,
    ) -> None:
        """Joins a swarm. docs/clients/python.md describes the options."""
        self._connection = connection_options(coordinator, swarm, timeout, key, coordinator_key,
                                              group_keys)
        self.endpoint: str = self._connection["endpoint"]
        self.swarm: str = self._connection["swarm"]
        self.timeout: float = self._connection["timeout_ms"] / 1000
        if any_instance and data:
            raise Rejected("any_instance excludes data, because a data directory belongs to one id")
        if any_instance and not id:
            raise Rejected("any_instance needs an id to number")
        self._any_instance = any_instance
        self._offline = offline
        self._partial = subscribe is not None
        self._on_state_request: Callable[[StateRequest], Any] | None = on_state_request
        self._on_proposal: Callable[[Reply], Any] | None = on_proposal
        options = {
            **self._connection, "id": id, "any_instance": bool(any_instance),
            "observer": bool(observer), "answers_rounds": bool(on_state_request),
            "accept_new_store": bool(accept_new_store), "data": os.path.expanduser(data),
            "store_key": os.path.expanduser(store_key)}
        if subscribe is not None:
            options["subscribe"] = subscribe if isinstance(subscribe, str) else [
                str(pattern) for pattern in subscribe]
        if not isinstance(interval, Interval | bool | None):
            raise Rejected(f"interval must be True or a waggle.Interval, not {interval!r}")
        if interval:
            options.update((interval if isinstance(interval, Interval) else Interval())._options())
        self._session = Session(options)
        self.id = self._session.id
        self._blocks: set[int] = set()  # the tokens of open hold() and next_task() blocks
        self._state_requests = StateRequestFeed(self._session)
        self._start()

    @property
    def connected(self) -> bool:
        return self._session.connected

    def realtime_join(self, category: str, simulation: Simulation, *, rate: int | None = None) -> R:
        """Like realtime_watch(), but with the rules that predict this agent's inputs.

        With a step function, the agent is the authority while it holds "realtime/CATEGORY/*".
        """
        if not isinstance(simulation, Simulation):
            raise Rejected(f"expected a waggle.Simulation, not {type(simulation).__name__}")
        return self._call("realtime_watch",
                          {"category": category, "rate": rate, "simulation": simulation,
                           "binary": bool(simulation.binary)})

    @abstractmethod
    def get(self, key: str, default: Any = None) -> Any:
        """Reads a value from the replica."""

    @abstractmethod
    def _start(self) -> None:
        """Finishes the construction."""

    def _ends_handler(self, error: BaseException) -> bool:
        """Whether a handler's exception must propagate instead of being logged."""
        return False

    def _still_joining(self, elapsed: float) -> bool:
        self._session.check_open()
        if self.connected or (self._offline and self._session.native.ready()):
            return False
        if (elapsed < self.timeout or self._offline or self._session.link["state"] == "attached"
                or self._more_patience() > 0):
            return True
        cause = self._session.link.get("text", "no coordinator answers")
        advice = "; start `waggle serve`, or pass offline=True"
        if cause.startswith("id_in_use"):
            advice = "" if self._any_instance else "; or pass any_instance=True"
        elif self._session.link.get("code") in ("denied", "unsupported"):
            advice = ""
        raise Unavailable(f"cannot join {self.endpoint}: {cause}{advice}")

    def _patience(self, calls: list[Call]) -> float:
        """The agent's timeout, plus the time that the calls may take by design."""
        waits = {_designed_wait(call) for call in calls}
        return self.timeout + max(map(seconds, waits), default=0) + len(calls) / 1000

    def _more_patience(self) -> float:
        """The default timeout starts again whenever a transfer makes progress."""
        silence = self._session.uploads.silence()
        if self._connection["timeout_measures_silence"]:
            silence = min(silence, self._session.native.silence())
        return self.timeout - silence

    @contextlib.contextmanager
    def _downloading(self, transfer: Callable[[Check], Reply]) -> Iterator[Future[Reply]]:
        """Runs the transfer in a thread, so that the wait for it can be interrupted at any time."""
        result: Future[Reply] = Future()
        result.set_running_or_notify_cancel()
        wanted = threading.Event()
        wanted.set()

        def run() -> None:
            try:
                result.set_result(transfer(partial(self._session.check_transfer, wanted.is_set)))
            except BaseException as error:
                result.set_exception(error)

        try:
            threading.Thread(target=run, name=f"waggle-{self.id}", daemon=True).start()
            yield result
        finally:
            wanted.clear()

    def _storage_barrier(self) -> list[Call]:
        if not self._session.has_data:
            raise Rejected("wait_stored() needs a data directory; pass data=")
        return [{"op": "status", "~queued": True}]

    def _check_stored(self, results: Results) -> None:
        error, self._session.unstored = self._session.unstored, None
        if error:
            raise error
        checked(results[0])

    def _no_answer(self) -> Timeout:
        if self._session.link.get("code") == "unsupported":
            return Timeout(f"{self._session.link['text']}; a write stays pending until then")
        return Timeout(f"no answer from {self.endpoint} in time; a write stays pending and "
                       "applies once the coordinator answers and has room (see `waggle health`)")

    @contextlib.contextmanager
    def _block(self, grant: Reply) -> Iterator[None]:
        """Refuses a nested block, whose end would release the claim of the outer one."""
        if grant["token"] in self._blocks:
            raise Conflict(f"this agent already holds '{grant['pattern']}'")
        self._blocks.add(grant["token"])
        try:
            yield
        finally:
            self._blocks.discard(grant["token"])

    @contextlib.contextmanager
    def _working_on(self, task: Task) -> Iterator[None]:
        task._worker = self
        follow_work()
        with task._follow_ups, task._fence.applied():
            yield

    def _fenced(self, fence: Fence) -> Self:
        handle = copy.copy(self)
        handle._session = cast(Session, FencedSession(self._session, fence))
        handle.nowait = NoWait(handle._session)
        return handle

    def _pool(self, function: object, can: Sequence[str] | None, of: str, ttl: Duration,
              wake: Callable[[], object], *, workers: int, wait: Duration | None,
              count: int | None, batch: int, grace: Duration, stop: StopEvent | None) -> Pool:
        if not callable(function):
            raise Rejected(f"work() needs a function, not {type(function).__name__}")

        def claim_call(wait: float, most: int) -> Call:
            return _CallBuilder().task_claim(can, of=of, ttl=ttl, wait=wait, keep_place=True,
                                             batch=most, caller=new_caller())

        return Pool(self._session, claim_call, workers=workers, wait=wait, count=count, batch=batch,
                    grace=grace, stop=stop, wake=wake)

    def _report_patience(self, ttl: Duration) -> float:
        """A report is awaited for as long as its claim can last."""
        return seconds(ttl) + self.timeout

    @contextlib.contextmanager
    def _fetching_result(self, task: Task, dependency: str) -> Iterator[None]:
        """Lets the work start without a result only if no attempt of this worker could get it."""
        try:
            yield
            task.results_omitted.remove(dependency)
        except (Denied, NotFound) as error:
            log.warning("task '%s' runs without the result of '%s': %s", task.id, dependency, error)
        except (Timeout, Unavailable):
            task._note_interrupt()  # an outage is not a failure of the work
            raise

    def _handed_over(self, op: str, arguments: dict[str, Any], reply: Reply) -> Reply:
        """Counts the changes that delta_sync() returns as received."""
        if op == "changes":
            if reply["snapshot"] or reply["from"].endswith("@0"):
                revision = int(reply["to"].rpartition("@")[2])
                self._session.listed(arguments.get("prefix") or "", revision)
            for one in reply["changes"]:
                self._session.received(one["key"], one["version"], "deleted" in one)
        return reply

    def _change_feed(self, pattern: str, since: str | int | None) -> ChangeFeed:
        return ChangeFeed(self._session, pattern, since, partial=self._partial)

    def _area_feed(self, space: str, options: dict[str, Any]) -> AreaFeed:
        return AreaFeed(self._session, _CallBuilder().presence_watch(space, **options))

    @staticmethod
    def _checked_decision(proposal: Reply) -> Reply:
        if proposal.get("applied") is False:
            raise Conflict(f"proposal '{proposal['id']}' was approved, but its writes were not "
                           f"applied: {proposal['not_applied']}", proposal)
        return proposal

    def _proposal_feed(self, pattern: str) -> ChangeFeed:
        if self._partial:
            self._session.send({"op": "subscribe", "name": "~proposals", "pattern": "~proposal/*"})
        return ChangeFeed(self._session, "~proposal/" + pattern, 0)

    @contextlib.contextmanager
    def _answering(self, event: Reply) -> Iterator[StateRequest]:
        in_handler.set(True)  # the thread or task does nothing else
        try:
            yield StateRequest(event["round"], event["keys"], event["deadline"] - time.monotonic())
        except BaseException as error:
            if self._ends_handler(error):
                raise
            log.exception("%s: on_state_request failed, so this round gets no answer", self.id)
            self._session.native.answer(event["number"], None)

    @contextlib.contextmanager
    def _voting(self, proposal: Reply) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            if self._ends_handler(error):
                raise
            # The other votes may have decided it already.
            if getattr(error, "reason", None) != "closed" and not self._session.closed:
                log.exception("%s: could not vote on proposal %s", self.id, proposal["id"])

    def _cast(self, proposal: Reply, vote: Vote) -> R:
        if isinstance(vote, bool):
            vote = "for" if vote else "against"
        return self.vote(proposal["id"], vote)


def values_by_key(listing: Reply, pattern: str | None) -> dict[str, Any]:
    return {record["key"]: value_of(record) for record in listing["records"]
            if matches_key(pattern or "*", record["key"])}


def lost_race(error: Conflict) -> int:
    """The revision to read before update() tries again. Raises any other conflict."""
    if error.reply.get("conflict") != "version_mismatch":
        raise error
    if str(error).endswith("may not read it"):  # the key would look absent every time
        raise Denied(str(error)) from None
    return int(error.reply["committed"].get("version") or error.reply["revision"])


def retry_pause(failures: int) -> float:
    return random.uniform(0, min(0.001 * 2.0 ** min(failures, 10), 0.1))
