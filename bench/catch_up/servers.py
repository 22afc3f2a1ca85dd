"""Starts Waggle, Redis and etcd for run.py, and writes to them."""

import base64
import contextlib
import json
import pathlib
import socket
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from typing import Any

import redis
import waggle

# Returns the key, version and value of each key that changed after a version.
REDIS_DELTA = """
local changed = redis.call('ZRANGE', 'versions', '(' .. ARGV[1], '+inf', 'BYSCORE', 'WITHSCORES')
local out = {}
for first = 1, #changed, 2000 do
  local keys = {}
  for i = first, math.min(first + 1999, #changed), 2 do keys[#keys + 1] = changed[i] end
  for i, value in ipairs(redis.call('MGET', unpack(keys))) do
    local n = #out
    out[n + 1], out[n + 2], out[n + 3] = keys[i], changed[first + 2 * i - 1], value
  end
end
return out
"""


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


@contextlib.contextmanager
def running(*command: object) -> Iterator[Iterator[str]]:
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True) as server:
        assert server.stdout
        try:
            yield server.stdout
        finally:
            server.terminate()


class Waggle:
    def __init__(self, stack: contextlib.ExitStack, directory: pathlib.Path,
                 program: pathlib.Path) -> None:
        ready = json.loads(next(stack.enter_context(running(
            program, "serve", "--json", "--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0",
            "--data", directory / "waggle"))))
        self.address: str = ready["endpoint"]
        self.url: str = ready["http"]
        self._writer = stack.enter_context(
            waggle.Agent("writer", self.address, subscribe=["none"], timeout=60))

    def write(self, values: dict[str, str]) -> None:
        with self._writer.pipeline() as batch:
            for key, value in values.items():
                batch.put(key, value)

    def save_replica(self, directory: pathlib.Path) -> str:
        """Brings an agent's data directory up to date, and returns its cursor."""
        with waggle.Agent("reader", self.address, data=directory, timeout=60) as agent:
            return str(agent.status()["cursor"])


class Redis:
    """Keeps the keys' versions in a sorted set."""

    def __init__(self, stack: contextlib.ExitStack, directory: pathlib.Path) -> None:
        self.port = free_port()
        self.version = 0
        output = stack.enter_context(running("redis-server", "--bind", "127.0.0.1", "--port",
                                             self.port, "--dir", directory, "--save", ""))
        if not any("Ready to accept" in line for line in output):
            raise SystemExit("redis-server did not start")
        self._client = redis.Redis("127.0.0.1", self.port)

    def write(self, values: dict[str, str]) -> None:
        self._client.mset(values)
        self._client.zadd("versions", {key: n for n, key in enumerate(values, self.version + 1)})
        self.version += len(values)


class Etcd:
    def __init__(self, stack: contextlib.ExitStack, directory: pathlib.Path) -> None:
        self.url, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.revision = 0
        stack.enter_context(running(
            "etcd", f"--data-dir={directory}/etcd", f"--listen-client-urls={self.url}",
            f"--advertise-client-urls={self.url}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}",
            "--max-txn-ops=1000", "--logger=zap", f"--log-outputs={directory}/etcd.log"))
        for _ in range(200):
            with contextlib.suppress(OSError):
                self.write({})
                return
            time.sleep(0.1)
        raise SystemExit("etcd did not start")

    def write(self, values: dict[str, str]) -> None:
        def encoded(text: str) -> str:
            return base64.b64encode(text.encode()).decode()

        puts: list[Any] = [{"requestPut": {"key": encoded(key), "value": encoded(value)}}
                           for key, value in values.items()]
        body = json.dumps({"success": puts}).encode()
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"{self.url}/v3/kv/txn", body, timeout=60) as response:
            self.revision = int(json.load(response)["header"]["revision"])
