"""The blocking agent. AsyncAgent mirrors it."""

import collections
import contextlib
import copy
import inspect
import json
import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, Self

from . import handles
from ._agent_base import AgentBase, lost_race, retry_pause, values_by_key
from ._callers import current_caller
from ._ending import Ending
from ._feeds import Ballots, EventFeed
from ._handlers import HandlerThreads
from ._interrupts import on_interrupt
from ._nowait import NoWait
from ._pool import StopEvent
from ._pool_threads import PoolThreads
from ._session import Results, Submit
from ._simulation import SimulationThread
from ._transfers import ReadAttempts, download, loaded
from ._update import Replacement, parse_exactly, read_call
from .batch import Batch
from .changes import Change
from .claims import Claim, Task
from .errors import Conflict, Rejected, Unavailable, WaggleError
from .offers import StateRequest, send_report
from .streams import Stream
from .values import Call, Duration, File, Reply, checked, make_call, value_of


class Agent(AgentBase[Reply]):
    """A member of a swarm, with a local replica. Thread-safe."""

    def close(self) -> None:
        """Waits for pending writes until 5 s pass without progress, and leaves the swarm.

        This releases all claims. Raises WorkLost if a write or an offer was lost.
        """
        self._session.close()
        self._session.raise_loss()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object = None, *exception: object) -> None:
        self._session.close()
        if kind is None:
            self._session.raise_loss()

    def wait_stored(self) -> None:
        """Waits until the earlier writes are synced to `data`, which needs no coordinator.

        Raises the first failure since the last call that kept a `nowait` write from being stored.
        """
        self._check_stored(self._run(self._storage_barrier()))

    def get(self, key: str, default: Any = None) -> Any:
        """Reads a value from the replica, including this agent's own writes."""
        session = self._session
        if not session.uploads.held and (cached := session.native.peek(key, current_caller())):
            return value_of(json.loads(cached))
        return value_of(self._whole(make_call("get", {"key": key}), json.loads), default)

    def get_file(self, key: str, file: File) -> Reply:
        """Streams a register to a binary file object or a path. Returns the rest of its record.

        Raises NotFound if the key is absent.
        """
        attempts = ReadAttempts()
        while True:
            with attempts:
                record = checked(self._run([read_call(key, None)])[0])
                transfer = partial(download, self._session.native, record, file, attempts)
                with self._downloading(transfer) as result:
                    return result.result()
            self.delta()

    def get_all(self, pattern: str | None = None) -> dict[str, Any]:
        """Reads the values of all matching keys. One of more than 1 MiB is a Detached."""
        return values_by_key(self.list_records(pattern), pattern)

    def update(self, key: str, function: Callable[[Any], Any], default: Any = None) -> Any:
        """Replaces a value with `function(value)`, and returns the new one.

        The function is called again if someone else changes the key in between. It must not
        return None. The key keeps its metadata and its time to live, which starts again.
        """
        revision, failures = None, 0
        while True:
            record = self._whole(read_call(key, revision), parse_exactly)
            replacement = Replacement(record)
            value = function(value_of(record, copy.deepcopy(default)))
            try:
                self.put(key, **replacement.put_arguments(value))
                return value
            except Conflict as error:
                revision, failures = lost_race(error), failures + 1
            time.sleep(retry_pause(failures))

    def changes(self, pattern: str = "*", *, since: str | int | None = None,
                timeout: Duration | None = None) -> Stream[Change]:
        """Follows matching keys from now, from a cursor, or from their current values if 0."""
        return Stream(self._change_feed(pattern, since), timeout)

    def events(self, *names: str, timeout: Duration | None = None) -> Stream[Reply]:
        """Follows events such as "link" or "claim_lost"."""
        return Stream(EventFeed(self._session, names), timeout)

    def watch_area(self, space: str, *, timeout: Duration | None = None,
                   **options: Any) -> Stream[Reply]:
        """Follows entities. The options are those of presence_watch()."""
        return Stream(self._area_feed(space, options), timeout)

    @contextlib.contextmanager
    def pipeline(self, *, atomic: bool = False, eager: bool = False) -> Iterator[Batch]:
        """Sends calls together and raises the first failure. Atomic writes form one commit.

        An eager pipeline is sent while it is filled, so an exception in the block stops only the
        calls that have not left yet.
        """
        batch = Batch(atomic, self._session if eager else None)
        with batch._settling(self._session):
            yield batch
            for calls, submit in batch._to_await(self._session):
                batch._results += self._run(calls, submit)

    @contextlib.contextmanager
    def hold(self, pattern: str | None = None, *, path: str | list[str] | None = None,
             ttl: Duration = 30, wait: Duration = 0) -> Iterator[Claim]:
        """Holds a claim on keys, or on the files at `path`, for the block.

        Raises Conflict if it is taken. After a `wait`, that exception is also a Timeout.
        """
        grant = self.claim(pattern, path=path, ttl=ttl, wait=wait)
        with self._block(grant), self._holding(Claim(self._session, grant)) as claim:
            yield claim

    @contextlib.contextmanager
    def next_task(self, can: Sequence[str] | None = None, *, of: str = "*", ttl: Duration = 30,
                  wait: Duration = 0) -> Iterator[Task]:
        """Claims a task. It is done after the block, or failed if the block raises.

        Raises NotFound if no task is ready. After a `wait`, that exception is also a Timeout.
        """
        grant = self.task_claim(can, of=of, ttl=ttl, wait=wait, keep_place=True)
        with self._block(grant):
            task = Task(self._session, grant)
            try:
                with on_interrupt(task._note_interrupt), self._working_on(task):
                    self._fetch_results(task)
                    yield task
            except BaseException as error:
                task._interrupted |= isinstance(error, KeyboardInterrupt)
                Ending(task, error)
                raise
            answered = threading.Event()
            ending = Ending(task, None, answered.set)
            if not answered.wait(self._report_patience(ttl)):
                raise self._no_answer()
            if ending.refusal:
                raise ending.refusal

    def work(self, function: Callable[[Task], Any], can: Sequence[str] | None = None, *,
             of: str = "*", workers: int = 1, ttl: Duration = 30, wait: Duration | None = 0,
             count: int | None = None, stop: StopEvent | None = None, grace: Duration = 0,
             batch: int = 1) -> collections.Counter[str]:
        """Runs `function` on tasks, in up to `workers` threads. Returns a count of each outcome.

        What the function returns is the task's result, and an exception fails the attempt. The call
        ends when no task has been ready for `wait` (None: never), after `count` tasks, when `stop`
        is set, or on SIGINT or SIGTERM. It waits for the running functions first. SIGTERM and
        `stop` let them run for up to `grace` before stopping them. While tasks are short, up to
        `batch` are fetched and reported at once, and a crash can make that many run again.
        Raises HeldBack if `wait` ends while a limit, a pause or a budget holds back its tasks.
        """
        if inspect.iscoroutinefunction(function):
            raise Rejected("a coroutine function needs an AsyncAgent")
        threads = PoolThreads(self._spawn, partial(self._work_on, function))
        pool = self._pool(function, can, of, ttl, threads.wake, workers=workers, wait=wait,
                          count=count, batch=batch, grace=grace, stop=stop)
        with on_interrupt(pool.on_signal, defers_exit=True):
            threads.run(pool)
            return pool.outcomes()

    def decision(self, proposal_id: str, *, timeout: Duration | None = None) -> Reply:
        """Waits until a proposal closes, and returns it with its `state`.

        Raises Conflict if it was approved, but its writes were refused.
        """
        self.proposal_show(proposal_id)
        with Stream(self._proposal_feed(proposal_id), timeout) as changes:
            for change in changes:
                if change.deleted or change.value["state"] != "open":
                    if (proposal := self.proposal_show(proposal_id))["state"] != "open":
                        return self._checked_decision(proposal)
        raise Unavailable("the agent is closed")

    def counter(self, key: str, type: handles.CounterType | None = None
                ) -> handles.Counter[Reply, int]:
        return handles.Counter(self, key, type)

    def flag(self, key: str, type: handles.FlagType | None = None
             ) -> handles.Flag[Reply, bool]:
        return handles.Flag(self, key, type)

    def shared_set(self, key: str, type: handles.SetType | None = None
                   ) -> handles.SharedSet[Reply, set[handles.Element]]:
        return handles.SharedSet(self, key, type)

    def shared_map(self, key: str) -> handles.SharedMap[Reply, dict[str, Any]]:
        return handles.SharedMap(self, key)

    def shared_list(self, key: str
                    ) -> handles.SharedList[Reply, list[handles.Element]]:
        return handles.SharedList(self, key)

    def shared_text(self, key: str) -> handles.SharedText[Reply, str]:
        return handles.SharedText(self, key)

    @contextlib.contextmanager
    def _holding(self, claim: Claim) -> Iterator[Claim]:
        try:
            yield claim
            checked(self._run([claim._ending()])[0])
        except BaseException:
            self._session.send(claim._ending())
            raise

    def _whole(self, read: Call, parse: Callable[[bytes], Any]) -> Reply:
        attempts = ReadAttempts()
        while True:
            with attempts:
                record = checked(self._run([read])[0])
                if "stub" not in record:
                    return record
                transfer = partial(loaded, self._session.native, record, parse)
                with self._downloading(transfer) as result:
                    return result.result()
            self.delta()

    def _fetch_results(self, task: Task) -> None:
        for omitted in task.results_omitted.copy():
            with self._fetching_result(task, omitted):
                task.results[omitted] = self.task_wait(omitted, wait=0)["tasks"][0].get("result")

    def _work_on(self, function: Callable[[Task], Any], task: Task) -> BaseException | None:
        try:
            self._fetch_results(task)
            with self._working_on(task):
                if (result := function(task)) is not None:
                    task.result = result
        except BaseException as error:
            if self._session.forked:  # the exit of a child process
                raise
            return error
        if self._session.forked:
            raise SystemExit
        return None

    def _answer_rounds(self, handler: Callable[[StateRequest], Any]) -> None:
        def answer(event: Reply) -> None:
            with self._answering(event) as request:
                send_report(self._session.native.answer, event["number"], handler(request))

        with self._handler_threads() as threads:
            for event in Stream(self._state_requests):
                threads.start(partial(answer, event), event["deadline"])

    def _answer_proposals(self, handler: Callable[[Reply], Any]) -> None:
        def answer(proposal: Reply) -> None:
            with self._voting(proposal):
                if (vote := handler(proposal)) is not None:
                    self._cast(proposal, vote)

        ballots = Ballots(self.id)
        with self._handler_threads() as threads:
            for change in Stream(self._proposal_feed("*")):
                if proposal := ballots.new_proposal(change):
                    threads.start(partial(answer, proposal))

    @contextlib.contextmanager
    def _handler_threads(self) -> Iterator[HandlerThreads]:
        threads = HandlerThreads(self._session, f"waggle-{self.id}")
        with contextlib.closing(threads), contextlib.suppress(WaggleError):  # the agent has stopped
            yield threads

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> Reply:
        results = self._run([make_call(op, arguments, durations)])
        return self._handed_over(op, arguments, checked(results[0]))

    def _run(self, calls: list[Call], submit: Submit | None = None) -> Results:
        thread = threading.current_thread()
        if thread is self._pump_thread:
            raise Rejected("a future's callback cannot wait for the agent; use agent.nowait")
        if type(thread) is SimulationThread:
            raise Rejected("a simulation's function cannot wait for an agent")
        answers: queue.SimpleQueue[Results] = queue.SimpleQueue()
        ticket = (submit or self._session.submit)(calls, answers.put)
        try:
            self._session.expedite(ticket)
            patience = self._patience(calls)
            while patience > 0:
                try:
                    return answers.get(timeout=patience)
                except queue.Empty:
                    patience = self._more_patience()
            raise self._no_answer()
        except BaseException:
            self._session.abandon(ticket)
            if not answers.empty():
                self._session.discard(answers.get())
            raise

    def _start(self) -> None:
        self.nowait = NoWait(self._session)
        connected = threading.Event()
        self._session.on_connected = connected.set
        self._pump_thread = self._spawn(self._pump)
        since = time.monotonic()
        try:
            while self._still_joining(time.monotonic() - since):
                connected.wait(0.002)
                connected.clear()
        except BaseException:
            self._session.close()
            raise
        if self._on_state_request:
            self._spawn(self._answer_rounds, self._on_state_request)
        if self._on_proposal:
            self._spawn(self._answer_proposals, self._on_proposal)

    def _spawn(self, work: Callable[..., None], *args: object) -> threading.Thread:
        thread = threading.Thread(target=work, args=args, name=f"waggle-{self.id}", daemon=True)
        thread.start()
        return thread

    def _pump(self) -> None:
        while not self._session.closed:
            self._session.wait(-1 if self._session.native.ready() else 50)
            self._session.pump()
