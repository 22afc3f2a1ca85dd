"""What PostgreSQL holds: trimming, rebuilding, encryption, rollbacks and ambiguous commits."""

import contextlib

import program
from database_case import DatabaseCase, fetch
from postgres import wait_until


class Storage(DatabaseCase):
    def holds(self, text):
        return self.sql("SELECT count(*) FROM (SELECT body FROM waggle.log UNION ALL "
                        "SELECT body FROM waggle.checkpoint) bodies "
                        f"WHERE position('{text}'::bytea IN body) > 0") != "0"

    def write_until_trimmed(self):
        written = self.shards("sequence")[0]

        def trimmed():
            self.put("filler", "x" * 1000)
            return self.sql(f"SELECT count(*) FROM waggle.log WHERE seq <= {written}") == "0"

        wait_until(trimmed, "the log to be trimmed")

    def test_empty_and_damaged_disks_are_rebuilt_from_a_trimmed_log(self):
        first = self.node("a", "--cluster-checkpoint-bytes", 1)
        self.put("plan", "north")
        self.put("plan", "south")
        expected = ("south", self.history("plan"), self.epoch())
        self.write_until_trimmed()
        wait_until(lambda: self.sql("SELECT count(DISTINCT id) FROM waggle.checkpoint") == "1",
                   "old checkpoints to be deleted")
        self.stop(first)
        for manifest in (self.directory / "a/shard-0/db").glob("MANIFEST-*"):
            manifest.write_text("damaged")
        for name in ("empty", "a"):
            node = self.node(name)
            self.assertEqual((self.get("plan"), self.history("plan"), self.epoch()), expected)
            self.stop(node)

    def test_expired_receipts_are_deleted_on_every_node(self):
        first = self.node("a", config='[limits]\nlog_age = "1s"\n')
        ada = self.attached_agent("ada")
        ada.ask(id=1, op="offer", key="job", value="result")
        ada.ask(id=2, op="sync", keys=["job"], min_offers=1)
        self.out("receipt", "show", "job")
        self.out("clear", "--yes")
        wait_until(lambda: self.waggle("receipt", "show", "job").returncode == 3,
                   "the receipt to expire")
        self.stop(first)
        self.node("empty")
        self.expect(3, "receipt", "show", "job", "--timeout", "30s")

    def test_the_store_key_covers_the_log_and_checkpoints(self):
        self.out("keys", "new", "store.key")
        self.out("keys", "new", "other.key")
        key = ("--store-key", "store.key")
        first = self.node("a", *key, "--cluster-checkpoint-bytes", 1)
        self.put("secret-name", "secret-value")
        self.assertFalse(self.holds("secret-"))
        self.write_until_trimmed()
        self.assertFalse(self.holds("secret-"))
        self.stop(first)
        self.assertIn("--store-key", self.refusal(*self.join))
        self.assertIn("--store-key", self.refusal(*self.join, "--store-key", "other.key"))
        self.expect(7, "cluster", "snapshot", "saved", *self.cluster)
        self.admin("snapshot", "saved", *key, "--cluster-single-database")
        self.node("b", *key)
        self.assertEqual(self.get("secret-name"), "secret-value")
        for file in [self.directory / "saved", *self.directory.glob("a/shard-0/db/*")]:
            self.assertNotIn(b"secret-", file.read_bytes())

    def test_a_purged_value_leaves_the_database(self):
        self.node("a")
        self.put("key", "secret-value")
        self.assertTrue(self.holds("secret-value"))
        self.out("state", "rm", "--purge", "key")
        wait_until(lambda: not self.holds("secret-value"), "the purge")

    def files_with(self, text):
        found = set()
        for path in self.directory.glob("*/shard-0/db/*"):
            with contextlib.suppress(FileNotFoundError):
                if text.encode() in path.read_bytes():
                    found.add(path.parents[2].name)
        return found

    def test_a_deleted_swarms_values_leave_the_database_and_every_node(self):
        secret = "Zq8xKw3vJp7mYt5r"
        config = '[[policy]]\nprefix = "n"\nschema = \'{"type":"number"}\'\n'
        owner = self.node("a", "--http", "127.0.0.1:0", config=config)
        self.put("key", "kept", "--swarm", "other")
        self.node("b", config=config)
        self.put("key", secret)
        self.out("task", "add", secret)
        ada = self.attached_agent("ada")
        ada.ask(id=1, op="offer", key="job", value=secret)
        ada.ask(id=2, op="sync", keys=["job"], min_offers=1)
        ada.end()
        # Its outcome quotes the current value, and is kept for a retry.
        refused = fetch(owner, "/v1/put", {"key": "key", "value": 1, "if_version": 99},
                        **{"Idempotency-Key": "once"})
        self.assertIn(secret, refused[1])
        invalid = fetch(owner, "/v1/put", {"key": "n", "value": secret}, **{"Idempotency-Key": "n"})
        self.assertRegex(invalid[1], f'"returned".*{secret}')
        wait_until(lambda: self.files_with(secret) == {"a", "b"}, "the standby")
        self.out("swarm", "rm", "default", "--yes", "--force")
        self.put("key", "created again")
        wait_until(lambda: not self.holds(secret), "the database")
        wait_until(lambda: not self.files_with(secret), "the nodes")
        self.stop(owner)
        self.assertEqual([self.get("key"), self.get("key", "--swarm", "other")],
                         ["created again", "kept"])

    def test_the_next_owner_erases_a_deleted_swarm(self):
        first = self.node("a")
        self.put("key", "secret-value")
        self.out("swarm", "rm", "default", "--yes")
        self.stop(first)
        self.node("b")
        wait_until(lambda: not self.holds("secret-value"), "the erasure")

    def test_purges_after_the_first_share_a_checkpoint(self):
        self.node("a")
        self.sql("CREATE TABLE written (id int8)",
                 "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS "
                 "$$ BEGIN INSERT INTO written VALUES (NEW.id); RETURN NULL; END $$",
                 "CREATE TRIGGER note AFTER INSERT ON waggle.checkpoint "
                 "FOR EACH ROW EXECUTE FUNCTION note()")
        for key in "abcd":
            self.put(key, "secret-value")
        self.out("state", "rm", "--purge", "a")
        wait_until(lambda: self.shards("floor") != [0], "the first purge")
        for key in "bcd":
            self.out("state", "rm", "--purge", key)
        wait_until(lambda: not self.holds("secret-value"), "the other purges")
        self.assertEqual(self.sql("SELECT count(DISTINCT id) FROM written"), "2")

    def test_a_damaged_log_is_reported_and_not_served(self):
        first = self.node("a")
        self.put("key", "value")
        self.stop(first)
        self.sql("UPDATE waggle.log SET body = 'x' || body WHERE seq = 1")
        self.node("b").wait_for_message("is damaged")
        self.assertEqual(self.shards("owner"), [None])

    def test_a_restored_database_stops_the_shard_until_the_rollback_is_accepted(self):
        node = self.node("a")
        self.put("key", "kept")
        epoch = self.epoch()
        self.stop(node)
        backup = self.database
        self.use_new_database(template=backup)
        node = self.node("a")
        self.put("key", "lost")
        self.stop(node)

        self.use_new_database(template=backup)
        node = self.node("a")
        node.wait_for_message("--accept-rollback")
        self.assertIn("lost acknowledged writes", self.shards("problem")[0])
        self.assertEqual(self.shards("owner"), [None])
        self.node("b", "--accept-rollback")
        self.assertEqual(self.get("key"), "kept")
        accepted = self.epoch()
        self.assertNotEqual(accepted, epoch)
        self.admin("drain", self.shards("owner")[0])
        self.assertEqual((self.get("key"), self.epoch()), ("kept", accepted))
        self.put("key", "new")
        self.assertGreater(self.json("state", "get", "key")["version"], 2)  # that of "lost"

        node.wait_for_message("is kept in 'a/shard-0.before-rollback-1'")
        self.serve("--data", "a/shard-0.before-rollback-1", "--accept-rollback")
        self.assertEqual(self.get("key"), "lost")

    def test_a_database_that_is_restored_without_any_newer_copy_begins_a_new_epoch(self):
        node = self.node("a")
        self.put("key", "kept")
        kept = self.json("state", "get", "key")["cursor"]
        self.stop(node)
        backup, original = self.database, self.join
        self.use_new_database(template=backup)
        restored, self.join = self.join, original
        node = self.node("a")
        self.put("key", "lost")
        lost = self.json("state", "get", "key")["cursor"]
        self.stop(node)

        self.join = restored
        node = self.node("b")
        self.put("new", "value")
        self.assertIn("--or-snapshot", self.expect(5, "delta", "--since", lost).stderr)
        self.assertEqual(self.json("delta", "--since", kept)["changes"][0]["key"], "new")
        epoch = self.epoch()
        # This changes the database's identity as a restart does, but under a running node.
        self.sql("VACUUM FULL waggle.origin")
        wait_until(lambda: self.sql("SELECT 1 FROM waggle.origin "
                                    "WHERE stamp = waggle.current_stamp()"), "the new stamp")
        self.stop(node)
        self.node("c")
        self.assertEqual(self.epoch(), epoch)

    def test_a_copy_that_missed_the_rollback_is_kept_too(self):
        node = self.node("a")
        self.put("key", "kept")
        self.stop(node)
        backup = self.database
        self.use_new_database(template=backup)
        node = self.node("a")
        self.put("key", "lost")
        self.stop(node)

        self.use_new_database(template=backup)
        self.node("b", "--accept-rollback", "--cluster-checkpoint-bytes", 1)
        for value in range(5):
            self.put("key", value)
        self.write_until_trimmed()
        self.node("a").wait_for_message("is kept in 'a/shard-0.before-rollback-1'")
        self.serve("--data", "a/shard-0.before-rollback-1", "--accept-rollback")
        self.assertEqual(self.get("key"), "lost")


class Replication(DatabaseCase):
    replicas = 1

    def require_standbys(self, names):
        self.sql(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'",
                 "SELECT pg_reload_conf()")

    def test_only_a_replicated_write_is_acknowledged(self):
        self.addCleanup(self.require_standbys, "*")
        self.sql(f"ALTER DATABASE {self.database} SET synchronous_commit = off",
                 f"ALTER DATABASE {self.database} SET client_min_messages = error")
        self.node("a")
        agent = self.attached_agent("writer")
        self.require_standbys("absent")
        waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        wait_until(lambda: self.sql("SELECT sync_state FROM pg_stat_replication") == "async",
                   "the setting")
        agent.send({"op": "incr", "key": "count", "id": 1})
        # A cancelled wait reports success. The node must try again on a new connection.
        cancelled = set()

        def retried():
            cancelled.update(self.sql(f"SELECT pid, pg_cancel_backend(pid) {waiting} "
                                      "AND query LIKE '%UPDATE waggle.shard%'").split())
            return len(cancelled) > 4

        wait_until(retried, "retries")
        self.assertNotIn('"committed"', "".join(agent.out.lines))
        self.require_standbys("*")
        agent.wait_for("settled", id=1, ok=True)
        self.assertEqual(self.get("count"), "1")

    def test_a_waiting_write_is_not_acknowledged_when_replication_is_turned_off(self):
        self.addCleanup(self.require_standbys, "*")
        node = self.node("a")
        agent = self.attached_agent("writer")
        # The standby disappears between the start of the write and its commit.
        self.sql("CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
                 "WHILE NOT EXISTS (SELECT FROM go) LOOP PERFORM pg_sleep(0.01); END LOOP; "
                 "RETURN NULL; END $$", "CREATE TABLE go ()",
                 "CREATE TRIGGER hold AFTER INSERT ON waggle.log FOR EACH ROW "
                 "WHEN (position('the-key' IN NEW.body) > 0) EXECUTE FUNCTION hold()")
        agent.send({"op": "incr", "key": "the-key", "id": 1})
        appending = "SELECT 1 FROM pg_stat_activity WHERE query LIKE '%appended%' AND wait_event ="
        wait_until(lambda: self.sql(f"{appending} 'PgSleep'"), "the write to start")
        self.require_standbys("absent")
        wait_until(lambda: self.sql("SELECT sync_state FROM pg_stat_replication") == "async",
                   "the setting")
        self.sql("SET synchronous_commit = off", "INSERT INTO go DEFAULT VALUES")
        wait_until(lambda: self.sql(f"{appending} 'SyncRep'"), "the write to wait")
        self.require_standbys("")
        node.wait_for_message("no longer durable")
        self.assertEqual(agent.ask(op="status", id=2)["outbox"], 1)
        self.require_standbys("*")
        agent.wait_for("settled", id=1, ok=True)
        self.assertEqual(self.get("the-key"), "1")

    def test_writes_stop_when_replication_is_turned_off(self):
        self.addCleanup(self.require_standbys, "*")
        self.node("a", lease="4s")
        self.put("key", "value")
        self.require_standbys("")
        wait_until(lambda: "no longer durable" in self.waggle("health", "--timeout", "1s").stdout,
                   "health to give the reason")
        refused = self.waggle("state", "put", "other", "value", "--timeout", "200ms")
        self.assertGreater(refused.returncode, 0)
        self.require_standbys("*")
        self.assertEqual(self.get("key"), "value")


if __name__ == "__main__":
    program.main()
