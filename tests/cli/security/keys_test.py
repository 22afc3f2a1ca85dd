"""Keys: who is let in, whom each speaks for, and how that ends."""

import json
import os
import resource
import signal
import stat
import subprocess

import program


class Keys(program.Case):
    def setUp(self):
        super().setUp()
        self.out("keys", "new", "hive.key", coordinator=False)
        self.authorized = self.directory / "authorized_keys"

    def key(self, name, *arguments, agent=None):
        """A key that is authorized for the agent of that name."""
        file = self.directory / f"{name}.key"
        self.out("keys", "new", file, coordinator=False)
        self.out("keys", "authorize", f"{file}.pub", "--id", agent or name, "--authorized-keys",
                 self.authorized, *arguments, coordinator=False)
        return file

    def guarded(self, *arguments, **options):
        return self.serve("--key", self.directory / "hive.key", *arguments, **options)

    def with_key(self, name):
        return ["--key", self.directory / f"{name}.key", "--coordinator-key",
                self.directory / "hive.key.pub"]

    def reload(self, coordinator, expected):
        coordinator.signal(signal.SIGHUP)
        coordinator.wait_for_message(expected)

    def test_a_swarm_with_keys_from_the_first_to_the_revoked_one(self):
        self.key("planner")
        self.key("scout")
        coordinator = self.guarded()
        self.assertEqual(coordinator.ready["authorized"], 2)
        planner = self.attached_agent("planner", *self.with_key("planner"))
        scout = self.attached_agent("scout", "--changes", *self.with_key("scout"))
        scout.wait_for("caught_up")
        planner.send({"op": "put", "key": "plan", "value": "north", "id": 1})
        planner.wait_for("settled", id=1)
        self.assertEqual(scout.wait_for("change")["changes"][0]["key"], "plan")
        # A client is let in with any authorized key, and with none it hears what to do.
        self.assertEqual(self.out("state", "get", "plan", *self.with_key("scout")), "north")
        bare = self.expect(7, "state", "get", "plan")
        self.assertIn("waggle keys new", bare.stderr)

        self.out("keys", "revoke", "--id", "scout", "--authorized-keys", self.authorized)
        self.reload(coordinator, "1 key authorized")
        ended = scout.wait_for("link", state="ended")
        self.assertIn("no longer authorized", ended["text"])
        self.assertEqual(scout.wait(), 7)
        self.assertIn("this key is not authorized",
                      self.expect(7, "state", "get", "plan", *self.with_key("scout")).stderr)
        # The others go on, updates included.
        watcher = self.attached_agent("planner2", *self.authorize_late(coordinator, "planner2"))
        planner.send({"op": "put", "key": "plan", "value": "south", "id": 2})
        planner.wait_for("settled", id=2)
        watcher.send({"op": "get", "key": "plan", "at_least": 2, "id": 3})
        self.assertEqual(watcher.wait_for("value", id=3)["value"], "south")

    def authorize_late(self, coordinator, name):
        self.key(name)
        self.reload(coordinator, "2 keys authorized")
        return self.with_key(name)

    def test_commands_that_wait_end_with_their_key(self):
        self.key("holder")
        self.key("worker")
        coordinator = self.guarded()
        self.out("claim", "take", "k", "--ttl", "1h", *self.with_key("holder"))
        common = ["--coordinator", self.endpoint, "--timeout", program.REQUEST_TIMEOUT,
                  *self.with_key("worker")]
        waiting = [self.start(*command, *common) for command in (
            ["claim", "take", "k", "--wait", "1h"], ["task", "claim", "--wait", "1h"],
            ["propose", "go", "--for", "1h", "--electorate", "holder", "--wait"])]
        waiting += [self.start(*command, *common, "--", "true") for command in (
            ["claim", "run", "k", "--wait", "1h"], ["task", "run", "--wait", "1h"])]
        for one in waiting:  # its place in line, or the proposal's id
            one.err.next(program.time.monotonic() + program.PATIENCE)
        # Its claim is renewed every two seconds.
        script = "trap 'echo 2; exit' TERM; echo 1; while :; do sleep 0.1; done"
        running = self.start("claim", "run", "other", "--ttl", "6s", *common, "--", "sh", "-c",
                             script)
        running.out.next(program.time.monotonic() + program.PATIENCE)

        self.out("claim", "take", "third", "--ttl", "1h", *self.with_key("worker"))

        self.out("keys", "revoke", "--id", "worker", "--authorized-keys", self.authorized)
        self.reload(coordinator, "1 key authorized")
        for one in (*waiting, running):
            self.assertEqual(one.wait(), 7, one.messages)
            self.assertIn("no longer authorized", one.messages)
        self.assertIn("the claim is lost, stopping the command", running.messages)
        self.assertEqual(running.events, [1, 2])
        self.out("claim", "take", "third", "--ttl", "1h", *self.with_key("holder"))

    def test_who_waits_while_the_coordinator_comes_back_without_its_key_is_told(self):
        self.key("holder")
        self.key("worker")
        coordinator = self.guarded()
        self.out("claim", "take", "k", "--ttl", "1h", *self.with_key("holder"))
        waits = self.start("claim", "take", "k", "--wait", "1h", "--coordinator", self.endpoint,
                           *self.with_key("worker"))
        waits.err.next(program.time.monotonic() + program.PATIENCE)
        coordinator.signal(signal.SIGTERM)
        coordinator.wait()
        self.out("keys", "revoke", "--id", "worker", "--authorized-keys", self.authorized)
        self.guarded(listen=self.endpoint)
        self.assertEqual(waits.wait(), 7, waits.messages)
        self.assertIn("this key is not authorized", waits.messages)

    def test_a_key_revoked_while_the_coordinator_is_down_leaves_no_claim(self):
        self.key("holder")
        self.key("worker")
        coordinator = self.guarded()
        self.out("claim", "take", "k", "--ttl", "1h", *self.with_key("worker"))
        coordinator.signal(signal.SIGTERM)
        coordinator.wait()
        self.out("keys", "revoke", "--id", "worker", "--authorized-keys", self.authorized)
        self.guarded()
        self.out("claim", "take", "k", "--wait", "10s", *self.with_key("holder"))

    def test_who_dials_with_the_wrong_keys_is_told_before_its_time_is_over(self):
        self.key("a")
        self.guarded()
        long = ("status", "--timeout", "1h")
        mistaken = ["--key", self.directory / "a.key", "--coordinator-key",
                    self.directory / "a.key.pub"]
        self.assertIn("has a different key", self.expect(7, *long, *mistaken).stderr)
        self.assertIn("waggle keys new", self.expect(7, *long).stderr)
        self.serve("--memory")
        self.assertIn("uses no keys", self.expect(7, *long, *self.with_key("a")).stderr)

    def test_nobody_speaks_for_another(self):
        self.key("planner")
        self.key("scout")
        log = self.directory / "access.log"
        self.guarded("--access-log", log)
        thief = self.agent("planner", *self.with_key("scout"))
        ended = thief.wait_for("link", state="ended")
        self.assertIn("belongs to agent 'scout', not to 'planner'", ended["text"])
        self.assertEqual(thief.wait(), 7)
        self.key("late")  # authorized in the file, and the coordinator was not told
        self.expect(7, "status", *self.with_key("late"))
        lines = [json.loads(line) for line in log.read_text().splitlines()]
        refused = [line for line in lines if line["what"] == "connect"]
        self.assertTrue(refused)
        self.assertRegex(refused[0]["why"], r"^its key is not authorized \(connects as [0-9a-f]{16}\)$")
        self.assertTrue(refused[0]["from"].startswith("127.0.0.1"))
        forged = [line for line in lines if line["what"] == "hello"]
        self.assertEqual((forged[0]["agent"], forged[0]["refused"]), ("scout", True))
        self.assertEqual(stat.S_IMODE(log.stat().st_mode), 0o600)

    def test_a_key_of_one_swarm(self):
        self.key("bee", "--swarm", "bees")
        self.guarded()
        self.out("state", "put", "a", "1", "--swarm", "bees", *self.with_key("bee"))
        done = self.expect(7, "state", "put", "a", "1", "--swarm", "wasps", *self.with_key("bee"))
        self.assertIn("authorized for swarm 'bees' only", done.stderr)

    def test_an_agent_that_lost_its_data_takes_its_id_back(self):
        self.key("a")
        self.guarded()
        first = self.attached_agent("a", *self.with_key("a"))
        second = self.attached_agent("a", *self.with_key("a"))
        self.assertEqual(first.wait(), 7)
        second.send({"op": "put", "key": "k", "value": 1, "id": 1})
        second.wait_for("settled", id=1)

    def test_a_broken_file_changes_nothing_at_hup(self):
        self.key("a")
        coordinator = self.guarded()
        text = self.authorized.read_text()
        self.authorized.write_text(text + "nonsense\n")
        self.reload(coordinator, f"{self.authorized}:{len(text.splitlines()) + 1}:")
        self.out("state", "put", "k", "1", *self.with_key("a"))
        # A file that is gone may be about to be replaced.
        self.authorized.unlink()
        self.reload(coordinator, "is missing; to deny all keys")
        self.out("state", "put", "k", "2", *self.with_key("a"))
        self.authorized.write_text(text)
        self.reload(coordinator, "1 key authorized")

    def test_a_log_that_nobody_reads_holds_up_no_revocation_and_no_end(self):
        names = ("planner", "scout", "guard")
        for name in names:
            self.key(name)
        coordinator = self.guarded(stderr=program.full_pipe(self))
        for name in names:
            self.out("state", "put", "k", "v", *self.with_key(name))
            self.out("keys", "revoke", "--id", name, "--authorized-keys", self.authorized)
            coordinator.signal(signal.SIGHUP)
            self.until(lambda: self.waggle("state", "put", "k", "v",
                                           *self.with_key(name)).returncode == 7, "it is shut out")
        coordinator.signal(signal.SIGTERM)
        self.assertEqual(coordinator.wait(), 0)

    def test_what_looks_closed_is_closed(self):
        self.key("a")
        self.assertIn("no effect without a coordinator key", self.expect(
            2, "serve", "--memory", "--authorized-keys", self.authorized,
            coordinator=False).stderr)
        # '#' starts a comment in that file: the key would speak for 'a'.
        self.out("keys", "new", "x.key", coordinator=False)
        self.assertIn("starts a comment", self.expect(
            1, "keys", "authorize", "x.key.pub", "--id", "a#b", "--authorized-keys",
            self.authorized, coordinator=False).stderr)

    def test_the_coordinator_survives_a_restart_with_its_key(self):
        self.heartbeat = program.SHORT_HEARTBEAT
        self.key("a")
        coordinator = self.guarded()
        agent = self.attached_agent("a", "--data", self.directory / "a", *self.with_key("a"))
        coordinator.signal(signal.SIGKILL)
        coordinator.wait()
        agent.wait_for("link", state="lost")
        agent.send({"op": "put", "key": "k", "value": 1, "id": 1})
        self.serve("--key", self.directory / "hive.key", listen=self.endpoint)
        agent.wait_for("settled", id=1)

    def test_listening_for_other_machines_needs_keys_or_the_word(self):
        done = self.expect(7, "serve", "--listen", "tcp://0.0.0.0:0", "--memory",
                           coordinator=False)
        self.assertIn("--key", done.stderr)
        self.key("a")
        coordinator = self.guarded("--memory", listen="tcp://0.0.0.0:0")
        self.assertNotIn("WARNING", coordinator.messages)
        open_one = self.serve("--memory", "--insecure-listen", listen="tcp://0.0.0.0:0")
        open_one.signal(signal.SIGTERM)
        open_one.wait()
        self.assertIn("WARNING", open_one.messages)

    def test_files(self):
        file = self.directory / "x.key"
        made = self.json("keys", "new", file, coordinator=False)
        self.assertEqual(stat.S_IMODE(file.stat().st_mode), 0o600)
        shown = self.json("keys", "show", file, coordinator=False)
        self.assertEqual((shown["key"], shown["fingerprint"]), (made["key"], made["fingerprint"]))
        self.assertEqual(self.json("keys", "show", f"{file}.pub", coordinator=False), shown)
        self.assertNotIn(made["key"], file.read_text())
        self.expect(1, "keys", "new", file, coordinator=False)
        # As a full disk does it.
        limited = subprocess.run(
            [program.PROGRAM, "keys", "new", "y.key"], cwd=self.directory, capture_output=True,
            env=program.environment(), restore_signals=False,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (50, 50)))
        self.assertEqual(limited.returncode, 1)
        self.assertIn(b"cannot be written", limited.stderr)
        self.out("keys", "new", "y.key", coordinator=False)
        where = ["--authorized-keys", self.authorized]
        self.out("keys", "authorize", made["key"], "--id", "x", "--comment", "the # first", *where,
                 coordinator=False)
        self.expect(1, "keys", "authorize", file, "--id", "y", *where, coordinator=False)
        listed = self.json("keys", "ls", *where, coordinator=False)
        self.assertEqual((listed["agent"], listed["comment"]), ("x", "the # first"))
        self.assertIn("x", self.out("keys", "ls", *where, coordinator=False))
        self.out("keys", "revoke", made["fingerprint"], *where, coordinator=False)
        self.expect(3, "keys", "revoke", file, *where, coordinator=False)
        self.expect(2, "keys", "revoke", *where, coordinator=False)
        by_name = self.expect(3, "keys", "revoke", "scout", *where, coordinator=False)
        self.assertIn("--id", by_name.stderr)
        self.expect(2, "keys", "authorize", file, "--id", "a b", *where, coordinator=False)
        self.expect(3, "keys", "show", "nowhere", coordinator=False)
        os.chmod(file, 0o644)
        done = self.expect(7, "keys", "show", file, coordinator=False)
        self.assertIn("chmod 600", done.stderr)
        self.expect(7, "serve", "--key", file, "--memory", coordinator=False)
        done = self.expect(1, "status", "--key", file, coordinator=False)
        self.assertIn("without the coordinator's public key", done.stderr)
        # The home directory, where the shell leaves it to us.
        done = self.expect(5, "status", "--key=~/y.key", "--coordinator-key=~/y.key.pub",
                           "--coordinator", "tcp://127.0.0.1:1", "--timeout", "200ms")
        self.assertIn("no coordinator answers", done.stderr)


if __name__ == "__main__":
    program.main()
