"""Saving a whole cluster to one file, and restoring it."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import program
from move_case import MoveCase
from postgres import wait_until

PLACEMENTS = "SELECT swarm, shard, state FROM waggle.placement WHERE state <> 'reserved' ORDER BY 1"
# Makes a restore wait before it uploads shard 1, for as long as the table `held` has a row.
HOLD_UPLOAD = """
CREATE TABLE held AS SELECT 1;
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  WHILE NEW.shard = 1 AND EXISTS (SELECT FROM held) LOOP PERFORM pg_sleep(0.02); END LOOP;
  RETURN NEW;
END $$;
CREATE FUNCTION attach() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
  CREATE TRIGGER hold BEFORE INSERT ON waggle.checkpoint FOR EACH ROW EXECUTE FUNCTION hold();
END $$;
CREATE EVENT TRIGGER attach ON ddl_command_end WHEN TAG IN ('CREATE SEQUENCE')
  EXECUTE FUNCTION attach()"""
# cut() ends the session that calls it first.
CUT_ONCE = """
CREATE SEQUENCE cuts;
CREATE FUNCTION cut() RETURNS boolean LANGUAGE sql AS $$
  SELECT nextval('cuts') > 1 OR pg_terminate_backend(pg_backend_pid()) AND pg_sleep(9) IS NULL $$"""
PLACEMENT_LOCKS = "SELECT 1 FROM pg_locks WHERE relation = 'waggle.placement'::regclass"
# Changes the cluster's id when a snapshot has connected and is about to read the shards.
REPLACE_DURING_SNAPSHOT = f"""DO $$ BEGIN
  LOCK waggle.placement;
  FOR turn IN 1..3000 LOOP
    EXIT WHEN EXISTS ({PLACEMENT_LOCKS} AND NOT granted);
    PERFORM pg_sleep(0.02);
  END LOOP;
  UPDATE waggle.cluster SET id = 'another';
END $$"""


class Backup(MoveCase):
    def start_with_swarms(self, *options):
        node = self.node("old", "--cluster-shards", 2, *options)
        self.put("key", "secret-first")
        self.put("key", "secret-second", "--swarm", "other")
        return node

    def check_swarms(self):
        self.assertEqual([self.get("key"), self.get("key", "--swarm", "other")],
                         ["secret-first", "secret-second"])

    def save(self, file="saved", *options):
        return self.json("cluster", "snapshot", file, *options, *self.join)

    def restore(self, file="saved", *options, code=0):
        return self.expect(code, "cluster", "restore", file, *options, *self.join).stderr

    def prepare_unfinished_restore(self) -> None:
        self.stop(self.start_with_swarms())
        self.save()
        self.use_new_database()
        self.restore()
        self.sql("UPDATE waggle.cluster SET key_fingerprint = 'restoring'",
                 "TRUNCATE waggle.shard, waggle.placement")

    def trigger(self, name: str, event: str, body: str) -> None:
        self.sql(f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS "
                 f"$$ BEGIN {body}; RETURN NULL; END $$",
                 f"CREATE TRIGGER {name} AFTER {event} EXECUTE FUNCTION {name}()")

    def test_shards_placements_and_required_security_are_restored(self):
        old = self.start_with_swarms()
        self.put("key", "value", "--swarm", "removed")
        self.out("swarm", "rm", "removed", "--yes")
        self.move(1)
        self.stop(old)
        self.sql("UPDATE waggle.cluster SET security = 1", "INSERT INTO waggle.shard VALUES (2)")
        placements = self.sql(PLACEMENTS)
        saved = self.save()
        self.assertEqual((saved["shards"], saved["swarms"], saved["bytes"]),
                         (3, 2, (self.directory / "saved").stat().st_size))
        shards = self.json("snapshot", "info", "saved")["shards"]
        self.assertEqual([len(shard["swarms"]) for shard in shards], [0, 2, 0])
        self.assertIn("already holds a cluster", self.restore(code=4))

        self.use_new_database()
        self.restore()
        self.assertEqual(self.sql(PLACEMENTS), placements)
        self.assertIn("add --key", self.refusal(*self.join))
        self.assertIn("empty data directory", self.refusal(*self.join, data="old"))
        self.node("new", "--cluster-lower-security", "--cluster-shards", 4)
        self.move(0)
        self.check_swarms()
        # The lost history may have had swarms of these names, also on a shard that it added.
        for swarm in ("third", "fourth"):
            self.put("key", "value", "--swarm", swarm)
            self.assertGreater(self.json("claim", "take", "lock", "--swarm", swarm)["token"], 10**9)
        self.assertEqual({self.shard_of("third"), self.shard_of("fourth")}, {2, 3})

    def test_a_restore_repeats_the_later_purges(self) -> None:
        node = self.start_with_swarms("--snapshot-dir", "backups")
        node.wait_for_message("saved the snapshot")
        self.save("backups/saved")
        self.out("state", "rm", "key", "--swarm", "other", "--purge", "--wait")
        update = ("presence", "set", "cy", "--space", "town", "--at", "12,34", "--swarm", "newer")
        self.out(*update, "--privacy", '{"precision":100}')
        self.stop(node)
        for private in "old", "old/shard-0", "old/shard-0/db", "backups", "backups/saved":
            self.assertEqual((self.directory / private).stat().st_mode & 0o077, 0, private)
        self.use_new_database()
        self.restore("backups/saved")
        self.node("new")
        self.assertEqual(self.get("key"), "secret-first")
        self.expect(3, "state", "get", "key", "--swarm", "other")
        self.assertIn("was private", self.expect(1, *update).stderr)

    def test_a_moving_swarm_is_saved_exactly_once(self):
        old = self.start_with_swarms()
        with self.held_move("paused", 1) as move:
            self.assertEqual(self.save("paused")["swarms"], 2)
        self.assertEqual(move.wait(), 0)

        # A whole move, with the trimming of its source's log, passes between two downloads.
        saving = self.start("cluster", "snapshot", "overtaken", "--json", *self.join)
        while saving.process.poll() is None:
            if os.path.exists(self.directory / "overtaken.part.shards/0"):
                saving.signal(signal.SIGSTOP)
                break
        self.move(0)
        wait_until(lambda: self.shards("floor")[1] > 0, "a trimmed log")
        saving.signal(signal.SIGCONT)
        self.assertEqual((saving.wait(), saving.events[0]["swarms"]), (0, 2))
        self.stop(old)

        for file in ("paused", "overtaken"):
            self.use_new_database()
            self.restore(file)
            self.node(f"from-{file}")
            self.check_swarms()

    def test_an_agent_resends_what_a_restore_has_lost(self):
        old = self.start_with_swarms()
        self.save()
        ada = self.attached_agent("ada", "--data", "ada")
        ada.ask(op="incr", key="n", amount=5)
        ada.end()
        self.stop(old)
        self.use_new_database()
        self.restore()
        self.node("new")
        revision = self.expect(1, "agent", "resend").stderr.split("--after ")[-1].strip()
        self.out("agent", "resend", "--after", revision)
        self.attached_agent("ada", "--data", "ada").wait_for("settled", again=True, ok=True)
        self.assertEqual(self.get("n").strip(), "5")

    def test_no_node_joins_after_a_killed_restore_until_it_is_repeated(self):
        self.stop(self.start_with_swarms())
        self.save()
        self.use_new_database()
        self.sql(HOLD_UPLOAD)
        restoring = self.start("cluster", "restore", "saved", *self.join)
        wait_until(lambda: self.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
                   "the upload of the second shard")
        restoring.end()
        self.sql("DELETE FROM held")
        self.assertIn("restore` again", self.refusal(*self.join))
        self.restore()
        self.assertEqual(self.sql("SELECT count(DISTINCT id) FROM waggle.checkpoint"), "2")
        self.node("new")
        self.check_swarms()

    def test_a_snapshot_survives_a_lost_connection_and_changing_placements(self) -> None:
        self.stop(self.start_with_swarms())
        self.sql(CUT_ONCE, "ALTER TABLE waggle.log RENAME TO entries",
                 "CREATE VIEW waggle.log AS SELECT * FROM waggle.entries "
                 "WHERE CASE shard WHEN 1 THEN cut() ELSE true END",
                 "ALTER TABLE waggle.placement RENAME TO places",
                 "CREATE VIEW waggle.placement AS SELECT swarm, shard, state FROM waggle.places "
                 "UNION SELECT gen_random_uuid()::text, 0, 'deleted'")
        self.assertIn("retrying", self.expect(0, "cluster", "snapshot", "saved", *self.join).stderr)
        self.use_new_database()
        self.restore()
        self.node("new")
        self.check_swarms()

    def test_a_restore_survives_lost_connections_and_confirmations(self) -> None:
        self.prepare_unfinished_restore()
        self.sql(CUT_ONCE)
        self.trigger("cleaning", "DELETE ON waggle.checkpoint", "PERFORM cut()")
        # A warning makes a commit doubtful. A node may raise the security before it is repeated.
        self.trigger("uploading", "INSERT ON waggle.checkpoint FOR EACH ROW", "RAISE WARNING 'x'")
        self.trigger("finishing", "INSERT ON waggle.shard FOR EACH ROW",
                     "UPDATE waggle.cluster SET security = 1; RAISE WARNING 'x'")
        self.assertIn("retrying", self.restore())
        self.assertIn("add --key", self.refusal(*self.join))
        self.node("new", "--cluster-lower-security")
        self.check_swarms()

    def test_a_restore_that_gives_up_is_in_doubt_only_at_its_last_statement(self) -> None:
        self.prepare_unfinished_restore()
        self.trigger("uploading", "INSERT ON waggle.checkpoint", "RAISE WARNING 'unconfirmed'")
        self.assertIn("unconfirmed; the cluster was not restored",
                      self.restore("saved", "--timeout", "100ms", code=5))
        self.assertIn("restore` again", self.admin("status")["problem"])
        self.sql("DROP FUNCTION uploading CASCADE")
        self.trigger("finishing", "INSERT ON waggle.shard", "RAISE WARNING 'unconfirmed'")
        self.assertIn("may still take effect", self.restore("saved", "--timeout", "100ms", code=6))
        self.assertEqual(self.shards("shard"), [0, 1])

    def test_the_file_of_a_cluster_with_one_shard_works_like_that_of_the_shard(self) -> None:
        node = self.node("old")
        self.put("key", "value")
        self.out("state", "put", "large", "-", input=os.urandom(200_000))
        self.stop(node)

        def use(file: str, *options: str) -> list[dict[str, object]]:
            reports = [self.save(file, *options),
                       self.json("snapshot", "restore", file, "--store", f"{file}.store")]
            content = (self.directory / file).read_bytes()
            return reports + [self.json("snapshot", verb, source, input=content)
                              for verb in ("verify", "info") for source in (file, "/dev/stdin")]

        for shard, whole in zip(use("shard", "--shard", "0"), use("whole")):
            self.assertLessEqual(shard.keys(), whole.keys())
            for field in shard.keys() - {"file", "bytes", "digest", "made", "store", "new_epoch"}:
                self.assertEqual(shard[field], whole[field], field)
        for command in ("import", "--store", "whole.store"), ("restore", "/dev/stdin"):
            self.use_new_database()
            self.out("cluster", *command, *self.join, input=(self.directory / "whole").read_bytes())
            self.node(command[0])
            self.assertEqual(self.get("key"), "value")

    def test_an_encrypted_snapshot_needs_its_key_and_can_get_another(self):
        for name in ("old.key", "new.key"):
            self.out("keys", "new", name)
        self.stop(self.start_with_swarms("--store-key", "old.key"))
        self.save("saved", "--store-key", "old.key")
        self.assertNotRegex((self.directory / "saved").read_bytes(), b"secret-|other")
        self.use_new_database()
        self.restore(code=7)
        self.restore("saved", "--store-key", "new.key", code=7)
        self.restore("saved", "--store-key", "new.key", "--snapshot-key", "old.key")
        self.assertEqual(self.sql("SELECT 1 FROM waggle.checkpoint WHERE body LIKE '%secret%'"), "")
        self.node("new", "--store-key", "new.key")
        self.check_swarms()

    def test_a_damaged_or_unsuitable_file_leaves_the_database_empty(self):
        self.stop(self.start_with_swarms())
        self.save()
        self.save("shard", "--shard", 0)
        self.use_new_database()
        whole = (self.directory / "saved").read_bytes()
        flipped = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:]
                   for at in (11, 100, len(whole) // 2, len(whole) - 150, len(whole) - 19)]
        for damaged in (whole[:11], whole[:-1], whole + b"\n", whole + whole, *flipped):
            (self.directory / "damaged").write_bytes(damaged)
            self.assertIn("use another backup", self.restore("damaged", code=1))
        self.expect(1, "snapshot", "verify", "damaged")
        self.restore("absent", code=3)
        self.assertIn("cluster import", self.restore("shard", code=1))
        self.assertIn("cluster restore",
                      self.expect(1, "snapshot", "restore", "saved", "--store", "single").stderr)
        self.assertEqual(self.sql("SELECT to_regnamespace('waggle')"), "")

    def test_a_database_that_lost_writes_or_was_replaced_does_not_rotate_snapshots(self):
        node = self.node("a", "--snapshot-dir", "backups", "--snapshot-interval", "1s",
                         "--snapshot-keep", 1)
        node.wait_for_message("saved the snapshot")
        self.sql("UPDATE waggle.shard SET loss = 'writes are missing'")
        node.wait_for_message("snapshot failed: writes are missing")
        (kept,) = self.directory.glob("backups/*.wsnap")
        self.assertIn("incomplete: writes are missing",
                      self.expect(0, "cluster", "snapshot", "manual", *self.join).stderr)
        self.sql("UPDATE waggle.cluster SET id = 'another'; UPDATE waggle.shard SET loss = ''")
        node.wait_for_message("snapshot failed: cannot use the database: it holds a different")
        self.out("snapshot", "verify", kept)

    def test_a_database_that_is_replaced_under_an_open_connection_is_not_saved(self):
        self.stop(self.start_with_swarms())
        with ThreadPoolExecutor() as background:
            replaced = background.submit(self.sql, REPLACE_DURING_SNAPSHOT)
            self.until(lambda: self.sql(f"{PLACEMENT_LOCKS} AND mode = 'AccessExclusiveLock'"),
                       "the lock")
            refused = self.expect(5, "cluster", "snapshot", "saved", *self.join)
            replaced.result()
        self.assertIn("it holds a different cluster", refused.stderr)
        self.assertEqual(list(self.directory.glob("saved*")), [])

    def test_a_rollback_that_no_node_notices_does_not_rotate_snapshots(self) -> None:
        self.stop(self.node("a"))
        self.postgres.sql(f"CREATE DATABASE earlier TEMPLATE {self.database}")
        schedule = ("--snapshot-dir", "backups", "--snapshot-interval", "1s", "--snapshot-keep", 1)
        node = self.node("a")
        for value in range(10):
            self.put("key", value)
        self.stop(node)
        node = self.node("a", *schedule)
        node.wait_for_message("saved the snapshot")
        self.stop(node)
        kept = list(self.directory.glob("backups/*.wsnap"))
        self.use_new_database("earlier")
        node = self.node("b", *schedule)
        node.wait_for_message("that the last snapshot has")
        self.stop(node)
        self.assertEqual(list(self.directory.glob("backups/*.wsnap")), kept)
        self.node("b", *schedule, "--accept-rollback").wait_for_message("saved the snapshot")

    def test_a_terminated_snapshot_leaves_no_files(self) -> None:
        self.stop(self.start_with_swarms())
        self.sql("ALTER TABLE waggle.log RENAME TO entries",
                 "CREATE VIEW waggle.log AS SELECT e.* FROM waggle.entries e, pg_sleep(60)")
        saving = self.start("cluster", "snapshot", "saved", *self.join)
        wait_until((self.directory / "saved.part.shards/0").exists, "the download")
        saving.signal(signal.SIGTERM)
        self.assertEqual(saving.wait(), -signal.SIGTERM)
        self.assertEqual(list(self.directory.glob("saved*")), [])
        self.postgres.sql(f"DROP DATABASE {self.database} WITH (FORCE)")

    def test_saving_the_directory_of_a_node_names_the_cluster_command(self):
        self.node("owner")
        self.put("key", "value")
        standby = self.node("standby")

        def check(code, store):
            done = self.expect(code, "snapshot", "save", "x", "--force", "--store", store,
                               "--timeout", "1h")
            self.assertIn("waggle cluster snapshot", done.stderr)

        check(0, "owner/shard-0")
        check(1, "owner")
        check(1, "standby/shard-0/")
        self.stop(standby)
        check(1, "standby/shard-0")


if __name__ == "__main__":
    program.main()
