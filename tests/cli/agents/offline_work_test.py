"""What a device wrote while it was offline is committed, parked or handed back."""

import json

import program

MERGE = '[[policy]]\nprefix = "doc/"\nstrategy = "merge"\notherwise = "{}"\n'


def put(key, value, **more):
    return {"op": "put", "key": key, "value": value, **more}


def page(first, last):
    return f"{first}\nb\nc\nd\n{last}\n"


class Device(program.Case):
    def online(self, name, operations=()):
        """Catches up, writes, and returns the outcomes, including those of queued writes."""
        lines = "".join(json.dumps(one) + "\n" for one in [{"op": "delta"}, *operations])
        out = self.waggle("agent", "run", "--id", name, "--data", name, "--drain", "25s",
                          input=lines).stdout
        return [event for event in map(json.loads, out.splitlines()) if event["event"] == "settled"]

    def offline(self, name, operations):
        agent = self.start("agent", "run", "--id", name, "--data", name,
                           "--coordinator", "ipc://nobody")
        for number, operation in enumerate(operations):
            agent.send({**operation, "id": number})
            agent.wait_for("queued", id=number)
        agent.end()

    def value(self, key):
        return self.json("state", "get", key)["value"]

    def sides(self):
        [conflict] = self.json("conflict", "ls")["conflicts"]
        return [side.get("value") for side in conflict["sides"]]


class Views(Device):
    def test_before_its_first_state_a_device_reads_what_will_commit(self) -> None:
        runs = [[{"op": "add", "key": "set", "elements": ["a", "b"]},
                 {"op": "append", "key": "text", "text": "ac"}],
                [{"op": "remove", "key": "set", "elements": ["a"]},
                 {"op": "insert", "key": "text", "at": 1, "text": "b"},
                 *[{"op": "append", "key": "text", "text": "de"},
                   {"op": "erase", "key": "text", "at": 3, "count": 2}] * 40,
                 {"op": "append", "key": "text", "text": "!"}]]
        for operations in runs:
            self.offline("robot", operations)
        agent = self.start("agent", "run", "--id", "robot", "--data", "robot",
                           "--coordinator", "ipc://nobody")
        expected = {"set": ["b"], "text": "abc!"}
        self.assertEqual({key: agent.ask(op="get", key=key)["value"] for key in expected}, expected)
        agent.end()
        self.serve()
        self.online("robot")
        self.assertEqual({key: self.value(key) for key in expected}, expected)


class OlderWrites(Device):
    def test_a_new_device_replaces_earlier_writes_but_not_later_ones(self):
        self.serve(config=MERGE.format("manual"))

        def operator(when):
            self.online("operator", [
                put(when, "stop"), put(f"doc/{when}", "stop"), {"op": "on", "key": f"alarm/{when}"},
                put(f"gone/{when}", 1), {"op": "delete", "key": f"gone/{when}"}])

        operator("earlier")
        self.offline("robot", [one for when in ("earlier", "later") for one in (
            put(when, "go"), put(f"doc/{when}", "go"), {"op": "off", "key": f"alarm/{when}"},
            put(f"gone/{when}", "go"))])
        operator("later")
        self.assertEqual(["conflict" in one for one in self.online("robot")],
                         [False] * 4 + [True] * 4)
        self.assertEqual(
            {one["key"]: one["value"] for one in self.json("state", "ls")["records"]},
            {"earlier": "go", "doc/earlier": "go", "alarm/earlier": False, "gone/earlier": "go",
             "later": "stop", "doc/later": "stop", "alarm/later": True})

    def test_a_write_that_changes_nothing_beats_older_ones(self):
        server = self.serve()
        self.online("robot", [put(key, {"on": True}) for key in "abc"] + [{"op": "delta"}])
        self.offline("robot", [put("a", {}), {"op": "delete", "key": "b"}, put("c", {})])
        for key in "ab":
            self.assertFalse(self.json("state", "patch", key, '{"on":true}')["changed"])
        self.online("operator", [{"op": "setfield", "key": "c", "field": "on", "value": True}])
        server.end()
        self.serve()
        self.assertEqual([one["code"] for one in self.online("robot", [put("a", "newer")])],
                         ["conflict"] * 3 + ["committed"])
        self.assertEqual([self.value(key) for key in "abc"], ["newer", {"on": True}, {"on": True}])

    def test_if_unchanged_refers_to_what_an_earlier_process_read(self):
        self.serve()
        keys = ("same", "unread", "read again", "changed", "patched", "created")
        self.online("operator", [put(key, {"n": 0}) for key in keys[:-1]])
        robot = self.attached_agent("robot", "--data", "robot")
        for key in set(keys) - {"unread"}:
            robot.ask(op="get", key=key)
        robot.end()
        self.online("operator", [put(key, {"n": 1}) for key in keys[1:]])
        self.online("robot", [{"op": "get", "key": "read again"},
                              {"op": "patch", "key": "patched", "patch": {"m": 1}}])
        for _ in range(2):
            outcomes = self.online("robot", [put(key, 2, if_unchanged=True) for key in keys])
            self.assertEqual([one["code"] for one in outcomes],
                             ["committed"] * 3 + ["conflict"] * 3)


class QueuedReports(Device):
    def finish_offline(self):
        server = self.serve()
        self.out("task", "add", "work", "--id", "t", "--retries", 0)
        worker = self.attached_agent("w", "--data", "w")
        self.token = worker.ask(id="claim", op="task_claim", ttl="1h")["token"]
        server.end()
        worker.send({"op": "task_done", "task_id": "t", "result": "costly", "id": "report"})
        worker.wait_for("queued", id="report")
        worker.end()
        self.serve(listen=self.endpoint)

    def test_the_next_process_completes_the_task(self):
        self.finish_offline()
        self.assertEqual([outcome["code"] for outcome in self.online("w")], ["committed"])
        task = self.json("task", "show", "t")
        self.assertEqual((task["state"], task["result"]), ("done", "costly"))

    def test_a_report_that_comes_too_late_is_handed_back(self):
        self.finish_offline()
        self.out("claim", "release", "~task/t", "--token", self.token)
        [outcome] = self.online("w")
        self.assertEqual(outcome["reason"], "stale_token")
        self.assertEqual(outcome["returned"]["value"]["result"], "costly")


class ConflictingSaves(Device):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=MERGE.format("manual"))
        self.out("state", "put", "doc/a", "title")

    def test_a_save_replaces_the_side_that_it_builds_on(self):
        for name in ("laptop", "tablet"):
            self.online(name)
        self.out("state", "put", "doc/a", "another title")
        for name in ("laptop", "tablet"):
            for run in range(2):
                self.offline(name, [put("doc/a", f"{name} {run}.{n}") for n in range(20)])
            self.assertEqual({outcome["code"] for outcome in self.online(name)}, {"parked"})
        self.assertEqual(self.sides(), ["another title", "laptop 1.19", "tablet 1.19"])

    def test_a_save_made_after_the_parking_is_another_side(self):
        self.online("laptop")
        for n in range(2):
            self.out("state", "put", "doc/a", f"title {n}")
            self.offline("laptop", [put("doc/a", f"draft {n}")])
            self.online("laptop")
        self.assertEqual(self.sides(), ["title 0", "draft 0", "draft 1"])

    def test_a_full_conflict_hands_the_value_back(self):
        self.online("laptop")
        for n in range(16):
            self.out("state", "put", "doc/a", f"title {n}")
            self.offline("laptop", [put("doc/a", f"draft {n}")])
            [outcome] = self.online("laptop")
        self.assertEqual((outcome["code"], outcome["returned"]["value"]), ("conflict", "draft 15"))
        self.assertIn("C1 has 16 values", outcome["text"])


class OldAncestors(Device):
    def save_elsewhere(self, *keys):
        self.online("phone", [put(key, page(f"start {n}", "end"))
                              for n in range(70) for key in keys])

    def test_edits_merge_after_many_saves_elsewhere(self):
        self.serve(config=MERGE.format("lww"))
        self.out("state", "put", "doc/a", page("start", "end"))
        self.out("state", "put", "unrelated", "so that the cursor is not the key's version")
        self.online("laptop")
        self.save_elsewhere("doc/a")
        self.offline("laptop", [put("doc/a", page("start", f"end {n}")) for n in range(3)])
        self.assertEqual([outcome["code"] for outcome in self.online("laptop")], ["committed"] * 3)
        self.assertEqual(self.value("doc/a"), page("start 69", "end 2"))
        self.out("receipt", "verify", "doc/a")

    def test_a_group_merges_after_a_coordinator_restart(self):
        coordinator = self.serve(config=MERGE.format("keep"))
        keys = ("doc/a", "doc/b")
        for key in keys:
            self.out("state", "put", key, page("start", "end"))
        self.online("laptop")
        self.save_elsewhere(*keys)
        coordinator.end()
        self.serve(config=MERGE.format("keep"))
        edits = [put(key, page("start", "new end")) for key in keys]
        self.offline("laptop", [{"op": "group", "entries": edits}])
        self.online("laptop")
        self.assertEqual([self.value(key) for key in keys], [page("start 69", "new end")] * 2)

    def test_a_backlog_over_many_keys_merges(self):
        self.serve(config=MERGE.format("keep") + "history = 1\n")
        keys = [f"doc/{n}" for n in range(300)]
        self.online("laptop", [put(key, page("start", "end")) for key in keys])
        self.online("laptop")
        self.online("phone", [put(key, page(n, "end")) for n in range(3) for key in keys])
        self.offline("laptop", [put(key, page("start", "new end")) for key in keys])
        self.online("laptop")
        self.assertEqual({record["value"] for record in self.json("state", "ls")["records"]},
                         {page(2, "new end")})

    def test_a_tree_node_merges_after_many_saves_elsewhere(self):
        def update(content):
            return {"op": "node_update", "tree": "notes", "node": "plan", "content": content}

        self.serve()
        self.out("tree", "create", "notes", "plan", "--content", page("start", "end"))
        self.online("laptop")
        self.online("phone", [update(page(f"start {n}", "end")) for n in range(70)])
        self.offline("laptop", [update(page("start", "new end"))])
        self.assertEqual([outcome["code"] for outcome in self.online("laptop")], ["committed"])
        self.assertEqual(self.json("tree", "get", "notes", "plan")["content"],
                         page("start 69", "new end"))

    def test_a_key_that_was_deleted_in_between_has_no_ancestor(self):
        self.serve(config=MERGE.format("keep"))
        self.out("state", "put", "doc/a", page("start", "end"))
        self.online("laptop")
        self.out("state", "rm", "doc/a")
        self.save_elsewhere("doc/a")
        self.offline("laptop", [put("doc/a", page("start", "new end"))])
        [outcome] = self.online("laptop")
        self.assertEqual((outcome["code"], outcome["reason"]), ("conflict", "base_lost"))


class LongAbsence(Device):
    def setUp(self):
        super().setUp()
        self.serve()
        self.out("state", "put", "old", "seen by the laptop")
        self.online("laptop")
        self.out("state", "rm", "old")
        self.out("compact")

    def test_new_keys_are_committed(self):
        tags = {"key": "tags", "type": "remove-wins-set"}
        node = {"tree": "notes", "node": "plan"}
        writes = [
            put("plain", "1"),
            put("guarded", "1", if_unchanged=True),
            {"op": "patch", "key": "patched", "patch": {"a": 1}},
            {"op": "group", "entries": [put("left", "1"), put("right", "1")]},
            {"op": "incr", "key": "count"},
            {"op": "add", **tags, "elements": ["a", "b"]},
            {"op": "remove", **tags, "elements": ["a"]},
            {"op": "add", **tags, "elements": ["c"]},
            {"op": "node_create", **node, "content": "first"},
            {"op": "node_update", **node, "content": "second", "metadata": {"a": 1}},
            {"op": "node_create", "tree": "notes", "node": "child", "parent": "plan"},
        ]
        self.offline("laptop", writes)
        outcomes = self.online("laptop")
        self.assertGreaterEqual(len(outcomes), len(writes))
        self.assertEqual([o for o in outcomes if o["code"] != "committed"], [])
        self.assertEqual(self.value("patched"), {"a": 1})
        self.assertEqual(self.value("tags"), ["b", "c"])
        self.assertEqual(self.json("tree", "get", "notes", "plan")["content"], "second")

    def test_a_deleted_key_does_not_come_back(self):
        self.offline("laptop", [put("old", "edited"), put("old", "again", if_unchanged=True)])
        blind, guarded = self.online("laptop")
        self.assertEqual((blind["conflict"], blind["returned"]["value"]),
                         ("delete_update", "edited"))
        self.assertEqual(guarded["conflict"], "version_mismatch")
        self.assertEqual(self.json("state", "ls")["records"], [])


if __name__ == "__main__":
    program.main()
