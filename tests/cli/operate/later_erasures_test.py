"""A restore from the snapshot directory keeps the purges and privacy settings that came later."""

import base64
import fcntl
import os
import shutil
import unittest
from pathlib import Path

import program

TOWN = ("--space", "town")
COARSE = ("--privacy", '{"precision":100}')


class LaterErasures(program.Case):
    def serve_saving(self, data: str, *options: str) -> Path:
        """Restarts with scheduled snapshots, and returns the first one."""
        self.stop()
        self.server = self.serve("--data", data, "--snapshot-dir", "backups", *options)
        self.server.wait_for_message("saved the snapshot")
        saved = next(line for line in self.server.err.lines if "saved the snapshot" in line)
        return Path(self.directory / saved.split()[-1])

    def stop(self) -> None:
        self.server.process.terminate()
        self.assertEqual(self.server.wait(), 0)

    def serve_restored(self, snapshot: Path, data: str, *options: str) -> None:
        self.stop()
        self.out("snapshot", "restore", snapshot, "--store", data, *options)
        self.server = self.serve("--data", data, *options)

    def put(self, *keys: str) -> None:
        for key in keys:
            self.out("state", "put", key, f"value-of-{key}")

    def keys(self) -> list[str]:
        return [key for key in "abc" if self.waggle("state", "get", key, patient=True).stdout]

    def test_a_purge_is_repeated_once_and_reaches_proposals(self) -> None:
        self.server = self.serve("--data", "first")
        self.put("a", "b")
        self.out("propose", "change", "--id", "p", "--write", "a=proposed-secret", "--for", "1h",
                 "--electorate", "absent")
        snapshot = self.serve_saving("first")
        self.out("state", "rm", "a", "--purge", "--wait")
        self.serve_restored(snapshot, "second")
        self.assertEqual(self.keys(), ["b"])
        self.assertNotIn("proposed-secret", self.out("proposal", "show", "p", "--json"))
        self.out("state", "rm", "b", "--purge", "--wait")
        for file in (self.directory / "second/db").iterdir():
            self.assertNotIn(b"value-of-a", file.read_bytes(), file)
        self.put("a")
        self.serve_saving("second")
        self.assertEqual(self.keys(), ["a"])

    def test_an_acknowledged_purge_survives_the_loss_of_the_data_directory(self) -> None:
        self.server = self.serve("--data", "first")
        self.put("a", "b", "c")
        snapshot = self.serve_saving("first")
        for count, key in enumerate("ab", 1):
            self.out("state", "rm", key, "--purge")
            logs = snapshot.parent.glob("erasures-*")
            self.assertEqual(sum(len(log.read_text().split()) for log in logs), count)
        self.server.end()
        self.out("snapshot", "restore", snapshot, "--store", "second")
        self.server = self.serve("--data", "second")
        self.assertEqual(self.keys(), ["c"])

    def test_purges_go_on_while_the_backup_disk_hangs(self) -> None:
        self.server = self.serve("--data", "first")
        self.put("a", "b", "c")
        snapshot = self.serve_saving("first")
        self.out("state", "rm", "a", "--purge")
        with open(next(snapshot.parent.glob("erasures-*"))) as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            self.out("state", "rm", "b", "--purge")
            self.out("state", "rm", "c", "--purge")
        self.serve_restored(snapshot, "second")
        self.assertEqual(self.keys(), [])

    def test_a_purge_removes_a_task_that_was_still_running(self) -> None:
        self.server = self.serve("--data", "first")
        self.out("task", "add", "job", "--id", "job")
        self.out("task", "add", "next", "--id", "next", "--after", "job")
        token = self.out("task", "claim").split()[1]
        snapshot = self.serve_saving("first")
        self.out("task", "done", "job", "--token", token)
        self.out("task", "cancel", "next")
        self.out("state", "rm", "~task/job", "--purge")
        self.serve_restored(snapshot, "second")
        self.expect(3, "task", "show", "job")
        self.assertNotIn("job", self.out("claim", "ls"))
        self.assertIn("cancelled", self.out("task", "show", "next"))

    def test_only_later_purges_of_the_store_and_its_successors_count(self) -> None:
        self.server = self.serve("--data", "first")
        self.put("a", "b", "c")
        older = self.serve_saving("first")
        self.out("state", "rm", "a", "--purge")
        self.put("a")
        self.out("snapshot", "save", "backups/newer.wsnap", "--store", "first")
        self.serve_saving("unrelated")
        self.put("b", "b", "b", "b", "b", "b")
        self.out("state", "rm", "b", "--purge")
        self.out("snapshot", "restore", older, "--store", "successor")
        self.serve_saving("successor")
        self.out("state", "rm", "c", "--purge")
        self.serve_restored(self.directory / "backups/newer.wsnap", "last")
        self.assertEqual(self.keys(), ["a", "b"])

    def test_the_log_of_an_encrypted_store_is_encrypted(self) -> None:
        self.out("keys", "new", "store.key", coordinator=False)
        key = ("--store-key", "store.key")
        self.server = self.serve("--data", "first", *key)
        self.put("a", "b")
        snapshot = self.serve_saving("first", *key)
        self.out("state", "rm", "a", "--purge")
        self.out("state", "put", "a-revealing-name", "x")
        self.out("state", "rm", "a-revealing-name", "--purge")
        self.serve_restored(snapshot, "second", *key)
        self.assertEqual(self.keys(), ["b"])
        for log in self.directory.glob("backups/erasures-*"):
            for line in log.read_text().split():
                self.assertNotIn(b"a-revealing-name", base64.b64decode(line))

    def test_a_purge_reaches_the_directory_once_it_can_be_written(self) -> None:
        self.server = self.serve("--data", "first")
        self.put("a", "b")
        snapshot = self.serve_saving("first")
        backups = snapshot.parent
        backups.rename(self.directory / "away")
        backups.touch()
        self.out("state", "rm", "a", "--purge")
        self.server.wait_for_message("a restore would undo")
        self.server.end()
        backups.unlink()
        (self.directory / "away").rename(backups)
        self.server = self.serve("--data", "first", "--snapshot-dir", "backups")
        self.serve_restored(snapshot, "second")
        self.assertEqual(self.keys(), ["b"])

    @unittest.skipUnless(os.geteuid() == 0, "only root can give a file away")
    def test_a_log_counts_whoever_owns_the_snapshot_but_a_stranger_s_is_refused(self) -> None:
        self.server = self.serve("--data", "first")
        self.put("a", "b")
        snapshot = self.serve_saving("first")
        self.out("state", "rm", "a", "--purge", "--wait")
        os.chown(snapshot, 60_001, -1)
        self.serve_restored(snapshot, "second")
        self.assertEqual(self.keys(), ["b"])
        os.chown(next(snapshot.parent.glob("erasures-*")), 60_002, -1)
        refused = self.expect(7, "snapshot", "restore", snapshot, "--store", "third")
        self.assertIn("belongs to another user", refused.stderr)

    def test_a_log_is_kept_while_a_snapshot_may_be_older(self) -> None:
        self.server = self.serve("--data", "first")
        snapshot = self.serve_saving("first")
        shutil.copy(snapshot, snapshot.with_name("waggle-20200110T000000Z-00000000.wsnap"))
        logs = [snapshot.with_name(f"erasures-{day}-00000000.log") for day in (20200101, 20200110)]
        for log in logs:
            log.touch()
        self.serve_saving("second")
        self.assertEqual([log.exists() for log in logs], [False, True])

    def test_entities_that_became_private_stay_so(self) -> None:
        self.server = self.serve("--data", "first")
        for name in "open", "durable":
            self.out("presence", "set", name, *TOWN, "--at", "12,34", "--durable")
        snapshot = self.serve_saving("first")
        self.out("presence", "rm", "durable", *TOWN)
        updates = [("presence", "set", name, *TOWN, "--at", "12,34") for name in ("durable", "new")]
        for update in updates:
            self.out(*update, *COARSE)
        self.serve_restored(snapshot, "second")
        found = self.json("presence", "near", *TOWN)["entities"]
        self.assertEqual([one["entity"] for one in found], ["open"])
        self.expect(3, "state", "get", "~presence/town/durable")
        for update in updates:
            self.assertIn("was private", self.expect(1, *update).stderr)
            self.out(*update, *COARSE)

    def test_an_entity_stays_private_in_a_swarm_that_the_snapshot_lacks(self) -> None:
        self.server = self.serve("--memory")
        snapshot = self.serve_saving("first")
        update = ("presence", "set", "cy", *TOWN, "--at", "12,34", "--swarm", "new")
        self.out(*update, *COARSE)
        self.serve_restored(snapshot, "second")
        self.assertIn("was private", self.expect(1, *update).stderr)


if __name__ == "__main__":
    program.main()
