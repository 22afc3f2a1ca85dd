"""Reads and writes a thread's checkpoints and pending writes, as serialized values."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import reduce
from itertools import groupby, islice
from typing import TypeVar

from ..errors import NotFound
from ..values import Reply
from . import _keys
from ._chunks import DamagedCheckpoint, Typed, join, split
from ._connection import Connection, version_of
from ._thread import Chunks, Draft, Known, Record, Thread, references

T = TypeVar("T")
Version = str | int | float

_PAGE_MIN, _PAGE_MAX = 4, 1024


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
class History:
    """What rebuilds delta channels: the last full value of each, if any, and the writes since."""

    seeds: dict[str, Typed]
    writes: list[Write]  # oldest first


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
        return self._if_current(self._read)

    def history(self, channels: Iterable[str]) -> History | None:
        """None if the checkpoint has been deleted or replaced meanwhile."""
        return self._if_current(lambda: self._read_history(set(channels)))

    def _if_current(self, read: Callable[[], T]) -> T | None:
        result = _unless_deleted(self.thread, self.key, self.version, read)
        # A record is deleted before its pending writes and its ancestors, so they were complete if
        # it still exists.
        return result if result and _is_current(self.thread, self.key, self.version) else None

    def _read_history(self, unseeded: set[str]) -> History:
        thread, seeds = self.thread, {}
        namespace = self.record["namespace"]
        *skipped, next_id = _span_of(thread, self.record, unseeded)[1:] or [self.record["parent"]]
        # The channels for each folder of pending writes, newest first.
        wanted = {thread.writes_folder(namespace, id): unseeded for id in skipped}
        for record in _lineage(thread, namespace, next_id):
            wanted[thread.writes_folder(namespace, record["id"])] = unseeded
            for name in unseeded:
                if value := record["channels"].get(name, {}).get("value"):
                    seeds[name] = value
            if not (unseeded := unseeded - seeds.keys()):
                break
        tasks = _tasks_in(thread, wanted)
        writes = [(task, one) for folder in reversed(wanted)
                  for task, one in _in_order_of_run(tasks[folder])
                  if one["channel"] in wanted[folder]]
        values = iter(join([*seeds.values(), *(one["value"] for _, one in writes)],
                           thread.fetch_chunks))
        return History({name: next(values) for name in seeds}, _with_values(writes, values))

    def _read(self) -> Loaded:
        thread, record = self.thread, self.record
        folder = thread.writes_folder(record["namespace"], record["id"])
        tasks = [thread.parse(stored) for stored in thread.connection.scan(folder + "*")]
        writes = _in_order_of_run(tasks)
        values = iter(join([*references(record), *(one["value"] for _, one in writes)],
                           thread.fetch_chunks))
        checkpoint, metadata = next(values), next(values)
        channels = {name: next(values) for name, one in record["channels"].items() if one["value"]}
        return Loaded(checkpoint, metadata, channels, _with_values(writes, values))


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
                   checkpoint: Typed, metadata: Typed, *, is_new: bool = False,
                   check: Callable[[], None] | None = None) -> None:
    """`head` has the ids. A channel that has not `changed` shares its value with the parent.

    A checkpoint that `is_new` must have the ancestors that it needs. A copy may be of a pruned one.
    `check` runs before each attempt, once a loss of the thread has been noticed.
    """
    unchanged = versions.keys() - set(changed)

    def prepare(known: Known) -> Draft:
        if check:
            check()
        chunks: Chunks = {}
        parent = _parent(thread, head, known) if unchanged or head["deltas"] else {}
        inherited = parent.get("channels", {})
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
        if empty := sorted(n for n in head["deltas"] if not channels.get(n, {}).get("value")):
            if is_new and head["parent"] and not parent:
                raise NotFound(f"thread '{thread.name}' has expired or lost checkpoint "
                               f"'{head['parent']}', which the delta channel '{empty[0]}' needs; "
                               "start a new run, and use hold() to keep the thread during a run")
            span = parent.get("span")
            if not span or span["empty"] != empty:
                span = {"empty": empty, "count": 0, "digest": ""}
            record["span"] = {**span, "count": span["count"] + 1,
                              "digest": _keys.digest(span["digest"], head["id"])}
        return Draft(thread.checkpoint_key(head["namespace"], head["id"]), record, chunks)

    thread.write(prepare)


def put_writes(thread: Thread, namespace: str, id: str, task: str, writes: list[Write],
               replace: bool = True) -> None:
    """An ordinary write keeps its first value. So does any other, unless it may `replace` it."""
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
            if (replace and write.index < 0) or write.index not in by_index:
                by_index[write.index] = {"index": write.index, "path": write.path,
                                         "channel": write.channel,
                                         "value": split(write.value, chunks)}
        record = {"namespace": namespace, "id": id, "task": task, "writes": [*by_index.values()]}
        return Draft(key, record, chunks, if_version=version)

    thread.write(prepare)


def _in_order_of_run(tasks: list[Record]) -> list[tuple[str, Record]]:
    """The pending writes of one checkpoint, each with its task."""
    return sorted(((task["task"], one) for task in tasks for one in task["writes"]),
                  key=lambda write: (write[1]["path"], write[0], write[1]["index"]))


def _with_values(writes: list[tuple[str, Record]], values: Iterator[Typed]) -> list[Write]:
    return [Write(task, one["path"], one["index"], one["channel"], next(values))
            for task, one in writes]


def _lineage(thread: Thread, namespace: str, id: str | None) -> Iterator[Record]:
    """A checkpoint and its ancestors. They are mostly neighbours, so requests read ahead."""
    folder, size = thread.checkpoints_folder(namespace), _PAGE_MIN
    page: dict[str, Reply] = {}
    seen = set()
    while id and id not in seen:
        seen.add(id)
        if (key := folder + _keys.ordered(id)) not in page:
            listed = thread.connection.scan(folder + "*", reverse=True, after=key + "!", page=size)
            page = {stored["key"]: stored for stored in islice(listed, size)}
            size = min(4 * size, _PAGE_MAX)
        if key not in page:
            return
        yield (record := thread.parse(page[key]))
        id = record["parent"]


def _span_of(thread: Thread, record: Record, channels: set[str]) -> list[str]:
    """The ids of the checkpoint and of its ancestors without those channels, from the keys alone.

    Empty if a fork or a deletion lies in between, so that the records have to be read.
    """
    span = record.get("span")
    if not span or span["count"] < _PAGE_MIN or not channels.issubset(span["empty"]):
        return []
    folder = thread.checkpoints_folder(record["namespace"])
    keys = thread.connection.keys(folder + "*", reverse=True, page=min(span["count"], _PAGE_MAX),
                                  after=folder + _keys.ordered(record["id"]) + "!")
    ids = [key[len(folder):] for key in islice(keys, span["count"])]
    return ids if reduce(_keys.digest, reversed(ids), "") == span["digest"] else []


def _tasks_in(thread: Thread, folders: Iterable[str]) -> dict[str, list[Record]]:
    """The folders are scattered among the thread's others, so a page grows only while it pays."""
    tasks: dict[str, list[Record]] = {folder: [] for folder in folders}
    ahead = sorted(tasks, reverse=True)
    after, size = "", 2 * len(tasks)
    while ahead:
        size = min(max(size, _PAGE_MIN), _PAGE_MAX)
        page = [*islice(thread.connection.scan(thread.folder + "writes/*", page=size,
                                               after=max(after, ahead[-1])), size)]
        useful = 0
        for stored in page:
            if (folder := _folder_of(stored["key"])) in tasks:
                tasks[folder].append(thread.parse(stored))
                useful += 1
        if len(page) < size:
            break
        after, size = page[-1]["key"], 4 * useful
        while ahead and ahead[-1] < _folder_of(after):
            ahead.pop()
    return tasks


def _folder_of(key: str) -> str:
    return key[:key.rindex("/") + 1]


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


def _parent(thread: Thread, head: Record, known: Known) -> Record:
    if head["parent"] is None:
        return {}
    key = thread.checkpoint_key(head["namespace"], head["parent"])
    if (last := known.last_checkpoint) and last[0] == key:
        return last[1]
    parent = find(thread, key)
    return parent.record if parent else {}


def _never_put(thread: Thread, namespace: str, versions: dict[str, Version]) -> set[str]:
    names = set(versions)
    for stored in thread.connection.scan(thread.checkpoints_folder(namespace) + "*"):
        channels = thread.parse(stored)["channels"]
        names -= {name for name in names
                  if channels.get(name, {}).get("version") == versions[name]}
        if not names:
            break
    return names
