"""Waiting for results, deadlines, start times, concurrency limits and parallel workers."""

import json

import program

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class LongTasks(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.coordinator = self.serve()

    def add(self, task_id: str, *options: str) -> None:
        self.out("task", "add", task_id, "--id", task_id, *options)

    def claim(self, *options: str) -> list[str]:
        """Returns the task's id and the option that proves the claim."""
        task_id, token = self.out("task", "claim", *options).split()
        return [task_id, "--token", token]

    def traced(self, trace: str) -> dict[str, str]:
        return dict(program.environment(HOME=self.directory, WAGGLE_COORDINATOR=self.endpoint,
                                        TRACEPARENT=trace))

    def background(self, *arguments: str) -> program.Process:
        process: program.Process = self.start(*arguments, "--json", "--coordinator", self.endpoint)
        return process

    def serve_with_rules(self, *rules: tuple[str, list[str]]) -> None:
        """Each rule is a key pattern and what everyone may do there."""
        file = self.directory / "rules.toml"
        file.write_text("".join(
            f'[[rule]]\nagents = ["*"]\nkeys = ["{keys}"]\nallow = {json.dumps(allow)}\n'
            for keys, allow in rules))
        file.chmod(0o644)
        self.serve("--memory", "--access-rules", file)

    def test_a_wait_returns_the_results_across_a_restart(self) -> None:
        self.add("a")
        self.add("b")
        waiter = self.background("task", "wait", "b", "a", "--wait", "1m")
        self.out("task", "done", *self.claim("--of", "a"), "--result", '{"n":1}')
        late = self.json("task", "wait", "a", "b", "--wait", "10ms", code=6)
        self.assertEqual((late["pending"], late["tasks"][0]["result"]), (["b"], {"n": 1}))
        self.coordinator.end()
        self.serve(listen=self.endpoint)
        self.out("task", "done", *self.claim("--wait", "30s"), "--result", "two")
        self.assertEqual(waiter.wait(), 0, waiter.messages)
        self.assertEqual([task["result"] for task in waiter.events[0]["tasks"]], ["two", {"n": 1}])
        self.assertEqual(self.out("task", "wait", "b"), "two\n")
        self.assertEqual(self.out("task", "wait", "a", "b"), 'a\t{"n":1}\nb\ttwo\n')
        self.expect(3, "task", "wait", "missing")

    def test_a_wait_ends_when_a_task_can_never_start(self) -> None:
        self.add("a")
        self.add("b", "--after", "a")
        self.out("task", "fail", *self.claim(), "--why", "no credit", "--no-retry")
        said = self.expect(1, "task", "wait", "a", "b").stderr
        self.assertIn("'a' is dead: no credit", said)
        self.assertIn("'b' cannot start", said)

    def test_a_deadline_ends_the_attempt_of_an_agent_that_keeps_renewing(self) -> None:
        self.add("a", "--deadline", "2s", "--backoff", "0s")
        hung = self.attached_agent("hung")
        hung.ask(id=1, op="task_claim")
        hung.wait_for("claim_lost")
        grant = self.json("task", "claim", "--wait", "30s")
        self.assertIn("deadline", grant["task"]["failures"][0]["why"])
        self.assertFalse(hung.ask(id=2, op="task_done", task_id="a")["ok"])

    def test_a_worker_stops_its_command_at_the_deadline(self) -> None:
        self.add("a", "--deadline", "2s", "--retries", "0")
        self.assertIn("a: timed out", self.expect(1, "task", "run", "--", "sleep", "600").stderr)
        self.assertIn("deadline", self.expect(1, "task", "wait", "a").stderr)

    def test_a_failed_attempt_keeps_its_checkpoint_and_chooses_the_delay(self) -> None:
        self.add("a", "--backoff", "1h")
        held = self.claim()
        self.out("claim", "renew", "~task/a", *held[1:], "--checkpoint", "page 7")
        self.out("task", "fail", *held, "--retry-after", "10ms")
        grant = self.json("task", "claim", "--wait", "30s")
        self.assertEqual(grant["checkpoint"]["value"], "page 7")
        self.out("task", "fail", "a", "--token", str(grant["token"]), "--retry-after", "1h")
        self.expect(3, "task", "claim")

    def test_a_task_does_not_start_early(self) -> None:
        self.add("later", "--not-before", "2999-01-01T00:00:00Z")
        self.add("soon", "--not-before", "200ms")
        self.assertEqual(self.claim("--wait", "30s")[0], "soon")
        self.expect(3, "task", "claim")
        self.assertIn("a delay", self.expect(2, "task", "add", "x", "--not-before", "noon").stderr)

    def test_a_group_limits_all_workers_also_after_a_restart(self) -> None:
        for name in "abc":
            self.add(name, "--group", "api", "--concurrency", "2")
        self.add("free")
        first, _ = self.claim("--ttl", "10m"), self.claim("--ttl", "10m")
        self.coordinator.end()
        self.serve(listen=self.endpoint)
        self.assertEqual(self.claim("--ttl", "10m", "--wait", "30s")[0], "free")
        self.expect(3, "task", "claim")
        self.out("task", "done", *first)
        self.assertEqual(self.claim()[0], "c")

    def test_workers_run_at_once_and_pass_results_on(self) -> None:
        for name in "abc":
            self.add(name)
        self.add("sum", "--after", "a,b,c", "--traceparent", TRACE)
        script = """if [ $WAGGLE_TASK = sum ]; then echo $TRACEPARENT >trace; cat; exit; fi
                    touch $WAGGLE_TASK; until [ -e a -a -e b -a -e c ]; do sleep 0.01; done
                    echo "from $WAGGLE_TASK" """
        self.out("task", "run", "--workers", "3", "--keep-output", "--", "sh", "-c", script)
        self.assertEqual(json.loads(self.out("task", "wait", "sum"))["results"],
                         {name: f"from {name}" for name in "abc"})
        self.assertEqual((self.directory / "trace").read_text(), TRACE + "\n")
        self.expect(3, "task", "run", "--workers", "3", "--", "true")

    def test_workers_share_the_count(self) -> None:
        for name in "abcde":
            self.add(name)
        self.out("task", "run", "--workers", "2", "--count", "3", "--", "true")
        self.assertEqual(len(self.json("task", "ls")["tasks"]), 2)

    def test_output_that_cannot_be_stored_fails_the_task_and_is_printed(self) -> None:
        self.add("a")
        done = self.expect(1, "task", "run", "--keep-output", "--", "seq", "100000")
        self.assertEqual(len(done.stdout.splitlines()), 100_000)
        self.assertIn("too large", self.expect(1, "task", "wait", "a").stderr)

    def test_commands_write_and_add_tasks_in_a_full_swarm(self) -> None:
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        self.add("first", "--retries", "0")
        self.attached_agent("ada")
        self.out("state", "put", "k", "x" * (80 << 10))
        script = """[ $WAGGLE_TASK != first ] || "$0" task add second || exit
                    "$0" message send ada "ran $WAGGLE_TASK" || exit
                    "$0" state put out/$WAGGLE_TASK done"""
        self.out("task", "run", "--count", "2", "--", "sh", "-c", script, program.PROGRAM)
        self.assertEqual(self.json("task", "ls")["tasks"], [])
        self.assertEqual(self.out("state", "get", "out/first"), "done")
        self.out("state", "put", "k", "x")
        self.add("third")

    def test_a_command_uploads_beyond_the_limit(self) -> None:
        self.serve("--data", self.directory / "small",
                   config='[limits]\ndetached_bytes_max = "4MiB"\n')
        self.add("first", "--retries", "0")
        self.out("state", "put", "k", input=bytes(3900 << 10))
        script = 'head -c 1500000 /dev/zero | "$0" state put out'
        self.out("task", "run", "--count", "1", "--", "sh", "-c", script, program.PROGRAM)

    def test_an_agent_claims_a_task_while_one_that_it_adds_is_deferred(self) -> None:
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        self.add("first")
        self.out("state", "put", "k", "x" * (80 << 10))
        ada = self.attached_agent("ada")
        ada.send({"op": "task_add", "title": "second", "task_id": "second"})
        for number, task in enumerate(("first", "second"), 1):
            self.assertEqual(ada.ask(id=number, op="task_claim", wait="1m")["task_id"], task)

    def test_a_wait_behind_a_deferred_write_times_out(self) -> None:
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        self.out("state", "put", "k", "x" * (80 << 10))
        ada = self.attached_agent("ada")
        ada.send({"op": "task_add", "title": "a", "task_id": "a"})
        late = ada.ask(id=1, op="task_wait", task_id="a", wait="10ms")
        self.assertEqual(late["code"], "timeout")

    def test_a_command_that_ignores_its_deadline_keeps_its_place_in_the_group(self) -> None:
        group = ("--group", "api", "--concurrency", "1")
        self.add("hung", *group, "--deadline", "3s", "--retries", "0")
        self.add("next", *group)
        script = """if [ $WAGGLE_TASK = hung ]; then echo $$ >pid; trap '' TERM; exec sleep 600; fi
                    ! kill -0 $(cat pid)"""
        self.expect(1, "task", "run", "--workers", "2", "--", "sh", "-c", script)
        self.out("task", "wait", "next", "--wait", "30s")
        self.assertNotIn("exit code", self.out("task", "show", "next"))

    def test_a_command_does_not_inherit_the_trace_of_its_worker(self) -> None:
        self.out("task", "add", "a", env=self.traced(""))
        printed = self.out("task", "run", "--", "sh", "-c", "echo ${TRACEPARENT-unset}",
                           env=self.traced(TRACE))
        self.assertEqual(printed, "unset\n")

    def test_a_worker_reports_without_permission_to_read_claims(self) -> None:
        self.serve_with_rules(("~task/*", ["read", "write", "claim"]))
        for task_id in ("good", "bad", "own"):
            self.add(task_id, "--retries", "0")
        self.assertEqual(self.out("task", "run", "--of", "good", "--", "echo", "ran"), "ran\n")
        self.expect(1, "task", "run", "--of", "bad", "--", "false")
        self.out("task", "run", "--of", "own", "--", program.PROGRAM, "task", "done", "own")
        ended = self.json("task", "wait", "good", "bad", "own", code=1)["tasks"]
        self.assertEqual([task["state"] for task in ended], ["done", "dead", "done"])

    def test_a_worker_that_cannot_report_stops(self) -> None:
        self.serve_with_rules(("~task/*", ["write", "claim"]), ("probe", ["write", "read"]))
        self.add("a")
        revoke = """sed -i 's/"write", //' "$1"
            while "$0" state put probe 1 > /dev/null 2>&1; do sleep 0.1; done
            echo ran"""
        done = self.expect(7, "task", "run", "--of", "a", "--", "sh", "-c", revoke,
                           program.PROGRAM, self.directory / "rules.toml")
        self.assertEqual(done.stdout, "ran\n")
        self.assertIn("cannot report the outcome", done.stderr)

    def test_a_worker_warns_of_a_result_that_it_may_not_read(self) -> None:
        self.serve_with_rules(("~task/*", ["write", "claim"]), ("~task/open", ["read"]))
        self.add("secret")
        self.add("open", "--after", "secret")
        _, _, token = self.claim("--of", "secret")
        self.out("state", "put", "~task/secret", '{"state":"done","result":1}', "--type", "json",
                 "--token", token)
        done = self.expect(0, "task", "run", "--of", "open", "--", "cat")
        self.assertEqual(json.loads(done.stdout)["results_omitted"], ["secret"])
        self.assertIn("runs without the result of 'secret'", done.stderr)

    def test_a_worker_warns_of_output_that_it_cannot_keep(self) -> None:
        self.add("a")
        done = self.expect(0, "task", "run", "--keep-output", "--", "sh", "-c",
                           'echo 42; "$0" task done a', program.PROGRAM)
        self.assertIn("is not stored", done.stderr)

    def test_a_command_reports_its_task_under_another_claim(self) -> None:
        self.add("a", "--retries", "0")
        self.out("task", "run", "--", program.PROGRAM, "claim", "run", "--path", "r.c", "--",
                 program.PROGRAM, "task", "done", "a", "--result", "7")
        self.assertEqual(self.out("task", "wait", "a"), "7\n")

    def test_idle_workers_do_not_print_their_position(self) -> None:
        self.add("a")
        done = self.expect(0, "task", "run", "--workers", "4", "--", "sleep", "1")
        self.assertNotIn("in the queue", done.stderr)

    def test_a_refusal_mentions_that_a_group_may_be_full(self) -> None:
        for task_id in "ab":
            self.add(task_id, "--group", "g", "--concurrency", "1")
        self.claim()
        self.assertIn("a place in its group", self.expect(3, "task", "claim").stderr)


if __name__ == "__main__":
    program.main()
