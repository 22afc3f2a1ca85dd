"""Runs the nodes of a Waggle cluster on loopback, for tests and benchmarks."""

import json
import pathlib
import select
import shutil
import subprocess
from collections.abc import Sequence
from typing import Any

from postgres import TIMEOUT_SECONDS, Postgres, wait_until


class Node:
    def __init__(self, command: list[str], data: pathlib.Path, environment: dict[str, str]) -> None:
        self.name = data.name
        self.data = data
        self.log = data.with_suffix(".log")
        self.endpoint = "tcp://127.0.0.1:0"
        self.program, *options = command
        self._options = [*options, "--json", "--cluster-node", self.name, "--data", str(data)]
        self._environment = environment

    def start(self) -> None:
        """Starts on the previous port, or on a new one if that was taken in the meantime."""
        for listen in (self.endpoint, "tcp://127.0.0.1:0"):
            with self.log.open("a") as log:
                self.process = subprocess.Popen(
                    ["setpriv", "--pdeathsig=KILL", self.program, *self._options,
                     "--listen", listen],
                    env=self._environment, cwd=self.data.parent, stdout=subprocess.PIPE, stderr=log)
            output = self.process.stdout
            assert output is not None
            if select.select([output], [], [], TIMEOUT_SECONDS)[0] and (line := output.readline()):
                self.ready = json.loads(line)
                self.endpoint = self.ready["endpoint"]
                return
            self.kill()
        raise RuntimeError(f"{self.name} did not start:\n{self.log.read_text()}")

    def kill(self) -> None:
        with self.process:
            self.process.kill()

    def destroy(self) -> None:
        """Kills the node and deletes its disk."""
        self.kill()
        shutil.rmtree(self.data)


class LocalCluster:
    def __init__(self, program: str, database: Postgres, directory: pathlib.Path,
                 options: Sequence[object] = ()) -> None:
        """`options` are passed to every `waggle serve`."""
        self.nodes: list[Node] = []
        self.program = program
        self._database = database
        self._directory = directory
        self._options = [str(option) for option in options]
        if not database.replicated:
            self._options.append("--cluster-single-database")

    def close(self) -> None:
        for node in self.nodes:
            node.kill()

    @property
    def endpoints(self) -> str:
        return ",".join(node.endpoint for node in self.nodes)

    def add_node(self, database_host: str = "127.0.0.1") -> Node:
        conninfo = self._database.conninfo(host=database_host)
        node = Node([self.program, "serve", "--cluster", conninfo, *self._options],
                    self._directory / f"node-{len(self.nodes) + 1}", self._database.environment())
        node.start()
        self.nodes.append(node)
        return node

    def admin(self, *arguments: str) -> Any:
        """Runs `waggle cluster ARGUMENTS`."""
        return json.loads(subprocess.check_output(
            [self.program, "cluster", *arguments, "--json", "--timeout", f"{TIMEOUT_SECONDS}s",
             "--cluster", self._database.conninfo()],
            cwd=self._directory, env=self._database.environment()))

    def shard(self) -> Any:
        return self.admin("status")["shards"][0]

    def with_role(self, *roles: str) -> list[Node]:
        """The live nodes that have one of these roles for the first shard."""
        names = {node["node"] for node in self.admin("status")["nodes"]
                 if node["alive"] and node["shards"] and node["shards"][0]["role"] in roles}
        return [node for node in self.nodes if node.name in names]

    def owner(self, other_than: Node | None = None) -> Node:
        """Waits until a node serves the first shard."""
        candidates = {node.name: node for node in self.nodes if node is not other_than}

        def serving() -> Node | None:
            shard = self.shard()
            return candidates.get(shard["owner"]) if shard["address"] else None

        return wait_until(serving, "an owner")

    def wait_for_standbys(self) -> None:
        wait_until(lambda: self.with_role("owner", "standby") == self.nodes, "the standbys")
