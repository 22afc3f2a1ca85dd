"""Upgrading a cluster that has schema version 1."""

import concurrent.futures
import pathlib
import select
import socket

import program
from database_case import DatabaseCase
from postgres import wait_until


def relay(listener, port):
    """Forwards one connection, and returns what the server sent."""
    listener.settimeout(program.PATIENCE)
    sent = b""
    with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as server:
        while ready := select.select([client, server], [], [], program.PATIENCE)[0]:
            data = ready[0].recv(65536)
            if not data:
                break
            (server if ready[0] is client else client).sendall(data)
            sent += data if ready[0] is server else b""
    return sent


class Upgrade(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.sql((pathlib.Path(__file__).parent / "schema_1.sql").read_text())

    def version(self):
        return int(self.sql("SELECT version FROM waggle.cluster"))

    def add_old_node(self, name, address):
        self.sql(f"INSERT INTO waggle.node VALUES ('{name}', '{address}', "
                 "now() + interval '1 hour', false, '[]')")

    def silent_address(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        return f"tcp://127.0.0.1:{listener.getsockname()[1]}"

    def test_a_refused_import_or_node_leaves_the_schema_alone(self):
        self.stop(self.serve("--data", "single"))
        done = self.waggle("cluster", "import", "--store", "single", *self.join)
        self.assertIn("upgrade a node first", done.stderr)
        join = (*self.join, "--cluster-lower-security", "--cluster-lease", "1s")
        taken = self.silent_address()
        self.add_old_node("old", taken)
        self.assertIn("in use", self.refusal(*join, listen=taken))
        self.assertIn("already running", self.refusal(*join, "--cluster-node", "old"))
        self.assertIn("No shard was added", self.refusal(*join, "--cluster-shards", 40))
        self.assertEqual(self.version(), 1)
        self.node("a", "--cluster-lower-security")
        self.assertEqual(self.version(), 2)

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
        # Single coordinators answer the check as nodes do.
        self.add_old_node("open", self.serve("--data", "open").ready["endpoint"])
        self.add_old_node("keyed", self.serve("--data", "keyed", *key).ready["endpoint"])
        self.assertIn("--cluster-lower-security", self.refusal(*self.join))
        self.assertEqual(self.version(), 1)
        self.node("a", *key, *rules)
        self.assertEqual(self.admin("status")["security"], ["keys", "access_rules"])

    def test_a_running_cluster_without_keys_needs_no_flag(self):
        self.add_old_node("open", self.serve("--data", "open").ready["endpoint"])
        self.node("a")
        self.assertEqual(self.admin("status")["security"], [])

    def test_the_names_of_shards_are_reported_and_never_placed(self):
        self.sql("INSERT INTO waggle.placement VALUES ('~shard:7', 1)")
        node = self.node("a", "--cluster-lower-security")
        node.wait_for_message("'~shard:7' is now reserved")
        self.assertEqual(
            self.sql("SELECT waggle.place('~shard:1', 9), waggle.place('~shard:00', 9)"), "1|0")
        self.assertEqual(self.sql("SELECT swarm FROM waggle.placement WHERE swarm LIKE '~%'"),
                         "~shard:7")

    def redirect(self, swarm):
        """The bytes with which the node answers a client."""
        port = int(self.endpoint.rpartition(":")[2])
        with socket.create_server(("127.0.0.1", 0)) as listener, \
                concurrent.futures.ThreadPoolExecutor() as pool:
            sent = pool.submit(relay, listener, port)
            self.get("key", "--swarm", swarm,
                     "--coordinator", f"127.0.0.1:{listener.getsockname()[1]}")
            return sent.result()

    def test_nodes_announce_the_same_term_as_older_ones_until_those_are_gone(self):
        term, assigned = 0x0101010101010101, 0x0202020202020202
        self.sql(f"UPDATE waggle.shard SET term = {term - 1}")
        self.add_old_node("old", self.silent_address())
        # Otherwise the new node would leave the shards to the old one for two leases.
        self.sql("UPDATE waggle.node SET draining = true")
        self.node("a", "--cluster-lower-security")
        # Changing several placements without their lock could deadlock with the node.
        self.sql(f"UPDATE waggle.placement SET assigned = {assigned} WHERE swarm = 'kept'")
        # A node accepts requests before it owns the shard, and announces no term until then.
        self.assertEqual(self.get("key", "--swarm", "kept"), "kept")
        self.assertIn(term.to_bytes(8, "little"), self.redirect("kept"))
        self.sql("DELETE FROM waggle.node WHERE name = 'old'")
        wait_until(lambda: (term + assigned).to_bytes(8, "little") in self.redirect("kept"), "it")


if __name__ == "__main__":
    program.main()
