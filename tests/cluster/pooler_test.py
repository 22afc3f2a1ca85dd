"""PgBouncer, or a proxy that ends TLS, in front of the database."""

import contextlib
import select
import signal
import shutil
import socket
import socketserver
import ssl
import subprocess
import threading

import program
from database_case import fetch
from move_case import MoveCase
from postgres import Server, free_port, server_command, wait_until

TLS_RECORD_BYTES = 16384
READY_FOR_QUERY = b"Z\0\0\0\5I"


class PoolerCase(MoveCase):
    def pooler(self, server: Server, settings: str = "") -> int:
        """Starts PgBouncer with its defaults, and returns its port."""
        if not shutil.which("pgbouncer") and not shutil.which("pgbouncer", path="/usr/sbin"):
            self.skipTest("PgBouncer is not installed")
        port = free_port()
        users, file, log = (server.data.parent / f"{port}.{end}" for end in ("txt", "ini", "log"))
        users.write_text(f'"waggle" "{self.postgres.password}"\n')
        file.write_text(f"[databases]\n* = host=127.0.0.1 port={server.port}\n[pgbouncer]\n"
                        f"listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
                        f"auth_type = md5\nauth_file = {users}\n{settings}\n")
        for path in (users, file):
            path.chmod(0o644)
        with log.open("w") as output:
            process = self.enterContext(
                subprocess.Popen(server_command("pgbouncer", file), cwd="/", stderr=output))
        self.addCleanup(process.kill)
        wait_until(lambda: "process up" in log.read_text(), "PgBouncer to start")
        self.last_pooler = (process, file)
        return port

    def reconfigure_pooler(self, old: str, new: str) -> None:
        process, file = self.last_pooler
        file.write_text(file.read_text().replace(old, new))
        process.send_signal(signal.SIGHUP)


class Promotion(PoolerCase):
    replicas = 2

    def test_a_promoted_server_is_found_behind_its_pooler(self) -> None:
        ports = [self.pooler(server) for server in self.postgres.servers]
        self.connect_through(*ports[1:])
        wait_until(lambda: "is read-only" in self.refused(5, "status", "--timeout", "100ms"),
                   "the replicas to be refused")
        self.connect_through(*ports)
        self.node("a")
        self.put("key", "before")
        self.postgres.fail_over()
        self.put("more", "after")
        self.assertEqual([self.get("key"), self.get("more")], ["before", "after"])


class Pools(PoolerCase):
    def test_three_nodes_with_three_shards_fit_the_default_pool(self) -> None:
        self.connect_through(self.pooler(self.postgres.primary))
        for name in "abc":
            self.node(name, "--cluster-shards", 3, "--cluster-checkpoint-bytes", 1, lease="4s")
        self.await_shards("owner", ["a", "b", "c"])
        for number, node in enumerate(self.admin("status")["nodes"]):
            self.put("key", "value", "--swarm", f"s{number}", "--coordinator", node["address"])
        wait_until(lambda: all(self.shards("checkpoint")), "the checkpoints")
        self.assertTrue(self.move((self.shard_of("s0") + 1) % 3, "s0")["moved"])

    def test_a_full_pool_is_named(self) -> None:
        self.connect_through(self.pooler(self.postgres.primary, "default_pool_size = 1"))
        node = self.node("a", "--http", "127.0.0.1:0")
        node.wait_for_message("accepts connections but answers no query")
        self.assertIn("its pool is full (raise pool_size)", node.messages)
        self.assertNotIn("replica", node.messages)
        wait_until(lambda: "failed health checks: cluster_database" in fetch(node, "/readyz")[1],
                   "the node to be unready without a connection for its lookups")
        read = ("state", "get", "key", "--timeout", "2s")
        wait_until(lambda: "slow to look up" in self.waggle(*read).stderr, "a client to be told")
        self.reconfigure_pooler("default_pool_size = 1", "default_pool_size = 20")
        self.put("key", "value")
        wait_until(lambda: fetch(node, "/readyz")[0] == 200, "the node to be ready")

    def test_a_transaction_pooler_is_refused_before_anything_is_written(self) -> None:
        for settings in ("pool_mode = transaction", "pool_mode = statement"):
            self.connect_through(self.pooler(self.postgres.primary, settings))
            self.assertRegex(self.refusal(*self.join),
                             "shares a server session between clients.*pool_mode = session")
            self.assertIn("pool_mode = session", self.refused(5, "drain", "a"))
        self.assertEqual(self.sql("SELECT to_regclass('waggle.cluster')"), "")
        self.connect_through(self.pooler(self.postgres.primary, "pool_mode = session"))
        self.node("a")
        self.put("key", "value")


def relay_in_full_records(client: ssl.SSLSocket, server: socket.socket) -> None:
    """Ends each long reply with a record of the greatest size. PostgreSQL's own are half that."""
    reply = b""
    logged_in = False
    while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
        if source is client:
            server.sendall(data)
            continue
        reply += data
        if reply.endswith(READY_FOR_QUERY) or not logged_in:
            logged_in = reply.endswith(READY_FOR_QUERY)
            client.sendall(reply[:-TLS_RECORD_BYTES])
            client.sendall(reply[-TLS_RECORD_BYTES:])
            reply = b""


class TlsProxy(MoveCase):
    def proxy(self) -> int:
        pem = self.directory / "proxy.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                        "-keyout", pem, "-out", pem], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pem)
        database = ("127.0.0.1", self.postgres.primary.port)

        class Session(socketserver.BaseRequestHandler):
            def handle(self) -> None:
                with contextlib.suppress(OSError):
                    self.request.recv(8)  # asks for TLS
                    self.request.sendall(b"S")
                    with (context.wrap_socket(self.request, server_side=True) as client,
                          socket.create_connection(database) as server):
                        relay_in_full_records(client, server)

        proxy = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Session))
        threading.Thread(target=proxy.serve_forever, args=[0.02]).start()
        self.addCleanup(proxy.shutdown)
        return int(proxy.server_address[1])

    def test_a_reply_that_ends_in_a_full_record_is_read_to_its_end(self) -> None:
        self.stop(self.node("a"))
        self.sql("INSERT INTO waggle.placement SELECT generate_series(1000, 1399), 0")
        self.connect_through(self.proxy(), options="sslmode=require&channel_binding=disable")
        self.assertEqual(len(self.shards("swarms")[0]), 400)


if __name__ == "__main__":
    program.main()
