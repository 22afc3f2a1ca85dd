"""The state of one call of work(). It never waits, so both kinds of agent can drive it."""

import collections
import contextlib
import math
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Protocol

from ._ending import Ending
from ._session import Results, Session, log
from .claims import Task
from .errors import Conflict, NotFound, Rejected, Timeout, Unavailable, WaggleError
from .values import Call, Duration, checked, seconds

STEP_SECONDS = 0.1  # the longest time between two steps
_BUSY_WAIT_SECONDS = 0.25  # while running tasks may still make others ready
_LONGEST_WAIT_SECONDS = 3600.0
_RETRY_SECONDS = 0.5


class StopEvent(Protocol):
    """A threading.Event or an asyncio.Event."""

    def is_set(self) -> bool: ...


class Pool:
    def __init__(self, session: Session, claim_call: Callable[[float], Call], *, workers: int,
                 wait: Duration | None, count: int | None, patience: float,
                 stop: StopEvent | None, wake: Callable[[], object]) -> None:
        """`claim_call` takes a wait. `wake` asks for a step, from any thread."""
        for name, number in (("workers", workers), ("count", 1 if count is None else count)):
            if not isinstance(number, int) or number < 1:
                raise Rejected(f"{name} must be a whole number above 0, not {number!r}")
        self._wait = math.inf if wait is None else seconds(wait)
        if not self._wait >= 0:
            raise Rejected(f"wait must not be negative, not {wait!r}")
        session.check_open()
        self._session = session
        self._claim_call = claim_call
        self._workers = workers
        self._claims_left = math.inf if count is None else count
        self._patience = patience
        self._stop_event = stop
        self._wake = wake
        self._running: dict[Task, Ending | None] = {}
        self._outcomes: collections.Counter[str] = collections.Counter()
        self._claim: tuple[int, Future[Results]] | None = None
        self._claim_is_last = self._completed_since_claim = False
        self._idle_since = self._claim_at = time.monotonic()
        self._stopping = self._announced_stop = self._announced_outage = False
        self._error: BaseException | None = None

    @property
    def finished(self) -> bool:
        return not (self._claims_left or self._running or self._claim)

    def outcomes(self) -> collections.Counter[str]:
        """Raises whatever ended the pool early."""
        if self._error:
            raise self._error
        return self._outcomes

    def stop(self) -> None:
        """May be called from a signal handler."""
        self._stopping = True
        for task, ending in list(self._running.items()):
            if not ending:
                task._stop("interrupted")
        self._wake()

    def step(self) -> Task | None:
        """Returns a task to start. Its work must run inside attempt()."""
        if self._session.closed or self._session.failure:
            self._error = self._error or self._session.failure
            self._stopping = True
        if self._stop_event and self._stop_event.is_set():
            self._stopping = True
        self._collect_outcomes()
        if self._stopping:
            self._wind_down()
            return None
        task = self._take_answer()
        if self._claims_left and not self._claim and time.monotonic() >= self._claim_at:
            if len(self._running) < self._workers:
                self._ask(self._next_wait())
            elif self._can_ask_ahead():
                self._ask(0)
        return task

    @contextlib.contextmanager
    def attempt(self, task: Task) -> Iterator[None]:
        """Reports what happens in the block, and swallows its exception."""
        try:
            yield
        except BaseException as error:
            if isinstance(error, (KeyboardInterrupt, SystemExit)):
                self._error = self._error or error
                self.stop()
            elif not task.stop_reason:
                log.warning("task '%s' failed", task.id, exc_info=error)
            self.end(task, error)
        else:
            self.end(task, None)

    def end(self, task: Task, error: BaseException | None) -> None:
        """Does nothing if the attempt has ended already."""
        if task in self._running and not self._running[task]:
            self._running[task] = ending = Ending(task, error)
            ending.outcome.add_done_callback(lambda _: self._wake())
            if error is None:
                self._completed_since_claim = True
                self._wake()

    def close(self) -> None:
        """Asks the work that still runs to stop, and gives up the wait for a task."""
        self.stop()
        if self._claim:
            (ticket, answer), self._claim = self._claim, None
            self._session.abandon(ticket)
            answer.add_done_callback(lambda late: self._session.discard(late.result()))

    def _collect_outcomes(self) -> None:
        for task, ending in list(self._running.items()):
            if not ending:
                continue
            if ending.outcome.done():
                outcome = ending.outcome.result()
            elif self._stopping and time.monotonic() > ending.changed_at + self._patience:
                outcome = "unknown"
            else:
                continue
            del self._running[task]
            self._outcomes[outcome] += 1
            self._idle_since = max(self._idle_since, ending.changed_at)
            if ending.refusal or outcome == "unknown":
                log.warning("task '%s': %s: %s", task.id, outcome, ending.refusal or "no answer")
            else:
                log.info("task '%s': %s", task.id, outcome)

    def _wind_down(self) -> None:
        self._claims_left = 0
        if not self._announced_stop:
            self._announced_stop = True
            self.close()
            if self._running:
                log.warning("stopping; waiting for the tasks %s",
                            ", ".join(task.id for task in self._running))

    def _can_ask_ahead(self) -> bool:
        """A request that follows an unanswered report shares its round trip."""
        working = list(self._running.values()).count(None)
        return (self._completed_since_claim and self._session.connected
                and working < self._workers and len(self._running) < 2 * self._workers)

    def _next_wait(self) -> float:
        if self._running:
            return max(self._wait, _BUSY_WAIT_SECONDS)
        return max(self._idle_since + self._wait - time.monotonic(), 0)

    def _ask(self, wait: float) -> None:
        self._completed_since_claim = False
        self._claim_is_last = not self._running and wait <= _LONGEST_WAIT_SECONDS
        answer: Future[Results] = Future()
        answer.add_done_callback(lambda _: self._wake())
        try:
            call = self._claim_call(min(wait, _LONGEST_WAIT_SECONDS))
            self._claim = self._session.submit([call], answer.set_result), answer
        except WaggleError as error:
            self._refused(error)

    def _take_answer(self) -> Task | None:
        if not self._claim or not self._claim[1].done():
            return None
        [result], self._claim = self._claim[1].result(), None
        try:
            task = Task(self._session, checked(result))
        except WaggleError as error:
            self._refused(error)
            return None
        self._announced_outage = False
        self._claims_left -= 1
        self._running[task] = None
        return task

    def _refused(self, error: WaggleError) -> None:
        if isinstance(error, (NotFound, Conflict)):
            if self._claim_is_last:
                self._claims_left = 0
        elif isinstance(error, (Timeout, Unavailable)):
            if not self._announced_outage:
                log.warning("cannot get a task, retrying: %s", error)
            self._announced_outage = True
            self._claim_at = time.monotonic() + _RETRY_SECONDS
        else:
            self._error = error
            self._claims_left = 0
