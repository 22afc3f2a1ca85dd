"""The faults. Each is injected once, while the workers are running."""

from collections.abc import Callable
from dataclasses import dataclass

from services import Cluster, Coordinator, ProxiedCoordinator


@dataclass(frozen=True)
class Fault:
    service: type
    inject: Callable  # takes the Testbed


def delay_broadcasts(testbed):
    """Lasts until the end of the run."""
    testbed.service.broadcast_link.delay = 0.2
    # A partial replica receives its updates on the main connection.
    if testbed.replica.subscription:
        testbed.service.main_link.delay = 0.02


FAULTS = {
    "none": Fault(Coordinator, lambda testbed: None),
    "delayed_broadcasts": Fault(ProxiedCoordinator, delay_broadcasts),
    "agent_restart": Fault(Coordinator, lambda testbed: testbed.drivers[0].restart()),
    "coordinator_kill": Fault(Coordinator, lambda testbed: testbed.service.kill_and_restart()),
    "takeover": Fault(Cluster, lambda testbed: testbed.service.take_over()),
}
