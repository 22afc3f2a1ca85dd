"""Workers that a provider throttles."""

import itertools
import threading
import time
from types import SimpleNamespace

import program
import waggle


class Throttling(program.Case):
    def setUp(self):
        super().setUp()
        self.serve()
        self.worker = self.enterContext(waggle.Agent("worker", self.endpoint, timeout=40))

    def test_all_tasks_survive_an_outage_with_one_call_per_worker_and_wait(self):
        wait, workers = program.by_tier(0.5, 5), 4
        refused, outage = [], program.by_tier(3, 60)

        def ask(task):
            now = time.monotonic()
            if not refused or now < refused[0] + outage:
                refused.append(now)
                raise waggle.Throttled(str(wait))

        for _ in range(40):
            self.worker.task_add("ask", group="api")
        outcomes = self.worker.work(ask, workers=workers, wait=2 * wait)
        self.assertEqual(outcomes, {"done": 40, "throttled": len(refused)})
        refused.sort()
        for earlier, later in zip(refused, itertools.islice(refused, workers, None)):
            self.assertGreaterEqual(later - earlier, wait - 0.002)

    def fail_with(self, error, retry_after=None, **options):
        def work(task):
            task.retry_after = retry_after
            raise error

        task_id = self.worker.task_add("ask", **options)["task_id"]
        with self.assertLogs("waggle", "INFO") as logs:
            outcomes = self.worker.work(work, of=task_id, count=1)
        return outcomes, self.worker.task_show(task_id), "\n".join(logs.output)

    def test_a_header_is_kept_and_a_delay_that_is_not_understood_is_named(self):
        _, task, _ = self.fail_with(RuntimeError(), "120")
        self.assertEqual(task["retry_after_ms"], 120_000)
        for delay in "soon", object(), float("nan"):
            outcomes, task, logged = self.fail_with(waggle.Throttled(delay), backoff="1h")
            self.assertEqual((outcomes, task.get("attempts")), ({"throttled": 1}, None))
            self.assertRegex(task["failures"][0]["why"], "not a delay|retry_after")
            self.assertIn("WARNING", logged)

    def test_too_long_a_delay_becomes_the_longest(self):
        for delay in "2592000", "9" * 30, 1e20, "Fri, 01 Jan 2100 00:00:00 GMT":
            _, task, _ = self.fail_with(waggle.Throttled(delay))
            self.assertEqual(task["retry_after_ms"], 7 * 86_400_000)

    def test_the_delay_is_read_from_the_error_of_an_sdk(self):
        for headers, millis in (({"retry-after-ms": "90500.0", "retry-after": "91"}, 90_500),
                                ({"retry-after-ms": "soon", "Retry-After": "91"}, 91_000),
                                ({}, 3_600_000)):
            error = RuntimeError("429")
            error.response = SimpleNamespace(headers=headers)
            for source in error, error.response, headers:
                _, task, _ = self.fail_with(waggle.Throttled(source), backoff="1h")
                self.assertEqual(task["retry_after_ms"], millis)
        self.assertIsNone(waggle.Throttled(RuntimeError("429")).retry_after)

    def test_work_raises_if_it_ends_while_tasks_are_held_back(self):
        for _ in range(2):
            self.worker.task_add("ask", group="api", rate="1/h")
        for wait, outcomes in (0, {"done": 1}), (0.2, {}):
            with self.assertRaisesRegex(waggle.HeldBack, "limited to 1/h") as raised:
                self.worker.work(lambda task: None, wait=wait)
            self.assertEqual(raised.exception.outcomes, outcomes)
        self.assertEqual(self.worker.work(print, of="other"), {})

    def test_a_draining_worker_is_listed_as_such(self):
        stop = threading.Event()

        def work(task):
            stop.set()
            self.until(lambda: self.json("task", "workers")["workers"][0]["state"] == "draining",
                       "it drains")

        self.worker.task_add("ask")
        self.assertEqual(self.worker.work(work, stop=stop, grace="1h"), {"done": 1})


if __name__ == "__main__":
    program.main()
