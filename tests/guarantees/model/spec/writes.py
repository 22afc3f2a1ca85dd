"""Writes that pass through the outbox: docs/internals/writes.md and docs/features/validation.md."""

from dataclasses import dataclass, replace

from ..keys import kind_of, may_read
from ..steps import is_conditional, keys_of
from .swarm import DONE, Swarm
from .values import EDITS, OVERWRITES, Entry, Record, Refused, Seen, apply, merge, resolve, shown


@dataclass
class Write:
    id: tuple
    call: dict
    entries: list
    claim: tuple  # the claim whose token it carries
    refusals: tuple = ()  # what is wrong with it whatever the state of its keys


def write(swarm, member, call):
    written = keys_of({**call, "depends_on": {}}, swarm.history)
    write = Write(swarm.now, call, [], swarm.claim_on(member, *written)
                  or swarm.claim_on(member, *keys_of(call, swarm.history)))
    try:
        keys = [one["key"] for one in call.get("entries", ())]
        if len({swarm.claim_on(member, key) for key in keys} - {None}) > 1:
            raise Refused("rejected")  # a write carries one fencing token
        write.entries = [make_entry(swarm, member, one) for one in call.get("entries", [call])]
    except Refused as refusal:
        write.refusals = (refusal.answer,)
    member.outbox.append(write)
    for entry in write.entries:
        key = entry.call["key"]
        if entry.call["op"] in OVERWRITES and key in member.unread:
            entry.after_offer = True
            member.offers.pop(key, None)
        elif entry.call["op"] not in OVERWRITES and key in member.unread:
            member.edited.add(key)
        if "depends_on" in call:
            entry.call = {**entry.call, "depends_on": call["depends_on"]}
        for known in (member.received, member.unconfirmed, member.unheld, member.recalled):
            if key in known:
                known[key] = known[key].then(entry)


def make_entry(swarm, member, call):
    key, op = call["key"], call["op"]
    if not member.can_read(key) and (op in (*EDITS, "patch") or "if_unchanged" in call):
        raise Refused("rejected")
    knows_key = member.has_copy or key in member.received
    if member.remote and "if_unchanged" in call and not knows_key and not any(
            one.call["op"] in OVERWRITES for one in member.queued(key)):
        raise Refused({"rejected", "denied"} if op == "patch" else "rejected")
    view = swarm.view(member, key)
    if view.own and (first := view.own[0]).call["op"] in OVERWRITES and (
            "base" in first.call or (op == "patch" and not first.hidden)):
        view = Seen(first.seen.record, view.own)  # that write hides the later versions
    on_view = op in ("append", "patch") and "if_unchanged" not in call
    seen = view if on_view else member.received.get(key, view)
    if op in EDITS and "if_unchanged" in call and key in member.recalled and (
            key not in member.received):
        # Positions count in the version that the condition refers to.
        seen = swarm.choose([view, member.recalled[key]])
    if "base" in call:
        named = swarm.at(key, call["base"].step)
        seen = Seen(named if named.live_version else Record())
    elif is_plain_patch(call) and key in member.received:
        offered = key in member.after_offer and not member.has_copy
        seen = view if offered or view.record.value is None else member.received[key]
    entry = Entry(call, swarm.now, seen)
    entry.taken = member.taken.get(key, 0) if key in member.unread and "base" not in call else 0
    if member.remote and entry.taken and swarm.history[key][entry.taken].step == swarm.now[0]:
        entry.taken = swarm.choose([entry.taken, 0])  # the call was made before that round ended
    if op in OVERWRITES and key in member.unread and "base" not in call:
        entry.taken = max(entry.taken, member.won.get(key, 0))
    entry.recalled = member.earlier is not None and key not in member.received
    entry.hidden = is_conditional(call) or (
        op == "patch" and "if_unchanged" in call and any(one.hidden for one in view.own))
    if op == "patch" and "if_unchanged" in call and any(one.hidden for one in view.own) and (
            seen.base()[0] != view.record.version and swarm.choose([False, True])):
        raise Refused("conflict")  # the agent already knows that the condition fails
    replaced = seen.record.value is not None and not seen.includes(view.record.origin) and all(
        one.call["op"] != "delete" for one in view.own)
    entry.hidden |= op in ("insert", "erase") and replaced
    entry.behind = tuple(member.queued(key)) if op in EDITS else ()
    entry.had_document = op == "patch" and view.value(positions=True) is not None
    if op in ("remove", "off", "rmfield") and "if_unchanged" not in call:
        # Removing what the received version lacks applies to the view.
        known = (seen.read or seen.record).value
        if not known or apply(entry, known, 0, lambda version: True, None) == known:
            entry.seen = view
    if op in EDITS:
        elements = seen.value(positions=True) or ()
        start = call.get("at", len(elements))
        end = start + call.get("count", 0)
        if end > len(elements):
            raise Refused({"rejected", "conflict"})
        check_doubt(swarm, member, call, end, seen)
        entry.left, entry.erased, entry.right = (
            elements[:start], elements[start:end], elements[end:])
    return entry


def check_doubt(swarm, member, call, end, seen):
    """The application's positions may or may not count on a write that was refused."""
    if (key := call["key"]) not in member.doubts:
        return
    start, member.doubts[key] = member.doubts[key], None
    if call["op"] != "append" and (swarm.choose([False, True]) if start in (None, end)
                                   else end > start):
        # After a deletion, the position may also be past the end.
        deleted = misses_deletion(seen, swarm.history[key])
        raise Refused({"conflict", "rejected"} if deleted else "conflict")


def misses_deletion(seen, versions):
    return any(one.value is None and not seen.includes(one.version) for one in versions)


def flush(swarm, member, count):
    for _ in range(count):
        write = member.outbox[0]
        swarm.answer(write.id, settle(swarm, member, write))
        for entry in write.entries:
            note_outcome(member, entry)
            entry.seen, entry.behind = None, ()
        if write.refusals and write.call["op"] in EDITS and member.remembers:
            member.doubts[write.call["key"]] = None
        member.outbox.pop(0)


def knows_only_its_offer(member, key):
    return key in member.weighed and key in member.bases and not (
        key in member.received or key in member.wrote_last)


def patched(base, patch):
    return Seen(replace(base.record, value=base.then(patch).value(positions=True)))


def note_outcome(member, entry):
    key, op = entry.call["key"], entry.call["op"]
    if entry.state == "refused":
        if kind_of(key).type in ("text", "list") and member.remembers:
            simple = op in EDITS and key not in member.doubts and not (
                member.queued(key) or (member.remote and op == "append"))
            member.doubts[key] = len(entry.left) if simple else None
        return
    if op == "patch" and entry.state == "committed":
        member.patched[key] = entry.record
    offer = member.offers.get(key)
    if offer and entry.stamp > offer.stamp and (
            op == "put" or (op == "patch" and entry.state == "committed")):
        member.offers[key] = replace(offer, later_writes=(*offer.later_writes, entry))
    if op == "patch" and entry.state == "committed" and knows_only_its_offer(member, key):
        member.bases[key] = patched(member.bases[key], entry)
    elif op == "patch" and entry.state == "committed" and key in member.bases and (
            kind_of(key).strategies[0] == "vector" and key not in member.received):
        member.bases[key] = member.bases[key].then(entry).simplified()
    if op in OVERWRITES:
        member.bases.pop(key, None)
        member.unconfirmed.pop(key, None)
        member.doubts.pop(key, None)
        member.wrote_last.add(key)
        if entry.state != "merged":
            member.after_offer.discard(key)
        if not member.can_read(key):
            member.bases[key] = member.unheld[key] = entry.seen.then(entry).simplified()
        elif member.remembers:
            known = member.received.get(key) or entry.seen.then(entry, *member.queued(key))
            member.received[key] = known.simplified()


def settle(swarm, member, write):
    """Of several reasons to refuse a write, the answer may name any."""
    refusals, values = [*write.refusals], []

    def attempt(check, *arguments):
        try:
            return check(swarm, member, *arguments)
        except Refused as refusal:
            refusals.append(refusal.answer)

    for key in keys_of({**write.call, "depends_on": {}}, swarm.history):
        attempt(Swarm.check_gate, key, write.claim)
    for key, version in write.call.get("depends_on", {}).items():
        attempt(check_dependency, key, version)
    alone = len(write.entries) == 1 and "depends_on" not in write.call
    if not refusals:
        values = [attempt(judge, entry, alone) for entry in write.entries]
    if not alone and any(entry.lost_part for entry in write.entries):
        refusals.append({"code": "conflict"})
    if refusals and write.entries and write.call["op"] in EDITS:
        attempt(check_edit, write.entries[0], swarm.current(write.call["key"]))
    if refusals and any(one.had_document and swarm.current(one.call["key"]).value is None
                        for one in write.entries):
        refusals.append({"code": "conflict", "conflict": "delete_update"})
    if refusals:
        for entry in write.entries:
            entry.state = "refused"
        if refusals[0]["code"] == "parked":
            swarm.parked.add(write.entries[0].call["key"])
        answer = swarm.choose(refusals)
        returns = member.remembers and not write.refusals and (
            (answer["code"] in ("rejected", "denied")
             and write.call["op"] in ("put", "insert", "append"))
            or (answer["code"] == "conflict" and write.call["op"] == "patch"))
        return {**answer, "handed_back": True} if returns else answer
    for entry, value in zip(write.entries, values):
        key = entry.call["key"]
        current, stamp = swarm.current(key), entry.stamp
        patches_unseen = is_plain_patch(entry.call) and current.value is not None and (
            entry.seen.base()[0] != current.version)
        if is_plain_patch(entry.call) and current.value is not None:
            note_named(swarm, entry, current, value)
        # The manual leaves open whether a write that changes nothing makes a new version.
        if shown(key, value) == shown(key, current.value) and (
                value is None or swarm.choose([False, True])):
            entry.state, entry.replaced = "unchanged", current
            if entry.call["op"] in (*OVERWRITES, "patch"):
                version = key, current.version
                swarm.repeated[version] = max(stamp, swarm.repeated.get(version, ()))
            continue
        merged = patches_unseen or (entry.call["op"] == "put" and value != entry.call["value"])
        entry.state, entry.replaced = "merged" if merged else "committed", current
        stamp = max(stamp, current.stamp) if merged else stamp
        entry.record = swarm.commit(key, replace(current, value=value, stamp=stamp), member.name,
                                    made=stamp if merged and not patches_unseen else entry.stamp)
    if any(entry.lost_part for entry in write.entries):
        return {"code": "conflict", "conflict": "field_conflict"}
    return {**DONE, "changed": any(entry.record for entry in write.entries)}


def is_plain_patch(call):
    return call["op"] == "patch" and not call.keys() & {"if_unchanged", "if_version"}


def resolve_put(entry, strategies, current, value, ancestor, alone):
    result = resolve(strategies, current, value, ancestor, entry.stamp, alone)
    merges = strategies[0] == "merge" and None not in (ancestor, current.value, value)
    entry.lost_part = merges and result != merge(ancestor, current.value, value)[1]
    return result


def note_named(swarm, entry, current, value):
    for name in entry.call["patch"]:
        if current.value.get(name) == value.get(name):
            field = entry.call["key"], name
            swarm.named[field] = max(entry.stamp, swarm.named.get(field, ()))


def find_rivals(swarm, entry, current, value):
    """For each field that the patch changes, the times of the others' writes that it has missed."""
    seen, rivals = entry.seen, {}
    own = {one.record.version for one in seen.own if one.record}
    for name in entry.call["patch"]:
        # Whoever created the document has not removed the fields that it lacks.
        created = current.dates[None] if seen.record.value is not None else None
        date = current.dates.get(name, created)
        missed = date and date.version > seen.record.version and date.version not in own
        stamps = [date.stamp] if missed else []
        stamps += [one for one in [swarm.named.get((entry.call["key"], name), ())]
                   if one > entry.stamp]
        if stamps and current.value.get(name) != value.get(name):
            rivals[name] = stamps
    return rivals


def resolve_patch(swarm, entry, strategies, current, value, alone):
    """Fields that nobody else has dated apply, and the policy decides each of the others."""
    strongest = min if "fww" in strategies else max
    rivals = {name: strongest(stamps)
              for name, stamps in find_rivals(swarm, entry, current, value).items()}
    if not rivals:
        return value
    rival = replace(current, stamp=strongest(rivals.values()))
    ancestor = swarm.ancestor(entry.call["key"], entry.seen, of_put=True)
    if strategies[0] == "merge" and ancestor is not None and all(
            ancestor.get(name) != value.get(name) for name in rivals):
        return resolve_put(entry, strategies, rival, apply(entry, ancestor, 0, None, None),
                           ancestor, alone)
    try:
        return resolve([one for one in strategies if one != "merge"], rival, value, None,
                       entry.stamp, alone)
    except Refused as refusal:
        by_time = {"lww", "fww"} & set(strategies)
        lost = [name for name, stamp in rivals.items()
                if not by_time or strongest(stamp, entry.stamp) == stamp]
        rest = {name: number for name, number in value.items() if name not in lost} | {
            name: current.value[name] for name in lost if name in current.value}
        if refusal.answer["code"] == "parked" or rest == current.value:
            raise
    entry.lost_part = True
    return rest


def check_dependency(swarm, member, key, version):
    if not may_read(member.name, key):
        raise Refused("denied")
    if swarm.at(key, version.step).live_version != swarm.current(key).live_version:
        raise Refused("conflict", conflict="dependency_changed")


def judge(swarm, member, entry, alone):
    """Returns the key's next value."""
    call, seen = entry.call, entry.seen
    key, op = call["key"], call["op"]
    kind, current = kind_of(key), swarm.current(key)
    version, ancestor = seen.base()[0], swarm.ancestor(key, seen, of_put=True)
    unseen = [one for one in swarm.history[key] if not seen.includes(one.version)]
    concurrent = version != current.version if kind.type == "register" else current in unseen
    changed = concurrent if kind.type == "register" else bool(unseen)
    # Its writer's own patches may have created the key again.
    deleted = any(one.value is None for one in (current, *unseen[-1:]))
    checked = "if_version" in call or "if_unchanged" in call
    if op == "put" and "base" not in call and (offered := offer_before(swarm, member, entry)):
        ancestor = swarm.ancestor(key, offered, of_put=True)
        concurrent |= ancestor not in (None, current.value)
    if entry.taken and entry.taken == current.version:
        concurrent = changed = False
    entry.lost_history = op in EDITS and not seen.includes(current.origin)
    repeated = swarm.repeated.get((key, current.version), ()) if current.version else ()
    if "lww" in kind.strategies[:1] or (current.value is None and "fww" not in kind.strategies):
        current = replace(current, stamp=max(current.stamp, repeated))
        concurrent |= op in OVERWRITES and current.value is not None and repeated > entry.stamp
    invalid = (op == "put" and not kind.allows(call["value"])) or (
        op == "patch" and not kind.allows(
            {name: one for name, one in call["patch"].items() if one is not None}))
    try:
        if "if_version" in call:
            if swarm.at(key, call["if_version"].step).live_version != current.live_version:
                raise Refused("conflict", conflict="version_mismatch")
        elif "if_unchanged" in call and (changed or may_fail_behind(swarm, entry)
                                         or fails_after_restart(swarm, member, entry)):
            raise Refused("conflict", conflict="version_mismatch")
        elif op == "patch" and concurrent and entry.had_document and current.value is None:
            raise Refused("conflict", conflict="delete_update")
        value = apply(entry, current.value, current.version + 1, seen.includes, swarm.choose)
        if op in EDITS:
            check_edit(swarm, member, entry, current)
        # The writer's own addition may be gone while a concurrent one keeps the flag on.
        is_kept = value == current.value or (op == "off" and value and swarm.choose([False, True]))
        if op in ("remove", "off", "rmfield") and is_kept and value != apply(
                entry, current.value, current.version + 1, lambda version: True, swarm.choose):
            raise Refused("conflict", conflict="concurrent_update")
        if is_plain_patch(call) and current.value not in (None, value):
            value = resolve_patch(swarm, entry, kind.strategies, current, value, alone)
        elif op not in OVERWRITES or checked or value == current.value:
            pass
        elif kind.type != "register":
            if concurrent or (unseen and swarm.choose([False, True])):
                raise Refused("conflict", conflict="delete_update")
        elif concurrent and not (deleted and swarm.may_recreate(member, key, seen)):
            value = resolve_put(entry, kind.strategies, current, value, ancestor, alone)
        elif "fww" in kind.strategies and None not in (value, current.value):
            raise Refused("conflict")
    except Refused as refusal:
        if not invalid:
            raise
        raise Refused({refusal.answer["code"], "rejected"} - {"parked"}) from None
    if value is not None and not kind.allows(shown(key, value)):
        raise Refused("rejected")
    return value


def offer_before(swarm, member, entry):
    """What the writer knows if a weighed offer is the last of it, apart from patches."""
    offered = member.weighed.get(entry.call["key"])
    if not entry.after_offer or not offered or offered.record.version <= entry.seen.base()[0]:
        return None
    return offered.then(*(one for one in entry.seen.own
                          if one.record and one.record.version > offered.record.version))


def check_edit(swarm, member, entry, current):
    """An edit fails if the value that it refers to is gone, and never changes other elements."""
    seen, versions = entry.seen, swarm.history[entry.call["key"]]
    if entry.call["op"] == "append":
        return
    counts_received = seen.record.value and all(
        one.call["op"] != "delete" or one.state == "refused" for one in seen.own)
    if counts_received and any(not seen.includes(one.origin) for one in versions):
        raise Refused({"rejected", "conflict"})
    if entry.erased and not any(set(entry.erased) & set(one.value or ()) for one in versions):
        raise Refused("rejected", reason="base_lost")
    # An edit behind a refused write cannot be rebuilt without a replica and that write's history.
    behind_refusal = any(one.state == "refused" and (member.remote or one.lost_history)
                         for one in entry.behind)
    if (behind_refusal or entry.lost_history) and swarm.choose([False, True]):
        raise Refused({"rejected", "conflict"})


def fails_after_restart(swarm, member, entry):
    """It must fail after another's change. It may if the version is forgotten, or was its own."""
    key = entry.call["key"]
    current = swarm.current(key)
    if not entry.recalled or not current.version:
        return False
    missed = key in member.earlier and not member.earlier[key].includes(current.version)
    return (missed and current.writer != member.name.split("~")[0]) or swarm.choose([False, True])


def may_fail_behind(swarm, entry):
    """A write that counted on a refused one may be handed back too."""
    return any(one.state == "refused" for one in entry.seen.own) and swarm.choose([False, True])
