"""Callers that share an agent compete for a claim and a task. Only one holds each at a time."""

import contextlib
import random
import threading

from session import Retry

from .workload import TASK_RETRIES, Worker, Workload, think, verify

CALLERS = 3


class OneHolder(Workload):
    """Two holders are compared by token, because a caller's claim can expire without notice."""

    agents = 1
    seed = [{"op": "task_add", "title": "job", "task_id": "job", **TASK_RETRIES}]
    steps_after_fault = 3

    def __init__(self):
        self._lock = threading.Lock()
        self._holders = {}  # by token

    def start(self, testbed):
        [agent] = super().start(testbed)
        return [Worker(f"caller-{number}", agent.driver) for number in range(CALLERS)]

    def step(self, worker, tag):
        session = worker.driver.session(caller=worker.name)
        for hold in random.sample([self._hold_claim, self._hold_task], 2):
            hold(worker, session)

    def _hold_task(self, worker, session):
        with self._holding(worker, session, session.claim_task("job").require()):
            think()

    def _hold_claim(self, worker, session):
        grant = session.claim("app/lock").require()
        with self._holding(worker, session, grant):
            think()
            if not worker.driver.knows_callers:
                return
            repeat = session.claim("app/lock").require()
            if repeat["token"] != grant["token"]:  # the first grant has expired
                session.release(repeat)
                raise Retry(repeat)
            verify(not repeat["granted"], f"a repeated claim counts as a new grant: {repeat}")

    @contextlib.contextmanager
    def _holding(self, worker, session, grant):
        token = grant["token"]
        with self._lock:
            holder = self._holders.setdefault(token, worker.name)
        verify(holder == worker.name,
               f"{holder} and {worker.name} both hold {grant['pattern']} with token {token}")
        try:
            yield
        finally:
            with self._lock:
                del self._holders[token]
            session.release(grant)
