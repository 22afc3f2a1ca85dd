"""Runs throwaway PostgreSQL servers on loopback, for tests, benchmarks and the cluster demo."""

from __future__ import annotations

import atexit
import os
import pathlib
import pwd
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from typing import Callable, TypeVar

T = TypeVar("T")

TIMEOUT_SECONDS = 60
SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 32MB
wal_keep_size = 128MB
wal_retrieve_retry_interval = 100ms
"""


def find_tool(name: str) -> str:
    """Debian keeps the server's programs off PATH."""
    installed = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    found = shutil.which(name, path=installed[-1].parent if installed else None)
    found = found or shutil.which(name) or shutil.which(name, path="/usr/sbin")
    if found is None:
        package = name if name == "pgbouncer" else "postgresql"
        raise RuntimeError(f"cannot find {name}; install the {package} package")
    return found


def server_command(name: str, *arguments: object) -> list[str]:
    """Drops root, which PostgreSQL refuses, and stops the program if its parent dies."""
    user = ["--reuid=postgres", "--regid=postgres", "--clear-groups"] if os.geteuid() == 0 else []
    return ["setpriv", *user, "--pdeathsig=QUIT", find_tool(name), *map(str, arguments)]


def free_port() -> int:
    """Reserves a port until this process exits. A server with SO_REUSEADDR can listen on it."""
    holder = socket.socket()
    atexit.register(holder.close)
    holder.bind(("127.0.0.1", 0))
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return int(holder.getsockname()[1])


def wait_until(condition: Callable[[], T | None], what: str) -> T:
    start = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - start
        if waited > TIMEOUT_SECONDS:
            raise TimeoutError(f"timed out waiting for {what}")
        time.sleep(min(0.1 + waited / 3, 1))  # most conditions start a process and a backend
    return result


class Server:
    def __init__(self, data: pathlib.Path) -> None:
        self.data = data
        self.port = 0
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        log = self.data.with_suffix(".log")
        self.port = free_port()  # PostgreSQL cannot bind port 0
        command = server_command("postgres", "-D", self.data, "-p", self.port,
                                 "-c", f"cluster_name={self.data.name}", "-c", "lc_messages=C")
        with log.open("w") as output:
            self._process = subprocess.Popen(command, cwd="/", stdout=output, stderr=output)
        wait_until(lambda: not self.running or "ready to accept" in log.read_text(),
                   "PostgreSQL to start")
        if not self.running:
            raise RuntimeError(f"PostgreSQL did not start:\n{log.read_text()}")

    @property
    def running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def crash(self) -> None:
        """Stops at once, without a checkpoint and without waiting for replicas."""
        if self._process is not None:
            self._process.send_signal(signal.SIGQUIT)
            self._process.wait(TIMEOUT_SECONDS)


class Postgres:
    """A primary and its replicas, one of which must confirm each commit."""

    def __init__(self, replicas: int = 0) -> None:
        # SCRAM's key derivation is much of what a short connection costs. Benchmarks and the demo
        # set no tier, and use SCRAM as production does.
        is_short_tier = os.environ.get("WAGGLE_TEST_TIER") == "short"
        self.authentication = "md5" if is_short_tier else "scram-sha-256"
        self.replicated = replicas > 0
        self.password = secrets.token_hex(16)
        # The postgres user may be unable to reach root's TMPDIR.
        parent = "/tmp" if os.geteuid() == 0 else None
        self._directory = pathlib.Path(tempfile.mkdtemp(prefix="waggle-postgres-", dir=parent))
        self.servers = [Server(self._directory / f"n{n}") for n in range(replicas + 1)]
        self.primary = self.servers[0]
        try:
            self._initialize()
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        for server in self.servers:
            server.crash()
        shutil.rmtree(self._directory, ignore_errors=True)

    def environment(self) -> dict[str, str]:
        """The process environment, with the password and without the user's own settings."""
        kept = {k: v for k, v in os.environ.items() if not k.startswith(("PG", "WAGGLE_"))}
        return {**kept, "PGPASSWORD": self.password}

    def conninfo(self, database: str = "postgres", host: str = "127.0.0.1") -> str:
        hosts = ",".join(host for _ in self.servers)
        ports = ",".join(str(server.port) for server in self.servers)
        return (f"host={hosts} port={ports} user=waggle dbname={database} "
                "target_session_attrs=read-write")

    def sql(self, *statements: str, database: str = "postgres", on: Server | None = None) -> str:
        return self._run([find_tool("psql"), "-XqAt", "-vON_ERROR_STOP=1",
                          "-d", f"{self._address(on or self.primary)} dbname={database}",
                          *(f"--command={statement}" for statement in statements)])

    def fail_over(self) -> None:
        """Crashes the primary and promotes the replica that received the most log."""
        self.primary.crash()
        replicas = [server for server in self.servers if server.running]
        streaming = "SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'"
        wait_until(lambda: not any(self.sql(streaming, on=replica) for replica in replicas),
                   "the replicas to lose the primary")
        received = "SELECT pg_last_wal_receive_lsn() - '0/0'"
        self.primary = max(replicas, key=lambda replica: int(self.sql(received, on=replica)))
        self.sql("SELECT pg_promote()")
        replicas.remove(self.primary)
        source = f"{self._address(self.primary)} password={self.password}"
        for replica in replicas:
            self.sql(f"ALTER SYSTEM SET primary_conninfo = '{source}'", "SELECT pg_reload_conf()",
                     on=replica)

    def _initialize(self) -> None:
        password_file = self._directory / "password"
        password_file.write_text(self.password)
        if os.geteuid() == 0:
            for path in (self._directory, password_file):
                os.chown(path, pwd.getpwnam("postgres").pw_uid, -1)
        self._run(server_command("initdb", "-D", self.primary.data, "-U", "waggle", "--no-sync",
                                 "--no-locale", "-E", "UTF8", f"--auth={self.authentication}",
                                 "--pwfile", password_file))
        with (self.primary.data / "postgresql.conf").open("a") as settings:
            settings.write(SETTINGS)
            if self.replicated:
                names = ",".join(server.data.name for server in self.servers)
                settings.write(f"synchronous_standby_names = 'ANY 1 ({names})'\n")
        self.primary.start()
        for replica in self.servers[1:]:
            self._run(server_command("pg_basebackup", "-d", self._address(self.primary),
                                     "-D", replica.data, "-R", "-c", "fast", "--no-sync"))
            replica.start()
        synchronous = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        wait_until(lambda: int(self.sql(synchronous)) == len(self.servers) - 1, "replication")

    @staticmethod
    def _address(server: Server) -> str:
        return f"host=127.0.0.1 port={server.port} user=waggle"

    def _run(self, command: list[str]) -> str:
        done = subprocess.run(command, cwd="/", env=self.environment(), capture_output=True,
                              text=True, timeout=TIMEOUT_SECONDS, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(command)} failed:\n{done.stderr}")
        return done.stdout.strip()
