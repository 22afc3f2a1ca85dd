"""An older copy of the coordinator's store is put back: it is refused, and accepted only as a new
epoch, in which everybody is told what is gone."""

import shutil
import signal
import subprocess

from inbox import program


class Rollback(program.Case):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve()
        self.data = self.directory / "coordinator"
        self.first_epoch = self.coordinator.ready["epoch"]

    def stop(self):
        self.coordinator.signal(signal.SIGTERM)
        self.assertEqual(self.coordinator.wait(), 0)

    def start_again(self, *arguments):
        self.coordinator = self.serve(*arguments, listen=self.endpoint)

    def settle(self, agent, *names):
        for name in names:
            agent.send({"op": "incr", "key": "n", "id": name})
        return [agent.wait_for("settled", id=name) for name in names]

    def copy(self):
        """REQUIRES: stopped. The database without the marker, as a backup has it."""
        shutil.copytree(self.data / "db", self.directory / "copy")

    def put_back(self):
        shutil.rmtree(self.data / "db")
        shutil.copytree(self.directory / "copy", self.data / "db")

    def refused(self, code=1):
        return self.expect(code, "serve", "--listen", self.endpoint, "--data", self.data).stderr

    def status_of(self, agent, name):
        agent.send({"op": "status", "id": name})
        return agent.wait_for("status", id=name)

    def equal(self, agent):
        swarm = self.json("status")["swarms"][0]
        found = self.status_of(agent, "look")
        return (found["digest"], found["link"], found["outbox"]) == (swarm["digest"], "attached", 0)

    def test_an_older_store_is_refused_with_both_heads(self):
        self.out("state", "put", "k", "v")
        self.stop()
        self.copy()
        self.start_again()
        for _ in range(4):
            self.out("state", "incr", "n")
        self.stop()
        self.put_back()
        text = self.refused()
        self.assertIn(f"recovered head swarm 'default' {self.first_epoch}@1", text)
        self.assertIn(f"marker says swarm 'default' {self.first_epoch}@5", text)
        self.assertIn("restore a backup, or start with --accept-rollback", text)
        self.refused()  # a refusal changes nothing

    def test_a_store_without_its_marker_is_refused(self):
        self.out("state", "put", "k", "v")
        self.stop()
        (self.data / "HEAD").unlink()
        self.assertIn("--accept-rollback", self.refused())
        self.start_again("--accept-rollback")
        self.assertNotEqual(self.coordinator.ready["epoch"], self.first_epoch)
        self.assertEqual(self.out("state", "get", "k"), "v")

    def test_an_accepted_rollback_is_a_new_epoch_and_tells_who_lost_what(self):
        loser = self.attached_agent("loser")  # in memory: it knows what this process was told
        kept = self.attached_agent("kept", "--data", "kept")
        reader = self.attached_agent("reader", "--role", "observer")
        self.settle(loser, 1, 2)
        self.settle(kept, "kept")
        tail = self.start("tail", "--from", "0", "--coordinator", self.endpoint)
        tail.wait_for("change", version=3)
        self.stop()
        self.copy()
        self.start_again()
        lost = self.settle(loser, 3, 4, 5)
        tail.wait_for("change", version=6)
        self.stop()
        # Asked for while nobody is there: not acknowledged, so not lost.
        loser.send({"op": "incr", "key": "n", "amount": 100, "id": 6})
        loser.wait_for("queued", id=6)
        self.put_back()
        self.refused()
        self.start_again("--accept-rollback")
        ready = self.coordinator.ready
        self.assertNotEqual(ready["epoch"], self.first_epoch)
        base = ready["swarms"][0]["revision"]
        self.assertGreater(base, 6)
        self.assertEqual(ready["swarms"], [{"swarm": "default", "revision": base, "keys": 1}])

        told = loser.wait_for("writes_lost")
        self.assertIn("3 acknowledged writes", told["text"])
        self.assertEqual([(w["incarnation"], w["seq"]) for w in told["writes"]],
                         [(s["incarnation"], s["seq"]) for s in lost])
        settled = loser.wait_for("settled", again=True, id=6)
        self.assertEqual((settled["code"], settled["revision"]), ("committed", base + 1))
        for agent in (loser, kept, reader):
            self.until(lambda agent=agent: self.equal(agent), "equal digests")
            self.assertEqual(self.status_of(agent, "cursor")["cursor"],
                             f"{ready['epoch']}@{base + 1}")
        for agent in (kept, reader):
            self.assertFalse([e for e in agent.events if e["event"] == "writes_lost"])
        self.assertEqual(self.out("state", "get", "n"), "103\n")
        change = tail.wait_for("change", version=base + 1)
        self.assertEqual((change["cursor"], change["value"]), (f"{ready['epoch']}@{base + 1}", 103))

        # The new epoch stays, and what is written in it is told once.
        self.stop()
        self.assertIn("WARNING: rollback accepted, starting a new epoch", self.coordinator.messages)
        self.start_again()
        self.assertEqual(self.coordinator.ready["epoch"], ready["epoch"])
        self.assertEqual(self.settle(kept, "more")[0]["revision"], base + 2)
        self.until(lambda: self.equal(loser), "equal digests")
        self.assertEqual(len([e for e in loser.events if e["event"] == "writes_lost"]), 1)

    def test_cursors_of_the_old_epoch_hold_up_to_its_end(self):
        self.out("state", "put", "a", "1")
        self.out("state", "put", "b", "1")
        self.stop()
        self.copy()
        self.start_again()
        self.out("state", "put", "c", "lost")
        self.stop()
        self.put_back()
        self.start_again("--accept-rollback")
        head = self.json("state", "put", "d", "1")["revision"]
        found = self.json("delta", "--since", f"{self.first_epoch}@1")
        self.assertEqual([c["key"] for c in found["changes"]], ["b", "d"])
        self.assertEqual(found["to"], f"{self.coordinator.ready['epoch']}@{head}")
        done = self.expect(5, "delta", "--since", f"{self.first_epoch}@3")
        self.assertIn("--or-snapshot", done.stderr)
        tail = self.start("tail", "--from", f"{self.first_epoch}@3", "--count", "3",
                          "--coordinator", self.endpoint)
        self.assertEqual(tail.wait(), 0)
        self.assertEqual([e["event"] for e in tail.events],
                         ["reset", "change", "change", "change", "cursor"])

    def check_whole_directory_put_back(self, put_back):
        self.out("state", "put", "first", "v")
        kept = self.json("state", "get", "first")["cursor"]
        self.stop()
        shutil.copytree(self.data, self.directory / "copy")
        self.start_again()
        self.out("state", "put", "lost", "v")
        lost = self.json("state", "get", "lost")["cursor"]
        self.stop()
        put_back(self.directory / "copy")
        self.start_again()
        for key in "ab":
            self.out("state", "put", key, "v")
        self.expect(5, "delta", "--since", lost)
        self.assertEqual([one["key"] for one in self.json("delta", "--since", kept)["changes"]],
                         ["a", "b"])

    def test_a_copy_of_the_directory_does_not_reuse_cursors(self):
        def put_back(copy):
            shutil.rmtree(self.data)
            copy.rename(self.data)
        self.check_whole_directory_put_back(put_back)

    def test_a_copy_without_its_stamp_does_not_reuse_cursors(self):
        def put_back(copy):
            shutil.rmtree(self.data)
            (copy.rename(self.data) / "ORIGIN").unlink()
        self.check_whole_directory_put_back(put_back)

    def test_a_copy_of_a_restored_store_has_its_own_epoch(self):
        self.out("snapshot", "save", "saved", "--store", self.data)
        self.out("snapshot", "restore", "saved", "--store", "restored")
        shutil.copytree(self.directory / "restored", self.directory / "copy")
        self.assertNotEqual(self.serve("--data", "restored").ready["epoch"],
                            self.serve("--data", "copy").ready["epoch"])

    def test_copying_back_only_the_changed_files_does_not_reuse_cursors(self):
        def put_back(copy):
            for file in (self.data / "db").glob("[0M]*"):
                file.unlink()
            shutil.copytree(copy, self.data, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("IDENTITY", "ORIGIN"))
        self.check_whole_directory_put_back(put_back)

    def test_a_reboot_does_not_make_an_unrelated_store_acceptable(self):
        swarms = ("default", "other", "absent")
        for swarm in swarms:
            self.out("agent", "run", "--id", "ada", "--data", swarm, "--swarm", swarm, "--drain",
                     "30s", input='{"op":"incr","key":"n"}\n{"op":"delta"}\n')
        self.stop()
        shutil.rmtree(self.data)
        self.start_again()
        for swarm in swarms[:2]:
            self.out("state", "put", "unrelated", "v", "--swarm", swarm)
        self.stop()
        stamp = self.data / "ORIGIN"
        stamp.write_text(stamp.read_text().replace(" ", " earlier-", 1))
        self.start_again()
        for swarm in swarms:
            self.agent("ada", "--data", swarm, "--swarm", swarm).wait_for_message("is unrelated")

    def test_an_agent_follows_a_copy_from_before_its_swarm_was_created(self):
        self.out("state", "put", "k", "v")
        self.stop()
        shutil.copytree(self.data, self.directory / "copy")
        self.start_again()
        options = ("--data", "ada", "--swarm", "later")
        self.out("agent", "run", "--id", "ada", *options, "--drain", "30s",
                 input='{"op":"incr","key":"n"}\n{"op":"delta"}\n')
        self.serve("--data", "copy")
        self.attached_agent("ada", *options)

    def test_a_reboot_begins_an_epoch_in_which_cursors_and_agents_continue(self):
        agent = self.attached_agent("ada")
        self.settle(agent, "before")
        cursor = self.json("state", "get", "n")["cursor"]
        self.stop()
        stamp = self.data / "ORIGIN"
        stamp.write_text(stamp.read_text().replace(" ", " earlier-", 1))
        agent.send({"op": "incr", "key": "n", "id": "queued"})
        self.start_again()
        self.assertNotEqual(self.coordinator.ready["epoch"], self.first_epoch)
        agent.wait_for("settled", id="queued")
        self.assertEqual(self.json("delta", "--since", cursor)["changes"][0]["value"], 2)
        self.assertEqual(stamp.read_text().split()[0], self.first_epoch)

    def test_accepting_where_nothing_is_lost_changes_nothing(self):
        self.out("state", "put", "k", "v")
        self.stop()
        self.start_again("--accept-rollback")
        self.assertEqual(self.coordinator.ready["epoch"], self.first_epoch)
        self.assertEqual(self.out("state", "get", "k"), "v")

    def test_a_rollback_whose_acceptance_was_cut_short_is_accepted_again(self):
        self.out("state", "put", "k", "v")
        self.stop()
        self.copy()
        self.start_again()
        self.out("state", "incr", "n")
        self.stop()
        self.put_back()
        for seconds in (0.02, 0.05, 0.1, 0.2, 0.3):  # killed at several points of its start
            process = self.start("serve", "--listen", self.endpoint, "--data", self.data,
                                 "--accept-rollback")
            try:
                process.process.wait(timeout=seconds)
            except subprocess.TimeoutExpired:
                process.end()
        self.start_again("--accept-rollback")
        self.assertNotEqual(self.coordinator.ready["epoch"], self.first_epoch)
        self.assertEqual(self.out("state", "get", "k"), "v")


class PowerFailure(program.Case):
    """Under durability "written". A copy of the store stands for what had reached the disk."""

    def start_on(self, data, *arguments):
        return self.serve("--data", data, *arguments,
                          config='[coordinator]\ndurability = "written"\n')

    def lose_a_write(self):
        """Returns the epoch and the version of the write that is not in the directory `left`."""
        server = self.start_on("store")
        self.out("state", "put", "plan", "north")
        shutil.copytree(self.directory / "store", self.directory / "left",
                        ignore=shutil.ignore_patterns("*.sock", "ORIGIN", "STAMPED"))
        version = self.json("state", "put", "owner", "ada")["revision"]
        server.end()
        return server.ready["epoch"], version

    def check_new_epoch(self, server, epoch, version):
        self.assertNotEqual(server.ready["epoch"], epoch)
        server.wait_for_message("starting a new epoch")
        self.out("state", "put", "owner", "bob")
        self.expect(4, "state", "put", "owner", "ada again", "--if-version", version)
        server.signal(signal.SIGTERM)
        self.assertEqual(server.wait(), 0)
        self.assertEqual(self.start_on("left").ready["epoch"], server.ready["epoch"])

    def test_a_queued_write_is_recognized_after_a_move_that_lost_nothing(self):
        server = self.start_on("store")
        self.out("state", "put", "site", "oak")
        agent = self.attached_agent("device", "--data", "device", "--drain", "0s")
        agent.ask(op="get", key="site", at_least=1)
        server.signal(signal.SIGTERM)
        server.wait()
        agent.send({"op": "put", "key": "order", "value": "tea"},
                   {"op": "put", "key": "site", "value": "elm", "if_absent": True})
        queued = [{name: event[name] for name in ("incarnation", "seq")}
                  for event in (agent.wait_for("queued"), agent.wait_for("queued"))]
        agent.end()
        shutil.copytree(self.directory / "store", self.directory / "moved",
                        ignore=shutil.ignore_patterns("*.sock"))
        server = self.start_on("moved")
        agent = self.attached_agent("device", "--data", "device")
        self.assertEqual([agent.wait_for("settled")["queued_as"] for _ in queued], queued)
        kept, = agent.ask(op="refused_list")["writes"]
        self.assertEqual({name: kept[name] for name in queued[1]}, queued[1])
        server.wait_for_message("starting a new epoch")
        self.assertNotIn("WARNING", server.messages)

    def test_a_start_after_a_crash_begins_a_new_epoch(self):
        lost = self.lose_a_write()
        self.check_new_epoch(self.start_on("left"), *lost)

    def test_accepting_a_rollback_begins_a_new_epoch(self):
        lost = self.lose_a_write()
        self.check_new_epoch(self.start_on("left", "--accept-rollback"), *lost)

    def test_an_orderly_stop_keeps_the_epoch(self):
        server = self.start_on("store")
        epoch = server.ready["epoch"]
        self.out("state", "put", "plan", "south")
        server.signal(signal.SIGTERM)
        self.assertEqual(server.wait(), 0)
        self.assertEqual(self.start_on("store", "--accept-rollback").ready["epoch"], epoch)


if __name__ == "__main__":
    program.main()
