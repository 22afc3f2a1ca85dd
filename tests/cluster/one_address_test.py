"""Clients that can reach nothing but a load balancer."""

import importlib.util
import itertools
import json
import re
import subprocess
import sys
import unittest
import urllib.request

from failover_case import FailoverCase
from load_balancer import LoadBalancer, can_isolate, has_haproxy
from program import PATIENCE, PROGRAM, environment, main

RULES = """
[[rule]]
agents = ["*"]
keys = ["shared/*"]
allow = ["read", "write", "claim", "sync"]

[[rule]]
agents = ["ada"]
keys = ["private/*"]
allow = ["read", "write"]

[[rule]]
agents = ["monitor"]
keys = ["*"]
allow = ["read"]
"""
PYTHON_AGENT = """
import sys, waggle
with waggle.Agent("pia", sys.argv[1], key="pia.key", coordinator_key="hive.key.pub",
                  timeout=35) as agent:
    for line in sys.stdin:
        agent.counter("shared/n").increment(1)
        print('{"event": "done"}', flush=True)
"""
HAS_PYTHON = importlib.util.find_spec("waggle") is not None
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def keys_of(name):
    return "--key", f"{name}.key", "--coordinator-key", "hive.key.pub"


@unittest.skipUnless(has_haproxy(), "HAProxy or iproute2 is not installed")
@unittest.skipUnless(can_isolate(), "network namespaces are not available")
class OneAddress(FailoverCase):
    def setUp(self):
        super().setUp()
        self.ids = itertools.count()
        self.issue_keys("ada", "bob", "pia")
        self.tokens = {name: self.out("token", "new", name, "--tokens", "tokens").strip()
                       for name in ("web", "monitor")}
        (self.directory / "rules.toml").write_text(RULES)

    def start_behind_balancer(self, *options, **settings):
        self.start_cluster("--key", "hive.key", "--access-rules", "rules.toml", "--http-tokens",
                           "tokens", "--http", "127.0.0.1:0", *options, **settings)
        ports = [[int(node.ready[field].rstrip("/").rpartition(":")[2])
                  for field in ("endpoint", "http")] for node in self.cluster.nodes]
        self.balancer = LoadBalancer(self.directory, ports)
        self.addCleanup(self.balancer.close)

    def outside(self, *command):
        return subprocess.run([*self.balancer.enter, *command], cwd=self.directory, text=True,
                              env=environment(), capture_output=True, timeout=PATIENCE)

    def start_outside(self, *command):
        return self.start(*self.balancer.enter[1:], *command, program=self.balancer.enter[0])

    def command(self, name, *arguments, code=0):
        done = self.outside(PROGRAM, *arguments, "--coordinator", self.balancer.endpoint,
                            "--timeout", "35s", "--json", *keys_of(name))
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout) if code == 0 else done.stdout + done.stderr

    def forwarded_agent(self, name):
        agent = self.start_outside(PROGRAM, "agent", "run", "--id", name, "--changes",
                                   "--coordinator", self.balancer.endpoint, *keys_of(name))
        agent.wait_for("caught_up")
        return agent

    def ask(self, agent, **call):
        reply = agent.ask(**call, id=next(self.ids))
        self.assertTrue(reply["ok"], reply)
        return reply

    def curl(self, operation, **arguments):
        """Retries until a node answers, as an HTTP client does."""
        done = self.outside(
            "curl", "-sS", "--noproxy", "*", "--retry", "30", "--retry-delay", "1",
            "--retry-all-errors", "--fail", f"{self.balancer.url}/v1/{operation}",
            "--json", json.dumps(arguments), "-H", f"Authorization: Bearer {self.tokens['web']}",
            "-H", f"Idempotency-Key: {next(self.ids)}")
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def at_node(self, node, path, arguments=None, name="web"):
        request = urllib.request.Request(
            node.ready["http"].rstrip("/") + path, arguments and json.dumps(arguments).encode(),
            {"Authorization": f"Bearer {self.tokens[name]}"})
        try:
            with DIRECT.open(request, timeout=PATIENCE) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def forwarded_clients(self, node):
        metrics = self.at_node(node, "/metrics", name="monitor")[1]
        return int(re.search(r"^waggle_cluster_forwarded_clients (\d+)", metrics, re.MULTILINE)[1])

    def test_every_front_end_continues_when_the_owner_is_killed(self):
        self.start_behind_balancer(config='[[policy]]\nprefix = "shared/most"\nstrategy = "crdt"\n')
        ada, bob = self.forwarded_agent("ada"), self.forwarded_agent("bob")
        if HAS_PYTHON:
            pia = self.start_outside(sys.executable, "-c", PYTHON_AGENT, self.balancer.endpoint)
        token = self.ask(ada, op="claim", pattern="shared/lock", ttl="10m")["token"]

        def increment_everywhere():
            self.ask(ada, op="incr", key="shared/n")
            self.command("bob", "state", "incr", "shared/n")
            self.curl("incr", key="shared/n")
            if HAS_PYTHON:
                pia.send("")
                pia.wait_for("done")

        increment_everywhere()
        self.cluster.owner().kill()
        increment_everywhere()

        total = 8 if HAS_PYTHON else 6
        self.assertEqual(self.curl("get", key="shared/n")["value"], total)
        while bob.wait_for("change")["changes"][-1].get("value") != total:
            pass
        self.assertEqual(self.ask(ada, op="claim_renew", pattern="shared/lock")["token"], token)
        for agent, value in ((ada, 5), (bob, 2)):
            agent.send({"op": "offer", "key": "shared/most", "value": value})
            agent.ask(op="status", id=next(self.ids))
        self.command("ada", "sync", "shared/most")
        self.assertEqual(self.curl("get", key="shared/most")["value"], 5)

    def test_the_owner_applies_the_identity_and_the_rules_of_the_real_client(self):
        self.start_behind_balancer("--cluster-shards", 2, lease="20s")
        self.command("ada", "state", "put", "private/diary", "secret")
        self.assertIn("'bob' may not read", self.command("bob", "state", "get", "private/diary",
                                                         code=7))
        self.assertIn("belongs to agent 'bob'",
                      self.command("bob", "vote", "p", "yes", "--id", "ada", code=7))
        for node in self.cluster.nodes:
            status, text = self.at_node(node, "/v1/incr", {"key": "shared/n"})
            self.assertEqual(status, 200, text)
            status, text = self.at_node(node, "/v1/get?key=private/diary")
            self.assertEqual(status, 403)
            self.assertIn("'web' may not read", text)
            status = json.loads(self.at_node(node, "/v1/coordinator_status")[1])
            self.assertEqual(len(status["shards"]), 2)
        self.assertEqual(self.curl("get", key="shared/n")["value"], 3)

        def forwarded():
            return sum(map(self.forwarded_clients, self.cluster.nodes))
        self.until(lambda: forwarded() == 0, "the routes of finished clients to end")
        self.ask(self.attached_agent("ada", *keys_of("ada")), op="incr", key="shared/n")
        self.assertEqual(forwarded(), 0)
        self.forwarded_agent("bob")
        self.assertEqual(forwarded(), 1)

    def test_an_idle_agent_outlasts_the_node_that_forwards_it(self):
        self.start_behind_balancer(config='[timing]\nheartbeat = "60s"\n')
        self.command("ada", "state", "put", "shared/k", "first")
        bob = self.forwarded_agent("bob")
        self.until(lambda: sum(map(self.forwarded_clients, self.cluster.nodes)) == 1, "one route")
        next(filter(self.forwarded_clients, self.cluster.nodes)).kill()
        self.command("ada", "state", "put", "shared/k", "second")
        while bob.wait_for("change")["changes"][-1]["value"] != "second":
            pass


if __name__ == "__main__":
    main()
