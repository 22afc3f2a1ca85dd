"""The base of tests that inject faults into a cluster."""

import contextlib
import signal

from local_cluster import LocalCluster
from postgres import Postgres
from program import PROGRAM, Case
from proxy import Proxy


class FailoverCase(Case):
    """Leases are short, so every test must tolerate extra takeovers on a busy machine."""

    database_replicas = 0

    @classmethod
    def setUpClass(cls):
        cls.database = Postgres(cls.database_replicas)
        cls.addClassCleanup(cls.database.close)

    def start_cluster(self, *options, nodes=3, config="", lease="4s"):
        self.database.sql("SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity "
                          "WHERE application_name = 'waggle'",
                          "DROP SCHEMA IF EXISTS waggle CASCADE")
        file = self.directory / "serve.toml"
        file.write_text(config)
        self.cluster = LocalCluster(PROGRAM, self.database, self.directory,
                                    ["--cluster-lease", lease, "--config", file, *options])
        self.addCleanup(self.stop_cluster)
        self.proxies = {}
        for _ in range(nodes):
            self.add_node()
        self.cluster.wait_for_standbys()

    def stop_cluster(self):
        self.cluster.close()
        for node, proxy in self.proxies.items():
            proxy.close()
            print(f"--- {node.name}\n{node.log.read_text()[-2000:]}")

    def add_node(self):
        """Each node reaches the database through its own proxy."""
        host = f"127.0.0.{len(self.proxies) + 2}"
        proxy = Proxy(host, "127.0.0.1", [server.port for server in self.database.servers])
        self.proxies[self.cluster.add_node(host)] = proxy
        self.endpoint = self.cluster.endpoints

    def restart(self, node):
        node.start()
        self.endpoint = self.cluster.endpoints

    @contextlib.contextmanager
    def destroyed(self, node):
        node.destroy()
        yield
        self.restart(node)

    @contextlib.contextmanager
    def paused(self, node):
        node.process.send_signal(signal.SIGSTOP)
        yield
        node.process.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def cut_off(self, node, directions=("up", "down")):
        """Holds back the node's database traffic, and delivers it late."""
        self.proxies[node].stalled = set(directions)
        yield
        self.proxies[node].stalled = set()

    @contextlib.contextmanager
    def drained(self, node):
        # The command is refused while no standby is ready.
        command = ("cluster", "drain", node.name, "--cluster", self.database.conninfo())
        self.until(lambda: self.waggle(*command, env=self.database.environment()).returncode == 0,
                   "the drain")
        yield
        node.process.terminate()
        self.assertEqual(node.process.wait(), 0)
        node.kill()
        self.restart(node)

    def succeed(self, *arguments):
        """Runs a command with enough time for a takeover, and returns its JSON."""
        return self.json(*arguments, "--timeout", "35s")
