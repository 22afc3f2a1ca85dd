"""Conflict resolution strategies."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field, replace
from datetime import datetime, timezone
from typing import Any, Literal, TypeAlias

from . import _native
from .errors import Conflict, Rejected
from .offers import Offer, offers_json
from .values import to_json, value_of

Strategy: TypeAlias = Literal["lww", "fww", "crdt", "vector", "quorum", "merge", "manual", "keep"]


@dataclass(frozen=True)
class StateVersion:
    """One version of a key."""

    state_key: str
    value: Any
    version: int = 0
    timestamp: datetime = field(default_factory=lambda: datetime.now(timezone.utc))
    agent_id: str = ""
    metadata: Mapping[str, Any] = field(default_factory=dict)
    deleted: bool = False
    # A resolved counter's value and the totals in it. replace() copies it, and asdict() omits it.
    _sum: InitVar[Any] = None
    # Set by delta_sync(), which resumes from it.
    cursor: str | None = field(default=None, compare=False, kw_only=True)

    def __post_init__(self, _sum: Any) -> None:
        if _sum:
            object.__setattr__(self, "_sum", _sum)


def _offer(key: str, one: StateVersion) -> Offer:
    return Offer(key, one.value, one.metadata.get("crdt_type"), one.timestamp,
                 one.metadata.get("vector_clock"))


def _is_counter(one: StateVersion) -> bool:
    return one.metadata.get("crdt_type") == "counter"


def _totals(one: StateVersion) -> Sequence[StateVersion]:
    """The versions that an earlier result of a counter stands for, or else the version itself."""
    if one.agent_id != "~coordinator" or one.deleted:
        return [one]
    value, totals = getattr(one, "_sum", None) or (None, None)
    return [*totals] if totals and value == one.value else [one]


def _check_counted_once(versions: Sequence[StateVersion]) -> None:
    """A sum that could not be split into its totals must not meet one of them."""
    agents = {one.agent_id for one in versions} - {"~coordinator", ""}
    for one in versions:
        if agents and one.agent_id == "~coordinator" and not one.deleted:
            _, totals = getattr(one, "_sum", None) or (None, [one])
            if any(part.agent_id in agents or part.agent_id == one.agent_id for part in totals):
                raise Rejected(f"an earlier result of '{one.state_key}' may already include these "
                               "agents' totals; pass the agents' own versions, or give it another "
                               "agent_id to add it as a separate total")


def _check(versions: Sequence[StateVersion]) -> None:
    if not versions:
        raise Rejected("expected one or more versions")
    for one in versions:
        for name, kind in ("timestamp", datetime), ("agent_id", str), ("version", int):
            if not isinstance(value := getattr(one, name), kind):
                raise Rejected(f"{name} must be of type {kind.__name__}, not {value!r}")
        if not 0 <= one.version < 2**64:
            raise Rejected(f"version is out of range: {one.version}")


def _age(one: StateVersion) -> tuple[object, ...]:
    """Sorts oldest first. The other fields only make the order total."""
    return (one.timestamp.timestamp(), one.agent_id, one.version,
            offers_json([_offer(one.state_key, one)]), one.deleted,
            sorted(map(repr, one.metadata.items())))


@dataclass(frozen=True)
class ConflictResolver:
    """How differing values are resolved. `otherwise` applies if `strategy` cannot decide."""

    strategy: Strategy = "lww"
    otherwise: Strategy = "keep"
    quorum: float = 0.51

    def __post_init__(self) -> None:
        if not 0.5 < self.quorum <= 1:
            raise Rejected("quorum must be above 0.5 and at most 1")
        _native.check_policies(to_json([self._policy()]))

    def resolve(self, state_key: str, versions: Sequence[StateVersion]) -> StateVersion:
        """Decides as a round would. Metadata can give a `crdt_type` and a `vector_clock`.

        The order of the versions does not matter. If several have the same `agent_id`, all take
        part, but only the latest has that agent's vote, or its total of a counter.
        """
        _check(versions)
        newest = max(one.version for one in versions)
        if self.strategy == "crdt" or any(map(_is_counter, versions)):
            versions = [part for one in versions for part in _totals(one)]
        if any(map(_is_counter, versions)):
            _check_counted_once(versions)
        versions = sorted(versions, key=_age)
        offers = [_offer(state_key, one) for one in versions]
        result = json.loads(_native.resolve(to_json(self._policy()), offers_json(offers),
                                            [(one.agent_id, one.version) for one in versions]))
        if "winner" in result:
            return versions[int(result["winner"])]
        if "type" not in result:
            cause = self._why_undecided(versions) or result.get("text", result["outcome"])
            raise Conflict(f"{self.strategy} cannot resolve '{state_key}': {cause}", result)
        joined = StateVersion(state_key, value_of(result), newest, agent_id="~coordinator")
        if any(map(_is_counter, versions)):  # so that resolving it again counts no agent twice
            latest = {one.agent_id or at: one for at, one in enumerate(versions)}
            return replace(joined, _sum=(joined.value, [
                replace(one, metadata={**one.metadata, "crdt_type": "counter"})
                for one in latest.values()]))
        return joined

    def _why_undecided(self, versions: Sequence[StateVersion]) -> str | None:
        """The causes that a round never meets, so that its own explanation would mislead."""
        if any(one.metadata.get("crdt_type", "register") != "register" for one in versions):
            if self.strategy not in ("quorum", "manual") and any(one.deleted for one in versions):
                return "a deleted version cannot be joined with a CRDT; leave it out"
        elif (self.strategy, self.otherwise) == ("merge", "keep"):
            return "the versions have no common ancestor to merge from; set `otherwise`"
        return None

    def _policy(self) -> dict[str, Any]:
        return {"strategy": self.strategy, "otherwise": self.otherwise, "quorum": self.quorum}
