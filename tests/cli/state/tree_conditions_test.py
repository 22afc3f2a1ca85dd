"""Edits of trees with a base or with dependencies."""

import program

POLICIES = """
[[policy]]
prefix = "~tree/notes/text/"
merge_text = "character"

[[policy]]
prefix = "~tree/notes/text/code"
"""
TEXT = "one\n" + "and\n" * 200 + "two\n"  # long enough to be sent as a difference
HOLDS = {"depends_on": {"alarm": 0}}
FAILS = {"depends_on": {"alarm": 1}}


def replacing(old, new):
    return {"base": TEXT, "content": TEXT.replace(old, new)}


class TreeConditions(program.Case):
    def node(self, name):
        return self.json("tree", "get", "notes", name)

    def test_a_base_is_merged_as_the_policy_says(self):
        self.serve(config=POLICIES)
        ada = self.attached_agent("ada")
        for tree, node, merges in ("notes", "a", 1), ("notes", "code", 0), ("other", "a", 0):
            ada.ask(op="node_create", tree=tree, node=node, content="Buy oat milk")
            edit = ada.ask(op="node_update", tree=tree, node=node, base="Buy milk",
                           content="Buy milk today")
            self.assertEqual(edit["code"], "committed" if merges else "conflict")
            self.expect(0 if merges else 4, "tree", "update", tree, node, "--base", "Buy milk",
                        "--content", "Ada: Buy milk")
            self.assertEqual(self.out("tree", "get", tree, node).strip(),
                             "Ada: Buy oat milk today" if merges else "Buy oat milk")

    def test_every_edit_is_checked_even_if_it_changes_nothing(self):
        self.serve()
        self.out("tree", "create", "notes", "top")
        version = int(self.out("state", "put", "plan", "x"))
        fields = ["--content", "one", "--type", "t", "--metadata", '{"a":1}', "--embedding", "1,0"]
        for verb, *rest in (["create", *fields], ["update", *fields], ["metadata", '{"b":2}'],
                            ["move", "--parent", "top"], ["embed", "--embedding", "1,0"],
                            ["undelete"], ["rm"], ["rm"], ["undelete"], ["rm", "--hard"]):
            edit = ["tree", verb, "notes", "a", *rest, "--depends-on"]
            head = self.json("status")["swarms"][0]["revision"]
            self.assertEqual(self.json(*edit, "plan=0", code=4)["conflict"], "dependency_changed")
            self.assertEqual(self.json("status")["swarms"][0]["revision"], head)
            self.assertIn(self.json(*edit, f"plan={version}")["revision"], (head, head + 1))
        self.expect(3, "tree", "get", "notes", "a")

    def test_an_update_can_depend_on_a_field_that_it_writes(self):
        self.serve()
        ada = self.attached_agent("ada")
        node = {"tree": "notes", "node": "a"}
        version = ada.ask(op="node_create", **node, content="one", metadata={"a": 1},
                          embedding=[1, 0], depends_on={"alarm": 0})["revision"]
        edit = {"op": "node_update", **node, "depends_on": {"~tree/notes/text/a": version}}
        self.assertTrue(ada.ask(**edit, content="two", type="t", metadata={"b": 2})["ok"])
        refused = ada.ask(**edit, content="three", metadata={"c": 3})
        self.assertIn("three", str(refused["returned"]))
        for read in self.node("a"), ada.ask(op="node_get", **node):
            self.assertEqual((read["content"], read["type"], read["metadata"]),
                             ("two", "t", {"a": 1, "b": 2}))
        large = ada.ask(op="node_update", **node, content="x" * 600_000, type="u",
                        depends_on={"alarm": 0})
        self.assertEqual([self.json("state", "get", f"~tree/notes/{field}/a")["version"]
                          for field in ("text", "type")], [large["revision"]] * 2)


class QueuedEdits(program.Case):
    heartbeat = program.SHORT_HEARTBEAT

    def offline(self, *edits, meanwhile=()):
        """Queues edits of a new node. Returns their outcomes and the node."""
        coordinator = self.serve()
        endpoint = self.endpoint
        self.ada = self.attached_agent("ada")
        node = {"tree": "notes", "node": "a"}
        self.ada.ask(op="node_create", **node, content=TEXT, type="t", metadata={"a": 1})
        coordinator.end()
        for number, edit in enumerate(edits):
            self.ada.send({"op": "node_update", **node, **edit, "id": number})
            self.ada.wait_for("queued", id=number)
        if meanwhile:
            elsewhere = self.serve()
            self.out("tree", meanwhile[0], "notes", "a", *meanwhile[1:])
            elsewhere.end()
        self.serve(listen=endpoint)
        outcomes = [self.ada.wait_for("settled", again=True, id=n) for n in range(len(edits))]
        return outcomes, self.json("tree", "get", "notes", "a")

    def test_later_edits_keep_a_conditional_one(self):
        _, node = self.offline({**replacing("one", "1"), "metadata": {"b": 2}, **HOLDS},
                               {**replacing("two", "2"), "metadata": {"c": 3}},
                               {"metadata": {"d": 4}, **HOLDS},
                               meanwhile=["metadata", '{"e":5}'])
        self.assertEqual(node["content"], TEXT.replace("one", "1").replace("two", "2"))
        self.assertEqual(node["metadata"], {"a": 1, "b": 2, "c": 3, "d": 4, "e": 5})

    def test_later_edits_do_not_commit_a_refused_one(self):
        outcomes, node = self.offline({"metadata": {"b": 2}, **HOLDS},
                                      {**replacing("one", "1"), "metadata": {"c": 3}, **FAILS},
                                      {"metadata": {"d": 4}}, replacing("two", "second"))
        self.assertEqual((node["content"], node["metadata"]), (TEXT, {"a": 1, "b": 2, "d": 4}))
        self.assertEqual([one["code"] for one in outcomes], ["committed", "conflict"] * 2)
        self.assertIn("second", outcomes[-1]["returned"]["value"])

    def test_later_edits_can_undo_a_conditional_one(self):
        _, node = self.offline({"content": "new", "type": "u", **HOLDS},
                               {"content": TEXT, "type": "t"},
                               {"op": "node_delete", **HOLDS}, {"op": "node_undelete"})
        self.assertEqual((node["content"], node["type"], node["deleted"]), (TEXT, "t", False))

    def test_new_nodes_keep_their_order(self):
        self.offline(*({"op": "node_create", "node": name, **condition}
                       for name, condition in zip("zyxw", [HOLDS, HOLDS, {}, HOLDS])))
        nodes = self.ada.ask(op="tree_show", tree="notes")["nodes"]
        self.assertEqual([one["node"] for one in nodes], list("azyxw"))

    def test_a_node_cannot_be_created_twice(self):
        coordinator = self.serve()
        ada = self.attached_agent("ada")
        coordinator.end()
        create = {"op": "node_create", "tree": "notes", "node": "a", **HOLDS}
        ada.send(create)
        self.assertEqual(ada.ask(**create)["code"], "conflict")

    def test_a_conflict_hands_back_the_text_and_metadata(self):
        edit = {"content": "mine", "metadata": {"b": 2}, "embedding": [1, 0]}
        outcomes, node = self.offline({**edit, **HOLDS}, {**edit, **FAILS},
                                      meanwhile=["update", "--content", "theirs"])
        self.assertEqual(node["content"], "theirs")
        for outcome in outcomes:
            returned = outcome["returned"]["value"]
            self.assertEqual(returned["~tree/notes/text/a"], "mine")
            self.assertEqual(returned["~tree/notes/meta/a"], {"a": 1, "b": 2})

    def test_an_edit_with_an_embedding_undoes_a_concurrent_deletion(self):
        _, node = self.offline({"content": "new", "embedding": [1, 0], **HOLDS}, meanwhile=["rm"])
        self.assertFalse(node["deleted"])

    def test_repeating_the_type_conflicts_with_no_edit(self):
        _, node = self.offline({"content": "new"},
                               meanwhile=["update", "--type", "t", "--depends-on", "alarm=0"])
        self.assertEqual(node["content"], "new")


if __name__ == "__main__":
    program.main()
