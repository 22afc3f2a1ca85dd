"""`waggle why` finds each cause of a stuck team, and its advice works."""

import itertools
import json
import pathlib
import signal
import subprocess
import time
from typing import Any

import program
import reply_case

Fields = dict[str, Any]

POLICIES = """
[[policy]]
prefix = "plan"
strategy = "manual"
[[policy]]
prefix = "secret/"
strategy = "manual"
"""
RULES = """
[[rule]]
agents = ["ada", "bob", "~client"]
allow = ["read", "write", "claim", "sync", "propose", "vote"]
[[rule]]
agents = ["eve"]
keys = ["open/*", "~task/open*", "~claim/*", "~proposal/*"]
allow = ["read"]
"""
LONG = {"ttl": "1h", "wait": "1h"}


def names(things: list[Fields]) -> list[str]:
    return [thing["name"] for thing in things]


class WhyCase(reply_case.ReplyCase):
    ids = itertools.count()

    def begin(self, *arguments: object, heartbeat: str = program.LONG_HEARTBEAT) -> None:
        self.serve("--memory", *arguments, config=POLICIES, heartbeat=heartbeat)

    def call(self, agent: program.Process, op: str, /, **arguments: object) -> Fields:
        line = agent.ask(id=next(self.ids), op=op, **arguments)
        self.lines.check_reply(op, line)
        reply: Fields = line.get("result", line)
        return reply

    def begin_call(self, agent: program.Process, op: str, /, **arguments: object) -> None:
        agent.send({"id": next(self.ids), "op": op, **arguments})

    def wait_for_claim(self, agent: program.Process, pattern: str) -> None:
        self.begin_call(agent, "claim", pattern=pattern, **LONG)
        agent.wait_for("claim_waits")

    def findings(self, *arguments: str) -> list[Fields]:
        findings: list[Fields] = self.json("why", *arguments)["findings"]
        return findings

    def causes(self, *arguments: str) -> list[str]:
        return [finding["cause"] for finding in self.findings(*arguments)]

    def found(self, cause: str, *arguments: str) -> Fields:
        self.until(lambda: cause in self.causes(*arguments), cause)
        [finding] = [one for one in self.findings(*arguments) if one["cause"] == cause]
        for field in ("blocked", "text", "advice", "since_ms", "commands"):
            self.assertTrue(finding[field], field)
        return finding

    def shell_environment(self) -> dict[str, str]:
        env: dict[str, str] = program.environment(
            HOME=self.directory, WAGGLE_COORDINATOR=self.endpoint,
            WAGGLE_TIMEOUT=program.REQUEST_TIMEOUT)
        env["PATH"] = f"{pathlib.Path(program.PROGRAM).parent}:{env['PATH']}"
        return env

    def follow(self, finding: Fields, **env: str) -> str:
        """Runs the suggested commands as they are printed."""
        done = subprocess.run(["bash", "-ec", "\n".join(finding["commands"])], text=True,
                              env=self.shell_environment() | env, cwd=self.directory,
                              capture_output=True, timeout=program.PATIENCE)
        self.assertEqual(done.returncode, 0, f"{finding['commands']}: {done.stderr}")
        return done.stdout

    def background(self, *arguments: str) -> program.Process:
        process: program.Process = self.start(*arguments, env=self.shell_environment())
        return process

    def held(self, pattern: str) -> None:
        self.until(lambda: self.json("claim", "ls", pattern)["claims"], f"{pattern} is held")

    def kill_task(self, task: str, *arguments: str) -> None:
        self.out("task", "add", "t", f"--id={task}", "--retries", "0", *arguments)
        self.expect(1, "task", "run", "--count", "1", *arguments, "--", "false")

    def park(self, ada: program.Process, bob: program.Process, key: str) -> None:
        self.call(ada, "offer", key=key, value=1)
        self.call(bob, "offer", key=key, value=2)
        self.call(ada, "sync", keys=[key], timeout="30s")


class Claims(WhyCase):
    def test_a_deadlock_names_its_cycle_and_ends_with_the_suggested_release(self) -> None:
        self.begin()
        agents = {name: self.attached_agent(name) for name in ("ada", "bob", "cy", "dan")}
        patterns = {"ada": "-a b'$(false)`false`\x1b\n/*", "bob": "b", "cy": "~path/src/*.c"}
        for name, pattern in patterns.items():
            self.call(agents[name], "claim", pattern=pattern, ttl="1h")
        self.wait_for_claim(agents["ada"], "b")
        self.wait_for_claim(agents["dan"], "b")
        self.wait_for_claim(agents["bob"], "~path/src/main.c")
        self.assertEqual(self.causes("--min-age", "0s"), [])
        self.assertEqual(names(self.found("claim_wait", "dan")["on"]), ["bob"])
        waiters = self.json("claim", "ls", "b")["waiters"]
        self.assertEqual([(one["agent"], one["place"]) for one in waiters],
                         [("ada", 1), ("dan", 2)])
        self.assertRegex(self.out("claim", "ls"), r"\nb +dan +2 ")

        self.wait_for_claim(agents["cy"], patterns["ada"])
        # One caller of an agent may be working while another waits.
        self.assertEqual(self.causes("--min-age", "1h"), [])
        finding = self.found("deadlock", "--min-age", "0s")
        self.assertIn("may be", finding["text"])
        self.assertEqual(names(finding["blocked"]), ["ada", "bob", "cy"])
        self.assertIn("'ada' waits for 'b', which 'bob' holds", finding["text"])
        self.assertNotIn("\x1b", self.out("why", "ada"))
        for subject in ("ada", "dan", "b"):
            self.assertIn("deadlock", self.causes(subject))
        self.follow(finding)
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_deadlock_can_pass_through_the_order_of_the_queue(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.call(ada, "claim", pattern="x/1", ttl="1h")
        self.wait_for_claim(bob, "x/*")
        self.wait_for_claim(ada, "x/2")
        finding = self.found("deadlock", "--min-age", "0s")
        self.assertIn("'ada' waits for 'x/2' behind 'bob'", finding["text"])
        self.follow(finding)
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_nested_claim_runs_deadlock_but_runs_that_share_a_name_do_not(self) -> None:
        self.begin()
        for _ in range(2):
            self.background("claim", "run", "turn", "--as", "ada", "--wait", "1h", "--", "cat")
        self.held("turn")
        self.found("claim_wait", "turn")
        for outer, inner in ("ab", "ba"):
            self.background("claim", "run", outer, "--", "sh", "-c",
                            f"until [ -e go ]; do sleep 0.1; done; "
                            f"exec waggle claim run {inner} --wait 1h -- true")
            self.held(outer)
        (self.directory / "go").touch()
        finding = self.found("deadlock", "--min-age", "1h")
        self.assertCountEqual(names(finding["on"]), ["a", "b"])
        self.follow(finding)
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_crashed_member_is_found_with_what_it_holds(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        patterns = ["-a b'$(false)", "line\nend'\\é", "~path/my src/*.c"]
        for pattern in patterns:
            self.call(ada, "claim", pattern=pattern, ttl="1h")
        self.wait_for_claim(bob, patterns[0])
        ada.signal(signal.SIGKILL)
        finding = self.found("crashed_worker")
        self.assertEqual(names(finding["on"]), ["ada"])
        self.assertEqual(names(finding["blocked"]), [*patterns, "bob"])
        self.assertIn("crashed_worker", self.causes("bob"))
        self.follow(finding)
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_crashed_task_run_is_found_but_a_finished_task_claim_is_not(self) -> None:
        self.begin()
        for task in ("first", "second"):
            self.out("task", "add", "t", "--id", task)
        self.out("task", "claim", "--ttl", "1h")
        name = "w" * 60  # too long to be part of a client's id
        worker = self.background("task", "run", "--as", name, "--ttl", "1h", "--", "sleep", "60")
        self.held("~task/second")
        self.assertEqual(self.causes("--min-age", "0s"), [])
        worker.signal(signal.SIGKILL)
        finding = self.found("crashed_worker")
        self.assertEqual((names(finding["blocked"]), names(finding["on"])), (["second"], [name]))
        self.assertEqual(self.causes("second"), ["crashed_worker"])
        self.follow(finding)
        self.assertEqual(self.causes(), [])
        self.out("task", "run", "--", "true")

    def test_frozen_workers_are_found_until_they_resume(self) -> None:
        self.begin(heartbeat="2s")
        for task in ("first", "second"):
            self.out("task", "add", "t", "--id", task)
        member = self.attached_agent("member")
        self.call(member, "task_claim", ttl="1h")
        command = self.background("task", "run", "--as", "command", "--ttl", "1h", "--",
                                  "sleep", "60")
        self.held("~task/second")
        for worker in (member, command):
            worker.signal(signal.SIGSTOP)
        self.assertEqual(names(self.found("frozen_worker", "first")["on"]), ["member"])
        member.signal(signal.SIGCONT)
        self.assertEqual(names(self.found("frozen_worker", "command")["blocked"]), ["second"])
        command.signal(signal.SIGCONT)
        self.until(lambda: not self.causes(), "both are heard again")

    def test_a_claim_that_outlives_its_session_is_judged_by_its_renewals(self) -> None:
        self.begin(heartbeat="2s")
        self.out("task", "add", "t", "--id", "job")
        worker = self.attached_agent("worker")
        grant = self.call(worker, "task_claim", ttl="1h", renew=False, survive_rejoin=True)

        def renew() -> None:
            self.call(worker, "claim_renew", pattern="~task/job", token=grant["token"])

        renew()
        time.sleep(1.2)  # shows a rhythm of renewals, as the TypeScript worker has
        renew()
        self.assertEqual(names(self.found("frozen_worker")["blocked"]), ["job"])
        renew()
        self.assertEqual(self.causes("job"), [])
        worker.close_input()
        self.follow(self.found("crashed_worker"))
        self.assertNotIn("crashed_worker", self.causes())


class Tasks(WhyCase):
    def test_a_worker_that_polls_has_its_capabilities_between_its_requests(self) -> None:
        self.begin()
        self.out("state", "put", "key", "value")
        self.expect(3, "task", "claim", "--can", "gpu")
        self.out("task", "add", "t", "--needs", "gpu")
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_capability_is_missing_until_a_worker_has_it(self) -> None:
        self.begin()
        self.out("task", "add", "t", "--id", "train", "--needs", "gpu")
        self.out("task", "add", "t", "--id", "report", "--after", "train")
        self.background("task", "run", "--can", "cpu", "--wait", "1h", "--count", "1", "--", "true")
        self.assertEqual(self.causes("--min-age", "1h"), [])
        finding = self.found("missing_capability", "--min-age", "0s")
        self.assertEqual((names(finding["blocked"]), names(finding["on"])), (["train"], ["gpu"]))
        self.assertEqual(self.causes("report"), ["missing_capability"])
        self.assertIn("train", self.follow(finding))

        ada = self.attached_agent("ada")
        self.call(ada, "agent_describe", capabilities=["gpu"])
        self.assertNotIn("missing_capability", self.causes("--min-age", "0s"))
        self.assertEqual(names(self.found("no_worker", "train")["on"]), ["ada"])
        self.out("task", "run", "--can", "gpu", "--count", "1", "--", "true")
        self.out("task", "wait", "report")
        self.assertEqual(self.out("why", "train"), "Task 'train' is done.\nNothing is stuck.\n")

    def test_a_full_group_names_its_holders(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        for task in ("a", "b", "c"):
            self.call(ada, "task_add", task_id=task, title="t", group="api", concurrency=2)
        self.call(ada, "task_add", task_id="last", title="t", after=["a"])
        for _ in range(2):
            self.call(ada, "task_claim", ttl="1h")
        reply = self.json("why", "--min-age", "1h")
        self.assertEqual((reply["findings"], reply["omitted"], reply["short_waits"]), ([], 0, 1))
        finding = self.found("full_group", "--min-age", "0s")
        self.assertEqual(names(finding["blocked"]), ["c"])
        self.assertIn("'a' (worker 'ada'), 'b' (worker 'ada')", finding["text"])
        self.assertEqual(self.causes("c"), ["full_group"])
        self.assertEqual(names(self.found("task_wait", "last")["on"]), ["a", "ada"])
        self.follow(finding)
        self.call(ada, "task_done", task_id="a")
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_dead_dependency_is_found_through_a_chain_in_any_swarm(self) -> None:
        self.begin()
        swarm = ("--swarm", "it's")
        self.kill_task("-fetch", *swarm)
        self.assertEqual(self.causes(*swarm), ["dead_task"])
        self.out("task", "add", "t", "--id", "parse", "--after=-fetch", *swarm)
        self.out("task", "add", "t", "--id", "report", "--after", "parse", *swarm)
        self.assertEqual(self.causes("report", *swarm), ["dead_dependency"])
        finding = self.found("dead_dependency", *swarm, "--coordinator", self.endpoint)
        self.assertEqual(names(finding["blocked"]), ["parse", "report"])
        self.assertIn("exit code 1", finding["text"])
        self.follow(finding, WAGGLE_COORDINATOR="")
        self.out("task", "run", *swarm, "--", "true")
        self.assertEqual(self.causes("--min-age", "0s", *swarm), [])


class Team(WhyCase):
    def test_unread_mail_is_found_and_listed_with_the_agents(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        self.call(ada, "agent_describe", status="reading")
        self.out("message", "receive", "--as", "gone's")
        for to in ("ada", "gone's", "gone's"):
            self.call(ada, "message_send", to=to, body="hello")
        listing = self.call(ada, "agent_list")
        self.assertEqual([(one["agent"], one["unread"])
                          for one in listing["agents"] + listing["offline"]],
                         [("ada", 1), ("gone's", 2)])
        self.assertRegex(self.out("agent", "ls"), r"UNREAD.*\nada .* 1 .*reading\ngone's .* 2 ")
        [item] = self.call(ada, "agent_page")["items"]
        self.assertEqual((item["unread"], item["status"]), (1, "reading"))
        self.assertEqual(self.causes("--min-age", "1h"), [])

        finding = self.found("unread_mail", "gone's")
        self.assertIn("2 unacknowledged messages and is not connected", finding["text"])
        self.assertIn("hello", self.follow(finding))
        self.assertIn("hello", self.follow(self.found("unread_mail", "--min-age", "0s")))
        [message] = self.call(ada, "message_receive")["messages"]
        self.out("message", "ack", message["message_id"], "--as", "ada")
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_parked_conflict_ends_with_the_suggested_resolution(self) -> None:
        self.begin()
        self.park(self.attached_agent("ada"), self.attached_agent("bob"), "plan")
        finding = self.found("parked_conflict")
        self.assertEqual(names(finding["blocked"]), ["plan"])
        self.assertEqual(self.causes("plan"), ["parked_conflict"])
        self.follow(finding)
        self.assertEqual(self.causes(), [])

    def test_missing_voters_are_named_until_they_vote(self) -> None:
        self.begin()
        self.out("propose", "move", "--id", "move", "--electorate", "ada,bob,cy", "--for", "1h",
                 "--threshold", "unanimous", "--write", "route=north")
        self.out("vote", "move", "for", "--id", "ada")
        finding = self.found("missing_voters", "--min-age", "0s")
        self.assertEqual(names(finding["on"]), ["bob", "cy"])
        for subject in ("bob", "route", "move"):
            self.assertEqual(self.causes(subject), ["missing_voters"])
        self.follow(finding)
        for voter in ("bob", "cy"):
            self.out("vote", "move", "for", "--id", voter)
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_a_round_waits_for_offers_until_they_are_made(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.call(ada, "offer", key="route", value=1)
        sync = self.background("sync", "route", "--min-offers", "2", "--timeout", "5m", "--json")
        self.until(lambda: [names(one["on"]) for one in self.findings("--min-age", "0s")]
                   == [["bob"]], "only bob's offer is missing")
        self.follow(self.found("missing_offers", "route"))
        self.call(bob, "offer", key="route", value=1)
        self.assertEqual(sync.wait(), 0)
        self.assertEqual(self.causes("--min-age", "0s"), [])

    def test_rounds_that_keep_timing_out_name_the_silent_member(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        ada.signal(signal.SIGSTOP)
        for causes in ([], ["round_timeouts"]):
            self.expect(6, "sync", "route", "--timeout", program.BRIEF_TIMEOUT)
            self.assertEqual(self.causes(), causes)
        finding = self.found("round_timeouts")
        self.assertEqual((names(finding["blocked"]), names(finding["on"])), (["route"], ["ada"]))
        self.follow(finding)
        ada.signal(signal.SIGCONT)
        self.out("sync", "route", "--timeout", "30s")
        self.assertEqual(self.causes(), [])


class Answers(WhyCase):
    def test_a_healthy_busy_swarm_has_no_finding(self) -> None:
        self.begin()
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.call(ada, "claim", pattern="leader", ttl="1h")
        self.wait_for_claim(bob, "leader")
        workers = self.background("task", "run", "--workers", "3", "--can", "a", "--can", "b",
                                  "--wait", "1h", "--", "waggle", "claim", "run", "file",
                                  "--wait", "1h", "--", "true")
        self.addCleanup(workers.process.wait, program.PATIENCE)
        self.addCleanup(workers.signal, signal.SIGTERM)
        self.call(ada, "task_add", task_id="0", title="t")
        self.out("task", "wait", "0")
        for number in range(1, 40):
            self.call(ada, "task_add", task_id=str(number), title="t", needs=["ab"[number % 2]],
                      after=[str(number // 4)], group="api", concurrency=2)
            self.call(ada, "message_send", to="bob", body=number, message_id=f"m{number}")
            self.call(ada, "offer", key="route", value=number)
            self.call(ada, "sync", keys=["route"], timeout="30s")
            self.assertEqual(self.call(ada, "why")["findings"], [])
            self.call(bob, "message_ack", message_ids=[f"m{number}"])
        self.assertRegex(self.out("why"), "^Nothing is stuck.\n")

    def test_a_restart_keeps_stored_causes_and_assumes_little_about_a_busy_worker(self) -> None:
        coordinator = self.serve()
        self.kill_task("dead")
        for task in ("first", "second"):
            self.out("task", "add", "t", "--id", task, "--needs", "gpu")
        self.out("task", "claim", "--can", "gpu", "--ttl", "1h")
        self.assertEqual(self.causes("--min-age", "0s"), ["dead_task"])
        coordinator.end()
        self.serve()
        self.out("task", "add", "t", "--id", "third", "--needs", "arm")
        finding = self.found("missing_capability", "--min-age", "0s")
        self.assertEqual(names(finding["blocked"]), ["third"])
        self.assertIn("busy worker are unknown", finding["text"])
        self.assertEqual(self.causes("--min-age", "0s"), ["missing_capability", "dead_task"])

    def test_it_says_when_workers_may_still_return(self) -> None:
        coordinator = self.serve(heartbeat="1m")
        self.out("task", "add", "t", "--id", "t")
        worker = self.attached_agent("w")
        self.call(worker, "task_claim", ttl="1h")
        self.assertNotIn("rejoining", self.json("why"))
        coordinator.end()
        worker.end()
        self.serve(heartbeat="1m")
        self.assertTrue(self.json("why")["rejoining"])
        self.assertNotIn("Nothing is stuck", self.out("why"))

    def test_findings_reveal_nothing_that_the_caller_may_not_read(self) -> None:
        rules = self.directory / "rules.toml"
        rules.write_text(RULES)
        self.begin("--access-rules", rules)
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.park(ada, bob, "secret/plan")
        self.kill_task("secret-dead")
        self.call(ada, "task_add", task_id="open-next", title="t", after=["secret-dead"])
        self.call(ada, "task_add", task_id="secret-gpu", title="t", needs=["secret"])
        for task in ("secret-holder", "open-waiter"):
            self.call(ada, "task_add", task_id=task, title="t", group="api", concurrency=1)
        self.call(ada, "task_claim", ttl="1h")
        self.call(ada, "message_send", to="bob", body="hello")
        self.out("propose", "t", "--id", "secret", "--for", "1h", "--write", "secret/key=1")
        for agent, own in ((ada, "secret/a"), (bob, "secret/b")):
            self.call(agent, "claim", pattern=own, ttl="1h")
        self.wait_for_claim(ada, "secret/b")
        self.wait_for_claim(bob, "secret/a")
        self.background("sync", "secret/round", "--min-offers", "2", "--timeout", "5m")
        self.found("missing_offers", "--min-age", "0s")
        self.assertEqual(self.causes("--min-age", "0s"),
                         ["deadlock", "dead_dependency", "missing_capability", "full_group",
                          "parked_conflict", "missing_voters", "missing_offers", "unread_mail"])

        eve = self.attached_agent("eve")
        whole = self.call(eve, "why", min_age="0s")
        self.assertEqual([one["cause"] for one in whole["findings"]], ["full_group"])
        self.assertEqual((whole["omitted"], whole["short_waits"]), (0, 0))
        replies = [self.call(eve, "why", subject=subject)
                   for subject in ("ada", "bob", "open-next", "open-waiter")]
        replies += [whole, self.call(eve, "agent_list"),
                    self.call(eve, "claim_list").get("waiters", {})]
        self.assertNotIn("unread", self.call(eve, "agent_show", agent="bob"))
        self.assertNotRegex(json.dumps(replies), "secret|unread")
        for subject in ("secret-dead", "secret/plan", "secret/a", "secret/round", "secret", "none"):
            self.assertEqual(self.call(eve, "why", subject=subject)["code"], "not_found", subject)

    def test_the_answer_is_bounded(self) -> None:
        self.begin()
        ada = self.attached_agent("ada")
        for number in range(300):
            self.begin_call(ada, "task_add", title="t", needs=[f"skill{number % 20}"])
        self.park(ada, self.attached_agent("bob"), "plan")
        for number in range(6):
            holder = self.attached_agent(f"holder{number}")
            for claim in range(10):
                self.call(holder, "claim", pattern=f"{number}/{claim}" + "'" * 200, ttl="1h")
            holder.signal(signal.SIGKILL)
            self.found("crashed_worker", f"holder{number}")
        reply = self.call(ada, "why", min_age="0s")
        self.assertLess(len(json.dumps(reply)), 40_000)
        self.assertEqual(len(reply["findings"]) + reply["omitted"], 20 + 1 + 6)
        self.assertEqual(reply["findings"][-1]["cause"], "parked_conflict")
        for finding in reply["findings"]:
            if finding["cause"] == "missing_capability":
                self.assertEqual((len(finding["blocked"]), finding["blocked_count"]), (8, 15))

    def test_bad_subjects_get_clear_errors(self) -> None:
        self.begin()
        self.out("state", "put", "plan", "north")
        self.assertRegex(self.out("why", "plan"), r"^Key 'plan' is at version \d+.\nNothing is")
        for subject in ("nobody", "~mailbox/ada", "~path/../x", "~task/", "~region/x"):
            self.assertIn("there is no task, key or agent", self.expect(3, "why", subject).stderr)
        self.expect(2, "why", "x" * 5000)
        self.expect(2, "why", "--min-age", "soon")

    def test_it_is_an_action_of_the_mcp_tool_swarm(self) -> None:
        self.begin()
        self.kill_task("fetch")
        server = self.background("mcp", "--id", "planner")
        server.send(
            {"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": {
                "protocolVersion": "2025-06-18", "capabilities": {},
                "clientInfo": {"name": "test", "version": "1"}}},
            {"jsonrpc": "2.0", "id": 2, "method": "tools/call", "params": {
                "name": "swarm", "arguments": {"action": "why", "subject": "fetch"}}})
        result = server.wait_for(None, id=2)["result"]["structuredContent"]
        self.assertEqual(result["findings"][0]["commands"], ["waggle task retry fetch"])


if __name__ == "__main__":
    program.main()
