"""Draws scripts whose values can have any size. Each episode has a key of its own.

A put names the `form` of its content, and gets the run's size unless it is `short`. `during` lists
what happens while a call's transfer is paused. Its entries and the ops name methods of SizedSwarm.
"""

import itertools
import random

from drivers.values import VALUE_DRIVERS
from model.steps import CLIENT, Actor, Setup, Step

MIB = 1 << 20
SIZES = (1000, MIB, MIB + 1, 2 * MIB)
AGENT = "ada"
TYPES = ("text", "json", "bytes")
# Forms that are valid up to their last bytes, and the type that they fail to be.
MALFORMED = {"bad_utf8": "text", "cut_utf8": "text", "cut_json": "json", "json_and_more": "json"}
STRATEGIES = ("lww", "fww", "keep", "manual", "merge")

WITH_DATA = ("python", "asyncio", "json_lines", "cpp")
WITH_EVENTS = (*WITH_DATA, "typescript")
WITHOUT_FILES = ("mcp", "mcp_http")
UNAWAITED = ("python", "asyncio", "typescript")  # a put returns before it has read its file
OPENING_FILES = (*UNAWAITED, "json_lines", "commands")


class SizePlanner:
    def __init__(self, seed):
        """Consecutive seeds take the front ends in turn."""
        self._random = random.Random(seed)
        turn, position = divmod(seed - 1, len(VALUE_DRIVERS))
        self._front_end = list(VALUE_DRIVERS)[position]
        self._driver = VALUE_DRIVERS[self._front_end]
        self._durable = self._front_end in WITH_DATA and (turn + position) % 2 == 0
        self._numbers = itertools.count(1)
        self.setup = Setup((), (Actor(AGENT, self._front_end, durable=self._durable),
                                Actor(CLIENT, "http")))

    def steps(self):
        episodes = [self._round_trip, self._paused_put, self._pick(self._stale_put, self._claim),
                    self._pick(self._expiry, self._repeated_put, self._read)]
        if self._front_end in WITHOUT_FILES:
            episodes.append(self._read)
        else:
            episodes += [self._undeclared_type, self._malformed]
        if self._front_end in OPENING_FILES:
            episodes.append(self._changed_file)
        self._random.shuffle(episodes)
        if self._durable:
            episodes.append(self._offline)
        calls = [call for episode in episodes for call in episode()]
        return [Step(number, actor, (call,)) for number, (actor, call) in enumerate(calls, 1)]

    def _round_trip(self):
        key = self._key()
        yield self._put(key)
        yield self._get(key)

    def _undeclared_type(self):
        form = self._pick("text", "text", "text", "json", "bad_utf8", "cut_utf8")
        via = self._via() if self._front_end == "commands" else "file"
        yield AGENT, {"op": "put", "key": self._key(), "form": form, "via": via}

    def _malformed(self):
        form = self._pick(*MALFORMED)
        via = self._via() if self._front_end in ("commands", "cpp") else "file"
        yield self._put(self._key(), form=form, type=MALFORMED[form], via=via)

    def _read(self):
        key = self._key()
        yield self._rival_put(key)
        yield self._get(key, **self._pick({}, {"during": ["rival_write"]}))

    def _expiry(self):
        key = self._key()
        yield self._put(key, **self._pick({"ttl": "100ms", "expires": True}, {"ttl": "3600000ms"}))

    def _repeated_put(self):
        """The agent puts a value that it has not seen, but that the key already holds."""
        key, form = self._key("fww", "keep", "manual"), self._pick(*TYPES)
        yield from self._base(key)
        yield self._rival_put(key, form=form, content=key)
        yield self._put(key, form=form, type=form, content=key)

    def _stale_put(self):
        key = self._key(*STRATEGIES)
        yield from self._base(key)
        if self._chance(0.8):
            yield self._rival_put(key, short=self._chance(0.7))
        yield from self._contested_put(key)

    def _paused_put(self):
        key = self._key("lww", "fww", "keep", "manual")
        yield from self._base(key)
        follows = self._front_end in WITH_EVENTS and self._chance(0.8)
        yield from self._contested_put(key, during=["rival_write", *["change_event"] * follows])

    def _claim(self):
        key = self._key()
        yield AGENT, {"op": "claim", "key": key}
        yield self._put(key, during=self._pick(
            ["rival_write"], ["lose_claim"], ["lose_claim", "rival_write"]))

    def _changed_file(self):
        change = self._pick("replace_file", "rewrite_file")
        # Only a Blob can tell that its file was rewritten.
        via = "blob" if (self._front_end, change) == ("typescript", "rewrite_file") else "file"
        yield self._put(self._key(), via=via, during=[change],
                        behind_another=self._front_end in UNAWAITED)

    def _offline(self):
        read, written, queued = self._key(), self._key(), self._key()
        whole = {"via": "file"} if self._driver.reads_stubs else {}
        yield self._rival_put(read)
        yield self._get(read, **whole)
        yield self._put(written)
        yield AGENT, {"op": "go_offline", "restart": self._chance(0.5)}
        yield self._get(read, **whole)
        yield self._get(written, **whole)
        if self._chance(0.5):
            yield self._put(queued, via="file", during=["replace_file", "read_back"])

    def _base(self, key):
        yield self._rival_put(key, short=self._chance(0.75))
        yield self._get(key)

    def _contested_put(self, key, **options):
        conditions = [{}, {}, {"if_version": "read"}]
        conditions += [{"if_unchanged": True}] * 2 * self._driver.has_view
        yield self._put(key, **self._pick(*conditions), **options)
        if key.startswith("manual/"):
            yield CLIENT, {"op": "take_parked", "key": key}

    def _put(self, key, **options):
        form = self._pick(*TYPES)
        via = self._via()
        return AGENT, {"op": "put", "key": key, "form": form, "type": form, "via": via, **options}

    def _rival_put(self, key, **options):
        form = self._pick(*TYPES)
        return CLIENT, {"op": "overwrite", "key": key, "form": form, **options}

    def _get(self, key, **options):
        return AGENT, {"op": "get", "key": key, "via": self._via(), **options}

    def _via(self):
        return "file" if self._front_end not in WITHOUT_FILES and self._chance(0.6) else "value"

    def _key(self, *strategies):
        return f"{self._pick('lww', *strategies)}/{next(self._numbers)}"

    def _pick(self, *choices):
        return self._random.choice(choices)

    def _chance(self, probability):
        return self._random.random() < probability
