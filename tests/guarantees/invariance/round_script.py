"""Draws scripts that consist mostly of offers and rounds. Each has one result, whatever the timing.

A round that is marked "waits" lacks one offer, which the next step makes.
"""

import random

from model.keys import FIELDS, decides_early, kind_of
from model.steps import CLIENT, Actor, Setup, Step

from .script import may_offer, may_report

MEMBERS = ("ada", "bob", "eve")
# A script has one key of each group.
KINDS = (("quorum",), ("fww", "keep", "quorum-lww"), ("merge", "merge-lww", "merge-manual"),
         ("set", "counter", "counter", "map", "lww", "lww", "vector", "manual"))
EPISODES = 8


class RoundPlanner:
    def __init__(self, seed):
        self._random = random.Random(seed)
        self._handlers = MEMBERS[:self._random.choice([0, 1, 1, 2])]
        actors = [Actor(name, "json_lines", handler=name in self._handlers, proxied=True,
                        durable=self._chance(0.2)) for name in MEMBERS]
        self.setup = Setup(tuple(f"app/open/{self._random.choice(group)}" for group in KINDS),
                           (*actors, Actor(CLIENT, "commands")))
        self._reports = {name: {} for name in self._handlers}

    def steps(self):
        calls = [self._write(key) for key in self.setup.keys if self._chance(0.8)]
        for _ in range(EPISODES):
            calls += self._episode(self._random.choices(self.setup.keys, (3, 2, 2, 2))[0])
        calls.append(self._sync(self.setup.keys))  # shows which offers still stand
        return [Step(number, actor, (call,)) for number, (actor, call) in enumerate(calls, 1)]

    def _chance(self, probability):
        return self._random.random() < probability

    def _episode(self, key):
        """A round, and often a write and a second round that a spent offer would change."""
        able = [name for name in MEMBERS if may_offer(self.setup.actor(name), key)]
        self._random.shuffle(able)
        yield from (self._waiting_round if self._chance(0.2) else self._round)(key, able)
        if self._chance(0.6):
            yield from self._change(key)
        if self._chance(0.5):
            yield self._sync([key])

    def _round(self, key, able):
        # Only one report changes, because two that change for the same round have no order.
        if self._handlers and may_report(key) and self._chance(0.6):
            yield self._report(self._random.choice(self._handlers), key, self._value(key))
        offering = [name for name in able if self._chance(0.8)]
        for name in offering:
            if self._chance(0.5):
                yield name, {"op": "get", "key": key}
            yield self._offer(name, key)
        options = {}
        if self._chance(0.25):
            yield from self._change(key)
        elif offering and self._chance(0.25):
            options["min_offers"] = self._random.randint(1, len(offering))
        elif self._chance(0.1):
            options["dry_run"] = True
        other = self._random.choice(self.setup.keys)
        [keys] = self._random.choices([{key}, {key, other}, {"app/open/*"}], (7, 2, 1))
        yield self._sync(keys, **options)

    def _waiting_round(self, key, able):
        last, *others = able
        # A report may get its timestamp in the millisecond of the last offer.
        timeless = decides_early(key) or kind_of(key).type in ("set", "counter")
        for name in self._handlers:
            if key in self._reports[name] and (name == last or not timeless):
                yield self._report(name, key, None)
        offering = {name for name in others if self._chance(0.7)}
        for name in able:
            withdrawal = name, {"op": "withdraw", "key": key}
            yield self._offer(name, key) if name in offering else withdrawal
        offering |= {name for name in self._handlers if key in self._reports[name]}
        yield self._sync([key], min_offers=len(offering) + 1, waits=True)
        yield self._offer(last, key)

    def _change(self, key):
        name, call = self._write(key)
        if self._chance(0.6):
            yield name, {"op": "get", "key": key}
        yield name, {"op": "delete", "key": key} if self._chance(0.25) else call

    def _value(self, key):
        """The values are valid, also when they are joined."""
        match kind_of(key).type:
            case "set":
                return self._random.sample("pqrs", 2)
            case "counter":
                return self._random.randint(1, 5)
        if decides_early(key):
            return {"a": self._random.choice([1, 1, 1, 2, 2, 3])}
        return dict.fromkeys(FIELDS, 0) | {self._random.choice(FIELDS): self._random.randint(1, 4)}

    def _write(self, key):
        value = self._value(key)
        match kind_of(key).type:
            case "set":
                call = {"op": "remove", "elements": value}
            case "counter":
                call = {"op": "incr", "amount": -value}
            case "map":
                call = {"op": "setfield", "field": "a", "value": value["a"]}
            case _:
                call = {"op": "put", "value": value}
        return self._random.choice(MEMBERS), {**call, "key": key}

    def _offer(self, name, key):
        call, type = {"op": "offer", "key": key, "value": self._value(key)}, kind_of(key).type
        return name, call if type == "register" else {**call, "crdt": type}

    def _report(self, name, key, value):
        values = {**self._reports[name], key: value}
        if value is None:
            del values[key]
        self._reports[name] = values
        return name, {"op": "report", "values": values}

    def _sync(self, keys, **options):
        caller = CLIENT if self._chance(0.1) else self._random.choice(MEMBERS)
        return caller, {"op": "sync", "keys": sorted(keys), "timeout": "20s", **options}
