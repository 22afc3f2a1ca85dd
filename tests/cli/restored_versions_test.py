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


if __name__ == "__main__":
    program.main()
