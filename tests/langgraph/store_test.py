"""What the store does beyond the in-memory one: timestamps, expiry, sharing and errors."""

from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from langgraph.store.base import GetOp, PutOp

import waggle
from program import main
from swarm_case import SwarmCase
from waggle.langgraph import WaggleStore

NOTES = ("users", "ada")


class StoreTest(SwarmCase):
    def setUp(self):
        super().setUp()
        self.store = self.opened()

    def opened(self, **options):
        return self.open(WaggleStore, **options)

    def record(self):
        [record] = self.connect().scan("langgraph/store/*")
        return record

    def test_another_store_updates_an_item_and_keeps_its_creation_time(self):
        self.store.put(NOTES, "tea", {"likes": "green"})
        first = self.store.get(NOTES, "tea")
        self.opened().put(NOTES, "tea", {"likes": "black"})
        second = self.store.get(NOTES, "tea")
        self.assertEqual((second.value, second.created_at), ({"likes": "black"}, first.created_at))
        self.assertGreater(second.updated_at, first.updated_at)

    def test_an_item_expires_after_its_minutes(self):
        self.store.put(NOTES, "kept", {})
        self.opened(ttl={"default_ttl": 0.005}).put(NOTES, "brief", {})
        self.until(lambda: self.store.get(NOTES, "brief", refresh_ttl=False) is None, "the expiry")
        self.assertEqual([item.key for item in self.store.search(NOTES)], ["kept"])

    def test_reads_renew_the_time_to_live_unless_told_not_to(self):
        self.store.put(NOTES, "tea", {}, ttl=10)
        written = self.record()
        self.assertEqual(written["metadata"]["~ttl_ms"], "600000")
        self.store.get(NOTES, "tea", refresh_ttl=False)
        self.assertEqual(self.record(), written)
        for read in (lambda: self.store.get(NOTES, "tea"), lambda: self.store.search(NOTES)):
            version = self.record()["version"]
            read()
            self.assertGreater(self.record()["version"], version)
            self.assertEqual(self.record()["value"], written["value"])
        self.store.put(NOTES, "tea", {})
        self.assertNotIn("metadata", self.record())

    def test_large_items_are_detached_unless_their_policy_merges(self):
        for merges in (False, True):
            if merges:
                self.serve("--memory", config='[[policy]]\nprefix = ""\nstrategy = "merge"\n')
            store, value = self.opened(), {"text": "x" * 100_000}
            store.batch([PutOp(NOTES, "large", value, ttl=60), PutOp(NOTES, "small", {"n": 1})])
            self.assertEqual(store.get(NOTES, "large").value, value)  # this renews it
            self.assertEqual([item.value for item in store.search(NOTES)], [value, {"n": 1}])
            self.assertEqual(self.state_bytes() > 100_000, merges)

    def test_a_read_warns_if_its_renewal_is_denied(self):
        self.store.put(NOTES, "tea", {}, ttl=10)
        self.out("claim", "take", "langgraph/store/*")
        with self.assertLogs("waggle", "WARNING"):
            self.assertEqual(self.store.get(NOTES, "tea").value, {})

    def test_reads_renew_items_in_a_full_swarm_and_warn_of_each_that_is_not_renewed(self):
        self.serve("--memory", config='[limits]\nstate_bytes_max = "1MiB"\n')
        store = self.opened()
        for key in "ab":
            store.put(NOTES, key, {"text": "x" * 400_000}, ttl=10)
        with self.assertNoLogs("waggle", "WARNING"):
            store.search(NOTES)
        failing = mock.patch.object(store, "_commit", side_effect=waggle.Unavailable("no disk"))
        with failing, self.assertLogs("waggle", "WARNING") as logs:
            found = store.search(NOTES)
        self.assertEqual(([item.key for item in found], len(logs.output)), (["a", "b"], 2))

    def test_the_reads_of_a_batch_do_not_see_its_writes(self):
        ops = [PutOp(NOTES, "tea", {"n": 1}), PutOp(NOTES, "tea", {"n": 2}), GetOp(NOTES, "tea")]
        self.assertEqual(self.store.batch(ops), [None, None, None])
        self.assertEqual(self.store.get(NOTES, "tea").value, {"n": 2})

    def test_large_batches_succeed_beside_each_other(self):
        def batch(value):
            self.store.batch([PutOp(NOTES, str(n), value) for n in range(600)])

        self.store.put(NOTES, "0", {})
        created = self.store.get(NOTES, "0").created_at
        with ThreadPoolExecutor(2) as pool:
            [*pool.map(batch, [{"text": "é" * 1000}] * 2)]
        self.store.batch([PutOp(NOTES, str(n), {"text": "x" * 300_000 * n}, ttl=10)
                          for n in range(4)])
        self.assertEqual(len(self.store.search(NOTES, limit=1000, refresh_ttl=False)), 600)
        self.assertEqual(self.store.get(NOTES, "0").created_at, created)
        batch(None)
        self.assertEqual(self.store.search(NOTES), [])

    def test_a_batch_deletes_nothing_after_a_refused_put(self):
        self.store.put(NOTES, "old", {"n": 1})
        move = [PutOp(NOTES, "new", {"text": "x" * 2**20}), PutOp(NOTES, "old", None)]
        self.assertRaises(waggle.Rejected, self.store.batch, move)
        self.assertEqual(self.store.get(NOTES, "old").value, {"n": 1})

    def test_concurrent_puts_of_one_item_all_succeed(self):
        with ThreadPoolExecutor(4) as pool:
            [*pool.map(lambda n: self.store.put(NOTES, "tea", {"n": n}), range(40))]
        self.assertIn(self.store.get(NOTES, "tea").value["n"], range(40))

    def test_deletions_succeed_beside_puts(self):
        with ThreadPoolExecutor(4) as pool:
            [*pool.map(self.store.batch,
                       [[PutOp(NOTES, "tea", {"n": n} if n % 2 else None)] for n in range(400)])]

    def test_an_item_of_a_million_bytes_fits_in_any_script(self):
        for letter, size in (("x", 1), ("é", 2), ("語", 3), ("😀", 4), ('"', 2), ("\ud800", 6)):
            value = {"text": letter * (999_950 // size)}
            self.store.put(NOTES, "large", value, ttl=10)
            self.assertTrue(self.store.get(NOTES, "large").value == value, ascii(letter))

    def test_items_without_an_embedding_follow_the_ranked_ones(self):
        vectors = {"north": [1, 0], "east": [0, 1], "northeast": [1, 1]}
        store = self.opened(index={"dims": 2, "fields": ["way"],
                                   "embed": lambda texts: [vectors[text] for text in texts]})
        store.put(NOTES, "plain", {"way": "north"}, index=False)
        for way in ("east", "northeast"):
            store.put(NOTES, way, {"way": way})
        found = store.search(NOTES, query="north")
        self.assertEqual([(one.key, one.score and round(one.score, 2)) for one in found],
                         [("northeast", 0.71), ("east", 0), ("plain", None)])

    def test_bad_input_is_refused_with_its_cause(self):
        self.store.put(NOTES, "tea", {"n": 1})
        cases = {"cannot encode": lambda: self.store.put(NOTES, "x", {"set": object()}),
                 "bytes": lambda: self.store.put(NOTES, "x", {"text": "x" * 2**21}),
                 "tuple of strings": lambda: self.store.get("users", "tea"),
                 "operator": lambda: self.store.search(NOTES, filter={"n": {"$in": [1]}}),
                 "prefix": lambda: self.opened(prefix="a*")}
        for cause, call in cases.items():
            self.assertRaisesRegex(waggle.Rejected, cause, call)
        self.assertEqual(len(self.store.search(())), 1)

    def test_a_foreign_value_is_named_and_can_be_replaced(self):
        self.store.put(NOTES, "tea", {"n": 1})
        self.out("state", "put", self.record()["key"], "[]")
        self.assertRaisesRegex(waggle.WaggleError, "not an item", self.store.get, NOTES, "tea")
        self.store.put(NOTES, "tea", {"n": 2})
        self.out("state", "put", "langgraph/store/stray", "1")
        self.assertEqual([item.value for item in self.store.search(())], [{"n": 2}])


if __name__ == "__main__":
    main()
