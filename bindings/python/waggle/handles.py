"""Typed views of one key. R is the result of a write and V that of value()."""

import contextlib
import inspect
import json
from collections.abc import Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeAlias, TypeVar, cast, get_args

from .errors import Rejected
from .values import Reply, to_json

if TYPE_CHECKING:
    from ._agent_base import AgentBase

R = TypeVar("R")
V = TypeVar("V")
Element: TypeAlias = str | bytes
Amount: TypeAlias = float | Decimal
CounterType: TypeAlias = Literal["counter", "grow-counter", "resettable-counter", "bounded-counter"]
SetType: TypeAlias = Literal["set", "grow-set", "remove-wins-set"]
FlagType: TypeAlias = Literal["enable-flag", "disable-flag"]


def _comparable(element: object) -> object:
    """A string and its UTF-8 bytes are one element."""
    return element.encode() if isinstance(element, str) else element


class Handle(Generic[R, V]):
    _empty: type

    def __init__(self, agent: "AgentBase[R]", key: str, type: str | None = None) -> None:
        self.key = key
        self._agent = agent
        self._type: Any = type

    def value(self) -> V:
        """Reads the replica. An absent key is zero, false or empty."""
        return cast(V, self._agent.get(self.key, self._empty()))

    def delete(self) -> R:
        return self._agent.delete(self.key)


class Counter(Handle[R, V]):
    _empty = int

    def increment(self, amount: Amount = 1) -> R:
        return self._agent.incr(self.key, amount, type=self._type)

    def decrement(self, amount: Amount = 1) -> R:
        return self.increment(-amount)

    def reset(self) -> R:
        """Only for a resettable counter."""
        return self._agent.reset(self.key)


class Flag(Handle[R, V]):
    _empty = bool

    def enable(self) -> R:
        return self._agent.on(self.key, type=self._type)

    def disable(self) -> R:
        return self._agent.off(self.key, type=self._type)


class SharedSet(Handle[R, V]):
    _empty = set

    def __contains__(self, element: object) -> bool:
        """Reads the replica. With an AsyncAgent, test `await handle.value()` instead."""
        if inspect.iscoroutinefunction(self._agent.get):
            raise TypeError("`in` cannot await; use `element in await handle.value()`")
        stored = element if isinstance(element, (str, bytes)) else json.loads(to_json(element))
        with contextlib.suppress(Rejected):  # no set can have it, but another type may
            record = cast(Reply, self._agent.get_record(self.key, elements=[element]))
            if not record["exists"] or record["type"] in get_args(SetType):
                return bool(record.get("value"))
        return _comparable(stored) in map(_comparable, self._agent.get(self.key, ()))

    def add(self, *elements: object) -> R:
        return self._agent.add(self.key, elements, type=self._type)

    def remove(self, *elements: object) -> R:
        return self._agent.remove(self.key, elements, type=self._type)


class SharedMap(Handle[R, V]):
    """A field is a name, or a path through nested maps."""

    _empty = dict

    def put(self, field: str | Sequence[str], value: Any) -> R:
        return self._agent.setfield(self.key, field, value)

    def increment(self, field: str | Sequence[str], amount: Amount = 1) -> R:
        return self._agent.incr(self.key, amount, field=field)

    def remove(self, field: str | Sequence[str]) -> R:
        return self._agent.rmfield(self.key, field)


class SharedList(Handle[R, V]):
    _empty = list

    def append(self, *elements: object) -> R:
        return self._agent.append(self.key, elements=elements)

    def insert(self, at: int, *elements: object) -> R:
        return self._agent.insert(self.key, at, elements=elements)

    def erase(self, at: int, count: int = 1) -> R:
        return self._agent.erase(self.key, at, count=count, type="list")


class SharedText(Handle[R, V]):
    _empty = str

    def append(self, text: str) -> R:
        return self._agent.append(self.key, text=text)

    def insert(self, at: int, text: str) -> R:
        return self._agent.insert(self.key, at, text=text)

    def erase(self, at: int, count: int = 1) -> R:
        return self._agent.erase(self.key, at, count=count, type="shared-text")
