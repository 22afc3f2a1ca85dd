"""A claim that is pipelined behind a report sees the tasks that the report makes ready."""

from session import CLAIM_TTL

from .workload import TASK_RETRIES, Workload, verify

# A front end that rejoins repeats its claim, while its former session still holds a task.
SUCCESSORS = 3


class NextTask(Workload):
    def step(self, worker, tag):
        def add(name, **fields):
            return {"op": "task_add", "title": name, "task_id": f"{tag}-{name}", **TASK_RETRIES,
                    **fields}

        session = worker.driver.session()
        session.call(**add("first")).require()
        successors = [add(f"next-{number}", after=[f"{tag}-first"]) for number in range(SUCCESSORS)]
        for added in session.pipeline(*successors, add("next-minor", priority=-1)):
            added.require()
        first = session.claim_task(f"{tag}-first").require()
        done, taken = session.pipeline(
            {"op": "task_done", "task_id": first["task_id"], "token": first["token"]},
            {"op": "task_claim", "of": f"{tag}-next-*", "ttl": CLAIM_TTL})
        session.release(taken.require())
        done.require()
        verify(taken["task_id"] != f"{tag}-next-minor", f"{tag}: the claim overtook the report")
