"""What `waggle task run` does with its command's output and name."""

import program


class CommandOutput(program.Case):
    def add(self, task_id: str = "t") -> None:
        self.out("task", "add", task_id, "--id", task_id, "--retries", "0")

    def test_the_end_of_a_failed_commands_output_is_kept(self) -> None:
        self.serve()
        for task_id, script in (("out", "seq 9000; printf 'no credit\\377'; exit 3"),
                                ("err", "seq 9000 >&2; printf 'no credit\\377' >&2; exit 3")):
            self.add(task_id)
            done = self.expect(1, "task", "run", "--", "sh", "-c", script)
            self.assertIn("1\n2\n", done.stdout if task_id == "out" else done.stderr)
            [failure] = self.json("task", "show", task_id)["failures"]
            self.assertEqual(failure["why"], "the command ended with exit code 3")
            self.assertTrue(failure["output"].endswith("8999\n9000\nno credit\ufffd"), failure)

    def test_a_failure_is_reported_although_nobody_reads_the_output(self) -> None:
        self.serve()
        self.add()
        self.start("task", "run", "--coordinator", self.endpoint, "--", "sh", "-c",
                   "echo one >&2; sleep 0.1; echo two >&2; exit 3", stderr=program.full_pipe(self))
        self.expect(1, "task", "wait", "t")
        self.assertEqual(self.json("task", "show", "t")["failures"][0]["output"], "one\ntwo\n")

    def test_text_that_looks_like_a_number_is_kept(self) -> None:
        self.serve()
        for text, result in (("4071e23", "4071e23"), ("1.10", "1.10"), ("42", 42), ("[1]", [1])):
            task_id = self.out("task", "add", "echo").strip()
            self.out("task", "run", "--keep-output", "--", "echo", text)
            self.assertEqual(self.json("task", "show", task_id)["result"], result)

    def test_a_background_process_can_write_after_the_worker_has_ended(self) -> None:
        self.serve()
        self.add()
        script = "(for i in $(seq 1200); do [ -e go ] && break; sleep 0.05; done; echo late >&2) &"
        worker = self.start("task", "run", "--coordinator", self.endpoint, "--", "sh", "-c", script)
        self.assertEqual(worker.process.wait(program.PATIENCE), 0)
        (self.directory / "go").touch()
        worker.wait_for_message("late")

    def test_at_a_terminal_the_command_writes_to_a_terminal(self) -> None:
        self.serve()
        self.add()
        script = "test -t 1 -a -t 2 && echo one && echo two >&2; exit 1"
        screen = self.on_a_terminal("task", "run", "--", "sh", "-c", script, check=False)
        self.assertEqual(self.json("task", "show", "t")["failures"][0]["output"], "one\ntwo\n")
        self.assertIn(b"one\r\n", screen.read1(4096))

    def test_a_name_that_leaves_no_room_for_the_workers_number_is_refused(self) -> None:
        done = self.expect(2, "task", "run", "--as", "n" * 64, "--workers", 2, "--", "true")
        self.assertIn("too long", done.stderr)

    def serve_with_key(self) -> tuple[str, ...]:
        self.issue_keys("ada")
        self.serve("--key", "hive.key")
        return "--key", "ada.key", "--coordinator-key", "hive.key.pub"

    def test_with_a_key_a_command_may_finish_after_its_own_report(self) -> None:
        key = self.serve_with_key()
        for report, code in (("done", 0), ("fail", 1)):
            self.out("task", "add", "t", "--retries", 0, *key)
            done = self.expect(code, "task", "run", "--ttl", "6s", *key, "--", "sh", "-c",
                               f'"$0" task {report} $WAGGLE_TASK; sleep 2.5; echo finished',
                               program.PROGRAM)
            self.assertIn("finished", done.stdout)
            self.assertNotIn("lost", done.stderr)

    def test_with_a_key_messages_are_the_agents_and_file_claims_the_workers(self) -> None:
        key = self.serve_with_key()
        self.out("task", "add", "t", *key)
        script = """set -e
            "$0" agent describe --role writer
            "$0" message send ada "from $WAGGLE_AGENT" --id note
            "$0" message receive
            "$0" message ack note
            "$0" claim run --path notes.txt -- "$0" claim ls --json"""
        printed = self.out("task", "run", "--as", "writer", *key,
                           "--", "sh", "-c", script, program.PROGRAM)
        self.assertRegex(printed, r"note\tada\t.*from writer")
        self.assertEqual(printed.count('"label":"writer"'), 2, printed)


if __name__ == "__main__":
    program.main()
