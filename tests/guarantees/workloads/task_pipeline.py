"""Each task reads the output of the task before it. A worker can always read that input."""

from session import Retry

from .history import History
from .workload import TASK_RETRIES, Workload, think, verify


def add_task(number):
    return {"op": "task_add", "title": "stage", "task_id": f"stage-{number}", **TASK_RETRIES}


class TaskPipeline(Workload):
    seed = [{"op": "put", "key": "app/output/0", "value": "start"}, add_task(1)]

    def __init__(self):
        self._history = History()

    def step(self, worker, tag):
        session = worker.driver.session()
        task = session.claim_task().require()
        try:
            self._work(session, task, tag)
        except Retry:
            session.release(task)
            raise

    def _work(self, session, task, tag):
        name = task["task_id"]
        number = int(name.removeprefix("stage-"))
        verify(session.get(f"app/output/{number - 1}") is not None,
               f"{tag} was given {name}, but cannot read its input")
        [added] = session.pipeline({**add_task(number + 1), "after": [name]})
        if added.code != "conflict":  # an earlier attempt has added it
            added.require()
        think()
        reply = session.call("task_done", task_id=name, token=task["token"],
                             writes=[{"key": f"app/output/{number}", "value": tag}])
        self._history.record(tag, reply).require()

    def check_final_state(self):
        """A task that was completed twice has lost its first output."""
        outputs = self.testbed.committed("app/output/*")
        del outputs["app/output/0"]
        self._history.check(list(outputs.values()))
