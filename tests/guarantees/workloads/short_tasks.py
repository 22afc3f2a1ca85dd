"""Short tasks that are fetched in batches complete at most once, with their writes."""

from session import CLAIM_TTL, Retry

from .history import History
from .workload import TASK_RETRIES, Workload

TASKS = 4


class ShortTasks(Workload):
    def __init__(self):
        self._history = History()

    def step(self, worker, tag):
        session = worker.driver.session()
        for added in session.pipeline(*(
                {"op": "task_add", "title": "short", "task_id": f"{tag}-{number}", **TASK_RETRIES}
                for number in range(TASKS))):
            added.require()
        for number in range(TASKS):
            task = session.call("task_claim", of="*", ttl=CLAIM_TTL, batch=TASKS).require()
            output = {"key": f"app/output/{task['task_id']}", "value": f"{tag}-{number}"}
            try:
                self._history.record(output["value"], session.call(
                    "task_done", task_id=task["task_id"], token=task["token"],
                    writes=[output])).require()
            except Retry:
                session.release(task)
                raise

    def check_final_state(self):
        """A task that was completed twice has lost its first output."""
        self._history.check(list(self.testbed.committed("app/output/*").values()))
