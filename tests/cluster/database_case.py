"""A base for tests that each need an empty database on one shared PostgreSQL server."""

import http.client
import itertools
import json
import os
import signal
import unittest.mock
import urllib.parse
from typing import Any

import program
from postgres import Postgres, wait_until


def request(node: Any, path: str, body: object = None,
            **headers: str) -> http.client.HTTPResponse:
    """Sends a GET to the node, or a POST if there is a body."""
    address = urllib.parse.urlsplit(node.ready["http"]).netloc
    connection = http.client.HTTPConnection(address, timeout=program.PATIENCE)
    method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
    connection.request(method, path, data, {"Connection": "close", **headers})
    return connection.getresponse()


def fetch(node: Any, path: str, body: object = None, **headers: str) -> tuple[int, str]:
    with request(node, path, body, **headers) as response:
        return response.status, response.read().decode()


class DatabaseCase(program.Case):
    replicas = 0
    _numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.postgres = Postgres(cls.replicas)
        cls.addClassCleanup(cls.postgres.close)
        if not cls.replicas:
            cls.postgres.sql("ALTER SYSTEM SET fsync = off", "SELECT pg_reload_conf()")
        cls.enterClassContext(
            unittest.mock.patch.dict(os.environ, cls.postgres.environment(), clear=True))

    def setUp(self):
        super().setUp()
        self.use_new_database()

    def use_new_database(self, template="template0"):
        self.database = f"test{next(self._numbers)}"
        self.postgres.sql(f"CREATE DATABASE {self.database} TEMPLATE {template} STRATEGY FILE_COPY")
        self.cluster = ("--cluster", self.postgres.conninfo(self.database))
        self.join = self.cluster + (() if self.replicas else ("--cluster-single-database",))

    def connect_through(self, *ports: int, options: str = "") -> None:
        """Makes later nodes and commands reach the database through these local ports."""
        hosts = ",".join(f"127.0.0.1:{port}" for port in ports)
        self.cluster = ("--cluster", f"postgresql://waggle@{hosts}/{self.database}?{options}")
        self.join = self.cluster + self.join[2:]

    def sql(self, *statements):
        return self.postgres.sql(*statements, database=self.database)

    def node(self, name, *arguments, lease="20s", **options):
        """The default lease is long, so that a slow machine causes no takeover."""
        return self.serve(*self.join, "--cluster-node", name, "--data", name,
                          "--cluster-lease", lease, *arguments, **options)

    def stop(self, node):
        node.signal(signal.SIGTERM)
        self.assertEqual(node.wait(), 0, node.messages)

    def refusal(self, *arguments, data="refused", listen="tcp://127.0.0.1:0"):
        """The error of a node that must not start."""
        done = self.waggle("serve", "--listen", listen, "--data", data, *arguments)
        self.assertGreater(done.returncode, 0)
        return done.stderr

    def admin(self, *arguments):
        return self.json("cluster", *arguments, *self.cluster)

    def shards(self, field):
        return [shard[field] for shard in self.admin("status")["shards"]]

    def await_shards(self, field, values):
        wait_until(lambda: sorted(self.shards(field), key=str) == values, f"{field} {values}")

    def put(self, key, value, *arguments):
        self.out("state", "put", key, value, *arguments)

    def get(self, key, *arguments):
        return self.out("state", "get", key, *arguments).strip()

    def epoch(self):
        return self.json("status")["epoch"]

    def history(self, key):
        return self.out("log", key, "--json", "--timeout", "30s")
