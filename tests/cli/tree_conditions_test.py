"""Edits of trees with a base or with dependencies."""

import program

POLICIES = """
[[policy]]
prefix = "~tree/notes/text/"
merge_text = "character"

[[policy]]
prefix = "~tree/notes/text/code"
"""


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
        large = ada.ask(**edit, content="x" * 600_000, type="u")
        self.assertIn("one atomic write", large["text"])

    def test_queued_patches_keep_only_what_commits(self):
        coordinator = self.serve()
        ada = self.attached_agent("ada")
        ada.ask(op="node_create", tree="notes", node="a", metadata={"a": 1})
        coordinator.end()
        edit = {"op": "node_update", "tree": "notes", "node": "a"}
        ada.send({**edit, "metadata": {"b": 2}, "content": "b", "depends_on": {"alarm": 0}},
                 {**edit, "metadata": {"c": 3}, "content": "c", "depends_on": {"alarm": 1}},
                 {**edit, "metadata": {"d": 4}, "id": "last"})
        ada.wait_for("queued", id="last")
        self.serve(listen=self.endpoint)
        self.assertTrue(ada.wait_for("settled", id="last")["ok"])
        self.assertEqual((self.node("a")["content"], self.node("a")["metadata"]),
                         ("b", {"a": 1, "b": 2, "d": 4}))


if __name__ == "__main__":
    program.main()
