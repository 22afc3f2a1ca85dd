"""Compares work() with redis-py workers on a Lua queue and on Streams, in batches of ten."""

import argparse
import contextlib
import multiprocessing
import pathlib
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection
from typing import Any

import redis
import waggle
from python_client import RUNS, redis_client, waggle_server

BODY = "x" * 254
BATCH = 10
ADDED_AT_ONCE = 500
WORKERS = 4
QUEUE = pathlib.Path(__file__).with_name("redis_queue.lua").read_text("utf-8")


class Waggle:
    def __init__(self, name: str, endpoint: str, batch: int) -> None:
        self.agent = waggle.Agent(name, endpoint, timeout=60)
        self.batch = batch

    def add(self, ids: list[str]) -> None:
        with self.agent.pipeline() as batch:
            for task_id in ids:
                batch.task_add("bench", body=BODY, task_id=task_id)

    def work(self) -> int:
        return self.agent.work(lambda task: len(task.body), batch=self.batch)["done"]


class LuaQueue:
    def __init__(self, name: str, port: int) -> None:
        self.name = name
        self.call = redis.Redis("127.0.0.1", port, decode_responses=True).register_script(QUEUE)

    def add(self, ids: list[str]) -> None:
        self.call(args=["add", *(part for task_id in ids for part in (task_id, BODY))])

    def work(self) -> int:
        done = 0
        while grants := self.call(args=["take", self.name, BATCH]):
            done += self.call(args=["done", *(
                part for task_id, token, body in grants for part in (task_id, token, len(body)))])
        return done


class Streams:
    def __init__(self, name: str, port: int) -> None:
        self.name = name
        self.client: Any = redis.Redis("127.0.0.1", port, decode_responses=True)

    def add(self, ids: list[str]) -> None:
        pipeline = self.client.pipeline(transaction=False)
        for _ in ids:
            pipeline.xadd("s", {"body": BODY})
        pipeline.execute()

    def work(self) -> int:
        done = 0
        while read := self.client.xreadgroup("g", self.name, {"s": ">"}, BATCH):
            done += self.client.xack("s", "g", *(entry for entry, _ in read[0][1]))
        return done


def serve(lead: Connection, kind: Callable[..., Any], *arguments: object) -> None:
    queue = kind(*arguments)
    while lead.recv():
        lead.send(queue.work())


@contextlib.contextmanager
def worker(*arguments: object) -> Iterator[Connection]:
    near, far = multiprocessing.Pipe()
    process = multiprocessing.get_context("spawn").Process(target=serve, args=(far, *arguments))
    process.start()
    far.close()
    try:
        yield near
    finally:
        near.send(False)
        process.join()


def rate(count: int, kind: Callable[..., Any], *arguments: object) -> float:
    """Tasks added and completed a second. The first run lets the workers start."""
    rates = []
    with contextlib.ExitStack() as stack:
        workers = [stack.enter_context(worker(kind, f"worker-{number}", *arguments))
                   for number in range(WORKERS)]
        lead = kind("lead", *arguments)
        for run in range(RUNS + 1):
            start = time.perf_counter()
            for first in range(0, count, ADDED_AT_ONCE):
                lead.add([f"t{run}-{first + number}" for number in range(ADDED_AT_ONCE)])
            for one in workers:
                one.send(True)
            done = sum(one.recv() for one in workers)
            assert done == count, done
            rates.append(count / (time.perf_counter() - start))
    return statistics.median(rates[1:])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the waggle program")
    parser.add_argument("--quick", action="store_true", help="use 500 tasks per run, not 5,000")
    parser.add_argument("--directory", default=".", help="a directory on the disk to measure")
    options = parser.parse_args()
    count = 500 if options.quick else 5_000
    print(f"Tasks added and completed a second, {WORKERS} processes, median of {RUNS}")
    for batch in (BATCH, 1):
        with (tempfile.TemporaryDirectory(dir=options.directory) as directory,
              waggle_server(options.program, directory) as endpoint):
            print(f"{f'work(batch={batch})':<20}{rate(count, Waggle, endpoint, batch):>10,.0f}")
    with (tempfile.TemporaryDirectory(dir=options.directory) as directory,
          redis_client(directory) as client):
        client.xgroup_create("s", "g", mkstream=True)
        port = client.get_connection_kwargs()["port"]
        for name, kind in (("Redis, Lua queue", LuaQueue), ("Redis Streams", Streams)):
            print(f"{name:<20}{rate(count, kind, port):>10,.0f}")


if __name__ == "__main__":
    main()
