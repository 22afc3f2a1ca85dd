"""The state of one call of work(). It never waits, so both kinds of agent can drive it."""

import collections
import contextlib
import dataclasses
import math
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Protocol

from ._batching import TaskBatches
from ._ending import Ending
from ._interrupts import is_from_signal
from ._session import Results, Session, log
from .claims import Task
from .errors import (Conflict, HeldBack, NotFound, PermanentFailure, Rejected, TaskStopped,
                     Throttled, Timeout, Unavailable, WaggleError)
from .values import Call, Duration, checked, seconds

_STEP_SECONDS = 0.1  # the longest time between two steps, unless the pool is idle
_IDLE_AFTER_SECONDS = 1.0
_IDLE_STEP_SECONDS = 10.0
_BUSY_WAIT_SECONDS = 0.25  # while running tasks may still make others ready
_LONGEST_WAIT_SECONDS = 3600.0
_RETRY_SECONDS = 0.5
_FREE_ENDING_PAUSE_SECONDS = 1.0
# A service manager also signals the work's child processes, so a failure this shortly before or
# after an interrupt is attributed to it.
_BEFORE_INTERRUPT_SECONDS = 0.1
_AFTER_INTERRUPT_SECONDS = 1.0
_STOP_SECONDS = 5.0  # how long work may take to stop
_LAST_ANSWER_SECONDS = 5.0  # how long a stopped pool waits for the answer to a report
_ABANDONED_MAX = 32


class StopEvent(Protocol):
    """A threading.Event or an asyncio.Event."""

    def is_set(self) -> bool: ...


@dataclasses.dataclass
class _Attempt:
    started_at: float
    ending: Ending | None = None
    failure: tuple[BaseException, float] | None = None  # with its time
    warn_at: float | None = None  # that the work has not stopped


class Pool:
    def __init__(self, session: Session, claim_call: Callable[[float, int], Call], *, workers: int,
                 wait: Duration | None, count: int | None, batch: int, grace: Duration,
                 stop: StopEvent | None, wake: Callable[[], object]) -> None:
        """`claim_call` takes a wait and a batch. `wake` asks for a step, from any thread."""
        for name, number in (("workers", workers), ("count", 1 if count is None else count),
                             ("batch", batch)):
            if not isinstance(number, int) or number < 1:
                raise Rejected(f"{name} must be a whole number above 0, not {number!r}")
        self._wait = math.inf if wait is None else seconds(wait)
        self._grace = seconds(grace)
        for name, duration in (("wait", self._wait), ("grace", self._grace)):
            if not duration >= 0:
                raise Rejected(f"{name} must not be negative, not {duration!r}")
        session.check_open()
        self._session = session
        self._claim_call = claim_call
        self._workers = workers
        self._batch = batch
        self._batches = TaskBatches(session)
        self._claims_left = math.inf if count is None else count
        self._stop_event = stop
        self.stop_wakes = stop is None  # or else it must be polled
        self._wake = wake
        self._running: dict[Task, _Attempt] = {}
        # These occupy a worker. So does a report with writes, which the next task must see, or one
        # that waits for follow-ups, which a crash in the next task would lose.
        self._working: set[Task] = set()
        self._abandoned: set[Task] = set()  # their functions still run
        self._ending = threading.Lock()
        self._outcomes: collections.Counter[str] = collections.Counter()
        self._claims: dict[Future[Results], int | None] = {}  # the unanswered ones, with tickets
        self._ready = 0  # how many further tasks may be ready, and are not asked for
        self._claim_is_last = self._completed_since_claim = False
        self._idle_since = self._claim_at = time.monotonic()
        self._interrupted_at = self._grace_ends_at = self._stopped_at = math.inf
        self.signalled = False
        self._stopping = self._announced_stop = self._announced_outage = False
        self._error: BaseException | None = None

    @property
    def finished(self) -> bool:
        return not (self._claims_left or self._running or self._claims)

    @property
    def is_idle(self) -> bool:
        """True if it has only waited for a task for a while."""
        return (bool(self._claims) and not self._running
                and time.monotonic() >= self._idle_since + _IDLE_AFTER_SECONDS)

    def pause(self) -> float:
        """The time until the next step, unless the pool asks for one sooner."""
        if not self.is_idle:
            return _STEP_SECONDS
        if not self.stop_wakes and isinstance(self._stop_event, threading.Event):
            self.stop_wakes = True
            threading.Thread(target=self._watch, args=[self._stop_event], name="waggle-stop",
                             daemon=True).start()
        return _IDLE_STEP_SECONDS if self.stop_wakes else _STEP_SECONDS

    def outcomes(self) -> collections.Counter[str]:
        """Raises whatever ended the pool early."""
        if self._error:
            raise self._error
        return self._outcomes

    def on_signal(self, number: int) -> None:
        drains = number == signal.SIGTERM and not self.signalled
        self.signalled = True
        if drains:
            self._drain()
        else:
            self.stop()

    def stop(self) -> None:
        """May be called from a signal handler."""
        self._stopping = True
        self._stopped_at = min(self._stopped_at, time.monotonic())
        for task, attempt in list(self._running.items()):
            if not attempt.ending:
                task._stop("interrupted")
        self._wake()

    def step(self) -> Task | None:
        """Returns a task to start. Call end() after its work."""
        if self._session.closed or self._session.failure:
            self._error = self._error or self._session.failure
        if not self._stopping:
            if self._stop_event and self._stop_event.is_set():
                self._drain()
            if (self._session.closed or self._session.failure
                    or time.monotonic() >= self._grace_ends_at):
                self.stop()
        self._advance_attempts()
        if self._stopping or self._error or self._interrupted_at < math.inf:
            self._wind_down()
            return None
        task = self._take_answer()
        if self._claims_left and not self._claims and time.monotonic() >= self._claim_at:
            if not task and self._batches.waiting and self._has_room():
                task = self._start(self._batches.take())
            if self._claims_left:
                self._fill_free_place()
        self._fill_other_places()
        return task

    def end(self, task: Task, error: BaseException | None) -> None:
        """Takes what the work raised, from any thread. The caller must then bring about a step."""
        if error is not None and is_from_signal(error):
            self._error = self._error or error
            self.stop()
        attempt = self._running.get(task)
        if error is not None and attempt and not (task.stop_reason or isinstance(error, Throttled)):
            log.warning("task '%s' failed", task.id, exc_info=error)
            if not isinstance(error, PermanentFailure):
                attempt.failure = error, time.monotonic()
        if not (attempt and attempt.failure) or self._stopping:
            self._report(task, error)
        self._abandoned.discard(task)

    def close(self) -> None:
        """Asks the work that still runs to stop, and gives up the wait for a task."""
        self.stop()
        self._stop_claiming()
        for task, attempt in self._running.items():
            if attempt.failure:
                self._report(task, attempt.failure[0])

    def _watch(self, stop: threading.Event) -> None:
        while not (stop.wait(_IDLE_STEP_SECONDS) or self._stopping):
            pass
        self._wake()

    def _drain(self) -> None:
        self._interrupted_at = min(self._interrupted_at, time.monotonic())
        if self._grace:
            self._grace_ends_at = self._interrupted_at + self._grace
            if self._claims:
                self._wake()
        else:
            self.stop()

    def _advance_attempts(self) -> None:
        for task, attempt in list(self._running.items()):
            if attempt.ending:
                if attempt.ending.outcome or self._stopping:
                    self._collect_outcome(task, attempt.ending)
            elif attempt.failure:
                self._settle_failure(task, *attempt.failure)
            elif task.stop_reason:
                self._await_stop(task, attempt)

    def _report(self, task: Task, error: BaseException | None) -> bool:
        """Returns false if the attempt has ended already."""
        with self._ending:
            attempt = self._running.get(task)
            if not attempt or attempt.ending:
                return False
            defers = self._batches.note_end(task, time.monotonic() - attempt.started_at)
            reports_now = task._follow_ups.is_empty()
            attempt.ending = Ending(task, error, self._wake, defers)
            if reports_now and not task.writes:
                self._working.discard(task)
        self._batches.note_report()
        if attempt.ending.outcome:  # its wake-up may have come before the assignment
            self._wake()
        if error is None and not (task._reported or task.stop_reason):
            self._completed_since_claim = True
        return True

    def _settle_failure(self, task: Task, error: BaseException, failed_at: float) -> None:
        if abs(failed_at - self._interrupted_at) < _AFTER_INTERRUPT_SECONDS:
            task._note_interrupt()
        if time.monotonic() >= failed_at + _BEFORE_INTERRUPT_SECONDS:
            self._report(task, error)

    def _await_stop(self, task: Task, attempt: _Attempt) -> None:
        """Only a time limit that the user has set lets the pool go on beside the function."""
        now = time.monotonic()
        if now >= min(task._deadline, self._grace_ends_at) + _STOP_SECONDS:
            self._abandon(task)
        elif attempt.warn_at is None:
            attempt.warn_at = now + _STOP_SECONDS
        elif now >= attempt.warn_at:
            attempt.warn_at = math.inf
            log.warning("the work on task '%s' has not stopped, and occupies a worker", task.id)

    def _abandon(self, task: Task) -> None:
        self._abandoned.add(task)
        if self._report(task, TaskStopped("the work was abandoned")):
            log.warning("the work on task '%s' has not stopped, and is abandoned", task.id)
        else:
            self._abandoned.discard(task)
        if len(self._abandoned) >= self._workers + _ABANDONED_MAX:
            self._error = self._error or WaggleError(
                f"{len(self._abandoned)} abandoned functions still run; restart this worker")

    def _collect_outcome(self, task: Task, ending: Ending) -> None:
        if ending.outcome:
            outcome = ending.outcome
        elif time.monotonic() > max(ending.changed_at, self._stopped_at) + _LAST_ANSWER_SECONDS:
            outcome = "unknown"
            self._session.overdue = True
        else:
            return
        del self._running[task]
        self._working.discard(task)
        self._outcomes[outcome] += 1
        self._idle_since = max(self._idle_since, ending.changed_at)
        if outcome in ("given back", "lost"):
            self._claim_at = time.monotonic() + _FREE_ENDING_PAUSE_SECONDS
        if ending.denied:
            self._error = self._error or ending.refusal
        if ending.refusal or outcome == "unknown":
            log.warning("task '%s': %s: %s", task.id, outcome, ending.refusal or "no answer")
        else:
            log.info("task '%s': %s", task.id, outcome)

    def _stop_claiming(self) -> None:
        self._claims_left = 0
        self._batches.close()
        while self._claims:
            answer, ticket = self._claims.popitem()
            if ticket:
                self._session.abandon(ticket)
            answer.add_done_callback(lambda late: self._session.discard(late.result()))

    def _wind_down(self) -> None:
        if not self._announced_stop:
            self._announced_stop = True
            self._stop_claiming()
            if self._running:
                log.warning("stopping; waiting for the tasks %s",
                            ", ".join(task.id for task in self._running))
            if self._working and not self._stopping:
                task = next(iter(self._working))
                call = {"op": "claim_renew", "pattern": task.pattern, "token": task.token,
                        "draining": True}
                with contextlib.suppress(WaggleError):  # it only informs `why`
                    self._session.submit([call], lambda _: None)

    def _fill_free_place(self) -> None:
        if self._batches.waiting:
            if self._has_room():
                self._wake()
        elif len(self._running) < self._workers:
            self._ask(self._next_wait())
        elif self._completed_since_claim and self._has_room():
            self._ask(0)  # it shares the round trip of the unanswered reports

    def _fill_other_places(self) -> None:
        """These requests share a round trip."""
        while (self._ready and not self._batches.waiting and time.monotonic() >= self._claim_at
               and len(self._claims) < min(self._claims_left, self._workers - len(self._running))):
            self._ask(0, is_extra=True)

    def _has_room(self) -> bool:
        return (len(self._working) < self._workers and self._session.connected
                and len(self._running) < self._workers + max(self._workers, self._batch))

    def _next_wait(self) -> float:
        if self._running:
            return max(self._wait, _BUSY_WAIT_SECONDS)
        return max(self._idle_since + self._wait - time.monotonic(), 0)

    def _ask(self, wait: float, is_extra: bool = False) -> None:
        self._completed_since_claim = False
        self._claim_is_last = not (self._running or is_extra) and wait <= _LONGEST_WAIT_SECONDS
        self._ready = max(self._ready - 1, 0)
        answer: Future[Results] = Future()
        answer.add_done_callback(lambda _: self._wake())
        try:
            call = self._claim_call(min(wait, _LONGEST_WAIT_SECONDS),
                                    1 if is_extra else int(min(self._batch, self._claims_left)))
            self._claims[answer] = self._batches.claim(call, answer.set_result, waits=wait > 0)
        except WaggleError as error:
            self._refused(error)

    def _take_answer(self) -> Task | None:
        answered = [one for one in self._claims if one.done()]
        if not answered:
            return None
        if len(answered) > 1:
            self._wake()
        del self._claims[answered[0]]
        [result] = answered[0].result()
        try:
            task = Task(self._session, checked(result))
        except WaggleError as error:
            self._refused(error)
            return None
        self._announced_outage = False
        self._ready = max(result.get("ready", 0) - len(self._claims), 0)
        return self._start(task)

    def _start(self, task: Task | None) -> Task | None:
        if not task:
            return None
        self._claims_left -= 1
        self._running[task] = _Attempt(time.monotonic())
        self._working.add(task)
        if self._stopping:  # by a signal during this step
            task._stop("interrupted")
        return task

    def _refused(self, error: WaggleError) -> None:
        self._ready = 0
        held_back = error.reply.get("held_back")
        if held_back or isinstance(error, (NotFound, Conflict)):
            if self._claim_is_last:
                self._claims_left = 0
                if held_back:
                    self._error = HeldBack(str(error), {**error.reply, "code": HeldBack.code})
                    self._error.outcomes = self._outcomes
        elif isinstance(error, (Timeout, Unavailable)):
            if not self._announced_outage:
                log.warning("cannot get a task, retrying: %s", error)
            self._announced_outage = True
            self._claim_at = time.monotonic() + _RETRY_SECONDS
        else:
            self._error = error
            self._claims_left = 0
