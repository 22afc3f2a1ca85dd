"""Rate limits, pauses, changes to waiting tasks, and the store format that they need."""

import signal

import program


class TaskGroups(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve()

    def kill_and_restart(self) -> None:
        self.server.signal(signal.SIGKILL)
        self.server.wait()
        self.server = self.serve()

    def add(self, name: str, rate: str) -> None:
        self.out("task", "add", "t", "--id", name, "--group", "g", "--rate", rate)

    def test_starts_count_after_the_group_ran_empty_and_after_a_kill(self) -> None:
        for name in ("t:1", "t:2"):
            self.add(name, "2/hour")
            self.out("task", "run", "--", "true")
        self.kill_and_restart()
        self.add("t:3", "2/1h")
        self.assertIn("limited to 2/h", str(self.json("task", "claim", code=3)))
        self.assertIn("throttled", self.out("task", "ls"))
        self.assertEqual(self.out("task", "groups").splitlines()[1].split(),
                         ["g", "throttled", "0", "1", "-", "2/h"])

    def test_a_worker_fails_if_it_leaves_tasks_held_back(self) -> None:
        for number, options in enumerate(((), ("--workers", "3"), ("--wait", "200ms"))):
            for name in "ab":
                self.out("task", "add", "t", "--id", f"{number}{name}", "--group", str(number),
                         "--rate", "1/h")
            done = self.expect(1, "task", "run", "--of", f"{number}*", *options, "--", "true")
            self.assertRegex(done.stderr, f"(?s){number}a: done.*tasks are held back")

    def test_a_waiting_worker_gets_tasks_as_the_window_moves(self) -> None:
        for name in "abc":
            self.add(name, "1/300ms")
        self.out("task", "run", "--wait", "1m", "--count", "3", "--", "true")
        self.assertEqual(self.json("task", "groups")["groups"], [])

    def test_the_pause_of_an_empty_group_survives_a_kill(self) -> None:
        self.out("task", "pause", "g")
        self.kill_and_restart()
        self.add("t", "10/s")
        self.assertIn("is paused", str(self.json("task", "claim", code=3)))
        self.assertIn("t: paused", self.out("task", "show", "t"))
        self.out("task", "resume", "g")
        self.out("task", "claim")

    def test_a_misspelt_group_gets_a_remark(self) -> None:
        self.out("task", "add", "t", "--id", "t", "--group", "g", "--not-before", "now")
        self.assertIn("no open task", self.expect(0, "task", "pause", "G").stderr)
        self.assertIn("was not paused", self.json("task", "resume", "g")["text"])
        self.assertEqual(self.json("task", "ls", "--stage", "paused")["tasks"], [])
        self.assertNotIn("text", self.json("task", "pause", "g"))
        self.assertEqual(len(self.json("task", "ls", "--stage", "paused")["tasks"]), 1)
        self.assertRegex(self.out("why", "g"), "(?s)Group 'g' is paused.*task resume g")

    def test_a_schedule_takes_durations_and_its_errors_name_their_line(self) -> None:
        config = self.directory / "schedule.toml"
        start = '[[schedule]]\nname = "a:b"\ntask = { title = "t", deadline = "10m" }\n'
        config.write_text(start + 'cron = "@daily"')
        self.out("config", "check", config, coordinator=False)
        config.write_text(start + 'cron = "0 24 * * *"')
        self.assertRegex(self.waggle("config", "check", config, coordinator=False).stderr,
                         r"\b4\b.*schedule\.cron")

    def test_a_pause_is_not_a_task_and_ends_with_a_clear(self) -> None:
        self.out("task", "pause", "g")
        self.assertEqual(self.json("task", "ls", "--all")["tasks"], [])
        self.expect(3, "task", "claim")
        self.out("clear", "--yes")
        self.kill_and_restart()
        self.assertEqual(self.json("task", "groups")["groups"], [])

    def test_only_a_retry_by_id_ends_a_backoff(self) -> None:
        self.out("task", "add", "t", "--id", "t", "--backoff", "1h")
        self.expect(1, "task", "run", "--", "false")
        self.out("task", "retry", "--all")
        self.assertIn("backoff ends", self.out("task", "show", "t"))
        self.expect(3, "task", "claim")
        self.out("task", "retry", "t")
        self.kill_and_restart()
        self.assertEqual(self.json("task", "claim")["attempt"], 2)


if __name__ == "__main__":
    program.main()
