"""Which combinations of workload, front end, replica and fault exist, and the tested subsets."""

import itertools
import zlib
from typing import NamedTuple

from drivers import FRONT_ENDS
from faults import FAULTS
from replicas import REPLICAS
from workloads import WORKLOADS

DIMENSIONS = {"workload": WORKLOADS, "front_end": FRONT_ENDS, "replica": REPLICAS, "fault": FAULTS}
CLIENTS = {"commands", "http"}
HOSTED = {"http_member", "mcp_http", "typescript"}  # the server runs their agent
CONFIGURED = {"partial", "paced", "interval", "partial_interval"}  # by the agent's own options

# A scenario is excluded if it matches every dimension that a row names.
EXCLUSIONS = [
    ({"front_end": CLIENTS, "replica": CONFIGURED},
     "A client has no replica. It reads from the coordinator, with or without access rules."),
    ({"front_end": CLIENTS, "fault": {"delayed_broadcasts"}},
     "A client receives no broadcasts."),
    ({"front_end": CLIENTS, "fault": {"agent_restart"}},
     "A client keeps no state between calls, so there is nothing to restart."),
    ({"front_end": CLIENTS, "workload": {"offline_restart"}},
     "A client cannot read while offline."),
    ({"front_end": CLIENTS, "workload": {"merged_puts"}},
     "A client's put has no base version to merge against."),
    ({"front_end": CLIENTS, "workload": {"call_order", "next_task", "one_holder"}},
     "Each call is a separate client, so calls share no agent and have no order."),
    ({"front_end": {"commands", "cpp", "mcp", "mcp_http"}, "workload": {"short_tasks"}},
     "Their task_claim has no `batch`. C++ prefetches only within run_next()."),
    ({"front_end": {"commands"}, "workload": {"transfers"}},
     "No command writes a group."),
    ({"front_end": {"cpp"}, "workload": {"call_order", "next_task"}},
     "Claim calls block in C++, so a caller cannot pipeline them."),
    ({"front_end": {"cpp"}, "workload": {"mailbox"}},
     "A C++ agent opens only its own mailbox, and the workload names another."),
    ({"front_end": {"mcp"}, "replica": CONFIGURED},
     "The MCP server has no subscriptions and no interval mode."),
    ({"front_end": {"mcp"}, "workload": {"offline_restart"}},
     "The MCP server has no data directory, and refuses calls while offline."),
    ({"front_end": HOSTED, "replica": CONFIGURED},
     "A member over HTTP reads from the coordinator, with or without access rules."),
    ({"front_end": HOSTED, "fault": {"delayed_broadcasts"}},
     "A member over HTTP receives no broadcasts."),
    ({"front_end": HOSTED, "workload": {"offline_restart"}},
     "A member over HTTP cannot read while offline."),
    ({"front_end": {"http_member", "mcp_http"}, "workload": {"call_order", "next_task"}},
     "Concurrent HTTP requests have no order. The TypeScript package adds one."),
]


class Scenario(NamedTuple):
    workload: str
    front_end: str
    replica: str
    fault: str

    def __str__(self):
        return "/".join(self)

    def matches(self, selection):
        return all(getattr(self, dimension) in names for dimension, names in selection.items())

    def pairs(self):
        return set(itertools.combinations(zip(self._fields, self), 2))


def all_scenarios():
    combinations = itertools.starmap(Scenario, itertools.product(*DIMENSIONS.values()))
    return [scenario for scenario in combinations
            if not any(scenario.matches(selection) for selection, _ in EXCLUSIONS)]


def pairwise_scenarios():
    """The long tier's scenarios, which have every possible pair of choices."""
    return covering(Scenario.pairs)


def short_scenarios():
    """These have every choice, and every possible pair of a front end and a fault."""
    return covering(lambda one: {*zip(one._fields, one), (one.front_end, one.fault)})


def covering(traits_of):
    """Greedily picks the scenario that covers the most new traits, until none is left."""
    # Ties go against takeovers, which are slow, and are otherwise broken by a hash. In table order,
    # most would go to the first replica and fault.
    shuffled = sorted(all_scenarios(), key=lambda scenario: (scenario.fault == "takeover",
                                                             zlib.crc32(str(scenario).encode())))
    traits = {scenario: traits_of(scenario) for scenario in shuffled}
    uncovered = set().union(*traits.values())
    chosen = []
    while uncovered:
        chosen.append(max(shuffled, key=lambda scenario: len(traits[scenario] & uncovered)))
        uncovered -= traits[chosen[-1]]
    return sorted(chosen)
