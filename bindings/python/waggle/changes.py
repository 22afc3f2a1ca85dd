"""Changes of keys, without gaps across reconnects and slow readers."""

import re
import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import repeat
from operator import itemgetter
from typing import Any, NamedTuple

from . import _native
from ._session import Results, Session
from .errors import Overloaded, Rejected, Unavailable, error_from
from .streams import UNREAD_BYTES_MAX, Feed
from .values import Reply, value_of

_UNREAD_DELETION_BYTES_MAX = 256 << 20
_READ_AHEAD_BYTES = 2 << 20
_OVERLOAD_PAUSE = 0.1


@dataclass(frozen=True)
class Change:
    """A key's new state. If `reset` is true, forget all keys; those that exist follow."""

    key: str
    version: int
    deleted: bool
    cursor: str | None  # pass it as `since` to resume; None for ephemeral keys
    record: Mapping[str, Any] = field(repr=False)
    reset: bool = False

    @property
    def value(self) -> Any:
        return value_of(self.record)


class _Page(NamedTuple):
    """The next part of a catch-up."""

    start: str | int  # the cursor of the last change that was passed on
    since: str | int
    rest: int = 0
    # The last change so far. If no other follows, it gets the final cursor.
    withheld: tuple[dict[str, Any], ...] = ()


def _split(cursor: str) -> tuple[str, int]:
    epoch, _, revision = cursor.partition("@")
    return epoch, int(revision)


def backlog_base(cursor: str | int) -> int:
    """BASE of a cursor within a backlog, EPOCH.BASE@REVISION, or else 0.

    client/request_client.h explains that form.
    """
    found = re.match(r"\w+\.(\d{1,18})@", str(cursor))
    return int(found[1]) if found else 0


def cursors_of(records: Sequence[Mapping[str, Any]], start: str, end: str, base: int) -> list[str]:
    """The cursor after each record of a delta, which is sorted by version.

    Resuming within a commit repeats that commit instead of skipping its rest.
    """
    epoch, last = _split(end)
    cursors = []
    for record, following in zip(records, records[1:]):
        if record["version"] < min(following["version"], last + 1):
            start = f"{epoch}.{base}@{record['version']}"
        cursors.append(start)
    return [*cursors, end]


class ChangeFeed(Feed[Change]):
    wants_changes = True
    capacity = 10_000

    def __init__(self, session: Session, pattern: str, since: str | int | None, *,
                 partial: bool = False) -> None:
        self._pattern = pattern
        self._subscribed = self._check_subscribed(session) if partial else None
        self._prefix = pattern.replace("?", "*").partition("*")[0]
        self._fetching = since is not None
        self._fetched = ("", 0)
        self._ahead = False  # the agent's replica may not have reached `_fetched` yet
        self._held: list[Reply] = []  # live events that arrive during a fetch
        self._held_bytes = 0
        self._retry_from: _Page | None = None
        self._next_page: _Page | None = None  # it waits for the reader
        super().__init__(session)
        if since is not None:
            self._fetch(_Page(since, since, backlog_base(since)))

    def on_event(self, event: Reply) -> None:
        name = event["event"]
        if name in ("link", "ready") and self._retry_from is not None and self.session.connected:
            self._fetch(self._retry_from)
        elif name in ("subscriptions", "subscription_expired") and self._subscribed is not None:
            try:
                self._subscribed = self._check_subscribed(self.session)
            except Rejected as error:
                self.close(error)
        elif name == "ephemeral":
            self._push_records(self._matching(event["changes"]), repeat(None))
        elif name in ("change", "lagged") and self._fetching:
            self._hold(event)
        elif name == "lagged":
            self._fetch(_Page(event["from"], event["from"]))
        elif name == "change":
            self._push_live(event)

    def pop(self) -> Change | None:
        change = super().pop()
        if change is not None and change.cursor is not None and not change.reset:
            self.session.received(change.key, change.version, change.deleted)
        if self._next_page:
            self._read_ahead()
        return change

    def size_of(self, item: Change) -> int:
        return len(repr(item.record))

    def on_overflow(self) -> None:
        latest: dict[str, Change] = {}
        for change in self.items:
            if change.reset:
                latest.clear()
            latest.pop(change.key, None)
            latest[change.key] = change
        # Without the dropped changes, the earlier cursors are within a backlog.
        *earlier, last = latest.values()
        self.replace([*(replace(one, cursor=one.cursor.replace("@", ".1@"))
                        if one.cursor and not backlog_base(one.cursor) else one
                        for one in earlier), last])
        self.capacity = max(ChangeFeed.capacity, 2 * len(latest))
        self.byte_capacity = max(ChangeFeed.byte_capacity, 2 * self.bytes)
        # The other changes are bounded by the size of the state.
        if sum(self.size_of(one) for one in self.items if one.deleted) > _UNREAD_DELETION_BYTES_MAX:
            super().on_overflow()

    def _hold(self, event: Reply) -> None:
        if self._held_bytes <= UNREAD_BYTES_MAX:  # beyond that, the changes are fetched
            self._held.append(event)
            self._held_bytes += len(repr(event))

    def _check_subscribed(self, session: Session) -> list[str]:
        """Returns the subscribed patterns. On a partial replica, "*" means all of them."""
        return session.native.check_subscribed("" if self._pattern == "*" else self._pattern)

    def _is_followed(self, key: str) -> bool:
        return self._subscribed is None or any(_native.glob_match(pattern, key)
                                               for pattern in self._subscribed)

    def _push_live(self, event: Reply) -> None:
        epoch, revision = _split(event["to"])
        # The epoch of `resume` changes with the access rules, which can reveal older keys.
        same_rules = _split(event.get("resume", event["to"]))[0] == self._fetched[0]
        if self._ahead and not same_rules:
            # The event says what differs from the replica, but the reader has got further.
            fetched = "{}@{}".format(*self._fetched)
            return self._fetch(_Page(fetched, fetched))
        known = self._fetched[1] if same_rules else -1
        self._ahead = revision < known
        if revision <= known:
            return
        start, end = event["from"] or "0", event.get("resume", event["to"])
        if "resume" in event and event["from"]:
            # A snapshot may be the result of new rules, which its start must not name.
            continues = event["source"] != "snapshot" and start.startswith(epoch) and _split(end)[1]
            start = f"{_split(end)[0]}@{_split(start)[1]}" if continues else "0"
        if event.get("cleared"):
            self._push_reset(start if event["changes"] else end)
            known = -1
        records = self._matching(one for one in event["changes"]
                                 if one["version"] > known or one.get("deleted"))
        # A snapshot's changes lead from the replica to the new state only all together.
        self._push_records(records, [start] * (len(records) - 1) + [end]
                           if event["source"] == "snapshot" else cursors_of(records, start, end, 1))

    def _read_ahead(self) -> None:
        with self.lock:
            if self.closed or self.bytes > _READ_AHEAD_BYTES:
                return
            page, self._next_page = self._next_page, None
        if page:
            self._fetch(page)

    def _fetch(self, page: _Page) -> None:
        self._fetching, self._retry_from = True, None
        call = {"op": "changes", "since": page.since, "prefix": self._prefix, "or_snapshot": True,
                "~page": page.rest}
        try:
            self.session.submit([call], lambda results: self._on_fetched(page, results))
        except Overloaded:
            self._next_page = page
            retry = threading.Timer(_OVERLOAD_PAUSE, self._read_ahead)
            retry.daemon = True
            retry.start()
        except Unavailable as error:
            self.close(error)

    def _on_fetched(self, page: _Page, results: Results) -> None:
        delta = results[0]
        if self.closed:
            return
        if delta.get("code") in ("unavailable", "timeout", "unknown"):
            self._retry_from = page
            if self.session.connected:
                self._fetch(page)
        elif delta.get("ok") is False:
            self.close(error_from(delta))
        else:
            if delta["snapshot"] and page.since != 0:
                self._push_reset("0")
            start, records, base = str(page.start), list(page.withheld), page.rest or 1
            if delta["snapshot"]:
                start, records, base = "0", [], _split(delta["to"])[1]
            records += self._matching(one for one in delta["changes"]
                                      if self._is_followed(one["key"]))
            cursors = cursors_of(records, start, delta["to"], delta.get("rest", base))
            if "rest" in delta:
                self._push_records(records[:-1], cursors)
                self._next_page = _Page([start, *cursors][-2], delta["to"], delta["rest"],
                                        tuple(records[-1:]))
                return self._read_ahead()
            self._push_records(records, cursors)
            self._fetched, self._fetching, self._ahead = _split(delta["to"]), False, True
            held, self._held = self._held, []
            if self._held_bytes > UNREAD_BYTES_MAX:
                held = [Reply({"event": "lagged", "from": delta["to"]})]
            self._held_bytes = 0
            for event in held:
                self.on_event(event)

    def _push_reset(self, cursor: str) -> None:
        self.push(Change("", 0, True, cursor, {}, reset=True))

    def _matching(self, records: Iterable[dict[str, Any]]) -> Results:
        return sorted((one for one in records if matches_key(self._pattern, one["key"])),
                      key=itemgetter("version"))

    def _push_records(self, records: Results, cursors: Iterable[str | None]) -> None:
        for record, cursor in zip(records, cursors):
            self.push(Change(record["key"], record["version"], "deleted" in record, cursor, record))


def matches_key(pattern: str, key: str) -> bool:
    """A leading wildcard does not match the ~ keys of claims, tasks and proposals."""
    return (key[0] != "~" or pattern.startswith("~")) and _native.glob_match(pattern, key)
