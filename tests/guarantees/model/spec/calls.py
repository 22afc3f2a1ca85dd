"""Takes a step. Reads, claims and faults are here, and the other calls have their own files."""

from dataclasses import replace
from fnmatch import fnmatchcase

from ..keys import SUBSCRIPTION, may_read, may_write
from ..steps import WRITES, is_local, keys_of
from . import direct_writes, rounds
from .swarm import DONE, Member
from .values import OVERWRITES, Refused, Seen, shown
from .writes import flush, write


def run(swarm, step, choose, answer):
    """Calls `answer` with the id of each call that ends in this step, and its fields."""
    swarm.choose, swarm.answer = choose, answer
    member = swarm.members[step.actor]
    for position, call in starting_order(member, step.calls, choose):
        swarm.now = (step.number, position)
        if "aborted" in call and choose([False, True]):
            continue  # it takes effect in its turn, or never
        start_call(swarm, member, call, step.calls[position + 1:])
    if member.link == "online":
        flush(swarm, member, len(member.outbox))
    for key in swarm.history:
        member.confirm_read(key)
    member.unread, member.reading = member.unread - member.reading, set()
    member.taken = {key: version for key, version in member.taken.items() if key in member.unread}
    if swarm.waiting:
        rounds.continue_waiting(swarm)
    member.received = {key: seen.simplified() for key, seen in member.received.items()}
    member.offers = {key: replace(offer, base=offer.base.simplified())
                     for key, offer in member.offers.items()}
    swarm.choose = swarm.answer = None


def starting_order(member, calls, choose):
    """A read of the replica need not wait for a claim or a dry run, which change no value."""
    order = []
    for position, call in enumerate(calls):
        at = position
        if call["op"] == "get" and is_local(call) and member.remembers and not member.remote:
            while at and (order[at - 1][1]["op"] == "claim" or order[at - 1][1].get("dry_run")):
                at -= 1
        order.insert(choose([position, at]) if 0 < at < position else position, (position, call))
    return order


def start_call(swarm, member, call, later=()):
    """Earlier writes to its keys may have been answered by now, or else must be."""
    keys = set(keys_of(call, swarm.history))
    ends = [0] + [at + 1 for at, write in enumerate(member.outbox)
                  if keys & set(keys_of(write.call, swarm.history))]
    if member.link == "online":
        # Reads do not wait for each other, so later ones can pass a read of an earlier revision.
        passed = call["op"] == "get" and later and all(one["op"] == "get" for one in later)
        fetches = member.remote and call["op"] in ("get", "list", "patch")
        waits = fetches or not ((is_local(call) or passed) and member.remembers)
        flush(swarm, member, ends[-1] if waits else swarm.choose(ends))
    if call["op"] in WRITES:
        return write(swarm, member, call)
    try:
        answer = HANDLERS[call["op"]](swarm, member, call)
    except Refused as refusal:
        answer = refusal.answer
    if answer:
        swarm.answer(swarm.now, answer)


def read(swarm, member, key):
    (member.reading.add if member.confirms_reads else member.unread.discard)(key)
    member.after_offer.discard(key)
    return swarm.read(member, key)


def do_get(swarm, member, call):
    key = call["key"]
    if not may_read(member.name, key) and ("at" in call or member.remote or not member.remembers):
        raise Refused("denied")
    if "at" in call:
        return {**DONE, "value": shown(key, swarm.at(key, call["at"].step).value)}
    if not member.can_read(key):
        raise Refused("rejected")
    if "field" in call:  # writes of anything else still refer to the version received before
        assert key in member.received, "the model has no received versions of single fields"
        value = shown(key, swarm.view(member, key).value())
        return {**DONE, "value": {call["field"]: value[call["field"]]}}
    return {**DONE, "value": read(swarm, member, key)}


def do_list(swarm, member, call):
    values = {key: read(swarm, member, key) for key in keys_of(call, swarm.history)
              if member.can_read(key)}
    return {**DONE, "values": {key: one for key, one in values.items() if one is not None}}


def do_export(swarm, member, call):
    return {**DONE, "values": {key: value for key, value in swarm.state().items()
                               if may_read(member.name, key)}}


def do_diff(swarm, member, call):
    return {**DONE, "keys": [
        key for key in sorted(swarm.history) if may_read(member.name, key)
        and shown(key, swarm.at(key, call["from"].step).value) != swarm.state().get(key)]}


def do_subscribe(swarm, member, call):
    member.subscriptions = member.subscriptions | {call["pattern"]}
    for key in [key for key in member.unheld if member.holds(key)]:
        member.received[key] = member.unheld.pop(key)
    return DONE


def do_claim(swarm, member, call):
    pattern = call["pattern"]
    if not may_write(member.name, pattern):
        raise Refused("denied")
    if pattern not in member.claims:
        if any(fnmatchcase(pattern, other) or fnmatchcase(other, pattern)
               for other in swarm.claims):
            raise Refused("conflict")
        swarm.claims[pattern] = member.claims[pattern] = (member.name, swarm.now)
    return DONE


def do_claim_renew(swarm, member, call):
    if call["pattern"] not in member.claims:
        raise Refused({"denied", "not_found", "rejected"})
    return DONE


def do_claim_release(swarm, member, call):
    do_claim_renew(swarm, member, call)
    del swarm.claims[call["pattern"]], member.claims[call["pattern"]]
    return DONE


def do_claim_list(swarm, member, call):
    return {**DONE, "holders": {pattern: one[0] for pattern, one in swarm.claims.items()}}


def do_pause(swarm, member, call):
    member.link = "paused"
    member.replica = {key: swarm.current(key) for key in swarm.history}


def do_resume(swarm, member, call):
    """The agent took its link for working, so writes outside its subscriptions are blind."""
    member.link, member.replica = "online", None
    for key in swarm.history:
        for entry in () if member.holds(key) else member.queued(key):
            entry.seen = Seen(swarm.current(key), entry.seen.own)


def do_restart(swarm, member, call):
    """The replica, the bases of reports and queued writes survive. Answers go to nobody."""
    swarm.claims = {pattern: claim for pattern, claim in swarm.claims.items()
                    if claim[0] != member.name}
    partial = member.subscriptions
    swarm.members[member.name] = successor = Member(
        member.name, member.remembers, partial and {SUBSCRIPTION}, member.confirms_reads,
        durable=member.durable, has_copy=member.has_copy, run=member.run + 1, report=member.report,
        reported=member.reported if member.durable else {})
    overwrites = [entry for write in member.outbox for entry in write.entries
                  if entry.call["op"] in OVERWRITES
                  and (member.has_copy or member.holds(entry.call["key"]))]
    queued = {entry.call["key"]: member.queued(entry.call["key"]) for entry in overwrites}
    bases = [entry.seen for entry in overwrites]
    answer, swarm.answer = swarm.answer, lambda id, fields: None
    flush(swarm, member, len(member.outbox))
    swarm.answer = answer
    successor.bases, successor.weighed = dict(member.weighed), member.weighed
    if member.durable:
        successor.earlier = {**(member.earlier or {}), **member.received}
        successor.recalled = {key: Seen(seen.read or seen.record)
                              for key, seen in successor.earlier.items()}
    successor.doubts = dict.fromkeys(member.doubts)
    # A put or delete that it finds in the outbox counts as received once it takes effect.
    for entry, seen in zip(overwrites, bases, strict=True):
        if entry.state != "refused":
            own = queued[entry.call["key"]]
            later = own[[id(one) for one in own].index(id(entry)):]
            successor.received[entry.call["key"]] = seen.then(*later).simplified()
            successor.wrote_last.add(entry.call["key"])


def do_leave(swarm, member, call):
    do_restart(swarm, member, call)
    successor = swarm.members[member.name]
    successor.link, successor.report = "gone", {}


def do_crash(swarm, member, call):
    do_leave(swarm, member, call)
    swarm.members[member.name].vanished = True


def do_join(swarm, member, call):
    member.link, member.vanished = "online", False


def do_go_offline(swarm, member, call):
    """A new agent has seen an empty swarm. Which earlier commits count depends on latency."""
    assert "as_new" not in call or not swarm.state()
    do_restart(swarm, member, call)
    do_pause(swarm, swarm.members[member.name], call)
    swarm.members[member.name].link = "offline"


def do_restart_coordinator(swarm, member, call):
    """Nothing is lost."""


HANDLERS = {name.removeprefix("do_"): function
            for name, function in (vars(direct_writes) | vars(rounds) | globals()).items()
            if name.startswith("do_")}
