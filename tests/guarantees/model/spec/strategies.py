"""What a round decides for one key: docs/features/sync-rounds.md."""

import itertools
from dataclasses import dataclass, replace

from ..keys import kind_of
from .values import Record, Refused, Seen, canonical, join, resolve, shown


@dataclass(frozen=True)
class Offer:
    member: str
    value: object
    stamp: tuple
    base: Seen
    after_own_write: bool = False  # whether that was the last that its author knew of the key
    is_report: bool = False
    since: tuple = ()  # of a report: the time of the round in which its value last changed,
    since_version: int = 0  # and the key's version then
    given: object = None  # of a report: what its handler said, if `value` is made from that
    later_writes: tuple = ()  # its author's puts and patches between it and its round
    run: int = 0  # the process that made it
    total: str = "saved"
    is_unread: bool = False  # its base is the view, as the member has not received the key
    outvoted_at: int = None  # the version that beat it only with the votes of silent members


@dataclass(frozen=True)
class Share:
    total: int
    run: int
    refused_run: int = None
    deleted: bool = False


@dataclass(frozen=True)
class Question:
    current: Record
    offers: list
    ancestors: dict  # of each member's offer
    holders: list  # the members without a usable offer, who vote for the current value
    roster: list
    vanished: list = ()  # they count only in the size of the electorate


@dataclass(frozen=True)
class Decision:
    """`record` has the next value. `outcomes` are those that the report may name if it stays."""

    record: Record
    outcomes: tuple = ("unchanged",)
    unused: tuple = ()  # offers
    merged: tuple = ()  # the offers that a parked conflict leaves out
    parked: tuple = ()
    invalid: tuple = ()  # the offers that break a rule of the key, alone or together
    by_silence: bool = False  # the current value needed the votes of members without an offer


def voter(member, roster):
    """An instance has the vote of its agent, if that has one."""
    agent = member.split("~")[0]
    return agent if agent in roster else member


def is_ambiguous(share, run, total, value):
    """Whether a new process offers less than its agent's share, or once did, without saying why."""
    return bool(share) and not share.deleted and total == "saved" and run != share.run and (
        value < share.total or run == share.refused_run)


def repeats_deleted(share, offer):
    """Whether it reports the total that its agent had when the counter was deleted."""
    return bool(share) and share.deleted and offer.is_report and offer.value == share.total


def decide(key, question, choose):
    current = question.current
    refused = [one for one in question.offers if kind_of(key).type == "counter" and is_ambiguous(
        current.shares.get(one.member), one.run, one.total, one.value)]
    shares = current.shares | {
        one.member: replace(current.shares[one.member], refused_run=one.run) for one in refused}
    decision = decide_unambiguous(key, replace(
        question, current=replace(current, shares=shares),
        offers=[one for one in question.offers if one not in refused]), choose)
    return replace(decision, unused=(*decision.unused, *refused))


def decide_unambiguous(key, question, choose):
    """If the result is invalid, the offers that are invalid by themselves are left out."""
    def decide_among(offers):
        return decide_if_valid(key, replace(question, offers=offers), choose)

    if decision := decide_among(question.offers):
        return decision
    invalid = [one for one in question.offers if not decide_among([one])]
    decision = invalid and decide_among([one for one in question.offers if one not in invalid])
    if not decision:
        return Decision(question.current, ("rejected",), invalid=tuple(question.offers))
    return replace(decision, unused=(*decision.unused, *invalid), invalid=tuple(invalid))


def decide_if_valid(key, question, choose):
    kind, current, offers = kind_of(key), question.current, question.offers
    if not offers:
        return Decision(current)
    if kind.type == "register":
        decision = decide_register(kind.strategies, question, choose)
    else:
        decision = Decision(join_typed(kind.type, current, offers, choose))
    value = shown(key, decision.record.value)
    return decision if value is None or kind.allows(value) else None


def latest_first(offers, choose):
    """The manual gives no order to reports that changed in the same round."""
    orders = [order for order in itertools.permutations(offers)
              if all(a.stamp >= b.stamp for a, b in itertools.pairwise(order))]
    return choose(orders)


def join_typed(type, current, offers, choose):
    value, shares, version = current.value, current.shares, current.version + 1
    for offer in latest_first(offers, choose) if type == "map" else offers:
        if type == "counter":
            share = shares.get(offer.member)
            adds = not share or (share.run != offer.run and not repeats_deleted(share, offer) and (
                offer.total == "since_start" or share.deleted))
            value = (value or 0) + offer.value - (0 if adds else share.total)
            shares = {**shares, offer.member: Share(offer.value, offer.run)}
        elif type in ("max", "min"):
            best = max if type == "max" else min
            value = offer.value if value is None else best(value, offer.value)
        elif type in ("set", "flag"):
            elements = offer.value if type == "set" else [True] * offer.value
            value = {canonical(element): (version,) for element in elements} | (value or {})
        else:
            value = dict(value or {})
            for name, number in offer.value.items():
                content, stamp, versions = value.get(name, (None, (), ()))
                if offer.stamp > stamp or (offer.stamp == stamp and choose([False, True])):
                    value[name] = number, offer.stamp, versions if number == content else (version,)
    return replace(current, value=value, shares=shares)


def decide_register(strategies, question, choose):
    def taking(value, *sources):
        return Decision(replace(current, value=value, stamp=max(one.stamp for one in sources)))

    current, offers, roster = question.current, question.offers, question.roster
    exists = current.value is not None
    undecided = ("unchanged", "rejected")
    if strategies[0] in ("merge", "vector"):
        return in_turn(strategies, question, choose)
    for strategy in strategies:
        if strategy == "lww":
            last = latest_first(offers, choose)[0]
            wins = last.stamp > current.stamp or (
                last.stamp == current.stamp and choose([False, True]))
            return taking(last.value, last) if wins else Decision(current)
        if strategy == "fww":
            first = latest_first(offers, choose)[-1]
            return Decision(current) if exists else taking(first.value, first)
        if strategy == "crdt":
            sides = [current] * exists + offers
            return taking(join([one.value for one in sides]), current, *offers)
        if strategy == "quorum":
            everyone = [*roster, *question.vanished]
            votes = {voter(member, everyone): current for member in question.holders if exists}
            for offer in sorted(offers, key=lambda one: one.member, reverse=True):
                votes[voter(offer.member, everyone)] = offer
            needed = 0.51 * len({voter(member, everyone) for member in everyone})
            if question.vanished and len({voter(member, everyone) for member in roster}) < needed:
                return Decision(current, ("no_quorum",))
            for side in votes.values():
                agreeing = [one for one in votes.values() if one.value == side.value]
                if len(agreeing) >= needed:
                    if side.value == current.value:
                        offered = sum(one is not current for one in agreeing)
                        return Decision(current, by_silence=offered < needed)
                    return taking(side.value, choose(agreeing))
            undecided = ("no_quorum",)
        if strategy == "manual" and not equal(current, offers, choose):
            return Decision(current, ("parked",), parked=tuple(offers))
    if (exists or undecided != ("no_quorum",)) and equal(current, offers, choose):
        return Decision(current) if exists else taking(offers[0].value, *offers)
    return Decision(current, undecided)


def equal(current, offers, choose):
    """Whether there are several values, and all are the same."""
    values = [one.value for one in [current, *offers] if one.value is not None]
    if len(values) < 2 or any(value != values[0] for value in values):
        return False
    # A deletion that an offer's author has missed may count as another value.
    return current.value is not None or not current.version or choose([True, False])


def in_turn(strategies, question, choose):
    """Each offer resolves as the put of its value and base."""
    record = first = question.current
    order = sorted(reversed(latest_first(question.offers, choose)),
                   key=lambda one: not (one.is_report and one.value == first.value))
    used, parked, refused = [], [], []
    for offer in order:
        version, known = offer.base.base()
        ancestor, value = question.ancestors[offer.member], offer.value
        if record.value is None:
            informed = known is None or (offer.after_own_write and choose([False, True]))
        else:
            informed = strategies[0] == "vector" and record is first and version == first.version
        try:
            if not informed and value != record.value:
                wins_tie = "lww" in strategies and offer.stamp == record.stamp and (
                    choose([False, True]))
                value = resolve(strategies, record, value, ancestor,
                                offer.stamp + (0,) * wins_tie, alone=True)
        except Refused as refusal:
            value = record.value
            if refusal.answer["code"] == "parked":
                parked.append(offer)
                continue
            overlaps = strategies[0] == "merge" and None not in (ancestor, value)
            if len(strategies) == 1 and not overlaps:
                refused.append(offer)
                continue
        used.append(offer)
        if value != record.value:
            record = replace(record, value=value, stamp=max(offer.stamp, record.stamp))
    if strategies[0] == "vector" and record is not first and first.value is not None:
        refused = [one for one in refused if one.base.base()[0] == first.version]  # others lost
    if parked:
        return Decision(record, ("parked",), tuple(refused), tuple(used), tuple(parked))
    return Decision(record, unused=tuple(refused))
