"""Draws scripts with the model test's generator. Each has one result, whatever the timing."""

import random
from dataclasses import replace

from model.keys import DETACHABLE, FIELD_MAX, ZONES
from model.plan import Planner
from model.steps import CLIENT, Step

FRONT_ENDS = ("json_lines", "python", "commands")
# Under lww, a round waits for every member. Otherwise timing would decide whose offer is late.
EVERYONE_ANSWERS = "app/open/everyone/lww"
SHIFTS = "app/open/shifts/counter"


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
        [call] = step.calls
        if call["op"] == "sync":
            call = call | {"keys": [*call["keys"], EVERYONE_ANSWERS]}
        steps.append(replace(step, calls=(call,)))
        if shift:
            steps.append(Step(step.number + 0.5, "kim", (shift,)))
    return planner.setup, steps
