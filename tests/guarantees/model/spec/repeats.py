"""What earlier rounds change about a report or a standing offer: docs/features/sync-rounds.md."""

import itertools
from dataclasses import dataclass, replace

from ..keys import decides_early, kind_of
from .strategies import repeats_deleted
from .values import Seen, merge


@dataclass(frozen=True)
class Note:
    """Of a member's last report."""

    value: object
    stamp: tuple
    seen: int  # the key's version after the round that first weighed it
    lost: bool = False
    overruled: bool = False  # an edit has ended its part in votes


def is_edit(record):
    return record.writer != "~coordinator"


def may_come_late(swarm, call, key):
    """An early decision leaves no note of the answers that it did not wait for."""
    return decides_early(key) and not any("*" in one for one in call["keys"]) and (
        swarm.choose([False, True]))


def previous_report(swarm, key, offer):
    """A deletion ends what the coordinator remembers of a key."""
    version, value = swarm.reports.get((offer.member, key), (0, None))
    return None if any(one.value is None for one in swarm.history[key][version:]) else value


def with_own_patches(swarm, key, version, member):
    record = swarm.history[key][version]
    for before, after in itertools.pairwise(swarm.history[key][version:]):
        if after.writer == member.name and None not in (before.value, record.value, after.value):
            record = replace(record, value=merge(before.value, record.value, after.value)[1])
    return record


def as_weighed(swarm, key, offer):
    """An unchanged report keeps its timestamp. A changed one builds on what its agent has seen."""
    note, kind, current = swarm.notes.get((offer.member, key)), kind_of(key), swarm.current(key)
    seen = max(swarm.last_offered.get((offer.member, key), -1), note.seen if note else -1)
    if offer.is_unread and kind.strategies[0] == "vector" and seen >= 0 and is_edit(current):
        # The member has seen the key as of its last offer or report, unless it has put it since.
        member = swarm.members[offer.member]
        if current.writer != member.name:
            return replace(offer, base=Seen(with_own_patches(swarm, key, seen, member)))
    if not offer.is_report or not note:
        return offer
    compares_bases = kind.strategies[0] in ("merge", "vector")
    if note.value == offer.value:
        return offer if compares_bases else replace(offer, stamp=note.stamp)
    if kind.type in ("map", "set"):
        if previous_report(swarm, key, offer) is None or current.value is None:
            return offer
        if kind.type == "set":
            return replace(offer, value=[one for one in offer.value if one not in note.value])
        return replace(offer, value={name: number for name, number in offer.value.items()
                                     if note.value.get(name) != number})
    member = swarm.members[offer.member]
    has_read = key in member.received
    if kind.strategies[0] == "vector" and not has_read:
        has_seen = is_edit(current)
    else:
        has_seen = compares_bases and note.lost and (has_read or current.value is not None)
    is_view = not has_read and (kind.strategies[0] == "vector" or key not in member.bases)
    if has_seen and (is_view or note.seen >= offer.base.record.version):
        own = [one for one in offer.base.own if not one.record]
        return replace(offer, base=Seen(with_own_patches(swarm, key, note.seen, member)).then(*own))
    return offer


def abstains(swarm, key, offer):
    note, kind, current = swarm.notes.get((offer.member, key)), kind_of(key), swarm.current(key)
    if kind.type == "register" and offer.value == current.value:
        return False
    if not offer.is_report:
        return offer.outvoted_at is not None and current.version > offer.outvoted_at
    if kind.type == "counter":
        return current.value is None and repeats_deleted(current.shares.get(offer.member), offer)
    if not note or note.value != offer.value:
        return False
    is_written = current.version > note.seen
    if kind.strategies[0] == "quorum":
        return note.overruled or (is_written and is_edit(current))
    return True


def fate(before, result, offer, ancestor, decision, superseded, used):
    if offer in superseded or offer in decision.parked:
        return "open"
    if offer not in used or result.value is None:
        return "lost"
    if offer.value in (before.value, result.value):
        return "taken"
    if not isinstance(offer.value, dict) or ancestor is None:
        return "lost"
    changed = [name for name in offer.value | ancestor
               if offer.value.get(name) != ancestor.get(name)]
    return "taken" if all(offer.value.get(name) == result.value.get(name)
                          for name in changed) else "lost"


def note_report(swarm, call, key, given, weighed, fate):
    kind, version = kind_of(key), swarm.current(key).version
    if kind.type == "counter" or may_come_late(swarm, call, key):
        return
    before = swarm.notes.get((given.member, key))
    stamp = weighed.stamp if kind.type == "map" or "lww" in kind.strategies[1:] else ()
    if before and before.value == given.value:
        is_vote = kind.strategies[0] == "quorum"
        note = replace(before, overruled=before.overruled or (is_vote and fate == "open"),
                       seen=version if is_vote and fate != "open" else before.seen,
                       lost=before.lost and fate != "taken")
    elif fate == "open":
        note = Note(given.value, stamp, before.seen if before else 0,
                    bool(before and before.lost))
    else:
        note = Note(given.value, stamp, version, fate == "lost")
    swarm.notes[given.member, key] = note
    if swarm.current(key).value is not None:
        swarm.reports[given.member, key] = version, given.value
