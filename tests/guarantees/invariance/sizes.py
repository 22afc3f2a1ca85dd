"""Runs a script with values of several sizes, and compares the answers and states.

Contents are compared by the names that their digests stand for. Size may change only this:

- A large put is refused, without effect, under the merge strategy and in MCP over HTTP.
- A JSON reply, and get() in C++, give the stub of a large value.
- MCP shortens a long result, whose parts then hold the value.
"""

import contextlib
import json
import os
import random
import string
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

import program
from drivers.values import VALUE_DRIVERS, HttpValues
from model.check import Run
from model.live import HEARTBEAT, next_millisecond
from model.network import PausingProxy
from replicas import REPLICAS
from services import Coordinator

from .offers import happens_within
from .size_script import AGENT, MALFORMED, MIB, STRATEGIES, UNAWAITED

POLICIES = '[coordinator]\ndurability = "written"\n' + "".join(
    f'[[policy]]\nprefix = "{name}/"\nstrategy = "{name}"\n' for name in STRATEGIES)
# The first and last bytes of each form.
FORMS = {"text": (b"", b"\n"), "json": (b'["', b'"]'), "bytes": (b"\xff\0", b"\n"),
         "bad_utf8": (b"", b"\xff"), "cut_utf8": (b"", b"\xe2\x82"),
         "cut_json": (b'["', b'"'), "json_and_more": (b'["', b'"]]')}
SHORT_BYTES = 40
TRANSFER_BYTES = 800  # only a message with a value has as many
NOTICE_SECONDS = 0.1  # for news that an agent cannot confirm while its put is paused
EXPIRY_SECONDS = 10


def make_content(name, form, size):
    """Repeats a block of prime length, so that chunks differ and some end inside a character."""
    draw, (head, tail) = random.Random(name), FORMS[form]
    characters = [*draw.choices(string.ascii_letters, k=721), *"€" * 100]
    draw.shuffle(characters)
    block = "".join(characters).encode()
    count, rest = divmod(size - len(head) - len(tail), len(block))
    last = block[:rest].decode(errors="ignore").encode().ljust(rest, b".")
    return b"".join([head, block * count, last, tail])


def digest(content):
    return len(content), zlib.crc32(content)


class Violation(AssertionError):
    """A result that is wrong whatever the other sizes give. The other episodes can go on."""


class TooLarge(Exception):
    """A listed refusal, which ends its episode at this size."""


def require(condition, text):
    if not condition:
        raise Violation(text)


class SizedSwarm:
    """One participant behind a proxy, and a rival that reaches the coordinator directly."""

    def __init__(self, case, actor):
        self._case, self._actor = case, actor
        self._calls = case.enterContext(ThreadPoolExecutor())
        coordinator = Coordinator(case, POLICIES, [], HEARTBEAT)
        self._proxy = PausingProxy()
        case.addCleanup(self._proxy.close)
        self.endpoint = coordinator.endpoint_through(self._proxy)
        self.http_addresses = [self._proxy.forward(coordinator.http_addresses[0].split(":"))]
        self._rival = HttpValues(case, coordinator, "rival", REPLICAS["full"], durable=False)
        self._rival.ask("put", key="first", value=1)  # creates the swarm
        self._driver = VALUE_DRIVERS[actor.front_end](case, self, actor.name, REPLICAS["full"],
                                                      durable=actor.durable)
        self._source = case.directory / "source"
        self._online = True
        self._names = {}  # of the contents, by size and digest
        self._versions = {}  # that the participant has read, by key
        self._rival_states = {}  # that the rival has last written, by key
        self._tokens = {}  # by key
        self._number = self._size = 0  # of the current step
        self.text = ""  # the explanation in the current step's reply

    def take(self, step, size):
        """Returns what the step showed. Each size has keys of its own."""
        arguments = dict(step.calls[0])
        if "key" in arguments:
            arguments["key"] += f"/{size}"
        self._number, self._size, self.text = step.number, size, ""
        if step.actor == AGENT and self._online and self._driver.has_view:
            self._driver.ask("delta")
        next_millisecond()  # puts the timestamps of the steps in order
        return getattr(self, arguments.pop("op"))(**arguments)

    # The steps.

    def put(self, key, form, via, content=None, during=None, expires=False, **options):
        name = content or f"step {self._number}"
        too_large = self._size > MIB and (key.startswith("merge/")
                                          or self._actor.front_end == "mcp_http")
        self._write(self._source, name, form)
        if "if_version" in options:
            options["if_version"] = self._versions[key]
        if key in self._tokens and not self._driver.has_view:
            options["token"] = self._tokens[key]
        if during:
            reply, shown = self._disturbed_put(key, via, during, **options)
        else:
            reply, shown = self._driver.put(key, self._source, via, **options), {}
        if expires:
            happens_within(EXPIRY_SECONDS, lambda: not self._rival.version(key))
        state, self.text = self._state(key), reply.get("text", "")
        shown |= {field: reply[field] for field in ("code", "changed", "conflict")
                  if reply.get(field)} | {"state": state}
        refused = reply.get("code") == "rejected" and state == "absent"
        stored = reply.get("code") == "committed" and state == f"{name} as {form}"
        if too_large:
            require(reply.get("code") == "rejected"
                    and state == self._rival_states.get(key, "absent"),
                    f"the put is not refused as too large: {shown}")
            raise TooLarge
        if form in MALFORMED and "type" in options:
            require(refused, f"malformed {options['type']} is not refused: {shown}")
        if "replace_file" in (during or ()):
            require(stored, f"the file's old content is not stored: {shown}")
        if "rewrite_file" in (during or ()):
            require(stored or refused, f"neither the file's old content nor an error: {shown}")
            return None
        return shown

    def get(self, key, via, during=None):
        self._versions[key] = self._rival.version(key)
        if not during:
            return self._read(key, via)
        self._proxy.pause_at("down", TRANSFER_BYTES)
        possible = [self._state(key)]
        read = self._calls.submit(self._read, key, via, self._stub(key))
        self._await_pause(read, self._proxy.paused)
        self._disturb(key, during)
        possible.append(self._state(key))
        # The read and the write overlap, so either may come first.
        require(any(f"{state} ".startswith(f"{read.result()} ") for state in possible),
                f"the read gives {read.result()}, and none of {possible}")

    def overwrite(self, key, form, short=False, content=None):
        """Names the current version, so that every policy accepts the write."""
        file, name = self._case.directory / "rival", content or f"step {self._number}"
        self._write(file, name, form, short or key.startswith("merge/"))
        reply = self._rival.put_file(key, file, type=form, if_version=self._rival.version(key))
        if reply["code"] == "committed":
            self._rival_states[key] = f"{name} as {form}"
        return reply["code"]

    def claim(self, key):
        grant = self._driver.ask("claim", pattern=key, ttl="600000ms", wait="0ms")
        self._tokens[key] = grant["token"]

    def take_parked(self, key):
        codes = [self._rival.ask("conflict_resolve", conflict=one["conflict"], take="B",
                                 if_state=one["state"]).get("code")
                 for one in self._rival.ask("conflict_list", glob=key)["conflicts"]]
        return {"codes": codes, "state": self._state(key)}

    def go_offline(self, restart):
        if restart:
            self._driver.leave()
        self._online = False
        self._proxy.cut_off()
        if restart:
            self._driver.restart()

    # What can happen during a call.

    def rival_write(self, key):
        return self.overwrite(key, "text", short=True, content=f"rival {self._number}")

    def change_event(self, key):
        self._driver.receive_change(key)

    def lose_claim(self, key):
        reply = self._rival.ask("claim_release", pattern=key, token=self._tokens[key])
        self._case.assertEqual(reply.status, 200, reply)
        time.sleep(NOTICE_SECONDS)

    def replace_file(self, key):
        self._source.with_name("next").replace(self._source)

    def rewrite_file(self, key):
        with self._source.open("r+b") as file:
            file.write(self._source.with_name("next").read_bytes())

    def read_back(self, key):
        return self._read(key, "file")

    def _disturbed_put(self, key, via, during, behind_another=False, **options):
        changes_file = {"replace_file", "rewrite_file"}.intersection(during)
        if changes_file:
            self._write(self._source.with_name("next"), "the file's new content", options["type"])
            os.utime(self._source, (0, 0))  # the file system's clock may be too coarse
        if "change_event" in during:
            self._driver.follow(key)
        if not self._online:
            self._proxy.cut_off()  # an earlier put has ended the outage
        self._proxy.pause_at("up", TRANSFER_BYTES)
        puts = []
        if behind_another:
            self._write(earlier := self._source.with_name("earlier"), "earlier", "bytes")
            puts.append(self._start_put(f"{key}/earlier", earlier, "file"))
        puts.append(self._start_put(key, self._source, via, **options))
        if not changes_file:
            self._await_pause(puts[-1], self._proxy.paused)
            next_millisecond()
        shown = self._disturb(key, during)
        return [put.result() for put in puts][-1], shown

    def _start_put(self, *arguments, **options):
        """Returns once the call has certainly been made."""
        made = threading.Event()
        put = self._calls.submit(self._driver.put, *arguments, made, **options)
        returns = self._actor.front_end in UNAWAITED or not self._online
        self._await_pause(put, made if returns else self._proxy.paused)
        return put

    def _await_pause(self, call, event):
        """A call that is refused or answered locally transfers nothing."""
        while not event.wait(0.005) and not call.done():
            pass

    def _disturb(self, key, during):
        try:
            shown = {name: getattr(self, name)(key) for name in during}
            return {name: result for name, result in shown.items() if result}
        finally:
            self._proxy.resume()

    def _write(self, file, name, form, short=False):
        content = make_content(name, form, SHORT_BYTES if short else self._size)
        self._names[self._size, digest(content)] = name
        file.write_bytes(content)

    def _read(self, key, via, stub=None):
        file = self._case.directory / "copy"
        file.write_bytes(b"")
        reply = self._driver.get(key, file, via)
        self.text = reply.get("text", "")
        if via == "value" and self._driver.reads_stubs and reply.get("size", 0) > MIB:
            fields, state = stub or self._stub(key)
            require(fields.items() <= reply.items(), f"the stub is {reply}, and not {fields}")
            return state
        return self._describe(reply, file.read_bytes())

    def _stub(self, key):
        record = self._rival.ask("get", key=key)
        return {name: record.get(name) for name in ("type", "size", "hash")}, self._state(key)

    def _state(self, key):
        return self._describe(*self._rival.download(key))

    def _describe(self, reply, content):
        if reply.get("exists") is False or reply.get("code") == "not_found":
            return "absent"
        if "code" in reply:
            return reply["code"]
        name = self._names.get((self._size, digest(content)))
        require(name, f"nobody wrote these {len(content)} bytes: {content[:20]}...{content[-20:]}")
        return f"{name} as {reply['type']}" if "type" in reply else name


def find_faults(swarm, steps, sizes):
    """Takes each step at every size. Yields the step, the size and what went wrong."""
    ended = set()  # the episodes that cannot go on
    for step in steps:
        key, results = step.calls[0].get("key"), []
        for size in sizes if key else sizes[:1]:
            if (key, size) in ended:
                continue
            try:
                results.append(json.dumps(swarm.take(step, size)))
                require(results[-1] == results[0],
                        f"{results[-1]}, but a smaller value gives {results[0]}")
            except TooLarge:
                ended.add((key, size))
            except AssertionError as error:
                yield step, size, f"{error} ({swarm.text})" if swarm.text else str(error)
                if not isinstance(error, Violation):
                    return
                ended.add((key, size))


def compare_sizes(setup, steps, sizes):
    """A failed run keeps only the episodes that went wrong, so it needs no shortening."""
    case, keys, faults = program.Case(), {None}, {}
    case.setUp()
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(case.doCleanups)
        for step, size, text in find_faults(SizedSwarm(case, setup.actor(AGENT)), steps, sizes):
            keys.add(step.calls[0].get("key"))
            faults.setdefault((step.number, text.replace(f"/{size}", "")), []).append(size)
    if not faults:
        return Run(setup, steps)
    return Run(setup, [step for step in steps if step.calls[0].get("key") in keys], AssertionError(
        "\n  ".join(f"at step {number}, with {' and '.join(map(str, found))} bytes: {text}"
                    for (number, text), found in sorted(faults.items()))))
