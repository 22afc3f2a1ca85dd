"""Joining a cluster, shards and their balance, monitoring, import and snapshots."""

import json
import os
import signal
import socketserver
import subprocess
import threading
import unittest

import program
from database_case import DatabaseCase, fetch
from local_users_test import PERSON, as_user
from postgres import wait_until


class Administration(DatabaseCase):
    def test_unsafe_settings_are_refused_with_the_remedy(self):
        self.assertRegex(self.refusal(*self.cluster),
                         "synchronous_standby_names.*--cluster-single-database")
        self.assertIn("needs --cluster", self.refusal("--cluster-shards", 2))
        self.assertIn("cluster.shards", self.refusal(*self.join, "--cluster-shards", 0))
        self.assertIn("without a port", self.refusal(*self.join, "--cluster-advertise", "a:1"))
        self.assertIn("tcp://", self.refusal(*self.join, listen=f"ipc://{self.directory}/s"))
        self.assertIn("no cluster", self.expect(3, "cluster", "status", *self.cluster).stderr)

    def test_passwords_are_never_shown(self):
        conninfo = self.cluster[1]
        server = f"127.0.0.1:{self.postgres.primary.port}"
        for wrong, reason in [(f"{conninfo} password=hunter2", "authentication failed"),
                              (f"{conninfo} password=my hunter2", 'missing "=" after "..."'),
                              (f"{conninfo} password=my hunter2=x", "invalid connection option"),
                              (f"{conninfo} password:hunter2 dbname=w", 'missing "=" after'),
                              (f"{conninfo} pasword=my hunter2", "connection string"),
                              (f"{conninfo} dbnme=x password=hunter2", 'option "dbnme"'),
                              (f"postgresql://waggle:hunter2%zz@{server}", "percent-encoded"),
                              (f'postgresql://waggle:"hunter2%zz@{server}', "percent-encoded"),
                              ("postgresql://waggle:hunter2@[::1", "end of string reached"),
                              (f"postgresql://localhost:hunter2/x@{server}", "connection string")]:
            message = self.refusal("--cluster", wrong)
            self.assertIn(reason, message)
            self.assertNotIn("hunter2", message)
        self.join = ("--cluster", f"{conninfo} password={self.postgres.password}", self.join[-1])
        node = self.node("a", "--log-level", "debug")
        self.put("key", "value")
        self.stop(node)
        self.assertNotIn(self.postgres.password, node.messages + json.dumps(node.events))

    def test_a_host_that_accepts_and_then_closes_is_skipped(self):
        dead = self.enterContext(
            socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler))
        threading.Thread(target=dead.serve_forever, args=[0.02]).start()
        self.addCleanup(dead.shutdown)
        self.connect_through(dead.server_address[1], self.postgres.primary.port)
        self.node("a")
        self.put("key", "value")
        self.assertEqual(self.shards("owner"), ["a"])

    def test_a_name_or_directory_of_another_node_is_refused(self):
        node = self.node("a")
        self.assertIn("in use", self.refusal(*self.join, data="a"))
        self.assertIn("already running",
                      self.refusal(*self.join, "--cluster-node", "a", "--cluster-lease", "500ms"))
        self.stop(node)
        self.use_new_database()
        self.assertIn("check --cluster", self.refusal(*self.join, data="a"))

    def test_swarms_spread_over_shards_and_shards_over_nodes(self):
        self.node("a", "--cluster-shards", 2)
        swarms = ["s0", "s1", "s2", "s3"]
        for swarm in swarms:
            self.put("name", swarm, "--swarm", swarm)
        self.assertEqual(self.shards("swarms"), [["s0", "s2"], ["s1", "s3"]])
        misdirected = ("state", "get", "name", "--swarm", "s1", "--timeout", "500ms",
                       "--coordinator", self.shards("address")[0])
        wait_until(lambda: "another shard" in self.waggle(*misdirected).stderr, "a refusal")
        self.assertIn("no standby", self.expect(5, "cluster", "drain", "a", *self.cluster).stderr)
        self.expect(3, "cluster", "drain", "nobody", *self.cluster)

        self.node("b", "--cluster-shards", 4)
        self.await_shards("owner", ["a", "a", "b", "b"])
        self.admin("drain", "a")
        self.await_shards("owner", ["b"] * 4)
        self.assertIn("draining", self.out("cluster", "status", *self.cluster))
        self.assertEqual([self.get("name", "--swarm", swarm) for swarm in swarms], swarms)
        self.admin("drain", "a", "--cancel")
        self.await_shards("owner", ["a", "a", "b", "b"])

    def test_a_node_without_room_is_no_standby_but_serves_when_it_starts_alone(self):
        small = '[coordinator]\nmemory_budget = "1MiB"\n'
        owner = self.node("a")
        self.put("key", "value")
        standby = self.node("b", config=small)
        wait_until(lambda: "no room" in self.out("cluster", "status", *self.cluster), "the problem")
        self.assertEqual(self.shards("standbys"), [0])
        self.assertIn("room for shard 0: raise coordinator.memory_budget",
                      self.expect(5, "cluster", "drain", "a", *self.cluster).stderr)
        self.stop(standby)
        self.stop(owner)
        self.node("a", config=small)
        self.assertEqual(self.get("key"), "value")

    @unittest.skipUnless(os.geteuid() == 0, "only root can act as other users")
    def test_a_node_and_its_shard_refuse_another_user(self):
        node = self.node("a")
        self.put("key", "value")
        [shard] = self.admin("status")["shards"]
        for endpoint in (node.ready["endpoint"], shard["address"]):
            done = subprocess.run(
                ["setpriv", *as_user(PERSON), program.PROGRAM, "state", "get", "key",
                 "--coordinator", endpoint, "--timeout", program.REQUEST_TIMEOUT],
                env=program.environment(HOME=self.directory), capture_output=True, text=True)
            self.assertIn("allowed_users", done.stderr)

    def test_reloaded_rules_hold_after_a_takeover(self):
        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nkeys = ["*"]\nallow = ["read", "write"]\n')
        owner = self.node("a", "--access-rules", rules)
        self.put("key", "old")
        standby = self.node("b", "--access-rules", rules)
        self.put("key", "placed by the standby", "--swarm", "new")
        rules.write_text(rules.read_text().replace(', "write"', ""))
        standby.signal(signal.SIGHUP)
        standby.wait_for_message("access rules reloaded")
        self.stop(owner)
        self.assertEqual(self.get("key"), "old")
        self.expect(7, "state", "put", "key", "new", "--timeout", "30s")

    def test_status_names_the_nodes_whose_settings_differ(self):
        def differences():
            return {one["setting"]: one["groups"] for one in self.admin("status")["differences"]}

        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nallow = ["read"]\n')
        schema = self.directory / "schema.json"
        schema.write_text('{ "minimum": 1,\n  "type": "number" }')
        plain = '[[policy]]\nprefix = "p/"\nstrategy = "fww"\n'
        inline = '[[policy]]\nprefix = "n/"\nschema = \'{"type":"number","minimum":1}\'\n'
        by_file = '# the same\n[[policy]]\nschema = "schema.json"\nprefix = "n/"\n'
        copy = self.directory / "copy.toml"
        copy.write_text(rules.read_text())
        self.node("a", "--access-rules", rules, config=plain + inline)
        self.node("b", "--access-rules", copy, config=by_file + plain)
        self.assertEqual(differences(), {})

        schema.write_text('{"type": "string"}')
        replacing = ("--access-rules", rules, "--cluster-lower-security")
        third = self.node("c", *replacing, config=by_file + plain)
        self.assertEqual(differences(), {"schemas": [["a", "b"], ["c"]]})
        self.assertIn("different schemas: (a, b) (c)", self.out("cluster", "status", *self.cluster))
        self.stop(third)
        third = self.node("c", *replacing,
                          config=inline + '[[schedule]]\nname = "s"\nevery = "1h"\n')
        self.assertEqual(list(differences()), ["policies", "schedules"])
        self.stop(third)

        rules.write_text(rules.read_text().replace("read", "write"))
        wait_until(lambda: differences() == {"access_rules": [["a"], ["b"]]}, "the new rules")
        copy.write_text(rules.read_text())
        wait_until(lambda: not differences(), "both nodes to have them")

    def test_metrics_and_health_show_roles_and_an_outage(self):
        owner = self.node("a", "--http", "127.0.0.1:0")
        self.put("key", "value")
        standby = self.node("b", "--http", "127.0.0.1:0")
        for node, role in [(owner, "owner"), (standby, "standby")]:
            lines = {f'waggle_cluster_role{{role="{role}",shard="0"}} 1',
                     'waggle_cluster_lag_entries{shard="0"} 0',
                     'waggle_cluster_shard_standbys{shard="0"} 1'}
            wait_until(lambda: lines <= set(fetch(node, "/metrics")[1].splitlines()), role)
            wait_until(lambda: fetch(node, "/readyz")[0] == 200, "readiness")
        self.assertEqual(json.loads(fetch(owner, "/v1/get?key=key")[1])["value"], "value")
        self.assertEqual(json.loads(fetch(standby, "/v1/get?key=key")[1])["value"], "value")
        wait_until(lambda: "ready to take over: 1" in self.waggle("health").stdout, "health")

        self.postgres.sql(f"ALTER DATABASE {self.database} ALLOW_CONNECTIONS false",
                          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                          f"WHERE datname = '{self.database}'")
        wait_until(lambda: fetch(owner, "/readyz")[0] == 503, "the outage to show")
        self.assertEqual(fetch(owner, "/healthz")[0], 200)
        wait_until(lambda: "not currently accepting connections"
                   in self.waggle("health", "--timeout", "500ms").stdout, "the reason")
        self.postgres.sql(f"ALTER DATABASE {self.database} ALLOW_CONNECTIONS true")
        self.assertEqual(self.get("key"), "value")

    def test_a_probe_without_a_token_finds_the_owner(self):
        self.out("token", "new", "ada", "--tokens", "tokens")
        options = ("--http", "127.0.0.1:0", "--http-tokens", "tokens")
        owner = self.node("a", *options)
        self.put("key", "value")
        standby = self.node("b", *options)
        wait_until(lambda: fetch(standby, "/readyz")[0] == 200, "readiness")
        probe = "/readyz?swarm=default"
        wait_until(lambda: fetch(owner, probe)[0] == 200, "the owner")
        status, body = fetch(standby, probe)
        self.assertEqual((status, json.loads(body)["text"]),
                         (503, "this node does not own the swarm"))
        self.admin("drain", "a")
        wait_until(lambda: [fetch(node, probe)[0] for node in (owner, standby)] == [503, 200], "it")

    def test_a_probe_writes_nothing_and_does_not_show_which_swarms_exist(self):
        nodes = [self.node(name, "--http", "127.0.0.1:0", "--cluster-shards", 2) for name in "ab"]
        self.await_shards("owner", ["a", "b"])
        self.put("key", "value")

        def answers(swarm):
            return [fetch(node, f"/readyz?swarm={swarm}")[0] for node in nodes]

        for shard in (0, 1):
            wait_until(lambda: sorted(answers(f"~shard:{shard}")) == [200, 503], "the owners")
        self.assertEqual(answers("default"), answers("~shard:0"))
        absent = [answers(f"absent{number}") for number in range(32)]
        self.assertEqual({tuple(pair) for pair in absent}, {(200, 503), (503, 200)})
        self.assertEqual([answers(f"absent{number}") for number in range(32)], absent)
        self.assertEqual(self.sql("SELECT swarm FROM waggle.placement"), "default")

    def test_a_store_moves_into_a_cluster_and_out_again(self):
        single = self.serve("--data", "single")
        self.put("plan", "north")
        self.put("plan", "south")
        history, epoch = self.history("plan"), self.epoch()
        command = ("cluster", "import", "--store", "single", *self.join)
        self.assertIn("in use", self.expect(5, *command).stderr)
        self.stop(single)
        self.assertIn("cluster import", self.refusal(*self.join, data="single"))

        self.node("a")
        self.assertEqual(self.json(*command), {"shard": 1, "swarms": 1})
        self.assertIn("already has a swarm", self.expect(4, *command).stderr)
        self.assertEqual(self.history("plan"), history)
        self.assertNotEqual(self.epoch(), epoch)
        self.put("more", "in the cluster")
        self.assertGreater(self.json("state", "get", "more")["version"], 10**9)

        self.expect(3, "cluster", "snapshot", "saved", "--shard", 2, *self.cluster)
        unconfirmed = self.expect(5, "cluster", "snapshot", "saved", "--shard", 1, *self.cluster)
        self.assertIn("set synchronous_standby_names", unconfirmed.stderr)
        self.assertEqual(list(self.directory.glob("saved*")), [])
        self.admin("snapshot", "saved", "--shard", 1, "--cluster-single-database")
        self.assertEqual([path.name for path in self.directory.glob("saved*")], ["saved"])
        self.out("snapshot", "restore", "saved", "--store", "restored")
        self.serve("--data", "restored")
        self.assertEqual([self.get("plan"), self.get("more")], ["south", "in the cluster"])


if __name__ == "__main__":
    program.main()
