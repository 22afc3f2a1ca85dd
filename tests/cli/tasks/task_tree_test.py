"""Trees, budgets and steps from the command line."""

import program

PLAN = """
set -e
waggle task step plan -- sh -c 'echo ran >>"$0"; echo bees; echo wasps' "$1" >"$1.topics"
for topic in $(cat "$1.topics"); do waggle task spawn search --name "$topic" --body "$topic"; done
waggle task charge 0.05
test "$WAGGLE_ATTEMPT" = 2
"""


class TaskTrees(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve()
        self.log = self.directory / "log"

    def work(self, code: int, script: str, *options: str) -> str:
        script = f'waggle() {{ {program.PROGRAM} "$@"; }}; {script}'
        return self.expect(code, "task", "run", *options, "--", "sh", "-c", script, "-",
                           str(self.log)).stderr

    def test_a_used_budget_is_explained_and_raised(self) -> None:
        self.out("task", "add", "plan", "--id", "r", "--budget", "0.10", "--backoff", "0s")
        self.out("task", "add", "report", "--id", "report", "--after-tree", "r")
        self.assertIn("'r' has used its budget", self.work(1, PLAN))
        self.assertEqual(self.log.read_text(), "ran\n")
        self.assertRegex(self.out("task", "tree", "r"),
                         r"(?s)r +done .* 0\.1 .*  r\.bees +over_budget.*3 tasks .* 0\.1 of 0\.1")
        self.assertEqual(len(self.json("task", "ls", "--stage", "over_budget")["tasks"]), 2)
        for subject in ((), ("r",), ("report",)):
            found = self.waggle("why", *subject, "--min-age", "0s", "--json").stdout
            self.assertIn("used_budget", found)
        self.expect(6, "task", "wait", "r", "--tree", "--wait", "50ms")
        self.out("task", "budget", "r", "1")
        self.assertRegex(self.work(0, "true"), "(?s)r.bees: done.*r.wasps: done.*report: done")
        self.out("task", "wait", "r", "--tree")

    def test_a_dead_descendant_ends_a_wait_and_a_cancel_takes_what_waits(self) -> None:
        self.out("task", "add", "plan", "--id", "r")
        self.out("task", "add", "report", "--id", "report", "--after-tree", "r")
        self.work(1, 'test "$WAGGLE_TASK" = r && waggle task spawn t --name 0 --retries 0')
        [waited] = self.json("task", "wait", "r", "--tree", code=1)["tasks"]
        self.assertEqual((waited["state"], waited["blocked_by"]), ("open", "r.0"))
        self.assertIn("so 'report' cannot start", self.waggle("why").stdout)
        self.out("task", "cancel", "r")
        self.assertEqual(self.json("task", "ls")["tasks"], [])
        self.assertIn("cancelled", self.expect(1, "task", "wait", "r", "--tree").stderr)

    def test_a_step_with_once_does_not_run_again(self) -> None:
        self.out("task", "add", "mail", "--id", "t", "--retries", "1", "--backoff", "0s")
        step = """waggle task step mail --once -- sh -c 'echo ran >>"$0"; exit 1' "$1" """
        self.assertIn("may have happened", self.work(1, step))
        self.assertEqual(self.log.read_text(), "ran\n")
        self.out("task", "set-step", "mail", "--task", "t", "--result", "sent")
        self.out("task", "retry", "t")
        self.work(0, step)
        self.expect(2, "task", "step", "mail", "--", "true")

    def test_a_step_that_cannot_succeed_runs_once(self) -> None:
        for command, why in (("true", "is used twice"), ("seq 100000", "more than 262144 bytes"),
                             ("echo x | gzip", "not UTF-8")):
            self.log.write_text("")
            task_id = self.out("task", "add", "t", "--backoff", "0s").strip()
            step = f"""waggle task step s -- sh -c 'echo ran >>"$0"; {command}' "$1" >/dev/null"""
            self.work(1, f"{step} && {step}")
            self.assertIn(why, self.json("task", "wait", task_id, code=1)["tasks"][0]["why"])
            self.assertEqual(self.log.read_text(), "ran\n")

    def test_a_command_stays_fenced_under_a_nested_claim_and_may_clean_up(self) -> None:
        self.out("task", "add", "t", "--id", "t", "--backoff", "0s")
        nested = f"waggle claim run 'k*' -- {program.PROGRAM} state put k"
        self.work(1, f"""trap '' TERM; waggle task fail t; waggle state put cleaned 1; {nested} one
                         waggle task claim; {nested} two; waggle state put k three
                         waggle state put k elsewhere --swarm other
                         WAGGLE_TASK_FENCE= waggle state put log 1""", "--count", "1")
        self.assertEqual([self.out("state", "get", key).strip() for key in ("cleaned", "k", "log")],
                         ["1", "one", "1"])
        self.assertEqual(self.out("state", "get", "k", "--swarm", "other").strip(), "elsewhere")

    def test_a_tree_longer_than_a_page_is_listed_once_in_order(self) -> None:
        agent = self.attached_agent("ada")
        agent.ask(op="task_add", title="t", task_id="r")
        expected = ["r"]
        for parent, count in (("r", 2), ("r.0", 700)):
            token = agent.ask(op="task_claim", task_id=parent)["token"]
            spawns = [dict(op="task_spawn", parent=parent, title="t", name=str(n), token=token)
                      for n in range(count)]
            agent.send(*spawns)
            agent.ask(op="task_done", task_id=parent)
            at = expected.index(parent) + 1
            expected[at:at] = [f"{parent}.{n}" for n in range(count)]
        self.until(lambda: self.json("task", "show", "r.0")["state"] == "done", "the report")
        self.assertEqual([task["id"] for task in self.json("task", "tree", "r")["tasks"]], expected)


if __name__ == "__main__":
    program.main()
