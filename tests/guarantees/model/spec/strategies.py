"""What a round decides for one key: docs/features/sync-rounds.md."""

import itertools
from dataclasses import dataclass, replace

from ..keys import kind_of
from .values import Record, Seen, canonical, join, merge, shown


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
    patches: tuple = ()  # those of its author that follow it and precede its round


@dataclass(frozen=True)
class Question:
    current: Record
    offers: list
    ancestors: dict  # of each member's offer
    holders: list  # the members without a usable offer, who vote for the current value
    roster: list


@dataclass(frozen=True)
class Decision:
    """`record` has the next value. `outcomes` are those that the report may name if it stays."""

    record: Record
    outcomes: tuple = ("unchanged",)
    unused: tuple = ()  # offers
    merged: tuple = ()  # the offers that a parked conflict leaves out


def voter(member, roster):
    """An instance has the vote of its agent, if that is connected."""
    agent = member.split("~")[0]
    return agent if agent in roster else member


def decide(key, question, choose):
    """If the result is invalid, the offers that are invalid by themselves are left out."""
    def decide_among(offers):
        return decide_if_valid(key, replace(question, offers=offers), choose)

    if decision := decide_among(question.offers):
        return decision
    invalid = [one for one in question.offers if not decide_among([one])]
    decision = invalid and decide_among([one for one in question.offers if one not in invalid])
    if not decision:
        return Decision(question.current, ("rejected",))
    return replace(decision, unused=(*decision.unused, *invalid))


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
            value = (value or 0) + offer.value - shares.get(offer.member, 0)
            shares = {**shares, offer.member: offer.value}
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
    # An offer does not bring back a key that was deleted after its base, unless a fallback says so.
    outdated = [one for one in offers if not exists and one.base.base()[1] is not None
                and not (one.after_own_write and choose([False, True]))]
    if strategies in (("merge",), ("vector",)) and outdated:
        rest = replace(question, offers=[replace(one, base=Seen(current))
                                         for one in offers if one not in outdated])
        decision = decide_register(strategies, rest, choose) if rest.offers else Decision(current)
        return replace(decision, unused=tuple(outdated))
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
            votes = {voter(member, roster): current for member in question.holders if exists}
            for offer in sorted(offers, key=lambda one: one.member, reverse=True):
                votes[voter(offer.member, roster)] = offer
            voters = {voter(member, roster) for member in roster}
            for side in votes.values():
                agreeing = [one for one in votes.values() if one.value == side.value]
                if len(agreeing) >= 0.51 * len(voters):
                    if side.value == current.value:
                        return Decision(current)
                    return taking(side.value, choose(agreeing))
            undecided = ("no_quorum",)
        if strategy == "vector" and not outdated:
            fresh = [one for one in offers if not exists or one.base.base()[0] == current.version]
            changes = [one for one in fresh if not (one.is_report and one.value == current.value)]
            if changes and all(one.value == changes[0].value for one in changes):
                return taking(changes[0].value, *changes)
            if not changes and any(one.is_report and one.value == current.value for one in offers):
                return Decision(current)
        if strategy == "merge" and not outdated:
            if (value := choose(merges(question, offers))) is not None:
                return taking(value, current, *offers)
            if "lww" in strategies and exists and None not in question.ancestors.values():
                return taking(merge_by_timestamp(question, choose), current, *offers)
        if strategy == "merge" and (clean := mergeable(question, outdated)):
            value = choose([one for one in merges(question, clean) if one is not None])
            decision = taking(value, current, *clean)
            if strategies == ("merge",):
                return replace(decision, unused=tuple(one for one in offers if one not in clean))
            if "manual" in strategies and value != current.value:
                return replace(decision, outcomes=("parked",), merged=tuple(clean))
            if "lww" in strategies:
                last = decide_register(("lww",), question, choose).record
                takes_other = any((one.value, one.stamp) == (last.value, last.stamp)
                                  for one in offers if one not in clean)
                return Decision(last) if takes_other else decision
        if strategy == "manual" and not equal(current, offers, choose):
            return Decision(current, ("parked",))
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


def merge_in_turn(value, offers, ancestors):
    """Returns None if changes overlap or an offer has no ancestor."""
    for offer in offers:
        ancestor = ancestors[offer.member]
        if value is None or value == offer.value:
            value = offer.value
            continue
        if ancestor is None:
            return None
        value, theirs = merge(ancestor, value, offer.value)
        if value != theirs:
            return None
    return value


def merges(question, offers):
    """The result for each order of the offers."""
    results = [merge_in_turn(question.current.value, order, question.ancestors)
               for order in itertools.permutations(offers)]
    return list({canonical(value): value for value in results}.values())


def mergeable(question, outdated):
    """The offers that overlap neither the current value's changes nor another offer's."""
    def fit(*offers):
        return merge_in_turn(question.current.value, offers, question.ancestors) is not None

    offers = [one for one in question.offers if one not in outdated and fit(one)]
    return [one for one in offers if all(fit(other, one) for other in offers if other is not one)]


def merge_by_timestamp(question, choose):
    """Where changes overlap, the latest of the offers and the current value wins."""
    current = question.current
    order = latest_first([current, *question.offers], choose)
    value, place = current.value, order.index(current)
    for offer in order[place + 1:]:
        value, _ = merge(question.ancestors[offer.member], value, offer.value)
    for offer in reversed(order[:place]):
        _, value = merge(question.ancestors[offer.member], value, offer.value)
    return value
