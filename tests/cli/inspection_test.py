"""The summaries and pages that the dashboard reads."""

import itertools

import program

POLICIES = """
[[policy]]
prefix = "nest"
strategy = "quorum"
coverage = "100%"
[[policy]]
prefix = "secret/"
strategy = "manual"
"""
RULES = """
[[rule]]
agents = ["ada", "bob"]
allow = ["read", "write", "claim", "sync", "propose"]
[[rule]]
agents = ["*"]
keys = ["open/*"]
allow = ["read"]
"""


class Inspection(program.Case):
    ids = itertools.count()

    def begin(self, *arguments):
        self.serve(*arguments, config=POLICIES)
        self.ada = self.attached_agent("ada")

    def call(self, op, agent=None, **arguments):
        reply = (agent or self.ada).ask(id=next(self.ids), op=op, **arguments)
        return reply.get("result", reply)

    def column(self, op, field, **arguments):
        """One field of the items of all pages."""
        page = self.call(op, **arguments)
        self.assertLessEqual(len(page["items"]), arguments.get("limit", 50))
        values = [item[field] for item in page["items"]]
        if "next" in page:
            arguments["version" if op == "key_history" else "after"] = page["next"]
            values += self.column(op, field, **arguments)
        return values

    def park(self, bob, key):
        self.call("offer", key=key, value=1)
        self.call("offer", bob, key=key, value=2)
        self.call("sync", keys=[key])

    def test_key_pages_fold_folders_at_every_page_size(self):
        self.begin("--memory")
        keys = ["a", "a*/x", "a/\U0010ffffz", "a/b/c", "ab/y", "z"] + [f"a/{n}" for n in range(9)]
        for key in keys:
            self.call("put", key=key, value="v" * 5000)
        for limit in (1, 2, 50):
            self.assertEqual(self.column("key_page", "key", limit=limit),
                             ["a", "a*/", "a/", "ab/", "z"])
            self.assertEqual(self.column("key_page", "key", limit=limit, glob="*"), sorted(keys))
            self.assertEqual(self.column("key_page", "key", limit=limit, prefix="a*/"), ["a*/x"])
        self.assertLess(len(self.column("key_page", "preview", prefix="z")[0]), 200)

    def test_history_is_newest_first_and_a_scan_crosses_deletions(self):
        self.begin()
        self.call("put", key="k", value="old")
        self.call("delete", key="k")
        for value in "abc":
            self.call("put", key="k", value=value)
        self.assertEqual(self.column("key_history", "revision", key="k", limit=2), [5, 4, 3])
        self.assertEqual(self.column("key_history", "revision", key="k", limit=2, scan=True),
                         [5, 4, 3, 2, 1])
        change = self.call("key_history", key="k", version=4, values=True)
        self.assertEqual((change["before"]["value"], change["after"]["value"]), ("a", "b"))

    def test_a_round_keeps_its_answers_until_the_key_is_purged(self):
        self.begin()
        self.call("offer", key="nest", value="barn")
        for name in ("bob", "cy"):
            self.call("offer", self.attached_agent(name), key="nest", value="oak")
        round_id = self.call("sync", keys=["nest"])["round"]
        [key] = self.call("round_show", round=round_id)["keys"]
        self.assertRegex(key["rule"], "^quorum")
        self.assertEqual([(a["excerpt"], a["agents"]["names"], a["won"]) for a in key["answers"]],
                         [("oak", ["bob", "cy"], True), ("barn", ["ada"], False)])
        self.call("purge", key="nest")
        self.assertNotRegex(str(self.call("round_show")["keys"]), "oak|barn")

    def test_only_the_latest_rounds_are_kept(self):
        self.begin("--memory")
        ids = [self.call("sync", keys=["k"])["round"] for _ in range(51)]
        self.assertEqual([one["round"] for one in self.call("round_list")["rounds"]], ids[:0:-1])
        self.assertEqual(self.call("round_show", round=ids[0])["code"], "not_found")

    def test_task_filters_look_past_one_slice(self):
        self.begin("--memory")
        ids = [f"t{n:02}" for n in range(12)]
        for name in ids:
            self.call("task_add", task_id=name, title="t", body="x" * 60_000)
        self.call("task_add", task_id="u", title="t", after=["t00"])
        for name in ids[-3:]:
            self.call("task_claim", of=name)
        self.call("task_done", task_id="t10")
        self.call("task_fail", task_id="t11", retry=False)
        stages = {"ready": ids[:9], "held": ["t09"], "ended": ["t10"], "dead": ["t11"],
                  "waits": ["u"], "later": []}
        for state, expected in stages.items():
            self.assertEqual(self.column("task_page", "id", state=state, limit=5), expected)
        self.assertEqual(self.column("claim_page", "pattern"), ["~task/t09"])
        self.assertEqual(self.call("swarm_summary")["tasks"], 12)

    def test_agents_and_conflicts_are_paged_and_bad_arguments_are_rejected(self):
        self.begin("--memory")
        bob = self.attached_agent("bob")
        for key in ("secret/a", "secret/b"):
            self.park(bob, key)
        self.assertEqual(self.column("agent_page", "agent", limit=1), ["ada", "bob"])
        self.assertEqual(self.column("agent_page", "agent", match="o"), ["bob"])
        self.assertEqual(self.column("conflict_page", "key", limit=1), ["secret/a", "secret/b"])
        for wrong in ({"limit": 201}, {"after": "x"}, {"state": "x"}, {"match": "x" * 9999}):
            self.assertEqual(self.call("agent_page", **wrong)["code"], "rejected", wrong)

    def test_views_show_only_what_the_reader_may_see(self):
        rules = self.directory / "access.toml"
        rules.write_text(RULES)
        rules.chmod(0o644)
        self.begin("--access-rules", rules)
        self.park(self.attached_agent("bob"), "secret/a")
        for key in ("open/a", "secret/b"):
            self.call("put", key=key, value=1)
        self.assertTrue(self.call("task_add", title="hidden")["ok"])
        self.assertTrue(self.call("presence_set", space="yard", entity="r", position=[1, 2])["ok"])
        eve = self.attached_agent("eve")
        self.assertEqual(self.column("key_page", "key", agent=eve), ["open/"])
        for op in ("conflict_page", "task_page"):
            self.assertEqual(self.call(op, eve), {"items": []})
        self.assertEqual(self.call("presence_spaces", eve), {"spaces": []})
        self.assertNotIn("state_bytes", self.call("swarm_summary", eve))
        for op in ("round_list", "round_show"):
            self.assertEqual(self.call(op, eve)["code"], "denied")
        self.assertEqual(self.call("key_history", eve, key="secret/b")["code"], "denied")


if __name__ == "__main__":
    program.main()
