"""Scheduled snapshots across restarts, kills, damage and full disks."""

import fcntl
import os
import time

import program
import small_disk

OFTEN = ("--snapshot-interval", "1s")


def setUpModule():
    small_disk.enter_or_skip()


class ScheduledSnapshots(program.Case):
    def serve_saving(self, *options, directory="backups", **more):
        self.backups = self.directory / directory
        return self.serve("--snapshot-dir", directory, *options, **more)

    def await_saves(self, server, count=1):
        for _ in range(count):
            server.wait_for_message("saved the snapshot", since=len(server.err.lines))

    def stop(self, server):
        server.process.terminate()
        self.assertEqual(server.wait(), 0)

    def files(self):
        return sorted(self.backups.glob("waggle-*"))

    def await_check(self, status, evidence):
        def matches(check):
            return (check["name"], check["status"]) == ("snapshots", status) \
                and evidence in check["evidence"]

        self.until(lambda: any(map(matches, self.json("health")["checks"])), evidence)

    @staticmethod
    def with_age(file, seconds):
        made = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - seconds))
        return file.with_name(f"waggle-{made}-{file.name.split('-')[-1]}")

    def test_only_the_oldest_snapshots_of_this_store_are_deleted(self):
        earlier = self.serve_saving("--data", "earlier")
        self.await_saves(earlier)
        self.stop(earlier)
        (self.backups / "waggle-manual.wsnap").touch()
        others = self.files()
        server = self.serve_saving(*OFTEN, "--snapshot-keep", 2)
        self.await_saves(server, 3)
        self.stop(server)
        saved = [self.directory / line.split()[-1] for line in server.err.lines if "saved" in line]
        self.assertEqual(self.files(), sorted(others + saved[-2:]))

    def test_after_a_restart_the_age_is_that_of_the_newest_good_snapshot(self):
        server = self.serve_saving()
        self.out("state", "put", "key", "value")
        self.await_saves(server)
        self.stop(server)
        (good,) = self.files()
        self.with_age(good, 500).write_bytes(good.read_bytes()[:-1])
        self.with_age(good, -9000).write_bytes(good.read_bytes())
        good.rename(self.with_age(good, 2000))
        before = self.files()
        server = self.serve_saving()
        server.wait_for_message("is truncated")
        self.await_check("ok", "snapshot is 20")
        self.assertEqual(self.files(), before)
        self.stop(server)

        self.await_saves(self.serve_saving("--snapshot-interval", "10m", "--snapshot-keep", 2))
        self.assertTrue(all(file.exists() for file in before))

    def test_a_kill_during_a_snapshot_keeps_the_older_one(self):
        server = self.serve_saving(*OFTEN, "--snapshot-keep", 1)
        for key in range(8):
            self.out("state", "put", key, "-", input=os.urandom(1 << 20))
        self.await_saves(server)
        deadline = time.monotonic() + program.PATIENCE
        while not list(self.backups.glob("*.part")):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.001)
        server.end()
        self.out("snapshot", "verify", min(self.backups.glob("*.wsnap")))
        server = self.serve_saving(*OFTEN, "--snapshot-keep", 1)
        self.await_saves(server)
        self.stop(server)
        self.assertEqual([file.suffix for file in self.files()], [".wsnap"])

    def test_a_frozen_writer_does_not_stop_the_snapshots_of_others(self) -> None:
        unfinished = self.directory / "backups/waggle-20260101T000000Z-01234567.wsnap.part"
        unfinished.parent.mkdir()
        unfinished.touch()
        with open(unfinished.with_name(".waggle.lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            server = self.serve_saving(*OFTEN)
            server.wait_for_message("frozen server holds the lock")
            server.wait_for_message("saved the snapshot")
            self.assertTrue(unfinished.exists())
        self.until(lambda: not unfinished.exists(), "the clean-up")

    def test_a_full_disk_keeps_the_older_snapshot_and_is_reported(self):
        disk = small_disk.SmallDisk(self, self.directory / "backups", "512k")
        server = self.serve_saving(*OFTEN, "--snapshot-keep", 1)
        self.await_saves(server)
        self.out("state", "put", "large", "-", input=os.urandom(1 << 20))
        server.wait_for_message("No space left")
        self.await_check("warning", "failed attempts")
        self.out("snapshot", "verify", *self.backups.glob("*.wsnap"))
        disk.grow("8m")
        self.await_check("ok", "last verified snapshot")

    def test_a_snapshot_leaves_the_reserve_of_the_stores_disk(self):
        disk = small_disk.SmallDisk(self, self.directory / "disk", "400m")
        server = self.serve_saving(*OFTEN, "--data", "disk/store", directory="disk/backups")
        self.out("state", "put", "large", "-", input=os.urandom(1 << 20))
        disk.fill(leave=515 << 19)
        server.wait_for_message("coordinator.disk_reserve")
        self.out("state", "put", "small", "value")

    def test_an_unusable_directory_is_reported_while_the_coordinator_serves(self):
        server = self.serve_saving(directory="unmounted/backups")
        server.wait_for_message("unmounted/backups: cannot create the directory")
        self.await_check("warning", "no verified snapshot")

    def test_settings_that_cannot_work_are_refused(self):
        for options, cause in (("--snapshot-keep 3", "need --snapshot-dir"),
                               ("--snapshot-dir b --snapshot-keep 0", "from 1"),
                               ("--snapshot-dir b --snapshot-interval 10ms", "expected 1 s"),
                               ("--snapshot-dir b --memory", "omit --memory"),
                               ("--snapshot-dir d --data d/", "outside"),
                               ("--snapshot-dir ./d/b --data d", "outside")):
            refused = self.expect(2, "serve", "--listen", "127.0.0.1:0", *options.split())
            self.assertIn(cause, refused.stderr)
        (self.directory / "c.toml").write_text(
            'coordinator.data = "d"\nsnapshots.directory = "d/b"')
        self.assertIn("outside", self.expect(2, "config", "check", "c.toml").stderr)


if __name__ == "__main__":
    program.main()
