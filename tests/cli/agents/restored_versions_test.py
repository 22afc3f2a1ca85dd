"""Versions, fencing tokens and conflict ids do not repeat after a restore."""

import json
import shutil
import signal

import program


class RestoredVersions(program.Case):
    def setUp(self):
        super().setUp()
        self.start_on("store")
        self.out("state", "put", "owner", "first")
        self.out("snapshot", "save", "backup.wsnap", "--store", "store")
        self.first_epoch = self.coordinator.ready["epoch"]

    def start_on(self, store, *flags):
        self.coordinator = self.serve("--data", self.directory / store, *flags)

    def stop(self):
        self.coordinator.signal(signal.SIGTERM)
        self.assertEqual(self.coordinator.wait(), 0, self.coordinator.messages)

    def restore(self, store):
        self.stop()
        self.out("snapshot", "restore", "backup.wsnap", "--store", store)
        self.start_on(store)

    def write(self, *flags):
        return self.json("state", "put", "owner", "next", *flags)["revision"]

    def logged(self, *flags):
        lines = self.out("log", "--json", *flags).splitlines()
        return [json.loads(line)["revision"] for line in lines]

    def test_a_lost_version_is_refused_after_each_restore_of_one_snapshot(self):
        for store in ("restored", "restored again"):
            lost = self.write()
            self.restore(store)
            self.assertEqual(self.json("state", "get", "owner")["version"], 1)
            self.assertTrue(lost < self.write() < 2**53)
            self.expect(4, "state", "put", "owner", "stale", "--if-version", lost)

    def test_a_swarm_that_the_snapshot_lacks_does_not_start_over(self):
        lost = self.write("--swarm", "wasps")
        self.restore("restored")
        self.stop()
        self.start_on("restored")
        new = self.write("--swarm", "wasps")
        self.assertGreater(new, lost)
        self.assertEqual(self.logged("--swarm", "wasps"), [new])

    def test_an_accepted_rollback_skips_the_lost_versions(self):
        self.stop()
        shutil.copytree(self.directory / "store", self.directory / "copy")
        (self.directory / "copy" / "HEAD").unlink()
        self.start_on("store")
        lost = self.write()
        self.stop()
        self.start_on("copy", "--accept-rollback")
        self.stop()
        self.assertEqual(self.json("doctor", "--store", "copy")["findings"], [])
        self.start_on("copy")
        new = self.write()
        self.assertGreater(new, lost)
        self.assertEqual(self.logged(), [1, new])

    def test_only_cursors_of_the_restored_history_get_a_delta(self):
        lost = self.write()
        self.restore("restored")
        self.out("state", "put", "new", "1")
        for cursor in (1, f"{self.first_epoch}@1"):
            changes = self.json("delta", "--since", cursor)["changes"]
            self.assertEqual([change["key"] for change in changes], ["new"])
        for cursor in (lost, f"{self.first_epoch}@{lost}"):
            self.expect(5, "delta", "--since", cursor)

    def assert_lost(self, lost, *commands):
        for command in commands:
            with self.subTest(command=command):
                self.assertIn(f"revision {lost} ", self.expect(5, *command).stderr)

    def reads_at(self, lost):
        return [("state", "get", "owner", "--at", lost), ("state", "get", "absent", "--at", lost),
                ("state", "restore", "owner", "--at", lost), ("log", "--since", lost),
                ("diff", lost), ("diff", 1, lost), ("diff", lost, lost),
                ("revert", "--by", "ada", "--since", lost), ("delta", "--since", lost),
                ("tail", "--every-change", "--from", lost),
                ("state", "get", "owner", "--at-least", lost), ("state", "ls", "--at-least", lost)]

    def test_reading_a_revision_that_a_restore_lost_is_an_error(self):
        lost = self.write()
        self.restore("restored")
        new = self.json("state", "put", "new", "1")["revision"]
        self.assert_lost(lost, *self.reads_at(lost))
        for kept in (1, new):
            self.assertEqual(self.json("state", "get", "owner", "--at", kept)["value"], "first")
        ada = self.attached_agent("ada")
        self.assertEqual(ada.ask(id=1, op="get", key="owner", at_least=lost)["code"], "stale")
        self.assertEqual(ada.ask(id=2, op="get", key="owner", at_least=1)["value"], "first")

    def test_a_revision_stays_lost_after_a_later_restore(self):
        lost = self.write()
        self.restore("restored")
        lost_next = self.write()
        self.restore("restored again")
        kept = self.json("state", "put", "new", "1")["revision"]
        self.out("snapshot", "save", "later.wsnap", "--store", "restored again")
        self.stop()
        self.out("snapshot", "restore", "later.wsnap", "--store", "last")
        self.start_on("last")
        self.assert_lost(lost, *self.reads_at(lost))
        self.assert_lost(lost_next, *self.reads_at(lost_next))
        self.assertEqual(self.json("state", "get", "owner", "--at", kept)["value"], "first")

    def test_the_history_of_a_rollback_or_of_a_new_swarm_has_no_lost_revision(self):
        self.stop()
        shutil.copytree(self.directory / "store", self.directory / "copy")
        (self.directory / "copy" / "HEAD").unlink()
        self.start_on("copy", "--accept-rollback")
        self.write()
        self.write("--swarm", "wasps")
        self.assert_lost(2, *self.reads_at(2), ("log", "--since", 2, "--swarm", "wasps"),
                         ("state", "get", "owner", "--at", 2, "--swarm", "wasps"))
        self.assertEqual(self.json("state", "get", "owner", "--at", 1)["value"], "first")

    def test_positions_cannot_refer_to_a_lost_revision(self):
        self.out("state", "append", "song", "world")
        self.out("snapshot", "save", "backup.wsnap", "--store", "store", "--force")
        lost = self.json("state", "insert", "song", 0, "hello ")["revision"]
        self.restore("restored")
        refused = self.expect(4, "state", "erase", "song", 0, 5, "--as-of", lost)
        self.assertIn("was lost", refused.stderr)
        ada = self.attached_agent("ada")
        ada.ask(id=1, op="get", key="song")
        self.assertFalse(ada.ask(id=2, op="erase", key="song", at=0, count=5, as_of=lost)["ok"])
        self.assertEqual(self.out("state", "get", "song").strip(), "world")


if __name__ == "__main__":
    program.main()
