"""Records, and what a write does to one: docs/features/types.md and docs/features/conflicts.md."""

import contextlib
import json
from dataclasses import dataclass, field

from ..keys import kind_of

EDITS = ("insert", "erase", "append")
OVERWRITES = ("put", "delete")


class Refused(Exception):
    """Holds the fields of the answer. A set stands for any of its elements."""

    def __init__(self, code, **fields):
        self.answer = {"code": code, **fields}


@dataclass(frozen=True)
class Date:
    version: int
    stamp: tuple


@dataclass(frozen=True)
class Record:
    """One version of a key. Versions are the model's own numbers, not revisions.

    `value` is None if the key is absent. A set or flag maps each element to the versions that
    added it, and a map maps each field to its value, timestamp and versions. A text or list is a
    tuple, in which no element occurs twice. A timestamp is a step and a position in it.
    """

    value: object = None
    version: int = 0
    step: int = 0
    stamp: tuple = ()
    writer: str = ""
    shares: dict = field(default_factory=dict)  # each agent's Share of a counter
    origin: int = 0  # the version that created, restored or imported the value
    dates: dict = field(default_factory=dict)  # of a document: each field's last change

    def __deepcopy__(self, memo):
        return self

    @property
    def live_version(self):
        return 0 if self.value is None else self.version


@dataclass
class Entry:
    """A write to one key."""

    call: dict
    stamp: tuple
    seen: "Seen"
    left: tuple = ()  # of an edit: the elements that its writer saw before the position,
    erased: tuple = ()  # those that it erases,
    right: tuple = ()  # and those after it
    state: str = "queued"  # or refused, unchanged, committed or merged
    hidden: bool = False  # it has or builds on a condition, so the view lacks it until it commits
    behind: tuple = ()  # of an edit: the entries that were queued before it
    lost_history: bool = False  # of an edit: its value was replaced
    had_document: bool = False  # of a patch: the key existed in its writer's view
    lost_part: bool = False  # it commits without some of its changes
    recalled: bool = False  # its condition refers to what an earlier process had received
    after_offer: bool = False  # of a put or delete: the key was offered, and not read since
    taken: int = 0  # the version that such an offer had become
    replaced: Record = None  # the version that it met
    record: Record = None  # the version that it made

    def follows(self, version):
        return self.replaced.version == version

    def __deepcopy__(self, memo):
        if self.state != "queued":
            return self
        copy = memo[id(self)] = Entry(**vars(self))
        copy.seen = self.seen.__deepcopy__(memo)
        copy.behind = tuple(memo.get(id(one)) or one.__deepcopy__(memo) for one in self.behind)
        return copy


@dataclass(frozen=True)
class Seen:
    """What an application knows of a key: the version that it received, and its writes since."""

    record: Record
    own: tuple = ()
    read: Record = None  # the version that it received, if `record` is an own later one

    def __deepcopy__(self, memo):
        return Seen(self.record, tuple(memo.get(id(one)) or one.__deepcopy__(memo)
                                       for one in self.own), self.read)

    def then(self, *entries):
        return Seen(self.record, self.own + entries, self.read)

    def simplified(self):
        """The same knowledge, without the answered writes that it need not list."""
        for at, one in reversed(list(enumerate(self.own))):
            if one.call["op"] in OVERWRITES and one.state in ("committed", "unchanged"):
                return Seen(one.record or one.replaced, self.own[at + 1:]).simplified()
        if not self.own or (first := self.own[0]).state in ("queued", "merged"):
            return self
        if first.state == "committed" and first.follows(self.record.version) and (
                first.call["op"] != "patch" or self.record.value == first.replaced.value):
            return Seen(first.record, self.own[1:], self.read or self.record).simplified()
        if first.state == "refused" or (
                first.state == "unchanged" and first.follows(self.record.version)):
            return Seen(self.record, self.own[1:], self.read).simplified()
        return self

    def includes(self, version):
        return version <= self.record.version or any(
            one.state == "committed" and one.record.version == version for one in self.own)

    def base(self, of_put=False):
        """The version of a register that a write replaces, and the ancestor for a merge.

        With `of_put`, for a put or an offer, it includes the agent's patches of later versions.
        """
        version, value = self.record.version, self.record.value
        for one in self.own:
            overwrote = one.call["op"] in OVERWRITES
            # The author of a merged offer knows that offer, not the version that includes it.
            if one.state == "committed" and (overwrote or (one.follows(version) and (
                    one.call["op"] != "patch" or value == one.replaced.value))):
                version, value = one.record.version, one.record.value
            elif one.state in ("merged", "unchanged") and overwrote:
                value = one.call.get("value")
            elif of_put and one.record and one.call["op"] == "patch" and value is not None:
                value = merge(one.replaced.value or {}, value, one.record.value)[1]
        return version, value

    def place_insertions(self, choose):
        """A queued insertion keeps the place among concurrent ones at which a read shows it."""
        for count, one in enumerate(self.own):
            if one.call["op"] in ("insert", "append") and not one.hidden:
                value = Seen(self.record, self.own[:count]).value() or ()
                if len(places := places_of(one, value)) > 1:
                    at = choose(places)
                    one.left, one.right = value[:at], value[at:]

    def value(self, positions=False):
        """The received value with the own writes applied.

        A queued conditional write counts only for the `positions` of later edits.
        """
        value = self.record.value
        for one in self.own:
            hidden = one.state == "queued" and one.hidden and not positions
            if one.state != "refused" and not hidden:
                has_seen = one.seen.includes if one.seen else lambda version: True
                with contextlib.suppress(Refused):
                    value = apply(one, value, 0, has_seen, lambda places: places[-1])
        return value


def canonical(element):
    return json.dumps(element, sort_keys=True)


def shown(key, value):
    """The value as an application reads it."""
    match None if value is None else kind_of(key).type:
        case "set":
            return sorted(value)
        case "flag":
            return bool(value)
        case "map":
            return {name: content for name, (content, _, _) in value.items()}
        case "text":
            return "".join(value)
        case "list":
            return list(value)
    return value


def rewritten(key, value, version, stamp):
    """The value as if it had been deleted and written again."""
    match None if value is None else kind_of(key).type:
        case "set" | "flag":
            return {element: (version,) for element in value}
        case "map":
            return {name: (content, stamp, (version,)) for name, (content, _, _) in value.items()}
    return value


def apply(entry, value, version, has_seen, choose):
    """The value after a write, apart from conflicts of registers and deletions."""
    call = entry.call

    def unseen(versions):
        return tuple(one for one in versions if not has_seen(one))

    match op := call["op"]:
        case "put":
            return call["value"]
        case "delete":
            return None
        case "patch":
            patched = {**(value or {}), **call["patch"]}
            return {name: number for name, number in patched.items() if number is not None}
        case "incr":
            return (value or 0) + call["amount"]
        case "max" | "min":
            best = max if op == "max" else min
            return call["value"] if value is None else best(value, call["value"])
        case "once":
            return True
        case "add" | "on" | "remove" | "off":
            if value is None and op == "remove":
                return None
            value = dict(value or {})
            for element in map(canonical, call.get("elements", [True])):
                versions = unseen(value.pop(element, ()))
                if versions := versions + (version,) * (op in ("add", "on")):
                    value[element] = versions
            return value
        case "setfield":
            content, stamp, versions = (value or {}).get(call["field"], (None, (), ()))
            if unseen(versions) and stamp > entry.stamp:
                if content == call["value"]:
                    return value
                raise Refused("conflict", conflict="field_conflict")
            kept = unseen(versions) if content == call["value"] else ()  # the others are overruled
            written = (call["value"], max(stamp, entry.stamp), kept + (version,))
            return {**(value or {}), call["field"]: written}
        case "rmfield":
            if call["field"] not in (value or {}):
                return value
            value = dict(value)
            content, stamp, versions = value.pop(call["field"])
            if unseen(versions):
                value[call["field"]] = (content, stamp, unseen(versions))
            return value
        case "erase":
            return value and tuple(one for one in value if one not in entry.erased)
    value = value or ()
    at = choose(places_of(entry, value))
    return value[:at] + tuple(call.get("text") or call["elements"]) + value[at:]


def places_of(entry, value):
    """The manual fixes the order of an insertion only among the elements that its writer saw."""
    first = max((at + 1 for at, one in enumerate(value) if one in entry.left), default=0)
    last = min((at for at, one in enumerate(value) if one in entry.right), default=len(value))
    return range(first, max(first, last) + 1)


def merge(ancestor, ours, theirs):
    """Returns the three-way merges in which our and their side wins the overlaps."""
    def favoring(first, second):
        merged = {name: second.get(name) if first.get(name) == ancestor.get(name)
                  else first.get(name) for name in first | second}
        return {name: number for name, number in merged.items() if number is not None}
    return favoring(ours, theirs), favoring(theirs, ours)


def join(documents):
    return {name: max(one[name] for one in documents if name in one)
            for name in sorted(set().union(*documents))}


def resolve(strategies, current, value, ancestor, stamp, alone):
    """Decides a concurrent put or delete of a register, and returns the new value."""
    later = stamp > current.stamp
    both = current.value is not None and value is not None
    for strategy in strategies:
        if strategy == "crdt" and both:
            return join([current.value, value])
        if strategy in ("lww", "fww", "crdt"):
            if later == (strategy == "fww"):
                break
            return value
        if strategy == "manual" and alone:
            raise Refused("parked")
        if strategy == "merge" and both and ancestor is not None:
            ours, theirs = merge(ancestor, current.value, value)
            if ours == theirs or ("lww" in strategies and later):
                return theirs
            if "manual" in strategies and alone:
                raise Refused("parked")
            if ours == current.value:
                break
            return ours
    raise Refused("conflict")
