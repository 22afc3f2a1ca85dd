"""The state of a swarm and its members."""

from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from ..keys import FIELDS, kind_of, may_read, may_write
from ..steps import LIBRARIES, STORAGE, TYPESCRIPT, keys_of
from .strategies import is_ambiguous, voter
from .values import OVERWRITES, Date, Record, Refused, Seen, canonical, shown

DONE = {"code": "committed"}


@dataclass
class Member:
    name: str
    remembers: bool  # whether its front end tracks what the application received
    subscriptions: set  # None for a full replica
    confirms_reads: bool = False  # a read counts as received only for calls made after its answer
    durable: bool = False  # whether it has a data directory
    has_copy: bool = False  # it has no replica, but a stored local copy of all keys
    unconfirmed: dict = field(default_factory=dict)  # such reads of this step
    run: int = 1  # numbers its processes
    vanished: bool = False  # it has gone without a goodbye, and keeps its vote
    link: str = "online"  # or paused, offline or gone
    replica: dict = None  # None while it follows the coordinator
    received: dict = field(default_factory=dict)
    earlier: dict = None  # what earlier processes on its data directory had received
    recalled: dict = field(default_factory=dict)  # the same, with only this process's later writes
    unheld: dict = field(default_factory=dict)  # its puts and deletions outside its subscriptions
    outbox: list = field(default_factory=list)
    claims: dict = field(default_factory=dict)
    offers: dict = field(default_factory=dict)
    report: dict = field(default_factory=dict)  # what its handler answers
    reported: dict = field(default_factory=dict)  # the offers that earlier reports became
    bases: dict = field(default_factory=dict)  # for offers, where they differ from `received`
    weighed: dict = field(default_factory=dict)  # the last offer that a round has merged from
    unread: set = field(default_factory=set)  # keys that it has not read since offering them
    taken: dict = field(default_factory=dict)  # the version that such an offer has become
    won: dict = field(default_factory=dict)  # the version that an offer won after a later read
    edited: set = field(default_factory=set)  # keys that it has patched since offering them
    after_offer: set = field(default_factory=set)  # keys whose patches act on the view
    reading: set = field(default_factory=set)  # keys that leave `unread` once a read is confirmed
    wrote_last: set = field(default_factory=set)  # keys that it has overwritten since reading them
    patched: dict = field(default_factory=dict)  # the version that its last patch made
    # Until the next read, where a refused edit began. None if other writes have blurred that.
    doubts: dict = field(default_factory=dict)

    def holds(self, key):
        return self.subscriptions is None or any(
            fnmatchcase(key, pattern) for pattern in self.subscriptions)

    @property
    def remote(self):
        """It has no replica, but reads every key from the coordinator."""
        return self.subscriptions == set()

    def can_read(self, key):
        return self.remote or self.holds(key)

    def confirm_read(self, key):
        if key in self.unconfirmed:
            self.received[key] = self.unconfirmed.pop(key)
            self.bases.pop(key, None)
            # The confirmation may arrive before or after the refusal of a later write.
            if key in self.doubts and any(one.state == "refused" for one in self.received[key].own):
                self.doubts[key] = None
            else:
                self.doubts.pop(key, None)
            self.wrote_last.discard(key)

    def knows_own_write(self, key, seen):
        return key in self.wrote_last or any(one.call["op"] in OVERWRITES for one in seen.own)

    def queued(self, key):
        return tuple(entry for write in self.outbox for entry in write.entries
                     if entry.call["key"] == key and entry.state == "queued")


@dataclass
class Swarm:
    history: dict  # the versions of each key, oldest first
    members: dict  # including the client of the commands
    repeated: dict = field(default_factory=dict)  # the last timestamp of a key's unchanged version
    named: dict = field(default_factory=dict)  # the same for a field that a patch left as it was
    reports: dict = field(default_factory=dict)  # each member's last one that a round has merged
    last_offered: dict = field(default_factory=dict)  # the version after an unread offer's round
    notes: dict = field(default_factory=dict)  # what rounds made of each member's last report
    parked: set = field(default_factory=set)
    claims: dict = field(default_factory=dict)  # the holder and a unique token, by pattern
    waiting: object = None  # a round that waits for offers
    now: tuple = field(default=(0, 0), repr=False)  # the id of the current call, and its timestamp
    choose: object = field(default=None, repr=False)
    answer: object = field(default=None, repr=False)

    @classmethod
    def start(cls, setup):
        return cls({key: [Record()] for key in setup.keys}, {
            actor.name: Member(actor.name, actor.remembers, actor.subscriptions,
                               actor.front_end in TYPESCRIPT, actor.front_end in LIBRARIES,
                               actor.front_end == STORAGE)
            for actor in setup.actors})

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

    def commit(self, key, record, writer, anew=False, made=None):
        record = replace(record, version=self.current(key).version + 1, step=self.now[0],
                         writer=writer.split("~")[0] or writer)
        if record.value is None:
            record = replace(record, shares={name: replace(share, deleted=True)
                                             for name, share in self.current(key).shares.items()})
        if anew or record.value is None or self.current(key).value is None:
            record = replace(record, origin=record.version)
        if kind_of(key).type == "register":
            record = replace(record, dates=self._dates(key, record, made or record.stamp))
        self.history[key].append(record)
        return record

    def _dates(self, key, record, stamp):
        """A new document dates all fields. The name None stands for those that it lacks."""
        before, date = self.current(key), Date(record.version, stamp)
        is_new = None in (before.value, record.value)
        changed = [name for name in FIELDS
                   if is_new or before.value.get(name) != record.value.get(name)]
        for name in changed:
            self.named.pop((key, name), None)
        if is_new:
            return {None: date} | dict.fromkeys(record.value or (), date)
        return before.dates | dict.fromkeys(changed, date)

    def ancestor(self, key, seen, of_put=False):
        """A deletion ends the ancestry."""
        version, value = seen.base(of_put)
        deleted = any(one.value is None for one in self.history[key] if one.version > version)
        return None if deleted else value

    def may_recreate(self, member, key, seen):
        """Whether a deletion counts as seen. It may if the member last knew its own write."""
        unread = member.knows_own_write(key, seen) or seen.base()[1] is None
        unread |= (seen.read or seen.record).value is None  # its own patch created the key
        return unread and self.choose([False, True])

    def check_gate(self, member, key, claim):
        if not may_write(member.name, key) or kind_of(key).needs_vote:
            raise Refused("denied")
        covering = [one for pattern, one in self.claims.items() if fnmatchcase(key, pattern)]
        if (claim and claim not in self.claims.values()) or covering not in ([], [claim]):
            raise Refused("denied")

    def claim_on(self, member, *keys):
        return next((claim for pattern, claim in member.claims.items()
                     if any(fnmatchcase(key, pattern) for key in keys)), None)

    def view(self, member, key):
        record = member.replica[key] if member.replica else self.current(key)
        return Seen(record if may_read(member.name, key) else Record(), member.queued(key))

    def read(self, member, key):
        view = self.view(member, key)
        view.place_insertions(self.choose)
        # Behind an own queued write that is checked against it, the received version stays.
        hiding = [one for one in view.own if not one.hidden and (one.call["op"] in OVERWRITES or (
            one.call["op"] == "patch" and "if_unchanged" in one.call))]
        if member.remembers and not (hiding and key in member.received):
            named = hiding and hiding[0] is view.own[0] and "base" in hiding[0].call
            member.unconfirmed[key] = Seen(hiding[0].seen.record, view.own) if named else view
            if not member.confirms_reads or member.link == "offline":
                member.confirm_read(key)
        return shown(key, view.value())

    def roster(self):
        return {name: one for name, one in self.members.items()
                if one.link == "online" and not name.startswith("~")}

    def offered(self, member, key):
        return member.report.get(key, member.offers[key].value if key in member.offers else None)

    def usable(self, member, key):
        value, kind = self.offered(member, key), kind_of(key)
        return value is not None and may_write(member.name, key) and (
            kind.type != "register" or "crdt" in kind.strategies or kind.allows(value))

    def counts(self, member, key):
        """Whether its offer counts for min_offers."""
        if self.usable(member, key) and kind_of(key).type == "counter":
            total = "saved" if key in member.report else member.offers[key].total
            return not is_ambiguous(self.current(key).shares.get(member.name), member.run, total,
                                    self.offered(member, key))
        if not self.usable(member, key) or kind_of(key).type != "set":
            return self.usable(member, key)
        union = {*map(canonical, self.offered(member, key)), *(self.current(key).value or ())}
        return kind_of(key).allows(union)

    def offering(self, call):
        return {voter(name, self.roster()) for name, member in self.roster().items()
                if any(self.counts(member, key) for key in keys_of(call, self.history))}
