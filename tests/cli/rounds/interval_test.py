"""Interval mode through the real program, and what it sends."""

import random
import signal

import program
from interval_case import NEVER, IntervalCase


def puts(count):
    return [{"op": "put", "id": n, "key": f"k{n}", "value": "text " * 40} for n in range(count)]


class Interval(IntervalCase):
    def test_the_fiftieth_write_and_the_end_of_input_flush_with_each_codec(self):
        for codec in ("zstd", "lz4", "gzip", "none"):
            with self.subTest(codec):
                self.serve("--memory")
                agent = self.idle_agent("ada", *NEVER, "--compression", codec, "--drain", "30s")
                writes = puts(51)
                agent.send(*writes[:49])
                self.assertEqual(agent.ask(op="status", id="status")["outbox"], 49)
                self.assertEqual(self.out("state", "ls"), "")
                self.assertTrue(agent.ask(**writes[49])["ok"])
                agent.send(writes[50])
                agent.close_input()
                self.assertEqual(agent.wait(), 0)
                self.assertEqual(len(self.out("state", "ls").split()), 51)

    def test_acknowledged_edits_are_in_the_replica_at_the_next_offline_start(self):
        coordinator = self.serve("--memory")
        options = (*NEVER, "--data", self.directory / "ada", "--drain", "30s")
        agent = self.idle_agent("ada", *options)
        agent.send({"op": "node_create", "tree": "t", "node": "a", "content": "kept"})
        agent.close_input()
        self.assertEqual(agent.wait(), 0)
        coordinator.signal(signal.SIGSTOP)
        node = self.agent("ada", *options).ask(op="node_get", id=1, tree="t", node="a")
        self.assertEqual(node.get("content"), "kept", node)

    def test_timers_flush_a_write_and_pull_with_nothing_to_send(self):
        self.serve("--memory")
        reader = self.idle_agent("bob", "--sync-every", "100ms")
        reader.ask(op="watch", id="watch")
        writer = self.idle_agent("ada", "--sync-every", "1h", "--flush-after", "50ms")
        self.assertTrue(writer.ask(**puts(1)[0])["ok"])
        self.assertEqual(reader.wait_for("change")["source"], "delta")

    def test_a_failed_sync_is_reported_and_retried(self):
        coordinator = self.serve("--memory")
        agent = self.idle_agent("ada", "--sync-every", "100ms")
        coordinator.signal(signal.SIGSTOP)
        agent.send(*puts(1))
        agent.wait_for("recovery", stage="retry", failures=1, retry_ms=200)
        coordinator.signal(signal.SIGCONT)
        agent.wait_for("recovery", stage="recovered")
        agent.wait_for("settled", again=True, ok=True)

    def test_the_warning_about_writes_that_a_restore_lost_is_printed_once(self):
        coordinator = self.serve()
        agent = self.idle_agent("ada", "--sync-every", "100ms")
        self.out("snapshot", "save", "saved", "--store", "coordinator", coordinator=False)
        self.assertTrue(agent.ask(**puts(1)[0])["ok"])
        coordinator.end()
        self.out("snapshot", "restore", "saved", "--store", "restored", coordinator=False)
        self.serve("--data", "restored", listen=self.endpoint)
        text = agent.wait_for("writes_lost")["text"]
        agent.wait_for("recovery", again=True, stage="manual", text=text)
        agent.close_input()
        agent.wait()
        self.assertEqual(agent.messages.count(text), 1)

    def test_a_replica_behind_the_floor_is_reconciled_and_keeps_its_edits(self):
        self.serve("--memory")
        text = random.Random(1).randbytes(2000).hex()
        self.out("tree", "create", "t", "gone", "--content", text)
        agent = self.idle_agent("ada", *NEVER)
        agent.send({"op": "node_create", "tree": "t", "node": "new", "content": "kept"},
                   {"op": "node_update", "tree": "t", "node": "gone", "content": text + "!"})
        self.out("compact", "--floor", self.out("tree", "rm", "t", "gone", "--hard").strip())
        agent.send({"op": "delta"})
        agent.wait_for("recovery", stage="reconcile")
        agent.wait_for("recovery", stage="manual")
        self.assertEqual(self.out("tree", "get", "t", "new"), "kept")
        # The edit was first sent as a difference from a version that no longer exists.
        self.out("conflict", "resolve", "C1", "--take", "B")
        self.assertEqual(self.out("tree", "get", "t", "gone"), text + "!")

    def test_a_partial_replica_exchanges_its_keys_only_in_syncs(self):
        coordinator = self.serve("--memory")
        options = (*NEVER, "--subscribe", "plan/*", "--data", self.directory / "ada")
        agent = self.idle_agent("ada", *options, "--drain", "30s")
        agent.send({"op": "put", "key": "plan/mine", "value": 1})
        for key in "plan/theirs", "other":
            self.out("state", "put", key, "2")
        status = agent.ask(op="status", id="before")
        self.assertEqual((status["keys"], status["outbox"]), (0, 1))
        agent.ask(op="delta", id="now")
        status = agent.ask(op="status", id="after")
        self.assertEqual((status["keys"], status["outbox"]), (2, 0))
        agent.close_input()
        self.assertEqual(agent.wait(), 0)
        coordinator.signal(signal.SIGSTOP)
        listed = self.agent("ada", *options).ask(op="list", id=1)["records"]
        self.assertEqual([one["key"] for one in listed], ["plan/mine", "plan/theirs"])

    def test_a_handover_wakes_a_partial_replica(self):
        self.serve("--memory")
        ada = self.idle_agent("ada", *NEVER, "--subscribe", "plan/*")
        bob = self.attached_agent("bob")
        bob.ask(op="claim", id=1, pattern="plan/*")
        bob.ask(op="put", id=2, key="plan/a", value="draft")
        bob.ask(op="claim_handover", id=3, pattern="plan/*", to="ada")
        ada.wait_for("claim_gained")
        self.assertEqual(ada.ask(op="get", id=4, key="plan/a")["value"], "draft")

    def test_invalid_options_are_refused(self):
        self.serve("--memory")
        run = ("agent", "run", "--id", "ada")
        self.assertIn("sync interval", self.expect(2, *run, "--sync-every", "1ms").stderr)
        for pacing in ("--max-hz", "2"), ("--batch", "1s"), ("--total-bandwidth", "1KiB"):
            refused = self.expect(1, *run, "--interval", "--subscribe", "a", *pacing)
            self.assertIn("in interval mode", refused.stderr)


if __name__ == "__main__":
    program.main()
