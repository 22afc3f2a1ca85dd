"""Draws scripts with the model test's generator. Each has one result, whatever the timing."""

import random
from dataclasses import replace
from fnmatch import fnmatchcase

from model.keys import DETACHABLE, FIELD_MAX, ZONES, decides_early, kind_of, may_write
from model.plan import Planner
from model.steps import CLIENT, Step

FRONT_ENDS = ("json_lines", "python", "commands")
SHIFTS = "app/open/shifts/counter"


def may_offer(actor, key):
    """A report replaces an advance offer, but an early decision need not call every handler."""
    return not (actor.handler and decides_early(key))


def may_report(key):
    """Likewise, a fallback to lww would depend on the round that first called the handler."""
    return not (decides_early(key) and "lww" in kind_of(key).strategies)


def may_be_refused_late(name, key, value):
    """The report of an early decision lists a refused offer only if it came in time."""
    return decides_early(key) and not (may_write(name, key) and kind_of(key).allows(value))


class ScriptPlanner(Planner):
    """Makes one call at a time. What a variation changes is left out."""

    STEPS = 50
    LEFT_OUT = ("restart_coordinator", "subscribe")

    def __init__(self, seed, front_ends, faulty_network):
        self._detaches = seed % 4 == 0  # about half of its puts ask for that
        super().__init__(seed, front_ends, faulty_network)

    def _draw_detachable_key(self):
        return self._pick(ZONES[:2]) + "/" + self._pick(DETACHABLE)

    def _draw_setup(self, front_ends, network_seed):
        setup = super()._draw_setup(front_ends, network_seed)
        if self._detaches:
            keys = {*setup.keys[1:], self._draw_detachable_key(), self._draw_detachable_key()}
            setup = replace(setup, keys=tuple(sorted(keys)))
        return replace(setup, actors=tuple(replace(actor, partial=False, proxied=False)
                                           for actor in setup.actors))

    def _draw_step(self):
        step = super()._draw_step()
        return replace(step, calls=step.calls[:1])

    def _draw_call(self, op, member, key):
        call = super()._draw_call(op, member, key)
        if op == "report":
            call["values"] = {one: value for one, value in call["values"].items() if may_report(one)
                              and not may_be_refused_late(member.name, one, value)}
        if op == "offer" and call and (not may_offer(self.setup.actor(member.name), key)
                                       or may_be_refused_late(member.name, key, call["value"])):
            return None
        return call

    def _draw_write(self, member, key):
        """Whether a put is invalid or outdated first depends on reads that a replica may refuse."""
        call = super()._draw_write(member, key)
        if call["op"] == "put":
            call["value"] = {name: min(one, FIELD_MAX) for name, one in call["value"].items()}
            if self._detaches and self._chance(0.6):
                call["detach"] = True
        return call

    def _draw_sync(self, key):
        call = super()._draw_sync(key)
        call.pop("min_offers", None)
        if self._detaches:  # any offer may be refused, and a round over a glob hears of them all
            call["keys"] = [one + "*" * one.endswith(("/fww", "/keep")) for one in call["keys"]]
        return call | {"timeout": "20s"}


class RestartPlanner(ScriptPlanner):
    """Has agents work while their links are paused. A restart may later take the place of `resume`.

    An agent that restarts loses its claims and offers, and has to read the keys again.
    """

    LEFT_OUT = (*ScriptPlanner.LEFT_OUT, "claim", "offer", "restart", "leave", "go_offline")

    def _draw_setup(self, front_ends, network_seed):
        setup = super()._draw_setup(front_ends, network_seed)
        return replace(setup, actors=tuple(replace(actor, proxied=actor.name in ("eve", "bob"))
                                           for actor in setup.actors))


class FrontEndPlanner(ScriptPlanner):
    """Draws only what every front end can do."""

    def _draw_setup(self, front_ends, network_seed):
        setup = super()._draw_setup(front_ends, network_seed)
        return replace(setup, actors=tuple(replace(actor, handler=False) for actor in setup.actors))


class WholeValuePlanner(ScriptPlanner):
    """Writes registers only as a whole, which is all that a detached one allows."""

    LEFT_OUT = (*ScriptPlanner.LEFT_OUT, "offer", "report", "sync")

    def _draw_setup(self, front_ends, network_seed):
        self._detaches = False
        setup = super()._draw_setup(front_ends, network_seed)
        keys = {setup.keys[0], self._draw_detachable_key(), self._draw_detachable_key()}
        return replace(setup, keys=tuple(sorted(keys)))

    def _draw_write(self, member, key):
        while (call := super()._draw_write(member, key))["op"] == "patch":
            pass
        return call


def with_reads(steps, keys_to_read):
    """Adds a `get` of these keys before each step."""
    for step in steps:
        for at, key in enumerate(keys_to_read(step) if step.actor != CLIENT else ()):
            yield Step(step.number - 0.4 + at / 100, step.actor, ({"op": "get", "key": key},))
        yield step


def with_withdrawals(steps, replica):
    """Withdraws an offer before its agent overwrites a key that it does not hold.

    The plain run reads before such a write, and the write would then not supersede the offer.
    """
    offered = set()
    for step in steps:
        [call] = step.calls
        if call["op"] == "offer" and not fnmatchcase(call["key"], replica.subscription or "*"):
            offered.add((step.actor, call["key"]))
        for at, one in enumerate(call.get("entries", [call])):
            if one["op"] in ("put", "delete") and (step.actor, one["key"]) in offered:
                offered.remove((step.actor, one["key"]))
                yield Step(step.number - 0.4 + at / 100, step.actor,
                           ({"op": "withdraw", "key": one["key"]},))
        yield step


def shifts(seed):
    """An HTTP worker joins, offers its running total and leaves, under varying assigned names."""
    draw, total = random.Random(seed), 0
    while True:
        total += draw.randint(1, 5)
        yield draw.random() < 0.08 and {"op": "shift", "key": SHIFTS, "value": total,
                                        "instance": draw.randint(1, 2)}


def draw_script(seed, planner_type=ScriptPlanner, front_ends=FRONT_ENDS):
    planner = planner_type(seed, front_ends, faulty_network=False)
    steps = []
    for step, shift in zip(planner.steps(), shifts(seed)):
        steps.append(step)
        if shift:
            steps.append(Step(step.number + 0.5, "kim", (shift,)))
    return planner.setup, steps
