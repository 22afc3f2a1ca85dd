"""Answers about a task do not name the tasks that the access rules hide."""

import program

RULES = """
[[rule]]
agents = ["boss"]
allow = ["read", "write", "claim"]
[[rule]]
agents = ["*"]
keys = ["~task/open*"]
allow = ["read", "write", "claim"]
"""


class HiddenTasks(program.Case):
    def setUp(self) -> None:
        super().setUp()
        (self.directory / "rules").write_text(RULES)
        self.serve("--memory", "--access-rules", "rules")
        self.boss = self.attached_agent("boss")
        self.calls = 0

    def as_boss(self, op: str, **arguments: object) -> None:
        self.calls += 1
        self.boss.send({"op": op, "id": self.calls, **arguments})
        self.assertTrue(self.boss.wait_for("settled", id=self.calls)["ok"])

    def test_a_hidden_dead_dependency_is_neither_named_nor_denied(self) -> None:
        self.as_boss("task_add", title="t", task_id="secret")
        self.as_boss("task_add", title="t", task_id="open1", after=["secret"])
        self.boss.ask(op="task_claim", id="claim")
        self.as_boss("task_fail", task_id="secret", retry=False)
        (task,) = self.json("task", "wait", "open1", code=1)["tasks"]
        self.assertEqual(task["blocked_by"], "(hidden)")
        answer = self.out("why", "open1")
        self.assertIn("the access rules may hide one", answer)
        self.assertNotIn("secret", answer)

    def test_a_worker_that_may_not_read_claims_gets_every_task(self) -> None:
        for number in range(8):
            self.as_boss("task_add", title="t", task_id=f"open{number}")
        worker = self.attached_agent("worker")
        for _ in range(4):
            task = worker.ask(op="task_claim", of="open*", batch=10, ttl="1h")["task_id"]
            worker.send({"op": "task_done", "task_id": task, "id": task})
            self.assertTrue(worker.wait_for("settled", id=task)["ok"])
        self.out("task", "run", "--of", "open*", "--", "true")
        self.assertEqual(self.json("task", "ls")["tasks"], [])

    def test_a_handover_reaches_an_agent_that_may_not_read_claims(self) -> None:
        for name, flags in ("open1", []), ("open2", ["--subscribe", "~task/open*"]):
            worker = self.attached_agent(name, *flags)
            self.as_boss("task_add", title="t", task_id=name)
            self.boss.ask(op="task_claim")
            self.boss.ask(op="claim_handover", task_id=name, to=name, checkpoint="half")
            self.assertEqual(worker.wait_for("claim_gained")["checkpoint"]["value"], "half")
            worker.send({"op": "task_done", "task_id": name, "id": "done"})
            self.assertTrue(worker.wait_for("settled", id="done")["ok"])

    def test_a_filter_finds_no_hidden_task(self) -> None:
        for name in ("secret", "open1"):
            self.as_boss("task_add", title="payroll", task_id=name)
        (task,) = self.json("task", "ls", "--title", "payroll")["tasks"]
        self.assertEqual(task["id"], "open1")

    def test_outcomes_tell_nothing_of_a_hidden_dependency(self) -> None:
        self.as_boss("task_add", title="t", task_id="secret")
        self.as_boss("task_add", title="t", task_id="open1", after=["secret"])
        self.as_boss("task_add", title="t", task_id="open2", after=["secret", "open1"], always=True)
        self.boss.ask(op="task_claim", id="claim")
        self.as_boss("task_fail", task_id="secret", retry=False)
        grant = self.json("task", "claim", "--of", "open2")
        self.assertEqual(grant["results_omitted"], ["secret"])
        self.assertEqual(grant["outcomes"], {
            "open1": {"state": "blocked", "why": "it waits for the dead task '(hidden)'"}})

    def test_a_refused_cancellation_does_not_name_a_hidden_dependent(self) -> None:
        self.out("task", "add", "t", "--id", "open1")
        self.as_boss("task_add", title="t", task_id="secret", after=["open1"])
        refusal = self.expect(4, "task", "cancel", "open1").stderr
        self.assertIn("--dependents", refusal)
        self.assertNotIn("secret", refusal)


if __name__ == "__main__":
    program.main()
