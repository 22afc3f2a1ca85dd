"""An agent is killed right after a write is acknowledged. It reads the write after its restart."""

import collections

from session import Retry

from .history import History
from .workload import Violation, Workload, verify


class OwnWrites(Workload):
    restarts_agents = True
    steps_before_fault = 2
    steps_after_fault = 2

    def __init__(self):
        self._history = History()
        self._acknowledged = collections.defaultdict(list)  # tags by worker

    def step(self, worker, tag):
        # Every step has its own key, so a write with an unknown outcome cannot replace a later one.
        session = worker.driver.session()
        session.call("put", key=f"app/own/{tag}", value="draft").require()
        self._history.record(tag, session.call("put", key=f"app/own/{tag}", value=tag)).require()
        self._acknowledged[worker.name].append(tag)
        self.restart_and_read(worker)

    def restart_and_read(self, worker):
        worker.driver.restart()
        self.read(worker)

    def read(self, worker):
        session = worker.driver.session()
        for tag in reversed(self._acknowledged[worker.name][-3:]):
            value = session.get(f"app/own/{tag}")
            verify(value == tag, f"{worker.name} reads {value!r} instead of its own write {tag!r}")

    def check_final_state(self):
        values = self.testbed.committed("app/own/*").values()
        self._history.check([value for value in values if value != "draft"])


class OfflineRestart(OwnWrites):
    """The restarted agent has only its data directory."""

    steps_after_fault = 1

    def restart_and_read(self, worker):
        with worker.driver.restarted_offline():
            try:
                self.read(worker)
            except Retry as failure:
                raise Violation(f"{worker.name} cannot read its own write: {failure}") from None
