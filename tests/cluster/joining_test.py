"""What a node must have to join: the cluster's security settings, and database connections."""

import program
from database_case import DatabaseCase
from postgres import wait_until

RULES = ("--access-rules", "rules.toml")


class Joining(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.issue_keys("ada")
        self.out("keys", "new", "next.key")
        (self.directory / "rules.toml").write_text(
            '[[rule]]\nagents = ["*"]\nallow = ["read", "write"]\n')

    def test_a_weaker_node_is_refused_until_security_is_lowered(self):
        self.node("open")
        self.node("a", "--key", "hive.key", *RULES)
        self.assertEqual(self.admin("status")["security"], ["keys", "access_rules"])
        self.assertIn("add --key and --access-rules,", self.refusal(*self.join))
        self.assertIn("add --key,", self.refusal(*self.join, *RULES, "--cluster-shards", 2))
        self.assertIn("add --access-rules,", self.refusal(*self.join, "--key", "hive.key"))
        status = self.admin("status")
        self.assertEqual({node["node"]: node["security"] for node in status["nodes"]},
                         {"a": ["keys", "access_rules"], "open": []})
        self.assertEqual(len(status["shards"]), 1)

        lowered = self.node("b", "--key", "hive.key", "--cluster-lower-security")
        lowered.wait_for_message("no longer requires access_rules")
        self.node("c", "--key", "hive.key")
        self.assertIn("add --key,", self.refusal(*self.join))

    def test_a_takeover_does_not_undo_a_revocation(self):
        self.issue_keys("eve")
        own, copy = self.directory / "authorized_keys", self.directory / "copy"
        copy.write_text("".join(reversed(own.read_text().splitlines(keepends=True))))
        owner = self.node("a", "--key", "hive.key")
        ada, eve = (("--key", f"{name}.key", "--coordinator-key", "hive.key.pub")
                    for name in ("ada", "eve"))
        self.put("key", "value", *eve)
        self.node("b", "--key", "hive.key", "--authorized-keys", "copy")
        self.out("keys", "revoke", "eve.key.pub", "--authorized-keys", "authorized_keys")
        wait_until(lambda: "authorized_keys differ from those in force"
                   in self.out("cluster", "status", *self.cluster), "the standby's problem")
        self.stop(owner)
        self.assertNotEqual(
            self.waggle("state", "put", "key", "late", "--timeout", "2s", *eve).returncode, 0)
        copy.write_text(own.read_text())
        self.assertEqual(self.get("key", *ada), "value")

    def test_only_a_node_that_has_the_policies_changes_them(self):
        vote, plain = (f'[[policy]]\nprefix = "plan"\n{line}\n'
                       for line in ('vote = "unanimous"', 'strategy = "fww"'))
        self.stop(self.node("a", config=vote))
        self.assertIn("policies differ from those in force", self.refusal(*self.join))
        self.stop(self.node("a", config=plain))
        self.stop(self.node("b", config=plain))
        self.node("c", "--cluster-lower-security")
        self.put("plan", "north")

    def test_a_stale_node_does_not_bring_back_a_removed_policy(self):
        vote = '[[policy]]\nprefix = "plan"\nvote = "unanimous"\n'
        stale = self.node("b", config=vote)
        self.stop(self.node("a", config=vote))
        self.stop(self.node("a"))
        self.stop(stale)
        self.node("c")

    def test_a_rolling_restart_rotates_the_key(self):
        old = self.node("a", "--key", "hive.key")
        self.put("key", "value", "--key", "ada.key", "--coordinator-key", "hive.key.pub")
        new = self.node("b", "--key", "next.key")
        new.wait_for_message("node 'a' does not have the same coordinator key")
        self.stop(old)
        self.assertEqual(self.get("key", "--key", "ada.key", "--coordinator-key", "next.key.pub"),
                         "value")
        self.assertEqual([node["key"] for node in self.admin("status")["nodes"]],
                         [new.ready["key"]])

    def test_shards_are_added_only_if_the_database_has_connections_for_them(self):
        self.assertIn("need 166 database connections, but the database allows 97",
                      self.refusal(*self.join, "--cluster-shards", 40))
        single = self.serve("--data", "single")
        self.stop(single)
        self.node("a", "--cluster-shards", 2)
        self.assertEqual(self.shards("shard"), [0, 1])
        self.sql(f"ALTER DATABASE {self.database} CONNECTION LIMIT 13")
        self.assertIn("No shard was added",
                      self.waggle("cluster", "import", "--store", "single", *self.join).stderr)
        self.node("b").wait_for_message("need 14 database connections")

    def test_status_and_health_cover_every_shard_that_the_caller_may_see(self):
        self.issue_keys("bob", swarm="s1")
        self.node("a", "--key", "hive.key", "--cluster-shards", 3)
        ada = ("--key", "ada.key", "--coordinator-key", "hive.key.pub", "--swarm", "s0")
        bob = ("--key", "bob.key", "--coordinator-key", "hive.key.pub", "--swarm", "s1")
        self.put("key", 1, *ada)
        self.put("key", 1, *bob)
        status = self.json("status", *ada)
        self.assertEqual([(one["swarm"], one["shard"]) for one in status["swarms"]],
                         [("s0", 0), ("s1", 1)])
        self.assertEqual([one["counters"]["cluster_shard"] for one in status["shards"]], [0, 1, 2])
        self.assertRegex(self.out("status", *ada), r"(?s)3 shards\n.*shard 2: up .*\ns1 .* 1\n")
        self.assertEqual([one["swarm"] for one in self.json("status", *bob)["swarms"]], ["s1"])
        self.assertIn("shard 2: writes are accepted", self.out("health", *ada))

        self.sql("UPDATE waggle.shard SET loss = 'it is broken', owner = 0, address = '' "
                 "WHERE id = 2")
        brief = (*ada, "--timeout", program.BRIEF_TIMEOUT)
        wait_until(lambda: "shard 2: it is broken" in self.waggle("health", *brief).stdout, "it")
        self.expect(5, "health", *brief)
        self.assertEqual(self.json("status", *brief, code=5)["shards"][2],
                         {"shard": 2, "problem": "it is broken"})
        wait_until(lambda: "without an owner: 1 of 3" in self.waggle("health", *bob).stdout, "it")


if __name__ == "__main__":
    program.main()
