"""Recurring tasks, alone and beside a rate-limited graph whose processes are killed."""

import json
import random
import sys
from datetime import datetime, timedelta
from itertools import pairwise

import program
import waggle

TASKS = 2000
LAYER = 200
RATES = {"slow": 5, "fast": 300}  # starts per second
SCHEDULES = """
[[schedule]]
name = "each"
every = "200ms"
overlap = true
task = { title = "tick", retries = 100, backoff_ms = 0, group = "ticks", rate = "50/s" }

[[schedule]]
name = "alone"
every = "100ms"
task = { title = "tick", retries = 100, backoff_ms = 0, delay_ms = 250 }
"""
WORKER = """
import os, sys, waggle
def work(task):
    task.result = 1 + sum(task.results.values())
    task.writes[f"done/{task.id}/{task.token}"] = True
    return task.result
waggle.Agent(f"w{os.getpid()}", sys.argv[1], timeout=40).work(work, workers=4, ttl=3, wait=None)
"""


def group_of(number):
    """The slow tasks are all ready at once, so that their rate binds on any machine."""
    return "slow" if number < 30 else "fast"


class RecurringTasks(program.Case):
    def tasks(self, glob):
        return self.json("task", "ls", "--all", "--of", glob, "--order", "oldest")["tasks"]

    def completions(self):
        return [record["key"].split("/")[1]
                for record in self.json("state", "ls", "done/*")["records"]]

    def worker(self):
        return self.start("-c", WORKER, self.endpoint, program=sys.executable)

    def add_graph(self):
        """Returns the result that each task must have."""
        choose, results = random.Random(1), {}
        producer = self.attached_agent("producer")
        for n in range(TASKS):
            start = n - n % LAYER
            after = [f"t{m}" for m in choose.sample(range(start - LAYER, start), 2) if m >= 0]
            results[f"t{n}"] = 1 + sum(results[one] for one in after)
            task = {"title": "sum", "after": after, "retries": 100, "backoff_ms": 0,
                    "group": group_of(n), "rate": f"{RATES[group_of(n)]}/s"}
            producer.send({"op": "task_add", "task_id": f"t{n}", "task": task})
        self.until(lambda: self.waggle("task", "show", f"t{TASKS - 1}").returncode == 0, "the adds")
        producer.end()
        return results

    def assert_rates(self):
        """Takes the time of each grant from the coordinator's log."""
        prefix = "~claim/~task/t"
        starts, held = {group: [] for group in RATES}, {}
        for row in map(json.loads, self.out("log", "--prefix", prefix, "--json").splitlines()):
            number = int(row["key"].removeprefix(prefix))
            if not row["deleted"] and not held.get(number):
                starts[group_of(number)].append(datetime.fromisoformat(row["time"]))
            held[number] = not row["deleted"]
        self.assertEqual(len(held), TASKS)
        for group, times in starts.items():
            shortest = min(b - a for a, b in zip(times, times[RATES[group]:]))
            # The log has wall-clock times, whereas the limit follows the monotonic clock.
            self.assertGreater(shortest, timedelta(milliseconds=900), group)

    @program.long_tier
    def test_a_graph_with_rate_limits_and_recurring_tasks_is_exact_under_kills(self):
        server = self.serve(config=SCHEDULES)
        results = self.add_graph()
        workers = [self.worker(), self.worker()]
        for reached in (100, 900, 1500):
            self.until(lambda: len(self.completions()) >= reached, "progress")
            workers.pop(0).end()
            server.end()
            server = self.serve(config=SCHEDULES, listen=self.endpoint)
            workers.append(self.worker())
        self.until(lambda: results.keys() <= set(self.completions()), "the graph")
        server.end()
        self.serve(listen=self.endpoint)
        self.until(lambda: not self.json("task", "ls")["tasks"], "the last recurring tasks")

        self.assertCountEqual(self.completions(), [task["id"] for task in self.tasks("*")])
        self.assertEqual({task["id"]: task["result"] for task in self.tasks("t*")}, results)
        self.assert_rates()
        due = [datetime.fromisoformat(task["id"][5:]) for task in self.tasks("each-*")]
        self.assertEqual({b - a for a, b in pairwise(due)}, {timedelta(milliseconds=200)})
        alone = self.tasks("alone-*")
        self.assertGreater(len(alone), 1)
        for earlier, later in pairwise(alone):
            self.assertLessEqual(earlier["ended_at"], later["added_at"])

    def test_an_embedded_coordinator_runs_and_checks_schedules(self):
        hive = self.enterContext(waggle.SwarmCoordinator(schedules=[
            {"name": "poll", "every": 0.05, "task": {"title": "poll"}},
            {"name": "night", "cron": "@daily", "time_zone": "Asia/Tokyo"}]))
        with waggle.Agent("ada", hive, timeout=program.PATIENCE) as ada:
            self.assertEqual(ada.work(lambda _: 1, count=2, wait=program.PATIENCE)["done"], 2)
        poll, night = hive.client().schedule_list()["schedules"]
        self.assertEqual((poll["task_title"], night["cron"]), ("poll", "@daily"))
        self.assertIn("T15:00:00.000Z", night["next_run"])
        with self.assertRaisesRegex(waggle.Rejected, "never matches"):
            waggle.SwarmCoordinator(schedules=[{"name": "n", "cron": "0 0 30 2 *"}]).endpoint


if __name__ == "__main__":
    program.main()
