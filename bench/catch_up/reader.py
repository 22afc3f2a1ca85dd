"""One reader of run.py. It takes the arguments of reader.cc, and prints the same."""

import asyncio
import contextlib
import json
import pathlib
import sys
import time

import redis
from waggle import AsyncAgent, StateSynchronizer, Timeout


def report(changes: int, start: float, connecting: float, end: float) -> None:
    status = pathlib.Path("/proc/self/status").read_text("ascii").split()
    print(json.dumps({"changes": changes, "ms": 1000 * (end - connecting),
                      "total_ms": 1000 * (end - start),
                      "peak_kib": int(status[status.index("VmHWM:") + 1])}))


def read_redis(port: str, script: str, version: str) -> None:
    start = time.perf_counter()
    items = redis.Redis("127.0.0.1", int(port), decode_responses=True).eval(script, 0, version)
    report(len(items) // 3, start, start, time.perf_counter())


def read_delta(address: str, cursor: str) -> None:
    start = time.perf_counter()
    with StateSynchronizer(address) as hive:
        changes = hive.delta_sync("default", cursor)
        report(len(changes), start, start, time.perf_counter())


async def return_as_agent(address: str, directory: str) -> None:
    start = time.perf_counter()
    agent = AsyncAgent("reader", address, data=directory, timeout=60)
    loaded = time.perf_counter()
    caught_up = agent.events("caught_up", timeout=0.2)
    async with agent:
        end = time.perf_counter()
        changes = 0
        with contextlib.suppress(Timeout):  # there is no event if nothing was missed
            changes = (await anext(caught_up))["changes"]
        report(changes, start, loaded, end)


if sys.argv[1] == "agent":
    asyncio.run(return_as_agent(*sys.argv[2:]))
elif sys.argv[1] == "delta":
    read_delta(*sys.argv[2:])
else:
    read_redis(*sys.argv[2:])
