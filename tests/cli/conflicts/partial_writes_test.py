"""Patches, field operations and writes with a base obey the key's policy, and report each loss."""

import json
import signal
import time

import program

POLICIES = "".join(f'[[policy]]\nprefix = "{one}"\nstrategy = "{one}"\n'
                   for one in ("manual", "merge", "keep"))


def patch(key, change):
    return {"op": "patch", "key": key, "patch": change}


class WritesCase(program.Case):
    options = ()

    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=POLICIES)

    def put(self, key, value, *options):
        return int(self.out("state", "put", key, json.dumps(value), "--type", "json", *options,
                            *self.options))

    def edit(self, key, change):
        self.out("state", "patch", key, json.dumps(change), *self.options)

    def value(self, key):
        return self.json("state", "get", key, *self.options)["value"]

    def run_robot(self, *options, calls):
        done = self.waggle("agent", "run", "--id", "robot", "--data", "robot", *options,
                           *self.options, input="".join(json.dumps(one) + "\n" for one in calls))
        return [event for event in map(json.loads, done.stdout.splitlines())
                if event["event"] == "settled"]

    def connect(self):
        return self.run_robot("--drain", "1m", calls=[{"op": "delta"}])

    def offline(self, *calls):
        time.sleep(0.01)
        self.run_robot("--coordinator", "ipc://offline", "--drain", "0s", calls=calls)
        time.sleep(0.01)


class OfflinePatches(WritesCase):
    def test_untouched_parts_apply_and_the_policy_decides_the_others(self):
        for key in "lww", "keep", "merge", "manual":
            self.put(key, {"speed": 1, "at": {"x": 0, "y": 0}})
            self.connect()
            change = {"speed": 2, "at": {"x": 5}}
            self.offline(patch(key, change))
            self.edit(key, {"speed": 0, "at": {"y": 7}})
            [answer] = self.connect()
            self.assertFalse(answer["ok"], key)
            self.assertEqual(self.value(key),
                             {"speed": 0, "at": {"x": 0 if key == "manual" else 5, "y": 7}})
            if key != "manual":
                self.assertEqual((answer["code"], answer["changed"], answer["returned"]["value"]),
                                 ("conflict", True, change))
                self.out("receipt", "verify", key)

    def test_each_part_goes_to_its_own_later_write_also_after_a_restart(self):
        parts = ("earlier", "there_and_back", "repeated", "untouched")
        self.put("lww", {"other": 0, **dict.fromkeys(parts, "closed")})
        self.connect()
        self.edit("lww", {"earlier": "half"})
        self.offline(patch("lww", dict.fromkeys(parts, "open")))
        self.edit("lww", {"there_and_back": "half"})
        self.edit("lww", {"there_and_back": "closed"})
        self.put("lww", {**self.value("lww"), "other": 1})
        self.edit("lww", {"repeated": "closed"})
        self.coordinator.signal(signal.SIGKILL)
        self.coordinator.wait()
        self.serve(config=POLICIES)
        [answer] = self.connect()
        self.assertIn("kept: /repeated, /there_and_back", answer["text"])
        self.assertEqual(self.value("lww"), {"other": 1, "earlier": "open", "untouched": "open",
                                             "there_and_back": "closed", "repeated": "closed"})
        self.out("receipt", "verify", "lww")

    def test_a_win_over_a_part_has_a_receipt_although_another_part_is_later(self):
        self.put("lww", {"a": 0, "b": 0})
        self.connect()
        self.edit("lww", {"a": 1})
        self.offline(patch("lww", {"a": 2}))
        self.edit("lww", {"b": 1})
        self.assertTrue(self.connect()[0]["ok"])
        self.assertEqual(self.value("lww"), {"a": 2, "b": 1})
        self.assertIn("lww", self.out("receipt", "ls", "lww"))
        self.out("receipt", "verify", "lww")

    def test_taking_a_side_keeps_what_its_writer_changed_later(self):
        self.put("manual", {"count": 10, "status": "open", "note": ""})
        self.connect()
        self.offline(patch("manual", {"count": 9}), patch("manual", {"status": "done"}))
        self.edit("manual", {"count": 7})
        self.assertEqual([one["code"] for one in self.connect()], ["parked", "committed"])
        edited = {**self.value("manual"), "note": "checked"}
        only_tests = patch("manual", [{"op": "test", "path": "/count", "value": 7}])
        self.run_robot("--drain", "1m", calls=[{"op": "get", "key": "manual"}, only_tests,
                                               {"op": "put", "key": "manual", "value": edited}])
        conflict = self.json("conflict", "show", "C1")
        self.out("conflict", "resolve", "C1", "--take", "B", "--if-state", conflict["state"],
                 "--if-version", conflict["current_version"])
        self.assertEqual(self.value("manual"), {"count": 9, "status": "done", "note": "checked"})

    def test_a_later_put_replaces_the_value_and_the_time_to_live_of_its_writers_side(self):
        self.put("manual", 0)
        self.connect()
        self.offline({"op": "put", "key": "manual", "value": 1, "ttl": "1h"})
        self.put("manual", 2)
        self.connect()
        self.run_robot("--drain", "1m", calls=[{"op": "get", "key": "manual"},
                                               {"op": "put", "key": "manual", "value": 2}])
        version = self.put("manual", 3)
        self.out("conflict", "resolve", "C1", "--take", "B", "--if-version", version,
                 "--if-state", self.json("conflict", "show", "C1")["state"])
        record = self.json("state", "get", "manual")
        self.assertEqual((record["value"], sorted(record["metadata"])),
                         (2, ["settled", "settled_by"]))

    def test_a_later_patch_wins_under_lww_and_keeps_other_changes(self):
        self.put("lww", {"speed": 1})
        self.connect()
        self.edit("lww", {"speed": 0, "by": "operator"})
        self.offline(patch("lww", {"speed": 2}))
        self.assertTrue(self.connect()[0]["ok"])
        self.assertEqual(self.value("lww"), {"speed": 2, "by": "operator"})
        self.assertEqual(self.json("state", "get", "lww")["writer"], "robot")
        self.assertEqual({one["result"] for one in
                          self.json("receipt", "verify", "lww")["receipts"]}, {"holds"})

    def test_a_writer_does_not_conflict_with_its_own_earlier_changes(self):
        for key in "lww", "keep", "merge", "manual":
            self.put(key, {"a": 0, "b": 0, "gone": 0})
            self.connect()
            self.offline(*(patch(key, {"a": n}) for n in (1, 2)),
                         *({"op": "setfield", "key": key, "field": "b", "value": n}
                           for n in (1, 2)), {"op": "rmfield", "key": key, "field": "gone"})
            self.edit(key, {"c": 9})
            self.assertEqual([one["ok"] for one in self.connect()], [True] * 5, key)
            self.assertEqual(self.value(key), {"a": 2, "b": 2, "c": 9})

    def test_a_patch_behind_a_refused_put_obeys_the_policy(self):
        self.put("keep", {"speed": 1, "x": 0})
        self.connect()
        self.offline({"op": "put", "key": "keep", "value": {"speed": 1, "x": 1}},
                     patch("keep", {"speed": 2}))
        self.edit("keep", {"speed": 0})
        self.assertEqual([one["ok"] for one in self.connect()], [False, False])
        self.assertEqual(self.value("keep"), {"speed": 0, "x": 0})

    def test_a_second_patch_does_not_get_past_the_edit_that_stopped_the_first(self):
        self.put("lww", {"speed": 1})
        self.connect()
        self.offline(patch("lww", {"speed": 2, "a": 1}), patch("lww", {"speed": 3}),
                     {"op": "rmfield", "key": "lww", "field": "speed"})
        self.edit("lww", {"speed": 0})
        self.assertEqual([one["code"] for one in self.connect()], ["conflict"] * 3)
        self.assertEqual(self.value("lww"), {"speed": 0, "a": 1})

    def test_parked_patches_share_a_side_that_has_all_their_changes(self):
        self.put("manual", {"a": 0, "b": 0})
        self.connect()
        self.offline(patch("manual", {"a": 1}), patch("manual", {"b": 1}),
                     patch("manual", {"b": 1}))
        self.edit("manual", {"a": 9, "b": 9, "c": 9})
        self.assertEqual([one["code"] for one in self.connect()], ["parked"] * 3)
        state = self.json("conflict", "show", "C1")["state"]
        self.out("conflict", "resolve", "C1", "--take", "B", "--if-state", state)
        self.assertEqual(self.value("manual"), {"a": 1, "b": 1, "c": 9})

    def test_a_position_never_hits_another_item(self):
        self.put("lww", {"todo": ["dig", "fill"]})
        self.connect()
        self.edit("lww", {"todo": ["plan", "dig", "fill"]})
        self.offline(patch("lww", [{"op": "remove", "path": "/todo/0"}]),
                     patch("lww", [{"op": "add", "path": "/todo/-", "value": "rest"}]))
        self.assertEqual([one["code"] for one in self.connect()], ["conflict", "committed"])
        self.assertEqual(self.value("lww"), {"todo": ["plan", "dig", "fill", "rest"]})

    def test_a_patch_brings_back_no_fragment_of_a_deleted_document(self):
        self.put("lww", {"a": 0, "b": 0})
        self.connect()
        self.out("state", "rm", "lww")
        self.offline(patch("lww", {"a": 1}))
        self.assertEqual(self.connect()[0]["conflict"], "delete_update")
        self.expect(3, "state", "get", "lww")


class ConnectedPatches(WritesCase):
    def read_and_miss(self, agent, key, value, change):
        agent.ask(op="get", key=key, at_least=self.put(key, value))
        self.edit(key, change)
        agent.ask(op="get", key="clock", at_least=self.put("clock", time.time_ns()))

    def test_a_patch_refers_to_the_received_version_with_the_own_changes(self):
        agent = self.attached_agent("ada")
        self.read_and_miss(agent, "keep", {"a": 0, "b": 0, "c": 0}, {"a": 9})
        for n in 1, 2:
            self.assertTrue(agent.ask(**patch("keep", {"b": n}))["ok"])
            self.assertTrue(agent.ask(op="setfield", key="keep", field="c", value=n)["ok"])
        self.assertEqual(agent.ask(**patch("keep", {"a": 1}))["code"], "conflict")
        self.assertEqual(agent.ask(op="rmfield", key="keep", field="a")["code"], "conflict")
        self.assertEqual(agent.ask(op="get", key="keep")["value"], {"a": 9, "b": 2, "c": 2})
        self.assertTrue(agent.ask(**patch("keep", {"a": 1}))["ok"])

    def test_a_read_has_received_the_own_pending_changes_too(self):
        agent = self.attached_agent("ada")
        agent.ask(op="get", key="keep", at_least=self.put("keep", {"a": 0}))
        for own, other, ok in (1, {"b": 1}, True), (3, {"a": 2}, False):
            self.coordinator.signal(signal.SIGSTOP)
            agent.send({**patch("keep", {"a": own}), "id": own})
            self.assertEqual(agent.ask(op="get", key="keep")["value"]["a"], own)
            self.coordinator.signal(signal.SIGCONT)
            agent.wait_for("settled", id=own)
            self.edit("keep", other)
            agent.ask(op="get", key="clock", at_least=self.put("clock", 0))
            self.assertEqual(agent.ask(**patch("keep", {"a": own + 1}))["ok"], ok)
        self.assertEqual(self.value("keep"), {"a": 2, "b": 1})

    def test_a_patch_refers_to_a_received_absence(self):
        agent = self.attached_agent("ada")
        agent.ask(op="get", key="keep")
        self.put("keep", {"a": 9})
        agent.ask(op="get", key="clock", at_least=self.put("clock", 0))
        self.assertEqual(agent.ask(**patch("keep", {"a": 1}))["code"], "conflict")
        for change in {"b": [1, 2]}, [{"op": "remove", "path": "/b/0"}]:
            self.assertTrue(agent.ask(**patch("keep", change))["ok"])
        self.assertEqual(self.value("keep"), {"a": 9, "b": [2]})

    def test_a_position_refers_to_the_received_array(self):
        agent = self.attached_agent("ada")
        self.read_and_miss(agent, "lww", {"todo": ["a", "b"]}, {"todo": ["x", "a", "b"]})
        answer = agent.ask(**patch("lww", [{"op": "remove", "path": "/todo/1"}]))
        self.assertEqual(answer["code"], "conflict")
        self.assertEqual(self.value("lww"), {"todo": ["x", "a", "b"]})

    def test_positions_count_on_the_own_put_and_patches(self):
        agent = self.attached_agent("ada")
        agent.ask(op="put", key="keep", value={"todo": [1, 2, 3]})
        self.edit("keep", {"other": 1})
        agent.ask(op="get", key="clock", at_least=self.put("clock", 0))
        for _ in range(2):
            self.assertTrue(agent.ask(**patch("keep", [{"op": "remove", "path": "/todo/0"}]))["ok"])
        self.assertEqual(self.value("keep"), {"todo": [3], "other": 1})

    def test_a_long_name_above_many_members_takes_little_memory(self):
        change = {"n" * 400_000: {f"a{n}": 0 for n in range(40_000)}}
        self.assertTrue(self.attached_agent("ada").ask(**patch("lww", change))["ok"])


class PatchesOfMapFields(WritesCase):
    def test_the_agent_repeats_a_patch_and_a_contested_one_keeps_its_time(self):
        self.out("state", "setfield", "map", "doc", '{"a":0,"b":0}', "--type", "json")
        self.connect()
        self.offline(*({**patch("map", change), "field": "doc"} for change in ({"a": 1}, {"b": 1})))
        self.out("state", "patch", "map", '{"a":9}', "--field", "doc")
        self.assertEqual([one["code"] for one in self.connect()], ["conflict", "committed"])
        self.assertEqual(json.loads(self.out("state", "get", "map", "--field", "doc")),
                         {"a": 9, "b": 1})

    def test_a_patch_behind_a_lost_write_of_its_field_does_not_beat_a_later_one(self):
        self.out("state", "setfield", "map", "doc", '{"speed":1}', "--type", "json")
        self.connect()
        document = {"speed": 1, "x": 1}
        self.offline({"op": "setfield", "key": "map", "field": "doc", "value": document},
                     {**patch("map", {"speed": 2}), "field": "doc"})
        self.out("state", "patch", "map", '{"speed":0}', "--field", "doc")
        self.assertFalse(self.connect()[-1]["ok"])
        self.assertEqual(json.loads(self.out("state", "get", "map", "--field", "doc")),
                         {"speed": 0})


class SealedPatches(WritesCase):
    options = ("--group-key", "team")

    def test_a_position_that_counts_on_a_refused_patch_hits_no_other_item(self):
        self.out("keys", "group", "team", "--for", "*", coordinator=False)
        agent = self.attached_agent("ada", *self.options)
        version = self.put("lww", {"todo": ["a", "b"]})
        agent.ask(op="get", key="lww", at_least=version)
        self.coordinator.signal(signal.SIGSTOP)
        agent.send({**patch("lww", [{"op": "add", "path": "/todo/0", "value": "x"}]),
                    "if_version": version + 9},
                   {**patch("lww", [{"op": "remove", "path": "/todo/1"}]), "id": 2})
        agent.wait_for("queued", id=2)
        self.coordinator.signal(signal.SIGCONT)
        self.assertFalse(agent.wait_for("settled", id=2)["ok"])
        self.assertEqual(self.value("lww"), {"todo": ["a", "b"]})


class Bases(WritesCase):
    def test_commands_and_agents_get_a_three_way_merge(self):
        base = self.put("merge", {"a": 0, "b": 0, "c": 0, "d": 0})
        self.put("merge", {"a": 1, "b": 0, "c": 0, "d": 0}, "--base", base)
        self.put("merge", {"a": 0, "b": 1, "c": 0, "d": 0}, "--base", base)
        agent = self.attached_agent("ada")
        agent.ask(op="get", key="merge")
        for field in "cd":
            value = {"a": 0, "b": 0, "c": 0, "d": 0, field: 1}
            self.assertTrue(agent.ask(op="put", key="merge", value=value, base=base)["ok"])
        self.assertEqual(self.value("merge"), {"a": 1, "b": 1, "c": 1, "d": 1})

    def test_a_command_that_loses_in_part_fails_and_gets_its_value_back(self):
        base = self.put("merge", {"a": 0, "b": 0})
        self.edit("merge", {"a": 1})
        answer = self.json("state", "put", "merge", '{"a":2,"b":2}', "--type", "json",
                           "--base", base, code=4)
        self.assertEqual((answer["changed"], answer["returned"]["value"]), (True, {"a": 2, "b": 2}))
        self.assertEqual(self.value("merge"), {"a": 1, "b": 2})

    def test_a_merge_does_not_overlook_a_field_that_is_set_back(self):
        base = self.put("merge", {"a": 1})
        self.edit("merge", {"a": 9})
        self.expect(4, "state", "patch", "merge", '{"a":1,"c":2}', "--base", base)
        self.assertEqual(self.value("merge"), {"a": 9, "c": 2})

    def test_a_group_that_would_lose_in_part_commits_nothing(self):
        base = self.put("merge", {"a": 0, "b": 0})
        self.edit("merge", {"a": 1})
        answer = self.attached_agent("ada").ask(op="group", entries=[
            {"op": "incr", "key": "n"},
            {"op": "put", "key": "merge", "value": {"a": 2, "b": 2}, "base": base}])
        self.assertEqual((answer["code"], answer["changed"]), ("conflict", False))
        self.expect(3, "state", "get", "n")

    def test_patches_deletions_and_removals_take_a_base(self):
        base = self.put("keep", {"a": 0, "b": 0})
        self.edit("keep", {"a": 1})
        self.out("state", "patch", "keep", '{"b":1}', "--base", base)
        for write in ("patch", "keep", '{"a":2}'), ("rmfield", "keep", "a"), ("rm", "keep"):
            self.expect(4, "state", *write, "--base", base)
        self.expect(4, "state", "put", "keep", "2", "--type", "json", "--base", 0)
        self.assertEqual(self.value("keep"), {"a": 1, "b": 1})
        base = int(self.out("state", "add", "set", "oak"))
        self.out("state", "add", "set", "oak")
        self.expect(4, "state", "remove", "set", "oak", "--base", base)
        self.assertEqual(self.value("set"), ["oak"])

    def test_a_base_of_a_deleted_key_must_say_that_it_is_absent(self):
        base = self.put("keep", {"a": 0, "b": 0})
        self.out("state", "rm", "keep")
        for write in ("patch", "keep", '{"a":1}'), ("setfield", "keep", "a", "1"):
            self.expect(4, "state", *write, "--base", base)
        self.put("keep", {}, "--base", 0)

    def test_a_base_from_the_future_or_beside_a_version_is_refused(self):
        self.put("lww", 1)
        self.assertIn("later than", self.expect(4, "state", "rm", "lww", "--base", 99).stderr)
        self.expect(2, "state", "rm", "lww", "--base", 1, "--if-version", 1)

    def test_a_full_multi_register_refuses_the_next_value(self):
        for n in range(16):
            self.put("many", n, "--beside", "--base", 0)
        self.expect(4, "state", "put", "many", "late", "--beside", "--base", 0)
        self.assertEqual(len(self.json("state", "get", "many")["values"]), 16)


class Expiry(WritesCase):
    def left(self, key):
        return int(self.json("state", "get", key).get("metadata", {}).get("~ttl_ms", 0))

    def test_a_change_of_a_part_keeps_the_time_of_expiry_and_a_put_ends_it(self):
        agent = self.attached_agent("ada")
        for key, first, call in (
                ("doc", ("put", '{"a":0}', "--type", "json"), patch("doc", {"a": 1})),
                ("n", ("incr",), {"op": "incr"}),
                ("set", ("add", "oak"), {"op": "add", "elements": ["elm"]}),
                ("text", ("append", "a"), {"op": "append", "text": "b"})):
            version = int(self.out("state", first[0], key, *first[1:], "--ttl", "1h"))
            agent.ask(op="get", key=key, at_least=version)
            time.sleep(0.01)
            self.assertTrue(agent.ask(**{**call, "key": key})["changed"])
            self.assertTrue(3_000_000 < self.left(key) < 3_600_000, key)
        self.edit("doc", {"a": 2})
        self.assertGreater(self.left("doc"), 0)
        self.put("doc", {})
        self.assertEqual(self.left("doc"), 0)

    def test_merges_and_resolutions_keep_the_expiry_and_patches_the_metadata(self):
        agent = self.attached_agent("ada")
        for key in "merge", "manual":
            base = self.put(key, {"a": 0, "b": 0})
            agent.ask(op="get", key=key, at_least=base)
            agent.ask(**patch(key, {"a": 1}), ttl="1h", metadata={"owner": "ops"})
            self.edit(key, {"a": 2})
            self.assertEqual(self.json("state", "get", key)["metadata"]["owner"], "ops")
            self.waggle("state", "put", key, '{"a":0,"b":1}', "--base", base)
        self.out("conflict", "resolve", "C1", "--take", "B")
        for key in "merge", "manual":
            self.assertEqual(self.value(key)["b"], 1)
            self.assertGreater(self.left(key), 0)

    def test_a_parked_put_that_is_taken_has_its_own_expiry_and_metadata(self):
        agent = self.attached_agent("ada")
        for conflict, first, own in ("C1", (), {"ttl": "1h"}), ("C2", ("--ttl", "1h"), {}):
            key = f"manual/{conflict}"
            base = self.put(key, 0, *first)
            self.put(key, 1, *first)
            agent.ask(op="put", key=key, value=2, base=base, metadata={"owner": "ops"}, **own)
            self.out("conflict", "resolve", conflict, "--take", "B")
            self.assertEqual(self.left(key), 3_600_000 if own else 0)
            self.assertEqual(self.json("state", "get", key)["metadata"]["owner"], "ops")

    def test_a_queued_change_does_not_bring_back_a_key_that_has_expired_since(self):
        self.out("state", "setfield", "map", "a", "1")
        self.out("state", "incr", "n")
        self.connect()
        self.offline({"op": "setfield", "key": "map", "field": "b", "value": 2},
                     {"op": "incr", "key": "n"}, {"op": "incr", "key": "n", "ttl": "1h"})
        self.out("state", "setfield", "map", "a", "2", "--ttl", "1ms")
        self.out("state", "incr", "n", "--ttl", "1ms")
        for key in "map", "n":
            self.until(lambda key=key: self.waggle("state", "get", key).returncode == 3, "expiry")
        answers = self.connect()
        self.assertEqual([one["code"] for one in answers], ["conflict", "conflict", "committed"])
        self.assertEqual(answers[0]["returned"]["value"], 2)
        self.expect(3, "state", "get", "map")
        self.assertEqual((self.value("n"), self.left("n")), (1, 3_600_000))


if __name__ == "__main__":
    program.main()
