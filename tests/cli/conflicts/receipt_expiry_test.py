"""The receipts of a deleted key are kept as long as its tombstone or its history, and no longer."""

import itertools

import program

IDS = itertools.count(1)
SHORT = '[limits]\ntombstone_age = "1s"\nlog_age = "1s"\n'


class ReceiptExpiry(program.Case):
    def decide(self, *keys, value="result"):
        agent = self.attached_agent(f"ada{next(IDS)}")
        for key in keys:
            agent.send({"op": "offer", "key": key, "value": value})
        report = agent.ask(id=next(IDS), op="sync", keys=list(keys), min_offers=1)
        self.assertEqual(report["outcome"], "resolved", report)
        agent.close_input()
        agent.wait()

    def rows(self):
        saved = self.json("snapshot", "save", f"copy{next(IDS)}", "--store", "coordinator")
        return {family["family"]: family["rows"] for family in saved["families"]}

    def receipts(self, key):
        return len(self.waggle("receipt", "show", key, "--json").stdout.splitlines())

    def test_only_the_receipts_of_live_keys_remain(self):
        self.serve(config=SHORT)
        self.attached_agent("idle")  # without a member, tombstones expire only once a minute
        self.decide("kept", *(f"job/{number}" for number in range(600)))
        self.decide("kept", value="later")
        self.out("state", "rm", "--prefix", "job/")
        self.until(lambda: self.rows()["receipts"] == 2, "the receipts expire")
        self.assertEqual((self.rows()["state"], self.rows().get("history", 0)), (1, 0))
        self.assertTrue(self.json("receipt", "verify", "kept")["ends_at_head"])

    def test_receipts_outlast_a_clear_until_the_history_expires(self):
        coordinator = self.serve()
        self.decide("gone", "written", "decided")
        self.out("clear", "--yes")
        self.out("state", "put", "written", "again")
        self.decide("decided", value="again")
        keys = ("gone", "written", "decided")
        self.assertEqual([self.receipts(key) for key in keys], [1, 1, 2])
        for value in "ab":
            self.out("state", "put", "other", value)
        coordinator.end()
        self.serve(config=SHORT)
        self.until(lambda: [self.receipts(key) for key in keys] == [0, 0, 1], "they expire")
        self.assertTrue(self.json("receipt", "verify", "decided")["ends_at_head"])

    def test_receipts_that_a_store_already_had_left_over_are_deleted(self):
        coordinator = self.serve()
        self.decide("gone")
        self.out("clear", "--yes")
        self.decide("kept")
        self.out("snapshot", "save", "backup", "--store", "coordinator")
        coordinator.end()
        self.out("snapshot", "restore", "backup", "--store", "restored")
        self.serve("--data", "restored")
        self.until(lambda: self.receipts("gone") == 0, "they are deleted")
        self.assertEqual(self.receipts("kept"), 1)

    def test_a_coordinator_without_history_drops_them_with_the_tombstone(self):
        self.serve("--memory")
        self.decide("gone", "kept")
        self.out("state", "rm", "gone")
        self.assertEqual(self.receipts("gone"), 1)
        self.out("compact")
        self.assertEqual((self.receipts("gone"), self.receipts("kept")), (0, 1))


if __name__ == "__main__":
    program.main()
