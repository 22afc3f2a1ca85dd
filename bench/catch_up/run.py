"""Times a reader that returns after a tenth of the keys were each written five times.

Values have 256 bytes. A command is timed whole, and writes to a pipe. A library is timed from its
connection, which an agent opens once it has loaded its data directory. The readers take turns.
"""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence

from servers import REDIS_DELTA, Etcd, Redis, Waggle

HERE = pathlib.Path(__file__).resolve().parent
TARGET = 0.5
REWRITES = 5
PREFIX = "key/"
Figures = dict[str, float]


@dataclasses.dataclass
class Reader:
    name: str
    read: Callable[[], Figures]
    peers: Sequence[str] = ()


def command(changes: int, *words: object, ends: bool = True) -> Callable[[], Figures]:
    def read() -> Figures:
        start, seen, rest = time.perf_counter(), 0, b""
        with subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE) as process:
            assert process.stdout
            while (ends or seen < changes) and (block := os.read(process.stdout.fileno(), 1 << 20)):
                seen += (rest + block).count(PREFIX.encode())
                rest = block[1 - len(PREFIX):]
            if not ends:
                process.kill()
        if seen != changes:
            raise SystemExit(f"{words[0]} printed {seen} changes instead of {changes}")
        return {"ms": 1000 * (time.perf_counter() - start)}
    return read


def library(changes: int, *words: object, saved: pathlib.Path | None = None
            ) -> Callable[[], Figures]:
    """With `saved`, the last argument is a fresh copy of that directory."""
    def read() -> Figures:
        arguments = list(map(str, words))
        with tempfile.TemporaryDirectory(dir=saved and saved.parent) as scratch:
            if saved:
                arguments.append(shutil.copytree(saved, f"{scratch}/data"))
                os.sync()
            figures: Figures = json.loads(subprocess.check_output(arguments, timeout=120))
        if figures["changes"] != changes:
            raise SystemExit(f"{words[:3]} got {figures['changes']} changes instead of {changes}")
        return figures
    return read


def write(servers: Sequence[Waggle | Redis | Etcd], numbers: range, dice: random.Random) -> None:
    for start in range(0, len(numbers), 1000):
        values = {f"{PREFIX}{number:07}": dice.randbytes(128).hex()
                  for number in numbers[start:start + 1000]}
        for server in servers:
            server.write(values)


def prepare(stack: contextlib.ExitStack, options: argparse.Namespace, keys: int) -> list[Reader]:
    scratch = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.directory)))
    program = options.build / "cli/waggle"
    servers = ours, redis, etcd = (Waggle(stack, scratch, program), Redis(stack, scratch),
                                   Etcd(stack, scratch))
    dice, changed = random.Random(0), keys // 10
    write(servers, range(keys), dice)
    cursor, version, revision = ours.save_replica(scratch / "away"), redis.version, etcd.revision
    for _ in range(REWRITES):
        write(servers, range(0, keys, 10), dice)
    ours.save_replica(shutil.copytree(scratch / "away", scratch / "current"))

    peers = ("redis-cli", "etcdctl watch")
    at = ("--coordinator", ours.address)
    readers = [
        Reader("redis-cli", command(changed, "redis-cli", "-p", redis.port, "EVAL", REDIS_DELTA, 0,
                                    version)),
        Reader("etcdctl watch", command(REWRITES * changed, "etcdctl", "--endpoints", etcd.url,
                                        "watch", "--prefix", PREFIX, "--rev", revision + 1,
                                        ends=False)),
        Reader("waggle delta", command(changed, program, "delta", "--json", "--since", cursor, *at),
               peers),
        Reader("waggle tail", command(changed, program, "tail", "--from", cursor, "--count",
                                      changed, *at), peers),
        Reader("curl", command(changed, "curl", "-sSN", "--noproxy", "*",
                               f"{ours.url}/v1/events?since={cursor}", ends=False), peers)]
    for language, peer, words in (("C++", "hiredis", [options.build / "bench/waggle_catch_up"]),
                                  ("Python", "redis-py", [sys.executable, HERE / "reader.py"])):
        agent = (*words, "agent", ours.address)
        readers += [
            Reader(peer, library(changed, *words, "redis", redis.port, REDIS_DELTA, version)),
            Reader(f"{language} delta_sync",
                   library(changed, *words, "delta", ours.address, cursor), [peer]),
            Reader(f"{language} agent", library(changed, *agent, saved=scratch / "away"), [peer]),
            Reader(f"{language} agent, no change", library(0, *agent, saved=scratch / "current"))]
    return readers


def measure(options: argparse.Namespace, keys: int) -> None:
    with contextlib.ExitStack() as stack:
        readers = prepare(stack, options, keys)
        turns = [{reader.name: reader.read() for reader in readers} for _ in range(options.turns)]

    def median(name: str, figure: str = "ms") -> float:
        return statistics.median(turn[name][figure] for turn in turns)

    print(f"\n{keys // 10:,} changes among {keys:,} keys, median of {len(turns)} turns")
    for reader in readers:
        line = f"{reader.name:<26}{median(reader.name):>8,.1f} ms"
        if reader.peers:
            ratio = median(reader.name) / min(map(median, reader.peers))
            line += f"  {ratio:.2f} of the faster peer; target {TARGET}"
            line += ", MISSED" if ratio > TARGET else ""
        if "agent" in reader.name:
            line += (f"  {median(reader.name, 'total_ms'):,.0f} ms with its start,"
                     f" {median(reader.name, 'peak_kib') / 1024:,.0f} MiB")
        print(line, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="the build directory")
    parser.add_argument("--keys", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--turns", type=int, default=5, help="measured turns")
    parser.add_argument("--directory", default=".", help="a directory on the disk to measure")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    for keys in options.keys:
        measure(options, keys)


if __name__ == "__main__":
    main()
