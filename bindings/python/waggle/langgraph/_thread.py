"""The keys of one thread. docs/internals/storage.md explains the layout and why it is safe."""

import contextlib
import itertools
import json
import os
import re
import secrets
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from ..errors import Conflict, Denied, NotFound, WaggleError
from ..values import Reply
from . import _keys
from ._chunks import DamagedCheckpoint, Reference, chunk_hash, join, split, used_chunks
from ._connection import (ATTEMPTS, GROUP_BYTES, GROUP_KEYS, Connection, despite_conflicts,
                          stored_value, version_of)
from ._holds import Run
from ._journal import Loss

_FORMAT = 1
_CHECKSUM_LENGTH = 35  # with the format and the colons
_RECORD_BYTES_MAX = 32 * 1024  # a larger record is itself split into chunks
_CACHED_THREADS_MAX = 1024
_CACHED_CHUNKS_MAX = 200_000
_THREADS_PER_SWEEP = 8  # so about one folder in eight is an expired thread's, at most
_OWN_KEY = re.compile("generation|chunk/[0-9a-f]{32}|(checkpoint|writes)/[0-9a-f]{32}/.*")

Record: TypeAlias = dict[str, Any]
Chunks: TypeAlias = dict[bytes, memoryview]


@dataclass
class Known:
    """What exists for as long as the thread's key and its generation key have these versions."""

    version: int = 0  # 0 if nothing is known
    generation: int = 0
    writer: str = ""  # of that version
    chunks: set[bytes] = field(default_factory=set)
    last_checkpoint: tuple[str, Record] | None = None  # with its key
    writing: threading.Lock = field(default_factory=threading.Lock)


class KnownThreads:
    """A bounded cache, so that a writer sends only the chunks that are new."""

    def __init__(self) -> None:
        self._threads: dict[str, Known] = {}  # the least recently used first
        self._lock = threading.Lock()
        self.process = os.getpid()  # a forked child must not use the locks
        self.last_swept: str | None = None  # a marker key

    def use(self, name: str) -> Known:
        with self._lock:
            known = self._threads.pop(name, None) or Known()
            total = sum(len(one.chunks) for one in self._threads.values())
            while total > _CACHED_CHUNKS_MAX or len(self._threads) >= _CACHED_THREADS_MAX:
                total -= len(self._threads.pop(next(iter(self._threads))).chunks)
            self._threads[name] = known
            return known


@dataclass
class Draft:
    """A record to write, and the chunks that its references need."""

    key: str
    record: Record
    chunks: Chunks
    if_version: int | None = None


class Thread:
    def __init__(self, connection: Connection, cache: KnownThreads, name: str,
                 run_of: Callable[[str], Run], ttl: float | None) -> None:
        self.connection = connection
        self.name = name
        self.key = f"{connection.prefix}thread/{name}"  # exists while the thread does
        self.folder = f"{connection.prefix}data/{name}/"
        self.generation_key = self.folder + "generation"
        self._marker_key = self.folder + "not_cleared"  # exists while the folder may have keys
        self._cache = cache
        self._run_of = run_of
        self.ttl = ttl
        self.has_loose_chunks = False  # a write has committed chunks, but not its record

    def checkpoints_folder(self, namespace: str) -> str:
        return f"{self.folder}checkpoint/{_keys.digest(namespace)}/"

    def checkpoint_key(self, namespace: str, id: str) -> str:
        return self.checkpoints_folder(namespace) + _keys.ordered(id)

    def writes_folder(self, namespace: str, id: str) -> str:
        return f"{self.folder}writes/{_keys.digest(namespace, id)}/"

    def chunk_key(self, hashed: bytes) -> str:
        return f"{self.folder}chunk/{hashed.hex()}"

    def exists(self) -> bool:
        return self.connection.versions(self.key) != [0]

    def fetch_chunks(self, hashes: Iterable[bytes]) -> dict[bytes, bytes]:
        wanted = list(hashes)
        chunks = {}
        for hashed, stored in zip(wanted, self.connection.read(list(map(self.chunk_key, wanted)))):
            chunks[hashed] = chunk = stored_value(stored)
            if not isinstance(chunk, bytes) or chunk_hash(chunk) != hashed:
                problem = "has changed" if stored["exists"] else "is missing"
                raise self._damaged(stored["key"], problem)
        return chunks

    def parse(self, stored: Reply, used: set[bytes] | None = None) -> Record:
        """Adds the chunks of the record itself, if it has any, to `used`."""
        checked = stored_value(stored)
        text = checked[_CHECKSUM_LENGTH:] if isinstance(checked, str) else ""
        if checked != _with_checksum(stored["key"], text):
            raise self._damaged(stored["key"], "has changed")
        record: Record = json.loads(text)
        if "packed" in record:
            if used is not None:
                used |= used_chunks(record["packed"], self.fetch_chunks)
            record = json.loads(join([record["packed"]], self.fetch_chunks)[0][1])
        return record

    def write(self, prepare: Callable[[Known], Draft]) -> None:
        """Commits the new chunks first and the record last. Starts over after a change."""
        known, run = self._cache.use(self.name), self._run_of(self.key)
        with known.writing:
            for attempts_left in reversed(range(ATTEMPTS)):
                if run.failure:  # LangGraph goes on saving, which would leave a gap in the thread
                    raise run.failure
                try:
                    if not known.version or run.journal.is_overtaken(known.version, known.writer):
                        self._survey(known)
                    self._send(prepare(known), known)
                    run.journal.has_saved = True
                    return
                except Conflict as error:
                    known.version = 0
                    if not attempts_left:
                        raise Conflict(f"thread '{self.name}' changes all the time; write it "
                                       "under hold()", error.reply) from None
                except WaggleError as error:
                    known.version = 0  # the next write then frees expired threads
                    run.failure = run.failure or error  # before the next write gets the lock
                    raise

    def delete(self) -> None:
        """The first commit ends the thread. The rest only frees its keys."""
        # A run would restore an expired thread, so an empty one is deleted in its place.
        if not self.exists() and self._why_absent() == "expired":
            with contextlib.suppress(Conflict):  # a writer has created it
                self._survey(Known())
        despite_conflicts(lambda: self.delete_keys([[self.key, self.generation_key]], {}))
        self.clear()

    def clear(self) -> None:
        """Frees the keys of a deleted thread. A writer that creates it again does this first."""
        version, marker = self.connection.versions(self.key, self._marker_key)
        if version:
            return
        keys = itertools.chain(self.own_keys("*"), [self._marker_key] if marker else [])
        with contextlib.suppress(Conflict):
            self.delete_keys(([key] for key in keys), {self.key: 0, self._marker_key: marker})

    def own_keys(self, glob: str) -> Iterable[str]:
        """The keys in the folder that a saver has written, except for the marker."""
        return (key for key in self.connection.keys(self.folder + glob)
                if _OWN_KEY.fullmatch(key, len(self.folder)))

    def delete_keys(self, units: Iterable[list[str]], depends_on: dict[str, int]) -> None:
        """In order, and each unit in one commit if it fits. A full swarm still takes these."""
        def flush() -> None:
            for start in range(0, len(keys), GROUP_KEYS):
                entries = [{"op": "delete", "key": key} for key in keys[start:][:GROUP_KEYS]]
                with contextlib.suppress(NotFound):  # they were all absent
                    self._commit(entries, depends_on)
            keys.clear()

        keys: list[str] = []
        for unit in units:
            if len(keys) + len(unit) > GROUP_KEYS:
                flush()
            keys += unit
        flush()

    def _damaged(self, key: str, problem: str) -> DamagedCheckpoint:
        return DamagedCheckpoint(f"thread '{self.name}' is damaged: '{key}' {problem}; restore the "
                                 "key from its history, or delete the thread")

    def _free_expired(self) -> None:
        """Expiry deletes only a thread's key. This looks at the next few folders, in a circle."""
        data = self.connection.prefix + "data/"
        markers = [*itertools.islice(itertools.chain.from_iterable(
            self.connection.keys(data + "*/not_cleared", after=after, page=_THREADS_PER_SWEEP)
            for after in (self._cache.last_swept or self._marker_key, None)), _THREADS_PER_SWEEP)]
        self._cache.last_swept = markers[-1] if markers else None
        threads = [Thread(self.connection, self._cache, name, self._run_of, None)
                   for name in {key[len(data):].split("/")[0] for key in markers}]
        for thread, version in zip(threads, self.connection.versions(*(t.key for t in threads))):
            if not version:
                with contextlib.suppress(Denied):
                    thread.clear()

    def _why_absent(self) -> Loss:
        if self.connection.versions(self.generation_key) != [0]:
            return "expired"
        if writer := self.connection.last_writer(self.key):
            return "expired" if writer == "~coordinator" else "deleted"
        return "unknown"

    def _survey(self, known: Known) -> None:
        """Another writer, a prune, a revert or a restore may have changed any of it."""
        stored = [*self.connection.read([self.key, self.generation_key])]
        version, generation = map(version_of, stored)
        run, writer = self._run_of(self.key), str(stored[0].get("value")).partition(":")[0]
        if version and run.journal.is_overtaken(version, writer):
            problem = f"thread '{self.name}' was written by another run or an update meanwhile"
            advice = "try again, and use hold() to make runs take turns"
            # write() does not retry a run that has failed.
            run.failure = (_overtaken(problem) if _has_saved_input(run)
                           else Conflict(f"{problem}; {advice}"))
            raise run.failure
        if self.ttl:
            self._free_expired()
        if not version or not generation:
            entries = [self._touch(version),
                       {"op": "put", "key": self.generation_key, "value": secrets.token_hex(16)}]
            if not version:
                run.journal.mark_lost(self._why_absent)
                self.clear()
                entries.append({"op": "put", "key": self._marker_key, "value": "", "if_version": 0})
            version = generation = self._commit(entries, {})["revision"]
            writer = run.journal.writer
        known.chunks = {bytes.fromhex(key.rpartition("/")[2]) for key in self.own_keys("chunk/*")}
        known.version, known.generation, known.last_checkpoint = version, generation, None
        known.writer = writer

    def _send(self, draft: Draft, known: Known) -> None:
        chunks = dict(draft.chunks)
        text = json.dumps(draft.record, separators=(",", ":"))
        if is_large := len(text) > _RECORD_BYTES_MAX:
            text = json.dumps({"packed": split(("json", text.encode()), chunks)})
        entries: list[dict[str, Any]] = []
        size = 0
        for hashed, chunk in chunks.items():
            if hashed in known.chunks:
                continue
            if size >= GROUP_BYTES or len(entries) >= GROUP_KEYS:
                self._advance(known, entries)
                entries, size, self.has_loose_chunks = [], 0, True
            entries.append({"op": "put", "key": self.chunk_key(hashed), "value": bytes(chunk)})
            size += len(chunk) + len(entries[-1]["key"])
        entries.append({"op": "put", "key": draft.key, "value": _with_checksum(draft.key, text),
                        "if_version": draft.if_version})
        self._advance(known, entries)
        known.chunks.update(chunks)
        if "channels" in draft.record:
            known.last_checkpoint = None if is_large else (draft.key, draft.record)

    def _advance(self, known: Known, entries: list[dict[str, Any]]) -> None:
        known.version = self.connection.detaching(lambda detach: self._commit(
            [self._touch(known.version), *({**one, "detach": detach} for one in entries)],
            {self.generation_key: known.generation}))["revision"]
        known.writer = self._run_of(self.key).journal.writer

    def _touch(self, version: int) -> dict[str, Any]:
        """Each commit changes the thread's key, so a claim on that key fences them all."""
        value = f"{self._run_of(self.key).journal.writer}:{secrets.token_hex(16)}"
        return {"op": "put", "key": self.key, "value": value, "if_version": version,
                "ttl": self.ttl}

    def _commit(self, entries: list[dict[str, Any]], depends_on: dict[str, int]) -> Reply:
        run = self._run_of(self.key)
        try:
            return self.connection._call("group", {
                "entries": entries, "depends_on": depends_on or None, "token": run.token})
        except Denied as error:
            if error.reason == "claimed" and _has_saved_input(run):
                raise _overtaken(f"another run now holds thread '{self.name}'") from None
            cause = {"claimed": "another run holds it; use hold() to wait for it",
                     "stale_token": "this run no longer holds it"}.get(error.reason or "")
            if cause is None:
                raise
            raise Denied(f"cannot write thread '{self.name}': {cause}", error.reply) from None


def _has_saved_input(run: Run) -> bool:
    """True if repeating the run would add its input to the thread twice."""
    return run.journal.has_saved and not run.is_update and run.journal.writer != "fork"


def _overtaken(problem: str) -> Denied:
    return Denied(f"{problem}; this run's earlier steps are saved, so do not repeat its input",
                  {"reason": "overtaken"})


def _with_checksum(key: str, text: str) -> str:
    """It covers the end of the key, so a record cannot stand in for another."""
    return f"{_FORMAT}:{_keys.digest(key.rpartition('/')[2], text)}:{text}"


def references(record: Record) -> list[Reference]:
    """All references of a checkpoint's record, or of a task's pending writes."""
    if "writes" in record:
        return [write["value"] for write in record["writes"]]
    values = [channel["value"] for channel in record["channels"].values()]
    return [record["checkpoint"], record["metadata"], *filter(None, values)]
