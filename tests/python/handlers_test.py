"""Handler calls that hang, in the blocking and the asyncio agent."""

import asyncio
import contextlib
import threading
from unittest import mock

import waggle
from program import PATIENCE, Case, main


class HandlersTest(Case):
    def setUp(self):
        super().setUp()
        self.serve()
        self.release = threading.Event()
        self.addCleanup(self.release.set)
        self.hung = []
        self.bob = self.join("bob")

    def join(self, name, **options):
        return self.enterContext(waggle.Agent(name, self.endpoint, timeout=PATIENCE, **options))

    def hang_a_round(self):
        def asked():
            with contextlib.suppress(waggle.RoundFailed):
                self.bob.sync("hang", timeout=0.3)
            return len(self.hung) > before

        before = len(self.hung)
        self.until(asked, "a call")

    def check_later_calls(self):
        self.hang_a_round()
        self.bob.nowait.sync("hang", timeout=600)  # its call hangs while its round is open
        self.bob.propose("hang", electorate=["ada"])
        self.until(lambda: len(self.hung) >= 3, "the calls")
        other = self.join("eve")
        self.assertEqual(other.sync("k", timeout=PATIENCE).outcome, "resolved")
        self.assertEqual(other.get("k"), 7)
        proposal = other.propose("go", electorate=["ada"]).proposal_id
        self.assertEqual(other.decision(proposal, timeout=PATIENCE).state, "approved")

    def answer(self, name, result):
        if name == "hang":
            self.hung.append(name)
            self.release.wait()
        return result

    async def answer_async(self, name, result):
        if name == "hang":
            self.hung.append(name)
            await asyncio.Event().wait()
        return result

    def handlers(self, answer):
        return dict(on_state_request=lambda request: answer(request.keys[0], {"k": 7}),
                    on_proposal=lambda proposal: answer(proposal.title, True))

    def beside_async_agent(self, check):
        async def run():
            async with waggle.AsyncAgent("ada", self.endpoint, timeout=PATIENCE,
                                         **self.handlers(self.answer_async)):
                await asyncio.to_thread(check)

        asyncio.run(run())

    def test_blocking_calls_that_hang_spare_later_ones_and_the_close(self):
        with self.join("ada", **self.handlers(self.answer)):
            self.check_later_calls()

    def test_async_calls_that_hang_spare_later_ones_and_the_close(self):
        self.beside_async_agent(self.check_later_calls)

    @mock.patch("waggle._handlers.RUNNING_MAX", 2)
    def test_hung_threads_are_bounded_and_free_their_places_when_they_return(self):
        self.join("ada", **self.handlers(self.answer))
        self.hang_a_round()
        self.hang_a_round()
        self.assertRaises(waggle.RoundFailed, self.bob.sync, "hang", timeout=1.5)
        self.assertEqual(len(self.hung), 2)
        self.release.set()
        self.assertEqual(self.bob.sync("k", timeout=PATIENCE).outcome, "resolved")

    @mock.patch("waggle._handler_tasks.RUNNING_MAX", 2)
    def test_hung_tasks_are_cancelled_when_their_places_are_needed(self):
        def check():
            for _ in range(4):
                self.hang_a_round()
            self.assertEqual(self.bob.sync("k", timeout=PATIENCE).outcome, "resolved")

        self.beside_async_agent(check)


if __name__ == "__main__":
    main()
