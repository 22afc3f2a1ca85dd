"""What agents and commands see when the owner of their swarm changes."""

import importlib.util
import time
import unittest
from datetime import datetime
from itertools import pairwise

from failover_case import FailoverCase
from program import PATIENCE, main

SCHEDULE = '[[schedule]]\nname = "often"\nkeys = ["alarm"]\nevery = "1s"\n'
RECURRING = '[[schedule]]\nname = "t"\nevery = "1s"\noverlap = true\ntask = { title = "tick" }\n'


class Takeover(FailoverCase):
    def test_claims_tasks_proposals_and_schedules_continue(self):
        self.start_cluster(config=SCHEDULE)
        agent = self.attached_agent("worker")
        token = agent.ask(op="claim", pattern="plan/*", ttl="10m", id=1)["token"]
        task = self.succeed("task", "add", "count")["id"]
        task_token = self.succeed("task", "claim", "--ttl", "10m")["token"]
        proposal = self.succeed("propose", "way", "--electorate", "ada,bob", "--option", "north",
                                "--option", "south", "--write-choice", "way", "--for", "10m")["id"]
        self.succeed("vote", proposal, "south", "--id", "ada")

        self.cluster.owner().destroy()

        self.assertEqual(agent.ask(op="claim_renew", pattern="plan/*", id=2)["token"], token)
        self.expect(7, "state", "put", "plan/goal", "x", "--timeout", "35s")
        self.assertGreater(self.succeed("claim", "take", "other")["token"], task_token)
        self.succeed("task", "done", task, "--token", task_token)
        self.succeed("vote", proposal, "south", "--id", "bob")
        self.until(lambda: self.waggle("state", "get", "way").stdout == "south", "the decision")
        agent.send({"op": "offer", "key": "alarm", "value": "wasps"})
        self.until(lambda: self.waggle("state", "get", "alarm").stdout == "wasps", "a round")

    def test_a_relay_follows_a_takeover(self):
        self.start_cluster("--accept-relays", "relay", nodes=2, lease="20s")
        self.relay(self.endpoint)
        agent = self.attached_agent("worker", "--changes")
        token = agent.ask(op="claim", pattern="plan/*", ttl="10m")["token"]
        self.cluster.admin("drain", self.cluster.owner().name)
        self.assertEqual(agent.ask(op="claim_renew", pattern="plan/*")["token"], token)
        self.succeed("state", "put", "after", "1")
        agent.wait_for_key("after")

    def test_a_relay_serves_several_shards(self):
        self.start_cluster("--accept-relays", "relay", "--cluster-shards", "2", nodes=1)
        node = self.endpoint
        relay = self.relay(node)
        self.endpoint = node
        self.until(lambda: relay.endpoint in self.waggle("status").stdout, "the idle relay's row")
        self.endpoint = relay.endpoint
        agents = {name: self.attached_agent("ada", "--changes", "--swarm", name) for name in "ab"}
        for name, agent in agents.items():
            agent.wait_for("caught_up", again=True)
            self.succeed("state", "put", name, "1", "--swarm", name)
            self.assertEqual(agent.wait_for("change")["changes"][0]["key"], name)

    def test_a_round_right_after_a_takeover_waits_for_the_members(self):
        self.start_cluster(nodes=2, lease="20s")
        agents = [self.attached_agent(name) for name in ("ada", "bob", "cy")]
        for agent in agents:
            agent.send({"op": "offer", "key": "jobs", "value": 1, "crdt": "counter"})
            agent.ask(op="status", id=1)
        self.cluster.admin("drain", self.cluster.owner().name)
        self.succeed("sync", "jobs")
        self.assertEqual(self.succeed("state", "get", "jobs")["value"], 3)

    def test_a_schedule_keeps_its_count_of_runs_and_adds_one_task_per_due_time(self):
        self.start_cluster(nodes=2, config=SCHEDULE + RECURRING)
        self.succeed("state", "put", "alarm", "none")

        def runs():
            return self.succeed("schedule", "ls")["schedules"][0]["runs"]
        self.until(lambda: runs() >= 4, "four runs")
        self.cluster.owner().destroy()
        self.assertGreaterEqual(runs(), 4)

        def due_times():
            return [datetime.fromisoformat(task["id"][2:])
                    for task in self.succeed("task", "ls", "--order", "oldest")["tasks"]]
        before = len(due_times())
        self.until(lambda: len(due_times()) > before, "a task from the new owner")
        self.assertEqual({(b - a).total_seconds() for a, b in pairwise(due_times())}, {1})

    def test_an_idle_agent_with_one_address_follows_without_a_heartbeat(self):
        # Redirects list only live nodes. With this lease, no stall makes one seem dead.
        self.start_cluster(nodes=2, lease="60s", config='[timing]\nheartbeat = "60s"\n')
        owner = self.cluster.owner()
        self.cluster.admin("drain", owner.name)  # afterwards each node has seen the other
        self.cluster.admin("drain", owner.name, "--cancel")
        owner = self.cluster.owner(other_than=owner)
        self.endpoint = owner.endpoint
        self.succeed("state", "put", "k", "before")
        agent = self.attached_agent("reader", "--changes")
        agent.wait_for("caught_up")
        addresses = self.cluster.shard()["address"], owner.endpoint
        owner.process.terminate()
        self.assertEqual(owner.process.wait(PATIENCE), 0)
        for address in addresses:  # the agent keeps dialling them
            self.reserve_port(int(address.rpartition(":")[2]))
        self.endpoint = self.cluster.endpoints
        self.succeed("state", "put", "k", "after")
        self.assertEqual(agent.wait_for("change")["changes"][0]["value"], "after")

    def assert_deposed_owner_is_silent(self, fault):
        self.start_cluster(nodes=1)
        owner = self.cluster.owner()
        self.succeed("state", "put", "k", "old")
        # This agent knows only the shard's own port, so it stays with the deposed owner.
        self.endpoint = self.cluster.shard()["address"]
        agent = self.attached_agent("stuck", "--drain", "1s")
        self.assertTrue(agent.ask(op="claim", pattern="c", ttl="10m", id=1)["ok"])
        self.assertTrue(agent.ask(op="task_list", id=2)["ok"])
        self.add_node()
        with fault(owner):
            self.cluster.owner(other_than=owner)
            agent.send({"op": "task_list", "id": "read"},
                       {"op": "claim_renew", "pattern": "c", "id": "renew"},
                       {"op": "put", "key": "ghost", "value": 1, "id": "write"})
            agent.wait_for("queued", id="write")
            self.succeed("state", "put", "k", "new")
        self.until(lambda: self.cluster.with_role("standby"), "the old owner steps down")
        agent.close_input()
        self.assertEqual(agent.wait(), 6)
        self.assertEqual([event["id"] for event in agent.events if event.get("ok")], [1, 2])
        self.expect(3, "state", "get", "ghost", "--timeout", "35s")

    def test_an_owner_paused_past_its_lease_answers_nothing(self):
        self.assert_deposed_owner_is_silent(self.paused)

    def test_an_owner_cut_off_from_the_database_answers_nothing(self):
        self.assert_deposed_owner_is_silent(self.cut_off)

    def test_a_late_confirmation_does_not_let_a_deposed_owner_answer_real_time_updates(self):
        self.start_cluster(nodes=1)
        owner = self.cluster.owner()
        self.endpoint = self.cluster.shard()["address"]
        agent = self.attached_agent("stuck", "--drain", "1s")
        update = {"op": "realtime_set", "category": "position", "key": "k", "value": 1}
        self.assertTrue(agent.ask(**update, id=1)["ok"])
        self.add_node()
        with self.cut_off(owner, ["down"]):
            self.cluster.owner(other_than=owner)
            self.proxies[owner].stalled = {"up"}
            self.succeed("state", "put", "k", "new")
            agent.send({**update, "id": 2})
            self.succeed("state", "put", "k", "newer")
        self.until(lambda: self.cluster.with_role("standby"), "the old owner steps down")
        agent.close_input()
        agent.wait()
        self.assertEqual([event["id"] for event in agent.events if event.get("ok")], [1])

    def test_agents_queue_writes_and_say_why_while_the_database_is_away(self):
        self.start_cluster(nodes=1, config='[timing]\nheartbeat = "500ms"\n')
        agent = self.attached_agent("writer")
        self.assertTrue(agent.ask(op="incr", key="n", id=1)["ok"])
        with self.cut_off(self.cluster.owner()):
            agent.send({"op": "incr", "key": "n", "id": 2})
            self.until(lambda: "database" in agent.wait_for("link").get("text", ""), "the reason")
            self.until(lambda: "database" in self.expect(5, "status", "--timeout", "1s").stderr,
                       "the reason")
            self.assertEqual(agent.ask(op="status", id=3)["outbox"], 1)
        self.assertTrue(agent.wait_for("settled", id=2)["ok"])
        self.assertEqual(self.succeed("state", "get", "n")["value"], 2)

    def test_redirects_are_authenticated(self):
        self.issue_keys("ada", swarm="default")
        self.out("keys", "new", "stranger.key")
        self.start_cluster("--key", "hive.key", nodes=2)
        as_ada = ("--coordinator-key", "hive.key.pub", "--key", "ada.key")
        agent = self.attached_agent("ada", *as_ada)
        self.assertTrue(agent.ask(op="incr", key="n", id=1)["ok"])
        self.cluster.owner().kill()
        self.assertTrue(agent.ask(op="incr", key="n", id=2)["ok"])
        self.assertEqual(self.succeed("state", "get", "n", *as_ada)["value"], 2)
        for options in ((*as_ada, "--swarm", "other"), (*as_ada[:-1], "stranger.key")):
            denied = self.expect(7, "status", "--timeout", "35s", *options)
            self.assertIn("not authorized", denied.stderr)
        self.assertEqual(self.cluster.shard()["swarms"], ["default"])

    def test_an_mcp_server_continues(self):
        self.start_cluster(nodes=2)
        server = self.start("mcp", "--id", "ada", "--coordinator", self.endpoint,
                            "--timeout", "35s")

        def put(value):
            server.send({"jsonrpc": "2.0", "id": value, "method": "tools/call", "params": {
                "name": "state_write", "arguments": {"action": "put", "key": "k", "value": value}}})
            result = server.next_event(time.monotonic() + PATIENCE)["result"]
            self.assertTrue(result["structuredContent"].get("ok"), result)

        put("before")
        self.cluster.owner().kill()
        put("after")
        self.assertEqual(self.out("state", "get", "k"), "after")

    @unittest.skipUnless(importlib.util.find_spec("waggle"), "the Python package is not built")
    def test_a_python_agent_continues(self):
        import waggle
        self.start_cluster(nodes=2)
        with waggle.Agent("ada", self.endpoint, timeout=PATIENCE) as agent:
            agent.counter("n").increment(1)
            self.cluster.owner().kill()
            agent.counter("n").increment(1)
        self.assertEqual(self.succeed("state", "get", "n")["value"], 2)


if __name__ == "__main__":
    main()
