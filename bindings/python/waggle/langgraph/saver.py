"""LangGraph's checkpointer interface."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from itertools import groupby, islice
from typing import Any, TypeVar, Unpack

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (WRITES_IDX_MAP, BaseCheckpointSaver, ChannelVersions,
                                       Checkpoint, CheckpointMetadata, CheckpointTuple,
                                       get_checkpoint_id, get_checkpoint_metadata)
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.types import ERROR, INTERRUPT

from ..errors import Conflict, Denied, Rejected, WaggleError
from ..values import Duration, seconds
from . import _checkpoints, _keys, _pruning
from ._checkpoints import Found, Loaded, Write
from ._chunks import DamagedCheckpoint, Typed
from ._connection import Closing, Connection, ConnectionOptions, Coordinator
from ._holds import HeldThread, Holds, Run
from ._journal import Entry, Values
from ._thread import KnownThreads, Record, Thread

_DEFAULT_TTL = 30

T = TypeVar("T")


@dataclass(frozen=True)
class ThreadInfo:
    """A thread's id, and the time of its last write."""

    thread_id: str
    updated_at: datetime


class WaggleSaver(BaseCheckpointSaver[Any], Closing):
    """Keeps checkpoints in a swarm. Thread-safe, and serves blocking and asyncio graphs alike."""

    def __init__(self, coordinator: Coordinator = None, *, serde: SerializerProtocol | None = None,
                 thread_ttl: Duration | None = None, **options: Unpack[ConnectionOptions]) -> None:
        """`coordinator` is an address, a SwarmCoordinator, or an agent whose settings to use.

        A thread that this saver wrote last expires after `thread_ttl` without writes.
        """
        super().__init__(serde=serde)
        self._thread_ttl = None if thread_ttl is None else seconds(thread_ttl)
        if self._thread_ttl is not None and not self._thread_ttl > 0:
            raise Rejected(f"thread_ttl must be above 0, or None; got {thread_ttl!r}")
        self._connection = Connection(coordinator, **options)
        self._holds = Holds(self._connection)
        self._cache = KnownThreads()

    def close(self) -> None:
        """Releases the threads that are held."""
        self._holds.close()
        self._connection.close()

    def hold(self, thread: str | RunnableConfig, *, wait: Duration = 0,
             ttl: Duration = _DEFAULT_TTL) -> contextlib.AbstractContextManager[HeldThread]:
        """Makes the block the only writer of a thread, given by its id or a run's config.

        Waits up to `wait` for another hold. For a run in progress, or a hold that is waiting, it
        waits up to 10 s in all if `wait` is shorter. Then it raises Conflict.

        If this process dies or is paused, the thread is free after `ttl`, and the block's later
        writes raise Denied. The block ends once its runs' saves are done, and raises if its latest
        run failed to save. It stops and saves a stream with durability="exit" that is still open.
        """
        return self._holds.hold(self._thread(thread).key, thread, ttl, wait)

    def ahold(self, thread: str | RunnableConfig, *, wait: Duration = 0,
              ttl: Duration = _DEFAULT_TTL) -> contextlib.AbstractAsyncContextManager[HeldThread]:
        """Like hold(), for `async with`."""
        return self._holds.ahold(self._thread(thread).key, thread, ttl, wait)

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        def read(found: Found) -> CheckpointTuple | None:
            if not (loaded := found.load()):
                return None
            record = found.record
            run.journal.has_loaded = True
            run.journal.add(Entry(
                record["namespace"], record["id"],
                partial(self._copy, record, loaded, target_id=record["thread"], restores=True),
                values={(name, record["channels"][name]["version"]): value
                        for name, value in loaded.channels.items()}))
            return self._tuple(found, loaded)

        config = self._with_update(config)
        thread = self._thread(config)
        with self._holds.reading(thread.key, config, can_await=False) as turn:
            if turn:
                turn.result()
            run = self._run(config)
            if run.namespace == "" or run.is_update:
                is_fork = bool(get_checkpoint_id(config))
                run.journal.begin(thread.connection, thread.key, is_fork)
                if is_fork:
                    keys = _checkpoints.newest_keys(thread, _namespace(config), None, page=1)
                    run.newest = next(iter(keys), "")
            result = self._read(config, read)
        # A subgraph may have had checkpoints if it resumes, or if its namespace names no task.
        if not result and run.namespace and (config["configurable"].get("__pregel_resuming")
                                             or ":" not in run.namespace):
            run.journal.check_never_lost(thread.name, thread.exists)
        return result

    def get_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]
                                  ) -> Mapping[str, Any]:
        """Like LangGraph's own walk along the ancestors, but with a few requests for all."""
        result: dict[str, Any] = {name: {"writes": []} for name in channels}
        if channels and (history := self._read(config, lambda found: found.history(channels))):
            load = self.serde.loads_typed
            for name, seed in history.seeds.items():
                result[name]["seed"] = load(seed)
            for one in history.writes:
                result[one.channel]["writes"].append((one.task, one.channel, load(one.value)))
        return result

    def list(self, config: RunnableConfig | None, *, filter: dict[str, Any] | None = None,
             before: RunnableConfig | None = None, limit: int | None = None
             ) -> Iterator[CheckpointTuple]:
        tuples = (self._tuple(found, loaded) for found in self._select(config, before)
                  if self._matches(found, filter) and (loaded := found.load()))
        return islice(tuples, None if limit is None else max(limit, 0))

    def list_threads(self, *, after: str | None = None, limit: int | None = None
                     ) -> Iterator[ThreadInfo]:
        """Lists threads in a fixed order. To continue a listing, pass its last id as `after`."""
        return islice(self._threads(after), None if limit is None else max(limit, 0))

    def put(self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata,
            new_versions: ChannelVersions) -> RunnableConfig:
        def serialize(channel: str) -> Typed | None:
            if (key := (channel, versions[channel])) not in serialized and channel in values:
                serialized[key] = self.serde.dumps_typed(values[channel])
            return serialized.get(key)

        rest: dict[str, Any] = dict(checkpoint)
        values, versions = rest.pop("channel_values"), checkpoint["channel_versions"]
        merged: Mapping[str, Any] = get_checkpoint_metadata(config, metadata)
        parent, run_id = config["configurable"].get("checkpoint_id"), merged.get("run_id")
        head = {"thread": _thread_id(config), "namespace": _namespace(config),
                "id": checkpoint["id"], "parent": str(parent) if parent else None,
                "run": run_id and str(run_id),
                "deltas": [*(merged.get("counters_since_delta_snapshot") or ())]}
        with self._saving(config) as (thread, run):
            key_of = partial(thread.checkpoint_key, head["namespace"])
            if ((run.namespace == head["namespace"] or run.is_update)
                    and key_of(head["id"]) < max(key_of(head["parent"] or ""), run.newest)):
                raise Rejected(f"thread '{thread.name}' has a checkpoint from a later time than "
                               "this machine's clock; synchronize the clocks of its writers")
            serialized: Values = {
                key: value for key, value in run.journal.values(head["parent"]).items()
                if key[0] in values and key[0] not in new_versions}
            write = partial(
                _checkpoints.put_checkpoint, head=head, versions=versions, changed=new_versions,
                serialize=serialize, checkpoint=self.serde.dumps_typed(rest),
                metadata=self.serde.dumps_typed(merged),
                is_new=run.namespace is not None or merged.get("source") == "update")
            check = partial(run.journal.check_root_resumable, thread.name, thread.ttl)
            write(thread, check=check if head["namespace"] else None)
            run.saved = checkpoint["id"]
            run.early.discard(run.saved)
            # At a subgraph's breakpoint, its parents write nothing.
            run.journal.add_checkpoint(Entry(head["namespace"], head["id"], write,
                                             bool(head["namespace"]), serialized))
            run.journal.restore(thread)
        return _config(head, head["id"])

    def put_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str,
                   task_path: str = "") -> None:
        if not (id := get_checkpoint_id(config)):
            raise Rejected('put_writes() needs a "checkpoint_id" in config["configurable"]')
        with self._saving(config) as (thread, run):
            serialized = [Write(task_id, task_path, WRITES_IDX_MAP.get(channel, index), channel,
                                self.serde.dumps_typed(value))
                          for index, (channel, value) in enumerate(writes)]
            if serialized:
                write = partial(_checkpoints.put_writes, namespace=_namespace(config), id=str(id),
                                task=task_id, writes=serialized)
                write(thread)
                if str(id) > run.saved:
                    run.early.add(str(id))
                channels = {one.channel for one in serialized}
                run.journal.add(Entry(_namespace(config), str(id), partial(write, replace=False),
                                      INTERRUPT in channels))
                if INTERRUPT in channels:
                    run.journal.check_resumable(thread.name, str(id))
                if ERROR not in channels:  # cancelling a run does not bring its thread back
                    run.journal.restore(thread)

    def get_next_version(self, current: Any, channel: None = None) -> Any:
        """Versions are numbers, except in a thread that was copied from a saver that uses text."""
        if not isinstance(current, str):
            return (current or 0) + 1
        count, dot, rest = current.partition(".")
        if count.isdecimal() and (later := f"{int(count) + 1:0{len(count)}}{dot}{rest}") > current:
            return later
        raise Rejected(f"cannot continue the channel version {current!r}; expected a number, or "
                       "text that starts with a zero-padded one")

    def delete_thread(self, thread_id: str) -> None:
        """Raises Denied while another run holds the thread."""
        self._thread(thread_id).delete()

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        """Keeps the latest checkpoint of each namespace, or with "delete" none.

        Raises Conflict at a thread that is held, or whose run does not end within 10 s.
        """
        if strategy not in ("keep_latest", "delete"):
            raise Rejected(f"unknown strategy {strategy!r}; use 'keep_latest' or 'delete'")
        for thread in map(self._thread, _as_list(thread_ids)):
            if strategy == "delete":
                thread.delete()
            else:
                self._prune(thread, _pruning.keep_latest)

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        """Reads the record of every checkpoint in the swarm to find those of the runs."""
        runs = set(map(str, _as_list(run_ids)))
        names = sorted({found.thread.name for found in (self._select(None, None) if runs else ())
                        if found.record["run"] in runs})
        keep = partial(_pruning.keep_other_runs, runs)
        # A refusal must precede all deletions. Pruning the first thread checks it in time.
        for name in names[1:]:
            _pruning.check(self._named(name), keep)
        for name in names:
            self._prune(self._named(name), keep)

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        """Copies the oldest checkpoint first. Repeat an interrupted copy to complete it."""
        target, source = self._thread(target_thread_id), self._thread(source_thread_id)
        keys = _checkpoints.sorted_keys(self._connection, source.folder)
        copies = {target.folder + key.removeprefix(source.folder) for key in keys}
        if target.exists() and not copies.issuperset(target.own_keys("checkpoint/*")):
            raise Conflict(f"thread '{target.name}' has checkpoints of its own; delete it first")
        for key in reversed(keys):
            if (found := _checkpoints.find(source, key)) and (loaded := found.load()):
                self._copy(found.record, loaded, target, str(target_thread_id))

    def sweep(self) -> None:
        """Frees expired threads, and what interrupted writes, deletions and prunes have left.

        It disturbs no run, and skips a thread that is being written. If it cannot read a thread,
        it raises that error after it has swept the others.
        """
        folder = self._connection.prefix + "data/"
        after, failure = None, None
        while key := next(iter(self._connection.keys(folder + "*", after=after, page=1)), None):
            thread = self._named(key[len(folder):].split("/")[0])
            try:
                with contextlib.suppress(Conflict):
                    _pruning.prune(thread, _pruning.keep_all)
            except (DamagedCheckpoint, Denied) as error:
                failure = failure or error
            after = max(key, thread.folder + "~")
        if failure:
            raise failure

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        config = self._with_update(config)
        with self._holds.reading(self._thread(config).key, config, can_await=True) as turn:
            if turn:  # waiting in a thread would keep it from the saves of the other run
                await asyncio.wrap_future(turn)
            return await asyncio.to_thread(self.get_tuple, config)

    async def aget_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]
                                         ) -> Mapping[str, Any]:
        return await asyncio.to_thread(self.get_delta_channel_history, config=config,
                                       channels=channels)

    async def alist(self, config: RunnableConfig | None, *, filter: dict[str, Any] | None = None,
                    before: RunnableConfig | None = None, limit: int | None = None
                    ) -> AsyncIterator[CheckpointTuple]:
        async for one in _in_thread(self.list(config, filter=filter, before=before, limit=limit)):
            yield one

    async def alist_threads(self, *, after: str | None = None, limit: int | None = None
                            ) -> AsyncIterator[ThreadInfo]:
        async for one in _in_thread(self.list_threads(after=after, limit=limit)):
            yield one

    async def aput(self, config: RunnableConfig, checkpoint: Checkpoint,
                   metadata: CheckpointMetadata, new_versions: ChannelVersions) -> RunnableConfig:
        config = self._with_update(config)
        with self._run(config).saving(needs_loop=True):
            return await asyncio.to_thread(self.put, config, checkpoint, metadata, new_versions)

    async def aput_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]],
                          task_id: str, task_path: str = "") -> None:
        config = self._with_update(config)
        with self._run(config).saving(needs_loop=True):
            await asyncio.to_thread(self.put_writes, config, writes, task_id, task_path)

    async def adelete_thread(self, thread_id: str) -> None:
        await asyncio.to_thread(self.delete_thread, thread_id)

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await asyncio.to_thread(self.prune, thread_ids, strategy=strategy)

    async def adelete_for_runs(self, run_ids: Sequence[str]) -> None:
        await asyncio.to_thread(self.delete_for_runs, run_ids)

    async def acopy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        await asyncio.to_thread(self.copy_thread, source_thread_id, target_thread_id)

    async def asweep(self) -> None:
        await asyncio.to_thread(self.sweep)

    def _thread(self, thread: str | RunnableConfig) -> Thread:
        return self._named(_keys.name(_thread_id(thread)), thread)

    def _named(self, name: str, config: object = None) -> Thread:
        if self._cache.process != os.getpid():
            self._cache = KnownThreads()
        return Thread(self._connection, self._cache, name,
                      lambda key: self._holds.run_of(key, config), self._thread_ttl)

    def _read(self, config: RunnableConfig, read: Callable[[Found], T | None]) -> T | None:
        """Reads from the config's checkpoint, or from the latest if it names none."""
        thread, namespace, id = self._thread(config), _namespace(config), get_checkpoint_id(config)
        while True:  # until no deletion or replacement comes between the reads
            if id:
                found = _checkpoints.find(thread, thread.checkpoint_key(namespace, str(id)))
                if found is None:
                    return None
            else:
                keys = _checkpoints.newest_keys(thread, namespace, None, page=2)
                newest = [*islice(_checkpoints.in_order(self._connection, keys, self._named), 1)]
                found = newest[0] if newest else None
                # Unlike a listing, exists() fails without the permission.
                if not found and not (thread.exists() and newest):
                    return None
            if found and (result := read(found)):
                return result

    def _with_update(self, config: RunnableConfig) -> RunnableConfig:
        return self._holds.with_update(self._thread(config).key, config)

    def _run(self, config: RunnableConfig) -> Run:
        return self._holds.run_of(self._thread(config).key, config)

    @contextlib.contextmanager
    def _saving(self, config: RunnableConfig) -> Iterator[tuple[Thread, Run]]:
        """Frees what a refused write has left, because that may be what fills the swarm."""
        config = self._with_update(config)
        thread, run = self._thread(config), self._run(config)
        try:
            with run.saving():
                yield thread, run
        except WaggleError as error:
            abandoned, run.early = run.early, set()
            if (thread.has_loose_chunks or abandoned) and error.code != "unavailable":
                with contextlib.suppress(WaggleError):
                    _pruning.prune(self._named(thread.name), _pruning.keep_all, abandoned)
            raise

    def _threads(self, after: str | None) -> Iterator[ThreadInfo]:
        folder = self._connection.prefix + "thread/"
        start = None if after is None else self._thread(after).key
        for stored in self._connection.scan(folder + "*", after=start, page=256):
            if "/" in (name := stored["key"][len(folder):]):  # it belongs to another prefix
                continue
            if (id := _keys.text_of(name)) is None:
                keys = self._connection.keys(self._named(name).folder + "checkpoint/*", page=2)
                found = filter(None, _checkpoints.in_order(self._connection, keys, self._named))
                id = next((one.record["thread"] for one in found), None)
            if id is not None:
                yield ThreadInfo(id, datetime.fromisoformat(stored["committed_at"]))

    def _select(self, config: RunnableConfig | None, before: RunnableConfig | None
                ) -> Iterator[Found]:
        given = (config or {}).get("configurable", {})
        id, namespace = given.get("checkpoint_id"), given.get("checkpoint_ns")
        bound = str(get_checkpoint_id(before) or "") if before else ""
        if config is None or given.get("thread_id") is None:
            keys: Any = _checkpoints.sorted_keys(self._connection,
                                                 self._connection.prefix + "data/*/")
        elif not (thread := self._thread(config)).exists():
            return
        elif namespace is None:
            keys = _checkpoints.sorted_keys(self._connection, thread.folder)
        elif id:
            keys = [thread.checkpoint_key(namespace, str(id))]
        else:
            keys = _checkpoints.newest_keys(thread, namespace, bound or None, page=256)
        for found in _checkpoints.in_order(self._connection, keys, self._named):
            if (found and (not id or found.record["id"] == str(id))
                    and namespace in (None, found.record["namespace"])
                    and (not bound or found.record["id"] < bound)):
                yield found

    def _matches(self, found: Found, wanted: Mapping[str, Any] | None) -> bool:
        if not wanted:
            return True
        if (serialized := found.metadata()) is None:
            return False
        metadata = self.serde.loads_typed(serialized)
        return all(metadata.get(name) == value for name, value in wanted.items())

    def _tuple(self, found: Found, loaded: Loaded) -> CheckpointTuple:
        load, record = self.serde.loads_typed, found.record
        checkpoint = load(loaded.checkpoint)
        checkpoint["channel_values"] = {name: load(one) for name, one in loaded.channels.items()}
        return CheckpointTuple(
            _config(record, record["id"]), checkpoint, load(loaded.metadata),
            _config(record, record["parent"]) if record["parent"] else None,
            [(write.task, write.channel, load(write.value)) for write in loaded.writes])

    def _prune(self, thread: Thread, keep: _pruning.Selector) -> None:
        """The claim protects a run that has started from an old checkpoint."""
        with (contextlib.nullcontext() if self._holds.run_of(thread.key).token
              else self._holds.hold(thread.key, thread.name, _DEFAULT_TTL, 0)):
            _pruning.prune(thread, keep)

    @staticmethod
    def _copy(record: Record, loaded: Loaded, target: Thread, target_id: str,
              restores: bool = False) -> None:
        for task, writes in groupby(loaded.writes, key=lambda write: write.task):
            _checkpoints.put_writes(target, record["namespace"], record["id"], task, [*writes],
                                    replace=not restores)
        versions = {name: channel["version"] for name, channel in record["channels"].items()}
        _checkpoints.put_checkpoint(target, {**record, "thread": target_id}, versions, versions,
                                    loaded.channels.get, loaded.checkpoint, loaded.metadata,
                                    is_new=restores)


async def _in_thread(items: Iterator[T]) -> AsyncIterator[T]:
    while one := await asyncio.to_thread(lambda: next(items, None)):
        yield one


def _thread_id(thread: object) -> str:
    id = thread.get("configurable", {}).get("thread_id") if isinstance(thread, Mapping) else thread
    if id is None:
        raise Rejected('the config needs a thread: {"configurable": {"thread_id": ...}}')
    if isinstance(id, (list, tuple, set)):
        raise Rejected(f"expected one thread id, not a {type(id).__name__}")
    return str(id)


def _namespace(config: RunnableConfig) -> str:
    return str(config["configurable"].get("checkpoint_ns") or "")


def _config(record: Mapping[str, Any], id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": record["thread"], "checkpoint_ns": record["namespace"],
                             "checkpoint_id": id}}


def _as_list(ids: Sequence[str]) -> Sequence[str]:
    return [ids] if isinstance(ids, str) else ids
