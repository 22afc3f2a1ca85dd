"""Reads and writes a thread's checkpoints and pending writes, as serialized values."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import groupby
from typing import Any, TypeVar

from . import _keys
from ._chunks import DamagedCheckpoint, Typed, join, split
from ._connection import Connection, version_of
from ._thread import Chunks, Draft, Known, Record, Thread, references

T = TypeVar("T")
Version = str | int | float


@dataclass
class Write:
    task: str
    path: str
    index: int  # below 0 for the writes that replace an earlier one, such as an error
    channel: str
    value: Typed


@dataclass
class Loaded:
    checkpoint: Typed
    metadata: Typed
    channels: dict[str, Typed]
    writes: list[Write]


@dataclass
class Found:
    thread: Thread
    key: str
    version: int
    record: Record

    def metadata(self) -> Typed | None:
        """None if the checkpoint has been deleted meanwhile."""
        return _unless_deleted(self.thread, self.key, self.version,
                               lambda: join([self.record["metadata"]], self.thread.fetch_chunks)[0])

    def load(self) -> Loaded | None:
        """None if the checkpoint has been deleted or replaced meanwhile."""
        loaded = _unless_deleted(self.thread, self.key, self.version, self._read)
        # A record is deleted before its pending writes, so they were complete if it still exists.
        return loaded if loaded and _is_current(self.thread, self.key, self.version) else None

    def _read(self) -> Loaded:
        thread, record = self.thread, self.record
        folder = thread.writes_folder(record["namespace"], record["id"])
        tasks = [thread.parse(stored) for stored in thread.connection.scan(folder + "*")]
        wanted = [one for part in (record, *tasks) for one in references(part)]
        values = iter(join(wanted, thread.fetch_chunks))
        checkpoint, metadata = next(values), next(values)
        channels = {name: next(values) for name, one in record["channels"].items() if one["value"]}
        writes = [Write(task["task"], one["path"], one["index"], one["channel"], next(values))
                  for task in tasks for one in task["writes"]]
        writes.sort(key=lambda write: (write.path, write.task, write.index))
        return Loaded(checkpoint, metadata, channels, writes)


def find(thread: Thread, key: str) -> Found | None:
    existence, stored = thread.connection.read([thread.key, key])
    if not existence["exists"] or not (version := version_of(stored)):
        return None
    return _unless_deleted(thread, key, version,
                           lambda: Found(thread, key, version, thread.parse(stored)))


def newest_keys(thread: Thread, namespace: str, before: str | None, page: int) -> Iterable[str]:
    """The keys of one namespace's checkpoints, for in_order()."""
    after = None
    if before is not None:
        rank, shortened, _ = _keys.ordered(before).partition(_keys.SHORTENED)
        after = thread.checkpoints_folder(namespace) + rank + (shortened and shortened + "~")
    return thread.connection.keys(thread.checkpoints_folder(namespace) + "*", reverse=True,
                                  after=after, page=page)


def sorted_keys(connection: Connection, folders: str) -> list[str]:
    """The keys of all checkpoints of the threads whose folders match, for in_order()."""
    return sorted(connection.keys(folders + "checkpoint/*"), reverse=True,
                  key=lambda key: _rank(connection, key))


def in_order(connection: Connection, keys: Iterable[str], thread_named: Callable[[str], Thread]
             ) -> Iterator[Found | None]:
    """Newest first. None stands for a checkpoint that was deleted after it had been listed."""
    def look_up(key: str) -> Found | None:
        return find(thread_named(key[len(connection.prefix):].split("/")[1]), key)

    for _, tied in groupby(keys, key=lambda key: _rank(connection, key)):
        yield from sorted(map(look_up, tied), reverse=True,
                          key=lambda found: found.record["id"] if found else "")


def put_checkpoint(thread: Thread, head: Record, versions: Mapping[str, Version],
                   changed: Iterable[str], serialize: Callable[[str], Typed | None],
                   checkpoint: Typed, metadata: Typed) -> None:
    """`head` has the ids. A channel that has not `changed` shares its value with the parent."""
    unchanged = versions.keys() - set(changed)

    def prepare(known: Known) -> Draft:
        chunks: Chunks = {}
        inherited = _parent_channels(thread, head, known) if unchanged else {}
        # Like LangGraph's own savers, a first checkpoint has only the values that were ever put.
        never_put = (_never_put(thread, head["namespace"], {n: versions[n] for n in unchanged})
                     if unchanged and head["parent"] is None else set())
        channels = {}
        for name, version in versions.items():
            if name in unchanged and inherited.get(name, {}).get("version") == version:
                channels[name] = inherited[name]
            elif name not in never_put:
                value = serialize(name)
                channels[name] = {"version": version, "value": value and split(value, chunks)}
        record = {**head, "checkpoint": split(checkpoint, chunks),
                  "metadata": split(metadata, chunks), "channels": channels}
        return Draft(thread.checkpoint_key(head["namespace"], head["id"]), record, chunks)

    thread.write(prepare)


def put_writes(thread: Thread, namespace: str, id: str, task: str, writes: list[Write]) -> None:
    """An ordinary write keeps its first value."""
    key = thread.writes_folder(namespace, id) + _keys.digest(task)
    is_first_attempt = True

    def prepare(_: Known) -> Draft:
        nonlocal is_first_attempt
        # Most tasks write once, so the first attempt saves the read.
        stored = None if is_first_attempt else next(thread.connection.read([key]))
        is_first_attempt = False
        version, by_index = 0, {}
        if stored and stored["exists"]:
            version = stored["version"]
            by_index = {one["index"]: one for one in thread.parse(stored)["writes"]}
        chunks: Chunks = {}
        for write in writes:
            if write.index < 0 or write.index not in by_index:
                by_index[write.index] = {"index": write.index, "path": write.path,
                                         "channel": write.channel,
                                         "value": split(write.value, chunks)}
        record = {"namespace": namespace, "id": id, "task": task, "writes": [*by_index.values()]}
        return Draft(key, record, chunks, if_version=version)

    thread.write(prepare)


def _unless_deleted(thread: Thread, key: str, version: int, read: Callable[[], T]) -> T | None:
    """A missing chunk is damage only while the checkpoint that needs it exists."""
    try:
        return read()
    except DamagedCheckpoint:
        if _is_current(thread, key, version):
            raise
        return None


def _is_current(thread: Thread, key: str, version: int) -> bool:
    exists, current = thread.connection.versions(thread.key, key)
    return bool(exists) and current == version


def _rank(connection: Connection, key: str) -> str:
    rank, shortened, _ = key[len(connection.prefix):].split("/", 4)[-1].partition(_keys.SHORTENED)
    return rank + shortened


def _parent_channels(thread: Thread, head: Record, known: Known) -> Mapping[str, Any]:
    if head["parent"] is None:
        return {}
    key = thread.checkpoint_key(head["namespace"], head["parent"])
    if (last := known.last_checkpoint) and last[0] == key:
        return dict(last[1]["channels"])
    parent = find(thread, key)
    return dict(parent.record["channels"]) if parent else {}


def _never_put(thread: Thread, namespace: str, versions: dict[str, Version]) -> set[str]:
    names = set(versions)
    for stored in thread.connection.scan(thread.checkpoints_folder(namespace) + "*"):
        channels = thread.parse(stored)["channels"]
        names -= {name for name in names
                  if channels.get(name, {}).get("version") == versions[name]}
        if not names:
            break
    return names
