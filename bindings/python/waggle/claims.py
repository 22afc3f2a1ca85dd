"""What the `with` blocks of hold() and next_task() work on."""

import math
import time
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Literal, Never, Protocol, TypeAlias

from ._fence import Fence
from ._follow_ups import FollowUps
from ._session import Session
from .errors import TaskStopped, WaggleError
from .values import Call, Duration, Reply, value_of

StopReason: TypeAlias = Literal["cancelled", "deadline", "lost", "interrupted"]


class Claim:
    """A held claim. Stop the work that it protects once `lost` is true."""

    wants_changes = False

    def __init__(self, session: Session, grant: Reply) -> None:
        self.pattern: str = grant["pattern"]
        self.token: int = grant["token"]
        self._checkpoint: Any = value_of(grant.get("checkpoint", {}))
        self.lost = False
        self._session = session
        session.listen(self)
        for event in session.recent_losses.copy():  # one may have followed the grant at once
            self.on_event(event)

    @property
    def checkpoint(self) -> Any:
        """What the previous holder stored. Store your own with claim_renew()."""
        return self._checkpoint

    @checkpoint.setter
    def checkpoint(self, value: Never) -> None:
        raise AttributeError("an assignment cannot store a checkpoint; call "
                             f"agent.claim_renew({self.pattern!r}, checkpoint=...)")

    def on_event(self, event: Reply) -> None:
        if event["event"] == "claim_lost" and event["token"] == self.token:
            self._lose(event["cause"])

    def close(self, error: WaggleError | None = None) -> None:
        self._lose("lost")

    def _lose(self, cause: StopReason) -> None:
        self.lost = True

    def _stop_listening(self) -> None:
        if not self._session.forked:
            self._session.listen(self, False)

    def _ending(self) -> Call:
        """The call that ends the block of hold()."""
        self._stop_listening()
        return {"op": "claim_release", "pattern": self.pattern, "token": self.token}


class _Calls(Protocol):
    """Runs a task's calls on itself. Each kind of agent has its own implementation."""

    def call(self, op: str, field: str | None, **arguments: Any) -> Any: ...
    def step(self, name: str, function: Callable[[], Any], once: bool) -> Any: ...


class Task(Claim):
    """A claimed task. Its `result` and `writes`, both JSON, are committed after the work.

    With an AsyncAgent, await spawn(), charge() and step().
    """

    def __init__(self, session: Session, grant: Reply) -> None:
        self.id: str = grant["task_id"]
        self.title: str = grant["task"].get("title", "")
        self.body: Any = grant["task"].get("body")
        self.results: dict[str, Any] = grant.get("results", {})  # of its dependencies, by id
        self.results_omitted: list[str] = list(grant.get("results_omitted", ()))  # not readable
        self.outcomes: dict[str, dict[str, str]] = grant.get("outcomes", {})  # with `always`
        self.attempt: int = grant["task"].get("attempts", 0) + 1
        self.parent: str | None = grant["task"].get("parent")
        self.traceparent: str | None = grant["task"].get("traceparent")
        # Replaces the backoff if the work raises. It can be the value of a Retry-After header.
        self.retry_after: Duration | None = None
        self.result: Any = None
        self.writes: dict[str, Any] = {}
        self.stop_reason: StopReason | None = None  # set once the work should stop
        self._deadline: float = time.monotonic() + grant["task"].get("deadline_ms", math.inf) / 1000
        self._interrupted = False  # an exception then does not count as an attempt
        self._reported: str | None = None  # the outcome, if the work reported it itself
        self._on_stop: Callable[[], None] | None = None
        self._follow_ups = FollowUps()
        self._fence = Fence(session.swarm, grant["fence"])
        self._steps: dict[str, dict[str, Any]] = grant["task"].get("steps", {})
        self._used_steps: dict[str, object] = {}
        self._worker: Any = None  # the agent, once the work has started
        super().__init__(session, grant)
        session.open_tasks[self.pattern] = self._note_report

    @property
    def agent(self) -> Any:
        """The worker's agent, with its writes fenced by this task from any thread."""
        return self._worker._fenced(self._fence)

    def spawn(self, title: str, *, name: str, **options: Any) -> Any:
        """Adds a child, and returns its id. A retry that uses the name again gets the same child.

        The options are those of task_spawn().
        """
        return self._calls().call("task_spawn", "task_id", parent=self.id, title=title,
                                  name=name, **options)

    def charge(self, amount: float | Decimal | str) -> Any:
        """Adds to what the task has spent. That counts however the attempt ends."""
        return self._calls().call("task_charge", None, task_id=self.id, amount=amount)

    def step(self, name: str, function: Callable[[], Any], *, once: bool = False) -> Any:
        """Returns the result of `function()` as JSON data, which a retry gets without running it.

        With `once`, a step that has begun before and has no result raises MayHaveHappened.
        """
        return self._calls().step(name, function, once)

    def _calls(self) -> _Calls:
        calls: _Calls = self._worker._task_calls(self)
        return calls

    def check(self) -> None:
        """Raises TaskStopped if the work should stop. Blocking work calls it between its steps."""
        if self.stop_reason:
            raise TaskStopped(f"task '{self.id}' has to stop: {self.stop_reason}",
                              {"reason": "stale_token", "cause": self.stop_reason})

    def _lose(self, cause: StopReason) -> None:
        super()._lose(cause)
        if not self._reported:
            self._stop(cause)

    def _stop(self, reason: StopReason) -> None:
        if self.stop_reason is None:
            self.stop_reason = reason
            if self._on_stop:
                self._on_stop()

    def _note_interrupt(self, signal: int = 0) -> None:
        self._interrupted = True

    def _note_report(self, outcome: str) -> None:
        self._reported = outcome
