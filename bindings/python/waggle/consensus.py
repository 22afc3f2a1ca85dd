"""Votes among the agents of an embedded or a running coordinator."""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

from .coordinator import SwarmCoordinator
from .errors import Rejected, Unavailable
from .values import Reply

_ALGORITHMS: dict[str, dict[str, Any]] = {
    "quorum": {},
    "supermajority": {"threshold": "supermajority"},
    "strong": {"threshold": "strong"},
    "unanimous": {"threshold": "unanimous"},
    "cast": {"cast": True, "participation": 0.5},
    "independent": {"groups": 2},
}


@dataclass(frozen=True)
class ConsensusResult:
    """True only if approved. `record` is the closed proposal."""

    decision: Literal["approved", "rejected", "no_quorum", "timeout", "cancelled", "superseded"]
    proposal_id: str
    votes: Mapping[str, Any]
    record: Reply

    def __bool__(self) -> bool:
        return self.decision == "approved"


class ConsensusManager:
    """Agents vote through `on_proposal`. `swarm_id` defaults to the only swarm with agents."""

    def __init__(self, coordinator: SwarmCoordinator | str, default_algorithm: str = "quorum", *,
                 swarm_id: str | None = None) -> None:
        """`coordinator` can be an address, as for StateSynchronizer."""
        self.coordinator = SwarmCoordinator._of(coordinator)
        self.default_algorithm = default_algorithm
        self.swarm_id = swarm_id
        self._algorithms = dict(_ALGORITHMS)

    def register_algorithm(self, name: str, **options: Any) -> None:
        """Names a set of propose() options, such as `threshold` and `weights`."""
        self._algorithms[name] = options

    def request_consensus(self, proposal: Any, algorithm: str | None = None,
                          timeout_ms: int = 30_000, **options: Any) -> ConsensusResult:
        """Puts a JSON value to a vote and waits for the decision. Takes propose() options."""
        algorithm = algorithm or self.default_algorithm
        if algorithm not in self._algorithms:
            raise Rejected(f"unknown algorithm '{algorithm}'; use {', '.join(self._algorithms)}")
        client = self.coordinator.client(self.swarm_id or self._only_swarm())
        options = {"title": str(proposal)[:200], **self._algorithms[algorithm], **options}
        proposal_id = client.propose(body=proposal, open_for=timeout_ms / 1000, **options)["id"]
        pause = 0.002
        while (record := client.proposal_show(proposal_id))["state"] == "open":
            time.sleep(pause)
            pause = min(2 * pause, 0.05)
        return ConsensusResult(record["state"], proposal_id, record.get("votes", {}), record)

    def _only_swarm(self) -> str:
        status = self.coordinator.client().coordinator_status()
        names: list[str] = [one["swarm"] for one in status["swarms"] if one["agents"]]
        if not names:
            raise Unavailable("no agent is connected, so nobody can vote")
        if len(names) > 1:
            raise Rejected(f"several swarms have agents ({', '.join(names)}); pass swarm_id")
        return names[0]
