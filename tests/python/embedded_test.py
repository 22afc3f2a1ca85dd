"""The classes that need no server."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir
from dataclasses import replace
from datetime import datetime
from itertools import permutations

import waggle
from program import Case, main
from waggle import ConflictResolver, MemoryProvider, StateSynchronizer, StateVersion


class EmbeddedTest(Case):
    def open(self, directory="", **options):
        self.coordinator = waggle.SwarmCoordinator(topology="mesh")
        return self.enterContext(StateSynchronizer(
            self.coordinator, MemoryProvider(directory), ConflictResolver("crdt"), **options))

    def join(self, name, **options):
        return self.enterContext(waggle.Agent(name, self.coordinator, swarm="s", **options))

    def test_parallel_rounds_merge_and_deltas_follow(self):
        hive = self.open()
        self.join("ada", on_state_request=lambda _: {"best": 1, "seen": ["a"]})
        self.join("bob", on_state_request=lambda _: {"best": 2, "seen": ["b"]})
        with ThreadPoolExecutor() as pool:
            self.assertTrue(all(pool.map(hive.synchronize_state, "ss", ["best", "seen"])))
        changes = hive.delta_sync("s", 0)
        self.assertEqual({one.state_key: one.value for one in changes},
                         {"best": 2, "seen": ["a", "b"]})
        self.assertTrue(hive.clear_state("s", "best"))
        self.assertFalse(hive.clear_state("s", "best"))
        [deletion] = hive.delta_sync("s", changes[-1].version)
        self.assertEqual((deletion.state_key, deletion.deleted), ("best", True))
        self.assertTrue(hive.clear_state("s"))
        self.assertIsNone(hive.get_state_version("s", "seen"))

    def test_a_policy_takes_the_settings_of_the_configuration_file(self):
        policies = {"tags": {"type": "set", "elements_max": 1}, "here/": {"class": "ephemeral"},
                    "size": {"check_formats": True, "schema": {"type": "number"}}}
        self.coordinator = self.enterContext(waggle.SwarmCoordinator(policies=policies))
        ada = self.join("ada")
        ada.add("tags", ["a"])
        self.assertRaises(waggle.WaggleError, ada.add, "tags", ["b"])
        self.assertRaises(waggle.Rejected, ada.put, "size", "large")
        self.assertTrue(ada.put("here/ada", 1, ephemeral=True)["ephemeral"])
        for settings, cause in [({"histroy": 1}, "did you mean.*history"),
                                ({"history": 65}, "history: expected"),
                                ({"time_to_live": 5}, "a duration such as")]:
            with self.assertRaisesRegex(waggle.Rejected, cause):
                waggle.SwarmCoordinator(policies={"": settings})

    def test_a_cursor_resumes_a_delta_only_in_its_own_history(self):
        hive = self.open()
        client = self.coordinator.client("s")
        for key in "abcd":
            client.put(key, 1)
        client.delete("a")
        client.compact()
        cursors = [0]
        for rest in ("bcd", "cd", "d"):
            changes = hive.delta_sync("s", cursors[-1])
            self.assertEqual([one.state_key for one in changes], list(rest))
            cursors.append(changes[0].cursor)
        self.assertEqual(hive.delta_sync("s", cursors[-1]), [])
        other = self.open()
        for _ in range(2):  # without the swarm, and then with more revisions
            for cursor in cursors[1:]:
                self.assertRaises(waggle.Stale, other.delta_sync, "s", cursor)
            for key in "uvwxyz":
                self.coordinator.client("s").put(key, 1)

    def test_schemas_refuse_values_whichever_resolver_applies(self):
        with self.assertRaisesRegex(waggle.Rejected, "#/type"):
            waggle.SwarmCoordinator(schemas={"age/": {"type": "int"}})
        client = self.enterContext(waggle.SwarmCoordinator(
            schemas={"age/*": {"minimum": 0}},
            policies={"age/first/": ConflictResolver("fww")})).client()
        for key in ("age/ada", "age/first/ada"):
            with self.assertRaisesRegex(waggle.Rejected, "at least 0"):
                client.put(key, -1)
            client.put(key, 1)
        client.put("other", -1)

    def test_a_round_names_the_rule_that_refused_an_offer(self):
        hive = self.enterContext(waggle.SwarmCoordinator(schemas={"age/": '{"minimum":0}'}))
        agent = self.enterContext(waggle.Agent("ada", hive))
        agent.offer("age/ada", -1)
        with self.assertRaisesRegex(waggle.RoundFailed, "at least 0"):
            agent.sync("age/ada")

    def test_a_round_without_agents_fails(self):
        with self.assertRaises(waggle.RoundFailed) as caught:
            self.open().synchronize_state("s", "k")
        self.assertEqual(caught.exception.outcome, "no_agents")
        hive = self.open(raise_on_failure=False)
        self.assertIs(hive.synchronize_state("s", "k"), False)
        self.assertEqual(hive.delta_sync("s", 0), [])

    def test_a_round_with_too_few_offers_fails(self):
        with self.assertRaisesRegex(waggle.RoundFailed, "too few offers") as caught:
            self.open().synchronize_state("s", "k", 50, min_offers=2)
        self.assertEqual(caught.exception.outcome, "no_quorum")

    def test_a_running_coordinator_refuses_another_strategy(self):
        self.open()
        self.join("ada")
        self.assertRaises(waggle.Rejected, StateSynchronizer, self.coordinator, None,
                          ConflictResolver("lww"))

    def test_a_client_sees_that_a_dotted_path_is_a_directory(self) -> None:
        for name in ".git", "chart.js":
            (self.directory / name).mkdir()
        self.open()
        client, bob = self.coordinator.client("s"), self.join("bob")
        with chdir(self.directory):
            grant = client.claim(path="chart.js", ttl=600)
        self.assertRaises(waggle.Conflict, bob.claim, path="**/*.md")
        client.claim_release(path="chart.js", token=grant["token"])
        bob.claim(path="**/*.md")

    def test_a_directory_keeps_state_and_persistent_memory(self):
        with self.open(self.directory) as hive:
            self.coordinator.client("s").put("k", 1)
            hive.memory.store("s", "notes", "kept", {"a": 1})
            hive.memory.store("s", "notes", "lost", 2, persistent=False)
            hive.memory.store("t", "notes", "foreign", 3)
            self.assertEqual(hive.memory.list_keys("s", "notes"), ["kept", "lost"])
        memory = self.open(self.directory).memory
        self.assertEqual(memory.retrieve("s", "synchronized_state", "k")["value"], 1)
        self.assertRaises(waggle.Denied, memory.store, "s", "synchronized_state", "k", 2)
        self.assertEqual(memory.retrieve("s", "notes", "kept"), {"a": 1})
        self.assertEqual(memory.clear_namespace("s", "notes"), 1)
        self.assertEqual(memory.list_keys("t", "notes"), ["foreign"])

    def test_the_algorithm_decides_a_vote(self):
        self.open()
        for name in ("ada", "bob", "eve"):
            self.join(name, on_proposal=lambda _, name=name: name != "eve")
        consensus = waggle.ConsensusManager(self.coordinator, default_algorithm="quorum")
        consensus.register_algorithm("weighted", weights={"eve": 5})
        self.assertEqual([consensus.request_consensus({"go": 1}, algorithm).decision
                          for algorithm in (None, "unanimous", "weighted")],
                         ["approved", "rejected", "rejected"])

    def test_a_resolver_decides_without_a_swarm(self):
        def resolve(strategy, **metadata):
            return ConflictResolver(strategy).resolve("k", [
                StateVersion("k", value, 1, datetime(2025, 1, day), f"a{day}", metadata)
                for day, value in ((1, 42), (2, 45), (3, 40))]).value

        self.assertEqual([resolve("fww"), resolve("crdt"), resolve("lww")], [42, 45, 40])
        self.assertEqual(resolve("crdt", crdt_type="counter"), 127)
        self.assertRaises(waggle.Conflict, resolve, "quorum")
        self.assertRaises(waggle.Rejected, ConflictResolver, "newest")

    def test_a_counter_that_is_resolved_again_counts_no_agent_twice(self):
        resolve = ConflictResolver("crdt").resolve
        ada, bob, later, eve = (
            StateVersion("k", total, 1, datetime(2025, 1, total), agent, {"crdt_type": "counter"})
            for agent, total in (("ada", 1), ("bob", 2), ("ada", 4), ("eve", 8)))
        first = resolve("k", [ada, bob])
        self.assertEqual([resolve("k", [first, other]).value
                          for other in (ada, later, eve, resolve("k", [bob, eve]))], [3, 6, 11, 11])
        again = resolve("k", [replace(first, version=7, metadata=ada.metadata), later])
        self.assertEqual((again.value, again.version), (6, 7))
        self.assertEqual(resolve("k", [replace(first, value=5), eve]).value, 13)
        for opaque in replace(first, value=5), waggle.StateVersion("k", 3, agent_id=first.agent_id):
            self.assertRaisesRegex(waggle.Rejected, "already include", resolve, "k", [opaque, ada])

    def test_versions_of_one_agent_resolve_alike_in_any_order(self):
        def resolve(strategy, rows, **metadata):
            versions = [StateVersion("k", value, 1, datetime(2025, 1, 1, microsecond=micros), agent,
                                     metadata) for agent, micros, value in rows]
            first, *others = [ConflictResolver(strategy).resolve("k", order).value
                              for order in permutations(versions)]
            self.assertEqual(others, [first] * len(others))
            return first

        rows = [("ada", 0, 7), ("ada", 5000, 4), ("ada", 5001, 2), ("bob", 2000, 30)]
        self.assertEqual([resolve(one, rows) for one in ("fww", "lww", "crdt")], [7, 2, 30])
        self.assertEqual(resolve("crdt", rows, crdt_type="counter"), 32)
        self.assertEqual(resolve("lww", [("ada", 0, "x"), ("ada", 0, "y")]), "y")
        self.assertEqual(resolve("crdt", [("ada", 0, ["a"]), ("ada", 1, ["b"])], crdt_type="set"),
                         {"a", "b"})
        votes = [("ada", 0, "x"), ("ada", 1, "x"), ("bob", 2, "y")]
        self.assertRaises(waggle.Conflict, resolve, "quorum", votes)
        self.assertEqual(resolve("quorum", [*votes, ("ada", 3, "y")]), "y")
        self.assertEqual(resolve("quorum", [("", *row[1:]) for row in votes]), "x")
        self.assertEqual(resolve("crdt", [("ada", 1, "old"), ("ada", 2, "new")]), "new")
        self.assertEqual(resolve("crdt", [("ada", 1, {"a": "old"}), ("ada", 2, {"a": "new"})]),
                         {"a": "new"})
        instances = [("ada", 0, "x"), ("ada~2", 1, "x"), ("ada~2", 2, "x"), ("bob", 3, "y")]
        self.assertRaises(waggle.Conflict, resolve, "quorum", instances)
        self.assertEqual(resolve("quorum", [*instances, ("eve", 4, "y")]), "y")
        self.assertEqual(resolve("quorum", [("ada~3", 0, "x"), *instances[1:]]), "x")

    def test_a_resolver_explains_what_it_cannot_decide(self):
        one = StateVersion("k", 1, agent_id="ada", metadata={"crdt_type": "counter"})
        for text, versions in [("one or more", []),
                               ("timestamp", [StateVersion("k", 1, timestamp=1.0)]),
                               ("agent_id", [StateVersion("k", 1, agent_id=None)]),
                               ("version", [StateVersion("k", 1, -1)])]:
            self.assertRaisesRegex(waggle.Rejected, text, ConflictResolver().resolve, "k", versions)
        self.assertRaisesRegex(waggle.Conflict, "deleted", ConflictResolver("crdt").resolve, "k",
                               [one, StateVersion("k", None, agent_id="bob", deleted=True)])
        self.assertRaisesRegex(waggle.Conflict, "ancestor", ConflictResolver("merge").resolve, "k",
                               [StateVersion("k", {"a": 1}), StateVersion("k", {"b": 2})])


if __name__ == "__main__":
    main()
