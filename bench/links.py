"""Measures catch-up, uploads and rounds over poor links, beside plain TCP on the same links."""

# The module `namespaces` has no annotations.
# mypy: allow-untyped-calls

import argparse
import base64
import concurrent.futures
import contextlib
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
from typing import Any

import namespaces
from packet_link import ADDRESSES, CLIENT, SERVER, PacketLink, Profile

ENDPOINT = f"tcp://{ADDRESSES[SERVER]}:4600"
RUN_SECONDS_MAX = 900
LOADS = {"500 values of 1 kB": (500, 1000), "one value of 1 MB": (1, 1_000_000)}
Event = dict[str, Any]


@dataclass(frozen=True)
class Run:
    program: str
    profile: Profile
    seed: int
    count: int
    size: int
    upload: bool = False
    cut_every: float | None = None

    def records(self) -> list[Event]:
        """Random bytes, which no compression shortens."""
        draw = random.Random(self.seed)
        return [{"key": f"v/{n:04}", "type": "bytes",
                 "base64": base64.b64encode(draw.randbytes(self.size)).decode()}
                for n in range(self.count)]


class Swarm:
    """A coordinator at one end of a link, and at most one agent at the other."""

    def __init__(self, run: Run, cleanup: contextlib.ExitStack) -> None:
        self._run, self._cleanup = run, cleanup
        self.link = cleanup.enter_context(contextlib.closing(PacketLink(run.profile, run.seed)))
        self.events: list[Event] = []
        directory = cleanup.enter_context(tempfile.TemporaryDirectory())
        self._process = self._start(SERVER, "serve", "--json", "--listen", ENDPOINT,
                                    "--insecure-listen", "--data", directory)
        self.wait_for("ready")

    def command(self, *words: str, text: str = "") -> Event:
        with self.link.at(SERVER):
            done = subprocess.run([self._run.program, *words, "--json", "--coordinator", ENDPOINT],
                                  input=text, text=True, stdout=subprocess.PIPE, check=False)
        reply: Event = json.loads(done.stdout)
        return reply

    def fill(self) -> None:
        self.command("state", "import", "-",
                     text="".join(json.dumps(one) + "\n" for one in self._run.records()))

    def join(self) -> None:
        self._process = self._start(CLIENT, "agent", "run", "--id", "robot",
                                    "--coordinator", ENDPOINT)
        self.wait_for("caught_up")

    def send(self, *calls: Event) -> None:
        assert self._process.stdin
        self._process.stdin.writelines(json.dumps(call) + "\n" for call in calls)
        self._process.stdin.flush()

    def start_upload(self) -> None:
        self.send(*({"op": "put", **record} for record in self._run.records()))

    def finish_upload(self) -> None:
        for _ in range(self._run.count):
            if not (settled := self.wait_for("settled"))["ok"]:
                raise RuntimeError(f"a write failed: {settled}")

    def wait_for(self, name: str) -> Event:
        for line in self._process.stdout or ():
            self.events.append(json.loads(line))
            if self.events[-1]["event"] == name:
                return self.events[-1]
        raise RuntimeError(f"no '{name}' in {self._run}; the last events: {self.events[-3:]}")

    def _start(self, side: int, *words: str) -> subprocess.Popen[str]:
        with self.link.at(side):
            process = subprocess.Popen([self._run.program, *words], text=True,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                       stderr=subprocess.DEVNULL)
        watchdog = threading.Timer(RUN_SECONDS_MAX, process.kill)
        watchdog.start()
        self._cleanup.callback(process.wait)
        self._cleanup.callback(process.kill)
        self._cleanup.callback(watchdog.cancel)
        return process


@contextlib.contextmanager
def swarm_for(run: Run) -> Iterator[Swarm]:
    with contextlib.ExitStack() as cleanup:
        yield Swarm(run, cleanup)


def with_waggle(run: Run) -> tuple[float, float]:
    """Returns the seconds, and the bytes in the direction of the transfer."""
    with swarm_for(run) as swarm:
        (swarm.join if run.upload else swarm.fill)()
        side = CLIENT if run.upload else SERVER
        began, sent = time.monotonic(), swarm.link.sent[side]
        swarm.link.cut_every = run.cut_every
        if run.upload:
            swarm.start_upload()
            swarm.finish_upload()
        else:
            swarm.join()
        return time.monotonic() - began, swarm.link.sent[side] - sent


def with_tcp(run: Run) -> tuple[float, float]:
    """As with an agent, a download includes connecting, and an upload its acknowledgement."""
    with contextlib.closing(PacketLink(run.profile, run.seed)) as link:
        with link.at(SERVER):
            listener = socket.create_server((ADDRESSES[SERVER], 0))
        began = time.monotonic()
        with link.at(CLIENT):
            client = socket.create_connection(listener.getsockname())
        with listener, client, listener.accept()[0] as server:
            source, sink = (client, server) if run.upload else (server, client)
            began = time.monotonic() if run.upload else began
            data = bytes(run.count * run.size)
            threading.Thread(target=source.sendall, args=(data,)).start()
            sink.recv(len(data), socket.MSG_WAITALL)
            if run.upload:
                server.send(b"!")
                client.recv(1)
            return time.monotonic() - began, link.sent[CLIENT if run.upload else SERVER]


def round_during_upload(run: Run) -> tuple[float, float]:
    """Returns the seconds that the round took, and the number of claims that were lost."""
    with swarm_for(run) as swarm:
        swarm.join()
        swarm.send({"op": "claim", "pattern": "dock"}, {"op": "offer", "key": "k", "value": 1})
        swarm.wait_for("claimed")
        swarm.start_upload()
        time.sleep(run.size / run.profile.bytes_per_second / 4)
        report = swarm.command("sync", "k")
        if report["answered"] != ["robot"]:
            raise RuntimeError(f"the member did not answer the round: {report}")
        swarm.finish_upload()
        return report["elapsed_ms"] / 1000, sum(
            event["event"] == "claim_lost" for event in swarm.events)


def delta_overhead(run: Run) -> tuple[float, float]:
    """Returns the bytes per value that the coordinator sends beyond the value."""
    with swarm_for(run) as swarm:
        swarm.fill()
        before = swarm.command("status", "--counters")["counters"]["transport_bytes_out"]
        swarm.join()
        time.sleep(2)  # the counters are sampled
        after = swarm.command("status", "--counters")["counters"]["transport_bytes_out"]
        return (after - before) / run.count - run.size, 0


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench links", description=__doc__)
    parser.add_argument("program", help=argparse.SUPPRESS)
    parser.add_argument("--delay", type=int, default=300, metavar="MS",
                        help="the delay of the slow link in each direction (default: 300)")
    parser.add_argument("--runs", type=int, default=5, metavar="N",
                        help="runs on the link with losses, whose median is shown (default: 5)")
    options = parser.parse_args()
    profiles = (Profile("64 kbit/s", 8000, options.delay / 1000),
                Profile("1 Mbit/s, 2% loss", 125_000, 0.05, 0.02))
    namespaces.enter()
    # The emulated link limits each run, not the CPU, so many run in parallel.
    with concurrent.futures.ProcessPoolExecutor(12 * (os.cpu_count() or 1)) as pool:
        def start(measure: Callable[[Run], tuple[float, float]], profile: Profile,
                  *load: Any) -> Callable[[], list[float]]:
            runs = [pool.submit(measure, Run(options.program, profile, seed, *load))
                    for seed in range(options.runs if profile.loss else 1)]
            return lambda: [statistics.median(column)
                            for column in zip(*(run.result() for run in runs), strict=True)]

        transfers = {
            f"{profile.name}: {'upload of' if upload else 'catch-up on'} {name}": (
                start(with_tcp, profile, *load, upload), start(with_waggle, profile, *load, upload),
                start(with_waggle, profile, *load, upload, 10))
            for profile in profiles for upload in (False, True) for name, load in LOADS.items()}
        rounds = {profile.name: start(round_during_upload, profile, 1, 1_000_000)
                  for profile in profiles}
        overhead = start(delta_overhead, Profile("fast", 10_000_000, 0), 2000, 256)

        for name, runs in transfers.items():
            (tcp_time, tcp_bytes), (seconds, _), (_, cut_bytes) = (result() for result in runs)
            print(f"{name}: {seconds:.1f} s, {seconds / tcp_time:.2f} times TCP's {tcp_time:.1f} s;"
                  f" cut every 10 s, {cut_bytes / tcp_bytes:.2f} times its bytes", flush=True)
        for name, result in rounds.items():
            seconds, lost = result()
            print(f"{name}: round during an upload: {seconds:.1f} s, {lost:.0f} claims lost")
        print(f"overhead of a delta per value of 256 B: {overhead()[0]:.0f} B")


if __name__ == "__main__":
    main()
