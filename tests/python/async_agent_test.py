"""The asyncio agent against a real coordinator."""

import asyncio
import signal
import unittest

import waggle
from program import PATIENCE, Case, main


class AsyncAgentTest(Case, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().slow_callback_duration = PATIENCE
        self.server = self.serve()
        self.ada = await self.join("ada")

    async def join(self, name, **options):
        agent = waggle.AsyncAgent(name, self.endpoint, timeout=PATIENCE, **options)
        return await self.enterAsyncContext(agent)

    async def test_concurrent_writes_all_apply(self):
        bob = await self.join("bob")
        await asyncio.gather(*(self.ada.counter("n").increment() for _ in range(100)))
        async with self.ada.pipeline(atomic=True) as batch:
            batch.incr("n")
        while await bob.counter("n").value() != 101:
            pass
        with self.assertRaises(waggle.Rejected):
            await bob.put("n", "text")

    async def test_nowait_results_can_be_awaited(self):
        replies = await asyncio.gather(*(self.ada.nowait.incr("n") for _ in range(3)))
        self.assertEqual([reply.code for reply in replies], ["committed"] * 3)
        with self.assertRaises(waggle.Rejected):
            await self.ada.nowait.put("n", "text")
        self.server.signal(signal.SIGSTOP)
        write = self.ada.nowait.put("late", 1)
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(write, 0.05)
        self.server.signal(signal.SIGCONT)
        self.assertEqual((await write).code, "committed")

    async def test_any_instance_takes_the_next_free_name(self):
        second = await self.join("ada", any_instance=True)
        await second.put("k", 1)
        self.assertEqual((await second.get_record("k")).writer, "ada~2")

    async def test_changes_survive_a_reconnect(self):
        changes = self.ada.changes("plan/*", timeout=PATIENCE)
        await self.ada.put("plan/a", 1)
        self.assertEqual((await anext(changes)).key, "plan/a")
        endpoint = self.endpoint
        self.server.end()
        elsewhere = self.serve()
        self.out("state", "put", "plan/missed", "2")
        self.out("state", "put", "other", "2")
        elsewhere.end()
        self.serve(listen=endpoint)
        await self.ada.put("plan/b", 3)
        self.assertEqual([(await anext(changes)).key for _ in range(2)], ["plan/missed", "plan/b"])
        await self.ada.close()
        self.assertEqual([change async for change in changes], [])

    async def test_changes_dropped_while_the_loop_is_blocked_are_fetched(self):
        await self.ada.put("plan", 1)
        changes = self.ada.changes("plan", since=0, timeout=PATIENCE)
        lags = self.ada.events("lagged", timeout=PATIENCE)
        self.assertEqual((await anext(changes)).value, 1)
        with waggle.Agent("bob", self.endpoint, timeout=PATIENCE) as bob:
            for number in range(70):
                bob.put(f"big/{number}", "x" * 1_000_000)
            head = f"@{bob.put('plan', 2).revision}"
            self.until(lambda: all(one["cursor"].endswith(head) for one in bob.agent_list().agents),
                       "ada's replica, which runs without the loop")
        await anext(lags)
        self.assertEqual((await anext(changes)).value, 2)
        self.assertEqual(await self.ada.get("plan"), 2)

    async def test_a_cancelled_wait_leaves_no_claim_behind(self):
        bob = await self.join("bob")
        async with self.ada.hold("k"):
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(bob.claim("k", wait=PATIENCE), 0.2)
        self.assertTrue((await self.ada.claim("k", wait=PATIENCE)).ok)

    async def test_a_retry_after_a_cancelled_wait_keeps_its_claim(self):
        bob = await self.join("bob")
        async with self.ada.hold("k"):
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(bob.claim("k", wait=PATIENCE), 0.2)
            retry = asyncio.create_task(bob.claim("k", wait=PATIENCE))
        await bob.put("k", 1, token=(await retry).token)
        self.assertEqual([one["holder"] for one in (await bob.claim_list()).claims], ["bob"])

    async def test_cancelling_a_repeated_claim_keeps_the_first(self):
        async with self.ada.hold("k") as claim:
            repeated = asyncio.create_task(self.ada.claim("k"))
            await asyncio.sleep(0)
            repeated.cancel()
            for _ in range(5):
                self.assertTrue((await self.ada.incr("k", token=claim.token)).ok)

    async def test_a_handler_outlives_a_cancelled_subtask_and_can_close_the_agent(self):
        async def vote(proposal):
            if proposal.title == "first":
                raise asyncio.CancelledError
            await bob.close()
            closed.set()

        closed = asyncio.Event()
        bob = await self.join("bob", on_proposal=vote)
        with self.assertLogs("waggle", "ERROR"):
            await self.ada.propose("first")
            await self.ada.propose("second")
            await asyncio.wait_for(closed.wait(), PATIENCE)

    async def test_a_cancelled_worker_returns_its_task(self):
        async def work():
            async with self.ada.next_task():
                worker.cancel()
                await asyncio.sleep(PATIENCE)

        await self.ada.task_add("job", task_id="job", retries=1, backoff=0)
        worker = asyncio.create_task(work())
        with self.assertRaises(asyncio.CancelledError):
            await worker
        async with (await self.join("bob")).next_task(wait=PATIENCE) as task:
            self.assertEqual(task.id, "job")

    async def test_closing_ends_open_calls(self):
        waiting = asyncio.create_task(self.ada.task_claim(wait="1h"))
        await self.ada.status()
        await self.ada.close()
        with self.assertRaises(waggle.WaggleError):
            await waiting

    async def test_a_report_of_only_a_bad_value_for_another_key_is_empty(self) -> None:
        await self.join("bob", on_state_request=lambda _: {"other": float("nan")})
        self.assertEqual((await self.ada.sync("k")).outcome, "unchanged")

    async def test_closing_warns_once_of_the_unsettled_offers(self) -> None:
        for key in "aabcdeff":
            await self.ada.offer(key, 1)
        await self.ada.withdraw("b")
        await self.ada.sync("a")
        with self.assertLogs("waggle", "WARNING") as logged, self.assertRaises(waggle.WorkLost):
            await self.ada.close()
        self.assertEqual([record.getMessage() for record in logged.records],
                         ["ada closed with 4 unsettled offers: 'c', 'd', 'e', ..."])

    async def test_handlers_can_await_the_agent(self):
        async def report(request):
            return {key: await bob.get("absent", 5) for key in request.keys}

        async def vote(proposal):
            return await bob.get("absent", False)

        bob = await self.join("bob", on_state_request=report, on_proposal=vote)
        await self.ada.sync("k")
        self.assertEqual(await self.ada.get_all(), {"k": 5})
        proposal = await self.ada.propose("go")
        self.assertEqual((await self.ada.decision(proposal.proposal_id)).state, "rejected")


if __name__ == "__main__":
    main()
