"""Full and delta synchronization through an embedded or a running coordinator."""

import os
from collections.abc import Mapping, Sequence
from datetime import datetime, timezone
from typing import Any, Literal, Self

from .changes import backlog_base, cursors_of
from .coordinator import SwarmCoordinator
from .errors import NotFound, RoundFailed, Stale
from .memory import MemoryProvider
from .resolver import ConflictResolver, StateVersion
from .values import value_of


class StateSynchronizer:
    """Create it before the agents, because it configures an embedded coordinator. Thread-safe.

    `coordinator` can also be the address of a running one. Keys then come from the user's settings.
    """

    def __init__(self, coordinator: SwarmCoordinator | str | None = None,
                 memory: MemoryProvider | None = None,
                 conflict_resolver: ConflictResolver | None = None,
                 default_timeout_ms: int = 10_000, *, raise_on_failure: bool = True) -> None:
        self.coordinator = (SwarmCoordinator() if coordinator is None
                            else SwarmCoordinator._of(coordinator))
        self.memory = memory or MemoryProvider()
        self.conflict_resolver = conflict_resolver or ConflictResolver()
        self.default_timeout_ms = default_timeout_ms
        self.raise_on_failure = raise_on_failure
        data = self.memory.directory and os.path.join(self.memory.directory, "state")
        self.coordinator._configure(data, conflict_resolver)
        self.memory._coordinator = self.coordinator

    def synchronize_state(self, swarm_id: str, state_key: str | Sequence[str],
                          timeout_ms: int | None = None, *,
                          priority: Literal["normal", "high", "critical"] | None = None,
                          min_offers: int | None = None) -> bool:
        """Runs a round over keys or globs and returns True.

        A failed round raises RoundFailed, or returns False without `raise_on_failure`.
        With `min_offers`, it fails and commits nothing unless that many members offer in time.
        """
        timeout = (timeout_ms or self.default_timeout_ms) / 1000
        try:
            self.coordinator.client(swarm_id).sync(state_key, timeout=timeout, priority=priority,
                                                   min_offers=min_offers)
        except RoundFailed:
            if self.raise_on_failure:
                raise
            return False
        return True

    def delta_sync(self, swarm_id: str, since_version: int | str) -> list[StateVersion]:
        """The keys changed after a change's `cursor`, oldest first; with 0, all keys.

        Raises Stale if the cursor is too old or from another history. Then forget all keys, and
        start again from 0. A bare version is taken for one of the current history.
        """
        base = backlog_base(since_version)
        try:
            delta = self.coordinator.client(swarm_id).delta_sync(since_version)
        except NotFound as error:
            if base or str(since_version).rpartition("@")[2] != "0":
                raise Stale(f"there is no delta from {since_version}: {error}") from None
            return []
        start, end = str(since_version), delta["to"]
        if delta["snapshot"]:
            if base:
                raise Stale(f"{start} is within the first commit of the whole state")
            epoch, _, head = end.partition("@")
            start, base = f"{epoch}.{head}@0", int(head)
        records = [one for one in delta["changes"] if not one["key"].startswith("~")]
        return list(map(_version_of, records, cursors_of(records, start, end, base or 1)))

    def get_state(self, swarm_id: str, state_key: str) -> StateVersion | None:
        try:
            return _version_of(self.coordinator.client(swarm_id)._whole_record(state_key))
        except NotFound:
            return None

    def get_state_version(self, swarm_id: str, state_key: str) -> int | None:
        state = self.get_state(swarm_id, state_key)
        return state.version if state else None

    def clear_state(self, swarm_id: str, state_key: str | None = None) -> bool:
        """Deletes one key, or all. Returns False if the key or swarm does not exist."""
        client = self.coordinator.client(swarm_id)
        try:
            if state_key is None:
                client.clear(yes=True)
            else:
                client.delete(state_key)
        except NotFound:
            return False
        return True

    def close(self) -> None:
        """Closes the memory provider, and the coordinator or the connections to it."""
        self.memory.close()
        self.coordinator.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


def _version_of(record: Mapping[str, Any], cursor: str | None = None) -> StateVersion:
    time = record.get("committed_at")  # a deletion has none
    return StateVersion(record["key"], value_of(record), record["version"],
                        datetime.fromisoformat(time) if time else datetime.now(timezone.utc),
                        record.get("writer", ""), record.get("metadata", {}), "deleted" in record,
                        cursor=cursor)
