"""Cancelled waits and tasks, the output of failures, and the retention of ended tasks."""

import signal
from typing import Any

import program


class LifeCycle(program.Case):
    def add(self, task: str, *words: str) -> None:
        self.out("task", "add", task, "--id", task, *words)

    def waiters(self) -> list[dict[str, Any]]:
        return list(self.json("claim", "ls").get("waiters", []))

    def test_an_agent_stops_waiting_for_a_claim_a_task_and_a_message(self) -> None:
        self.serve("--memory")
        self.add("never", "--needs", "magic")
        self.out("claim", "take", "k", "--ttl", "1h")
        ada = self.attached_agent("ada")
        calls: list[dict[str, Any]] = [
            {"op": "claim", "pattern": "k"}, {"op": "task_claim"}, {"op": "message_receive"},
            {"op": "task_wait", "task_id": ["never"]}]
        ada.send(*({**call, "id": number, "wait": "1h"} for number, call in enumerate(calls)))
        self.until(self.waiters, "the claim is awaited")
        for number in range(len(calls)):
            ada.send({"op": "stop_waiting", "call": number})
            self.assertEqual(ada.wait_for("error", again=True, id=number)["code"], "timeout")
        self.until(lambda: not self.waiters(), "the claim is no longer awaited")
        self.assertEqual(ada.ask(id="again", op="stop_waiting", call=0)["stopped"], 0)
        self.assertEqual(ada.ask(id="neither", op="stop_waiting")["code"], "rejected")

    def test_a_killed_command_leaves_the_queue(self) -> None:
        self.serve("--memory")
        token = self.out("claim", "take", "k", "--ttl", "1h").strip()
        waiter = self.start("claim", "take", "k", "--wait", "1h", "--coordinator", self.endpoint)
        self.until(self.waiters, "the claim is awaited")
        waiter.signal(signal.SIGKILL)
        self.until(lambda: not self.waiters(), "the claim is no longer awaited")
        self.out("claim", "release", "k", "--token", token)
        self.out("claim", "take", "k")

    def test_an_agent_that_cancels_its_own_task_is_told_and_keeps_the_place(self) -> None:
        server = self.serve()
        ada = self.attached_agent("ada")
        for task in ("first", "second"):
            ada.ask(id=task, op="task_add", title=task, task_id=task, group="g", concurrency=1)
        token = ada.ask(id=1, op="task_claim", keep_place=True, ttl="1h")["token"]
        ada.send({"op": "task_cancel", "task_id": "first"})
        self.assertEqual(ada.wait_for("claim_lost")["cause"], "cancelled")
        server.signal(signal.SIGKILL)
        server.wait()
        self.serve(listen=self.endpoint)
        self.expect(3, "task", "claim")
        self.assertRegex(self.out("claim", "ls"), r"~task/first +\(stopping\)")
        self.assertTrue(ada.ask(id=2, op="claim_release", pattern="~task/first", token=token)["ok"])
        self.assertEqual(self.json("task", "claim")["task_id"], "second")

    def test_an_agent_at_the_end_of_its_input_waits_for_its_report(self) -> None:
        server = self.serve()
        self.add("count")
        ada = self.attached_agent("ada", "--timeout", "100ms")
        ada.ask(id=1, op="task_claim", ttl="1h")
        server.signal(signal.SIGKILL)
        server.wait()
        ada.send({"op": "task_done", "task_id": "count", "result": 7})
        ada.close_input()
        self.expect(5, "task", "ls", "--timeout", "2s")  # outlasts the agent's timeout
        self.serve(listen=self.endpoint)
        self.assertEqual(ada.wait(), 0)
        self.assertEqual(self.json("task", "show", "count")["result"], 7)

    def test_a_chain_is_cancelled_on_request(self) -> None:
        self.serve("--memory")
        self.add("a", "--body", '{"state":"done"}')
        self.add("b", "--after", "a")
        self.add("c", "--after", "b")
        self.assertIn("dependents", self.expect(4, "task", "cancel", "b").stderr)
        self.out("task", "cancel", "b", "--dependents")
        self.assertEqual([task["id"] for task in self.json("task", "ls")["tasks"]], ["a"])

    def test_the_end_of_a_failures_output_is_shown_as_text(self) -> None:
        self.serve("--memory")
        self.add("t")
        token = str(self.json("task", "claim")["token"])
        self.out("task", "fail", "t", "--token", token, "--no-retry", "--why", "€" * 1000,
                 "--output", "€" * 5000 + "\n\x1b[2Jboom\n")
        failure, = self.json("task", "show", "t")["failures"]
        self.assertEqual(failure["why"], "€" * 341)
        self.assertEqual(failure["output"], "€" * 1362 + "\n\x1b[2Jboom\n")
        shown = self.out("task", "show", "t")
        self.assertRegex(shown, r"(?s)^t: dead\n.*\nlast output:\n  €+\n  \S+boom\n")
        self.assertNotIn("\x1b", shown)

    def test_an_ended_task_is_deleted_after_the_configured_time(self) -> None:
        self.serve("--memory", config='[limits]\nended_task_time = "1s"\n')
        self.add("t")
        self.out("task", "cancel", "t")
        self.until(lambda: self.waggle("task", "show", "t").returncode == 3, "the task is deleted")
        self.assertIn("limits.ended_task_time", self.expect(3, "task", "wait", "t").stderr)


if __name__ == "__main__":
    program.main()
