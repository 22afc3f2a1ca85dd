"""One cause gives the same reason, whichever command meets it."""

import json

import program


class Reasons(program.Case):
    def reason(self, *arguments):
        return json.loads(self.waggle(*arguments, "--json", patient=True).stdout)["reason"]

    def test_a_worker_reports_a_cancelled_task_as_cancelled(self):
        self.serve("--memory")
        self.out("task", "add", "work", "--id", "t")
        done = self.waggle("task", "run", "--json", "--", program.PROGRAM, "task", "cancel", "t")
        self.assertIn('"outcome":"cancelled"', done.stderr)

    def test_a_task_report_gets_the_reasons_that_a_put_gets(self):
        self.serve("--memory")
        self.out("state", "incr", "count")
        self.out("claim", "take", "locked")
        task = self.out("task", "add", "work").strip()
        token = self.json("task", "claim")["token"]
        for key, reason in (("count", "type_mismatch"), ("locked", "claimed")):
            self.assertEqual(self.reason("state", "put", key, "1"), reason)
            self.assertEqual(
                self.reason("task", "done", task, "--token", token, "--write", f"{key}=1"), reason)
        self.assertEqual(self.reason("state", "put", "locked", "1", "--token", 99), "stale_token")
        self.assertEqual(self.reason("task", "done", task, "--token", 99), "stale_token")


if __name__ == "__main__":
    program.main()
