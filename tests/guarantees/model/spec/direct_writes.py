"""Writes that the coordinator runs directly: history.md and conflicts.md in docs/features."""

from dataclasses import replace

from ..keys import kind_of, may_read
from ..steps import keys_of
from .swarm import DONE
from .values import Record, Refused, Seen, rewritten, shown


def replace_value(swarm, member, key, record, may_keep_version=False):
    swarm.check_gate(member, key, swarm.claim_on(member, key))
    value = rewritten(key, record.value, swarm.current(key).version + 1, swarm.now)
    if value is not None and not kind_of(key).allows(shown(key, value)):
        raise Refused("rejected")
    kept = value == swarm.current(key).value and (
        value is None or (may_keep_version and swarm.choose([False, True])))
    if not kept:
        swarm.commit(key, replace(record, value=value, stamp=swarm.now), member.name, anew=True)
    if member.can_read(key):
        swarm.read(member, key)
        member.confirm_read(key)
        member.wrote_last.add(key)
    elif not kept:
        member.bases[key] = Seen(swarm.current(key))
        member.wrote_last.add(key)


def do_restore(swarm, member, call):
    key = call["key"]
    if not may_read(member.name, key):
        raise Refused("denied")
    if (earlier := swarm.at(key, call["at"].step)).value is None:
        raise Refused("not_found")
    replace_value(swarm, member, key, earlier)
    return DONE


def do_import(swarm, member, call):
    [line] = call["records"]
    key, value = line["key"], line["value"]
    if "fww" in kind_of(key).strategies and (current := swarm.current(key).value) is not None:
        swarm.check_gate(member, key, swarm.claim_on(member, key))
        if value == current:
            return DONE
        raise Refused("conflict" if kind_of(key).allows(value) else {"conflict", "rejected"})
    replace_value(swarm, member, key, Record(value))
    return DONE


def do_delete_prefix(swarm, member, call):
    keys = [key for key in keys_of(call, swarm.state()) if may_read(member.name, key)]
    if not keys:
        raise Refused("not_found")
    for key in keys:
        swarm.check_gate(member, key, swarm.claim_on(member, *keys))
    for key in keys:
        replace_value(swarm, member, key, Record())
    return {**DONE, "deleted": len(keys)}


def do_revert(swarm, member, call):
    reverted, skipped = [], []
    for key, versions in sorted(swarm.history.items()):
        first = next((at for at, one in enumerate(versions)
                      if one.step > call["since"].step and one.writer == call["by"]), None)
        if first is None or not may_read(member.name, key):
            continue
        original = versions[first - 1]
        if original.origin == swarm.current(key).origin:
            original = replace(original, shares=swarm.current(key).shares)
        was = shown(key, original.value)
        others = [one for one in versions[first:] if one.writer != call["by"]]
        if was == swarm.state().get(key) and swarm.choose([True, False]):
            continue
        try:
            if others and (any(shown(key, one.value) != was for one in others)
                           or swarm.choose([False, True])):
                raise Refused("conflict")
            swarm.check_gate(member, key, swarm.claim_on(member, key))
            if not call.get("dry_run"):
                replace_value(swarm, member, key, original)
            reverted.append(key)
        except Refused:
            skipped.append(key)
    return {"reverted": reverted, "skipped": skipped}


def do_conflict_list(swarm, member, call):
    return {**DONE, "keys": sorted(key for key in swarm.parked if may_read(member.name, key))}


def do_conflict_resolve(swarm, member, call):
    key = call["conflict"].key
    if key not in swarm.parked:
        raise Refused("not_found")
    replace_value(swarm, member, key, Record(call["value"]), may_keep_version=True)
    swarm.parked.remove(key)
    return DONE
