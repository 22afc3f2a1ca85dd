"""Deletes some of a thread's checkpoints, and then everything that only they used."""

import contextlib
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable

from ..errors import Conflict, Rejected
from ._chunks import DamagedCheckpoint, used_chunks
from ._thread import Record, Thread, references

_ATTEMPTS = 5

# Returns the checkpoints of one namespace that stay, by id.
Selector = Callable[[dict[str, Record]], Iterable[str]]


def keep_all(records: dict[str, Record]) -> Iterable[str]:
    return records


def keep_latest(records: dict[str, Record]) -> Iterable[str]:
    """A delta channel is rebuilt from the writes of the ancestors since its last full value."""
    incomplete = {name for record in records.values() for name in record["deltas"]}
    kept: set[str] = set()
    id = max(records)
    while id in records and id not in kept:
        kept.add(id)
        incomplete &= {name for name, one in records[id]["channels"].items() if not one["value"]}
        if not incomplete:
            break
        id = records[id]["parent"]
    return kept


def keep_other_runs(runs: Collection[str], records: dict[str, Record]) -> Iterable[str]:
    """Raises Rejected if that would cut the history of a delta channel."""
    deltas = {name for record in records.values() for name in record["deltas"]}
    kept = {id for id, record in records.items() if record["run"] not in runs}
    for id in kept:
        parent, channels = records[id]["parent"], records[id]["channels"]
        if parent in records and parent not in kept and any(
                not channels[name]["value"] for name in deltas & channels.keys()):
            raise Rejected(f"checkpoint '{id}' rebuilds a delta channel from the run "
                           f"'{records[parent]['run']}'; delete the later runs too, or use prune()")
    return kept


def check(thread: Thread, keep: Selector) -> None:
    """Raises what `keep` would raise in prune(), and deletes nothing."""
    with contextlib.suppress(DamagedCheckpoint):  # prune() retries or reports that
        for records in _namespaces(thread).values():
            keep(records)


def prune(thread: Thread, keep: Selector, abandoned: Collection[str] = ()) -> None:
    """Starts over if the thread is written meanwhile, and raises Conflict if that goes on.

    `abandoned` has the ids of checkpoints that will not arrive if they have not yet.
    """
    for attempts_left in reversed(range(_ATTEMPTS)):
        try:
            [version] = thread.connection.versions(thread.key)
            if not version:
                return thread.clear()
            if unused := _unused_keys(thread, keep, abandoned):
                # Without the generation key, no writer counts on a chunk that it has seen.
                thread.delete_keys([[thread.generation_key], *unused], {thread.key: version})
            return
        except (Conflict, DamagedCheckpoint):  # a concurrent prune looks like damage
            if not attempts_left:
                raise


def _namespaces(thread: Thread) -> defaultdict[str, dict[str, Record]]:
    """The records of the checkpoints, by namespace and id."""
    namespaces: defaultdict[str, dict[str, Record]] = defaultdict(dict)
    for stored in thread.connection.scan(thread.folder + "checkpoint/*"):
        own: set[bytes] = set()
        record = thread.parse(stored, own)
        namespaces[record["namespace"]][record["id"]] = {**record, "own_chunks": own}
    return namespaces


def _unused_keys(thread: Thread, keep: Selector, abandoned: Collection[str]) -> list[list[str]]:
    """Each checkpoint with its pending writes, newest first, so that all that remain are whole."""
    used: set[bytes] = set()

    def use(record: Record, own_chunks: set[bytes]) -> None:
        used.update(own_chunks)
        for reference in references(record):
            used.update(used_chunks(reference, thread.fetch_chunks))

    namespaces = _namespaces(thread)
    unused: dict[tuple[str, str], list[str]] = {}
    for namespace, records in namespaces.items():
        kept = set(keep(records))
        for id in sorted(records, reverse=True):
            if id in kept:
                use(records[id], records[id]["own_chunks"])
            else:
                unused[namespace, id] = [thread.checkpoint_key(namespace, id)]
    newest = {namespace: max(records) for namespace, records in namespaces.items()}
    for stored in thread.connection.scan(thread.folder + "writes/*"):
        own: set[bytes] = set()
        record = thread.parse(stored, own)
        namespace, id = record["namespace"], record["id"]
        # Writes can arrive before their checkpoint.
        is_early = id > newest.get(namespace, "") and id not in abandoned
        if is_early or (id in namespaces[namespace] and (namespace, id) not in unused):
            use(record, own)
        else:
            unused.setdefault((namespace, id), []).append(stored["key"])
    needed = set(map(thread.chunk_key, used))
    chunks = thread.own_keys("chunk/*")
    return [*unused.values(), *([key] for key in chunks if key not in needed)]
