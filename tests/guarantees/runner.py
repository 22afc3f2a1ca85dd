"""Runs a workload's workers, and injects the fault while they are busy."""

import collections
import itertools
import random
import threading
import time

from faults import FAULTS
from program import PATIENCE
from session import RETRY_SECONDS, Retry
from testbed import Testbed
from workloads import WORKLOADS


class NoProgress(AssertionError):
    """The invariant may hold only because nothing happened."""


class Runner:
    """The workers run from before the fault until each has completed enough steps after it."""

    def __init__(self, workload, patience):
        self._workload = workload
        self._patience = patience
        self._changed = threading.Condition()
        self._steps = 0
        self._steps_after_fault = collections.Counter()  # by worker
        self._last_retry = {}  # by worker
        self._injected = False
        self._stopping = False
        self._failure = None

    def run(self, workers, inject):
        threads = [threading.Thread(target=self._work, args=(worker,), daemon=True)
                   for worker in workers]
        for thread in threads:
            thread.start()
        try:
            self._wait(lambda: self._steps >= self._workload.steps_before_fault, "before")
            time.sleep(random.uniform(0, 0.05))  # not always between two steps
            inject()
            self._injected = True
            self._wait(lambda: all(map(self._finished, workers)), "after")
        finally:
            self._stopping = True
            for thread in threads:
                thread.join(PATIENCE)

    def _finished(self, worker):
        return self._steps_after_fault[worker.name] >= self._workload.steps_after_fault

    def _wait(self, condition, phase):
        with self._changed:
            reached = self._changed.wait_for(lambda: self._failure or condition(), self._patience)
        if self._failure:
            raise self._failure
        if not reached:
            raise NoProgress(f"too few steps {phase} the fault: {self._steps} in all, "
                             f"{dict(self._steps_after_fault)} after it; "
                             f"last retries: {self._last_retry}")

    def _work(self, worker):
        for attempt in itertools.count(1):
            if self._stopping or self._finished(worker):
                return
            after_fault = self._injected
            try:
                self._workload.step(worker, f"{worker.name}.{attempt}")
            except Retry as reason:
                self._last_retry[worker.name] = reason
                time.sleep(RETRY_SECONDS)
                continue
            except Exception as failure:
                with self._changed:
                    self._failure = self._failure or failure
                    self._changed.notify()
                return
            with self._changed:
                self._steps += 1
                self._steps_after_fault[worker.name] += after_fault
                self._changed.notify()


def run_scenario(case, scenario, planted_bug=None, patience=2 * PATIENCE):
    """Raises Violation if an invariant breaks. `planted_bug` is described in planted_bugs.py."""
    workload = WORKLOADS[scenario.workload]()
    testbed = Testbed(case, scenario, workload)
    for driver in testbed.drivers:
        driver.planted_bug = planted_bug
    workers = workload.start(testbed)
    Runner(workload, patience).run(workers, lambda: FAULTS[scenario.fault].inject(testbed))
    workload.check_final_state()
