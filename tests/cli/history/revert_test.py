"""A revert keeps the totals that agents offered last, and its dry run predicts its refusals."""

import json

import program
from whole_objects_test import ObjectCase


class Shares(ObjectCase):
    """Ada and Bob offer their totals to "jobs", and the writes of "bot" are undone."""

    def setUp(self):
        super().setUp()
        self.coordinator = self.serve()
        self.agents = {name: self.attached_agent(name) for name in ("ada", "bob", "bot")}
        self.round(ada=10, bob=0)

    def round(self, **totals):
        for name, total in totals.items():
            self.must(self.agents[name], "offer", key="jobs", value=total, crdt="counter")
        self.out("sync", "jobs", "--min-offers", len(totals))
        return self.json("state", "get", "jobs")["value"]

    def bot(self, op, **arguments):
        self.must(self.agents["bot"], "get", keys=["jobs"], at_least=self.head())
        self.must(self.agents["bot"], op, key="jobs", **arguments)

    def test_totals_that_moved_before_the_write_are_kept_also_after_a_restart(self):
        self.out("state", "put", "note", "ada hands her jobs to bob")
        self.round(ada=5, bob=5)
        self.round(ada=0, bob=10)
        self.bot("delete")
        self.coordinator.end()
        self.serve(listen=self.endpoint)
        self.assertEqual(self.revert(0), {})
        self.assertEqual(self.round(bob=11), 11)

    def test_totals_that_moved_after_the_write_are_kept(self):
        self.bot("incr", amount=100)
        self.round(ada=0, bob=10)
        self.assertEqual(self.revert(0), {})
        self.assertEqual(self.round(bob=11), 11)

    def test_totals_that_moved_between_a_write_and_a_deletion_are_kept(self):
        self.bot("incr", amount=100)
        self.round(ada=0.5, bob=9.5)
        self.bot("delete")
        self.bot("incr", amount=7)
        self.assertEqual(self.revert(0), {})
        self.assertEqual(self.round(bob=11.5), 12)

    def test_totals_that_the_agent_imported_are_undone(self):
        exported = json.loads(self.out("state", "export"))
        self.round(ada=0, bob=10)
        self.must(self.agents["bot"], "import", records=[exported])
        self.assertEqual(self.revert(0), {})
        self.assertEqual(self.round(bob=11), 11)

    def test_a_restore_takes_the_last_totals_of_its_version(self):
        self.out("state", "put", "note", "ada hands her jobs to bob")
        self.round(ada=0, bob=10)
        at = self.head()
        self.bot("incr", amount=100)
        self.out("state", "restore", "jobs", "--at", at)
        self.assertEqual(self.round(bob=11), 11)


class DryRuns(ObjectCase):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve()
        self.bot = self.attached_agent("bot")

    def restart(self, *arguments, config=""):
        self.bot.end()
        self.coordinator.end()
        self.coordinator = self.serve(*arguments, config=config)

    def skipped(self, since, agent=None):
        """Checks that the dry run changes nothing and says what the revert then does."""
        def revert(*flags):
            if agent is None:
                done = self.waggle("revert", "--by", "bot", "--since", since, "--json", *flags)
                return json.loads(done.stdout)
            return agent.ask(id=f"revert{flags}", op="revert", by="bot", since=since,
                             dry_run=bool(flags))["result"]
        before = self.json("state", "ls")
        planned = revert("--dry-run")
        self.assertEqual(self.json("state", "ls"), before)
        done = revert()
        self.assertEqual(planned["reverted"], done["reverted"])
        self.assertEqual(*([item["key"] for item in one["skipped"]] for one in (planned, done)))
        return {item["key"]: item["reason"] for item in planned["skipped"]}

    def test_access_rules_are_predicted(self):
        for key in ("open/a", "shut/a"):
            self.must(self.bot, "put", key=key, value="new")
        rules = self.directory / "rules.toml"
        rules.write_text('[[rule]]\nagents = ["~client"]\nallow = ["read"]\n'
                         '[[rule]]\nagents = ["~client"]\nkeys = ["open/*"]\nallow = ["write"]\n')
        self.restart("--access-rules", rules)
        self.assertEqual(list(self.skipped(0)), ["shut/a"])

    def test_the_key_quota_counts_the_earlier_writes_of_the_revert(self):
        for key in "abcd":
            self.must(self.bot, "put", key=key, value="old")
        since = self.head()
        for key in "abcd":
            self.must(self.bot, "delete", key=key)
        self.restart(config="[limits]\nkeys = 2\n")
        skipped = self.skipped(since, self.attached_agent("ada"))
        self.assertEqual(list(skipped), ["c", "d"])
        self.assertIn("limits.keys", skipped["c"])

    def test_room_that_the_revert_frees_is_counted(self):
        self.must(self.bot, "put", key="z", value="old")
        since = self.head()
        self.must(self.bot, "delete", key="z")
        for key in "abc":
            self.must(self.bot, "put", key=key, value="x" * 700_000)
        self.restart(config='[limits]\nkeys = 3\nstate_bytes_max = "1MiB"\n')
        only_z = self.json("revert", "--by", "bot", "--since", since, "--prefix", "z", "--dry-run")
        self.assertIn("limits.state_bytes_max", only_z["skipped"][0]["reason"])
        self.assertEqual(self.skipped(since, self.attached_agent("bot")), {})

    def test_the_limit_on_entities_counts_the_earlier_writes_of_the_revert(self):
        for name in "abc":
            self.must(self.bot, "presence_set", space="s", entity=name, position=[1, 1],
                      durable=True)
        since = self.head()
        for name in "abc":
            self.must(self.bot, "presence_remove", space="s", entity=name)
        self.restart(config="[limits]\nentities = 2\n")
        skipped = self.skipped(since)
        self.assertEqual(list(skipped), ["~presence/s/c"])
        self.assertIn("limits.entities", skipped["~presence/s/c"])

    def test_a_node_stays_if_the_removal_of_its_child_is_refused(self):
        for name, parent in (("top", None), ("held", "top"), ("free", "top")):
            self.node(self.bot, "create", name, parent=parent)
        self.out("claim", "take", "~tree/t/place/held", "--ttl", "10m")
        skipped = self.skipped(0)
        self.assertIn("is claimed", skipped["~tree/t/place/held"])
        self.assertIn("children behind", skipped["~tree/t/place/top"])
        self.assertEqual(sorted(self.nodes()), ["held", "top"])

    def test_a_change_of_type_and_a_node_larger_than_a_group_are_not_refused(self):
        self.out("state", "put", "k", "old")
        self.node(self.bot, "create", "n", content="x" * 700_000)
        since = self.head()
        self.must(self.bot, "get", key="k", at_least=since)
        self.must(self.bot, "delete", key="k")
        self.must(self.bot, "incr", key="k", amount=1)
        self.node(self.bot, "delete", "n", hard=True)
        self.assertEqual(self.skipped(since), {})
        self.assertEqual(self.out("state", "get", "k").strip(), "old")


if __name__ == "__main__":
    program.main()
