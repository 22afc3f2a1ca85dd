"""Draws the setup and the steps of a seed. It needs no program, so a seed is always the same."""

import itertools
import random

from drivers.commands import COMMANDS

from .keys import FIELD_MAX, FIELDS, KINDS, ZONES, decides_early, kind_of
from .spec.calls import run
from .spec.strategies import voter
from .spec.swarm import Swarm
from .spec.values import EDITS
from .steps import (CLIENT, EVENTS, HTTP_MEMBERS, LIBRARIES, STORAGE, TYPESCRIPT, WRITES, Actor,
                    ConflictOf, RevisionAfter, Setup, Step, TimeAfter, VersionAfter, is_conditional,
                    is_local, keys_of)

QUEUED_MAX = 4  # the results that the model must follow multiply with each queued write
TYPED_WRITES = {
    "register": ("put", "put", "put", "patch"),
    "counter": ("incr",),
    "max": ("max",),
    "min": ("min",),
    "flag": ("on", "off"),
    "once": ("once",),
    "set": ("add", "add", "remove"),
    "map": ("setfield", "setfield", "rmfield"),
    "text": EDITS,
    "list": EDITS,
}
OFFERED_TYPES = ("register", "counter", "max", "min", "flag", "set", "map")
# How often a seed may draw each call. "write" is one of TYPED_WRITES.
WEIGHTS = {
    "write": 20, "get": 7, "offer": 12, "sync": 12, "report": 8, "pause": 3, "resume": 8,
    "delete": 2, "group": 2, "list": 1, "withdraw": 1, "subscribe": 0.3,
    "delete_prefix": 0.5, "restore": 2, "revert": 2, "import": 1, "export": 0.3, "diff": 0.3,
    "conflict_list": 0.3, "conflict_resolve": 2,
    "claim": 2, "claim_renew": 0.5, "claim_release": 4, "claim_list": 0.3,
    "restart": 1, "leave": 0.7, "join": 6, "go_offline": 0.3, "restart_coordinator": 0.3,
    "crash": 0.5,
}
OFFLINE_WEIGHTS = {"go_offline": 5, "restart": 3}  # for the seeds with TypeScript's storage
# Each seed leaves out half of the other calls, so that the rest meet more often.
ALWAYS = ("write", "get", "offer", "sync", "report", "pause", "resume", "claim_release", "join")
QUERIES = ("export", "diff", "conflict_list", "claim_list")  # they may reflect later calls
SLOW = ("go_offline", "restart_coordinator", "crash")  # at most one in a run; each may cost 2 s
DRAWN = {*WEIGHTS, *itertools.chain(*TYPED_WRITES.values())} - {"write", *EVENTS}


def is_possible(setup, swarm, step):
    """Whether the step can be taken now, and has a result that does not depend on timing."""
    actor, member = setup.actor(step.actor), swarm.members[step.actor]
    paused = any(one.link == "paused" for one in swarm.members.values())
    earlier = [write.call for write in member.outbox]
    for call in step.calls:
        op = call["op"]
        # The model does not know which edits may follow a read that left out a queued edit.
        if op in ("get", "list") and any(
                one["op"] in EDITS and is_conditional(one) for one in earlier):
            return False
        if op == "sync" and member.confirms_reads and any(
                one["op"] in ("get", "list") for one in earlier):
            return False  # the read may count as received before or after the round
        if "if_unchanged" in call and any(one["op"] == "subscribe" for one in earlier):
            return False  # the subscription's values may not have arrived
        if op == "claim" and actor.front_end in ("mcp", "mcp_http") and call["pattern"] in (
                *member.claims, *(one["pattern"] for one in earlier if one["op"] == "claim")):
            return False  # the model has one caller for each agent, and MCP one for each call
        earlier.append(call)
        if (op in EVENTS or "min_offers" in call or swarm.waiting) and len(step.calls) > 1:
            return False
        if op == "conflict_resolve" and call is not step.calls[0]:
            return False  # it names the version that the key has before the step
        if "min_offers" in call and actor.front_end in ("mcp", "mcp_http"):
            return False  # MCP ends a wait after 20 s
        if "aborted" in call and not can_abort(setup, actor, step):
            return False
        if op in QUERIES and call is not step.calls[-1]:
            return False
        if actor.front_end == "commands":
            possible = op in COMMANDS and not op.startswith("claim") or op in (
                "claim_list", "restart_coordinator")
        elif member.link == "gone":
            possible = op == "join"
        elif member.link == "online":
            possible = op not in ("resume", "join")
        elif op in WRITES:
            possible = len(member.outbox) < QUEUED_MAX
        else:
            possible = is_local(call) or op in ("report", "restart") or (
                op == "resume" and member.link == "paused")
            possible &= not (member.has_copy and op in ("offer", "withdraw"))  # a server holds them
        needs = {"report": actor.handler, "pause": actor.proxied, "subscribe": actor.partial,
                 "go_offline": actor.front_end in (*LIBRARIES, STORAGE),
                 "crash": actor.front_end in LIBRARIES and not member.claims,
                 "restart": actor.front_end not in HTTP_MEMBERS or member.has_copy,
                 "restart_coordinator": not paused and all(
                     one.front_end not in HTTP_MEMBERS for one in setup.actors),
                 "sync": not paused}  # the round would wait for that member
        if not possible or not needs.get(op, True):
            return False
        if swarm.waiting and not is_possible_while_waiting(swarm, member, op):
            return False
    return True


def can_abort(setup, actor, step):
    """An aborted write may apply at any time until a later write of its key is answered."""
    return (setup.network_seed is not None and actor.front_end == "typescript"
            and len(step.calls) == 2)


def is_possible_while_waiting(swarm, member, op):
    if op == "report":  # a handler may never be asked between two changes
        return all(key in member.reported and member.reported[key].value == value
                   for key, value in member.report.items())
    if op in ("leave", "join"):
        return member.name != swarm.waiting.caller and "ada~2" not in swarm.members
    return op in ("offer", "withdraw")


class Planner:
    STEPS = 70
    LEFT_OUT = ()  # of WEIGHTS

    def __init__(self, seed, front_ends, faulty_network):
        self._random = random.Random(seed)
        self.setup = self._draw_setup(front_ends, seed if faulty_network else None)
        self._swarm = Swarm.start(self.setup)
        self._weights = {op: weight for op, weight in WEIGHTS.items()
                         if (op in ALWAYS or self._chance(0.5)) and op not in self.LEFT_OUT}
        self._works_offline = STORAGE in front_ends
        if self._works_offline:
            self._weights |= OFFLINE_WEIGHTS
        self._elements = (chr(code) for code in itertools.chain(
            range(ord("a"), ord("z")), range(ord("A"), ord("Z")), itertools.count(0x1F400)))
        self._number = 0

    def steps(self):
        while self._number < self.STEPS:
            step = self._draw_step()
            if None in step.calls or not is_possible(self.setup, self._swarm, step):
                continue
            self._number += 1
            run(self._swarm, step, lambda options: options[0], lambda id, fields: None)
            if step.calls[0]["op"] in SLOW and not self._works_offline:
                self._weights |= dict.fromkeys(SLOW, 0)
            yield step

    def _chance(self, probability):
        return self._random.random() < probability

    def _pick(self, options):
        return self._random.choice(list(options))

    def _draw_setup(self, front_ends, network_seed):
        names = ["ada", "eve", "bob"] + ["ada~2"] * self._chance(0.25)
        members = [one for one in front_ends if one != "commands"]
        actors = []
        for name in names:
            front_end = self._pick(members)
            library = front_end in LIBRARIES
            reports = library or front_end in TYPESCRIPT
            actors.append(Actor(name, front_end, partial=library and self._chance(0.3),
                                handler=reports and self._chance(0.3),
                                proxied=library and name in ("eve", "bob")))
        if "commands" in front_ends:
            actors.append(Actor(CLIENT, "commands"))
        kinds = [*KINDS, *["merge", "quorum", "text"] * 3, "vector", "map", "list"]
        # Without tokens, the server reads a local copy as a client, which may see app/secret/.
        weights = (6, 2, 1, STORAGE not in front_ends)
        keys = {self._random.choices(ZONES, weights)[0] + "/" + self._pick(kinds)
                for _ in range(self._pick([1, 2, 2, 3]))}
        return Setup(tuple(sorted(keys)), tuple(actors), network_seed)

    def _draw_step(self):
        links = {name: member.link for name, member in self._swarm.members.items()}
        weights = [{"paused": 3, "offline": 3}.get(link, 0.4 if name == CLIENT else 1)
                   for name, link in links.items()]
        [name] = self._random.choices(list(links), weights)
        member, key = self._swarm.members[name], self._pick(self.setup.keys)
        if self.setup.actor(name).front_end == "typescript" and self._chance(0.04):
            first, second = (self._draw_write(member, key) for _ in range(2))
            first["aborted"] = "stalled" if self._chance(0.2) else "cut"  # a stall costs seconds
            return Step(self._number + 1, name, (first, second))
        calls = []
        for _ in range(self._pick([1, 1, 1, 2, 3, 4]) if name != CLIENT else 1):
            [op] = self._random.choices(list(self._weights), self._weights.values())
            key = key if self._chance(0.8) else self._pick(self.setup.keys)
            call = self._draw_call(op, member, key)
            if call is None or op in EVENTS or "min_offers" in call:
                calls = calls or [None if call is None else {"op": op, **call}]
                break
            calls.append({"op": op, **call})
        return Step(self._number + 1, name, tuple(calls))

    def _earlier(self):
        return max(0, self._number - self._pick([0, 0, 1, 3, 6, 12]))

    def _draw_call(self, op, member, key):
        """Returns the arguments, or None if the call makes no sense for this key."""
        kind = kind_of(key)
        match op:
            case "write":
                call = self._draw_write(member, key)
                if call["op"] == "put" and self._chance(0.1):
                    return call | {"base": VersionAfter(key, self._earlier())}
                return call | self._draw_condition(member, key)
            case "delete":
                return {"key": key}
            case "group":
                keys = self._random.sample(self.setup.keys, min(2, len(self.setup.keys)))
                entries = [self._draw_write(member, one) for one in keys]
                simple = all(one["op"] not in (*EDITS, "patch") for one in entries)
                return {"entries": entries} if simple else None
            case "get":
                return {"key": key, **({"at": RevisionAfter(self._earlier())}
                                       if self._chance(0.1) else {})}
            case "list":
                return {"glob": "app/*", **({"reverse": True} if self._chance(0.5) else {})}
            case "offer" if kind.type in OFFERED_TYPES:
                return self._draw_offer(member, key)
            case "report":
                return {"values": {
                    one: member.report[one] if one in member.report and self._chance(0.4)
                    else self._draw_value(member, one) for one in self.setup.keys
                    if kind_of(one).type in OFFERED_TYPES and self._chance(0.8)}}
            case "withdraw":
                return {"key": key}
            case "sync" if kind.type in OFFERED_TYPES:
                return self._draw_sync(key)
            case "subscribe":
                return {"pattern": "far/*"}
            case "delete_prefix":
                return {"prefix": key.rpartition("/")[0] + "/"}
            case "restore":
                return {"key": key, "at": RevisionAfter(self._earlier())}
            case "revert":
                return {"by": self._pick(["ada", "bob", "eve"]),
                        "since": RevisionAfter(self._earlier()),
                        **({"dry_run": True} if self._chance(0.2) else {})}
            case "import" if kind.type == "register":
                return {"records": [{"key": key, "value": self._draw_value(member, key)}]}
            case "diff":
                return {"from": RevisionAfter(self._earlier())}
            case "conflict_resolve" if key in self._swarm.parked:
                return {"conflict": ConflictOf(key), "value": self._draw_value(member, key)}
            case "claim":
                zone = key.rpartition("/")[0]
                return {"pattern": self._pick([key, zone + "/*"]), "ttl": "1h"}
            case "claim_renew" | "claim_release" if member.claims:
                return {"pattern": self._pick(member.claims)}
            case "export" | "conflict_list" | "claim_list":
                return {}
        return {} if op in EVENTS else None

    def _known(self, member, key):
        return member.received.get(key, self._swarm.view(member, key)).value()

    def _draw_field(self):
        return FIELD_MAX + 1 if self._chance(0.08) else self._random.randint(0, 3)

    def _draw_value(self, member, key):
        match kind_of(key).type:
            case "register":
                offered = [self._swarm.offered(one, key) for one in self._swarm.members.values()]
                if any(offered) and self._chance(0.6 if "quorum" in key else 0.1):
                    return self._pick(filter(None, offered))
                known = self._known(member, key) or dict.fromkeys(FIELDS, 0)
                valid = {name: min(number, FIELD_MAX) for name, number in known.items()}
                return valid | {self._pick(FIELDS): self._draw_field()}
            case "map":
                return {name: self._draw_field() for name in self._random.sample(FIELDS, 2)}
            case "set":
                elements = [*"pqrs", *([{"n": 1}] if member.name != CLIENT else [])]
                return self._random.sample(elements, self._random.randint(1, 2))
            case "flag":
                return self._chance(0.5)
        return self._random.randint(0, 9) if kind_of(key).type == "counter" else (
            self._random.randint(0, 22))

    def _draw_write(self, member, key):
        kind = kind_of(key)
        call = {"op": self._pick(TYPED_WRITES[kind.type]), "key": key}
        match call["op"]:
            case "put" | "max" | "min":
                call["value"] = self._draw_value(member, key)
            case "patch":
                call["patch"] = {self._pick(FIELDS): self._draw_field()
                                 for _ in range(self._pick([1, 1, 2]))}
            case "incr":
                call["amount"] = self._pick([-4, -1, 1, 2, 7])
            case "add" | "remove":
                call["elements"] = self._draw_value(member, key)
            case "setfield":
                call |= {"field": self._pick(FIELDS), "value": self._draw_field()}
            case "rmfield":
                call["field"] = self._pick(FIELDS)
            case "insert" | "erase" | "append":
                call |= self._draw_edit(call["op"], member, key)
        return call

    def _draw_edit(self, op, member, key):
        length, is_list = len(self._known(member, key) or ()), kind_of(key).type == "list"
        if op == "erase":
            at = self._random.randint(0, max(0, length - 1))
            count = self._random.randint(1, max(1, min(4, length - at)))
            return {"at": at, "count": count, **({"type": "list"} if is_list else {})}
        elements = list(itertools.islice(self._elements, self._pick([1, 1, 2, 3, 6])))
        return {**({"at": self._random.randint(0, length)} if op == "insert" else {}),
                **({"elements": elements} if is_list else {"text": "".join(elements)})}

    def _draw_condition(self, member, key):
        other = self._pick(self.setup.keys)
        if other != key and self._chance(0.12):
            return {"depends_on": {other: VersionAfter(other, self._earlier())}}
        if kind_of(key).type == "register" and self._chance(0.08):
            return {"if_version": VersionAfter(key, self._earlier())}
        return {"if_unchanged": True} if member.remembers and self._chance(0.1) else {}

    def _draw_offer(self, member, key):
        call, kind = {"key": key, "value": self._draw_value(member, key)}, kind_of(key)
        if kind.type != "register":
            call["crdt"] = kind.type
            if kind.type == "counter" and self._chance(0.4):
                call["total"] = self._pick(["since_start", "correction"])
        elif kind.strategies == ("lww",) and self._chance(0.3):
            call["timestamp"] = TimeAfter(self._earlier())
        elif kind.strategies[0] in ("merge", "vector") and self._chance(0.1):
            call["base"] = VersionAfter(key, self._earlier())
        return call

    def _draw_sync(self, key):
        call = {"keys": self._pick([[key], [key], list(self.setup.keys),
                                    [key.rpartition("/")[0] + "/*"]]), "timeout": "10m"}
        # A glob prevents an early decision, after which each report may or may not have been noted.
        if any(decides_early(one) and one in member.report for one in keys_of(call, self.setup.keys)
               for member in self._swarm.members.values()):
            call["keys"] = [one + "*" for one in self.setup.keys]
        if self._chance(0.1):
            call["dry_run"] = True
        elif self._chance(0.25):
            able = {voter(name, self._swarm.roster()) for name in self._swarm.roster()
                    if name != "bob" or not key.startswith(ZONES[2:])}
            call["min_offers"] = self._random.randint(1, max(1, len(able)))
        return call


def draw(seed, front_ends, faulty_network=False):
    planner = Planner(seed, front_ends, faulty_network)
    return planner.setup, list(planner.steps())
