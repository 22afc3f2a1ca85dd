"""Measures a large put and get beside a synced copy, and a store of many detached values.

Each is measured at its full size and at a tenth of it.
"""

import argparse
import contextlib
import filecmp
import json
import os
import random
import socket
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import waggle

MIB = 1 << 20
VALUE_BYTES = 64 << 10
VALUES_IN_FLIGHT = 64
WRITE_PAUSE = 0.002
RUNS = 3


@dataclass
class Server:
    pid: int
    endpoint: str

    def field(self, file: str, name: str) -> int:
        lines = Path(f"/proc/{self.pid}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(name + ":"))

    def peak_mib(self) -> float:
        return self.field("status", "VmHWM") / 1024


@contextlib.contextmanager
def coordinator(program: str, data: Path) -> Iterator[Server]:
    command = [program, "serve", "--json", "--listen", "tcp://127.0.0.1:0", "--data", str(data)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as server:
        assert server.stdout
        try:
            yield Server(server.pid, json.loads(server.stdout.readline())["endpoint"])
        finally:
            server.terminate()


def run(*command: str) -> tuple[float, float]:
    """Returns the command's seconds and its peak memory in MiB."""
    start = time.monotonic()
    peak = 0.0
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as child:
        # The peak that wait4() reports includes this process, from which the child was forked.
        while child.poll() is None:
            with contextlib.suppress(OSError, StopIteration):
                peak = Server(child.pid, "").peak_mib()
            time.sleep(0.005)
    assert child.returncode == 0, command
    return time.monotonic() - start, peak


def synced_copy(source: Path, target: Path) -> float:
    """Returns the seconds to send the file over loopback, write it and sync it."""
    def send(address: tuple[str, int]) -> None:
        with socket.create_connection(address) as connection, source.open("rb") as file:
            connection.sendfile(file)

    start = time.monotonic()
    with socket.create_server(("127.0.0.1", 0)) as listener, target.open("wb", 0) as out:
        threading.Thread(target=send, args=(listener.getsockname(),)).start()
        buffer = memoryview(bytearray(MIB))
        with listener.accept()[0] as connection:
            while size := connection.recv_into(buffer):
                out.write(buffer[:size])
        os.fsync(out.fileno())
    return time.monotonic() - start


def write_p99(agent: waggle.Agent, work: Callable[[], object]) -> float:
    """Returns the p99 of the agent's writes, in milliseconds, while `work` runs."""
    thread = threading.Thread(target=work)
    thread.start()
    times: list[float] = []
    while thread.is_alive():
        start = time.monotonic()
        agent.put("small", len(times))
        times.append(time.monotonic() - start)
        time.sleep(WRITE_PAUSE)
    return 1000 * statistics.quantiles(times, n=100)[-1]


def measure_transfer(program: str, directory: Path, mib: int) -> None:
    source, copy = directory / "source", directory / "copy"
    with source.open("wb") as file:
        for _ in range(mib):
            file.write(random.randbytes(MIB))
        os.fsync(file.fileno())
    with (coordinator(program, directory / "data") as server,
          waggle.Agent("other", server.endpoint) as agent):
        state = [program, "--coordinator", server.endpoint, "state"]
        idle = server.peak_mib()
        copies, puts, gets = [], [], []
        for number in range(RUNS):
            copies.append(synced_copy(source, copy))
            copy.unlink()
            puts.append(run(*state, "put", f"large/{number}", "--file", str(source)))
            gets.append(run(*state, "get", f"large/{number}", "--output", str(copy)))
            assert filecmp.cmp(source, copy, shallow=False)
            copy.unlink()
        bare = mib / statistics.median(copies)
        print(f"{mib} MiB: a synced copy takes {bare:.0f} MiB/s")
        for name, runs in (("put", puts), ("get", gets)):
            rate = mib / statistics.median(seconds for seconds, _ in runs)
            print(f"  {name}: {rate:.0f} MiB/s, {rate / bare:.2f} of the copy; "
                  f"the command's peak memory is {max(peak for _, peak in runs):.0f} MiB")
        print(f"  the coordinator's peak memory: {server.peak_mib():.0f} MiB, {idle:.0f} before")
        for name, work in (
                ("usually", lambda: time.sleep(3)),
                ("during the copy", lambda: synced_copy(source, copy)),
                ("during a put", lambda: run(*state, "put", "large/new", "--file", str(source))),
                ("during a get", lambda: run(*state, "get", "large/0"))):
            print(f"  another agent's write p99 {name}: {write_p99(agent, work):.1f} ms")


def measure_store(program: str, directory: Path, mib: int) -> None:
    count = mib * MIB // VALUE_BYTES
    with (coordinator(program, directory / "data") as server,
          waggle.Agent("loader", server.endpoint, subscribe=["nothing"], timeout=60) as agent):
        start = time.monotonic()
        for first in range(0, count, VALUES_IN_FLIGHT):
            with agent.pipeline() as batch:
                for number in range(first, min(first + VALUES_IN_FLIGHT, count)):
                    value = random.Random(number).randbytes(VALUE_BYTES)
                    batch.put(f"value/{number}", value, detach=True)
        print(f"{mib} MiB in {count} values: written at {mib / (time.monotonic() - start):.0f} "
              f"MiB/s, with a peak memory of {server.peak_mib():.0f} MiB")
    start = time.monotonic()
    with coordinator(program, directory / "data") as server:
        print(f"  restart: {time.monotonic() - start:.2f} s, {server.peak_mib():.0f} MiB of "
              f"memory, {server.field('io', 'rchar') / MIB:.0f} MiB read")
        stored = subprocess.check_output(
            [program, "--coordinator", server.endpoint, "state", "get", "value/1"])
        assert stored == random.Random(1).randbytes(VALUE_BYTES)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--only", choices=["transfer", "store"])
    parser.add_argument("--quick", action="store_true", help="only the smaller size")
    arguments = parser.parse_args()
    for name, measure, full_mib in (("transfer", measure_transfer, 1024),
                                    ("store", measure_store, 8192)):
        if arguments.only not in (None, name):
            continue
        for mib in [full_mib // 10] + ([] if arguments.quick else [full_mib]):
            with tempfile.TemporaryDirectory() as directory:
                measure(arguments.program, Path(directory), mib)


if __name__ == "__main__":
    main()
