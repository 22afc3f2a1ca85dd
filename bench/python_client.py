"""Compares the Python package with redis-py. Both servers sync to disk before they acknowledge."""

import argparse
import contextlib
import json
import random
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import redis
import waggle

VALUE = "x" * 100
BYTES = random.Random(0).randbytes(4096)
RUNS = 5


@contextlib.contextmanager
def running(*command: str) -> Iterator[Iterator[str]]:
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        assert server.stdout
        try:
            yield server.stdout
        finally:
            server.terminate()


@contextlib.contextmanager
def waggle_server(program: str, directory: str) -> Iterator[str]:
    with running(program, "serve", "--json", "--listen", "tcp://127.0.0.1:0",
                 "--data", f"{directory}/waggle") as output:
        ready = json.loads(next(output))
        assert ready["level"] == "durable"
        yield ready["endpoint"]


@contextlib.contextmanager
def redis_client(directory: str) -> Iterator[Any]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with running("redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", directory,
                 "--appendonly", "yes", "--appendfsync", "always", "--save", "") as output:
        if not any("Ready to accept" in line for line in output):
            raise SystemExit("redis-server did not start")
        yield redis.Redis("127.0.0.1", port, decode_responses=True)


def write(client: Any, keys: list[str], depth: int, atomic: bool,
          value: str | bytes = VALUE, eager: bool = False) -> None:
    for start in range(0, len(keys), depth):
        if isinstance(client, waggle.Agent):
            with client.pipeline(atomic=atomic, eager=eager) as batch:
                for key in keys[start:start + depth]:
                    batch.put(key, value)
        else:
            pipeline = client.pipeline(transaction=atomic)
            for key in keys[start:start + depth]:
                pipeline.set(key, value)
            pipeline.execute()


def read(client: Any, keys: list[str]) -> None:
    for key in keys:
        assert client.get(key) == VALUE


def compare(clients: list[Any], name: str, prefix: str, count: int,
            work: Callable[[Any, list[str]], None]) -> None:
    rates: list[list[float]] = [[], []]
    for run in range(RUNS):
        keys = [f"{prefix}/{run}/{number}" for number in range(count)]
        for client, measured in zip(clients, rates):
            start = time.perf_counter()
            work(client, keys)
            measured.append(count / (time.perf_counter() - start))
    ours, theirs = statistics.median(rates[0]), statistics.median(rates[1])
    print(f"{name:<36}{ours:>10,.0f}{theirs:>10,.0f}{ours / theirs:>8.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="the waggle program")
    parser.add_argument("--quick", action="store_true", help="use 500 keys per run, not 20,000")
    parser.add_argument("--directory", default=".", help="a directory on the disk to measure")
    options = parser.parse_args()
    count = 500 if options.quick else 20_000
    with (tempfile.TemporaryDirectory(dir=options.directory) as directory,
          waggle_server(options.program, directory) as endpoint,
          waggle.Agent("bench", endpoint, timeout=60) as agent, redis_client(directory) as other):
        clients = [agent, other]
        print(f"{f'Keys per second, median of {RUNS}':<36}{'Waggle':>10}{'Redis':>10}{'Ratio':>8}")
        compare(clients, "Writes, pipelines of 1,000", "a", count,
                lambda client, keys: write(client, keys, 1000, False))
        compare(clients, "Writes, eager pipelines of 1,000", "e", count,
                lambda client, keys: write(client, keys, 1000, False, eager=True))
        compare(clients, "Writes, atomic pipelines of 250", "b", count,
                lambda client, keys: write(client, keys, 250, True))
        compare(clients, "Bytes, 4 KiB, atomic pipelines of 50", "c", count // 10,
                lambda client, keys: write(client, keys, 50, True, BYTES))
        compare(clients, "Reads, each key once", "a", count, read)


if __name__ == "__main__":
    main()
