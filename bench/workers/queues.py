"""The Python processes of task_costs.py: queues.py KIND ROLE ADDRESS TASKS_PER_TURN BATCH.

The lead answers the lines "add" and "count" with a number. The worker reports the end of each turn.
"""

import asyncio
import itertools
import os
import pathlib
import sys
import time
import uuid
from typing import Any

import celery
import redis
import waggle

KIND, ROLE, ADDRESS = sys.argv[1:4]
TASKS, BATCH = map(int, sys.argv[4:6])
BODY = "x" * 254
started = itertools.count(1)


def job(body: str) -> int:
    if next(started) % TASKS == 0:
        os.write(1, b"turn ended\n")  # Celery redirects sys.stdout
    return len(body)


class Waggle:
    def add(self) -> None:
        with waggle.Agent(ROLE, ADDRESS, subscribe=[]) as agent, agent.pipeline() as batch:
            for _ in range(TASKS):
                batch.task_add("job", body=BODY)

    def count(self) -> int:
        with waggle.Agent(ROLE, ADDRESS) as agent:
            return sum(task.get("result") == len(BODY)
                       for task in agent.get_all("~task/*").values())

    def work(self) -> None:
        with waggle.Agent(ROLE, ADDRESS) as agent:
            agent.work(lambda task: job(task.body), wait=None, batch=BATCH)


class AsyncWaggle(Waggle):
    def work(self) -> None:
        async def work_on(task: waggle.Task) -> int:
            return job(task.body)

        async def run() -> None:
            async with waggle.AsyncAgent(ROLE, ADDRESS) as agent:
                await agent.work(work_on, wait=None, batch=BATCH)

        asyncio.run(run())


class Celery:
    def __init__(self) -> None:
        self.app = celery.Celery("queues", broker=ADDRESS, backend=ADDRESS)
        self.app.conf.update(task_acks_late=True, task_reject_on_worker_lost=True,
                             worker_prefetch_multiplier=max(BATCH, 10))  # with 1, it stalls
        self.task = self.app.task(name="job")(job)

    def add(self) -> None:
        for _ in range(TASKS):
            self.task.delay(BODY)

    def count(self) -> int:
        return len(self.app.backend.client.keys("celery-task-meta-*"))

    def work(self) -> None:
        self.app.worker_main(["--quiet", "worker", "--concurrency=1", "--loglevel=error",
                              "--without-gossip", "--without-mingle", "--without-heartbeat"])


class LuaQueue:
    def __init__(self) -> None:
        self.client: Any = redis.Redis.from_url(ADDRESS, decode_responses=True)
        script = pathlib.Path(__file__).parents[1] / "redis_queue.lua"
        self.call = self.client.register_script(script.read_text("utf-8"))

    def add(self) -> None:
        self.call(args=["add", *(part for _ in range(TASKS) for part in (uuid.uuid4().hex, BODY))])

    def count(self) -> int:
        return sum(self.client.hexists(key, "result") for key in self.client.keys("task:*"))

    def work(self) -> None:
        while True:
            if grants := self.call(args=["take", ROLE, BATCH]):
                self.call(args=["done", *(
                    part for name, token, body in grants for part in (name, token, job(body)))])
            else:
                time.sleep(0.1)


def main() -> None:
    queue: Any = {"python": Waggle, "asyncio": AsyncWaggle, "celery": Celery,
                  "lua": LuaQueue}[KIND]()
    if ROLE == "worker":
        queue.work()
        return
    for line in sys.stdin:
        if line == "add\n":
            queue.add()
        print(TASKS if line == "add\n" else queue.count(), flush=True)


if __name__ == "__main__":
    main()
