"""Dead sessions, dead standbys and replaced primaries."""

import socket
import subprocess

import program
from database_case import DatabaseCase
from postgres import find_tool, wait_until
from proxy import Proxy


def frame(kind, body):
    """A message of PostgreSQL's wire protocol."""
    return kind + (len(body) + 4).to_bytes(4, "big") + body


class Stalls(DatabaseCase):
    def kill_owner_and_lock(self, lock):
        owner = self.node("a", lease="4s")
        self.put("key", "value")
        standby = self.node("b", lease="4s")
        lock()
        owner.end()
        return standby

    def abandon_statement(self):
        """Executes an update, but never sends the message that would commit it."""
        rules = self.postgres.primary.data / "pg_hba.conf"
        rules.write_text(f"host {self.database} all 127.0.0.1/32 trust\n" + rules.read_text())
        self.sql("SELECT pg_reload_conf()")
        session = self.enterContext(
            socket.create_connection(("127.0.0.1", self.postgres.primary.port)))
        startup = f"\0\3\0\0user\0waggle\0database\0{self.database}\0application_name\0waggle\0\0"
        session.sendall(frame(b"", startup.encode())
                        + frame(b"P", b"\0UPDATE waggle.shard SET beat = beat + 1\0\0\0")
                        + frame(b"B", bytes(8)) + frame(b"E", bytes(5)))
        self.await_lock()

    def await_lock(self):
        wait_until(lambda: self.sql("SELECT 1 FROM pg_stat_activity WHERE backend_xid IS NOT NULL "
                                    "AND wait_event = 'ClientRead'"), "the lock")

    def test_the_session_of_a_vanished_owner_is_ended(self):
        self.kill_owner_and_lock(self.abandon_statement)
        self.assertEqual(self.get("key"), "value")

    def test_a_lock_of_another_program_is_reported_and_left_alone(self):
        psql = self.enterContext(subprocess.Popen(
            [find_tool("psql"), "-Xq", "-vON_ERROR_STOP=1", self.cluster[1]],
            stdin=subprocess.PIPE, text=True))

        def lock():
            print("BEGIN; UPDATE waggle.shard SET beat = beat;", file=psql.stdin, flush=True)
            self.await_lock()

        standby = self.kill_owner_and_lock(lock)
        wait_until(lambda: "wait for a lock" in (self.admin("status")["problem"] or ""), "status")
        standby.wait_for_message("cannot take over: cannot use the database")
        wait_until(lambda: "cannot take over" in self.out("cluster", "status", *self.cluster), "it")
        psql.communicate("COMMIT;")
        self.assertEqual(psql.returncode, 0)
        self.assertEqual(self.get("key"), "value")

    def test_a_drain_to_a_dead_standby_leaves_the_shard_where_it_is(self):
        self.node("a")
        self.put("key", "value")
        endpoint, terms = self.endpoint, self.shards("term")
        standby = self.node("b", lease="4s")
        self.await_shards("standbys", [1])
        standby.end()
        self.assertIn("no standby", self.expect(5, "cluster", "drain", "a", *self.cluster).stderr)
        self.assertEqual((self.shards("owner"), self.shards("term")), (["a"], terms))
        self.assertFalse(self.admin("status")["nodes"][0]["draining"])
        self.assertEqual(self.get("key", "--coordinator", endpoint), "value")


class IdleConnections(DatabaseCase):
    def test_they_are_reopened_once_another_one_has_failed(self):
        port = self.postgres.primary.port
        proxy = Proxy("127.0.0.2", "127.0.0.1", [port])
        self.addCleanup(proxy.close)
        self.join = ("--cluster", self.postgres.conninfo(self.database, "127.0.0.2"), self.join[-1])
        node = self.node("a")
        self.put("key", "value")
        proxy.silence()
        node.wait_for_message("the database is available again")
        self.put("key", "value", "--swarm", "new")
        self.stop(node)
        self.assertNotIn("cannot look up swarm 'new'", node.messages)


class ReplacedPrimary(DatabaseCase):
    replicas = 2

    def test_it_is_passed_over_or_else_reported(self):
        node = self.node("a")
        self.put("key", "before")
        old = self.postgres.primary
        self.postgres.fail_over()
        self.put("key", "after")
        self.stop(node)
        old.start()

        self.connect_through(old.port, self.postgres.primary.port)
        status = self.admin("status")
        self.assertEqual((status["problem"], status["nodes"]), (None, []))
        self.admin("snapshot", "saved")
        self.node("b")
        self.assertEqual(self.get("key"), "after")
        self.out("snapshot", "restore", "saved", "--store", "restored")
        self.serve("--data", "restored")
        self.assertEqual(self.get("key"), "after")

        self.connect_through(old.port)
        self.assertIn("waits for a synchronous replica", self.admin("status")["problem"])
        stale = self.expect(5, "cluster", "snapshot", "stale", "--timeout", "1s", *self.cluster)
        self.assertIn("current primary", stale.stderr)
        self.assertEqual(list(self.directory.glob("stale*")), [])
        self.admin("snapshot", "stale", "--cluster-single-database")


if __name__ == "__main__":
    program.main()
