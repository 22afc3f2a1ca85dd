"""Rounds give the right result after agents and the coordinator have been killed."""

import json
import signal

import program

STRATEGIES = ("lww", "fww", "crdt", "merge", "vector", "manual", "quorum")
POLICIES = "".join(f'[[policy]]\nprefix = "{one}"\nstrategy = "{one}"\n' for one in STRATEGIES)
POLICIES += '[[policy]]\nprefix = "bare"\nstrategy = "merge"\nhistory = 0\n'
POLICIES += '[[policy]]\nprefix = "either"\nstrategy = "merge"\notherwise = "lww"\n'
POLICIES += '[[policy]]\nprefix = "brief"\ntime_to_live = "1h"\n'
POLICIES += '[[policy]]\nprefix = "law"\nvote = "supermajority"\n'


class RestartCase(program.Case):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=POLICIES)

    def kill(self, *processes):
        for process in processes:
            process.signal(signal.SIGKILL)
            process.wait()

    def restart_coordinator(self, *agents):
        self.kill(self.coordinator)
        self.coordinator = self.serve(listen=self.endpoint, config=POLICIES)
        for agent in agents:
            agent.wait_for("link", state="attached")

    def sync(self, key):
        return json.loads(self.waggle("sync", key, "--json", patient=True).stdout)

    def offer(self, agent, key, value, **hints):
        self.assertEqual(agent.ask(op="offer", key=key, value=value, **hints)["event"], "offered")

    def value(self, key):
        return self.json("state", "get", key)["value"]

    def reporter(self, name):
        """It keeps its data directory, so that it can replace a killed process at once."""
        (self.directory / f"{name}.json").touch()
        return self.attached_agent(name, "--on-state-request", f"cat {name}.json",
                                   "--data", f"{name}-data")

    def see(self, name, key, value, **hints):
        (self.directory / f"{name}.json").write_text(
            json.dumps({"key": key, "value": value, **hints}))


class Counts(RestartCase):
    def count(self, agent, value, **hints):
        self.offer(agent, "n", value, crdt="counter", **hints)
        return self.sync("n")["outcome"], self.value("n")

    def test_a_count_since_the_start_adds_to_that_of_earlier_processes(self):
        ada = self.reporter("ada")
        self.assertEqual(self.count(ada, 42, total="since_start"), ("resolved", 42))
        self.kill(ada)
        ada = self.reporter("ada")
        self.assertEqual(self.count(ada, 42, total="since_start"), ("resolved", 84))
        self.restart_coordinator(ada)
        self.assertEqual(self.count(ada, 42, total="since_start"), ("unchanged", 84))
        self.assertEqual(self.count(ada, 43.5, total="since_start"), ("resolved", 85.5))
        receipts = self.json("receipt", "verify", "n")["receipts"]
        self.assertEqual({one["result"] for one in receipts}, {"holds"})

    def test_a_new_process_that_offers_less_is_refused_until_it_says_why(self):
        ada = self.reporter("ada")
        self.count(ada, 50)
        self.assertEqual(self.count(ada, 42), ("resolved", 42))
        for total, expected in ("since_start", 102), ("correction", 102):
            self.kill(ada)
            ada = self.reporter("ada")
            before = self.value("n")
            self.offer(ada, "n", 3, crdt="counter")
            [key] = self.sync("n")["keys"]
            self.assertRegex(key["unused_offers"][0]["text"], "since_start.*correction")
            self.restart_coordinator(ada)
            self.assertEqual(self.count(ada, 60), ("rejected", before))
            self.assertEqual(self.count(ada, 60, total=total)[1], expected)
        self.kill(ada)
        self.assertEqual(self.count(self.reporter("ada"), 61), ("resolved", 103))

    def test_a_deleted_counter_counts_only_later_work(self):
        agents = {name: self.reporter(name) for name in ("ada", "bob", "eve")}
        for name in agents:
            self.see(name, "n", 5, crdt="counter",
                     total="saved" if name == "eve" else "since_start")
        self.sync("n")
        self.out("state", "rm", "n")
        self.kill(agents["eve"])
        self.restart_coordinator(agents["ada"], agents["bob"])
        self.reporter("eve")
        self.sync("n")
        self.expect(3, "state", "get", "n")
        for name, total, expected in ("ada", 6, 1), ("bob", 7, 3), ("eve", 8, 6):
            self.see(name, "n", total, crdt="counter",
                     total="saved" if name == "eve" else "since_start")
            self.sync("n")
            self.assertEqual(self.value("n"), expected)
        self.out("state", "rm", "n")
        self.sync("n")
        self.out("state", "put", "other", "1")
        self.out("compact", "--floor", self.out("state", "rm", "other").strip())
        self.restart_coordinator(agents["ada"], agents["bob"])
        self.sync("n")
        self.expect(3, "state", "get", "n")
        self.see("ada", "n", 9, crdt="counter", total="since_start")
        self.sync("n")
        self.assertEqual(self.value("n"), 3)

    def test_a_new_process_counts_whole_after_a_deletion(self):
        for total in 50, 3, 70:
            ada = self.reporter("ada")
            self.assertEqual(self.count(ada, total), ("resolved", total))
            receipts = self.json("receipt", "verify", "n")["receipts"]
            self.assertEqual({one["result"] for one in receipts}, {"holds"})
            self.out("state", "rm", "n")
            self.kill(ada)

    def test_an_export_keeps_the_process_of_each_share(self):
        ada = self.reporter("ada")
        self.count(ada, 5, total="since_start")
        exported = self.out("state", "export")
        self.out("state", "rm", "n")
        self.out("state", "import", "-", input=exported)
        self.assertEqual(self.count(ada, 7, total="since_start"), ("resolved", 7))

    def test_a_schedule_shows_a_refused_total(self):
        ada = self.reporter("ada")
        self.count(ada, 42)
        self.kill(ada)
        self.see("ada", "n", 3, crdt="counter")
        self.reporter("ada")
        self.out("schedule", "add", "usage", "n", "--every", "200ms")
        self.until(lambda: "since_start" in self.waggle("why").stdout, "why says it")
        self.until(lambda: "skipping: 1 of 1" in self.waggle("health").stdout, "health warns")


class Votes(RestartCase):
    def test_offers_of_different_rounds_add_up_until_the_key_is_written(self):
        a, b, c = (self.attached_agent(name) for name in "abc")
        self.out("state", "put", "quorum", "quiet")
        self.offer(a, "quorum", "fire")
        self.assertEqual(self.sync("quorum")["outcome"], "unchanged")
        self.restart_coordinator(a, b, c)
        self.offer(b, "quorum", "fire")
        self.sync("quorum")
        self.assertEqual(self.value("quorum"), "fire")
        self.assertEqual(a.wait_for("offer_settled")["outcome"], "taken")

        self.offer(a, "quorum", "flood")
        self.sync("quorum")
        self.out("state", "put", "quorum", "quiet")
        self.offer(b, "quorum", "flood")
        self.sync("quorum")
        self.assertEqual(self.value("quorum"), "quiet")
        self.assertEqual(a.wait_for("offer_settled")["outcome"], "lost")

    def test_a_minority_decides_only_once_the_others_are_removed(self):
        a, b, c = (self.attached_agent(name) for name in "abc")
        self.out("state", "put", "quorum", "oak")
        self.kill(b, c)
        self.offer(a, "quorum", "elm")
        for _ in range(2):
            self.assertEqual(self.sync("quorum")["outcome"], "no_quorum")
        self.until(lambda: "agent rm b" in self.waggle("why").stdout, "why names the remedy")
        self.restart_coordinator(a)
        self.sync("quorum")
        self.assertEqual(self.value("quorum"), "oak")
        self.until(lambda: self.waggle("agent", "rm", "b").returncode == 0, "b is removed")
        self.until(lambda: self.waggle("agent", "rm", "c").returncode == 0, "c is removed")
        self.until(lambda: self.sync("quorum")["outcome"] == "resolved", "a decides")

    def test_a_round_that_meets_the_vote_rule_commits(self):
        agents = [self.attached_agent(name) for name in "abcde"]
        for agent in agents[:3]:
            self.offer(agent, "law", "share")
        self.assertEqual(self.sync("law")["outcome"], "no_quorum")
        self.offer(agents[3], "law", "share")
        self.assertEqual(self.sync("law")["outcome"], "resolved")
        self.assertEqual(agents[0].ask(op="put", key="law", value="mine")["code"], "denied")
        self.offer(agents[0], "law/count", 1, crdt="counter")
        self.assertNotEqual(self.sync("law/count")["outcome"], "resolved")

    def test_one_undecided_key_does_not_fail_a_schedule(self):
        a, _ = self.reporter("a"), self.attached_agent("b")
        self.see("a", "lww", 1)
        self.offer(a, "quorum", "oak")
        self.out("schedule", "add", "both", "lww", "quorum", "--every", "200ms")
        self.until(lambda: "for 'quorum'" in self.waggle("why").stdout, "why names the key")
        self.assertNotIn("Start", self.waggle("why").stdout)
        self.until(lambda: "skipping: 0 of 1" in self.waggle("health").stdout, "health accepts it")


class Reports(RestartCase):
    def test_an_unchanged_report_undoes_no_edit_or_deletion_after_restarts(self):
        keys = (*STRATEGIES, "bare")
        (self.directory / "robot.json").write_text(
            "\n".join(json.dumps({"key": key, "value": {"x": 9}}) for key in keys))
        command = ("--on-state-request", "cat robot.json")
        robot = self.attached_agent("robot", *command)
        self.sync("*")
        edited = [key for key in keys if key != "manual"]
        for key in edited:
            self.assertEqual(self.value(key), {"x": 9}, key)
            self.out("state", "patch", key, '{"x":1}')
        robot.close_input()
        robot.wait()
        self.restart_coordinator()
        self.attached_agent("robot", *command)
        self.sync("*")
        for key in edited:
            self.assertEqual(self.value(key), {"x": 1}, key)
            self.out("state", "rm", key)
        self.sync("*")
        for key in edited:
            self.expect(3, "state", "get", key)

    def test_a_change_after_a_lost_one_applies(self):
        self.reporter("robot")
        for key in "merge", "vector", "bare":
            self.see("robot", key, {"x": 0})
            self.sync(key)
            self.out("state", "patch", key, '{"x":50}')
            for x, expected in (1, 50), (2, 2), (3, 3):
                self.see("robot", key, {"x": x})
                self.sync(key)
                self.assertEqual(self.value(key), {"x": expected}, (key, x))

    def test_under_vector_an_agent_that_never_reads_loses_once_to_an_edit(self):
        for name, options in ("ada", ()), ("bob", ("--subscribe", "other*")):
            key, agent = f"vector/{name}", self.attached_agent(name, *options)
            self.offer(agent, key, 1)
            self.sync(key)
            self.out("state", "put", key, "50", "--type", "json")
            agent.ask(op="delta")
            for value, expected in (2, 50), (3, 3), (4, 4):
                self.offer(agent, key, value)
                self.sync(key)
                self.assertEqual(self.value(key), expected, (name, value))

    def test_an_offer_behind_a_queued_creation_does_not_undo_a_deletion(self):
        agent = self.attached_agent("bob")
        for key, write in (("merge", {"op": "put", "value": {"a": 1}}),
                           ("vector", {"op": "patch", "patch": {"a": 1}})):
            agent.ask(op="get", key=key)
            self.coordinator.signal(signal.SIGSTOP)
            agent.send({**write, "key": key, "id": key})
            self.offer(agent, key, {"a": 2})
            self.coordinator.signal(signal.SIGCONT)
            agent.wait_for("settled", id=key)
            self.out("state", "rm", key)
            self.assertEqual(self.sync(key)["outcome"], "rejected")
            self.expect(3, "state", "get", key)

    def test_a_put_after_an_offer_is_the_ancestor_of_the_next_one(self):
        key, agent = "either", self.attached_agent("bob")
        version = int(self.out("state", "put", key, '{"a":0,"b":0}', "--type", "json"))
        agent.ask(op="get", key=key, at_least=version)
        self.offer(agent, key, {"a": 1, "b": 0})
        agent.ask(op="get", key=key)
        agent.ask(op="put", key=key, value={"a": 0, "b": 1})
        self.out("state", "patch", key, '{"a":7}')
        self.sync(key)
        self.offer(agent, key, {"a": 0, "b": 2})
        self.sync(key)
        self.assertEqual(self.value(key), {"a": 7, "b": 2})

    def test_a_changed_map_report_leaves_its_unchanged_fields_alone(self):
        self.reporter("robot")
        self.see("robot", "map", {"a": 1, "b": 1, "in": {"c": 1, "d": 1}}, crdt="map")
        self.sync("map")
        self.out("state", "setfield", "map", "b", "5", "--type", "json")
        self.see("robot", "map", {"a": 2, "b": 1, "in": {"c": 1, "d": 2}}, crdt="map")
        self.sync("map")
        fields = {one["name"]: one.get("value")
                  for one in self.json("state", "get", "map")["fields"]}
        self.assertEqual((fields["a"], fields["b"]), (2, 5))
        self.assertEqual(self.out("state", "get", "map", "--field", "in", "--field", "d").strip(),
                         "2")

    def test_a_report_does_not_add_a_removed_element_again(self):
        robot = self.reporter("robot")
        self.see("robot", "seen", ["a", "b"], crdt="set")
        self.sync("seen")
        self.out("state", "remove", "seen", "a")
        self.restart_coordinator(robot)
        for reported, expected in (("ab", "b"), ("abc", "bc"), ("bc", "bc"), ("abc", "abc")):
            self.see("robot", "seen", list(reported), crdt="set")
            self.sync("seen")
            self.assertEqual(self.value("seen"), list(expected), reported)

    def test_an_unchanged_report_leaves_a_flag_off_and_a_typed_key_deleted(self):
        self.reporter("robot")
        self.see("robot", "flag", True, crdt="flag")
        self.sync("flag")
        self.out("state", "off", "flag")
        self.sync("flag")
        self.assertIs(self.value("flag"), False)
        for key, value in ("flag", True), ("max", 3), ("set", ["a"]):
            self.see("robot", key, value, crdt=key)
            self.sync(key)
            self.out("state", "rm", key)
            self.sync(key)
            self.expect(3, "state", "get", key)

    def test_an_unchanged_report_keeps_a_map_alive(self):
        self.reporter("robot")
        self.see("robot", "brief", {"a": 1}, crdt="map")
        versions = {self.sync("brief")["keys"][0]["version"] for _ in range(4)}
        self.assertEqual(len(versions), 4)

    def test_idle_rounds_store_no_receipt(self):
        for name in "ada", "bob":
            self.reporter(name)
        for key in "lww", "merge", "crdt", "n":
            hints = {"crdt": "counter"} if key == "n" else {}
            self.see("ada", key, 1, **hints)
            self.see("bob", key, 2, **hints)
            self.sync(key)
            receipts = self.json("receipt", "verify", key)["receipts"]
            for _ in range(3):
                self.assertEqual(self.sync(key)["outcome"], "unchanged", key)
            self.assertEqual(self.json("receipt", "verify", key)["receipts"], receipts)


if __name__ == "__main__":
    program.main()
