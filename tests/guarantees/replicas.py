"""The kinds of replica. Workloads keep their keys under app/."""

from dataclasses import dataclass

# No rule names "*", so no key is broadcast and the agents must fetch every change.
ACCESS_RULES = """
[[rule]]
agents = ["worker-*", "helper", "~client*"]
keys = ["app/*", "~*"]
allow = ["read", "write", "claim", "sync"]

[[rule]]
agents = ["setup"]
keys = ["*", "~*"]
allow = ["read", "write"]
"""


@dataclass(frozen=True)
class Replica:
    access_rules: str = ""
    subscription: str = ""
    max_hz: int = 0
    flush_after_ms: int = 0  # above 0 in interval mode
    sync_every_ms: int = 0


REPLICAS = {
    "full": Replica(),
    "filtered": Replica(access_rules=ACCESS_RULES),
    "partial": Replica(subscription="app/*"),
    "paced": Replica(subscription="app/*", max_hz=2),
    "interval": Replica(flush_after_ms=20, sync_every_ms=2000),
    "partial_interval": Replica(subscription="app/*", flush_after_ms=20, sync_every_ms=2000),
}
