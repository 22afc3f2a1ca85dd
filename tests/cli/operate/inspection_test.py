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
keys = ["open/*", "~tree/open/*", "~tree/half/place/*", "~task/open*", "~claim/open/*"]
allow = ["read"]
"""


class Inspection(program.Case):
    ids = itertools.count()

    def begin(self, *arguments):
        self.serve(*arguments, config=POLICIES)
        self.ada = self.attached_agent("ada")

    def call(self, op, caller=None, **arguments):
        reply = (caller or self.ada).ask(id=next(self.ids), op=op, **arguments)
        return reply.get("result", reply)

    def column(self, op, field, **arguments):
        """One field of the items of all pages."""
        page = self.call(op, **arguments)
        self.assertLessEqual(len(page["items"]), arguments.get("limit", 50))
        values = [item[field] for item in page["items"]]
        if "next" in page:
            start = {"key_history": "version", "agent_history": "revision"}.get(op, "after")
            arguments[start] = page["next"]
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

    def test_a_crashed_agent_stays_failed_until_it_returns(self):
        self.heartbeat = "1s"
        self.begin("--memory")
        bob, cy = self.attached_agent("bob"), self.attached_agent("cy")
        self.call("claim", bob, pattern="door")
        self.call("leave", cy)
        bob.end()

        def check():
            checks = self.json("health")["checks"]
            return next(one["status"] for one in checks if one["name"] == "agents")

        self.until(lambda: "bob" not in self.out("agent", "ls"), "the session of bob has ended")
        self.until(lambda: self.column("agent_page", "agent", state="failed") == ["bob"], "failed")
        self.until(lambda: self.json("status")["counters"]["agents"] == 2, "a new sample")
        self.assertEqual(check(), "warning")
        self.assertEqual(self.column("agent_page", "agent"), ["bob", "ada"])
        self.assertEqual(self.call("swarm_summary")["agents"]["failed"], 1)
        self.assertRegex(self.out("agent", "health", "--state", "failed"), r"bob +failed +no")
        self.assertFalse(self.call("agent_show", agent="bob")["connected"])
        self.attached_agent("bob")
        self.assertEqual(self.column("agent_page", "connected"), [True, True])
        self.until(lambda: check() == "ok", "the check passes again")

    def test_an_agent_shows_its_claims_and_pages_its_writes(self):
        self.begin()
        second = self.attached_agent("ada~2")
        self.call("claim", second, pattern="door")
        self.call("claim", pattern="gate")
        shown = self.call("agent_show", agent="ada~2")
        self.assertEqual((shown["health"], [one["pattern"] for one in shown["claims"]]),
                         ("healthy", ["door"]))
        self.assertEqual(self.call("agent_show", agent="nobody"),
                         {"agent": "nobody", "connected": False, "claims": [], "claim_count": 0,
                          "unread": 0})
        bob = self.attached_agent("bob")
        for key in "abc":
            self.call("put", bob, key=key, value=1)
        for number in range(300):  # more than the first range that is searched
            self.call("put", key="noise", value=number)
        self.call("put", bob, key="d", value=1)
        for limit in (1, 2, 50):
            self.assertEqual(self.column("agent_history", "key", agent="bob", limit=limit),
                             list("dcba"))
        self.assertEqual(self.call("agent_history", agent="ada~2", limit=1)["writer"], "ada")
        self.assertEqual(self.call("agent_show", agent="a b")["code"], "rejected")

    def test_a_task_has_timed_attempts_and_links(self):
        self.begin()
        self.call("task_add", task_id="a", title="t", backoff="0s")
        self.call("task_add", task_id="b", title="t", after=["a"])
        bob = self.attached_agent("bob")
        grants = []
        for worker, report in ((self.ada, "task_fail"), (bob, "task_fail"), (bob, "task_done")):
            self.call("task_claim", worker, of="a")
            grants.append(self.call("claim_page")["items"][0]["since_ms"])
            self.call("claim_renew", worker, pattern="~task/a", checkpoint=f"step {len(grants)}")
            held = self.call("task_attempts", task_id="a")["items"][-1]
            self.assertEqual((held["outcome"], held["started_ms"]), ("held", grants[-1]))
            self.assertEqual(self.call("task_links", task_id="b")["stage"], "waits")
            self.call(report, worker, task_id="a")
        attempts = self.call("task_attempts", task_id="a")["items"]
        self.assertEqual([(one["worker"], one["outcome"], one["started_ms"]) for one in attempts],
                         list(zip(["ada", "bob", "bob"], ["failed", "failed", "done"], grants)))
        links = self.call("task_links", task_id="a")
        self.assertEqual([(one["id"], one["state"]) for one in links["dependents"]],
                         [("b", "ready")])
        self.assertEqual(self.call("task_links", task_id="b")["after"][0]["state"], "done")
        self.assertEqual(self.call("task_links", task_id="c")["code"], "not_found")

    def test_attempts_include_runs_that_were_given_back_or_cancelled(self):
        self.begin()
        for name, group in ("alone", {}), ("grouped", {"group": "g"}):
            self.call("task_add", task_id=name, title="t", backoff="0s", **group)
            grants = []
            for op, arguments in (("task_fail", {"task_id": name}),
                                  ("claim_release", {"pattern": f"~task/{name}"}),
                                  ("task_cancel", {"task_id": name})):
                self.call("task_claim", self.ada, of=name)
                grants.append(self.call("claim_page")["items"][0]["since_ms"])
                self.call(op, **arguments)
            attempts = self.call("task_attempts", task_id=name)["items"]
            self.assertEqual(
                [(one["worker"], one["outcome"], one["started_ms"]) for one in attempts],
                list(zip(["ada"] * 3, ["failed", "given back", "cancelled"], grants)))

    def test_an_outline_is_paged_and_folded(self):
        self.begin("--memory")
        for node, parent in zip("abcdef", [None, "a", "b", "c", "d", None]):
            self.call("node_create", tree="t", node=node, parent=parent, content="\u00e9" * 999)
        self.call("node_create", tree="u", node="x")
        self.call("node_delete", tree="t", node="c")
        for limit in (1, 4, 50):
            self.assertEqual(self.column("node_page", "node", tree="t", limit=limit), list("abcdf"))
            self.assertEqual(self.column("tree_page", "nodes", limit=limit), [6, 1])
        self.assertEqual(self.column("node_page", "folded", tree="t").index(True), 3)
        self.assertEqual(self.call("node_page", tree="t", node="d"), {
            "path": list("abcd"),
            "items": [{"node": "e", "depth": 0, "children": 0, "folded": False, "deleted": True,
                       "type": "", "preview": "\u00e9" * 60 + "..."}]})
        for missing in ({"tree": "v"}, {"tree": "t", "node": "x"}):
            self.assertEqual(self.call("node_page", **missing)["code"], "not_found")

    def test_receipts_are_paged_by_key_and_newest_first(self):
        self.begin()
        bob = self.attached_agent("bob")
        for number, key in enumerate("aaab"):
            self.call("offer", key=key, value=f"x{number}")
            self.call("offer", bob, key=key, value=f"y{number}")
            self.call("sync", keys=[key])
        stored = self.call("receipt_list", key="a")["receipts"]
        for limit in (1, 2, 50):
            self.assertEqual(self.column("receipt_page", "count", limit=limit), [3, 1])
            names = self.column("receipt_page", "receipt", key="a", limit=limit)
            self.assertEqual([self.call("receipt_show", key="a", receipt=name) for name in names],
                             stored[::-1])
        for name, code in {"99.0": "not_found", "0.9": "not_found", "1": "rejected",
                           "1.": "rejected", f"{2 ** 63}.0": "rejected"}.items():
            self.assertEqual(self.call("receipt_show", key="a", receipt=name)["code"], code, name)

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
        self.assertEqual(self.column("key_page", "key", caller=eve), ["open/"])
        for op in ("conflict_page", "task_page"):
            self.assertEqual(self.call(op, eve), {"items": []})
        self.assertEqual(self.call("presence_spaces", eve), {"spaces": []})
        self.assertNotIn("state_bytes", self.call("swarm_summary", eve))
        for op in ("round_list", "round_show"):
            self.assertEqual(self.call(op, eve)["code"], "denied")
        self.assertEqual(self.call("key_history", eve, key="secret/b")["code"], "denied")

        for tree in ("open", "half", "secret"):
            self.call("node_create", tree=tree, node="n", content="text")
        self.call("task_add", task_id="open", title="t")
        self.call("task_add", task_id="secret", title="t", after=["open"])
        for pattern in ("open/*", "secret/*"):
            self.assertTrue(self.call("claim", pattern=pattern)["ok"])
        self.assertEqual(self.column("tree_page", "tree", caller=eve), ["open"])
        self.assertEqual(self.column("node_page", "preview", caller=eve, tree="open"), ["text"])
        self.assertEqual(self.call("task_links", eve, task_id="open")["dependent_count"], 0)
        self.assertEqual(self.call("agent_show", eve, agent="ada")["claim_count"], 1)
        written = self.column("agent_history", "key", caller=eve, agent="ada")
        self.assertIn("open/a", written)
        self.assertNotIn("secret", str(written))
        for op, arguments in (("node_page", {"tree": "half"}), ("receipt_page", {}),
                              ("task_links", {"task_id": "secret"}),
                              ("task_attempts", {"task_id": "secret"}),
                              ("receipt_page", {"key": "secret/a"}),
                              ("receipt_show", {"key": "secret/a", "receipt": "1.0"})):
            self.assertEqual(self.call(op, eve, **arguments)["code"], "denied", op)


if __name__ == "__main__":
    program.main()
