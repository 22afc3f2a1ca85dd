"""The saver and the store answer seeded random calls as LangGraph's in-memory ones do."""

import asyncio
import os
import random

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.store.memory import InMemoryStore

from program import by_tier, main
from swarm_case import SwarmCase
from waggle.langgraph import WaggleSaver, WaggleStore

SEEDS = range(int(os.getenv("WAGGLE_SEED", 1)), int(os.getenv("WAGGLE_SEEDS", by_tier(1, 4))) + 1)
TEXTS = ["a", "a/b", "a*", "a?", "*", "a\\", "%2A", "ä☃😀", "~", "a b\0\n", "x" * 3000,
         "x" * 3000 + "y"]


def some_value(rng):
    size = rng.choice([0, 10, 1000, 1100, 30_000, 300_000])
    return rng.choice([None, 1.5, {"list": [1, "two", None]}, rng.randbytes(size), "é" * size])


def config_of(thread, namespace=None, id=None):
    fields = {"thread_id": thread, "checkpoint_ns": namespace, "checkpoint_id": id}
    return {"configurable": {name: one for name, one in fields.items() if one is not None}}


def comparable(found):
    """The order of pending writes differs between LangGraph's releases."""
    return found and found._replace(pending_writes=sorted(found.pending_writes, key=repr))


class SaverCalls:
    """Makes each call on one of two savers that share a swarm, blocking or with asyncio."""

    def __init__(self, case, rng, savers):
        self.case, self.rng, self.savers, self.expected = case, rng, savers, InMemorySaver()
        self.threads, self.namespaces = rng.sample(TEXTS, 3), ["", rng.choice(TEXTS)]
        self.ids, self.versions = set(), 0

    def call(self, method, *arguments, **options):
        async def listed():
            return [one async for one in saver.alist(*arguments, **options)]

        saver = self.rng.choice(self.savers)
        if self.rng.random() < 0.7:
            return getattr(saver, method)(*arguments, **options)
        return asyncio.run(listed() if method == "list"
                           else getattr(saver, "a" + method)(*arguments, **options))

    def both(self, method, *arguments, **options):
        return (self.call(method, *arguments, **options),
                getattr(self.expected, method)(*arguments, **options))

    def place(self):
        return self.rng.choice(self.threads), self.rng.choice(self.namespaces)

    def existing(self):
        thread, namespace = self.place()
        ids = sorted(self.expected.storage[thread][namespace])
        return config_of(thread, namespace, self.rng.choice(ids) if ids else None)

    def new_id(self):
        while (id := self.rng.choice(TEXTS) + str(self.rng.randrange(1000))) in self.ids:
            pass
        self.ids.add(id)
        return id

    def put(self):
        config = self.existing()
        parent = self.expected.get(config) or {"channel_values": {}, "channel_versions": {}}
        values, changed = dict(parent["channel_values"]), {}
        for channel in self.rng.sample(TEXTS, self.rng.randrange(3)):
            self.versions += 1
            changed[channel], values[channel] = self.versions, some_value(self.rng)
            if self.rng.random() < 0.2:
                del values[channel]
        checkpoint = {"v": 4, "id": self.new_id(), "ts": "2026-01-01T00:00:00+00:00",
                      "channel_values": values, "versions_seen": {"node": changed},
                      "channel_versions": {**parent["channel_versions"], **changed}}
        metadata = {"step": self.rng.randrange(3), "note": self.rng.choice(TEXTS)}
        self.case.assertEqual(*self.both("put", config, checkpoint, metadata, changed))

    def put_writes(self):
        config = self.existing()
        channels = self.rng.choices(["a", "b", "__error__", "__interrupt__"],
                                    k=self.rng.randrange(4))
        if "checkpoint_id" in config["configurable"]:
            self.both("put_writes", config, [(one, some_value(self.rng)) for one in channels],
                      self.rng.choice(TEXTS[-3:]), "path")

    def get_tuple(self):
        config = self.rng.choice([self.existing(), config_of(*self.place()),
                                  config_of(*self.place(), "absent")])
        self.case.assertEqual(*map(comparable, self.both("get_tuple", config)))

    def list(self):
        config = self.rng.choice([None, config_of(self.place()[0]), config_of(*self.place()),
                                  self.existing()])
        options = {"filter": self.rng.choice([None, {"step": 1}, {"note": TEXTS[-1]}]),
                   "before": self.rng.choice([None, self.existing()])}
        # The in-memory saver orders by id only within a namespace.
        expected = sorted(self.expected.list(config, **options), reverse=True,
                          key=lambda one: one.checkpoint["id"])
        limit = self.rng.choice([None, 0, 1, 3])
        self.case.assertEqual([*map(comparable, self.call("list", config, limit=limit, **options))],
                              [*map(comparable, expected[:limit])])

    def delete_thread(self):
        self.both("delete_thread", self.place()[0])

    def prune(self):
        thread = self.place()[0]
        self.call("prune", [thread])
        for checkpoints in self.expected.storage[thread].values():
            for id in sorted(checkpoints)[:-1]:
                del checkpoints[id]

    def sweep(self):
        self.call("sweep")


def embed(texts):
    return [[random.Random(f"{text}{axis}").random() for axis in range(4)] for text in texts]


def contents(item):
    return item and (item.namespace, item.key, item.value)


class EquivalenceTest(SwarmCase):
    def opened(self, kind, seed, **options):
        return self.open(kind, prefix=f"seed-{seed}", **options)

    def test_the_saver_equals_the_in_memory_saver(self):
        weights = {"put": 30, "put_writes": 20, "get_tuple": 25, "list": 12, "delete_thread": 1,
                   "prune": 2, "sweep": 1}
        for seed in SEEDS:
            with self.subTest(seed=seed):
                rng = random.Random(seed)
                calls = SaverCalls(self, rng, [self.opened(WaggleSaver, seed) for _ in range(2)])
                for name in rng.choices([*weights], [*weights.values()], k=250):
                    getattr(calls, name)()
                calls.savers[0].prune(calls.threads, strategy="delete")
                self.assertEqual(self.keys(f"seed-{seed}/*"), [])
                for saver in calls.savers:
                    saver.close()

    def test_the_store_equals_the_in_memory_store(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                index = {"dims": 4, "embed": embed, "fields": ["text"]} if seed % 2 else None
                self.compare_stores(random.Random(seed), InMemoryStore(index=index),
                                    self.opened(WaggleStore, seed, index=index))

    def compare_stores(self, rng, expected, store):
        def both(method, *arguments, **options):
            got = (getattr(store, method)(*arguments, **options) if rng.random() < 0.7
                   else asyncio.run(getattr(store, "a" + method)(*arguments, **options)))
            # The in-memory store keeps listing namespaces that are empty.
            for empty in [one for one, items in expected._data.items() if not items]:
                del expected._data[empty]
            return got, getattr(expected, method)(*arguments, **options)

        labels = rng.sample(TEXTS, 3)
        namespaces = [tuple(rng.choices(labels, k=rng.choice([1, 2, 3, 9]))) for _ in range(6)]
        filters = [None, {"n": 1}, {"n": {"$gte": 1, "$ne": 2}}, {"deep": {"list": [1, 2]}},
                   {"n": {"$lt": 2}}, {"absent": {"$eq": None}}]
        for step in range(300):
            namespace, key, choice = rng.choice(namespaces), rng.choice(TEXTS), rng.random()
            if choice < 0.4:
                value = {"text": f"text {step}", "n": rng.randrange(4),
                         "deep": {"list": [1, rng.randrange(3)]}}
                both("put", namespace, key, value)
            elif choice < 0.5:
                both("delete", namespace, key)
            elif choice < 0.65:
                self.assertEqual(*map(contents, both("get", namespace, key)))
            elif choice < 0.85:
                query = rng.choice([None, f"query {step}"])
                prefix = namespace[:rng.randrange(len(namespace) + 1)]
                is_ordered = (query and store.embeddings) or len(prefix) == 9
                page = {"limit": 3, "offset": rng.randrange(3)} if is_ordered else {"limit": 999}
                got, wanted = both("search", prefix, query=query, filter=rng.choice(filters),
                                   **page)
                compare = self.assertEqual if is_ordered else self.assertCountEqual
                compare([*map(contents, got)], [*map(contents, wanted)])
                for one, other in zip(got, wanted):
                    self.assertAlmostEqual(one.score, other.score)
            else:
                def path():
                    some = rng.choices([*labels, "*"], k=rng.randrange(3))
                    return rng.choice([None, tuple(some)])

                self.assertEqual(*both("list_namespaces", prefix=path(), suffix=path(), limit=4,
                                       offset=rng.randrange(2), max_depth=rng.choice([None, 1, 2])))


if __name__ == "__main__":
    main()
