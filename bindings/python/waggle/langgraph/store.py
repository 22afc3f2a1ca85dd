"""LangGraph's store interface. Each item is one key."""

import asyncio
import contextlib
import heapq
import json
import logging
import math
import operator
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from itertools import groupby, islice
from typing import Any, Unpack

from langgraph.store.base import (BaseStore, GetOp, IndexConfig, Item, ListNamespacesOp, Op, PutOp,
                                  Result, SearchItem, SearchOp, TTLConfig, ensure_embeddings,
                                  get_text_at_path)

from ..errors import Conflict, Denied, NotFound, Rejected, Timeout, Unavailable, WaggleError
from ..values import Reply, to_json
from . import _keys
from ._connection import (GROUP_BYTES, GROUP_KEYS, Closing, Connection, ConnectionOptions,
                          Coordinator, despite_conflicts, stored_value, version_of)

log = logging.getLogger("waggle")

_LABELS_IN_KEY = 6  # deeper ones are only part of the namespace's digest
_ITEMS = f"*={32 * '?'}/*"  # matches the keys of items below a folder
_ATTACHED_LENGTH_MAX = 1024  # a longer item is detached
_ITEM_BYTES_MAX = 1_048_000  # also sealed, it stays within 1 MiB; above that, a read gives a stub
_REFRESH_PAUSE_SECONDS = 30
_NOT_RENEWED = "the time to live of '%s' was not renewed: %s"
_ORDERINGS = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le}

_Vectors = dict[str, list[float]]  # by text


class _Put:
    """An item to write, encoded except for its timestamps."""

    def __init__(self, key: str, op: PutOp, vectors: list[list[float]]) -> None:
        self.key, self._minutes = key, op.ttl
        self._text = _to_text({"namespace": op.namespace, "key": str(op.key), "value": op.value,
                               "ttl": op.ttl, "vectors": [[*map(float, one)] for one in vectors]})
        self.size = len(key) + len(self._text.encode())

    def arguments(self, stored: Reply, now: str) -> dict[str, Any]:
        created = now
        if stored["exists"]:
            with contextlib.suppress(WaggleError):  # this put repairs it
                created = _parse(stored)["created_at"]
        text = f'{self._text[:-1]},"created_at":{json.dumps(created)},"updated_at":"{now}"}}'
        if (size := len(text.encode())) > _ITEM_BYTES_MAX:
            raise Rejected(f"item '{self.key}' has {size} bytes; the limit is {_ITEM_BYTES_MAX}")
        return _put_arguments(stored, text, self._minutes)


class WaggleStore(BaseStore, Closing):
    """Keeps long-term memories in a swarm. Thread-safe, for blocking and asyncio graphs alike."""

    supports_ttl = True

    def __init__(self, coordinator: Coordinator = None, *, index: IndexConfig | None = None,
                 ttl: TTLConfig | None = None, **options: Unpack[ConnectionOptions]) -> None:
        """`coordinator` is an address, a SwarmCoordinator, or an agent whose settings to use."""
        self._connection = Connection(coordinator, **options)
        self._refreshes_resume = 0.0
        self.ttl_config = ttl
        self.index_config = index
        self.embeddings = ensure_embeddings(index.get("embed")) if index else None

    def close(self) -> None:
        self._connection.close()

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        """As in LangGraph's own stores, the reads of a batch do not see its writes."""
        ops = list(ops)
        queries, texts = self._to_embed(ops)
        if self.embeddings is None:
            return self._run(ops, {}, {})
        return self._run(ops, {query: self.embeddings.embed_query(query) for query in queries},
                         _by_text(texts, self.embeddings.embed_documents(texts) if texts else []))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        ops = list(ops)
        queries, texts = self._to_embed(ops)
        if self.embeddings is None:
            return await asyncio.to_thread(self._run, ops, {}, {})
        asked = await asyncio.gather(*map(self.embeddings.aembed_query, queries))
        written = await self.embeddings.aembed_documents(texts) if texts else []
        return await asyncio.to_thread(self._run, ops, _by_text(queries, asked),
                                       _by_text(texts, written))

    def _to_embed(self, ops: Sequence[Op]) -> tuple[list[str], list[str]]:
        queries = [op.query for op in ops if isinstance(op, SearchOp) and op.query]
        texts = [text for op in ops if isinstance(op, PutOp) for text in self._indexed_texts(op)]
        return [*dict.fromkeys(queries)], [*dict.fromkeys(texts)]

    def _indexed_texts(self, op: PutOp) -> list[str]:
        if not self.index_config or op.value is None or op.index is False:
            return []
        paths = (self.index_config.get("fields") or ["$"]) if op.index is None else op.index
        return [text for path in paths for text in get_text_at_path(op.value, path)]

    def _run(self, ops: Sequence[Op], queries: _Vectors, documents: _Vectors) -> list[Result]:
        results: list[Result] = []
        puts = {}
        for op in ops:
            if isinstance(op, GetOp):
                results.append(self._get(op))
            elif isinstance(op, SearchOp):
                results.append(self._search(op, queries.get(op.query or "")))
            elif isinstance(op, ListNamespacesOp):
                results.append(self._list_namespaces(op))
            elif isinstance(op, PutOp):
                puts[self._key(op.namespace, op.key)] = op
                results.append(None)
            else:
                raise Rejected(f"unknown operation {type(op).__name__}")
        # In order, so that a batch that moves an item does not delete it after a refused put.
        for is_deletion, keys in groupby(puts, key=lambda key: puts[key].value is None):
            if is_deletion:
                self._delete_all(keys)
            else:
                self._put_all({key: puts[key] for key in keys}, documents)
        return results

    def _delete_all(self, keys: Iterator[str]) -> None:
        """Deletions have groups of their own, which a full swarm still takes."""
        while entries := [{"op": "delete", "key": key} for key in islice(keys, GROUP_KEYS)]:
            with contextlib.suppress(NotFound):  # they were all absent
                despite_conflicts(lambda: self._connection.group(entries))

    def _put_all(self, ops: dict[str, PutOp], documents: _Vectors) -> None:
        group: list[_Put] = []
        size = 0
        for key, op in ops.items():
            put = _Put(key, op, [documents[text] for text in self._indexed_texts(op)])
            if group and (size + put.size > GROUP_BYTES or len(group) == GROUP_KEYS):
                self._put(group)
                group, size = [], 0
            group.append(put)
            size += put.size
        self._put(group)

    def _get(self, op: GetOp) -> Item | None:
        stored = next(self._connection.read([self._key(op.namespace, op.key)]))
        if not stored["exists"]:
            return None
        item = _parse(stored)
        if op.refresh_ttl:
            self._refresh(stored, item)
        return Item(**_fields(item))

    def _put(self, puts: list[_Put]) -> None:
        """In one commit, or after a conflict in halves, so that one busy item delays no others."""
        while True:
            records = self._connection.read([put.key for put in puts])
            now = datetime.now(UTC).isoformat()
            entries = [put.arguments(stored, now) for put, stored in zip(puts, records)]
            with contextlib.suppress(Conflict):
                return self._commit(entries)
            if half := len(puts) // 2:
                self._put(puts[:half])
                puts = puts[half:]

    def _commit(self, entries: list[dict[str, Any]]) -> None:
        def write(detach: bool) -> Reply:
            puts = [{**one, "detach": detach} if len(one["value"]) > _ATTACHED_LENGTH_MAX
                    else one for one in entries]
            if len(puts) == 1:  # it may be larger than a group
                return self._connection.put(**puts[0])
            return self._connection.group([{"op": "put", **one} for one in puts])

        self._connection.detaching(write)

    def _refresh(self, stored: Reply, item: dict[str, Any]) -> None:
        """A read succeeds even if the item has changed since, or cannot be written."""
        if item["ttl"] is None:
            return
        if time.monotonic() < self._refreshes_resume:
            return log.warning(_NOT_RENEWED, stored["key"], "another renewal has just failed")
        try:
            with contextlib.suppress(Conflict):
                self._commit([_put_arguments(stored, stored["value"], item["ttl"])])
        except Denied as error:
            log.warning(_NOT_RENEWED, stored["key"], f"{error}; pass refresh_ttl=False")
        except (Timeout, Unavailable) as error:  # each further one would take the whole timeout too
            log.warning(_NOT_RENEWED, stored["key"], error)
            self._refreshes_resume = time.monotonic() + _REFRESH_PAUSE_SECONDS

    def _search(self, op: SearchOp, query: list[float] | None) -> list[SearchItem]:
        def candidates() -> Iterator[tuple[float | None, Reply, dict[str, Any]]]:
            for stored in self._connection.scan(self._folder(op.namespace_prefix) + _ITEMS):
                item = _parse(stored)
                if (item["namespace"][:len(op.namespace_prefix)] == list(op.namespace_prefix)
                        and _matches_filter(item["value"], op.filter or {})):
                    scores = (_cosine_similarity(query, one) for one in item["vectors"] if query)
                    yield max(scores, default=None), stored, item

        best = heapq.nsmallest(op.offset + op.limit, candidates(), key=lambda one: (
            one[0] is None, -(one[0] or 0), one[2]["namespace"], one[2]["created_at"]))[op.offset:]
        if op.refresh_ttl:
            for _, stored, item in best:
                self._refresh(stored, item)
        return [SearchItem(**_fields(item), score=score) for score, _, item in best]

    def _list_namespaces(self, op: ListNamespacesOp) -> list[tuple[str, ...]]:
        conditions = op.match_conditions or ()
        prefix = next((one.path for one in conditions
                       if one.match_type == "prefix" and "*" not in one.path), ())
        namespaces = set()
        for _, keys in groupby(self._connection.keys(self._folder(prefix) + _ITEMS),
                               key=lambda key: key.rpartition("/")[0]):
            # Keys abbreviate a namespace, so one of its items has to be read.
            items = (stored for key in keys for stored in self._connection.read([key])
                     if stored["exists"])
            for stored in islice(items, 1):
                namespace = tuple(_parse(stored)["namespace"])
                if all(_matches_path(namespace, one.match_type, one.path) for one in conditions):
                    namespaces.add(namespace[:op.max_depth])
        return sorted(namespaces)[op.offset:op.offset + op.limit]

    def _folder(self, labels: Sequence[str]) -> str:
        if isinstance(labels, str) or not all(isinstance(label, str) for label in labels):
            raise Rejected(f"a namespace is a tuple of strings, not {labels!r}")
        names = map(_keys.name, labels[:_LABELS_IN_KEY])
        return f"{self._connection.prefix}store/{''.join(name + '/' for name in names)}"

    def _key(self, namespace: Sequence[str], key: str) -> str:
        return f"{self._folder(namespace)}={_keys.digest(*namespace)}/{_keys.name(str(key))}"


def _put_arguments(stored: Reply, text: str, minutes: float | None) -> dict[str, Any]:
    return {"key": stored["key"], "value": text, "if_version": version_of(stored),
            "ttl": None if minutes is None else 60 * minutes}


def _to_text(item: dict[str, Any]) -> str:
    """Escapes only lone surrogates, because an escape takes up to three times the UTF-8 bytes."""
    text = to_json(item)
    if "\\u" not in text:
        return text
    text = json.dumps(json.loads(text), ensure_ascii=False, separators=(",", ":"))
    return text.encode(errors="backslashreplace").decode()


def _parse(stored: Reply) -> dict[str, Any]:
    text = stored_value(stored)
    with contextlib.suppress(TypeError, ValueError):
        item = json.loads(text)
        if isinstance(item, dict) and item.keys() >= {"namespace", "key", "value", "created_at",
                                                      "updated_at", "ttl", "vectors"}:
            return item
    raise WaggleError(f"'{stored['key']}' is not an item of a store; put or delete it",
                      {"code": "corrupt"})


def _fields(item: dict[str, Any]) -> dict[str, Any]:
    return {"namespace": tuple(item["namespace"]), "key": item["key"], "value": item["value"],
            "created_at": datetime.fromisoformat(item["created_at"]),
            "updated_at": datetime.fromisoformat(item["updated_at"])}


def _by_text(texts: Sequence[str], vectors: Sequence[list[float]]) -> _Vectors:
    if len(texts) != len(vectors):
        raise Rejected(f"the model returned {len(vectors)} embeddings for {len(texts)} texts")
    return dict(zip(texts, vectors))


def _matches_filter(value: Mapping[str, Any], wanted: Mapping[str, Any]) -> bool:
    return all(_matches(value.get(name), one) for name, one in wanted.items())


def _matches_path(namespace: Sequence[str], match_type: str, path: Sequence[str]) -> bool:
    if match_type not in ("prefix", "suffix"):
        raise Rejected(f"unknown match type {match_type!r}; use 'prefix' or 'suffix'")
    if len(namespace) < len(path):
        return False
    part = namespace if match_type == "prefix" else namespace[len(namespace) - len(path):]
    return all(wanted in ("*", label) for wanted, label in zip(path, part))


def _cosine_similarity(a: Sequence[float], b: Sequence[float]) -> float:
    if len(a) != len(b):
        raise Rejected(f"the query's embedding has {len(a)} dimensions, but a stored one has "
                       f"{len(b)}; put the items again after changing the model")
    norms = math.hypot(*a) * math.hypot(*b)
    return float(sum(map(operator.mul, a, b)) / norms) if norms else 0.0


def _matches(value: Any, wanted: Any) -> bool:
    if isinstance(wanted, Mapping):
        if any(str(name).startswith("$") for name in wanted):
            return all(_compare(value, name, operand) for name, operand in wanted.items())
        return isinstance(value, Mapping) and _matches_filter(value, wanted)
    if isinstance(wanted, (list, tuple)):
        return (isinstance(value, list) and len(value) == len(wanted)
                and all(map(_matches, value, wanted)))
    return bool(value == wanted)


def _compare(value: Any, name: str, operand: Any) -> bool:
    if name in ("$eq", "$ne"):
        return bool(value == operand) == (name == "$eq")
    if name not in _ORDERINGS:
        raise Rejected(f"unknown filter operator {name!r}; use $eq, $ne, {', '.join(_ORDERINGS)}")
    try:
        bound = float(operand)
    except (TypeError, ValueError):
        raise Rejected(f"{name} needs a number, not {operand!r}") from None
    try:
        return bool(_ORDERINGS[name](float(value), bound))
    except (TypeError, ValueError):  # an item without a number there does not match
        return False
