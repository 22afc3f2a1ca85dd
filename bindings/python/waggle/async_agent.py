"""The asyncio agent. It mirrors Agent."""

import asyncio
import collections
import contextlib
import contextvars
import copy
import inspect
import json
import sys
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from concurrent.futures import Future
from functools import partial
from typing import Any, Self, TypeAlias, TypeVar

from . import handles
from ._agent_base import AgentBase, lost_race, retry_pause, values_by_key
from ._callers import CLAIM_REQUESTS, current_caller, for_caller
from ._cancellation import cancelled_on_stop
from ._ending import Ending
from ._feeds import Ballots, EventFeed
from ._handler_tasks import HandlerTasks
from ._interrupts import on_interrupt
from ._nowait import NoWait
from ._pool import Pool, StopEvent
from ._session import Results, Submit
from ._task_calls import AsyncTaskCalls
from ._transfers import ReadAttempts, download, loaded
from ._update import Replacement, parse_exactly, read_call
from .async_stream import AsyncStream
from .batch import Batch
from .changes import Change
from .claims import Claim, Task
from .errors import Conflict, Rejected, Unavailable, WaggleError
from .offers import StateRequest, send_report
from .values import Call, Duration, File, Reply, checked, make_call, value_of

T = TypeVar("T")
Async: TypeAlias = Coroutine[Any, Any, T]


async def _resolved(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


@contextlib.contextmanager
def _waking_on(stop: StopEvent | None, pool: Pool, wake: Callable[[], None]) -> Iterator[None]:
    async def watch(event: asyncio.Event) -> None:
        pool.stop_wakes = True
        with contextlib.suppress(RuntimeError):  # it belongs to another event loop
            await event.wait()
        pool.stop_wakes = False
        wake()

    with contextlib.ExitStack() as stack:
        if isinstance(stop, asyncio.Event):
            stack.callback(asyncio.create_task(watch(stop)).cancel)
        yield


class AsyncAgent(AgentBase[Async[Reply]]):
    """A member of a swarm, with a local replica. It belongs to one event loop."""

    async def connect(self) -> Self:
        """Waits until the replica has caught up. `async with` calls it."""
        loop, connected = self._attach(), asyncio.Event()
        self._session.on_connected = partial(loop.call_soon_threadsafe, connected.set)
        since = time.monotonic()
        try:
            while self._still_joining(time.monotonic() - since):
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(0.002):
                        await connected.wait()
                connected.clear()
                self._session.pump()
        except BaseException:
            await self._close()
            raise
        finally:
            self._session.on_connected = None
        return self

    _task_calls = AsyncTaskCalls

    async def close(self) -> None:
        """Waits up to 5 s for pending writes, releases all claims and leaves the swarm.

        Raises WorkLost if a write or an offer was lost.
        """
        await self._close()
        self._session.raise_loss()

    async def _close(self) -> None:
        if self._session.closed:
            return
        loop = self._attach()
        since = time.monotonic()
        try:
            self._session.expedite()
            while self._session.draining(since):
                await asyncio.sleep(0.002)
        finally:
            for task in self._handlers:
                if task is not asyncio.current_task():
                    task.cancel()
            self._session.closing = True
            loop.remove_reader(self._session.native)
            closing = loop.run_in_executor(None, self._session.native.close)
            closing.add_done_callback(lambda _: self._session.pump())
            await asyncio.shield(closing)
            self._session.pump()  # the callback is only scheduled if closing had already ended

    async def __aenter__(self) -> Self:
        return await self.connect()

    async def __aexit__(self, kind: object = None, *exception: object) -> None:
        await (self.close() if kind is None else self._close())

    async def wait_stored(self) -> None:
        """Waits until the earlier writes are synced to `data`, which needs no coordinator.

        Raises the first failure since the last call that kept a `nowait` write from being stored.
        """
        self._check_stored(await self._run(self._storage_barrier()))

    @for_caller
    async def get(self, key: str, default: Any = None) -> Any:
        """Reads a value from the replica, including this agent's own writes."""
        self._reads += 1
        if self._reads % 64 == 0:  # a loop that polls a key must let updates in
            await asyncio.sleep(0)
        self._attach()
        session = self._session
        if not session.uploads.held and (cached := session.native.peek(key, current_caller())):
            return value_of(json.loads(cached))
        return value_of(await self._whole(make_call("get", {"key": key}), json.loads), default)

    async def get_file(self, key: str, file: File) -> Reply:
        """Streams a register to a binary file object or a path. Returns the rest of its record.

        Raises NotFound if the key is absent.
        """
        attempts = ReadAttempts()
        while True:
            with attempts:
                record = checked((await self._run([read_call(key, None)]))[0])
                transfer = partial(download, self._session.native, record, file, attempts)
                with self._downloading(transfer) as result:
                    return await asyncio.wrap_future(result)
            await self.delta()

    @for_caller
    async def get_all(self, pattern: str | None = None) -> dict[str, Any]:
        """Reads the values of all matching keys. One of more than 1 MiB is a Detached."""
        return values_by_key(await self.list_records(pattern), pattern)

    async def update(self, key: str, function: Callable[[Any], Any], default: Any = None) -> Any:
        """Replaces a value with `function(value)`, and returns the new one.

        The function is called again if someone else changes the key in between. It must not
        return None. The key keeps its metadata and its time to live, which starts again.
        """
        revision, failures = None, 0
        while True:
            record = await self._whole(read_call(key, revision), parse_exactly)
            replacement = Replacement(record)
            value = await _resolved(function(value_of(record, copy.deepcopy(default))))
            try:
                await self.put(key, **replacement.put_arguments(value))
                return value
            except Conflict as error:
                revision, failures = lost_race(error), failures + 1
            await asyncio.sleep(retry_pause(failures))

    def changes(self, pattern: str = "*", *, since: str | int | None = None,
                timeout: Duration | None = None) -> AsyncStream[Change]:
        """Follows matching keys from now, from a cursor, or from their current values if 0."""
        self._attach()
        return AsyncStream(self._change_feed(pattern, since), timeout)

    def events(self, *names: str, timeout: Duration | None = None) -> AsyncStream[Reply]:
        """Follows events such as "link" or "claim_lost"."""
        self._attach()
        return AsyncStream(EventFeed(self._session, names), timeout)

    def watch_area(self, space: str, *, timeout: Duration | None = None,
                   **options: Any) -> AsyncStream[Reply]:
        """Follows entities. The options are those of presence_watch()."""
        self._attach()
        return AsyncStream(self._area_feed(space, options), timeout)

    @contextlib.asynccontextmanager
    async def pipeline(self, *, atomic: bool = False, eager: bool = False) -> AsyncIterator[Batch]:
        """Sends calls together and raises the first failure. Atomic writes form one commit.

        An eager pipeline is sent while it is filled, so an exception in the block stops only the
        calls that have not left yet.
        """
        batch = Batch(atomic, self._session if eager else None)
        with batch._settling(self._session):
            yield batch
            for calls, submit in batch._to_await(self._session):
                batch._results += await self._run(calls, submit)

    @contextlib.asynccontextmanager
    async def hold(self, pattern: str | None = None, *, path: str | list[str] | None = None,
                   ttl: Duration = 30, wait: Duration = 0) -> AsyncIterator[Claim]:
        """Holds a claim on keys, or on the files at `path`, for the block.

        Raises Conflict if it is taken. After a `wait`, that exception is also a Timeout.
        """
        grant = await self.claim(pattern, path=path, ttl=ttl, wait=wait)
        with self._block(grant):
            async with self._holding(Claim(self._session, grant)) as claim:
                yield claim

    @contextlib.asynccontextmanager
    async def next_task(self, can: Sequence[str] | None = None, *, of: str = "*",
                        ttl: Duration = 30, wait: Duration = 0) -> AsyncIterator[Task]:
        """Claims a task. It is done after the block, or failed if the block raises.

        If the task has to stop, the block is cancelled and raises TaskStopped. Raises NotFound if
        no task is ready. After a `wait`, that exception is also a Timeout.
        """
        grant = await self.task_claim(can, of=of, ttl=ttl, wait=wait, keep_place=True)
        with self._block(grant):
            task = Task(self._session, grant)
            try:
                with (on_interrupt(task._note_interrupt), cancelled_on_stop(task),
                      self._working_on(task)):
                    await self._fetch_results(task)
                    yield task
            except BaseException as error:
                task._interrupted |= isinstance(error, KeyboardInterrupt)
                Ending(task, error)
                raise
            answered: Future[None] = Future()
            answered.set_running_or_notify_cancel()
            ending = Ending(task, None, partial(answered.set_result, None))
            try:
                async with asyncio.timeout(self._report_patience(ttl)):
                    await asyncio.wrap_future(answered)
            except TimeoutError:
                raise self._no_answer() from None
            if ending.refusal:
                raise ending.refusal

    async def work(self, function: Callable[[Task], Any], can: Sequence[str] | None = None, *,
                   of: str = "*", workers: int = 1, ttl: Duration = 30, wait: Duration | None = 0,
                   count: int | None = None, stop: StopEvent | None = None, grace: Duration = 0,
                   batch: int = 1) -> collections.Counter[str]:
        """Runs `function` on up to `workers` tasks at once. Returns a count of each outcome.

        What the function returns is the task's result, and an exception fails the attempt. The call
        ends when no task has been ready for `wait` (None: never), after `count` tasks, when `stop`
        is set, when it is cancelled, or on SIGINT or SIGTERM. It waits for the running functions
        first. SIGTERM and `stop` let them run for up to `grace`. While tasks are short,
        up to `batch` are fetched and reported at once, and a crash can make that many run again.
        Raises HeldBack if `wait` ends while a limit, a pause or a budget holds back its tasks.
        """
        loop, woken, is_waking = self._attach(), asyncio.Event(), False
        running: set[asyncio.Task[None]] = set()

        def wake() -> None:
            nonlocal is_waking
            if not is_waking and not loop.is_closed():
                is_waking = True
                loop.call_soon_threadsafe(set_woken)

        def set_woken() -> None:
            nonlocal is_waking
            is_waking = False
            woken.set()

        pool = self._pool(function, can, of, ttl, wake, workers=workers, wait=wait, count=count,
                          batch=batch, grace=grace, stop=stop)
        with (on_interrupt(pool.on_signal, defers_exit=True), contextlib.closing(pool),
              _waking_on(stop, pool, wake)):
            try:
                await self._drive(pool, function, woken, running)
            except asyncio.CancelledError:
                pool.stop()
                await self._drive(pool, function, woken, running)
                raise
            return pool.outcomes()

    async def decision(self, proposal_id: str, *, timeout: Duration | None = None) -> Reply:
        """Waits until a proposal closes, and returns it with its `state`.

        Raises Conflict if it was approved, but its writes were refused.
        """
        await self.proposal_show(proposal_id)
        async with AsyncStream(self._proposal_feed(proposal_id), timeout) as changes:
            async for change in changes:
                if change.deleted or change.value["state"] != "open":
                    if (proposal := await self.proposal_show(proposal_id))["state"] != "open":
                        return self._checked_decision(proposal)
        raise Unavailable("the agent is closed")

    def counter(self, key: str, type: handles.CounterType | None = None
                ) -> handles.Counter[Async[Reply], Async[int]]:
        return handles.Counter(self, key, type)

    def flag(self, key: str, type: handles.FlagType | None = None
             ) -> handles.Flag[Async[Reply], Async[bool]]:
        return handles.Flag(self, key, type)

    def shared_set(self, key: str, type: handles.SetType | None = None
                   ) -> handles.SharedSet[Async[Reply], Async[set[handles.Element]]]:
        return handles.SharedSet(self, key, type)

    def shared_map(self, key: str) -> handles.SharedMap[Async[Reply], Async[dict[str, Any]]]:
        return handles.SharedMap(self, key)

    def shared_list(self, key: str
                    ) -> handles.SharedList[Async[Reply], Async[list[handles.Element]]]:
        return handles.SharedList(self, key)

    def shared_text(self, key: str) -> handles.SharedText[Async[Reply], Async[str]]:
        return handles.SharedText(self, key)

    @contextlib.asynccontextmanager
    async def _holding(self, claim: Claim) -> AsyncIterator[Claim]:
        try:
            yield claim
            checked((await self._run([claim._ending()]))[0])
        except BaseException:
            self._session.send(claim._ending())
            raise

    async def _whole(self, read: Call, parse: Callable[[bytes], Any]) -> Reply:
        attempts = ReadAttempts()
        while True:
            with attempts:
                record = checked((await self._run([read]))[0])
                if "stub" not in record:
                    return record
                transfer = partial(loaded, self._session.native, record, parse)
                with self._downloading(transfer) as result:
                    return await asyncio.wrap_future(result)
            await self.delta()

    async def _fetch_results(self, task: Task) -> None:
        for omitted in task.results_omitted.copy():
            with self._fetching_result(task, omitted):
                ended = await self.task_wait(omitted, wait=0)
                task.results[omitted] = ended["tasks"][0].get("result")

    async def _work_on(self, task: Task, function: Callable[[Task], Any], pool: Pool,
                       driver: asyncio.Task[Any] | None) -> None:
        error, handled_before = None, sys.exception()
        try:
            with cancelled_on_stop(task), self._working_on(task):
                if task.results_omitted:
                    await self._fetch_results(task)
                if (result := await _resolved(function(task))) is not None:
                    task.result = result
        except BaseException as raised:
            error = raised
        if error is not None and self._ends_handler(error) and driver and driver.cancelling():
            task._stop("interrupted")  # the loop shuts down
        # sys.exit() in a task that the work has started ends the loop, and asyncio.run() cancels
        # all tasks while it handles that exception. This is a crash, and not a requested stop.
        if (error is not None and task.stop_reason == "interrupted" and not pool.signalled
                and isinstance(crash := sys.exception(), SystemExit)
                and crash is not handled_before):
            pool.stop()
            task.stop_reason, error = None, crash
        pool.end(task, error)

    async def _drive(self, pool: Pool, function: Callable[[Task], Any], woken: asyncio.Event,
                     running: set[asyncio.Task[None]]) -> None:
        driver, context = asyncio.current_task(), contextvars.copy_context()

        def step() -> bool:
            if task := pool.step():
                runner = asyncio.create_task(run(task), context=context.copy())
                running.add(runner)
                runner.add_done_callback(partial(ended, task))
            return task is not None

        async def run(task: Task) -> None:
            await self._work_on(task, function, pool, driver)
            # Waking the driver costs more than a short task.
            if (driver and driver.cancelling()) or not step():
                woken.set()

        def ended(task: Task, runner: asyncio.Task[None]) -> None:
            running.discard(runner)
            if runner.cancelled():  # before it started
                task._stop("interrupted")
                pool.end(task, asyncio.CancelledError())
                woken.set()

        while True:
            woken.clear()
            step()
            if pool.finished:
                return
            timer = asyncio.get_running_loop().call_later(pool.pause(), woken.set)
            await woken.wait()
            timer.cancel()

    async def _answer_rounds(self, handler: Callable[[StateRequest], Any]) -> None:
        async def answer(event: Reply) -> None:
            with self._answering(event) as request:
                offers = await _resolved(handler(request))
                send_report(self._session.native.answer, event["number"], offers)

        with self._handler_tasks() as tasks:
            async for event in AsyncStream(self._state_requests):
                await tasks.start(partial(answer, event), event["deadline"])

    async def _answer_proposals(self, handler: Callable[[Reply], Any]) -> None:
        async def answer(proposal: Reply) -> None:
            with self._voting(proposal):
                if (vote := await _resolved(handler(proposal))) is not None:
                    await self._cast(proposal, vote)

        ballots = Ballots(self.id)
        with self._handler_tasks() as tasks:
            async for change in AsyncStream(self._proposal_feed("*")):
                if proposal := ballots.new_proposal(change):
                    closed_by = time.monotonic() + proposal["timeout_ms"] / 1000
                    await tasks.start(partial(answer, proposal), useful_until=closed_by)

    @contextlib.contextmanager
    def _handler_tasks(self) -> Iterator[HandlerTasks]:
        tasks = HandlerTasks(self._handlers)
        with contextlib.closing(tasks), contextlib.suppress(WaggleError):  # the agent has stopped
            yield tasks

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> Async[Reply]:
        # Claims that are requested together exclude each other.
        run = self._run_call if op in CLAIM_REQUESTS else self._run_for_caller
        return run(op, arguments, durations)

    async def _run_call(self, op: str, arguments: dict[str, Any], durations: tuple[str, ...]
                        ) -> Reply:
        results = await self._run([make_call(op, arguments, durations)])
        return self._handed_over(op, arguments, checked(results[0]))

    _run_for_caller = for_caller(_run_call)

    async def _run(self, calls: list[Call], submit: Submit | None = None) -> Results:
        loop = self._attach()
        answer: asyncio.Future[Results] = loop.create_future()

        def resolve(results: Results) -> None:
            if answer.done() or loop.is_closed():
                self._session.discard(results)
            else:
                answer.set_result(results)

        ticket = (submit or self._session.submit)(calls, resolve)
        try:
            self._session.expedite(ticket)
            async with asyncio.timeout(None) as limit:
                timer: asyncio.TimerHandle

                def check_patience() -> None:
                    nonlocal timer
                    if (more := self._more_patience()) > 0:
                        timer = loop.call_later(more, check_patience)
                    else:
                        limit.reschedule(loop.time())

                timer = loop.call_later(self._patience(calls), check_patience)
                try:
                    return await answer
                finally:
                    timer.cancel()
        except BaseException as error:
            self._session.abandon(ticket)
            if answer.done() and not answer.cancelled():
                self._session.discard(answer.result())
            if isinstance(error, TimeoutError):
                raise self._no_answer() from None
            raise

    def _ends_handler(self, error: BaseException) -> bool:
        if isinstance(error, asyncio.CancelledError):  # perhaps only of something it awaited
            task = asyncio.current_task()
            return task is None or task.cancelling() > 0
        return not isinstance(error, Exception)

    def _start(self) -> None:
        self.nowait = NoWait(self._session, self._attach)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._handlers: set[asyncio.Task[None]] = set()
        self._reads = 0

    def _attach(self) -> asyncio.AbstractEventLoop:
        """Binds the agent to the running loop."""
        loop = asyncio.get_running_loop()
        if loop is self._loop:
            return loop
        if self._session.closed:
            self._session.check_open()
        if self._loop is not None:
            raise Rejected("this agent belongs to another event loop; use one agent per loop")
        self._loop = loop
        loop.add_reader(self._session.native, self._session.pump)
        if self._on_state_request:
            self._handlers.add(loop.create_task(self._answer_rounds(self._on_state_request)))
        if self._on_proposal:
            self._handlers.add(loop.create_task(self._answer_proposals(self._on_proposal)))
        return loop
