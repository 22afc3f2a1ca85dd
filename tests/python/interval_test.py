"""Interval mode in the Python package, with full and partial replicas."""

import asyncio
from datetime import timedelta

import waggle
from interval_case import IntervalCase
from program import PATIENCE, main

NEVER = waggle.Interval(flush_after="1h", sync_every=timedelta(hours=1))


class IntervalTest(IntervalCase):
    def setUp(self):
        super().setUp()
        self.serve("--memory")

    def join(self, name, interval=NEVER, **options):
        agent = self.enterContext(
            waggle.Agent(name, self.endpoint, timeout=PATIENCE, interval=interval, **options))
        for _ in ("download", "sync"):
            agent.delta()
        return agent

    def test_writes_and_changes_wait_for_a_sync(self):
        for name, subscribe in ("full", None), ("partial", ["partial/*"]):
            with self.subTest(name):
                agent = self.join(name, subscribe=subscribe)
                written = agent.nowait.put(f"{name}/mine", 1)
                self.out("state", "put", f"{name}/theirs", "x")
                self.assertEqual(agent.get_all(f"{name}/*"), {f"{name}/mine": 1})
                self.assertEqual((agent.status().outbox, written.done()), (1, False))
                agent.delta()
                self.assertTrue(written.result(PATIENCE).ok)
                self.assertEqual(agent.get(f"{name}/theirs"), "x")

    def test_a_write_that_the_caller_waits_for_and_closing_sync_at_once(self):
        ada = self.join("ada", subscribe=["n", "~tree/t/*"])
        ada.incr("n")
        with ada.pipeline() as batch:
            for _ in range(2_010):
                batch.incr("n")
        ada.node_create("t", node="a", content="text")
        ada.nowait.incr("n")
        ada.close()
        self.assertEqual(self.out("state", "get", "n").strip(), "2012")

    def test_an_async_agent_syncs_in_the_same_cases(self):
        async def write():
            async with waggle.AsyncAgent("ada", self.endpoint, timeout=PATIENCE,
                                         interval=NEVER) as ada:
                for _ in range(3):
                    await ada.incr("n")
                await ada.delta()
                ada.nowait.incr("n")

        asyncio.run(write())
        self.assertEqual(self.out("state", "get", "n").strip(), "4")

    def test_the_count_and_the_timer_start_syncs(self):
        bob = self.join("bob", waggle.Interval(sync_every=0.05), subscribe=["n"])
        ada = self.join("ada", waggle.Interval(2, "1h", "1h", "gzip"))
        for written in [ada.nowait.incr("n") for _ in range(2)]:
            self.assertTrue(written.result(PATIENCE).ok)
        self.until(lambda: bob.get("n") == 2, "the reader syncs")

    def test_waiting_writes_never_block_later_calls(self):
        ada = self.join("ada", waggle.Interval(100_000, "1h", "1h"))
        for _ in range(4_200):
            ada.nowait.incr("n")
        self.assertEqual(ada.get("n"), 4_200)

    def test_invalid_options_are_refused(self):
        for name, value in [("flush_count", 0), ("flush_count", 1.5), ("compression", "zip"),
                            ("flush_after", -1), ("sync_every", "soon"), ("sync_every", None)]:
            self.assertRaisesRegex(waggle.Rejected, name, waggle.Interval, **{name: value})
        self.assertRaisesRegex(waggle.Rejected, "sync interval", self.join, "ada",
                               waggle.Interval(sync_every=0.001))
        self.assertRaisesRegex(waggle.Rejected, "waggle.Interval", self.join, "ada", 30)
        ada = self.join("ada", True, subscribe=[])
        self.assertRaisesRegex(waggle.Rejected, "interval mode", ada.subscribe, "a", max_hz=1)


if __name__ == "__main__":
    main()
