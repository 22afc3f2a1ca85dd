"""Measures what a scrape a second and 20 open dashboards cost in write throughput.

Each dashboard replays the overview's requests, because browsers on the same machine would compete
with the coordinator for CPU. dashboard_requests.json lists them with their intervals in seconds,
and the browser tests check that list. Quiet and watched windows alternate to cancel drift.
"""

import argparse
import contextlib
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

INTERVALS: dict[str, int] = json.loads(
    Path(__file__).with_name("dashboard_requests.json").read_text())
WRITERS = 2
KEYS_PER_WRITER = 10_000


class Client:
    def __init__(self, url: str) -> None:
        self.connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=60)

    def get(self, path: str) -> bytes:
        self.connection.request("GET", path)
        response = self.connection.getresponse()
        body = response.read()
        if response.status != 200 and b'"checks"' not in body:
            sys.exit(f"{path}: {response.status} {body.decode()}")
        return body

    def progress(self) -> tuple[int, float]:
        """The number of commits, and the coordinator's time in seconds."""
        summary = json.loads(self.get("/v1/swarm_summary"))
        return summary["revision"], summary["uptime_ms"] / 1000


class Watcher(Client):
    def __init__(self, url: str, intervals: dict[str, int], phase: float) -> None:
        super().__init__(url)
        self.intervals = intervals
        self.due = {path: phase * interval for path, interval in intervals.items()}

    def watch(self, seconds: float) -> int:
        """Sends the requests that fall into the next window, and returns their number."""
        start, sent = time.monotonic(), 0
        while self.due[path := min(self.due, key=self.due.__getitem__)] < seconds:
            time.sleep(max(0, start + self.due[path] - time.monotonic()))
            self.get(path)
            self.due[path] += self.intervals[path]
            sent += 1
        self.due = {name: due - seconds for name, due in self.due.items()}
        return sent


def feed(writer: subprocess.Popen[bytes], name: str) -> None:
    assert writer.stdin
    # Two values per key, so that every write changes something.
    lines = "".join(json.dumps({"op": "put", "key": f"{name}/{key}", "value": letter * 100}) + "\n"
                    for letter in "ab" for key in range(KEYS_PER_WRITER)).encode()
    with contextlib.suppress(BrokenPipeError, ValueError):
        while True:
            writer.stdin.write(lines)


@contextlib.contextmanager
def busy_coordinator(program: str) -> Iterator[str]:
    """Yields the URL of a durable coordinator whose agents write as fast as they can."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith("WAGGLE_")}
    with contextlib.ExitStack() as stack:
        def start(output: int, *arguments: str) -> subprocess.Popen[bytes]:
            child = stack.enter_context(subprocess.Popen(
                [program, *arguments], env=environment, bufsize=0, stdin=subprocess.PIPE,
                stdout=output, stderr=subprocess.DEVNULL))
            stack.callback(child.kill)
            return child

        directory = stack.enter_context(tempfile.TemporaryDirectory())
        server = start(subprocess.PIPE, "serve", "--json", "--listen", "tcp://127.0.0.1:0",
                       "--http", "127.0.0.1:0", "--data", f"{directory}/store")
        assert server.stdout
        ready = json.loads(server.stdout.readline())
        target = ("--coordinator", ready["endpoint"])
        start(subprocess.DEVNULL, "state", "put", "first", "write", *target).wait()
        for name in (f"writer-{number}" for number in range(WRITERS)):
            writer = start(subprocess.DEVNULL, "agent", "run", "--id", name, *target)
            threading.Thread(target=feed, args=(writer, name), daemon=True).start()
        yield ready["http"]


def window(meter: Client, watchers: list[Watcher], seconds: float) -> tuple[float, int]:
    """Returns the writes per second and the number of requests."""
    with ThreadPoolExecutor(len(watchers) + 1) as pool:
        first, start = meter.progress()
        requests = [pool.submit(watcher.watch, seconds) for watcher in watchers]
        time.sleep(seconds)
        sent = sum(request.result() for request in requests)
        last, end = meter.progress()
    return (last - first) / (end - start), sent


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench dashboard", description=__doc__)
    parser.add_argument("program", help="path of waggle")
    parser.add_argument("--dashboards", type=int, default=20)
    parser.add_argument("--pairs", type=int, default=24, help="pairs of one-second windows")
    options = parser.parse_args()
    if options.pairs < 2:
        parser.error("--pairs must be at least 2")
    quiet: list[float] = []
    watched: list[float] = []
    requests = 0
    with busy_coordinator(options.program) as url:
        meter = Client(url)
        page = {f"/v1/{path}": interval for path, interval in INTERVALS.items()}
        watchers = [Watcher(url, page, n / options.dashboards) for n in range(options.dashboards)]
        watchers.append(Watcher(url, {"/metrics": 1}, 0.5))
        window(meter, watchers, 3)  # warm-up
        for pair in range(options.pairs):
            for rates in (quiet, watched) if pair % 2 else (watched, quiet):
                rate, sent = window(meter, watchers if rates is watched else [], 1)
                rates.append(rate)
                requests += sent
    baseline = statistics.mean(quiet)
    costs = [(without - within) / baseline for without, within in zip(quiet, watched)]
    error = statistics.stdev(costs) / len(costs) ** 0.5
    print(f"quiet    {baseline:,.0f} writes/s")
    print(f"watched  {statistics.mean(watched):,.0f} writes/s, "
          f"{requests / options.pairs:.0f} HTTP requests/s")
    print(f"cost     {statistics.mean(costs):.1%} (standard error {error:.1%}; target under 5%)")


if __name__ == "__main__":
    main()
