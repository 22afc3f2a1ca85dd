"""Agents and commands behind `waggle relay`."""

import base64
import random
import signal
import socket
import time

import proxy
from inbox import program

ACCEPT = ("--accept-relays", "relay")
EPHEMERAL = '[[policy]]\nprefix = "here/"\nclass = "ephemeral"\n'
RULES = """
[[rule]]
agents = ["*"]
keys = ["open/*"]
allow = ["read"]

[[rule]]
agents = ["ada"]
keys = ["*"]
allow = ["read", "write"]
"""


class Relay(program.Case):
    def follower(self, name, *arguments):
        agent = self.attached_agent(name, "--changes", *arguments)
        agent.wait_for("caught_up", again=True)
        return agent

    def proxied(self, endpoint, *more_ports):
        """Returns a proxy for the endpoint's port, and its address."""
        port = int(endpoint.rpartition(":")[2])
        between = proxy.Proxy(proxy.NEAR, "127.0.0.1", [port, *more_ports])
        self.addCleanup(between.close)
        return between, f"tcp://{proxy.NEAR}:{port}"

    def test_a_refused_relay_exits_with_the_reason(self):
        self.serve("--memory", *ACCEPT)
        command = ("relay", "--listen", "tcp://127.0.0.1:0")
        refused = self.waggle(*command, "--name", "other")
        self.assertGreater(refused.returncode, 0)
        self.assertIn("--accept-relays other", refused.stderr)
        relay = self.relay(self.endpoint)
        self.assertIn("is a relay itself", self.waggle(*command).stderr)
        relay.signal(signal.SIGTERM)
        self.assertEqual(relay.wait(), 0)

    def test_swarms_rounds_and_large_values_work_across_a_restart(self):
        serve = self.serve(*ACCEPT, "--io-threads", 2)
        relay = self.relay(self.endpoint, "--io-threads", 2)
        agents = [self.follower("full"), self.follower("partial", "--subscribe", "*")]
        stranger = self.follower("stranger", "--swarm", "other")
        for agent in agents:
            agent.ask(op="offer", key="jobs", value=1, crdt="counter")
        self.out("sync", "jobs")
        self.assertEqual(self.json("state", "get", "jobs")["value"], 2)
        large = random.Random(1).randbytes(5_000_000)
        (self.directory / "large").write_bytes(large)
        self.out("state", "put", "large", "--file", "large")
        self.assertTrue(self.expect(0, "state", "get", "large").bytes == large)
        serve.end()
        self.serve(*ACCEPT, listen=serve.ready["endpoint"])
        self.endpoint = relay.endpoint
        self.out("state", "put", "after", "1")
        for agent in agents:
            agent.wait_for_key("after")
        self.out("state", "put", "own", "1", "--swarm", "other")
        self.assertEqual(stranger.wait_for("change")["changes"][0]["key"], "own")

    def check_move(self, relays, fault):
        self.endpoint = ",".join(relay.endpoint for relay in relays)
        agent = self.follower("worker")
        token = agent.ask(op="claim", pattern="plan/*", ttl="10m")["token"]
        agent.ask(op="put", key="here/worker", value=1, ephemeral=True)
        for number in range(40):
            agent.send({"op": "incr", "key": "n", "id": number})
            if number == 20:
                fault()
        agent.wait_for("settled", id=39)
        self.assertEqual(agent.ask(op="claim_renew", pattern="plan/*")["token"], token)
        self.assertEqual(self.json("state", "get", "n")["value"], 40)
        self.assertEqual(self.json("state", "get", "here/worker")["value"], 1)
        self.assertNotIn("id_in_use", "".join(agent.out.lines))

    def test_an_agent_leaves_a_dead_relay_and_keeps_its_claim(self):
        coordinator = self.serve(*ACCEPT, config=EPHEMERAL).ready["endpoint"]
        relays = [self.relay(coordinator), self.relay(coordinator)]
        self.check_move(relays, relays[0].end)

    def test_an_agent_that_died_with_its_relay_gets_its_id_back(self):
        coordinator = self.serve("--memory", *ACCEPT, heartbeat="1h").ready["endpoint"]
        relay = self.relay(coordinator)
        agent = self.attached_agent("scout")
        relay.end()
        agent.end()
        self.relay(coordinator)
        self.attached_agent("scout")

    def test_an_outage_behind_a_relay_is_called_an_outage(self):
        serve = self.serve("--memory", *ACCEPT)
        self.relay(self.endpoint)
        agent = self.attached_agent("scout")
        serve.end()
        self.assertEqual(agent.wait_for("link", state="lost")["text"],
                         "the relay has lost its link to the coordinator")
        self.assertIn("accepts connections but does not reply; see its log",
                      self.expect(5, "status", "--timeout", program.BRIEF_TIMEOUT).stderr)

    def test_a_forwarded_port_without_a_coordinator_denies_nobody(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(program.PATIENCE)
        self.endpoint = f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        agent = self.agent("device")
        relay = self.start("relay", "--coordinator", self.endpoint, "--listen", "tcp://127.0.0.1:0")
        began = time.monotonic()
        while time.monotonic() - began < 6:  # a wrong key shows sooner
            listener.accept()[0].close()
        self.assertIsNone(relay.process.poll())
        agent.close_input()
        agent.wait()
        self.assertEqual({event["code"] for event in agent.events if event.get("state") == "lost"},
                         {"unavailable"})

    def test_an_agent_leaves_a_frozen_relay(self):
        coordinator = self.serve(*ACCEPT, config=EPHEMERAL).ready["endpoint"]
        relays = [self.relay(coordinator), self.relay(coordinator)]
        self.check_move(relays, lambda: relays[0].signal(signal.SIGSTOP))

    def test_waiting_commands_leave_a_frozen_relay(self):
        coordinator = self.serve("--memory", *ACCEPT).ready["endpoint"]
        relays = [self.relay(coordinator), self.relay(coordinator)]
        both = ("--coordinator", ",".join(relay.endpoint for relay in relays))
        worker = self.start("task", "run", *both, "--wait", "1h", "--count", "1", "--", "true")
        worker.wait_for_message("in the queue")
        relays[0].signal(signal.SIGSTOP)
        self.out("task", "add", "job")
        self.assertEqual(worker.wait(), 0)

    def test_a_worker_waits_for_its_relay_to_start(self):
        coordinator = self.serve("--memory", *ACCEPT).ready["endpoint"]
        self.out("task", "add", "job")
        address = f"tcp://127.0.0.1:{self.reserve_port(0)}"
        run = ("task", "run", "--coordinator", address, "--timeout", "2s", "--count", "1")
        brief, patient = (self.start(*run, "--wait", wait, "--", "true") for wait in ("1s", "1h"))
        self.assertEqual(brief.wait(), 5)
        patient.wait_for_message("waiting: ")
        self.relay(coordinator, listen=address)
        self.assertEqual(patient.wait(), 0)

    def test_an_agent_leaves_a_relay_that_has_lost_the_coordinator(self):
        port = self.reserve_port(0)
        settings = program.environment(WAGGLE_BROADCAST_PORTS=f"{port}-{port}")
        coordinator = self.serve(*ACCEPT, config=EPHEMERAL, env=settings).ready["endpoint"]
        between, address = self.proxied(coordinator, port)
        self.check_move([self.relay(address), self.relay(coordinator)], between.close)

    def test_the_relay_copies_updates_for_an_agent_with_one_port(self):
        closed = self.enterContext(socket.socket())
        closed.bind((proxy.NEAR, 0))
        port = closed.getsockname()[1]
        self.serve("--memory", *ACCEPT, heartbeat=program.LONG_HEARTBEAT)
        self.relay(self.endpoint, env=program.environment(WAGGLE_BROADCAST_PORTS=f"{port}-{port}"))
        near = self.follower("near")
        _, self.endpoint = self.proxied(self.endpoint)
        far = self.follower("far")
        self.out("state", "put", "k", "v")
        for agent in near, far:
            self.assertEqual(agent.wait_for("change")["source"], "update")
        self.assertNotIn("sessions_relayed", self.json("status")["counters"])

    def test_a_relay_warns_if_it_cannot_reach_the_broadcast_port(self):
        closed = self.enterContext(socket.socket())
        closed.bind((proxy.NEAR, 0))
        port = closed.getsockname()[1]
        settings = program.environment(WAGGLE_BROADCAST_PORTS=f"{port}-{port}")
        self.serve("--memory", *ACCEPT, env=settings)
        relay = self.relay(self.proxied(self.endpoint)[1])
        agent = self.follower("worker")
        relay.wait_for_message("broadcast_ports")
        self.out("state", "put", "k", "v")
        agent.wait_for_key("k")

    def test_a_stopped_agent_delays_no_neighbour_and_catches_up(self):
        def await_last(agent):
            self.until(lambda: agent.ask(op="get", key="last").get("value") == "v", "the last key")

        self.serve("--memory", *ACCEPT, heartbeat=program.LONG_HEARTBEAT)
        self.relay(self.endpoint)
        slow, quick = self.attached_agent("slow"), self.attached_agent("quick")
        slow.signal(signal.SIGSTOP)
        for seed in range(32):  # more than the relay's queue and the kernel's buffers hold
            (self.directory / "large").write_bytes(random.Random(seed).randbytes(900_000))
            self.out("state", "put", "large", "--file", "large")
        self.out("state", "put", "last", "v")
        await_last(quick)
        slow.signal(signal.SIGCONT)
        await_last(slow)

    def test_keys_rules_and_revocation_hold_behind_a_relay(self):
        def keys(name, server="relay"):
            return "--key", f"{name}.key", "--coordinator-key", f"{server}.key.pub"

        def revoke(name):
            self.out("keys", "revoke", "--id", name, *table)
            serve.signal(signal.SIGHUP)

        table = ("--authorized-keys", "authorized_keys")
        self.issue_keys("relay", "ada", "bob")
        # A table of over 1 MiB reaches the relay in several parts.
        chance = random.Random(1)
        with open(self.directory / "authorized_keys", "a") as file:
            for number in range(12_000):
                key = base64.urlsafe_b64encode(chance.randbytes(64)).decode().rstrip("=")
                file.write(f"wk1.{key} agent=idle-{number}\n")
        rules = self.directory / "rules.toml"
        rules.write_text(RULES)
        rules.chmod(0o600)
        serve = self.serve("--memory", "--key", "hive.key", "--access-rules", rules, *ACCEPT)
        refused = self.waggle("relay", "--listen", "tcp://127.0.0.1:0", *keys("bob", "hive"))
        self.assertIn("does not accept the relay 'bob'", refused.stderr)
        relay = self.relay(self.endpoint, *keys("relay", "hive"))
        ada, bob = (self.follower(name, *keys(name)) for name in ("ada", "bob"))
        for key in "secret", "open/1":
            self.out("state", "put", key, "v", *keys("ada"))
        ada.wait_for_key("secret")
        self.assertEqual(bob.wait_for("change")["changes"][0]["key"], "open/1")

        revoke("bob")
        bob.wait_for("link", state="ended")
        self.until(lambda: "`waggle keys authorize`" in self.waggle("status", *keys("bob")).stderr,
                   "the relay refuses the handshake")
        self.out("state", "put", "open/2", "v", *keys("ada"))
        ada.wait_for_key("open/2")
        revoke("relay")
        relay.wait_for_message("not authorized")


if __name__ == "__main__":
    program.main()
