"""Upgrading a cluster, from schema version 1 and across a change of protocol or format."""

import json
import pathlib
import signal
import socket

import program
from database_case import DatabaseCase


class Upgrade(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.sql((pathlib.Path(__file__).parent / "schema_1.sql").read_text())

    def version(self):
        return int(self.sql("SELECT version FROM waggle.cluster"))

    def add_old_node(self, name, address, report=()):
        self.sql(f"INSERT INTO waggle.node VALUES ('{name}', '{address}', "
                 f"now() + interval '1 hour', false, '{json.dumps(report)}')")

    def silent_address(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        return f"tcp://127.0.0.1:{listener.getsockname()[1]}"

    def test_a_refused_import_or_node_leaves_the_schema_alone(self):
        self.stop(self.serve("--data", "single"))
        done = self.waggle("cluster", "import", "--store", "single", *self.join)
        self.assertIn("upgrade its nodes first", done.stderr)
        join = (*self.join, "--cluster-lower-security", "--cluster-lease", "1s")
        self.assertIn("in use", self.refusal(*join, listen=self.silent_address()))
        self.assertIn("No shard was added", self.refusal(*join, "--cluster-shards", 40))
        self.assertEqual(self.version(), 1)
        self.node("a", "--cluster-lower-security")
        self.assertEqual(self.version(), 4)

    def make_credentials(self):
        self.issue_keys("ada")
        (self.directory / "rules.toml").write_text('[[rule]]\nagents = ["*"]\nallow = ["read"]\n')
        return ("--key", "hive.key"), ("--access-rules", "rules.toml")

    def test_a_node_that_may_be_weaker_is_refused_before_the_migration(self):
        key, rules = self.make_credentials()
        self.assertIsNone(self.admin("status")["security"])
        self.assertIn("--cluster-lower-security", self.refusal(*self.join))
        self.assertIn("add --key if", self.refusal(*self.join, *rules))
        self.assertIn("add --access-rules if", self.refusal(*self.join, *key))
        self.assertEqual(self.version(), 1)
        self.node("a", *key, *rules)
        self.assertEqual(self.admin("status")["security"], ["keys", "access_rules"])

    def test_the_names_of_shards_are_reported(self):
        self.sql("INSERT INTO waggle.placement VALUES ('~shard:7', 1)")
        node = self.node("a", "--cluster-lower-security")
        node.wait_for_message("'~shard:7' is now reserved")

    def test_a_node_does_not_start_beside_one_of_another_protocol_or_format(self):
        protocol = self.json("version", coordinator=False)["protocol"]
        own = f"this node Waggle .* \\(protocol {protocol}, store format 9\\); "
        for report, other, remedy in (
                ([{"format": 7}], "0.5.0 or earlier .protocol 1", "to upgrade the others"),
                ([{"program": "9.0.0", "protocol": protocol + 1, "format": 9}],
                 f"9.0.0 .protocol {protocol + 1}", "upgrade this node"),
                ([{"program": "9.0.0", "protocol": protocol, "format": 10}],
                 "9.0.0 .* store format 10", "upgrade this node")):
            self.add_old_node("other", self.silent_address(), report)
            self.assertRegex(self.refusal(*self.join, "--cluster-lower-security"),
                             f"'other' runs Waggle {other}.*{own}{remedy}")
            self.sql("DELETE FROM waggle.node")
        self.assertEqual(self.version(), 1)

    def test_a_node_of_another_release_with_the_same_numbers_is_joined(self):
        self.node("a", "--cluster-lower-security")
        protocol = self.json("version", coordinator=False)["protocol"]
        self.add_old_node("other", self.silent_address(),
                          [{"program": "9.0.0", "protocol": protocol, "format": 9}])
        self.node("b")

    def test_a_node_that_was_paused_during_an_upgrade_serves_no_more(self):
        node = self.node("a", "--cluster-lower-security")
        self.assertEqual(self.get("key", "--swarm", "kept"), "kept")
        self.await_shards("owner", ["a", "a"])
        node.signal(signal.SIGSTOP)
        self.addCleanup(node.signal, signal.SIGCONT)
        self.sql("UPDATE waggle.node SET expires = now()", "SELECT waggle.require_version(99, 10)")
        terms = self.shards("term")
        node.signal(signal.SIGCONT)
        node.wait_for_message("cannot take over: cannot use the database: the cluster has changed")
        self.assertEqual(self.shards("term"), terms)
        self.assertIn("has store format 10, but this version supports format 9",
                      self.refusal(*self.join, "--cluster-node", "b"))


if __name__ == "__main__":
    program.main()
