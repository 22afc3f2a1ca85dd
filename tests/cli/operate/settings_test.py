"""Limits and schedules that change while the swarm runs, and the list of workers."""

import signal

import program

FILE = '[[schedule]]\nname = "file"\ncron = "CRON_TZ=Asia/Tokyo 0 9 1 1 *"\n'
THROTTLE = f"""test -e seen && exit; touch seen
    '{program.PROGRAM}' task fail "$WAGGLE_TASK" --throttled --retry-after ""; exit 1"""
RULES = """
[[rule]]
agents = ["worker"]
allow = ["read", "write", "claim"]
keys = ["*"]
[[rule]]
agents = ["guest"]
allow = ["read"]
keys = ["~task/*"]
[[rule]]
agents = ["admin"]
allow = ["administer"]
keys = ["*"]
"""


class Settings(program.Case):
    def schedules(self):
        return {one["name"]: one for one in self.json("schedule", "ls")["schedules"]}

    def workers(self):
        return {one.pop("worker"): one for one in self.json("task", "workers")["workers"]}

    def test_a_command_says_that_it_was_throttled(self):
        self.serve()
        self.out("task", "add", "ask", "--id", "ask", "--group", "api", "--retries", 0)
        done = self.expect(0, "task", "run", "--wait", "2s", "--", "sh", "-c", THROTTLE)
        self.assertRegex(done.stderr, "(?s)ask: throttled.*ask: done")
        self.assertIn("throttled", self.out("task", "show", "ask"))
        self.assertIn("not a delay", self.expect(2, "task", "fail", "ask", "--token", 1,
                                                 "--retry-after", "soon").stderr)

    def test_a_worker_that_leaves_a_throttled_task_says_so(self):
        self.serve()
        report = f"""'{program.PROGRAM}' task fail "$WAGGLE_TASK" --throttled --retry-after 1h"""
        for name, group in ("alone", ()), ("grouped", ("--group", "api")):
            self.out("task", "add", "ask", "--id", name, "--backoff", "0s", *group)
            self.expect(1, "task", "run", "--of", name, "--count", 1, "--", "false")
            for _ in range(3):
                done = self.expect(1, "task", "run", "--of", name, "--", "sh", "-c", report)
                self.assertIn("tasks are held back", done.stderr)
                self.out("task", "pause", "api", "--for", "1ms")
                self.assertIn("throttled", self.waggle("why", name).stdout)
                self.out("task", *(("resume", "api") if group else ("retry", name)))
            failures = self.json("task", "show", name)["failures"]
            self.assertEqual([one.get("throttled") for one in failures], [None, True])
        why = self.waggle("why", "--min-age", "1ms").stdout
        self.assertIn("report that they are throttled", why)

    def test_settings_survive_a_kill_and_a_snapshot(self):
        server = self.serve(config=FILE)
        self.out("task", "limit", "api", "--rate", "60/m,500/h", "--concurrency", 4)
        self.out("schedule", "add", "ask", "--every", "1h", "--task",
                 '{"title":"ask","group":"api","deadline":"10m"}')
        self.out("schedule", "pause", "file")
        self.out("task", "pause", "other")
        self.out("task", "show", self.out("schedule", "run", "ask").strip())
        before = self.schedules(), self.json("task", "groups")
        server.signal(signal.SIGKILL)
        server.wait()
        self.out("snapshot", "save", "with", "--store", "coordinator")
        self.out("snapshot", "restore", "with", "--store", "restored")
        for store in "restored", "coordinator":
            server.end()
            server = self.serve("--data", store, config=FILE)
            after = self.schedules()
            self.assertEqual((after, self.json("task", "groups")), before)
        file = after["file"]
        self.assertEqual([after["ask"]["runs"], file["paused"], file["time_zone"]],
                         [1, True, "Asia/Tokyo"])
        self.out("task", "limit", "api", "--clear")
        self.out("schedule", "rm", "ask")
        self.out("schedule", "resume", "file")
        self.assertEqual(list(self.schedules()), ["file"])

    def test_a_changed_schedule_keeps_its_due_time_and_pause_and_names_its_tasks(self):
        server = self.serve()
        self.out("schedule", "add", "s", "--every", "24h", "--task", "old")
        task = self.out("schedule", "run", "s").strip()
        self.out("schedule", "pause", "s")
        before = self.schedules()["s"]
        said = self.expect(0, "schedule", "add", "s", "--every", "24h", "--task", "new").stderr
        self.assertRegex(said, f"still paused.*{task}")
        self.assertEqual(self.schedules()["s"], {**before, "task_title": "new"})
        server.signal(signal.SIGKILL)
        server.wait()
        self.serve()
        self.assertEqual(self.schedules()["s"], {**before, "task_title": "new"})
        self.assertRegex(self.expect(0, "schedule", "rm", "s").stderr, f"cancelled.*{task}")
        self.assertEqual(self.json("task", "show", task)["state"], "cancelled")

    def test_a_round_runs_by_its_schedule_and_by_hand(self):
        self.serve(config=FILE)
        agent = self.attached_agent("guard")
        self.out("schedule", "add", "often", "alarm", "--every", "50ms")
        agent.ask(op="offer", key="alarm", value="wasps")
        self.until(lambda: self.waggle("state", "get", "alarm").stdout == "wasps", "a round")
        self.out("schedule", "rm", "often")
        self.out("schedule", "pause", "file")
        agent.ask(op="offer", key="nest", value="oak")
        self.out("schedule", "run", "file")
        self.until(lambda: self.schedules()["file"]["runs"] == 1, "the run by hand")
        self.assertEqual(self.out("state", "get", "nest"), "oak")
        self.assertEqual(list(self.schedules()), ["file"])

    def test_a_configured_schedule_can_be_paused_in_a_full_swarm(self):
        self.serve(config='[limits]\nstate_bytes_max = "1MiB"\n' + FILE)
        for size in 100_000, 5_000, 1:
            keys = (f"{size}/{number}" for number in range(100))
            self.assertTrue(any(self.waggle("state", "put", key, "x" * size).returncode
                                for key in keys))
        self.out("schedule", "pause", "file")
        self.assertTrue(self.schedules()["file"]["paused"])

    def test_wrong_changes_of_schedules_say_why(self):
        self.serve(config=FILE)
        for _ in range(2):
            self.out("schedule", "add", "a", "k", "--every", "1h")
        for words, reason in (
                (("add", "a", "~task/x", "--every", "2h"), "reserved"),
                (("add", "file", "k", "--every", "1h"), "choose another name"),
                (("rm", "file"), "remove it there, or pause it"),
                (("pause", "absent"), "there is no schedule 'absent'"),
                (("add", "b", "--every", "1h"), "to synchronize or"),
                (("add", "b", "k"), "`every` or `cron`"),
                (("add", "b", "~task/x", "--every", "1h"), "reserved"),
                (("add", "b", "--task", '{"title":', "--every", "1h"), "valid JSON"),
                (("add", "b c", "--task", "t", "--every", "1h"), "begins the ids")):
            done = self.waggle("schedule", *words, patient=True)
            self.assertNotEqual(done.returncode, 0, words)
            self.assertIn(reason, done.stderr)

    def test_a_swarm_has_1000_schedules_and_a_clear_removes_the_added_ones(self):
        self.serve(config=FILE)
        agent = self.attached_agent("admin")
        agent.send(*({"op": "schedule_add", "name": f"s{n}", "keys": ["k"], "every": "1h"}
                     for n in range(999)))
        last = agent.ask(op="schedule_add", name="last", keys=["k"], every="1h")
        self.assertIn("1000 schedules, which is the limit", last["text"])
        self.assertEqual(len(self.schedules()), 1000)
        self.out("schedule", "add", "more", "k", "--every", "1h", "--swarm", "other")
        self.assertIn("only those of swarm 'default'", self.json("schedule", "ls")["text"])
        self.out("clear", "--yes")
        self.assertEqual(list(self.schedules()), ["file", "more"])

    def test_changing_a_schedule_needs_permission_to_administer(self):
        (self.directory / "rules.toml").write_text(RULES)
        self.serve("--access-rules", "rules.toml", "--access-log", "access.log")
        call = {"op": "schedule_add", "name": "s", "task": "t", "every": "1h"}
        worker, admin = self.attached_agent("worker"), self.attached_agent("admin")
        self.assertEqual(worker.ask(**call)["code"], "denied")
        self.assertEqual(admin.ask(**call)["code"], "committed")
        for op in "schedule_pause", "schedule_run", "schedule_remove":
            self.assertEqual(worker.ask(op=op, name="s")["code"], "denied")
        listing = self.attached_agent("guest").ask(op="schedule_list")["result"]
        self.assertIn("needs permission", listing["text"])
        log = self.directory / "access.log"
        self.until(lambda: "added the schedule 's'" in log.read_text(), "the log has it")

    def test_tasks_are_cancelled_by_filters_with_their_dependents_first(self):
        self.serve()
        self.out("task", "add", "t", "--id", "a", "--group", "g")
        self.out("task", "add", "t", "--id", "b", "--group", "g", "--after", "a")
        self.out("task", "add", "t", "--id", "c", "--group", "h")
        self.out("task", "add", "t", "--id", "d", "--after", "c")
        self.assertIn("give a filter", self.expect(2, "task", "cancel", "--limit", 9).stderr)
        self.assertIn("is empty", self.attached_agent("a").ask(
            op="task_cancel_all", stage="ready", group="")["text"])
        self.assertIn("either TASK", self.expect(2, "task", "cancel", "a", "--group", "g").stderr)
        self.assertEqual(self.out("task", "cancel", "--group", "g"), "b\na\n")
        self.assertIn("0 of 1 tasks", self.expect(4, "task", "cancel", "--group", "h").stderr)
        self.assertEqual(self.out("task", "cancel", "--group", "h", "--dependents"), "c\n")
        self.assertEqual(self.json("task", "ls")["tasks"], [])

    def test_workers_are_listed_and_why_names_one_that_drains(self):
        self.serve()
        self.out("task", "add", "t", "--id", "long")
        run = ("task", "run", "--coordinator", self.endpoint, "--wait", "1h", "--grace", "1h")
        busy = self.start(*run, "--as", "busy", "--", "sleep", 600)
        self.until(lambda: self.workers().get("busy", {}).get("holds") == ["long"], "it works")
        idle = self.start(*run, "--as", "idle", "--can", "gpu", "--of", "x*", "--", "true")
        self.until(lambda: "idle" in self.workers(), "it waits")
        self.assertRegex(self.out("task", "workers"), r"idle +waiting +gpu +x\* +-")
        self.out("task", "add", "t", "--id", "next")
        busy.signal(signal.SIGTERM)
        self.until(lambda: self.workers()["busy"]["state"] == "draining", "it drains")
        self.assertIn("Worker 'busy' is draining", self.out("why", "--min-age", "0s"))
        idle.signal(signal.SIGINT)
        self.until(lambda: "idle" not in self.workers(), "it has left")

    def test_why_names_a_task_that_later_ones_overtake(self):
        self.serve()
        worker = self.attached_agent("worker")
        self.out("task", "add", "t", "--id", "early", "--priority", 5)
        self.out("task", "add", "t", "--id", "low")

        def causes():
            return [one["cause"] for one in self.json("why", "--min-age", "1ms")["findings"]]

        worker.ask(op="task_claim")
        self.assertNotIn("starved_task", causes())
        worker.ask(op="task_done", task_id="early")
        self.out("task", "add", "t", "--id", "late", "--priority", 5)
        worker.ask(op="task_claim")
        self.assertIn("starved_task", causes())


if __name__ == "__main__":
    program.main()
