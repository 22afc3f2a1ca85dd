"""Call order and received versions through the Python package."""

import asyncio
import concurrent.futures

import waggle
from program import PATIENCE, Case, main


class CallOrder(Case):
    def setUp(self):
        super().setUp()
        self.serve()
        self.ada = self.join("ada")

    def join(self, name, **options):
        return self.enterContext(waggle.Agent(name, self.endpoint, timeout=PATIENCE, **options))

    def test_a_cached_read_does_not_overtake_a_round_or_a_direct_call(self):
        first = self.ada.put("k", 1)["revision"]
        self.ada.put("k", 2)
        self.assertEqual(self.ada.get("k"), 2)
        self.ada.nowait.restore("k", at=first)
        self.assertEqual(self.ada.get("k"), 1)
        self.ada.offer("k", 3)
        self.ada.nowait.sync(["k"])
        self.assertEqual(self.ada.get("k"), 3)

    def test_a_cancelled_round_no_longer_holds_up_writes(self):
        async def run():
            async with waggle.AsyncAgent("bob", self.endpoint, timeout=PATIENCE) as bob:
                waiting = asyncio.ensure_future(bob.sync(["k"], min_offers=3, timeout="9m"))
                await asyncio.sleep(0)
                await bob.put("other", 1)
                waiting.cancel()
                await bob.put("k", 1)

        asyncio.run(run())
        self.assertEqual(self.ada.get_record("k", at_least=2)["value"], 1)

    def test_a_cached_read_after_a_refused_edit_counts_as_received(self):
        self.ada.append("text", text="hello world")
        self.assertEqual(self.ada.get("text"), "hello world")
        with self.assertRaises(waggle.Conflict):
            self.ada.insert("text", 0, text="Oh, ", if_version=999)
        self.assertEqual(self.ada.get("text"), "hello world")
        self.ada.erase("text", 0, count=6)
        self.assertEqual(self.ada.get("text"), "world")

    def test_a_pipeline_logs_the_refusals_that_it_does_not_raise(self):
        with self.assertLogs("waggle") as logs, self.assertRaises(waggle.Conflict):
            with self.ada.pipeline() as batch:
                batch.put("first", 1, if_version=999)
                batch.put("second", 1, if_version=999)
        self.assertEqual(["'second'" in line for line in logs.output], [True])

    def test_many_writes_behind_a_waiting_round_leave_room_for_its_offer(self):
        report = self.ada.nowait.sync(["n/*"], min_offers=1, timeout=PATIENCE - 5)
        writes = [self.ada.nowait.incr("n/count") for _ in range(10_000)]
        self.ada.offer("n/offered", 1)
        self.assertEqual(report.result(PATIENCE)["outcome"], "resolved")
        writes[-1].result(PATIENCE)
        self.assertEqual(self.ada.get("n/count"), 10_000)

    def test_a_handler_reads_and_writes_during_its_agents_own_round(self):
        def report(request):
            bob.incr("asked")
            return {"k": bob.get("k", 0) + 1}

        bob = self.join("bob", on_state_request=report)
        self.assertEqual(bob.sync(all=True, timeout=PATIENCE - 5)["missing"], [])
        self.assertEqual(bob.get("k"), 1)

    def test_a_handler_can_leave_its_calls_to_another_thread(self):
        def report(request):
            return {"k": pool.submit(bob.get, "k", 0).result() + 1}

        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        bob = self.join("bob", on_state_request=report)
        self.assertEqual(bob.sync(["k"], timeout=PATIENCE - 5)["missing"], [])

    def test_a_key_that_is_absent_from_all_changes_counts_as_received(self):
        self.ada.put("other", 1)
        self.ada.delta_sync(since=0)
        self.out("state", "put", "k", "theirs")
        self.ada.delta()
        self.assertRaises(waggle.Conflict, self.ada.put, "k", "mine", if_unchanged=True)

    def test_a_cancelled_read_does_not_count_as_received(self):
        async def scenario():
            async with waggle.AsyncAgent("bob", self.endpoint, timeout=PATIENCE) as bob:
                revision = (await bob.put("k", 1))["revision"]
                read = asyncio.ensure_future(bob.get_record("k", at_least=revision + 1))
                await bob.status()
                read.cancel()
                await asyncio.gather(read, return_exceptions=True)
                self.ada.put("k", 2)
                await bob.delta()
                await bob.status()
                with self.assertRaises(waggle.Conflict):
                    await bob.put("k", 3, if_unchanged=True)

        asyncio.run(scenario())


if __name__ == "__main__":
    main()
