"""Node trees through the real program: operations, offline conflicts and embeddings."""

import itertools
import json
import math

import program
from interval_case import NEVER, IntervalCase

LINES = "".join(f"line {number}\n" for number in range(9))
IDS = itertools.count(1)


def op(name, node, **arguments):
    return {"op": f"node_{name}", "tree": "t", "node": node, **arguments}


class TreeCase(IntervalCase):
    def ask(self, agent, call):
        return agent.ask(id=next(IDS), **call)

    def edit(self, agent, *calls):
        for call in calls:
            reply = self.ask(agent, call)
            self.assertTrue(reply.get("ok"), (call, reply))
        return reply

    def tree(self, verb, *arguments, code=0, **options):
        return self.expect(code, "tree", verb, "t", *arguments, "--timeout", "30s", **options)

    def nodes(self, *arguments):
        shown = json.loads(self.tree("show", "--json", *arguments).stdout)
        return {node["node"]: node for node in shown["nodes"]}

    def parents(self):
        return {name: node["parent"] for name, node in self.nodes().items()}


class Operations(TreeCase):
    def test_commands_build_reorder_and_draw_a_tree(self):
        self.serve("--memory")
        self.tree("create", "a", "--content", "first\nsecond")
        self.tree("create", "b", "--type", "folder")
        for name in "zyx":
            self.tree("create", name, "--parent", "a")
        self.tree("move", "x", "--before", "y")
        self.tree("move", "z", "--parent", "b")
        self.assertEqual(self.tree("show").stdout,
                         "t\n├── a  first\n│   ├── x\n│   └── y\n└── b [folder]\n    └── z\n")
        self.assertEqual(list(self.nodes("--depth", "0")), ["a", "b"])
        self.assertEqual(list(self.nodes("b")), ["b", "z"])
        self.assertEqual(self.out("tree", "ls"), "t\n")

    def test_a_soft_delete_hides_a_subtree_and_a_hard_delete_removes_it(self):
        self.serve("--memory")
        agent = self.attached_agent("ada")
        agent.send(op("create", "top", parent=None), op("create", "n0", parent="top"),
                   *(op("create", f"n{i}", parent=f"n{i // 2}") for i in range(1, 400)))
        self.edit(agent, op("delete", "n1"))
        self.assertEqual(list(self.nodes()), ["top", "n0"])
        self.assertTrue(self.nodes("--deleted")["n9"]["deleted"])
        self.assertIn("undelete 'n1'", self.tree("update", "n9", "--content", "x", code=3).stderr)
        self.edit(agent, op("undelete", "n1"))
        self.assertEqual(len(self.nodes()), 401)
        reply = self.edit(agent, op("delete", "n2", hard=True))
        self.assertEqual([event["event"] for event in agent.events
                          if event.get("id") == reply["id"]], ["queued", "settled"])
        self.tree("rm", "top", "--hard")
        self.assertEqual(self.out("state", "ls", "~tree/*"), "")

    def test_large_content_survives_edits_a_restart_and_an_export(self):
        coordinator = self.serve()
        text = "".join(f"{number} é\r\n" for number in range(70_000))
        self.tree("create", "b")
        self.tree("create", "a", "--parent", "b", "--file", "-", "--metadata", '{"x":1,"y":2}',
                  "--embedding", "1,2", input=text)
        self.assertEqual(len({self.json("state", "get", f"~tree/t/{field}/a")["version"]
                              for field in ("text", "meta", "vector", "place")}), 1)
        self.edit(self.attached_agent("ada"),
                  op("update", "a", content=text + "end", metadata={"x": None}))
        coordinator.end()
        self.serve()
        self.assertEqual(self.tree("get", "a").stdout, text + "end")
        self.assertEqual(self.nodes()["a"]["metadata"], {"y": 2})
        self.assertIn("cycle", self.expect(4, "state", "put", "~tree/t/place/b", "a@1").stderr)
        self.out("state", "import", "-", "--swarm", "copy", input=self.out("state", "export"))
        self.assertEqual(self.nodes("--swarm", "copy"), self.nodes())

    def test_an_edit_with_a_base_keeps_changes_that_arrived_since(self):
        self.serve("--memory")
        self.tree("create", "a", "--content", "top\n" + LINES)
        self.tree("update", "a", "--base", LINES, "--content", LINES + "end\n")
        self.tree("update", "a", "--base", LINES, "--content", "other\n" + LINES, code=4)
        self.assertEqual(self.tree("get", "a").stdout, f"top\n{LINES}end\n")

    def test_invalid_edits_are_refused_and_change_nothing(self):
        self.serve("--memory")
        agent = self.attached_agent("ada")
        self.edit(agent, op("create", "a", embedding=[1, 0], model="m"),
                  op("create", "b", parent="a"))
        before = self.nodes()
        for call, text in [
                (op("create", "a"), "already exists"),
                (op("create", "c", parent="nowhere"), "no node 'nowhere'"),
                (op("create", "c", parent=7), "node id"),
                (op("create", "c", tree="a/b"), "tree's name"),
                (op("create", "c", parent="b", before="a"), "not a child"),
                (op("move", "a", parent="a"), "cycle"),
                (op("move", "a", after="b"), "cycle"),
                (op("update", "a"), "nothing to update"),
                (op("metadata", "a", metadata=[1]), "JSON object"),
                (op("update", "b", content="x", embedding=[1, 2, 3]), "dimension 2"),
                (op("embed", "b", embedding=[1, 2], model="other"), "model 'm'"),
                (op("embed", "b", embedding=[0, 0]), "zero"),
                (op("embed", "b", embedding=[1e300, 0]), "float32"),
                ({"op": "incr", "key": "~tree/t/text/c"}, "registers"),
                ({"op": "put", "key": "~tree/~packed", "value": "x"}, "reserved"),
                ({"op": "put", "key": "~tree/t/place/a", "value": "b"}, "PARENT@POSITION"),
                ({"op": "put", "key": "~tree/t/vector/b", "base64": "A" * 14 + "=="}, "checksum")]:
            with self.subTest(call):
                reply = self.ask(agent, call)
                self.assertFalse(reply.get("ok"))
                self.assertIn(text, reply["text"])
        self.tree("embed", "b", "--embedding", "nan,1", code=2)
        self.assertEqual(self.nodes(), before)

    def test_a_partial_replica_needs_the_whole_tree(self):
        self.serve("--memory")
        self.tree("create", "a")
        agent = self.attached_agent("ada", "--subscribe", "~tree/t/*")
        self.edit(agent, op("create", "b", parent="a"))
        self.assertEqual(self.ask(agent, op("get", "b"))["parent"], "a")
        self.assertEqual(self.ask(agent, op("create", "b", tree="other"))["code"], "rejected")

    def test_embeddings_are_compared_with_the_last_one_sent(self):
        self.serve("--memory")
        agent = self.attached_agent("ada")
        self.edit(agent, op("create", "a", embedding=[1, 0]), op("create", "b", embedding=[0, 5]),
                  op("create", "c", embedding=[-1, 0]), op("create", "d", embedding=[0, 1]),
                  op("delete", "d"))
        turns = [[math.cos(0.12 * step), math.sin(0.12 * step)] for step in range(1, 7)]
        sent = [self.edit(agent, op("embed", "a", embedding=turn, threshold=0.95))["changed"]
                for turn in turns]
        self.assertEqual(sent, [False, False, True] * 2)
        nearest = json.loads(self.tree("similar", "b", "--json").stdout)["nodes"]
        self.assertEqual([node["node"] for node in nearest], ["a", "c"])
        self.assertAlmostEqual(nearest[0]["similarity"], math.sin(0.72), places=2)

    def test_an_embedding_without_a_threshold_is_stored(self):
        self.serve("--memory")
        self.tree("create", "a", "--embedding", "1,0")
        self.tree("create", "b", "--embedding", "1,0.1")
        self.tree("update", "a", "--embedding", "1,0.3")
        found = json.loads(self.tree("similar", "--embedding", "1,0.3", "--json").stdout)
        self.assertEqual([node["node"] for node in found["nodes"]], ["a", "b"])


class Conflicts(TreeCase):
    """In interval mode with long timers, a device is in effect offline until its next delta."""

    def race(self, first, second, strategy=None, reverse=False, policy=""):
        """`first` is written earlier, and synced first unless `reverse`. Returns the last reply."""
        policy += f'[[policy]]\nprefix = "~tree/"\nstrategy = "{strategy}"\n' if strategy else ""
        self.serve("--memory", config=policy)
        self.edit(self.attached_agent("setup"), op("create", "a", content=LINES),
                  op("create", "b", metadata={"x": 1, "y": 1}), op("create", "c", parent="a"))
        devices = []
        for name, calls in (("ada", first), ("bob", second)):
            device = self.idle_agent(name, *NEVER, "--flush-count", "999")
            device.send(*calls)
            self.ask(device, {"op": "status"})
            devices.insert(0 if reverse else 1, device)
        for device in devices * 2:
            self.ask(device, {"op": "delta"})
        for device in devices:
            shown = self.ask(device, {"op": "tree_show", "tree": "t"})["nodes"]
            self.assertEqual(shown, list(self.nodes().values()))
        self.late = devices[1]
        reply = [event for event in self.late.events if event["event"] == "settled"][-1]
        return reply["code"], reply.get("conflict")

    def take_late_side(self, code=0):
        return self.expect(code, "conflict", "resolve", "C1", "--take", "B")

    def test_separate_lines_and_metadata_fields_merge(self):
        self.race([op("update", "a", content="top\n" + LINES, metadata={"x": 1})],
                  [op("update", "a", content=LINES + "end\n", metadata={"y": 2})])
        node = self.nodes()["a"]
        self.assertEqual(node["content"], f"top\n{LINES}end\n")
        self.assertEqual(node["metadata"], {"x": 1, "y": 2})
        for field in ("text", "meta"):
            self.out("receipt", "verify", f"~tree/t/{field}/a")

    def test_a_series_of_edits_within_one_line_merges_by_character(self):
        def saves(*lines):
            return [op("update", "a", content=LINES.replace("line 4", line)) for line in lines]
        for reverse in (False, True):
            result = self.race(saves("é line 4", "é lines 4", "é lines 4 蜂"),
                               saves("line no. 4", "lines no. 4"), reverse=reverse,
                               policy='[[policy]]\nprefix = "~tree/t/"\nmerge_text = "character"\n')
            self.assertEqual(result, ("committed", None))
            self.assertEqual(self.nodes()["a"]["content"],
                             LINES.replace("line 4", "é lines no. 4 蜂"))

    def test_the_newest_of_many_overlapping_edits_is_parked(self):
        edits = [op("update", "a", content=f"bob {number}") for number in range(40)]
        result = self.race([op("update", "a", content="ada")], [op("create", "d"), *edits])
        self.assertEqual(result, ("parked", "edit"))
        for stage in ("partial", "manual"):
            self.late.wait_for("recovery", stage=stage, keys=["~tree/t/text/a"])
        self.assertIn("d", self.nodes())
        self.take_late_side()
        self.assertEqual(self.nodes()["a"]["content"], "bob 39")

    def test_one_metadata_field_changed_twice_is_parked(self):
        result = self.race(*([op("metadata", "a", metadata={"x": value})] for value in (1, 2)))
        self.assertEqual(result, ("parked", "metadata"))

    def test_a_type_change_against_an_edit_is_parked(self):
        for reverse in (False, True):
            result = self.race([op("update", "a", type="task")], [op("update", "a", content="x")],
                               reverse=reverse)
            self.assertEqual(result, ("parked", "structure"))
            self.assertIn("structure", self.out("conflict", "ls"))
            self.take_late_side()
            self.assertEqual([self.nodes()["a"][name] for name in ("type", "content")],
                             ["task", "x"])

    def test_the_later_move_wins_in_either_order(self):
        for reverse in (False, True):
            self.race([op("move", "c", parent=None)], [op("move", "c", parent="b")],
                      reverse=reverse)
            self.assertEqual(self.parents()["c"], "b")

    def test_opposite_moves_make_no_cycle_even_by_resolution(self):
        for strategy, code in ((None, "conflict"), ("manual", "parked")):
            result = self.race([op("move", "a", parent="b")], [op("move", "b", parent="c")],
                               strategy)
            self.assertEqual(result, (code, "move"))
            self.assertEqual(self.parents(), {"b": None, "a": "b", "c": "a"})
        self.assertIn("cycle", self.take_late_side(code=1).stderr)

    def test_an_edit_below_a_soft_delete_wins_in_either_order(self):
        for reverse in (False, True):
            result = self.race([op("update", "c", content="x")], [op("delete", "a")],
                               reverse=reverse)
            self.assertEqual(result[1], "delete")
            self.assertEqual(self.nodes()["c"]["content"], "x")

    def test_a_policy_can_let_the_delete_win_or_park_it(self):
        for strategy, reverse in (("lww", False), ("lww", True), ("manual", True)):
            self.race([op("update", "c", content="x")], [op("delete", "a")], strategy, reverse)
            self.assertEqual(list(self.nodes()), ["b"])
        self.take_late_side()
        self.assertEqual(self.nodes()["c"]["content"], "x")

    def test_a_hard_delete_destroys_no_unseen_work(self):
        work = [op("move", "b", parent="a"), op("update", "c", content="x")]
        deletion = [op("delete", "a", hard=True)]
        self.assertEqual(self.race(work, deletion), ("conflict", "delete"))
        self.assertEqual(self.parents(), {"a": None, "b": "a", "c": "a"})
        self.assertEqual(self.race(deletion, work), ("parked", "delete"))
        self.take_late_side()
        self.assertEqual(self.parents(), {"b": None, "c": None})
        self.assertEqual(self.nodes()["c"]["content"], "x")

    def test_metadata_whose_ancestor_is_gone_is_parked(self):
        edits = [op("metadata", "b", metadata={"x": None, "n": number}) for number in range(70)]
        result = self.race(edits, [op("metadata", "b", metadata={"y": None})])
        self.assertEqual(result, ("parked", "metadata"))
        self.assertEqual(self.nodes()["b"]["metadata"], {"y": 1, "n": 69})

    def test_creating_one_id_twice_keeps_both_versions(self):
        result = self.race([op("create", "d", content="one")],
                           [op("create", "d", content="two", parent="b", metadata={"x": 1})])
        self.assertEqual((result, self.nodes()["d"]["content"]), (("parked", "edit"), "one"))
        for conflict in ("C1", "C2", "C3"):
            self.out("conflict", "resolve", conflict, "--take", "B")
        node = self.nodes()["d"]
        self.assertEqual((node["content"], node["parent"]), ("two", "b"))
        self.assertEqual(node["metadata"], {"x": 1})

    def test_the_first_embedding_model_to_arrive_stays(self):
        result = self.race([op("embed", "a", embedding=[1, 2], model="one")],
                           [op("create", "d", embedding=[1, 2], model="two")])
        self.assertEqual(result, ("rejected", None))
        self.assertNotIn("d", self.nodes())


if __name__ == "__main__":
    program.main()
