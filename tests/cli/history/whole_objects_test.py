"""Tree nodes, counters and durable entities are reverted, expired, claimed and exported whole."""

import concurrent.futures
import itertools
import json
import random
import subprocess
import threading

import program

IDS = itertools.count(1)


def policy(prefix, setting):
    return f'[[policy]]\nprefix = "{prefix}"\n{setting}\n'


class ObjectCase(program.Case):
    def must(self, agent, op, **arguments):
        reply = agent.ask(id=next(IDS), op=op, **arguments)
        self.assertTrue(reply.get("ok", reply["event"] != "error"), reply)
        return reply.get("result", reply)

    def node(self, agent, verb, node, **arguments):
        return self.must(agent, f"node_{verb}", tree="t", node=node, **arguments)

    def tree(self, verb, *arguments, code=0):
        return self.expect(code, "tree", verb, "t", *arguments)

    def nodes(self, *arguments):
        return {node["node"]: [node.get(name) for name in ("parent", "content", "type", "metadata")]
                for node in self.json("tree", "show", "t", *arguments)["nodes"]}

    def stored(self, *arguments, glob="~tree/*"):
        return {record["key"]: record.get("value", record.get("base64"))
                for record in self.json("state", "ls", glob, *arguments)["records"]}

    def head(self):
        return int(self.json("state", "ls")["cursor"].split("@")[1])

    def revert(self, since, code=0):
        planned = self.json("revert", "--by", "bot", "--since", since, "--dry-run")
        done = self.json("revert", "--by", "bot", "--since", since, code=code)
        self.assertEqual(planned["skipped"], done["skipped"])
        return {item["key"]: item["reason"] for item in done["skipped"]}

    def edit_offline(self, name, node, content):
        """Queues an edit of the node as it is now. Returns a function that sends it."""
        agent = self.attached_agent(name, "--data", name)
        self.must(agent, "get", key=f"~tree/t/text/{node}", at_least=self.head())
        agent.close_input()
        agent.wait()
        agent = self.start("agent", "run", "--id", name, "--data", name,
                           "--coordinator", "ipc://nobody")
        agent.send({"id": 1, "op": "node_update", "tree": "t", "node": node, "content": content})
        agent.wait_for("queued", id=1)
        agent.end()
        return lambda: self.agent(name, "--data", name).wait_for("settled", again=True)

    def shuffle(self, agent, seed, steps):
        """Applies random edits, of which some are refused."""
        chance = random.Random(seed)
        names = [f"n{number}" for number in range(12)]
        for step in range(steps):
            node, other = chance.sample(names, 2)
            verb, arguments = chance.choice([
                ("create", {"content": f"text {step}"}), ("create", {"parent": other}),
                ("create", {"parent": other, "type": "note", "embedding": [1, step]}),
                ("move", {"parent": other}), ("move", {"parent": other}), ("move", {}),
                ("update", {"content": f"edit {step}"}), ("metadata", {"metadata": {"n": step}}),
                ("delete", {}), ("undelete", {}), ("delete", {"hard": step % 3 == 0})])
            agent.ask(id=next(IDS), op=f"node_{verb}", tree="t", node=node, **arguments)


class Reverts(ObjectCase):
    def test_nodes_that_others_worked_on_or_built_under_stay_whole(self):
        self.serve()
        self.tree("create", "inbox")
        since, bot = self.head(), self.attached_agent("bot")
        for name, parent in (("edited", "inbox"), ("tagged", "inbox"), ("outer", "inbox"),
                             ("inner", "outer"), ("gone", "inbox"), ("gone-child", "gone")):
            self.node(bot, "create", name, parent=parent, content="draft", type="note")
        self.tree("update", "edited", "--content", "improved")
        self.tree("metadata", "tagged", '{"star":true}')
        self.tree("create", "mine", "--parent", "inner")
        expected = {name: node for name, node in self.nodes().items() if "gone" not in name}
        skipped = self.revert(since, code=4)
        self.assertEqual(self.nodes(), expected)
        self.assertIn("'~tree/t/place/mine' depends on it", skipped["~tree/t/place/inner"])
        self.assertFalse([key for key in self.stored() if "gone" in key])

    def test_a_node_is_not_moved_back_under_a_parent_that_is_gone(self):
        self.serve()
        for arguments in (("a",), ("b",), ("n", "--parent", "a")):
            self.tree("create", *arguments)
        since = self.head()
        self.node(self.attached_agent("bot"), "move", "n", parent="b")
        self.tree("rm", "a", "--hard")
        self.assertIn("no longer exists", self.revert(since, code=4)["~tree/t/place/n"])
        self.assertEqual(self.nodes()["n"][0], "b")

    def test_any_series_of_edits_is_undone_exactly(self):
        self.serve()
        ada, bot = self.attached_agent("ada"), self.attached_agent("bot")
        for seed in range(5):
            self.shuffle(ada, seed, 40)
            before, since = self.stored(), self.head()
            self.shuffle(bot, seed + 100, 60)
            self.assertNotEqual(self.stored(), before)
            self.assertEqual(self.revert(since), {}, seed)
            self.assertEqual(self.stored(), before, seed)

    def test_a_deletion_that_a_concurrent_edit_undid_is_back_after_a_revert(self):
        self.serve()
        self.tree("create", "n", "--content", "old")
        reconnect = self.edit_offline("bot", "n", "new")
        self.tree("rm", "n")
        before = self.stored()
        reconnect()
        self.assertEqual(list(self.nodes()), ["n"])
        self.assertEqual(self.revert(2), {})
        self.assertEqual(self.stored(), before)

    def test_an_increment_that_gives_the_old_total_is_not_taken_for_a_revert(self):
        self.serve()
        self.out("state", "incr", "stock", 10)
        bot = self.attached_agent("bot")
        self.must(bot, "incr", key="stock", amount=5)
        self.out("state", "incr", "stock", "--", -5)
        self.must(bot, "incr", key="stock", amount=1)
        self.assertEqual(list(self.revert(1, code=4)), ["stock"])
        self.assertEqual(self.out("state", "get", "stock").strip(), "11")

    def test_durable_entities_are_reverted(self):
        self.serve()
        bot = self.attached_agent("bot")
        for name in ("moved", "removed"):
            self.must(bot, "presence_set", space="s", entity=name, position=[1, 1], durable=True)
        since = self.head()
        self.must(bot, "presence_set", space="s", entity="moved", position=[5, 5])
        self.must(bot, "presence_remove", space="s", entity="removed")
        self.must(bot, "presence_set", space="s", entity="added", position=[2, 2], durable=True)
        self.assertEqual(self.revert(since), {})
        found = self.json("presence", "near", "--space", "s")["entities"]
        self.assertEqual({one["entity"]: one["position"][:2] for one in found},
                         {"moved": [1, 1], "removed": [1, 1]})

    def test_restoring_one_key_of_a_removed_node_brings_back_the_node(self):
        self.serve()
        self.tree("create", "top")
        self.tree("create", "n", "--parent", "top", "--content", "kept", "--type", "note",
                  "--embedding", "1,0", "--model", "small")
        before, at = self.nodes(), self.head()
        self.tree("rm", "n", "--hard")
        self.tree("embed", "top", "--embedding", "1,2,3", "--model", "large")
        self.assertIn("model has changed",
                      self.expect(0, "state", "restore", "~tree/t/text/n", "--at", at).stderr)
        self.assertEqual(self.nodes(), before)
        self.assertNotIn("~tree/t/vector/n", self.stored())

    def test_no_undo_brings_back_half_a_node_or_a_node_without_its_parent(self):
        self.serve()
        self.tree("create", "top")
        self.tree("create", "n", "--parent", "top")
        bot = self.attached_agent("bot")
        self.must(bot, "get", key="~tree/t/place/n", at_least=2)
        self.node(bot, "delete", "top", hard=True)
        self.assertIn("restore that first",
                      self.expect(4, "state", "restore", "~tree/t/text/n", "--at", 2).stderr)
        self.expect(4, "revert", "--by", "bot", "--since", 2, "--prefix", "~tree/t/place/")
        self.assertEqual(self.stored(), {})


class Transfers(ObjectCase):
    def test_an_import_brings_back_a_tree_after_any_edits(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        for seed in range(5):
            self.shuffle(ada, seed, 60)
            before, export = self.stored(), self.out("state", "export")
            self.shuffle(ada, seed + 100, 60)
            self.assertEqual(self.json("state", "import", input=export)["imported"], len(before))
            names = {key.rsplit("/", 1)[1] for key in before}
            self.assertEqual({key: value for key, value in self.stored().items()
                              if key.rsplit("/", 1)[1] in names}, before, seed)

    def test_a_deleted_subtree_stays_deleted_in_a_copy(self):
        self.serve("--memory")
        self.tree("create", "a")
        self.tree("create", "b", "--parent", "a")
        self.tree("rm", "a")
        self.out("state", "import", "--swarm", "copy", input=self.out("state", "export"))
        self.assertEqual(self.stored("--swarm", "copy"), self.stored())

    def test_a_tree_key_of_the_greatest_length_is_exported(self):
        self.serve("--memory")
        self.out("state", "put", "~tree/t/place/".ljust(1024, "x"), "@0")
        self.out("state", "import", "--swarm", "copy", input=self.out("state", "export"))
        self.assertEqual(self.stored("--swarm", "copy"), self.stored())

    def test_a_reversed_chain_of_several_commits_is_imported(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        names = [f"n{number:03}" for number in range(150)]
        for child, parent in zip(reversed(names), [None, *reversed(names)]):
            self.node(ada, "create", child, parent=parent)
        before, export = self.stored(), self.out("state", "export")
        for child, parent in zip(names, [None, *names]):
            self.node(ada, "move", child, parent=parent)
        self.out("state", "import", input=export)
        self.assertEqual(self.stored(), before)

    def test_counters_keep_the_latest_totals_of_many_agents(self):
        self.serve()
        names = [f"{number:02}" + "x" * 60 for number in range(40)]
        agents = [self.attached_agent(name) for name in names]

        def offer(totals, *swarm):
            for agent, total in totals:
                self.must(agent, "offer", key="jobs", value=total, crdt="counter")
            self.out("sync", "jobs", *swarm)
            return int(self.out("state", "get", "jobs", *swarm))

        self.assertEqual(offer((agent, 5) for agent in agents), 200)
        self.assertEqual(offer([(agents[0], 0), (agents[1], 10)]), 200)
        at = self.head()
        self.out("state", "import", "--swarm", "copy", input=self.out("state", "export"))
        again = self.attached_agent(names[0], "--swarm", "copy")
        self.assertEqual(offer([(again, 1)], "--swarm", "copy"), 201)
        self.out("state", "rm", "jobs")
        self.out("state", "restore", "jobs", "--at", at)
        self.assertEqual(offer([(agents[2], 6)]), 201)

    def test_values_at_the_nesting_limit_are_imported_by_command_and_by_operation(self):
        self.serve("--memory")
        deep = "[" * 64 + "]" * 64
        self.out("state", "put", "deep", deep, "--type", "json")
        export = self.out("state", "export")
        self.out("state", "import", "--swarm", "a", input=export)
        ada = self.attached_agent("ada", "--swarm", "b")
        self.must(ada, "import", records=[json.loads(export)])
        for swarm in "ab":
            self.assertEqual(self.out("state", "get", "deep", "--swarm", swarm).strip(), deep)

    def fill_several_pages(self, agent):
        records = [{"key": f"k{n:03}", "value": "v" * 4000} for n in range(800)]
        self.out("state", "import", input="".join(json.dumps(one) + "\n" for one in records))
        self.must(agent, "incr", key="z-count", amount=5)
        self.node(agent, "create", "a")
        self.node(agent, "create", "b", type="note")
        return self.out("state", "export")

    def test_an_export_is_one_revision_while_others_write(self):
        self.serve()
        ada = self.attached_agent("ada")
        self.out("state", "put", "z-large", input="x" * 2**21)
        before = self.fill_several_pages(ada)
        with subprocess.Popen([program.PROGRAM, "state", "export", "--coordinator", self.endpoint],
                              stdout=subprocess.PIPE, text=True,
                              env=program.environment()) as export:
            first = export.stdout.readline()  # the rest waits for room in the pipe
            self.must(ada, "group", entries=[{"op": "put", "key": key, "value": 1}
                                             for key in ("k000", "k500", "k5000", "z-large")])
            self.must(ada, "delete_prefix", prefix="k7")
            self.must(ada, "put", key="k700", value="again")
            self.must(ada, "incr", key="z-count")
            self.node(ada, "update", "a", type="folder")
            self.node(ada, "delete", "b", hard=True)
            self.assertTrue(first + export.stdout.read() == before)
        self.assertEqual(export.returncode, 0)

    def test_an_export_without_history_is_one_revision_of_a_busy_swarm(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        self.must(ada, "offer", key="z-fed", value=3, crdt="counter")
        self.out("sync", "z-fed")
        self.fill_several_pages(ada)
        stop = threading.Event()

        def write():
            while not stop.is_set():
                self.must(ada, "group", entries=[{"op": "incr", "key": key} for key in "az"])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                exports = [self.out("state", "export") for _ in range(3)]
            finally:
                stop.set()
            writer.result()
        for export in exports:
            records = {one["key"]: one for one in map(json.loads, export.splitlines())}
            self.assertEqual(*(records.get(key, {}).get("value") for key in "az"))
            self.assertIn("~shares", records["z-fed"]["metadata"])
            self.assertIn("~tree/t/type/a", records["~tree/t/place/a"]["absent"])

    def test_the_pages_of_an_export_are_one_revision_after_a_clear(self):
        self.serve()
        ada = self.attached_agent("ada")
        before = list(map(json.loads, self.fill_several_pages(ada).splitlines()))
        page = self.must(ada, "export")
        records = page["records"]
        self.out("clear", "--yes")
        self.assertIn("cursor", ada.ask(id=next(IDS), op="export", after="k001")["text"])
        while page["more"]:
            page = self.must(ada, "export", after=records[-1]["key"], at=page["cursor"])
            records += page["records"]
        self.assertTrue(records == before)

    def test_entities_are_exported_and_what_is_left_out_is_named(self):
        coordinator = self.serve()
        self.must(self.attached_agent("ada"), "presence_set", space="sea", entity="buoy", lat=54,
                  lon=11, durable=True)
        self.out("task", "add", "sweep")
        self.assertNotIn("messages", self.expect(0, "state", "export").stderr)
        self.out("message", "send", "ada", "hello", "--as", "bob")
        export = self.expect(0, "state", "export")
        self.assertRegex(export.stderr, "left out: .*messages.*tasks")
        self.out("state", "import", "--swarm", "copy", input=export.stdout)
        forged = export.stdout.replace("sea/buoy", "sea/other")
        self.assertIn("not the exported form",
                      self.expect(1, "state", "import", input=forged).stderr)
        for _ in range(2):
            found = self.json("presence", "near", "--space", "sea", "--swarm", "copy")["entities"]
            self.assertEqual([(one["entity"], one["owner"]) for one in found], [("buoy", "ada")])
            coordinator.end()
            coordinator = self.serve()

    def test_only_an_administrator_imports_an_entity_for_another_owner(self):
        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["ada", "~client"]\nallow = ["read", "write"]\n')
        self.serve("--access-rules", rules)
        self.must(self.attached_agent("ada"), "presence_set", space="s", entity="e",
                  position=[0, 0], durable=True)
        export = self.out("state", "export")
        for text in (export, export.replace('"ada"', '"~client"')):
            self.assertIn("administer", self.waggle("state", "import", input=text).stderr)

    def test_fields_without_effect_and_endless_lines_are_refused(self):
        self.serve("--memory")
        for extra in ({"ttl": "1h"}, {"if_absent": True}, {"metdata": {}}, {"exists": False},
                      {"absent": ["other"]}, {"op": "incr"}):
            line = json.dumps({"key": "k", "value": "v", **extra})
            self.assertIn(next(iter(extra)), self.expect(2, "state", "import", input=line).stderr)
        self.assertIn("longer than 16 MiB", self.expect(2, "state", "import", "/dev/zero").stderr)
        self.expect(3, "state", "get", "k")


class Trees(ObjectCase):
    def test_a_node_expires_whole_and_after_its_children(self):
        coordinator = self.serve()
        self.tree("create", "top", "--type", "folder")
        self.tree("create", "held", "--parent", "top", "--type", "note", "--embedding", "1,0")
        self.tree("create", "idle", "--parent", "top", "--type", "note", "--embedding", "0,1")
        token = self.out("claim", "take", "~tree/t/text/held", "--ttl", "10m").strip()
        expected = {key: value for key, value in self.stored().items() if "idle" not in key}
        coordinator.end()
        self.serve(config=policy("~tree/t/", 'time_to_live = "1ms"'))
        self.until(lambda: "idle" not in self.nodes(), "the leaf expires")
        self.assertEqual(self.stored(), expected)
        self.out("claim", "release", "~tree/t/text/held", "--token", token)
        self.until(lambda: not self.stored(), "the tree expires")

    def test_a_time_to_live_on_the_trash_removes_deleted_subtrees(self):
        self.serve("--memory", config=policy("~tree/t/trash/", 'time_to_live = "1ms"'))
        ada = self.attached_agent("ada")
        self.node(ada, "create", "kept")
        expected = self.stored()
        self.node(ada, "create", "junk")
        for number in range(600):
            ada.send({"op": "node_create", "tree": "t", "node": f"n{number}", "parent": "junk"})
        self.node(ada, "delete", "junk")

        def removed():
            self.assertEqual(list(self.nodes()), ["kept"])
            return self.stored() == expected
        self.until(removed, "the subtree is removed")

    def test_the_trash_waits_for_the_conflict_that_may_restore_a_node(self):
        manual = policy("~tree/t/trash/", 'strategy = "manual"')
        coordinator = self.serve(config=manual)
        for name in ("n", "junk"):
            self.tree("create", name, "--content", "old")
        reconnect = self.edit_offline("ada", "n", "new")
        for name in ("n", "junk"):
            self.tree("rm", name)
        self.assertEqual(reconnect()["parked"], "C1")
        coordinator.end()
        self.serve(config=manual + 'time_to_live = "1ms"\n')
        self.until(lambda: "~tree/t/place/junk" not in self.stored(), "the other node expires")
        self.out("conflict", "resolve", "C1", "--take", "B")
        self.assertEqual(self.nodes()["n"][1], "new")

    def test_settings_that_would_strip_a_node_are_refused(self):
        for prefix, setting, reason in (("~tree/t/text/", 'time_to_live = "1h"', "expire whole"),
                                        ("~tree/", 'class = "ephemeral"', "durable registers"),
                                        ("~tree/t/", 'type = "counter"', "durable registers")):
            (self.directory / "bad.toml").write_text(policy(prefix, setting))
            self.assertIn(reason, self.waggle("config", "check", "bad.toml").stderr)
        self.serve("--memory")
        self.tree("create", "n")
        self.assertIn("time to live",
                      self.expect(1, "state", "put", "~tree/t/text/n", "x", "--ttl", "1h").stderr)

    def test_a_plain_delete_cannot_take_a_tree_apart_but_a_prefix_removes_it(self):
        self.serve()
        self.tree("create", "top", "--embedding", "1,0")
        ada = self.attached_agent("ada")
        self.must(ada, "get", key="~tree/t/model", at_least=self.head())
        for count in (1, 200):
            for number in range(count):
                self.node(ada, "create", f"n{number}", parent="top")
            before = self.stored()
            for key in ("~tree/t/model", "~tree/t/place/top", "~tree/t/place/n0"):
                for purge in ((), ("--purge",)):
                    self.assertRegex(self.expect(1, "state", "rm", key, *purge).stderr,
                                     "has embeddings|tree rm --hard")
            self.assertEqual(self.stored(), before)
            self.out("state", "rm", "--prefix", "~tree/t/")
            self.assertEqual(self.stored(), {})
            self.tree("create", "top", "--embedding", "1,0")
            self.must(ada, "get", key="~tree/t/model", at_least=self.head())

    def test_a_claim_on_one_key_of_a_node_covers_the_node(self):
        self.serve("--memory")
        for name in ("held", "free"):
            self.tree("create", name)
        ada = self.attached_agent("ada")
        self.must(ada, "claim", pattern="~tree/t/text/held")
        for pattern in ("~tree/t/place/held", "~tree/t/meta/h*", "~tree/t/*/held", "~tree/t/*",
                        "~tree/*"):
            self.expect(4, "claim", "take", pattern)
        for pattern in ("~tree/t", "~tree/t/t*", "~tree/*/text/held", "~presence/s/e"):
            self.assertIn(pattern, self.waggle("claim", "take", pattern).stderr)
        for arguments in (("rm", "held"), ("move", "held", "--parent", "free")):
            self.assertIn("is claimed", self.tree(*arguments, code=7).stderr)
        self.tree("update", "free", "--content", "x")
        self.node(ada, "move", "held", parent="free")

    def test_a_policy_without_a_strategy_keeps_merging(self):
        self.serve("--memory", config=policy("~tree/t/", "history = 8") +
                   policy("~tree/u/", 'strategy = "lww"'))
        for tree, expected in (("t", "0\n1\n2\n3\n4\n"), ("u", "0\n1\n2\n3\n")):
            key = f"~tree/{tree}/text/n"
            self.out("tree", "create", tree, "n", "--content", "1\n2\n3\n")
            ada = self.attached_agent(tree)
            self.must(ada, "get", key=key, at_least=self.head())
            self.out("state", "put", key, "1\n2\n3\n4\n")
            self.must(ada, "put", key=key, value="0\n1\n2\n3\n")
            self.assertEqual(self.out("state", "get", key), expected)

    def test_a_refused_model_names_the_deleted_node_that_has_an_embedding(self):
        self.serve("--memory")
        self.tree("create", "kept")
        self.tree("create", "binned", "--embedding", "1,0", "--model", "small")
        self.tree("rm", "binned")
        reply = self.attached_agent("ada").ask(id=1, op="node_embed", tree="t", node="kept",
                                               embedding=[1, 2, 3], model="large")
        command = self.tree("embed", "kept", "--embedding", "1,2,3", "--model", "large", code=1)
        for text in (reply["text"], command.stderr):
            self.assertIn("deleted node 'binned'", text)


if __name__ == "__main__":
    program.main()
