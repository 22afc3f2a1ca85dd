"""Nodes that cannot reach each other, while the database and a client reach them all."""

import os
import unittest
from typing import Any

import namespaces
import network
from database_case import DatabaseCase, fetch
from postgres import wait_until


def setUpModule() -> None:
    if os.geteuid() != 0:
        raise unittest.SkipTest("PostgreSQL does not run as the root of a user namespace")
    network.enter_or_skip()


class Partition(DatabaseCase):
    def setUp(self) -> None:
        super().setUp()
        # A Unix socket is reachable from every network namespace.
        server = self.postgres.primary
        self.sql(f"ALTER SYSTEM SET unix_socket_directories = '{server.data}'")
        server.crash()
        server.start()
        self.cluster = ("--cluster", self.postgres.conninfo(self.database, str(server.data)))
        self.join = self.cluster + self.join[2:]
        switch = network.Network(self)
        self.hosts = {name: switch.host() for name in "ab"}
        self.enterContext(switch.host())

    def node_on_host(self, name: str) -> Any:
        with self.hosts[name] as host:
            return self.node(name, "--cluster-shards", 2, "--insecure-listen", "--http",
                             "127.0.0.1:0", listen=f"tcp://{host.address}:0")

    def assert_serves(self, name: str, node: Any) -> None:
        self.assertEqual(self.shards("owner"), [name] * 2)
        for swarm in "xy":
            self.put("key", name, "--swarm", swarm)
            with self.hosts[name]:
                self.assertEqual(fetch(node, f"/readyz?swarm={swarm}")[0], 200)

    def test_the_owner_keeps_serving_and_can_be_drained(self) -> None:
        self.hosts["a"].misdirect(self.hosts["b"])
        first = self.node_on_host("a")
        self.await_shards("owner", ["a", "a"])
        terms = self.shards("term")
        second = self.node_on_host("b")
        first.wait_for_message("is unreachable")
        with self.hosts["b"]:
            wait_until(lambda: fetch(second, "/readyz")[0] == 503, "the standby to be unready")
        self.assert_serves("a", first)
        self.assertEqual(self.shards("term"), terms)

        drained = self.expect(0, "cluster", "drain", "a", *self.cluster)
        self.assertIn("is unreachable", drained.stderr)
        self.assert_serves("b", second)

        self.admin("drain", "a", "--cancel")
        self.hosts["a"].direct(self.hosts["b"])
        self.await_shards("owner", ["a", "b"])
        self.await_shards("problem", [None, None])


if __name__ == "__main__":
    namespaces.main()
