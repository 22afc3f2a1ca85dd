"""The interface of all workloads."""

import random
import time
from typing import NamedTuple

from drivers.driver import Driver

# A task must outlive its workers, and be ready again soon after it loses one.
TASK_RETRIES = {"retries": 100, "backoff": "1ms"}


class Violation(AssertionError):
    """An application observed something that Waggle promises it never will."""


def verify(condition, message):
    if not condition:
        raise Violation(message)


def think():
    """Leaves time for other workers to act between a read and the write that depends on it."""
    time.sleep(random.uniform(0.01, 0.04))


class Worker(NamedTuple):
    name: str
    driver: Driver


class Workload:
    """An invariant must hold whatever the timing: any call can time out and any claim expire."""

    agents = 2
    restarts_agents = False
    policies = ""  # for the coordinator's configuration
    seed = ()  # writes that are committed before the agents start
    steps_before_fault = 4  # by all workers together
    steps_after_fault = 4  # by each worker

    def start(self, testbed):
        """Returns the workers, each of which gets a thread."""
        self.testbed = testbed
        return [Worker(driver.name, driver) for driver in testbed.drivers]

    def step(self, worker, tag):
        """Returns if it made progress, and otherwise raises Retry. `tag` is unique in the run."""
        raise NotImplementedError

    def check_final_state(self):
        """Called after the workers have stopped."""
