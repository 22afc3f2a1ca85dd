"""What the `with` blocks of hold() and next_task() work on."""

import asyncio
from typing import Any

from ._session import Session
from .errors import WaggleError
from .values import Call, Duration, Reply, make_call, value_of


class Claim:
    """A held claim. Stop the work that it protects once `lost` is true."""

    wants_changes = False

    def __init__(self, session: Session, grant: Reply) -> None:
        self.pattern: str = grant["pattern"]
        self.token: int = grant["token"]
        self.checkpoint: Any = value_of(grant.get("checkpoint", {}))  # of the previous holder
        self.lost = False
        self._session = session
        session.listen(self)

    def on_event(self, event: Reply) -> None:
        if event["event"] == "claim_lost" and event["token"] == self.token:
            self.close()

    def close(self, error: WaggleError | None = None) -> None:
        self.lost = True

    def _ending(self, error: BaseException | None = None) -> Call:
        """The call that ends the block."""
        if not self._session.forked:
            self._session.listen(self, False)
        return {"op": "claim_release", "pattern": self.pattern, "token": self.token}


class Task(Claim):
    """A claimed task. Its `result` and `writes`, both JSON, are committed after the block."""

    def __init__(self, session: Session, grant: Reply) -> None:
        super().__init__(session, grant)
        self.id: str = grant["task_id"]
        self.title: str = grant["task"].get("title", "")
        self.body: Any = grant["task"].get("body")
        self.results: dict[str, Any] = grant.get("results", {})  # of its dependencies, by id
        self.traceparent: str | None = grant["task"].get("traceparent")
        self.retry_after: Duration | None = None  # replaces the backoff if the block raises
        self.result: Any = None
        self.writes: dict[str, Any] = {}

    def _ending(self, error: BaseException | None = None) -> Call:
        release = super()._ending()
        report = {"task_id": self.id, "token": self.token}
        if error is None:
            writes = [{"key": key, "value": value} for key, value in self.writes.items()]
            return make_call("task_done", dict(report, result=self.result, writes=writes or None))
        # Cancelling is how asyncio ends work that takes too long, which must not repeat for ever.
        if isinstance(error, (Exception, asyncio.CancelledError)):
            failure = dict(report, why=repr(error)[:200], retry_after=self.retry_after)
            return make_call("task_fail", failure, ["retry_after"])
        return release  # an exiting program does not count as an attempt
