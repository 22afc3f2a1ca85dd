#!/usr/bin/env python3
"""Measures what waiting HTTP requests and idle event streams cost a coordinator. Prints JSON.

usage: http_waiters.py PROGRAM [--count 5000] [--seconds 4]
"""

import argparse
import contextlib
import http.client
import json
import os
import resource
import socket
import statistics
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

WAITERS_PER_SWARM = 1_000  # the coordinator's limit
TIMEOUT_SECONDS = 30


class Server:
    def __init__(self, pid: int, port: int) -> None:
        self.proc = Path(f"/proc/{pid}")
        self.port = port
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)

    def call(self, path: str, body: dict[str, str] | None = None) -> str:
        content = json.dumps(body).encode() if body else None
        self.connection.request("POST" if body else "GET", path, content)
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.status != 200:
            raise RuntimeError(f"{path}: {response.status} {text}")
        return text

    def hold(self, method: str, path: str) -> socket.socket:
        client = socket.create_connection(("127.0.0.1", self.port), TIMEOUT_SECONDS)
        client.sendall(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        return client

    def await_gauge(self, name: str, value: int) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (found := float(self.call(f"/metrics?names={name}").split()[-1])) != value:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{name} is {found}, not {value}")
            time.sleep(0.1)

    def status(self, field: str) -> int:
        lines = (self.proc / "status").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(field + ":"))

    def memory_bytes(self) -> int:
        """Resident memory and page tables, without the kernel's socket buffers."""
        return 1024 * (self.status("VmRSS") + self.status("VmPTE"))

    def cpu_seconds(self) -> float:
        fields = (self.proc / "stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def median_put_millis(self) -> float:
        times = []
        for _ in range(200):
            start = time.monotonic()
            self.call("/v1/put?swarm=s0", {"key": "other", "value": str(start)})
            times.append(time.monotonic() - start)
            time.sleep(0.01)  # spans a full cycle of the waiters' retries
        return round(1000 * statistics.median(times), 3)


@contextlib.contextmanager
def serve(program: Path) -> Iterator[Server]:
    command = [str(program), "serve", "--memory", "--json", "--listen", "tcp://127.0.0.1:0",
               "--http", "127.0.0.1:0"]
    with tempfile.TemporaryDirectory() as home, subprocess.Popen(
            command, cwd=home, env={"HOME": home}, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            assert process.stdout is not None
            port = urllib.parse.urlsplit(json.loads(process.stdout.readline())["http"]).port
            assert port is not None
            yield Server(process.pid, port)
        finally:
            process.terminate()


def read_until(client: socket.socket, marker: bytes) -> None:
    received = b""
    while marker not in received:
        if not (block := client.recv(4096)):
            raise RuntimeError(f"the connection closed after {received!r}")
        received += block


def measure(program: Path, kind: str, count: int, seconds: float) -> dict[str, float]:
    with serve(program) as server, contextlib.ExitStack() as sockets:
        for swarm in range(count // WAITERS_PER_SWARM + 1):
            server.call(f"/v1/put?swarm=s{swarm}", {"key": "first", "value": "x"})
        result = {"put_ms_before": server.median_put_millis(),
                  "threads_before": server.status("Threads")}
        memory = server.memory_bytes()
        clients = [sockets.enter_context(
            server.hold("GET", "/v1/events?swarm=s0&prefix=news") if kind == "streams" else
            server.hold("POST", f"/v1/task_claim?wait=1h&swarm=s{number // WAITERS_PER_SWARM}"))
            for number in range(count)]
        server.await_gauge(f"http_{kind}", count)
        time.sleep(2)  # unused stack pages are given back after a second
        cpu = server.cpu_seconds()
        time.sleep(seconds)
        result["idle_cpu_percent"] = round(100 * (server.cpu_seconds() - cpu) / seconds, 1)
        result["bytes_each"] = (server.memory_bytes() - memory) // count
        result["threads"] = server.status("Threads")
        result["put_ms"] = server.median_put_millis()
        server.await_gauge(f"http_{kind}", count)
        if kind == "streams":
            start = time.monotonic()
            server.call("/v1/put?swarm=s0", {"key": "news", "value": "x"})
            for client in clients:
                read_until(client, b"event: change")
            result["fan_out_ms"] = round(1000 * (time.monotonic() - start))
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--count", type=int, default=5_000)
    parser.add_argument("--seconds", type=float, default=4, help="time to measure idle CPU")
    arguments = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    results = {kind: measure(arguments.program.resolve(), kind, arguments.count, arguments.seconds)
               for kind in ("waits", "streams")}
    print(json.dumps({"count": arguments.count, **results}, indent=2))


if __name__ == "__main__":
    main()
