"""The remedies for a cluster that the tests of tests/cluster do not apply."""

import subprocess

import program
from database_case import DatabaseCase
from postgres import find_tool, wait_until
from remedy_case import ConcurrentSuite, RemedyCase, probe

HTTP = ("--http", "127.0.0.1:0")


class Cluster(DatabaseCase, RemedyCase):
    def hold_lock(self, statement):
        """Runs the statement in a transaction that stays open, and returns its process id."""
        psql = self.enterContext(subprocess.Popen(
            [find_tool("psql"), "-XqAt", "-vON_ERROR_STOP=1", self.cluster[1]],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True))
        self.addCleanup(psql.kill)
        print(f"BEGIN; {statement}; SELECT pg_backend_pid();", file=psql.stdin, flush=True)
        return int(psql.stdout.readline())

    def test_starting_another_node_provides_a_standby(self):
        self.node("a")
        self.await_warning("standbys", "Start another node")
        self.node("b")
        self.await_check("standbys", "ok")

    def test_ending_the_transaction_that_blocks_a_takeover_restores_the_shard(self):
        owner = self.node("a", "--cluster-shards", 2, lease="4s")
        standby = self.node("b", *HTTP)
        self.await_shards("owner", ["a", "b"])
        shard = self.shards("owner").index("a")
        for swarm in ("s0", "s1"):
            self.put("key", "value", "--swarm", swarm)
        [swarm] = self.shards("swarms")[shard]
        holder = self.hold_lock(f"UPDATE waggle.shard SET beat = beat WHERE id = {shard}")
        owner.end()

        read = ("state", "get", "key", "--swarm", swarm, "--timeout", "1s")
        wait_until(lambda: "is waiting for an owner" in self.waggle(*read).stderr, "the error")
        for name in ("shards", "cluster_role", "cluster_shard"):
            self.await_warning(name, "`waggle cluster status`", probe(standby))
        wait_until(lambda: "an earlier transaction still holds a lock"
                   in self.out("cluster", "status", *self.cluster), "the problem of the standby")
        wait_until(lambda: f"database process {holder} " in (self.admin("status")["problem"] or ""),
                   "the process that holds the lock")
        self.sql(f"SELECT pg_terminate_backend({holder})")
        self.assertEqual(self.get("key", "--swarm", swarm), "value")
        for name in ("shards", "cluster_role", "cluster_shard"):
            self.await_check(name, "ok", probe(standby))

    def test_one_broadcast_port_per_shard_and_per_swarm_admits_agents(self):
        port = self.reserve_ports(2)
        node = self.node("a", config=f"[coordinator]\nbroadcast_ports = [{port}, {port}]\n")
        self.put("key", "value")
        agent = self.agent("ada")
        node.wait_for_message("agents cannot join swarm 'default'")
        for name in ("broadcast_ports", "joins"):
            self.await_warning(name, "Widen coordinator.broadcast_ports")
        self.stop(node)
        self.node("a", listen=self.endpoint,
                  config=f"[coordinator]\nbroadcast_ports = [{port}, {port + 1}]\n")
        agent.wait_for("link", state="attached")
        self.assertEqual(agent.ask(op="get", key="key")["value"], "value")
        for name in ("broadcast_ports", "joins"):
            self.await_check(name, "ok")

    def test_copying_the_access_rules_lets_a_node_start(self):
        rule = '[[rule]]\nagents = ["*"]\nallow = [{}]\n'
        current, outdated = self.directory / "a.toml", self.directory / "b.toml"
        current.write_text(rule.format('"read", "write"'))
        outdated.write_text(rule.format('"read"'))
        self.node("a", "--access-rules", current)
        self.put("key", "by a")
        self.assertIn("access_rules differ from those in force",
                      self.refusal(*self.join, "--access-rules", outdated))
        outdated.write_text(current.read_text())
        self.node("b", "--access-rules", outdated)
        self.await_shards("standbys", [1])
        self.admin("drain", "a")
        self.put("key", "by b")

    def test_recovering_the_database_brings_lost_writes_back(self):
        node = self.node("a")
        self.put("key", "old")
        self.stop(node)
        backup = self.database
        self.use_new_database(template=backup)
        node = self.node("a")
        self.put("key", "new")
        self.stop(node)
        complete = self.database

        self.use_new_database(template=backup)
        node = self.node("a")
        wait_until(lambda: "the database lost acknowledged writes"
                   in (self.shards("problem")[0] or ""), "the loss")
        self.stop(node)
        self.use_new_database(template=complete)
        self.node("a")
        self.assertEqual((self.get("key"), self.shards("problem")), ("new", [None]))


def load_tests(loader, tests, pattern):
    return ConcurrentSuite(tests)


if __name__ == "__main__":
    program.main()
