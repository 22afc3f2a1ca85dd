"""work() as a pool, and the blocks of next_task(). tests/lifecycle has what all workers share."""

import asyncio
import contextvars
import multiprocessing
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import program
import waggle
from program import PATIENCE

INTERRUPTED_BLOCK = """
import asyncio, signal, sys, waggle
signal.signal(signal.SIGINT, signal.default_int_handler)
async def main():
    async with waggle.AsyncAgent("eve", sys.argv[1], timeout=40) as eve, eve.next_task():
        print("working", file=sys.stderr)
        await asyncio.sleep(600)
asyncio.run(main())
"""
STUBBORN_WORK = """
import sys, time, waggle
def work(task):
    print("working", file=sys.stderr)
    time.sleep(600)
waggle.Agent("eve", sys.argv[1], timeout=40).work(work)
"""
CRASHING_WORK = """
import os, sys, waggle
def work(task):
    if task.id == sys.argv[2]:
        os._exit(9)
waggle.Agent(sys.argv[2], sys.argv[1], timeout=40).work(work, ttl=600)
"""
EXITING_SUBTASK = """
import asyncio, sys, waggle
async def parse():
    sys.exit(2)
async def main():
    async with waggle.AsyncAgent("eve", sys.argv[1], timeout=40) as eve:
        await eve.work(lambda task: asyncio.gather(parse()))
asyncio.run(main())
"""


class Work(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve()
        self.ada = self.enterContext(waggle.Agent("ada", self.endpoint, timeout=PATIENCE))
        self.background = self.enterContext(ThreadPoolExecutor())
        self.addCleanup(self.ada.close)

    def add(self, *ids: str) -> None:
        for task_id in ids:
            self.ada.task_add(task_id, task_id=task_id, retries=0)

    def state(self, task_id: str) -> tuple[str, int]:
        task = self.json("task", "show", task_id)
        return task["stage"], task.get("attempts", 0)

    def add_short(self, count: int) -> list[str]:
        ids = [f"t{number:03}" for number in range(count)]
        with self.ada.pipeline() as batch:
            for task_id in ids:
                batch.task_add("short", task_id=task_id)
        return ids

    def test_a_pool_asks_for_all_its_free_slots_at_once_within_its_count(self) -> None:
        self.add_short(12)
        together = threading.Barrier(6, timeout=PATIENCE)
        unanswered, ask = [], waggle._pool.Pool._ask

        def counting(pool, *arguments, **options):
            ask(pool, *arguments, **options)
            unanswered.append(len(pool._claims))

        with mock.patch.object(waggle._pool.Pool, "_ask", counting):
            outcomes = self.ada.work(lambda task: together.wait(), workers=8, count=6)
        self.assertEqual((outcomes, max(unanswered)), ({"done": 6}, 5))
        self.assertEqual(len(self.json("task", "ls", "--stage", "ready")["tasks"]), 6)

    def test_an_idle_pool_sleeps_until_its_stop_event_wakes_it(self) -> None:
        stop, pauses, pause = threading.Event(), [], waggle._pool.Pool.pause

        def recording(pool):
            pauses.append(pause(pool))
            return pauses[-1]

        with (mock.patch.object(waggle._pool.Pool, "pause", recording),
              mock.patch("waggle._pool._IDLE_STEP_SECONDS", 10 * program.HANG_LIMIT)):
            working = self.background.submit(self.ada.work, print, wait=3600, stop=stop)
            self.until(lambda: pauses and pauses[-1] > 1, "the pool sleeps")
            stop.set()
            self.assertEqual(working.result(PATIENCE), {})

    def test_short_tasks_run_once_and_in_order_and_count_leaves_the_rest(self) -> None:
        ids, ran = self.add_short(120), []
        self.assertEqual(self.ada.work(lambda task: ran.append(task.id), count=97, batch=10),
                         {"done": 97})
        self.assertEqual(self.ada.claim_list()["claims"], [])
        self.assertEqual(self.ada.work(lambda task: ran.append(task.id)), {"done": 23})
        self.assertEqual(ran, ids)
        self.assertRaises(waggle.Rejected, self.ada.work, print, batch=0)

    def test_a_task_is_not_done_if_its_follow_up_was_refused_unnoticed(self) -> None:
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        bob = self.enterContext(waggle.Agent("bob", self.endpoint, timeout=PATIENCE))
        for name in "fills", "ignores", "handles":
            bob.task_add(name, task_id=name, retries=0)

        def work(task: waggle.Task) -> None:
            added = bob.nowait.task_add("later", task_id=f"after-{task.id}", needs=["nobody"])
            if task.id == "fills":
                for key in "ab":
                    bob.nowait.put(key, "x" * 900_000)
            elif task.id == "handles":
                self.assertEqual(added.exception(PATIENCE).reason, "state_full")

        self.assertEqual(bob.work(work, count=3), {"done": 2, "failed": 1})
        self.assertEqual(self.state("ignores"), ("dead", 1))

    def test_assigning_a_checkpoint_raises_and_names_the_call_that_stores_one(self) -> None:
        def work(task: waggle.Task) -> object:
            if task.attempt == 1:
                self.ada.claim_renew(task.pattern, checkpoint={"step": 3})
                task.checkpoint = {"step": 4}
            return task.checkpoint

        self.ada.task_add("research", task_id="t", backoff=0)
        with self.assertLogs("waggle", "WARNING"):
            self.assertEqual(self.ada.work(work), {"failed": 1, "done": 1})
        task = self.ada.task_show("t")
        self.assertIn("claim_renew", task.failures[0]["why"])
        self.assertEqual(task.result, {"step": 3})

    def test_tasks_are_filtered_by_a_capability(self) -> None:
        for name in "human", "llm":
            self.ada.task_add(name, task_id=name, needs=name)
        self.assertEqual([task["id"] for task in self.ada.task_list(needs="llm").tasks], ["llm"])
        self.assertEqual(self.ada.task_retry_all(needs="llm").retried, [])
        self.assertEqual(self.ada.task_cancel_all(needs="llm").cancelled, ["llm"])

    def test_a_long_task_keeps_no_short_ones_from_other_workers(self) -> None:
        self.add_short(60)
        bob = self.enterContext(waggle.Agent("bob", self.endpoint, timeout=PATIENCE))
        attempts = []

        def work(task: waggle.Task) -> None:
            if task.id == "t029":
                bob.work(lambda task: attempts.append(task.attempt), count=30, wait=PATIENCE)

        self.assertEqual(self.ada.work(work, batch=10), {"done": 30})
        self.assertEqual(attempts, [1] * 30)

    def test_a_crash_loses_no_report_of_a_finished_task(self) -> None:
        ids = self.add_short(60)
        crashes = ["t018", "t037", "t055"]
        for task_id in crashes:
            command = [sys.executable, "-c", CRASHING_WORK, self.endpoint, task_id]
            self.assertEqual(subprocess.run(command, timeout=PATIENCE).returncode, 9)
            self.out("task", "cancel", task_id)
            self.assertEqual([task["id"] for task in self.ada.task_list().tasks],
                             ids[ids.index(task_id) + 1:])

    def test_short_tasks_are_sent_together_and_keep_their_own_results(self) -> None:
        def work(task: waggle.Task) -> object:
            reused[:] = [task.id]
            return {"t050": float("nan"), "t060": object()}.get(task.id, reused)

        ids, reused, session = self.add_short(100), [], self.ada._session
        submit = self.enterContext(mock.patch.object(session, "submit", wraps=session.submit))
        with self.assertLogs("waggle", "WARNING"):
            self.assertEqual(self.ada.work(work, batch=10), {"done": 98, "failed": 2})
        shared = {call.args[0][0]["op"] for call in submit.call_args_list if len(call.args[0]) > 1}
        self.assertEqual(shared, {"task_claim", "task_done"})
        for task_id in set(ids) - {"t050", "t060"}:
            self.assertEqual(self.ada.task_show(task_id).result, [task_id])
        self.assertEqual([self.state("t050"), self.state("t060")], [("dead", 1)] * 2)

    def test_a_task_sees_the_writes_of_the_one_before(self) -> None:
        def count(task: waggle.Task, value: int) -> None:
            if int(task.id[1:]) % 20 >= 12:  # the others let a batch begin
                task.writes["n"] = value + 1

        async def main() -> None:
            async def work(task: waggle.Task) -> None:
                count(task, await bob.get("n"))

            async with waggle.AsyncAgent("bob", self.endpoint, timeout=PATIENCE) as bob:
                await bob.work(work, batch=10)
                self.assertEqual(await bob.get("n"), 48)

        self.add_short(120)
        self.ada.work(lambda task: count(task, self.ada.get("n", 0)), count=60, batch=10)
        self.assertEqual(self.ada.get("n"), 24)
        asyncio.run(main())

    def test_a_blocked_event_loop_keeps_neither_reports_nor_short_tasks(self) -> None:
        def work(task: waggle.Task) -> None:
            if task.id == "t034":
                self.ada.task_wait("t033", wait=PATIENCE)
                self.ada.work(lambda task: None, count=25, wait=PATIENCE)

        async def main() -> None:
            async with waggle.AsyncAgent("bob", self.endpoint, timeout=PATIENCE) as bob:
                self.assertEqual(await bob.work(work, batch=10), {"done": 35})

        self.add_short(60)
        asyncio.run(main())

    def test_a_drain_reports_the_finished_short_tasks_and_returns_the_others(self) -> None:
        def work(task: waggle.Task) -> None:
            ran.append((task.id, task.attempt))
            if task.id == "t034":
                stop.set()

        ids, ran, stop = self.add_short(60), [], threading.Event()
        self.assertEqual(self.ada.work(work, stop=stop, grace=PATIENCE, batch=10), {"done": 35})
        self.until(lambda: not self.ada.claim_list()["claims"], "the releases")
        self.assertEqual(self.ada.work(work), {"done": 25})
        self.assertEqual(ran, [(task_id, 1) for task_id in ids])

    def test_short_tasks_are_returned_after_an_overload(self) -> None:
        def submit(calls: list[dict], *arguments: object, **options: object) -> int:
            if calls[0]["op"] == "claim_release":
                raise waggle.Overloaded("too many calls are open")
            return plain(calls, *arguments, **options)

        self.add_short(60)
        plain, stop = self.ada._session.submit, threading.Event()
        with mock.patch.object(self.ada._session, "submit", submit):
            self.ada.work(lambda task: task.id == "t034" and stop.set(), stop=stop, grace=PATIENCE,
                          batch=10)
        self.until(lambda: not self.ada.claim_list()["claims"], "the releases")

    def test_a_task_inherits_no_context_or_claim_from_the_one_before(self) -> None:
        self.add_short(20)
        previous = contextvars.ContextVar("previous", default=None)

        def work(task: waggle.Task) -> None:
            self.assertIsNone(previous.get())
            previous.set(task.id)
            if task.id == "t000":
                self.ada.claim("k", ttl=600)
            else:
                self.assertRaises(waggle.Conflict, self.ada.claim, "k")

        self.assertEqual(self.ada.work(work, batch=10), {"done": 20})

    def test_workers_run_at_once_and_wait_for_what_they_make_ready(self) -> None:
        self.add("a", "b", "c")
        self.ada.task_add("sum", task_id="sum", after=["a", "b", "c"])
        together = threading.Barrier(3, timeout=PATIENCE)
        outcomes = self.ada.work(lambda task: sum(task.results.values()) or together.wait() + 1,
                                 workers=3)
        self.assertEqual(outcomes, {"done": 4})
        self.assertEqual(self.ada.task_show("sum").result, 6)

    def test_the_next_task_is_requested_before_a_report_is_answered(self) -> None:
        def work(task: waggle.Task) -> None:
            started.append(task.id)
            if task.id == "first":
                self.server.signal(signal.SIGSTOP)

        def sent() -> list[str]:
            return [call.args[0][0]["op"] for call in submit.call_args_list]

        started: list[str] = []
        self.add("first", "minor")
        self.ada.task_add("urgent", task_id="urgent", after=["first"], priority=9)
        session = self.ada._session
        submit = self.enterContext(mock.patch.object(session, "submit", wraps=session.submit))
        outcomes = self.background.submit(self.ada.work, work)
        try:
            self.until(lambda: sent() == ["task_claim", "task_done", "task_claim"], "the request")
        finally:
            self.server.signal(signal.SIGCONT)
        self.assertEqual(outcomes.result(PATIENCE), {"done": 3})
        self.assertEqual(started, ["first", "urgent", "minor"])

    def test_a_refused_result_fails_its_task_but_not_the_next(self) -> None:
        self.add("a", "b")
        self.out("claim", "take", "a", "--ttl", "10m")
        with self.assertLogs("waggle", "WARNING"):
            outcomes = self.ada.work(lambda task: task.writes.update({task.id: 1}))
        self.assertEqual(outcomes, {"failed": 1, "done": 1})
        self.assertEqual([self.state("a"), self.state("b")], [("dead", 1), ("done", 0)])

    def test_asyncio_workers_keep_to_their_number_and_the_count(self) -> None:
        async def run() -> None:
            together, running = asyncio.Barrier(2), set()

            async def work(task: waggle.Task) -> None:
                running.add(task.id)
                await together.wait()
                self.assertLessEqual(len(running), 2)
                running.remove(task.id)

            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                self.assertEqual(await eve.work(work, workers=2, count=4), {"done": 4})

        self.add(*"abcde")
        asyncio.run(run())
        self.assertEqual(self.state("e"), ("ready", 0))

    def test_a_failure_is_logged_and_the_next_task_runs(self) -> None:
        self.add("0", "1")
        with self.assertLogs("waggle") as logs:
            self.assertEqual(self.ada.work(lambda task: 1 / int(task.id)), {"done": 1, "failed": 1})
        self.assertIn("ZeroDivisionError", "".join(logs.output))

    def test_a_failure_counts_although_its_delay_is_invalid(self) -> None:
        def work(task: waggle.Task) -> None:
            task.retry_after = task.body
            raise RuntimeError("broken")

        for delay in (-1, 1e12, "soon"):
            self.ada.task_add("fail", body=delay, retries=0)
        with self.assertLogs("waggle"):
            self.assertEqual(self.ada.work(work, count=3), {"failed": 3})

    def test_every_exception_counts_and_is_stored_with_its_traceback(self) -> None:
        def work(task: waggle.Task) -> None:
            raise kinds[task.id]

        kinds = {kind.__name__: kind for kind in (KeyboardInterrupt, GeneratorExit, BaseException)}
        self.add(*kinds)
        with self.assertLogs("waggle"):
            self.assertEqual(self.ada.work(work), {"failed": 3})
        self.assertIn("raise kinds", self.ada.task_show("BaseException").failures[0]["output"])

    def test_a_block_that_exits_counts_unless_a_signal_caused_it(self) -> None:
        self.add("a")
        handler = signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        self.addCleanup(signal.signal, signal.SIGTERM, handler)
        with self.assertRaises(SystemExit), self.ada.next_task():
            signal.raise_signal(signal.SIGTERM)
        with self.assertRaises(SystemExit), self.ada.next_task(wait=PATIENCE):
            sys.exit(2)
        self.assertEqual(self.ada.task_wait("a", wait=PATIENCE).tasks[0]["why"], "SystemExit(2)")

    def test_an_exit_that_ends_the_event_loop_counts(self) -> None:
        self.add("a")
        worker = self.start("-c", EXITING_SUBTASK, self.endpoint, program=sys.executable)
        self.assertEqual(worker.wait(), 2)
        self.assertEqual(self.state("a"), ("dead", 1))

    def test_asyncio_work_that_cancels_itself_counts(self) -> None:
        async def work(task: waggle.Task) -> None:
            asyncio.current_task().cancel()
            await asyncio.sleep(PATIENCE)

        async def run() -> dict[str, int]:
            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                return await eve.work(work, count=2)

        self.add("a")
        with self.assertLogs("waggle"):
            self.assertEqual(asyncio.run(run()), {"failed": 1})

    def test_a_forked_child_can_be_terminated_at_once(self) -> None:
        def work(task: waggle.Task) -> None:
            for _ in range(10):
                child = multiprocessing.get_context("fork").Process(target=time.sleep, args=[20])
                child.start()
                child.terminate()
                child.join()
                self.assertEqual(child.exitcode, -signal.SIGTERM)

        self.add("a")
        self.assertEqual(self.ada.work(work), {"done": 1})

    def test_work_does_not_start_until_a_missing_result_has_been_fetched(self) -> None:
        def without_results(session: object, grant: waggle.Reply) -> waggle.Task:
            return waggle.Task(session, {**grant, "results": {}, "results_omitted": ["a"]})

        self.add("a")
        self.ada.work(lambda task: "x" * 2000)
        self.ada.task_add("b", task_id="b", after=["a"], backoff=0)
        errors = [waggle.Timeout("away"), waggle.Stale("gone"), mock.DEFAULT]
        with (mock.patch("waggle._pool.Task", without_results), self.assertLogs("waggle"),
              mock.patch.object(self.ada, "task_wait", wraps=self.ada.task_wait,
                                side_effect=errors)):
            outcomes = self.ada.work(lambda task: [task.results, task.results_omitted])
        self.assertEqual(outcomes, {"given back": 1, "failed": 1, "done": 1})
        self.assertEqual(self.ada.task_show("b").result, [{"a": "x" * 2000}, []])

    def test_too_many_abandoned_functions_end_the_pool(self) -> None:
        self.ada.task_add("hang", deadline="200ms")
        released = threading.Event()
        self.addCleanup(released.set)
        with (mock.patch.multiple("waggle._pool", _STOP_SECONDS=0, _ABANDONED_MAX=0),
              self.assertLogs("waggle"), self.assertRaisesRegex(waggle.WaggleError, "restart")):
            self.ada.work(lambda task: released.wait(PATIENCE))

    def test_a_refused_write_fails_only_the_attempt(self) -> None:
        self.ada.task_add("a", task_id="a", backoff="1h")
        self.out("claim", "take", "k", "--ttl", "10m")
        with self.assertLogs("waggle"):
            self.assertEqual(self.ada.work(lambda task: task.writes.update(k=1)), {"failed": 1})
        self.assertEqual(self.state("a"), ("later", 1))

    def test_an_asyncio_pool_gives_its_task_back_when_told_to_stop(self) -> None:
        async def run() -> dict[str, int]:
            stop = asyncio.Event()

            async def work(task: waggle.Task) -> None:
                stop.set()
                await asyncio.sleep(600)

            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                return await eve.work(work, wait=None, stop=stop)

        self.add("a")
        self.assertEqual(asyncio.run(run()), {"given back": 1})

    def test_an_idle_pool_outlasts_an_outage_and_ends_when_told(self) -> None:
        stop = threading.Event()
        outcomes = self.background.submit(self.ada.work, lambda task: 7, wait=None, stop=stop)
        self.server.end()
        self.serve(listen=self.endpoint)
        self.add("a")
        self.assertEqual(self.out("task", "wait", "a"), "7\n")
        stop.set()
        self.assertEqual(outcomes.result(PATIENCE), {"done": 1})
        self.add("b")
        self.out("task", "claim", "--wait", "30s")

    def test_closing_the_agent_ends_the_pool(self) -> None:
        self.add("a")
        outcomes = self.background.submit(self.ada.work, lambda task: 7, wait=None)
        self.out("task", "wait", "a")
        self.ada.close()
        self.assertEqual(outcomes.result(PATIENCE).total(), 1)

    def test_wrong_arguments_are_refused_before_a_task_is_taken(self) -> None:
        self.add("a")
        self.assertRaises(waggle.Rejected, self.ada.work, None)
        self.assertRaises(waggle.Rejected, self.ada.work, asyncio.sleep)
        for wrong in ({"workers": 0}, {"count": 1.5}, {"wait": -1}, {"ttl": 0}, {"grace": -1}):
            self.assertRaises(waggle.Rejected, self.ada.work, str, **wrong)
        self.assertEqual(self.state("a"), ("ready", 0))

    def test_cancelling_the_pool_returns_its_tasks(self) -> None:
        async def run() -> None:
            async def work(task: waggle.Task) -> None:
                pool.cancel()
                await asyncio.sleep(PATIENCE)

            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                pool = asyncio.create_task(eve.work(work, workers=2, wait=None))
                with self.assertRaises(asyncio.CancelledError):
                    await pool
                self.assertEqual(self.state("a"), ("ready", 0))

        self.add("a")
        handler = signal.getsignal(signal.SIGTERM)
        asyncio.run(run())
        self.assertIs(signal.getsignal(signal.SIGTERM), handler)

    def test_a_second_signal_returns_work_that_does_not_stop(self) -> None:
        self.add("a")
        worker = self.start("-c", STUBBORN_WORK, self.endpoint, program=sys.executable)
        for line in ("working", "waiting for the tasks a"):
            worker.wait_for_message(line)
            time.sleep(1.1)  # or the second would count as a copy of the first
            worker.signal(signal.SIGTERM)
        self.assertEqual(worker.wait(), 128 + signal.SIGTERM)
        self.assertEqual(self.state("a"), ("ready", 0))

    def test_ctrl_c_in_an_asyncio_block_does_not_count(self) -> None:
        self.add("a")
        worker = self.start("-c", INTERRUPTED_BLOCK, self.endpoint, program=sys.executable)
        worker.wait_for_message("working")
        worker.signal(signal.SIGINT)
        worker.wait()
        self.assertIn("KeyboardInterrupt", worker.messages)
        self.assertEqual(self.state("a"), ("ready", 0))

    def test_the_asyncio_block_of_a_cancelled_task_raises(self) -> None:
        async def run() -> None:
            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                with self.assertRaisesRegex(waggle.TaskStopped, "cancelled"):
                    async with eve.next_task():
                        self.ada.task_cancel("a")
                        await asyncio.sleep(PATIENCE)
                await eve.put("still", "usable")

        self.add("a")
        with self.assertLogs("waggle"):
            asyncio.run(run())

    def test_a_block_may_report_by_itself_without_waiting(self) -> None:
        self.add("a")
        with self.ada.next_task():
            self.ada.nowait.task_done("a", result=1)
        self.assertEqual(self.ada.task_show("a").result, 1)

    def test_a_block_raises_why_its_result_was_not_stored(self) -> None:
        self.ada.task_add("a", task_id="a")
        with self.assertRaisesRegex(waggle.Rejected, "encode"), self.ada.next_task() as task:
            task.result = object()
        self.assertEqual(self.state("a"), ("dead", 1))

    def test_a_block_waits_for_its_report_beyond_the_timeout(self) -> None:
        def serve_again() -> None:
            time.sleep(0.5)
            self.serve(listen=self.endpoint)

        self.add("a")
        with self.ada.next_task(ttl="10m") as task:
            task.result = 7
            self.ada.timeout = 0.1
            self.server.end()
            self.background.submit(serve_again)
        self.assertEqual(self.out("task", "wait", "a"), "7\n")

    def test_cancelled_waits_leave_the_queue(self) -> None:
        async def run() -> None:
            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                waiting = asyncio.create_task(eve.claim("k", wait="1h"))
                await asyncio.to_thread(self.until, lambda: waiters() == 1, "it waits")
                waiting.cancel()
                await asyncio.to_thread(self.until, lambda: waiters() == 0, "it has left")

        def waiters() -> int:
            return len(self.ada.claim_list().get("waiters", ()))

        self.ada.claim("k")
        asyncio.run(run())


class RateLimited(program.Case):
    def test_the_polls_of_a_partial_replica_leave_room_for_its_work(self) -> None:
        self.serve(config="[limits]\nmessages_per_second = 15\n")
        with waggle.Agent("ada", self.endpoint, subscribe=["plan"], timeout=PATIENCE) as ada:
            for _ in range(20):
                ada.task_add("job")
            self.assertEqual(ada.work(lambda task: None, count=5), {"done": 5})


if __name__ == "__main__":
    program.main()
