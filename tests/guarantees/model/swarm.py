"""A plain model of a swarm, written from the manual. It shares no code with the product.

Wherever the manual allows several results, the model calls `choose` with all of them. The checker
follows every choice, and keeps the swarms that agree with the real one.
"""

from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from . import rounds
from .keys import SUBSCRIPTION, kind_of, may_read, may_write
from .rounds import Offer, voter
from .steps import WRITES, keys_of
from .values import (EDITS, OVERWRITES, Entry, Record, Refused, Seen, apply, resolve, rewritten,
                     shown)

DONE = {"code": "committed"}
COORDINATOR = "~coordinator"


@dataclass
class Write:
    id: tuple
    call: dict
    entries: list
    claim: tuple  # the claim whose token it carries
    refusals: tuple = ()  # what is wrong with it whatever the state of its keys


@dataclass(frozen=True)
class WaitingRound:
    id: tuple
    caller: str
    call: dict


@dataclass
class Member:
    name: str
    remembers: bool  # whether its front end has a view, and tracks what the application received
    subscriptions: set  # None for a full replica
    link: str = "online"  # or paused, offline or gone
    replica: dict = None  # None while it follows the coordinator
    received: dict = field(default_factory=dict)
    outbox: list = field(default_factory=list)
    claims: dict = field(default_factory=dict)
    offers: dict = field(default_factory=dict)
    report: dict = field(default_factory=dict)  # what its handler answers
    reported: dict = field(default_factory=dict)  # the offers that earlier reports became
    merged: dict = field(default_factory=dict)  # bases that are offers which a round has decided on

    def holds(self, key):
        return self.subscriptions is None or any(
            fnmatchcase(key, pattern) for pattern in self.subscriptions)

    def queued(self, key):
        return tuple(entry for write in self.outbox for entry in write.entries
                     if entry.call["key"] == key and entry.state == "queued")


@dataclass
class Swarm:
    history: dict  # the versions of each key, oldest first
    members: dict  # including the client of the commands
    parked: set = field(default_factory=set)
    claims: dict = field(default_factory=dict)  # the holder and a unique token, by pattern
    waiting: WaitingRound = None
    now: tuple = field(default=(0, 0), repr=False)  # the id of the current call, and its timestamp
    choose: object = field(default=None, repr=False)
    answer: object = field(default=None, repr=False)

    @classmethod
    def start(cls, setup):
        return cls({key: [Record()] for key in setup.keys}, {
            actor.name: Member(actor.name, actor.remembers, actor.subscriptions)
            for actor in setup.actors})

    def run(self, step, choose, answer):
        """Calls `answer` with the id of each call that ends in this step, and its fields."""
        self.choose, self.answer = choose, answer
        member = self.members[step.actor]
        for position, call in enumerate(step.calls):
            self.now = (step.number, position)
            self.start_call(member, call)
        if member.link == "online":
            self.flush(member, len(member.outbox))
        if self.waiting and self.has_enough_offers(self.waiting.call):
            round, self.waiting = self.waiting, None
            answer(round.id, self.run_round(round.call, choose([round.id, self.now])))
        member.received = {key: seen.simplified() for key, seen in member.received.items()}
        member.offers = {key: replace(offer, base=offer.base.simplified())
                         for key, offer in member.offers.items()}
        self.choose = self.answer = None

    def start_call(self, member, call):
        """Earlier writes to its keys may have been answered by now, or else must be."""
        keys = set(keys_of(call, self.history))
        ends = [0] + [at + 1 for at, write in enumerate(member.outbox)
                      if keys & set(keys_of(write.call, self.history))]
        local = call["op"] in (*WRITES, "get", "list", "offer", "withdraw") and "at" not in (
            call if call["op"] == "get" else ())
        if member.link == "online":
            self.flush(member, self.choose(ends) if local and member.remembers else ends[-1])
        if call["op"] in WRITES:
            return self.write(member, call)
        try:
            answer = getattr(self, "do_" + call["op"])(member, call)
        except Refused as refusal:
            answer = refusal.answer
        if answer:
            self.answer(self.now, answer)

    # ---- state ----

    def current(self, key):
        return self.history[key][-1]

    def at(self, key, step):
        return [record for record in self.history[key] if record.step <= step][-1]

    def state(self):
        return {key: shown(key, self.current(key).value) for key in self.history
                if self.current(key).value is not None}

    def written_in(self, step):
        return sorted(key for key in self.state()
                      if self.at(key, step - 1).version != self.current(key).version)

    def commit(self, key, record, writer, anew=False):
        record = replace(record, version=self.current(key).version + 1, step=self.now[0],
                         writer=writer.split("~")[0] or writer)
        if record.value is None:
            record = replace(record, shares={})
        if anew or record.value is None or self.current(key).value is None:
            record = replace(record, origin=record.version)
        self.history[key].append(record)
        return record

    def ancestor(self, key, seen):
        """A deletion ends the ancestry."""
        version, value = seen.base()
        deleted = any(one.value is None for one in self.history[key] if one.version > version)
        return None if deleted else value

    def check_gate(self, member, key, claim):
        if not may_write(member.name, key):
            raise Refused("denied")
        covering = [one for pattern, one in self.claims.items() if fnmatchcase(key, pattern)]
        if (claim and claim not in self.claims.values()) or covering not in ([], [claim]):
            raise Refused("denied")

    def claim_on(self, member, *keys):
        return next((claim for pattern, claim in member.claims.items()
                     if any(fnmatchcase(key, pattern) for key in keys)), None)

    # ---- reads ----

    def view(self, member, key):
        record = member.replica[key] if member.replica else self.current(key)
        return Seen(record if may_read(member.name, key) else Record(), member.queued(key))

    def read(self, member, key):
        view = self.view(member, key)
        # Behind its own queued put or delete, the application learns nothing new.
        hidden = any(one.call["op"] in OVERWRITES and not one.call.keys()
                     & {"if_version", "depends_on"} for one in view.own)
        if member.remembers and not (hidden and key in member.received):
            member.received[key] = view
            member.merged.pop(key, None)
        return shown(key, view.value())

    def do_get(self, member, call):
        key = call["key"]
        if "at" in call:
            if not may_read(member.name, key):
                raise Refused("denied")
            return {**DONE, "value": shown(key, self.at(key, call["at"].step).value)}
        if member.remembers and not member.holds(key):
            raise Refused("rejected")
        return {**DONE, "value": self.read(member, key)}

    def do_list(self, member, call):
        values = {key: self.read(member, key) for key in keys_of(call, self.history)
                  if member.holds(key) or not member.remembers}
        return {**DONE, "values": {key: one for key, one in values.items() if one is not None}}

    def do_export(self, member, call):
        return {**DONE, "values": {key: value for key, value in self.state().items()
                                   if may_read(member.name, key)}}

    def do_diff(self, member, call):
        return {**DONE, "keys": [
            key for key in sorted(self.history) if may_read(member.name, key)
            and shown(key, self.at(key, call["from"].step).value) != self.state().get(key)]}

    def do_subscribe(self, member, call):
        member.subscriptions = member.subscriptions | {call["pattern"]}
        return DONE

    # ---- queued writes ----

    def write(self, member, call):
        write = Write(self.now, call, [], self.claim_on(member, *keys_of(call, self.history)))
        try:
            write.entries = [self.make_entry(member, one) for one in call.get("entries", [call])]
        except Refused as refusal:
            write.refusals = (refusal.answer,)
        member.outbox.append(write)
        for entry in write.entries:
            key = entry.call["key"]
            if "depends_on" in call:
                entry.call = {**entry.call, "depends_on": call["depends_on"]}
            if key in member.received:
                member.received[key] = member.received[key].then(entry)

    def make_entry(self, member, call):
        key, op = call["key"], call["op"]
        if member.remembers and not member.holds(key) and (
                op in (*EDITS, "patch") or "if_unchanged" in call):
            raise Refused("rejected")
        view = self.view(member, key)
        on_view = op in ("append", "patch") and "if_unchanged" not in call
        seen = view if on_view else member.received.get(key, view)
        entry = Entry(call, self.now, seen)
        if op in ("remove", "off", "rmfield"):
            # Removing what the received version lacks applies to the view.
            known = seen.record.value
            if not known or apply(entry, known, 0, lambda version: True, None) == known:
                entry.seen = view
        if op in EDITS:
            elements = seen.value() or ()
            start = call.get("at", len(elements))
            end = start + call.get("count", 0)
            if end > len(elements):
                raise Refused({"rejected", "conflict"})
            # The application's positions may or may not count on an edit that was refused.
            for one in seen.own:
                if op != "append" and one.state == "refused" and one.call["op"] in EDITS and (
                        end > len(one.left) or (end == len(one.left) and self.choose([0, 1]))):
                    raise Refused("conflict")
            entry.left, entry.erased, entry.right = (
                elements[:start], elements[start:end], elements[end:])
        return entry

    def flush(self, member, count):
        for _ in range(count):
            write = member.outbox[0]
            self.answer(write.id, self.settle(member, write))
            for entry in write.entries:
                key = entry.call["key"]
                if entry.call["op"] in OVERWRITES and entry.state != "refused":
                    member.merged.pop(key, None)
                    if member.remembers and member.holds(key):
                        member.received.setdefault(key, entry.seen.then(entry, *member.queued(key)))
                entry.seen = None
            member.outbox.pop(0)

    def settle(self, member, write):
        """Of several reasons to refuse a write, the answer may name any."""
        refusals, values = [*write.refusals], []

        def attempt(check, *arguments):
            try:
                return check(member, *arguments)
            except Refused as refusal:
                refusals.append(refusal.answer)

        for key in keys_of({**write.call, "depends_on": {}}, self.history):
            attempt(self.check_gate, key, write.claim)
        for key, version in write.call.get("depends_on", {}).items():
            attempt(self.check_dependency, key, version)
        if not refusals:
            alone = len(write.entries) == 1 and "depends_on" not in write.call
            values = [attempt(self.judge, entry, alone) for entry in write.entries]
        if refusals:
            for entry in write.entries:
                entry.state = "refused"
            if refusals[0]["code"] == "parked":
                self.parked.add(write.entries[0].call["key"])
            answer = self.choose(refusals)
            returns = member.remembers and not write.refusals and answer["code"] in (
                "rejected", "denied") and write.call["op"] in ("put", "insert", "append")
            return {**answer, "handed_back": True} if returns else answer
        for entry, value in zip(write.entries, values):
            key = entry.call["key"]
            current = self.current(key)
            # The manual leaves open whether a write that changes nothing makes a new version.
            if shown(key, value) == shown(key, current.value) and (
                    value is None or self.choose([False, True])):
                entry.state, entry.parent = "unchanged", current.version
                continue
            merged = entry.call["op"] == "put" and value != entry.call["value"]
            entry.state, entry.parent = "merged" if merged else "committed", current.version
            stamp = max(entry.stamp, current.stamp) if merged else entry.stamp
            entry.record = self.commit(key, replace(current, value=value, stamp=stamp), member.name)
        return {**DONE, "changed": any(entry.record for entry in write.entries)}

    def check_dependency(self, member, key, version):
        if not may_read(member.name, key):
            raise Refused("denied")
        if self.at(key, version.step).live_version != self.current(key).live_version:
            raise Refused("conflict", conflict="dependency_changed")

    def judge(self, member, entry, alone):
        """Returns the key's next value."""
        call, seen = entry.call, entry.seen
        key, op = call["key"], call["op"]
        kind, current = kind_of(key), self.current(key)
        version, ancestor = seen.base()[0], self.ancestor(key, seen)
        unseen = [one for one in self.history[key] if not seen.includes(one.version)]
        concurrent = version != current.version if kind.type == "register" else current in unseen
        checked = "if_version" in call or "if_unchanged" in call
        invalid = op == "put" and not kind.allows(call["value"])
        try:
            if "if_version" in call:
                if self.at(key, call["if_version"].step).live_version != current.live_version:
                    raise Refused("conflict", conflict="version_mismatch")
            elif "if_unchanged" in call and (concurrent or self.may_fail_behind(entry)):
                raise Refused("conflict", conflict="version_mismatch")
            value = apply(entry, current.value, current.version + 1, seen.includes, self.choose)
            if op in EDITS:
                self.check_edit(entry, current)
            if op not in OVERWRITES or checked or value == current.value:
                pass
            elif kind.type != "register":
                if concurrent or (unseen and self.choose([False, True])):
                    raise Refused("conflict", conflict="delete_update")
            elif concurrent and not (current.value is None and self.choose([False, True])):
                value = resolve(kind.strategies, current, value, ancestor, entry.stamp, alone)
            elif "fww" in kind.strategies and None not in (value, current.value):
                raise Refused("conflict")
        except Refused as refusal:
            if not invalid:
                raise
            raise Refused({refusal.answer["code"], "rejected"} - {"parked"}) from None
        if value is not None and not kind.allows(shown(key, value)):
            raise Refused("rejected")
        return value

    def check_edit(self, entry, current):
        """An edit may fail if what it refers to is gone, but never changes other elements."""
        seen, versions = entry.seen, self.history[entry.call["key"]]
        if entry.erased and not any(set(entry.erased) & set(one.value or ()) for one in versions):
            raise Refused("rejected", reason="base_lost")
        if not seen.includes(current.origin) and self.choose([False, True]):
            raise Refused({"rejected", "conflict"})

    def may_fail_behind(self, entry):
        """A write that counted on a refused one may be handed back too."""
        return any(one.state == "refused" for one in entry.seen.own) and self.choose([False, True])

    # ---- writes that the coordinator runs ----

    def replace_value(self, member, key, record):
        self.check_gate(member, key, self.claim_on(member, key))
        value = rewritten(key, record.value, self.current(key).version + 1, self.now)
        if value is not None and not kind_of(key).allows(shown(key, value)):
            raise Refused("rejected")
        if value is not None or self.current(key).value is not None:
            self.commit(key, replace(record, value=value, stamp=self.now), member.name, anew=True)
        if member.holds(key):
            self.read(member, key)

    def do_restore(self, member, call):
        key = call["key"]
        if not may_read(member.name, key):
            raise Refused("denied")
        if (earlier := self.at(key, call["at"].step)).value is None:
            raise Refused("not_found")
        self.replace_value(member, key, earlier)
        return DONE

    def do_import(self, member, call):
        [line] = call["records"]
        key, value = line["key"], line["value"]
        if "fww" in kind_of(key).strategies and (current := self.current(key).value) is not None:
            self.check_gate(member, key, self.claim_on(member, key))
            if value == current:
                return DONE
            raise Refused("conflict" if kind_of(key).allows(value) else {"conflict", "rejected"})
        self.replace_value(member, key, Record(value))
        return DONE

    def do_delete_prefix(self, member, call):
        keys = [key for key in keys_of(call, self.state()) if may_read(member.name, key)]
        if not keys:
            raise Refused("not_found")
        for key in keys:
            self.check_gate(member, key, self.claim_on(member, *keys))
        for key in keys:
            self.replace_value(member, key, Record())
        return {**DONE, "deleted": len(keys)}

    def do_revert(self, member, call):
        reverted, skipped = [], []
        for key, versions in sorted(self.history.items()):
            first = next((at for at, one in enumerate(versions)
                          if one.step > call["since"].step and one.writer == call["by"]), None)
            if first is None or not may_read(member.name, key):
                continue
            original = versions[first - 1]
            if original.origin == self.current(key).origin:
                original = replace(original, shares=self.current(key).shares)
            was = shown(key, original.value)
            others = [one for one in versions[first:] if one.writer != call["by"]]
            if was == self.state().get(key) and self.choose([True, False]):
                continue
            try:
                if others and (any(shown(key, one.value) != was for one in others)
                               or self.choose([False, True])):
                    raise Refused("conflict")
                self.check_gate(member, key, self.claim_on(member, key))
                if not call.get("dry_run"):
                    self.replace_value(member, key, original)
                reverted.append(key)
            except Refused:
                skipped.append(key)
        return {"reverted": reverted, "skipped": skipped}

    def do_conflict_list(self, member, call):
        return {**DONE, "keys": sorted(key for key in self.parked if may_read(member.name, key))}

    def do_conflict_resolve(self, member, call):
        key = call["conflict"].key
        if key not in self.parked:
            raise Refused("not_found")
        self.replace_value(member, key, Record(call["value"]))
        self.parked.remove(key)
        return DONE

    # ---- claims ----

    def do_claim(self, member, call):
        pattern = call["pattern"]
        if not may_write(member.name, pattern):
            raise Refused("denied")
        if pattern not in member.claims:
            if any(fnmatchcase(pattern, other) or fnmatchcase(other, pattern)
                   for other in self.claims):
                raise Refused("conflict")
            self.claims[pattern] = member.claims[pattern] = (member.name, self.now)
        return DONE

    def do_claim_renew(self, member, call):
        if call["pattern"] not in member.claims:
            raise Refused({"denied", "not_found", "rejected"})
        return DONE

    def do_claim_release(self, member, call):
        self.do_claim_renew(member, call)
        del self.claims[call["pattern"]], member.claims[call["pattern"]]
        return DONE

    def do_claim_list(self, member, call):
        return {**DONE, "holders": {pattern: one[0] for pattern, one in self.claims.items()}}

    # ---- rounds ----

    def base_of(self, member, key, view):
        unread = view if member.holds(key) else Seen(Record())
        return member.merged.get(key) or member.received.get(key, unread)

    def arrived(self, key):
        """The version that another member has, if this step has already changed the key."""
        first = self.at(key, self.now[0] - 1)
        if kind_of(key).strategies[0] not in ("quorum", "merge", "vector"):
            return self.current(key)  # it makes no difference
        return self.choose([one for one in self.history[key]
                            if one is first or one.step == self.now[0]])

    def do_offer(self, member, call):
        key = call["key"]
        base = self.base_of(member, key, self.view(member, key))
        if "base" in call:
            base = Seen(self.at(key, call["base"].step))
        stamp = (call["timestamp"].step, float("inf")) if "timestamp" in call else self.now
        member.offers[key] = Offer(member.name, call["value"], stamp, base)
        return DONE

    def do_withdraw(self, member, call):
        member.offers.pop(call["key"], None)
        return DONE

    def do_report(self, member, call):
        member.report = call["values"]

    def roster(self):
        return {name: one for name, one in self.members.items()
                if one.link == "online" and not name.startswith("~")}

    def offered(self, member, key):
        return member.report.get(key, member.offers[key].value if key in member.offers else None)

    def usable(self, member, key):
        value, kind = self.offered(member, key), kind_of(key)
        return value is not None and may_write(member.name, key) and (
            kind.type != "register" or kind.allows(value))

    def offering(self, call):
        return {voter(name, self.roster()) for name, member in self.roster().items()
                if any(self.usable(member, key) for key in keys_of(call, self.history))}

    def has_enough_offers(self, call):
        return len(self.offering(call)) >= call.get("min_offers", 0)

    def do_sync(self, member, call):
        if not all(may_write(member.name, key) for key in call["keys"]):
            raise Refused("denied")
        if not self.roster() and "min_offers" not in call:
            return {"outcome": "no_agents"}
        if self.has_enough_offers(call):
            return self.run_round(call, self.now)
        self.waiting = WaitingRound(self.now, member.name, call)
        for key in keys_of(call, self.history):
            for one in self.roster().values():
                self.answer_of(one, key, self.now)

    def answer_of(self, member, key, started):
        if key not in member.report:
            return member.offers.get(key)
        value, earlier = member.report[key], member.reported.get(key)
        if earlier and earlier.value == value:
            base = earlier.base
        else:
            base = self.base_of(member, key, Seen(self.arrived(key)))
        member.reported[key] = Offer(member.name, value, started, base)
        return member.reported[key]

    def run_round(self, call, started):
        keys, roster = keys_of(call, self.history), self.roster()
        offers = {key: [offer for member in roster.values()
                        if (offer := self.answer_of(member, key, started))] for key in keys}
        offering = {name for name, member in roster.items() if member.offers.keys() & set(keys)}
        late = set()
        # These strategies can decide before everyone has answered. A late offer stays.
        if all(kind_of(key).strategies[0] in ("quorum", "fww", "keep") or not offers[key]
               for key in keys):
            late = {name for name in sorted(offering) if self.choose([False, True])}
        outcomes = {key: self.decide(call, key, offers[key], late) for key in keys}
        return {"outcomes": outcomes, "late": late, "in_time": offering - late}

    def decide(self, call, key, offers, late):
        roster, current = self.roster(), self.current(key)
        usable = [one for one in offers if self.usable(roster[one.member], key)]
        holders = [name for name, member in roster.items()
                   if member.holds(key) and may_read(name, key)
                   and (member.subscriptions is None or key in call["keys"])
                   and name not in {one.member for one in offers}
                   and "quorum" in kind_of(key).strategies
                   and self.arrived(key).version == current.version]
        ancestors = {one.member: self.ancestor(key, one.base) for one in usable}
        question = rounds.Question(current, usable, ancestors, holders, list(roster))
        decision = rounds.decide(key, question, self.choose)
        record, outcomes = decision.record, set(decision.outcomes)
        changed = shown(key, record.value) != shown(key, current.value)
        if changed:
            outcomes = {"resolved"}
        if len(usable) < len(offers) or (late and "no_quorum" in outcomes):
            outcomes |= {"rejected", "unchanged"}
        claimed = any(fnmatchcase(key, pattern) for pattern in self.claims)
        if claimed:
            outcomes = {"moved"} | (set() if changed else outcomes)
        if call.get("dry_run"):
            return outcomes
        if not claimed:
            if changed or (record != current and self.choose([False, True])):
                self.commit(key, record, COORDINATOR)
                outcomes.add("resolved")
            else:
                self.history[key][-1] = record
            if decision.outcomes == ("parked",):
                self.parked.add(key)
        stays = "no_quorum" in outcomes or (claimed and changed)
        for offer in offers:
            member = roster[offer.member]
            if offer.member in late or (stays and offer in usable):
                continue
            member.offers.pop(key, None)
            strategy = kind_of(key).strategies[0]
            if offer in usable and (strategy == "merge" or (
                    strategy == "vector" and offer.value == self.current(key).value)):
                member.merged[key] = Seen(replace(self.current(key), value=offer.value))
                if key in member.report:
                    member.reported[key] = replace(offer, base=member.merged[key])
        return outcomes

    # ---- links and processes ----

    def do_pause(self, member, call):
        member.link = "paused"
        member.replica = {key: self.current(key) for key in self.history}

    def do_resume(self, member, call):
        member.link, member.replica = "online", None

    def do_restart(self, member, call):
        """Only the replica and the queued writes survive. Their answers go to nobody."""
        self.claims = {pattern: claim for pattern, claim in self.claims.items()
                       if claim[0] != member.name}
        partial = member.subscriptions
        self.members[member.name] = Member(
            member.name, member.remembers, partial and {SUBSCRIPTION}, report=member.report)
        answer, self.answer = self.answer, lambda id, fields: None
        self.flush(member, len(member.outbox))
        self.answer = answer

    def do_leave(self, member, call):
        self.do_restart(member, call)
        successor = self.members[member.name]
        successor.link, successor.report = "gone", {}

    def do_join(self, member, call):
        member.link = "online"

    def do_go_offline(self, member, call):
        self.do_restart(member, call)
        self.do_pause(self.members[member.name], call)
        self.members[member.name].link = "offline"

    def do_restart_coordinator(self, member, call):
        """Nothing is lost."""
