"""`waggle why` follows chains of waits to their circles and roots, and judges progress."""

import contextlib
import json
import signal
import time

import program
from why_test import RULES, Fields, WhyCase, names

SOON = ("--min-age", "1ms")


class StallCase(WhyCase):
    def take(self, worker: program.Process, task: str, **arguments: object) -> None:
        self.call(worker, "task_add", task_id=task, title="t", **arguments)
        self.call(worker, "task_claim", task_id=task, ttl="1h")

    def ask(self, agent: program.Process, to: str) -> None:
        self.call(agent, "message_send", to=to, body="?", message_id=f"for-{to}")
        self.begin_call(agent, "message_receive", reply_to=f"for-{to}", wait="1h")

    def says(self, words: str, *arguments: str) -> None:
        with contextlib.suppress(AssertionError):
            self.until(lambda: words in self.out("why", *arguments), words)
        self.assertIn(words, self.out("why", *arguments))


class Circles(StallCase):
    def test_a_subtask_is_deadlocked_only_once_every_worker_waits(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.take(ada, "a")
        self.take(bob, "b")
        self.call(ada, "task_add", task_id="child", title="t")
        self.begin_call(ada, "task_wait", task_id=["child"], wait="1h")
        self.says("'ada' waits for task 'child'", "ada")
        self.says("'bob' holds task 'b'. The task has run", *SOON)
        self.assertNotIn("deadlock", self.causes(*SOON))
        self.begin_call(bob, "task_wait", task_id=["child"], wait="1h")
        self.assertIn("child", names(self.found("deadlock", *SOON)["on"]))
        self.assertEqual(self.causes(*SOON), ["deadlock"])

    def test_a_command_waits_for_a_subtask_in_its_own_full_group(self) -> None:
        self.begin()
        for task in ("parent", "child"):
            self.out("task", "add", "t", "--id", task, "--group", "api", "--concurrency", 1)
        self.background("task", "run", "--count", "1", "--", "waggle", "task", "wait", "child")
        finding = self.found("deadlock", *SOON)
        self.assertEqual(names(finding["on"]), ["child", "parent"])
        self.assertIn("group 'api' is full at its limit of 1, set by task", finding["text"])

    def test_a_circle_passes_through_a_claim_a_task_a_question_and_a_vote(self) -> None:
        self.begin()
        lead, ada, bob, cy = (self.attached_agent(name) for name in ("lead", "ada", "bob", "cy"))
        self.call(lead, "claim", pattern="src/*", ttl="1h")
        self.take(ada, "edit")
        self.begin_call(lead, "task_wait", task_id=["edit"], wait="1h")
        self.ask(ada, "bob")
        self.call(bob, "propose", title="t", electorate=["cy"], open_for="1h")
        self.wait_for_claim(cy, "src/a")
        finding = self.found("deadlock", *SOON)
        self.assertEqual(names(finding["blocked"]), ["cy", "lead", "ada", "bob"])
        self.follow(finding)
        self.assertNotIn("deadlock", self.causes(*SOON))


class Roots(StallCase):
    def test_only_the_root_of_a_chain_is_a_stalled_holder(self) -> None:
        self.begin()
        self.out("claim", "take", "src/*", "--as", "ada", "--ttl", "7d")
        self.assertEqual(self.causes(*SOON), [])
        bob = self.attached_agent("bob")
        self.take(bob, "edit")
        self.wait_for_claim(bob, "src/a")
        finding = self.found("stalled_holder", *SOON)
        self.assertEqual((names(finding["blocked"]), names(finding["on"])),
                         (["bob", "edit"], ["ada", "src/*"]))
        self.follow(finding)
        self.says("'bob' holds task 'edit'. The task has run", *SOON)

    def test_an_acknowledged_question_lacks_its_reply_until_it_is_sent(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.ask(ada, "bob")
        self.call(bob, "message_ack", message_ids=["for-bob"])
        self.assertEqual(names(self.found("missing_reply", *SOON)["on"]), ["bob"])
        self.call(bob, "message_send", reply_to="for-bob", body="!")
        self.assertNotIn("missing_reply", self.causes(*SOON))

    def test_tasks_that_loop_or_start_late_are_found_until_they_are_cancelled(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        self.call(ada, "task_add", task_id="loop", title="t")
        for _ in range(3):
            self.call(ada, "task_claim", ttl="1h")
            self.call(ada, "claim_release", pattern="~task/loop")
        self.assertIn("started 3 times", self.found("failing_task", *SOON)["text"])
        self.out("task", "cancel", "loop")
        self.take(ada, "retry")
        self.call(ada, "task_fail", task_id="retry", why="no route", retry_after="1h")
        self.assertIn("no route", self.found("failing_task", *SOON)["text"])
        self.out("task", "cancel", "retry")
        self.out("task", "add", "t", "--id", "late", "--not-before", "1h")
        self.assertEqual(self.causes(*SOON), [])
        self.begin_call(ada, "task_wait", task_id=["late"], wait="1h")
        self.follow(self.found("delayed_task", *SOON))
        self.out("task", "cancel", "late")
        self.assertEqual(self.causes(*SOON), [])

    def test_a_worker_that_stopped_asking_is_named(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        self.take(ada, "first")
        self.call(ada, "task_done", task_id="first")
        self.out("task", "add", "t", "--id", "next")
        self.assertEqual(names(self.found("no_worker", *SOON)["on"]), ["ada"])
        self.says("'ada' could take it", "next")

    def test_a_round_names_the_member_that_does_not_answer(self) -> None:
        self.begin()
        self.attached_agent("ada").signal(signal.SIGSTOP)
        self.background("sync", "route", "--timeout", "5m")
        self.assertEqual(names(self.found("missing_reply", *SOON)["on"]), ["ada"])

    def test_rounds_that_keep_failing_are_found_until_one_succeeds(self) -> None:
        self.serve(config='[[policy]]\nprefix = "k"\nstrategy = "quorum"\nvoters = ["a", "b"]\n')
        self.call(self.attached_agent("a"), "offer", key="k", value=1)
        for _ in range(2):
            self.waggle("sync", "k")
        self.assertIn("no_quorum", self.found("failing_rounds", "k")["text"])
        self.call(self.attached_agent("b"), "offer", key="k", value=1)
        self.out("sync", "k")
        self.assertEqual(self.causes(), [])

    def test_an_unapplied_proposal_is_found_until_its_key_is_written(self) -> None:
        def propose() -> str:
            return self.out("propose", "t", "--electorate", "ada", "--option", "n", "--option", "s",
                            "--write-choice", "site", "--for", "1h").strip()

        self.begin()
        first = propose()
        token = self.json("claim", "take", "site", "--ttl", "1h")["token"]
        self.out("vote", first, "n", "--id", "ada")
        self.assertEqual(names(self.found("unapplied_proposal", "site")["on"]), [first])
        self.out("claim", "release", "site", "--token", token)
        self.out("vote", propose(), "n", "--id", "ada")
        self.assertEqual(self.causes(*SOON), [])

    def test_a_worker_that_keeps_returning_a_task_is_named(self) -> None:
        self.begin()
        self.out("task", "add", "t")
        for _ in range(3):
            self.expect(127, "task", "run", "--as", "ada", "--", "./absent")
        self.assertIn("'ada' gives it back", self.found("failing_task", *SOON)["text"])

    def test_repeated_refusals_are_found_and_hidden_like_their_keys(self) -> None:
        rules = self.directory / "rules.toml"
        rules.write_text(RULES)
        self.begin("--access-rules", rules)
        ada, bob, eve = (self.attached_agent(name) for name in ("ada", "bob", "eve"))
        self.call(ada, "claim", pattern="secret/door", ttl="1h")
        self.take(ada, "secret-job")

        def refused(agent: program.Process, op: str, **arguments: object) -> str:
            self.call(agent, op, **arguments)
            return str(self.out("why", *SOON))

        self.until(lambda: "refused requests" in refused(eve, "put", key="open/a", value=1), "rule")
        self.until(lambda: "); 'ada' holds 'secret/door'"
                   in refused(bob, "claim", pattern="secret/door", ttl="1h"), "polling")
        self.begin_call(bob, "task_wait", task_id=["secret-job"], wait="1h")
        self.says("waits for task 'secret-job'", *SOON)
        replies = [self.call(eve, "why", min_age="1ms", **subject)
                   for subject in ({}, {"subject": "ada"}, {"subject": "bob"})]
        self.assertNotIn("secret", json.dumps(replies))

    def test_a_full_state_is_found_until_keys_are_deleted(self) -> None:
        self.serve("--memory", config='[limits]\nstate_bytes_max = "1MiB"')
        ada = self.attached_agent("ada")
        for key in "ab":
            self.call(ada, "put", key=key, value="x" * 600_000)
        self.assertIn("limits.state_bytes_max", self.found("limit_reached")["text"])
        self.out("state", "rm", "a")
        self.assertEqual(self.causes(), [])

    def test_a_dead_task_does_not_block_one_that_runs_always(self) -> None:
        self.begin()
        self.kill_task("dead")
        self.take(self.attached_agent("ada"), "runs")
        self.out("task", "add", "t", "--id", "tidy", "--after", "dead", "--after", "runs",
                 "--always")
        self.assertEqual(self.causes(), ["dead_task"])
        self.assertEqual(self.causes("tidy"), ["task_wait"])
        self.assertNotIn("dead", self.out("why", "tidy"))


class Facts(StallCase):
    def test_the_long_hold_of_a_live_holder_is_a_fact_without_a_release(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.call(ada, "claim", pattern="src/*", ttl="1h")
        self.take(bob, "edit")
        self.wait_for_claim(bob, "src/a")
        self.says("which 'ada' holds as 'src/*'. The claim has been held for", *SOON)
        self.assertEqual(self.causes(*SOON), [])
        self.assertNotIn("claim release", self.out("why", "bob", *SOON))

    def test_slow_workers_are_no_finding_unless_they_are_silent(self) -> None:
        self.begin()
        lead, ada = self.attached_agent("lead"), self.attached_agent("ada")
        self.take(ada, "a", group="api", concurrency=1)
        self.call(lead, "task_add", task_id="b", title="t", group="api", concurrency=1)
        self.call(lead, "task_add", task_id="c", title="t")
        self.begin_call(lead, "task_wait", task_id=["b", "c"], wait="1h")
        self.says("'ada' holds task 'a'. The task has run without a checkpoint", *SOON)
        self.says("for a place in group 'api'", *SOON)
        self.assertEqual(self.causes(*SOON), [])
        self.out("task", "claim", "--as", "bob", "--ttl", "1h")
        self.assertEqual(names(self.found("stalled_holder", *SOON)["on"]), ["c", "bob"])

    def test_a_rate_limit_is_a_fact_and_a_pause_is_found_until_it_ends(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        self.take(ada, "a", group="api", rate="1/h")
        self.call(ada, "task_add", task_id="b", title="t", group="api", rate="1/h")
        self.call(ada, "task_add", task_id="c", title="t", after=["b"])
        self.call(ada, "task_done", task_id="a")
        self.begin_call(ada, "task_wait", task_id=["c"], wait="1h")
        for subject in ((), ("b",), ("c",)):
            self.says("rate limit of 1/h, set by task 'b'", *subject, *SOON)
            self.assertEqual(self.causes(*subject, *SOON), [])
        self.out("task", "pause", "api")
        self.assertEqual(self.causes(*SOON), ["paused_group"])
        self.follow(self.found("paused_group", "c"))
        self.assertEqual(self.causes(*SOON), [])

    def test_a_waiting_task_names_the_task_that_sets_the_limit_of_its_group(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        self.take(ada, "a", group="api", concurrency=8)
        for task, limit in (("b", 8), ("strict", 1)):
            self.call(ada, "task_add", task_id=task, title="t", group="api", concurrency=limit)
        self.assertIn("limit is 1, set by task 'strict'", self.found("full_group", "b")["text"])

    def test_workers_whose_filters_match_nothing_are_named(self) -> None:
        self.begin()
        self.out("task", "add", "t", "--id", "build_1")
        self.background("task", "run", "--as", "cc", "--of", "build-*", "--wait", "1h",
                        "--", "true")
        self.says("'cc' asked only for ids that match 'build-*'", *SOON)
        self.begin_call(self.attached_agent("ada"), "task_claim", of="build", wait="1h")
        self.says("'build'", *SOON)
        self.assertIn("--of", self.found("no_worker", *SOON)["advice"])

    def test_an_answer_that_reaches_a_bound_says_so(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        for number in range(1001):
            self.begin_call(ada, "task_add", task_id=f"t{number}", title="t", needs=[f"n{number}"])
        self.says("causes may be missing")
        self.assertNotIn("incomplete", self.json("why", "t999"))


class Progress(StallCase):
    def test_a_standstill_without_a_circle_or_root_shows_the_oldest_holder(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        for task in "ab":
            self.take(ada, task)
        self.call(ada, "task_add", task_id="child", title="t")
        self.begin_call(ada, "task_wait", task_id=["child"], wait="1h")
        finding = self.found("standstill", *SOON)
        self.assertIn("'ada' holds task 'a'", finding["text"])
        self.follow(finding)

    def test_nothing_is_stuck_only_with_progress_since_the_start(self) -> None:
        def progress() -> str:
            return str(self.json("why", "--min-age", "1h")["progress"])

        coordinator = self.serve()
        tokens = {}
        for task in "abc":
            self.out("task", "add", "t", "--id", task)
            tokens[task] = self.json("task", "claim", "--as", "ada", "--ttl", "1h")["token"]
        self.assertRegex(self.out("why", "--min-age", "1h"), "(?s)no sign of progress.*task 'a'")
        self.out("task", "done", "a", "--token", tokens["a"])
        self.assertEqual(progress(), "recent")
        coordinator.end()
        self.serve()
        self.assertEqual(progress(), "none")
        self.out("claim", "renew", "~task/b", "--token", tokens["b"], "--checkpoint", "half")
        self.assertEqual(progress(), "recent")
        for task in "bc":
            self.out("task", "done", task, "--token", tokens[task])
        self.assertEqual(progress(), "idle")

    def test_the_writes_of_others_are_no_progress_of_waiting_agents(self) -> None:
        self.begin()
        self.out("task", "add", "t", "--not-before", "10h")
        self.assertEqual(self.json("why", "--min-age", "1h")["progress"], "recent")
        self.begin_call(self.attached_agent("ada"), "message_receive", wait="1h")
        self.out("state", "put", "heartbeat", "1")
        self.says("no sign of progress", "--min-age", "1h")

    def test_long_tasks_in_a_full_group_and_mail_for_their_lead_are_no_findings(self) -> None:
        def early_findings(allowed_millis: int) -> list[Fields]:
            return [finding for finding in self.findings("--min-age", "200ms")
                    if finding["cause"] == "unread_mail" or finding["age_ms"] < allowed_millis]

        self.begin()
        lead, ada = self.attached_agent("lead"), self.attached_agent("ada")
        for task in "abc":
            self.call(lead, "task_add", task_id=task, title="t", group="api", concurrency=1)
        self.call(ada, "message_send", to="lead", body="started")
        # The first task gets ten times the minimum age, and the second thrice the first's time.
        for task, allowed_millis in (("a", 2000), ("b", 1200)):
            self.call(ada, "task_claim", ttl="1h")
            time.sleep(0.4)
            self.assertEqual(early_findings(allowed_millis), [])
            self.call(ada, "task_done", task_id=task)

    def test_a_waiting_command_may_put_off_its_mail_but_not_keep_receiving_it(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        self.out("task", "add", "t", "--id", "job")
        self.out("message", "receive", "--as", "lead")
        self.call(ada, "message_send", to="lead", body="started")
        self.found("unread_mail", *SOON)
        self.background("task", "wait", "job")
        self.until(lambda: "unread_mail" not in self.causes(*SOON), "the lead waits")
        for _ in range(3):
            self.out("message", "receive", "--as", "lead")
        self.found("unread_mail", *SOON)


if __name__ == "__main__":
    program.main()
