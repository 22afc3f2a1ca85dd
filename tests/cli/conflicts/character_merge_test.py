"""Two agents edit one line while they are offline, under `merge_text = "character"`."""

import json

import program

POLICIES = """
[[policy]]
prefix = "~tree/notes/"
merge_text = "character"

[[policy]]
prefix = "doc"
strategy = "merge"
otherwise = "manual"
merge_text = "character"
"""
READS = [{"op": "get", "key": "doc"}, {"op": "node_get", "tree": "notes", "node": "n"}]


def writes(text):
    return [{"op": "put", "key": "doc", "value": text},
            {"op": "node_update", "tree": "notes", "node": "n", "content": text}]


class CharacterMerge(program.Case):
    def run_agent(self, name, calls, *options):
        done = self.waggle("agent", "run", "--id", name, "--data", name, *options,
                           input="".join(json.dumps(call) + "\n" for call in calls))
        return [json.loads(line) for line in done.stdout.splitlines()]

    def sync(self, name, calls=()):
        head = self.json("status")["swarms"][0]["revision"]
        return self.run_agent(name, [{"op": "list", "at_least": head}, *calls], "--drain", "1m")

    def edit_offline(self, edits):
        for name, text in edits.items():
            self.sync(name, READS)
            self.run_agent(name, writes(text), "--coordinator", "ipc://offline", "--drain", "0s")
        for name in edits:
            settled = [event["code"] for event in self.sync(name) if event["event"] == "settled"]
            self.assertEqual(settled, ["committed"] * 2)

    def test_both_agents_converge_without_a_parked_conflict(self):
        self.serve(config=POLICIES)
        base = "Buy mlk at the café"
        self.out("state", "put", "doc", base)
        self.out("tree", "create", "notes", "n", "--content", base)
        edits = {"ada": "Buy oat milk at the café", "bob": "Buy milk at the cafés 🐝"}
        self.edit_offline(edits)

        merged = "Buy oat milk at the cafés 🐝"
        self.assertEqual(self.out("state", "get", "doc"), merged)
        self.assertEqual(self.out("tree", "get", "notes", "n"), merged)
        self.assertEqual(self.json("conflict", "ls")["conflicts"], [])
        for name in edits:
            self.sync(name)
            views = self.run_agent(name, [dict(call, id=call["op"]) for call in READS],
                                   "--coordinator", "ipc://offline", "--drain", "0s")
            self.assertEqual([merged in json.dumps(event, ensure_ascii=False)
                              for event in views if "id" in event], [True, True], views)
        for key in ("doc", "~tree/notes/text/n"):
            self.assertIn("merge(character)", self.out("receipt", "show", key))
            self.assertNotIn("not_run", self.out("receipt", "verify", key, "--json"))

    def test_the_setting_is_refused_where_nothing_merges(self):
        (self.directory / "lww.toml").write_text(
            '[[policy]]\nprefix = "doc"\nmerge_text = "character"\n')
        self.assertIn('needs `strategy = "merge"`',
                      self.waggle("config", "check", "lww.toml").stderr)

    def test_many_small_merges_are_done_in_several_steps(self):
        self.serve(config=POLICIES)
        keys = [f"doc/{number}" for number in range(150)]
        base = "word " * 800
        self.out("state", "put", "start", "1")
        self.sync("bob", [{"op": "put", "key": key, "value": base} for key in keys])
        self.sync("bob", [{"op": "get", "key": key} for key in keys])
        self.run_agent("bob", [{"op": "put", "key": key, "value": ""} for key in keys],
                       "--coordinator", "ipc://offline", "--drain", "0s")
        self.sync("ada", [{"op": "put", "key": key, "value": base + "more"} for key in keys])
        self.sync("bob")
        self.assertEqual([self.out("state", "get", key) for key in keys[9::10]], ["more"] * 15)
        counters = self.json("status")["counters"]
        self.assertEqual(("submits_cut" in counters, "jobs" in counters), (True, False))

    def test_large_texts_are_merged_by_jobs_and_survive_a_restart(self):
        coordinator = self.serve(config=POLICIES)
        base = "word " * 60_000
        self.out("state", "put", "doc", "empty")
        self.out("tree", "create", "notes", "n")
        self.sync("ada", writes(base))
        edits = {"ada": "first " + base, "bob": base + "last"}
        self.edit_offline(edits)
        # For each key: ada's delta, and bob's merge and delta.
        self.assertEqual(self.json("status")["counters"]["jobs"], 6)

        coordinator.end()
        self.serve(config=POLICIES)
        for read in (("state", "get", "doc"), ("tree", "get", "notes", "n")):
            self.assertTrue(self.out(*read) == "first " + base + "last", read)


if __name__ == "__main__":
    program.main()
