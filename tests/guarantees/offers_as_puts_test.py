"""Each random script gives the same values with offers as with puts."""

import itertools
import random
import time

import program

CHAINS = [(first, fallback) for first in ("merge", "vector")
          for fallback in ("keep", "lww", "fww", "crdt", "manual")]
POLICIES = "".join(f'[[policy]]\nprefix = "{first}-{fallback}/"\nstrategy = "{first}"\n'
                   f'otherwise = "{fallback}"\nhistory = {3 * (first == "merge")}\n'
                   for first, fallback in CHAINS)
NAMES = ("ada", "bob", "eve")
FIELDS = "abcd"


class OffersAsPutsTest(program.Case):
    def setUp(self):
        super().setUp()
        self.serve(config=POLICIES)
        self.agents = {name: self.attached_agent(name) for name in (*NAMES, "operator")}

    def call(self, name, op, **arguments):
        return self.agents[name].ask(op=op, **arguments)

    def read(self, name, key):
        self.call(name, "delta")
        return self.call(name, "get", key=key)["value"]

    def values(self, key, seed, op):
        """The key's value after each step. Every change writes a number that is new."""
        draw, numbers, found = random.Random(seed), itertools.count(1), []

        def changed(value):
            return value | {field: next(numbers)
                            for field in draw.sample(FIELDS, draw.randint(1, 2))}

        self.call("operator", "put", key=key, value=dict.fromkeys(FIELDS, 0))
        known = {name: self.read(name, key) for name in NAMES}
        for _ in range(8):
            for name in draw.sample(NAMES, draw.randint(0, 2)):
                known[name] = self.read(name, key)
            # Four edits push a version out of the history.
            for _ in range(draw.choice([0, 0, 1, 4])):
                value = self.read("operator", key) | {draw.choice(FIELDS): next(numbers)}
                self.call("operator", "put", key=key, value=value)
            for name in draw.sample(NAMES, draw.randint(1, 3)):
                time.sleep(0.002)  # orders the timestamps
                known[name] = changed(known[name])
                self.call(name, op, key=key, value=known[name])
            if op == "offer":
                self.call("operator", "sync", keys=[key], timeout="10m")
            found.append(self.read("operator", key))
        return found

    def test_offers_and_puts_give_the_same_values(self):
        for seed, (first, fallback) in itertools.product(range(program.by_tier(2, 20)), CHAINS):
            prefix = f"{first}-{fallback}/{seed}"
            with self.subTest(prefix):
                self.assertEqual(self.values(f"{prefix}/offers", prefix, "offer"),
                                 self.values(f"{prefix}/puts", prefix, "put"))
                receipts = self.json("receipt", "verify", f"{prefix}/offers")["receipts"]
                self.assertEqual({one["result"] for one in receipts}, {"holds"})


if __name__ == "__main__":
    program.main()
