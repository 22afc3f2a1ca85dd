"""Purges through the real program: once one is done, no file of the store holds the value."""

import base64
import json
import random
import subprocess
import time

import program

SECRET = "Zq8xK2mVw7pLr4Ty"


class Purge(program.Case):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve()

    def crash(self):
        self.coordinator.end()
        self.coordinator = self.serve(listen=self.endpoint)

    def on_disk(self):
        try:
            files = (self.directory / "coordinator" / "db").iterdir()
            return any(SECRET.encode() in file.read_bytes() for file in files)
        except FileNotFoundError:  # a compaction replaced it
            return self.on_disk()

    def pending(self):
        return self.json("status")["counters"].get("store_purge_pending")

    def purge(self, code=0):
        self.expect(code, "state", "rm", "password", "--purge", "--wait")
        self.assertFalse(self.on_disk())

    def propose(self, name, **fields):
        agent = self.attached_agent(name)
        reply = agent.ask(id=1, op="propose", proposal_id=name, title="rotate", open_for="1h",
                          writes=[{"key": "password", "value": SECRET},
                                  {"key": "owner", "value": name}], **fields)
        self.assertTrue(reply["ok"], reply)
        return agent

    def test_a_purge_that_finds_nothing_says_so(self):
        self.out("state", "put", "secret/a", SECRET)
        for _ in range(2):
            reply = self.json("state", "rm", "secert/a", "--purge", code=3)
            self.assertEqual((reply["ok"], reply["code"]), (False, "not_found"))
        self.assertIn("not a pattern", self.expect(3, "state", "rm", "secret/*", "--purge").stderr)
        self.expect(2, "state", "rm", "secret/a", "--wait")
        self.out("state", "rm", "secret/a")
        self.out("state", "rm", "secret/a", "--purge")  # it still has a history

    def test_deleted_swarms_after_the_first_share_a_later_rewrite(self):
        def delete_swarm(name):
            self.out("state", "put", "password", SECRET, "--swarm", name)
            self.out("swarm", "rm", name, "--yes")

        def await_erasure():
            self.until(lambda: not self.on_disk() and self.pending() == 0, "the rewrite")

        start = time.monotonic()
        delete_swarm("a")
        await_erasure()
        for name in "bcd":
            delete_swarm(name)
        await_erasure()
        self.assertGreater(time.monotonic() - start, 10)  # the least spacing of such rewrites

    def test_a_purge_stays_pending_during_a_backup_and_across_a_crash(self):
        self.out("state", "put", "password", SECRET)
        noise = [base64.b64encode(random.Random(n).randbytes(100_000)).decode() for n in range(30)]
        self.out("state", "import", input="".join(
            json.dumps({"key": f"f{n}", "base64": text}) + "\n" for n, text in enumerate(noise)))
        with subprocess.Popen([program.PROGRAM, "snapshot", "save", "-", "--store", "coordinator"],
                              cwd=self.directory, env=program.environment(),
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as backup:
            try:
                backup.stdout.read(10)  # and no more, so that the backup stalls
                late = self.expect(6, "state", "rm", "password", "--purge", "--wait",
                                   "--timeout", program.BRIEF_TIMEOUT)
                self.assertIn("is purged, but", late.stderr)
                self.assertEqual(self.pending(), 1)
                self.crash()
            finally:
                backup.kill()
        self.until(lambda: self.pending() == 0, "the purge is done")
        self.assertFalse(self.on_disk())

    def test_a_purge_ends_after_restarts_without_writes(self):
        self.out("state", "put", "password", SECRET)
        self.crash()
        self.crash()
        self.purge()

    def test_a_stored_reply_loses_the_value(self):
        self.out("state", "put", "password", SECRET)
        self.expect(4, "state", "put", "password", "other", "--if-version", 0)
        self.purge()
        self.crash()
        self.coordinator.end()
        self.out("doctor", "--store", "coordinator")

    def test_proposals_lose_the_value(self):
        approved = self.propose("ada", electorate=["ada"])
        self.assertTrue(approved.ask(id=2, op="vote", proposal_id="ada", vote="for")["ok"])
        self.propose("bob", electorate=["ada", "bob"])
        self.assertEqual(self.out("state", "get", "password"), SECRET)
        self.purge()
        self.crash()
        for name, state in (("ada", "approved"), ("bob", "cancelled")):
            proposal = json.loads(self.out("state", "get", f"~proposal/{name}"))
            self.assertEqual(proposal["state"], state)
            self.assertEqual([write["value"] for write in proposal["writes"]], [None, name])
            self.out("proposal", "show", name)

    def test_a_key_that_only_a_proposal_has_is_found(self):
        self.propose("ada", electorate=["ada"])
        self.assertIn("cancelled", self.json("state", "rm", "password", "--purge")["text"])

    def test_a_deleted_proposal_loses_its_history(self):
        self.propose("ada", electorate=["ada"])
        self.out("clear", "--yes")
        self.assertIn(SECRET, self.out("state", "get", "~proposal/ada", "--at", 1))
        self.purge(code=3)
        self.crash()
        self.expect(3, "state", "get", "~proposal/ada", "--at", 1)


if __name__ == "__main__":
    program.main()
