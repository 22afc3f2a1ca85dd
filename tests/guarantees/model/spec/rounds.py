"""Offers, reports and the course of a round: docs/features/sync-rounds.md."""

from dataclasses import dataclass, replace
from fnmatch import fnmatchcase

from ..keys import kind_of, may_read, may_write
from ..steps import keys_of
from . import repeats, strategies
from .repeats import previous_report
from .strategies import Offer
from .swarm import DONE
from .values import OVERWRITES, Record, Refused, Seen, merge, shown
from .writes import knows_only_its_offer, patched

COORDINATOR = "~coordinator"


@dataclass(frozen=True)
class WaitingRound:
    id: tuple
    caller: str
    call: dict
    refused: frozenset = frozenset()  # the keys for which it may have refused an offer


def base_of(swarm, member, key, view):
    known = member.holds(key) or not (member.remote or key in member.wrote_last)
    unread = view if known else Seen(Record())
    if member.remote and key in member.patched and key not in member.received:
        # The member has no replica, so the base may be the version that its last patch created.
        unread = swarm.choose([unread, Seen(member.patched[key])])
    base = member.received.get(key, unread)
    overwrites = [one for one in member.queued(key) if one.call["op"] in OVERWRITES]
    # A queued put or deletion of a key that was never received is based on the view.
    on_view = overwrites and member.holds(key) and base is unread
    # So is an offer, once a deletion has ended the ancestry of the previous one.
    if known and knows_only_its_offer(member, key):
        on_view = on_view or swarm.ancestor(key, member.bases[key]) is None
    if key in member.bases and not on_view:
        later = overwrites
        if key in member.received and kind_of(key).strategies[0] == "merge":
            later = [one for one in base.own if one.state == "committed"
                     and one.record.version > member.bases[key].record.version]
            later += member.queued(key)
        base = member.bases[key].then(*later)
        if not overwrites and knows_only_its_offer(member, key):
            for patch in member.queued(key):  # it may yet be refused, or applied again
                base = swarm.choose([patched(base, patch), base])
    # Behind a patch of a version that was not received, only the earlier writes are certain.
    for at, one in enumerate(base.own[:-1]):
        if kind_of(key).strategies[0] == "merge":
            break  # its ancestor includes them all
        if one.call["op"] == "patch" and one.seen and one.seen.record != base.record:
            base = swarm.choose([base, replace(base, own=base.own[:at])])
            break
    return view if view.value() is None and swarm.may_recreate(member, key, base) else base


def arrived(swarm, key):
    """The version that another member has, if this step has already changed the key."""
    first = swarm.at(key, swarm.now[0] - 1)
    if kind_of(key).strategies[0] not in ("quorum", "merge", "vector"):
        return swarm.current(key)  # it makes no difference
    return swarm.choose([one for one in swarm.history[key]
                        if one is first or one.step == swarm.now[0]])


def do_offer(swarm, member, call):
    key = call["key"]
    base = base_of(swarm, member, key, swarm.view(member, key))
    if "base" in call:
        base = Seen(swarm.at(key, call["base"].step))
    stamp = (call["timestamp"].step, float("inf")) if "timestamp" in call else swarm.now
    member.offers[key] = Offer(member.name, call["value"], stamp, base,
                               key in member.wrote_last, run=member.run,
                               total=call.get("total", "saved"),
                               is_unread="base" not in call and key not in member.received)
    member.unread.add(key)
    member.edited.discard(key)
    member.after_offer.add(key)
    return DONE


def do_withdraw(swarm, member, call):
    member.offers.pop(call["key"], None)
    return DONE


def do_report(swarm, member, call):
    member.report = call["values"]


def has_enough_offers(swarm, call):
    return len(swarm.offering(call)) >= call.get("min_offers", 0)


def do_sync(swarm, member, call):
    if not all(may_write(member.name, key) for key in call["keys"]):
        raise Refused("denied")
    if not swarm.roster() and "min_offers" not in call:
        return {"outcome": "no_agents"}
    if has_enough_offers(swarm, call):
        # The round may start within the millisecond of the earlier calls of this step.
        reports = any(one.report for one in swarm.roster().values())
        step, position = swarm.now
        position = swarm.choose(range(position + 1)) if reports else position
        return run_round(swarm, call, (step, position - 0.5))
    swarm.waiting = WaitingRound(swarm.now, member.name, call)
    ask_handlers(swarm, call, swarm.now)


def ask_handlers(swarm, call, started):
    """Read rules hide a round's globs, so it may date the reports of other keys too."""
    keys = keys_of(call, swarm.history)
    has_glob = any("*" in pattern for pattern in call["keys"])
    for member in swarm.roster().values():
        asks_all = has_glob and member.report.keys() - keys and swarm.choose([False, True])
        for key in member.report if asks_all else keys:
            answer_of(swarm, member, call, key, started)


def continue_waiting(swarm):
    """Ends the waiting round if enough members have offered."""
    round = swarm.waiting
    if has_enough_offers(swarm, round.call):
        swarm.waiting = None
        result = run_round(swarm, round.call, swarm.choose([round.id, swarm.now]))
        # The report lists a refused offer unless its agent has answered for that key again.
        for key in round.refused:
            result["outcomes"][key].add("rejected")
        return swarm.answer(round.id, result)
    refused = {key for key in keys_of(round.call, swarm.history) for one in swarm.roster().values()
               if swarm.offered(one, key) is not None and not swarm.usable(one, key)}
    swarm.waiting = replace(round, refused=round.refused | refused)


def answer_of(swarm, member, call, key, started):
    if key not in member.report:
        return member.offers.get(key)
    value, report = member.report[key], member.reported.get(key)
    if not report or report.value != value:
        base = base_of(swarm, member, key, Seen(arrived(swarm, key)))
        report = Offer(member.name, value, started, base, is_report=True,
                       since=(*started, *swarm.now), since_version=swarm.current(key).version)
        if kind_of(key).type == "register" and not call.get("dry_run"):
            member.unread.add(key)
            member.edited.discard(key)
            member.after_offer.add(key)
    stamp = report.since if compares_bases(key) else (*started, *swarm.now, *report.since)
    report = replace(report, stamp=stamp, run=member.run,
                     after_own_write=member.knows_own_write(key, report.base))
    if not call.get("dry_run"):
        member.reported[key] = report
    return report


def compares_bases(key):
    return kind_of(key).strategies[0] in ("merge", "vector")


def abstains(swarm, key, offer):
    """Whether it is an unchanged report that differs from the current value."""
    current, strategy = swarm.current(key), kind_of(key).strategies[0]
    if not (offer.is_report and compares_bases(key) and offer.value != current.value):
        return False
    if strategy == "merge" and offer.value == previous_report(swarm, key, offer):
        return True
    return current.version > max(offer.since_version, offer.base.base()[0]) and (
        strategy == "vector" or swarm.ancestor(key, offer.base) is None)


def lacks_previous(swarm, key, offer):
    """Whether a deletion has taken the report with which this one would be compared."""
    kind, note = kind_of(key), swarm.notes.get((offer.member, key))
    return offer.is_report and note and (
        kind.type in ("map", "set") or kind.strategies[0] == "merge") and (
        previous_report(swarm, key, offer) is None
        and swarm.current(key).value not in (None, offer.value))


def as_put(swarm, key, offer):
    """Returns the offer and its ancestor. Under merge, a report asserts only its changes."""
    ancestor, current = swarm.ancestor(key, offer.base, of_put=True), swarm.current(key)
    misses_deletion = current.value is None and offer.base.base()[1] is not None
    if not offer.is_report or kind_of(key).strategies[0] != "merge":
        return offer, ancestor
    offer, previous = replace(offer, given=offer.value), previous_report(swarm, key, offer)
    if previous == offer.value:
        return offer, current.value
    if ancestor is None:
        recreates = not misses_deletion or offer.after_own_write
        return offer, (previous or {}) if recreates else None
    return replace(offer, value=merge(previous or {}, ancestor, offer.value)[1]), ancestor


def run_round(swarm, call, started):
    if not call.get("dry_run"):
        ask_handlers(swarm, call, started)
    offers = {key: [offer for member in swarm.roster().values()
                    if (offer := answer_of(swarm, member, call, key, started))]
              for key in keys_of(call, swarm.history)}
    return {"outcomes": {key: decide(swarm, call, key, offers[key]) for key in offers}}


def decide(swarm, call, key, offers):
    """An early decision is the same, except that its report leaves out late refused offers."""
    roster = {name: one for name, one in swarm.roster().items() if may_read(name, key)}
    current = swarm.current(key)
    if kind_of(key).strategies[0] == "lww" and current.value is not None:
        repeated = swarm.repeated.get((key, current.version), ())
        current = replace(current, stamp=max(current.stamp, repeated))
    usable = [one for one in offers if swarm.usable(swarm.members[one.member], key)]
    given = {one.member: one for one in usable}
    weighed = {one.member: repeats.as_weighed(swarm, key, one) for one in usable}
    offers, usable = ([weighed.get(one.member, one) for one in some] for some in (offers, usable))
    superseded = [one for one in usable if abstains(swarm, key, one)
                  or repeats.abstains(swarm, key, given[one.member])]
    offers, usable = ([one for one in some if one not in superseded] for some in (offers, usable))
    usable = [one for one in usable if not lacks_previous(swarm, key, one)]
    holders = [name for name in roster if name not in {one.member for one in usable}]
    puts = {one.member: as_put(swarm, key, one) for one in usable}
    offers, usable = ([puts.get(one.member, [one])[0] for one in some] for some in (offers, usable))
    ancestors = {name: ancestor for name, (_, ancestor) in puts.items()}
    vanished = [name for name, one in swarm.members.items() if one.vanished and may_read(name, key)]
    question = strategies.Question(current, usable, ancestors, holders, list(roster), vanished)
    decision = strategies.decide(key, question, swarm.choose)
    usable = [one for one in usable if one not in decision.unused]
    record, outcomes = decision.record, set(decision.outcomes)
    changed = shown(key, record.value) != shown(key, current.value)
    if changed and not decision.merged:
        outcomes = {"resolved"}
    if len(usable) < len(offers):
        outcomes |= {"rejected", "unchanged"}
    if not roster:
        outcomes.add("no_agents")
    claimed = any(fnmatchcase(key, pattern) for pattern in swarm.claims)
    if claimed and decision.outcomes == ("parked",) and not changed:
        # Parking does not change the key, so the claim need not prevent it.
        claimed = swarm.choose([True, False])
        outcomes -= {"parked"} if claimed else set()
    if claimed:
        outcomes = {"moved"} | (set() if changed else outcomes)
    if call.get("dry_run"):
        return outcomes
    if not claimed:
        if changed or (record != current and swarm.choose([False, True])):
            swarm.commit(key, record, COORDINATOR)
            outcomes |= set() if decision.merged else {"resolved"}
        else:
            swarm.history[key][-1] = record
        if decision.outcomes == ("parked",):
            swarm.parked.add(key)
    # A report has been counted in a vote even if a claim prevents the commit.
    if not (claimed and changed) or kind_of(key).strategies[0] == "quorum":
        for offer in (*offers, *superseded):
            if offer.is_report and offer.member in given and offer not in decision.invalid:
                repeats.note_report(swarm, call, key, given[offer.member], offer, repeats.fate(
                    current, swarm.current(key), offer, ancestors.get(offer.member), decision,
                    superseded, usable))
    if changed and not claimed:
        note_winner(swarm, key, usable)
    stays = "no_quorum" in outcomes or (claimed and changed)
    for offer in (*offers, *superseded):
        member = roster.get(offer.member)
        if not member or (stays and (claimed or offer in usable)):
            continue
        if decision.by_silence and offer in usable and offer.value != current.value and (
                not offer.is_report):
            member.offers[key] = replace(member.offers[key],
                                         outvoted_at=swarm.current(key).version)
            continue
        member.offers.pop(key, None)
        if offer.is_unread and offer not in decision.parked:
            swarm.last_offered[offer.member, key] = swarm.current(key).version
        if offer in decision.merged or offer.value == swarm.current(key).value:
            member.after_offer.add(key)
        weighed = usable if decision.outcomes == ("unchanged",) else decision.merged
        if offer in usable and key in member.unread and offer not in decision.parked:
            note_taken(swarm, member, key, offer, is_sole_winner=changed and sum(
                one.value == offer.value for one in usable) == 1)
        # Without a replica, only the winner among equal offers knows that its value is current.
        tied = kind_of(key).strategies[0] == "vector" and not member.holds(key) and sum(
            one.value == offer.value for one in weighed) > 1
        if offer in weighed and not stays and not (tied and swarm.choose([False, True])):
            note_weighed(swarm, member, key, offer)
    return outcomes


def note_winner(swarm, key, offers):
    """The coordinator records one winner among equal offers.

    If the winner has read the key since its offer, the new version counts as received only for a
    put or deletion that follows another offer.
    """
    current, kind = swarm.current(key), kind_of(key)
    equal = [one for one in offers if one.value == current.value]
    if kind.type != "register" or all(key in swarm.members[one.member].unread for one in equal):
        return
    winner = swarm.choose(equal)
    member = swarm.members[winner.member]
    if key not in member.unread and not (kind.strategies[0] == "merge" and winner.later_writes):
        member.won[key] = current.version


def note_taken(swarm, member, key, offer, is_sole_winner):
    """An offer that is the key's value counts as received."""
    current = swarm.current(key)
    if kind_of(key).type != "register" or offer.value != current.value:
        return
    knows = member.holds(key) and offer.given in (None, offer.value) and key not in member.edited
    if knows or is_sole_winner or swarm.choose([False, True]):
        member.taken[key] = current.version


def note_weighed(swarm, member, key, offer):
    """The member's next offer starts from this one."""
    current, strategy = swarm.current(key), kind_of(key).strategies[0]
    base = Seen(replace(current, value=offer.value))
    if strategy == "merge":
        # A later put replaces the offer as what the member has received, unless the offer is taken.
        later = tuple(one for one in offer.later_writes
                      if one.call["op"] == "patch" or offer.value != current.value)
        base = Seen(replace(current, value=Seen(base.record, later).base(of_put=True)[1]))
    repeated = offer.is_report and offer.base == member.weighed.get(key) and (
        offer.base.record.value == offer.value and key in member.bases)
    if repeated and swarm.ancestor(key, offer.base) is not None:
        return  # it says nothing new, unless a deletion has ended its ancestry
    if strategy == "merge" and current.value is not None:
        member.weighed[key] = base
    elif strategy != "vector" or offer.value != current.value:
        return
    # Under vector, the replica's version stays the base for a key that was never received.
    if strategy == "merge" or not member.holds(key) or key in member.received | member.bases:
        member.bases[key] = base
    if key in member.report:
        given = offer.value if offer.given is None else offer.given
        member.reported[key] = replace(offer, value=given, given=None, base=base)
