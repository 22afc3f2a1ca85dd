"""What the commands tell a person who has not read the manual."""

import signal

import program


class Hints(program.Case):
    def attempts(self, task):
        row = next(line for line in self.out("task", "ls", "--all").splitlines()
                   if line.startswith(task))
        shown = self.out("task", "show", task).split("attempts ")[1][:len("0 of 4")]
        self.assertIn(shown, row)
        return shown

    def delta_on_a_terminal(self, *arguments):
        screen = self.on_a_terminal("delta", "--since", "0", *arguments)
        text = ""
        while "up to" not in text:
            text += screen.readline().decode()
        return text

    def test_running_and_successful_attempts_are_counted(self):
        self.serve("--memory")
        self.out("task", "add", "work", "--id", "job")
        self.assertEqual(self.attempts("job"), "0 of 4")
        token = self.json("task", "claim", "--ttl", "10m")["token"]
        self.assertEqual(self.attempts("job"), "1 of 4")
        self.out("task", "fail", "job", "--token", token, "--retry-after", "1ms")
        self.assertEqual(self.attempts("job"), "1 of 4")
        self.out("task", "run", "--wait", "1m", "--count", 1, "--", "true")
        self.assertEqual(self.attempts("job"), "2 of 4")
        self.assertEqual(self.json("task", "show", "job")["attempts"], 1)

    def test_a_wait_says_why_there_is_no_result(self):
        self.serve("--memory")
        for task, flags in ("a", []), ("b", []), ("kept", ["--keep-output"]):
            self.out("task", "add", "work", "--id", task)
            self.out("task", "run", *flags, "--", "echo", "hello")
        done = self.expect(0, "task", "wait", "a")
        self.assertEqual(done.stdout, "")
        self.assertRegex(done.stderr, "task 'a' is done without a result; .*--keep-output")
        self.assertIn("2 tasks are done without", self.expect(0, "task", "wait", "a", "b").stderr)
        self.assertEqual(self.expect(0, "task", "wait", "kept").stderr, "")
        self.assertEqual(self.expect(0, "task", "wait", "a", "--json").stderr, "")
        self.assertIn("waggle task wait ID", self.expect(2, "task", "result", "a").stderr)

    def test_a_delta_folds_internal_keys_only_on_a_terminal(self):
        self.serve("--memory")
        self.out("state", "put", "plan", "north")
        self.out("tree", "create", "notes", "inbox")
        self.out("task", "add", "work", "--id", "job")
        self.out("claim", "take", "plan", "--ttl", "10m")
        text = self.delta_on_a_terminal()
        self.assertRegex(text, "(?s)north.*~tree/notes/.*2 internal keys not shown")
        self.assertNotRegex(text, "~task|~claim")
        self.assertIn("~task/job", self.delta_on_a_terminal("--prefix", "~"))
        self.assertIn("~task/job", self.out("delta", "--since", 0))

    def test_not_both_is_said_only_if_both_were_given(self):
        self.serve("--memory")
        for command in (["sync"], ["schedule", "add", "s", "--every", "1s"],
                        ["schedule", "add", "s", "key"]):
            done = self.waggle(*command)
            self.assertNotEqual(done.returncode, 0)
            self.assertRegex(done.stderr, " or ")
            self.assertNotIn("both", done.stderr)

    def test_an_agent_with_a_handler_and_no_input_names_the_remedy(self):
        self.serve("--memory")
        run = "agent", "run", "--id", "ada"
        for handler in "--on-state-request", "--on-change", "--on-proposal":
            self.assertIn("--no-stdin", self.expect(0, *run, handler, "true", input="").stderr)
        self.assertNotIn("--no-stdin", self.expect(0, *run, input="").stderr)
        done = self.expect(0, *run, "--on-change", "true", input='{"op":"leave"}\n')
        self.assertNotIn("--no-stdin", done.stderr)

    def test_a_round_says_that_no_member_may_read_its_keys(self):
        rules = self.directory / "access.toml"
        rules.write_text('[[rule]]\nagents = ["*"]\nkeys = ["open"]\nallow = ["read"]\n'
                         '[[rule]]\nagents = ["~client"]\nallow = ["read", "write", "sync"]\n')
        rules.chmod(0o644)
        self.serve("--memory", "--access-rules", rules)
        self.out("state", "put", "open", "creates the swarm")
        self.attached_agent("scout")
        self.assertIn("no live member to ask that may read these keys",
                      self.expect(5, "sync", "secret").stderr)

    def test_why_blames_a_member_only_for_the_latest_round(self):
        self.serve("--memory", heartbeat=program.LONG_HEARTBEAT)
        ada = self.attached_agent("ada")
        self.expect(4, "sync", "k", "--min-offers", "2", "--timeout", program.BRIEF_TIMEOUT)
        ada.signal(signal.SIGSTOP)
        self.expect(6, "sync", "k", "--timeout", program.BRIEF_TIMEOUT)
        [finding] = self.json("why")["findings"]
        self.assertEqual(finding["text"], "The last 2 rounds on 'k' failed. The latest timed out "
                         "without an answer from 'ada'.")
        ada.signal(signal.SIGCONT)

    def test_why_gives_the_remedy_for_a_full_state_once(self):
        self.serve("--memory", config='[limits]\nstate_bytes_max = "64KiB"\n')
        self.out("task", "add", "waits")
        self.out("state", "put", "k", "x" * (80 << 10))
        self.attached_agent("ada").send({"op": "put", "key": "more", "value": 1})
        self.until(lambda: "'ada' was refused" in self.out("why"), "the refusal is shown")
        self.assertEqual(self.out("why").count("raise limits.state_bytes_max"), 1)

    def test_why_keeps_a_remedy_that_no_finding_gives(self):
        self.serve(config='[limits]\ndetached_bytes_max = "2MiB"\n')
        self.out("task", "add", "waits")
        self.out("state", "put", "k", input=bytes(1900 << 10))
        self.attached_agent("ada").send(
            {"op": "put", "key": "more", "value": "x" * (500 << 10), "detach": True})
        self.until(lambda: "'ada' was refused" in self.out("why"), "the refusal is shown")
        self.assertIn("are allowed; delete keys", self.out("why"))

    def test_refusals_use_the_words_of_the_command_line(self):
        self.serve("--memory", config='[[policy]]\nprefix = "first"\nstrategy = "fww"\n')
        version = self.out("state", "put", "first", "a").strip()
        self.assertIn(f"written first by ~client at revision {version} ",
                      self.expect(4, "state", "put", "first", "b").stderr)
        self.out("state", "put", "first", "b", "--if-version", version)
        self.assertIn("no ready task matches", self.expect(3, "task", "run", "--", "true").stderr)

    def test_a_missing_coordinator_is_explained_without_relays(self):
        self.endpoint = f"tcp://127.0.0.1:{self.reserve_port(0)}"
        done = self.expect(5, "status", "--timeout", program.BRIEF_TIMEOUT)
        self.assertIn("start one with `waggle serve`", done.stderr)
        self.assertNotIn("relay", done.stderr)

    def test_a_lost_relay_has_no_agents(self):
        self.serve("--memory", "--accept-relays", "relay")
        coordinator = self.endpoint
        relay = self.relay(coordinator)
        self.attached_agent("scout")
        self.endpoint = coordinator
        self.until(lambda: any(one["agents"] for one in self.json("status").get("relays", [])),
                   "the relay reports its agent")
        relay.process.kill()
        self.until(lambda: " lost " in self.out("status"), "the relay is lost")
        self.assertRegex(self.out("status"), " lost +- ")


if __name__ == "__main__":
    program.main()
