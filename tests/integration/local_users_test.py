"""Without keys or tokens, servers and clients identify each other by their Unix users."""

import contextlib
import fcntl
import json
import os
import socket
import struct
import subprocess
import sys
import unittest
from collections.abc import Iterator

import namespaces
import program

PERSON = 60_001
SERVICE = 999
DEFAULT_ADDRESS = "tcp://127.0.0.1:4600"
EMBEDDED = """
import json, sys, waggle
with waggle.SwarmCoordinator(allowed_users=sys.argv[1:]) as hive:
    print(json.dumps({"event": "ready", "endpoint": hive.endpoint}), flush=True)
    sys.stdin.read()
"""


def as_user(user: int) -> list[str]:
    """Options of setpriv. The user keeps access to all files, wherever the build is."""
    return [f"--reuid={user}", f"--regid={user}", "--clear-groups", "--inh-caps=+dac_override",
            "--ambient-caps=+dac_override"]


@contextlib.contextmanager
def acting_as(user: int) -> Iterator[None]:
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)


def http_response(port: int, path: str, user: int) -> str:
    with acting_as(user):
        client = socket.create_connection(("127.0.0.1", port), program.PATIENCE)
    with client:
        client.sendall(f"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
        return client.makefile().read()


class BroadcastSocket(program.Case):
    def test_a_subscriber_needs_the_password_which_the_status_does_not_show(self) -> None:
        self.serve("--memory")
        self.attached_agent("ada")
        [swarm] = self.json("status")["swarms"]
        self.assertRegex(swarm["channel"], r"^tcp:\d+$")
        address = ("127.0.0.1", int(swarm["channel"].removeprefix("tcp:")))
        # https://rfc.zeromq.org/spec/23/ and 24
        greeting = (b"\xff" + bytes(8) + b"\x7f\x03\x00PLAIN").ljust(64, b"\0")
        for password in (b"", b"0" * 32):
            hello = b"\x05HELLO\0" + bytes([len(password)]) + password
            with socket.create_connection(address, program.PATIENCE) as subscriber:
                subscriber.sendall(greeting + bytes([4, len(hello)]) + hello)
                answer = subscriber.makefile("rb").read(72)
            self.assertRegex(answer, b"(?s)PLAIN.*RROR")  # libzmq 4.3.4 misspells ERROR

    def test_an_unknown_user_name_is_refused_at_the_start(self) -> None:
        refused = self.expect(2, "serve", "--memory", "--listen", "tcp://127.0.0.1:0",
                              "--allowed-users", "root,no-such-user")
        self.assertIn("no user 'no-such-user'", refused.stderr)


@unittest.skipUnless(os.geteuid() == 0, "only root can act as other users")
class TwoUsers(program.Case):
    def run_as(self, user: int, *arguments: str) -> subprocess.CompletedProcess[str]:
        where = ("--coordinator", self.endpoint) if self.endpoint else ()
        return subprocess.run(
            ["setpriv", *as_user(user), program.PROGRAM, *arguments, *where], cwd=self.directory,
            env=program.environment(HOME=self.directory, WAGGLE_TIMEOUT=program.REQUEST_TIMEOUT),
            capture_output=True, text=True, timeout=program.HANG_LIMIT, check=False)

    def start_as(self, user: int, *arguments: str, **variables: str) -> program.Process:
        return self.start(*as_user(user), program.PROGRAM, *arguments, program="setpriv",
                          env=program.environment(**variables))


class Servers(TwoUsers):
    def assert_refused(self, user: int, *command: str) -> None:
        done = self.run_as(user, *(command or ("state", "put", "plan", "south")))
        self.assertEqual(done.returncode, 7, done.stderr)
        self.assertIn(f"add user {user} to allowed_users", done.stderr)

    def assert_served(self, user: int) -> None:
        done = self.run_as(user, "state", "put", "plan", "north")
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_coordinator_serves_its_user_root_and_the_allowed_users(self) -> None:
        for listen in ("tcp://127.0.0.1:0", f"ipc://{self.directory}/socket"):
            server = self.start_as(PERSON, "serve", "--json", "--memory", "--listen", listen,
                                   "--allowed-users", f"nobody,{PERSON + 1}")
            self.endpoint = server.wait_for("ready")["endpoint"]
            for user in (PERSON, 0, PERSON + 1, 65_534):
                self.assert_served(user)
            self.assert_refused(SERVICE)
            self.assert_refused(PERSON + 2, "agent", "run", "--id", "eve")
            self.assertEqual(self.out("state", "get", "plan"), "north")

    def test_users_outside_a_user_namespace_do_not_count_as_one(self) -> None:
        server = self.start("--user", "--map-root-user", program.PROGRAM, "serve", "--json",
                            "--memory", "--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0",
                            "--allowed-users", "65534", program="unshare")
        port = int(server.wait_for("ready")["http"].rpartition(":")[2])
        self.assertIn("outside its user namespace", http_response(port, "/v1/list", PERSON))
        self.assertIn("200 OK", http_response(port, "/v1/whoami", 0))

    def test_everyone_can_be_allowed(self) -> None:
        self.serve("--memory", config='[coordinator]\nallowed_users = ["*"]\n')
        self.assert_served(PERSON)

    def test_a_relay_checks_its_clients_and_is_checked_itself(self) -> None:
        coordinator = self.serve("--memory", "--accept-relays", "relay").ready["endpoint"]
        self.assert_refused(PERSON, "relay", "--listen", "tcp://127.0.0.1:0")
        self.relay(coordinator, "--allowed-users", PERSON)
        self.assert_served(PERSON)
        self.assert_refused(PERSON + 1)

    def test_an_embedded_coordinator_checks_its_clients(self) -> None:
        hive = self.start("-c", EMBEDDED, PERSON, program=sys.executable)
        self.endpoint = hive.wait_for("ready")["endpoint"]
        self.assert_served(PERSON)
        self.assert_refused(PERSON + 1)

    def test_http_gives_other_users_only_bare_probes(self) -> None:
        server = self.serve("--memory", "--http", "127.0.0.1:0", "--allowed-users", PERSON)
        port = int(server.ready["http"].rpartition(":")[2])
        self.assert_served(0)
        for path in ("/v1/list", "/metrics"):
            for user in (0, PERSON):
                self.assertRegex(http_response(port, path, user), r"^HTTP/1.1 200")
            self.assertRegex(http_response(port, path, SERVICE),
                             r"(?s)^HTTP/1.1 403.*allowed_users")
        probe = json.loads(http_response(port, "/healthz", SERVICE).partition("\n\n")[2])
        self.assertEqual((probe["live"], "checks" in probe), (True, False))


class DefaultAddress(TwoUsers):
    def setUp(self) -> None:
        """Moves to a network of its own, in which the default port is free."""
        super().setUp()
        outside = self.enterContext(open("/proc/thread-self/ns/net", "rb"))
        try:
            namespaces.unshare(namespaces.NEW_NETWORK)
        except OSError:
            self.skipTest("no network namespaces")
        self.addCleanup(namespaces.join, outside.fileno(), namespaces.NEW_NETWORK)
        with socket.socket() as control:
            set_flags, up = 0x8914, 0x1
            fcntl.ioctl(control, set_flags, struct.pack("16sH22x", b"lo", up))

    def serve_as(self, user: int) -> program.Process:
        server = self.start_as(user, "serve", "--json", "--memory", "--allowed-users", "*",
                               "--accept-relays", "relay", WAGGLE_HEARTBEAT=program.SHORT_HEARTBEAT)
        server.wait_for("ready")
        return server

    def test_another_person_s_coordinator_must_be_named(self) -> None:
        self.serve_as(PERSON)
        for command in (("state", "put", "plan", "north"),
                        ("relay", "--listen", "tcp://127.0.0.1:0")):
            self.assertIn(f"another user ({PERSON})", self.expect(7, *command).stderr)
        self.assertEqual(self.run_as(PERSON, "state", "get", "plan").returncode, 3)
        self.out("state", "put", "plan", "north", "--coordinator", DEFAULT_ADDRESS)

    def test_python_checks_it_too(self) -> None:
        self.serve_as(PERSON)
        script = self.start("-c", "import waggle; waggle.Agent('ada')", program=sys.executable,
                            env=program.environment(HOME=self.directory))
        script.wait_for_message(f"another user ({PERSON})")

    def test_a_command_s_child_checks_it_too(self) -> None:
        service = self.serve_as(SERVICE)
        shown = self.out("claim", "run", "plan", "--", "env")
        inherited = dict(line.split("=", 1) for line in shown.splitlines()
                         if line.startswith(("WAGGLE_COORDINATOR=", "WAGGLE_DEFAULT_")))
        self.assertEqual(inherited["WAGGLE_COORDINATOR"], DEFAULT_ADDRESS)
        service.end()
        self.serve_as(PERSON)
        self.expect(7, "state", "put", "plan", "north", env=program.environment(**inherited))

    def test_an_agent_checks_again_when_the_port_changes_hands(self) -> None:
        service = self.serve_as(SERVICE)
        agent = self.start("agent", "run", "--id", "ada")
        self.assertEqual(agent.wait_for("hello")["coordinator"], DEFAULT_ADDRESS)
        agent.wait_for("link", state="attached")
        service.end()
        agent.send({"op": "put", "key": "plan", "value": "north", "id": 1})
        stranger = self.serve_as(PERSON)
        while f"another user ({PERSON})" not in agent.wait_for("link").get("text", ""):
            pass
        self.assertEqual(self.run_as(PERSON, "state", "get", "plan").returncode, 3)
        stranger.end()
        self.serve_as(0)
        agent.wait_for("settled", id=1)


if __name__ == "__main__":
    namespaces.main()
