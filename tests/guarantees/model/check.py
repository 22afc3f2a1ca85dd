"""Takes steps in a real swarm and in the model, and compares answers and state after each."""

import collections
import contextlib
import copy
import itertools
import json
from dataclasses import dataclass

import program

from .keys import kind_of
from .live import LiveSwarm
from .plan import is_possible
from .spec.calls import run
from .spec.swarm import Swarm
from .spec.values import canonical
from .steps import Setup, Step


class Mismatch(AssertionError):
    """The real swarm did something that the model does not allow."""


class Disagrees(Exception):
    """Abandons a sequence of choices."""


def successors(swarm, step, answer):
    """Every swarm that the step may lead to, found by trying each sequence of choices."""
    untried = [()]
    while untried:
        path, made = untried.pop(), []

        def choose(options):
            if len(made) < len(path):
                made.append(path[len(made)])
            else:
                untried.extend((*made, other) for other in range(1, len(options)))
                made.append(0)
            return options[made[-1]]

        successor = copy.deepcopy(swarm)
        with contextlib.suppress(Disagrees):
            run(successor, step, choose, answer)
            yield successor


def value_in(key, record):
    if "fields" in record:
        return {field["name"]: field["value"] for field in record["fields"]}
    value = record.get("value")
    return sorted(map(canonical, value)) if value and kind_of(key).type == "set" else value


def values_in(records):
    return {record["key"]: value_in(record["key"], record) for record in records}


def summary(call, reply):
    """A reply in the terms of the model's answers."""
    reply = reply.get("result", reply)
    found = {"code": "committed", "handed_back": "returned" in reply, **reply}
    if reply.get("ok"):  # removing something absent may be "not_found"
        found["code"] = "committed"
    match call["op"]:
        case "get" if found["code"] in ("committed", "not_found"):
            found |= {"code": "committed", "value": value_in(call["key"], reply)}
        case "list" | "export":
            found["values"] = values_in(reply.get("records", ()))
        case "diff":
            found["keys"] = [one["key"] for one in reply.get("changes", ())
                             if not one["key"].startswith("~")]
        case "revert":
            for name in ("reverted", "skipped"):
                found[name] = sorted(one["key"] for one in reply.get(name, ())
                                     if not one["key"].startswith("~"))
        case "conflict_list":
            found["keys"] = sorted(one["key"] for one in reply.get("conflicts", ()))
        case "claim_list":
            found["holders"] = {one["pattern"]: one["holder"] for one in reply.get("claims", ())
                                if one["held"]}
        case "sync":
            found["outcomes"] = {one["key"]: one["outcome"] for one in reply.get("keys", ())}
    return found


def agrees(expected, found):
    def field_agrees(name, value):
        if name == "outcomes":  # a round over a glob omits the keys that nobody offered
            return "outcome" in found and all(
                found[name].get(key, "unchanged") in allowed for key, allowed in value.items())
        return found.get(name) in value if isinstance(value, set) else found.get(name) == value
    return all(field_agrees(name, value) for name, value in expected.items())


def mismatch(step, what, found, allowed):
    texts = sorted({json.dumps(one, default=sorted, ensure_ascii=False) for one in allowed})
    return Mismatch(f"after step {step.number}, {what} is\n"
                    f"    {json.dumps(found, ensure_ascii=False)}\n"
                    "  but the model allows only\n    " + "\n    ".join(texts[:8]))


def keep(swarms, step, what, found, predict):
    """The swarms that predict what was found. There must be one."""
    if kept := [swarm for swarm in swarms if predict(swarm) == found]:
        return kept
    raise mismatch(step, what, found, map(predict, swarms))


class Comparison:
    def __init__(self, setup, live):
        self._setup = setup
        self._live = live
        self._swarms = [Swarm.start(setup)]  # all that agree with the real one so far
        self._calls = {}  # by id
        self._versions = {}  # of the real keys
        self.taken = []

    def take(self, step):
        if not all(is_possible(self._setup, swarm, step) for swarm in self._swarms):
            return
        if self._leaves_round_in_doubt(step):
            return
        self.taken.append(step)
        self._calls |= {(step.number, at): call for at, call in enumerate(step.calls)}
        self._live.start_step(step)
        swarms = self._follow(step)
        if swarms[0].waiting and "min_offers" in step.calls[0]:
            self._live.await_round()
        records = self._live.finish_step(step.number)
        swarms = keep(swarms, step, "the state", values_in(records.values()), Swarm.state)
        versions = {key: record["version"] for key, record in records.items()}
        written = sorted(key for key in versions if versions[key] != self._versions.get(key))
        swarms = keep(swarms, step, "the list of keys with a new version", written,
                      lambda swarm: swarm.written_in(step.number))
        self._versions = versions
        self._swarms = swarms if len(swarms) == 1 else list(
            {repr(swarm): swarm for swarm in swarms}.values())

    def _leaves_round_in_doubt(self, step):
        """Whether a round may or may not wait afterwards. Only a timeout could tell which."""
        if not self._swarms[0].waiting and "min_offers" not in step.calls[0]:
            return False
        return len({after.waiting is None for before in self._swarms
                    for after in successors(before, step, lambda id, fields: None)}) > 1

    def _follow(self, step):
        """The successors that give the same answers as the real swarm. There must be one."""
        replies, refuted = {}, collections.defaultdict(list)

        def answer(id, expected):
            if "aborted" in self._calls[id]:
                return
            if id not in replies:
                replies[id] = summary(self._calls[id], self._live.reply(id))
            if not agrees(expected, replies[id]):
                refuted[id].append(expected)
                raise Disagrees

        swarms = [after for before in self._swarms for after in successors(before, step, answer)]
        if swarms:
            return swarms
        id = next(id for id in reversed(replies) if id in refuted)
        raise mismatch(step, f"the answer to call {id[1] + 1} of step {id[0]}", replies[id],
                       refuted[id])

    def finish(self, number):
        """Reconnects everyone, and reads each view."""
        numbers = itertools.count(number)
        for op in ("resume", "restart", "join", "list"):
            for name, member in self._swarms[0].members.items():
                if op != "restart" or member.link == "offline":
                    call = {"op": op, **({"glob": "app/*"} if op == "list" else {})}
                    self.take(Step(next(numbers), name, (call,)))


@dataclass(frozen=True)
class Run:
    setup: Setup
    steps: list  # those that were taken
    error: AssertionError = None

    def __str__(self):
        actors = [" ".join([f"{actor.name}: {actor.front_end}", *["partial"] * actor.partial,
                            *["handler"] * actor.handler]) for actor in self.setup.actors]
        return "\n".join([f"  {', '.join(actors)}", *map(str, self.steps), f"  {self.error}"])


def compare(setup, steps, finish=True, start=LiveSwarm):
    """Takes the steps that are possible, until the first error."""
    case = program.Case()
    case.setUp()
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(case.doCleanups)
        live = start(case, setup)
        comparison = Comparison(setup, live)
        try:
            try:
                for step in steps:
                    comparison.take(step)
                if finish:
                    comparison.finish(steps[-1].number + 1)
            finally:
                live.check_running()  # a crash explains any other error
        except AssertionError as error:
            return Run(setup, comparison.taken, error)
        return Run(setup, comparison.taken)
