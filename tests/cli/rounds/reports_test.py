"""A robot reports its state, and an operator edits the same key."""

import json
import signal

import program

POLICIES = "".join(
    f'[[policy]]\nprefix = "{prefix}"\nstrategy = "{prefix.split("-")[0]}"\n{more}\n'
    for prefix, more in [("merge", ""), ("merge-manual", 'otherwise = "manual"'),
                         ("merge-lww", 'otherwise = "lww"'), ("merge-bare", "history = 0"),
                         ("merge-amend", 'amend = "10m"\notherwise = "lww"'), ("vector", ""),
                         ("lww", ""), ("crdt", ""), ("quorum", "")])
FIRST = {"position": 0, "battery": 100}


class RobotCase(program.Case):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=POLICIES)

    def call(self, agent, op, **arguments):
        return agent.ask(op=op, **arguments)

    def robot(self, name="robot", *options):
        (self.directory / name).write_text("")
        return self.attached_agent(name, "--on-state-request", f"cat {name}", *options)

    def sync(self, key):
        return json.loads(self.waggle("sync", key, "--json").stdout)["outcome"]

    def report(self, key, value, name="robot"):
        (self.directory / name).write_text(json.dumps({"key": key, "value": value}))
        return self.sync(key)

    def edit(self, key, **fields):
        return self.json("state", "patch", key, json.dumps(fields))["revision"]

    def value(self, key):
        return self.json("state", "get", key)["value"]


class Reports(RobotCase):
    def test_a_report_changes_only_what_has_changed_since_the_previous_one(self):
        robot = self.robot()
        moved, goal = {"position": 50}, {"goal": "dock"}
        for row, (edit, reads, position, result, outcome) in enumerate([
                (moved, False, 1, {"position": 50}, "lost"),
                (moved, True, 1, {"position": 1}, "taken"),
                (moved, False, 0, {"position": 50}, "merged"),
                (moved, True, 0, {"position": 50}, "merged"),
                (goal, False, 0, {"position": 0} | goal, "merged"),
                (goal, True, 0, {"position": 0} | goal, "merged")]):
            key = f"merge/{row}"
            with self.subTest(key):
                self.report(key, FIRST)
                robot.wait_for("offer_settled", key=key, outcome="taken")
                version = self.edit(key, **edit)
                if reads:
                    self.call(robot, "get", key=key, at_least=version)
                self.assertEqual(self.sync(key), "unchanged")
                robot.wait_for("offer_settled", key=key, outcome="superseded")
                self.assertEqual(self.report(key, {"position": position, "battery": 99}),
                                 "resolved")
                self.assertEqual(self.value(key), result | {"battery": 99})
                self.assertEqual(robot.wait_for("offer_settled", key=key)["outcome"], outcome)
                receipts = self.json("receipt", "verify", key)["receipts"]
                self.assertEqual({one["result"] for one in receipts}, {"holds"})

    def test_an_edit_that_was_read_stays_seen_for_later_reports_and_after_a_restart(self):
        robot = self.robot()
        self.report("merge", FIRST)
        self.call(robot, "get", key="merge", at_least=self.edit("merge", position=50, goal="dock"))
        self.report("merge", {"position": 0, "battery": 99})
        self.coordinator.signal(signal.SIGKILL)
        self.coordinator.wait()
        self.serve(listen=self.endpoint, config=POLICIES)
        robot.wait_for("link", state="attached")
        self.report("merge", {"position": 51})
        self.assertEqual(self.value("merge"), {"position": 51, "goal": "dock"})

    def test_a_first_report_removes_no_field(self):
        self.robot()
        for key in "merge", "merge-lww", "merge-bare":
            self.edit(key, goal="dock", pose={"frame": "map"})
            self.report(key, {"pose": {"x": 1}})
            self.assertEqual(self.value(key), {"goal": "dock", "pose": {"frame": "map", "x": 1}})

    def test_first_reports_that_create_a_key_are_merged(self):
        for name in "ada", "bob":
            self.robot(name)
        (self.directory / "ada").write_text(json.dumps({"key": "merge", "value": {"ada": 1}}))
        self.assertEqual(self.report("merge", {"bob": 1}, "bob"), "resolved")
        self.assertEqual(self.value("merge"), {"ada": 1, "bob": 1})

    def test_a_report_keeps_a_field_that_its_own_agent_has_patched_in(self):
        robot = self.robot()
        self.report("merge", FIRST)
        self.call(robot, "patch", key="merge", patch={"goal": "dock"})
        self.report("merge", FIRST | {"battery": 99})
        self.assertEqual(self.value("merge"), {"position": 0, "battery": 99, "goal": "dock"})

    def test_a_parked_report_is_not_parked_again_once_its_conflict_is_resolved(self):
        self.robot()
        key = "merge-manual"
        self.report(key, FIRST)
        self.edit(key, position=50)
        self.assertEqual(self.report(key, FIRST | {"position": 1}), "parked")
        [conflict] = self.json("conflict", "ls")["conflicts"]
        self.out("conflict", "resolve", str(conflict["conflict"]), "--value", '{"position":51}')
        self.assertEqual((self.sync(key), self.value(key)), ("unchanged", {"position": 51}))

    def test_later_reports_replace_the_side_of_a_parked_one_and_keep_its_changes(self):
        self.robot()
        key = "merge-manual"
        self.report(key, FIRST)
        self.edit(key, position=50)
        for position in 1, 2, 3:
            self.assertEqual(self.report(key, {"position": position, "battery": 99}), "parked")
        [conflict] = self.json("conflict", "ls")["conflicts"]
        self.out("conflict", "resolve", conflict["conflict"], "--take", "B",
                 "--if-state", conflict["state"])
        self.assertEqual(self.value(key), {"position": 3, "battery": 99})

    def test_under_vector_a_refused_report_abstains_until_it_changes_also_after_a_restart(self):
        robot = self.robot()
        self.call(robot, "get", key="vector", at_least=self.edit("vector", position=0))
        self.edit("vector", position=50)
        self.assertEqual(self.report("vector", {"position": 1}), "rejected")
        self.assertEqual(self.sync("vector"), "unchanged")
        self.coordinator.end()
        self.serve(listen=self.endpoint, config=POLICIES)
        robot.wait_for("link", state="attached")
        self.assertEqual(self.sync("vector"), "unchanged")
        self.assertEqual(self.report("vector", {"position": 2}), "resolved")

    def test_under_vector_a_report_loses_once_to_an_edit_of_a_key_that_was_never_read(self):
        self.robot()
        self.report("vector", FIRST)
        self.edit("vector", position=50)
        self.assertEqual((self.sync("vector"), self.value("vector")["position"]), ("unchanged", 50))
        self.assertEqual(self.report("vector", {"position": 1}), "rejected")
        self.assertEqual(self.report("vector", {"position": 2}), "resolved")

    def test_a_change_that_the_change_command_has_taken_is_no_conflict(self):
        self.robot("robot", "--on-change", "cat >> seen")
        self.report("merge", FIRST)
        self.edit("merge", position=50, goal="dock")
        self.edit("lww", mark=1)  # its command starts after the previous one has ended
        seen = self.directory / "seen"
        self.until(lambda: seen.exists() and "mark" in seen.read_text(), "the changes are taken")
        self.report("merge", FIRST | {"position": 49})
        self.assertEqual(self.value("merge"), {"position": 49, "battery": 100, "goal": "dock"})

    def test_a_lagging_change_command_does_not_undo_a_later_read(self):
        command = "cat >> seen; while [ -e seen ] && ! rm go 2>/dev/null; do sleep 0.02; done"
        robot = self.robot("robot", "--on-change", command)
        versions = [self.edit("vector", position=position) for position in (1, 2, 3)]
        self.call(robot, "get", key="vector", at_least=versions[-1])
        (self.directory / "go").touch()
        seen = self.directory / "seen"
        self.until(lambda: seen.exists() and seen.read_text().count("\n") == 2, "two changes")
        reply = self.call(robot, "put", key="vector", value=FIRST, if_unchanged=True)
        self.assertEqual(reply["code"], "committed")


class LateAnswers(RobotCase):
    def sync_without(self, agent, key):
        agent.signal(signal.SIGSTOP)
        self.until(lambda: "robot" in json.loads(self.waggle(
            "sync", key, "--timeout", program.BRIEF_TIMEOUT, "--json").stdout)["answered"],
            "the robot answers")
        agent.signal(signal.SIGCONT)

    def test_a_late_report_joins_the_reports_that_created_the_key(self):
        key = "merge-amend"
        late, _ = self.robot("late"), self.robot()
        for name in "late", "robot":
            (self.directory / name).write_text(json.dumps({"key": key, "value": {name: 1}}))
        self.sync_without(late, key)
        self.sync(key)
        self.assertEqual(self.value(key), {"late": 1, "robot": 1})

    def test_a_late_offer_whose_base_is_only_in_the_log_undoes_nothing(self):
        key = "merge-amend"
        late, _ = self.attached_agent("late"), self.robot()
        self.call(late, "get", key=key, at_least=self.edit(key, edits=0))
        for edits in range(1, 21):
            self.edit(key, edits=edits)
        self.call(late, "offer", key=key, value={"edits": 0, "late": 1})
        self.sync_without(late, key)
        self.sync(key)
        self.assertEqual(self.value(key), {"edits": 20, "late": 1})


class Offers(RobotCase):
    def test_a_taken_offer_counts_as_received_under_every_strategy(self):
        agents = self.attached_agent("ada"), self.attached_agent("bob")
        for key in "lww", "crdt", "quorum", "merge", "vector":
            for number, writer in enumerate(agents):  # only one of two equal offers is the winner
                version = self.edit(key, n=10 * number)
                for agent in agents:
                    self.call(agent, "get", key=key, at_least=version)
                    self.call(agent, "offer", key=key, value={"n": 10 * number + 1})
                self.call(writer, "sync", keys=[key])
                reply = self.call(writer, "put", key=key, value={"n": 0}, if_unchanged=True)
                self.assertEqual(reply["code"], "committed", (key, number))

    def test_a_deletion_or_a_put_of_bytes_follows_a_taken_offer(self):
        ada = self.attached_agent("ada")
        for key, op, arguments in (("merge/1", "delete", {}),
                                   ("merge/2", "put", {"base64": "/w=="})):
            self.call(ada, "put", key=key, value=FIRST)
            self.call(ada, "offer", key=key, value={"position": 1})
            self.call(ada, "sync", keys=[key])
            self.assertEqual(self.call(ada, op, key=key, **arguments)["code"], "committed")

    def test_a_later_write_still_fails_the_condition(self):
        ada = self.attached_agent("ada")
        self.call(ada, "get", key="lww", at_least=self.edit("lww", n=0))
        self.call(ada, "offer", key="lww", value={"n": 1})
        self.call(ada, "sync", keys=["lww"])
        self.edit("lww", n=2)
        reply = self.call(ada, "put", key="lww", value={"n": 3}, if_unchanged=True)
        self.assertEqual(reply["code"], "conflict")

    def test_offers_whose_bases_have_left_the_history_are_merged(self):
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        keys = [f"merge/{number}" for number in range(40)]  # more than are loaded at once

        def put_all(edits):
            entries = [{"op": "put", "key": key, "value": {"edits": edits}} for key in keys]
            return self.call(bob, "group", entries=entries)["revision"]

        self.call(ada, "list", glob="merge/*", at_least=put_all(0))
        for edits in range(1, 21):
            put_all(edits)
        for key in keys:
            self.call(ada, "offer", key=key, value={"edits": 0, "ada": 1})
        self.assertEqual(self.sync("merge/*"), "resolved")
        records = self.json("state", "ls", "merge/*")["records"]
        self.assertEqual([one["value"] for one in records], [{"edits": 20, "ada": 1}] * len(keys))
        self.assertEqual(len({one["version"] for one in records}), 1)


class ClosedConnections(program.Case):
    heartbeat = "10m"

    def check_round_after_a_crash(self):
        crashed, alive = self.attached_agent("crashed"), self.attached_agent("alive")
        alive.ask(op="offer", key="jobs", value=3, crdt="counter")
        crashed.signal(signal.SIGKILL)
        crashed.wait()
        report = self.json("sync", "jobs", "--timeout", "10m")
        self.assertEqual((report["outcome"], report["missing"]), ("resolved", []))

    def test_a_round_does_not_wait_for_a_crashed_member(self):
        self.serve()
        self.check_round_after_a_crash()

    def test_a_round_does_not_wait_for_a_crashed_member_behind_a_relay(self):
        self.serve("--accept-relays", "relay")
        self.relay(self.endpoint)
        self.check_round_after_a_crash()

    def test_a_round_whose_only_member_has_crashed_has_no_agents(self):
        self.serve()
        self.attached_agent("crashed").end()
        report = json.loads(self.waggle("sync", "--all", "--timeout", "10m", "--json").stdout)
        self.assertEqual(report["outcome"], "no_agents")


if __name__ == "__main__":
    program.main()
