"""Listings in reverse, without values and with escapes, from replicas and from the coordinator."""

import json
import random
import re

import waggle
from program import PATIENCE, Case, main

POLICY = '[[policy]]\nprefix = "k/b"\nclass = "ephemeral"\n'


def matches(glob, key, escape):
    parts = re.findall(r"\\.|." if escape else ".", glob)
    pattern = "".join({"*": ".*", "?": "."}.get(part) or re.escape(part[-1]) for part in parts)
    return re.fullmatch(pattern, key) is not None


class ListingTest(Case):
    def setUp(self):
        super().setUp()
        self.serve(config=POLICY)
        self.ada, self.bob = self.join("ada"), self.join("bob")

    def join(self, name, **options):
        return self.enterContext(waggle.Agent(name, self.endpoint, timeout=PATIENCE, **options))

    def test_random_pages_are_the_same_from_every_source(self):
        rng = random.Random(1)
        keys = sorted({"k/" + "".join(rng.choices("ab*?\\", k=rng.randint(1, 3)))
                       for _ in range(80)})
        for key in keys:
            self.ada.put(key, "value", ephemeral=key.startswith("k/b"))
        client = waggle._native.Client(json.dumps({"coordinator": self.endpoint, "swarm": "default",
                                                   "timeout_ms": round(1000 * PATIENCE)}))
        partial = self.join("eve", subscribe=["k/*"])
        self.until(lambda: len(partial.get_all("k/*")) == len(keys), "the ephemeral keys")
        for _ in range(300):
            glob = "k/" + "".join(rng.choices(["a", "b", "*", "*", "?", r"\*", r"\?", "\\\\"], k=2))
            options = {name: rng.random() < 0.5 for name in ("reverse", "keys_only", "escape")}
            expected = sorted((key for key in keys if matches(glob, key, options["escape"])),
                              reverse=options["reverse"])
            if expected and rng.random() < 0.5:
                options["after"] = rng.choice(expected)
                expected = expected[expected.index(options["after"]) + 1:]
            limit = options["limit"] = rng.choice([1, 3, 99])
            call = json.dumps({"op": "list", "glob": glob, **options})
            for page in (self.ada.list_records(glob, **options),
                         partial.list_records(glob, **options), json.loads(client.run(call))):
                self.assertEqual([(one["key"], one.get("value")) for one in page["records"]],
                                 [(key, None if options["keys_only"] else "value")
                                  for key in expected[:limit]], (glob, options))
                self.assertEqual(page["more"], len(expected) > limit)

    def is_checked_against_the_listing(self, key, glob, **options):
        """Whether ada counts as having seen `key` before bob wrote it."""
        self.ada.delta()
        self.ada.list_records(glob, **options)
        self.bob.put(key, "bob")
        self.ada.delta()
        return isinstance(self.ada.nowait.put(key, "ada", if_unchanged=True).exception(),
                          waggle.Conflict)

    def test_only_the_listed_range_counts_as_received(self):
        for key in ("n/2", "n/4", "n/6", "o/1"):
            self.bob.put(key, "first")
        page = {"reverse": True, "after": "n/6", "limit": 1}
        self.assertFalse(self.is_checked_against_the_listing("n/3", "n/*", **page))
        self.assertFalse(self.is_checked_against_the_listing("n/7", "n/*", **page))
        self.assertTrue(self.is_checked_against_the_listing("n/5", "n/*", **page))
        self.assertFalse(self.is_checked_against_the_listing("o/1", "o/*", keys_only=True))
        self.assertFalse(self.is_checked_against_the_listing("p/x", r"p/\*", escape=True))
        self.assertTrue(self.is_checked_against_the_listing("p/*", r"p/\*", escape=True))

    def test_a_restarted_agent_has_the_same_records(self):
        for key, value in (("text", "é"), ("empty", ""), ("json", {"a": 1}), ("raw", b"\0\xff")):
            self.ada.put(key, value)
        self.ada.put("expiring", 1, ttl=600)
        self.ada.put("labelled", 1, metadata={"by": "ada"})
        self.ada.incr("count")
        with self.join("eve", data=self.directory / "eve") as eve:
            before, digest = eve.list_records("*")["records"], eve.status()["digest"]
        eve = self.join("eve", data=self.directory / "eve")
        self.assertEqual((len(before), eve.status()["digest"]), (7, digest))
        self.assertEqual(eve.list_records("*", limit=3, reverse=True)["records"], before[:-4:-1])
        self.assertEqual(eve.list_records("*")["records"], before)

    def test_a_test_for_elements_reads_only_those(self):
        for kind in ("set", "grow-set", "remove-wins-set"):
            tags = self.ada.shared_set(kind, kind)
            tags.add("a", "b", "c")
            self.assertEqual(["a" in tags, "x" in tags], [True, False])
            read = self.json("state", "get", kind, "--element", "c", "--element", "x")
            self.assertEqual(read["value"], ["c"])
            self.assertEqual(sorted(tags.value()), ["a", "b", "c"])
        self.assertNotIn("a", self.ada.shared_set("absent"))

    def test_the_command_refuses_what_has_no_meaning(self):
        self.assertIn("lone backslash", self.waggle("state", "ls", "--escape", "a\\").stderr)
        self.assertIn("excludes", self.waggle("state", "ls", "--keys-only", "--long").stderr)


if __name__ == "__main__":
    main()
