"""Feeds of named events, presence watches and open proposals."""

import itertools
import re
import time
from collections.abc import Collection, Mapping
from typing import Any

from ._session import Results, Session
from .changes import Change
from .errors import WaggleError, error_from
from .streams import Feed
from .values import Call, Reply

_REMEMBERED_MAX = 10_000


class EventFeed(Feed[Reply]):
    def __init__(self, session: Session, names: Collection[str]) -> None:
        self._names = names
        self.wants_changes = "change" in names or "ephemeral" in names
        super().__init__(session)

    def on_event(self, event: Reply) -> None:
        if not self._names or event["event"] in self._names:
            self.push(event)


class StateRequestFeed(Feed[Reply]):
    """Adds to each request its `deadline` on the monotonic clock, and drops expired ones."""

    def on_event(self, event: Reply) -> None:
        if event["event"] != "state_request":
            return
        now = time.monotonic()
        with self.lock:
            self.replace([one for one in self.items if one["deadline"] > now])
        self.push(Reply(event, deadline=now + event["remaining_ms"] / 1000))


class AreaFeed(Feed[Reply]):
    _numbers = itertools.count(1)

    def __init__(self, session: Session, call: Call) -> None:
        self._name = call.setdefault("watch", f"python-{next(self._numbers)}")
        super().__init__(session)
        session.submit([call], self._on_started)

    def _on_started(self, results: Results) -> None:
        if results[0].get("ok") is False:
            self.close(error_from(results[0]))

    def on_event(self, event: Reply) -> None:
        if event.get("watch") == self._name:
            self.push(event)
            if event["event"] == "watch_ended":
                self.close()

    def close(self, error: WaggleError | None = None) -> None:
        if not self.closed:
            self.session.send({"op": "presence_unwatch", "watch": self._name})
        super().close(error)


class Ballots:
    """Picks out, once each, the open proposals on which an agent may vote."""

    def __init__(self, agent_id: str) -> None:
        self._voters = {agent_id, re.sub(r"~[0-9]+$", "", agent_id)}  # "ada~2" votes for "ada"
        self._seen: dict[str, int] = {}  # when each opened, by key

    def new_proposal(self, change: Change) -> Reply | None:
        proposal: Mapping[str, Any] = change.value or {}
        if proposal.get("state") != "open":
            self._seen.pop(change.key, None)
        elif (self._voters & set(proposal["electorate"])
              and self._seen.get(change.key) != proposal["opened_at"]):
            self._seen[change.key] = proposal["opened_at"]
            if len(self._seen) > _REMEMBERED_MAX:  # a reset hides that proposals have closed
                del self._seen[next(iter(self._seen))]
            return Reply(proposal, id=change.key.removeprefix("~proposal/"))
        return None
