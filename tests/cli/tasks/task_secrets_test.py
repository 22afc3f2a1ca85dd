"""A task's failure holds no secret of its worker, and an ended task can be purged."""

import json
import sys
import urllib.request

import program

SECRET = "sk-4f9c/2b7e+1d8a"


class TaskSecrets(program.Case):
    def fail_with(self, script: str, **variables: str) -> dict[str, str]:
        """Runs the script as the only attempt at a new task, and returns the stored failure."""
        task = self.out("task", "add", "work", "--retries", "0").strip()
        env = program.environment(WAGGLE_COORDINATOR=self.endpoint, WAGGLE=program.PROGRAM,
                                  WAGGLE_TIMEOUT=program.REQUEST_TIMEOUT, **variables)
        self.waggle("task", "run", "--of", task, "--", "sh", "-c", f"{script}; exit 1", env=env)
        return dict(self.json("task", "show", task)["failures"][0])

    def stored(self, text: str) -> bool:
        return any(text.encode() in file.read_bytes()
                   for file in (self.directory / "coordinator").rglob("*") if file.is_file())

    def test_secret_variables_are_masked_in_the_output_and_in_the_reason(self) -> None:
        self.serve("--memory")
        variables = {"MODEL_API_KEY": SECRET, "PGPASSWORD": 'say "hi"', "MAX_TOKENS": "4096",
                     "ssh_key2": "first line\r\n  second line", "GIT_AUTHOR_NAME": "Ada Lovelace",
                     "DATABASE_URL": "postgres://ada:hunter2@db:5432/a@b"}
        text = (f'{SECRET} sk-4f9c%2F2b7e%2B1d8a say \\"hi\\" second line hunter2 '
                "4096 Ada Lovelace db:5432")
        masked = "*** *** *** *** *** 4096 Ada Lovelace db:5432"
        self.assertEqual(self.fail_with(f"printf %s '{text}'", **variables)["output"], masked)
        report = f"""$WAGGLE task fail "$WAGGLE_TASK" --why '{text}'"""
        self.assertEqual(self.fail_with(report, **variables)["why"], masked)

    def test_a_secret_is_masked_as_python_and_bash_quote_it(self) -> None:
        self.serve("--memory")
        variables = {"GH_PAT": "Pa'ss\"w0rd\\99", "SLACK_WEBHOOK_URL": "https://hooks.test/T0"}
        script = (f"""{sys.executable} -c 'import os; print([os.environ["GH_PAT"]])'; """
                  """bash -xc ': "$GH_PAT" $SLACK_WEBHOOK_URL'""")
        self.assertCountEqual(self.fail_with(script, **variables)["output"].splitlines(),
                              ["['***']", "+ : '***' ***"])

    def test_truncation_leaves_no_part_of_a_secret(self) -> None:
        self.serve("--memory")
        output = self.fail_with('printf "%s%4086s" "$API_KEY" ""', API_KEY=SECRET)["output"]
        self.assertEqual(output.strip(), "***")
        report = '$WAGGLE task fail "$WAGGLE_TASK" --why "$(printf "%1014s%s" "" "$API_KEY")"'
        self.assertEqual(self.fail_with(report, API_KEY=SECRET)["why"].strip(), "***")

    def test_a_server_does_not_confirm_a_guess_of_its_own_secret(self) -> None:
        server = self.serve("--memory", "--http", "127.0.0.1:0",
                            env=program.environment(PGPASSWORD=SECRET))
        self.out("task", "add", "work", "--id", "t")
        report = {"task_id": "t", "token": self.json("task", "claim")["token"], "why": SECRET}
        request = urllib.request.Request(f"{server.ready['http']}/v1/task_fail",
                                         json.dumps(report).encode(),
                                         {"Content-Type": "application/json"})
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        direct.open(request, timeout=program.PATIENCE).close()
        self.assertEqual(self.json("task", "show", "t")["failures"][0]["why"], SECRET)

    def test_a_dead_task_is_purged_from_the_store_and_its_id_is_free(self) -> None:
        server = self.serve()
        self.out("task", "add", "work", "--id", "t", "--retries", "0", "--body", f'"{SECRET * 99}"')
        self.expect(1, "task", "run", "--", "sh", "-c", f"echo {SECRET}; exit 1")
        self.assertTrue(self.stored(SECRET))
        self.out("state", "rm", "~task/t", "--purge", "--wait")
        self.assertFalse(self.stored(SECRET))
        self.assertEqual(self.json("task", "ls", "--all")["tasks"], [])
        server.end()
        self.serve()
        self.expect(3, "task", "show", "t")
        self.out("task", "add", "again", "--id", "t")

    def test_a_task_is_purged_only_once_nothing_needs_it(self) -> None:
        self.serve()
        self.out("task", "add", "first", "--id", "a")
        self.out("task", "add", "second", "--id", "b", "--after", "a")
        purge = ["state", "rm", "--purge"]
        self.assertIn("cancel it first", self.expect(4, *purge, "~task/a").stderr)
        self.out("task", "run", "--count", "1", "--", "true")
        self.assertIn("still needs it", self.expect(4, *purge, "~task/a").stderr)
        self.out("task", "cancel", "b")
        self.expect(4, *purge, "~task/a", "--if-version", "1")
        for key in ("~task/a", "~task/b"):
            self.out(*purge, key)
        self.assertIn("not a task", self.expect(1, "task", "add", "c", "--after", "a").stderr)
        self.expect(1, *purge, "~task/group/g")

    def test_the_history_of_an_evicted_task_is_purged(self) -> None:
        self.serve(config='[limits]\nended_task_bytes = "1KiB"\n')
        self.out("task", "add", "work", "--id", "t", "--body", f'"{SECRET}{"x" * 900}"')
        self.out("task", "cancel", "t")
        self.until(lambda: self.waggle("task", "show", "t").returncode == 3, "it is evicted")
        self.out("state", "rm", "~task/t", "--purge", "--wait")
        self.assertFalse(self.stored(SECRET))


if __name__ == "__main__":
    program.main()
