"""How objects that JSON lacks are written: a hook, and the encoders that are built in."""

import dataclasses
import functools
import json
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Set
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any, TypeVar
from uuid import UUID

T = TypeVar("T")
_SCALARS = (str, int, float, type(None))
_MASK = "**********"


def pydantic_package(kind: type) -> str:
    """Returns "pydantic" or "pydantic.v1" for a model, and "" for any other class."""
    return next((base.__module__.rpartition(".")[0] for base in kind.__mro__
                 if base.__name__ == "BaseModel" and base.__module__.startswith("pydantic")), "")


def is_record(value: object) -> bool:
    """True for an instance of a dataclass or of a pydantic model."""
    return dataclasses.is_dataclass(type(value)) or bool(pydantic_package(type(value)))


@functools.singledispatch
def encode(value: Any) -> object:
    """Converts one level of a value. The JSON encoder calls it again for what is inside."""
    if not is_record(value):
        raise TypeError(f"{type(value).__name__} is not a JSON type; "
                        "see waggle.register_encoder()")
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if not hasattr(value, "model_dump"):
        return value.dict()
    dumped = value.model_dump(mode="json")
    text, secret = repr(dumped), getattr(sys.modules.get("pydantic.types"), "Secret", None)
    # The mask of a secret such as 0 is empty, and a subclass of Secret can have any mask.
    if _MASK in text or "''" in text or (secret and secret.__subclasses__()):
        try:
            unmasked = value.model_dump(warnings=False)  # with the same aliases and exclusions
        except (TypeError, ValueError):  # a set of models has no such dump
            unmasked = value
        _refuse_masks(unmasked, dumped)
    return _with_sorted_sets(value, dumped)


def _refuse_masks(value: Any, dumped: object) -> None:
    """Raises ValueError if pydantic has replaced a secret in `value` with its mask in `dumped`."""
    pairs: Iterable[tuple[object, object]] = ()
    if hasattr(type(value), "get_secret_value"):
        if dumped in (_MASK, str(value)) and value.get_secret_value() not in (dumped, b""):
            raise ValueError(f"a {type(value).__name__} would be written as its mask; exclude the "
                             "field, or give it a serializer that calls get_secret_value()")
    elif getattr(value, "__pydantic_root_model__", False):
        pairs = [(value.root, dumped)]
    elif isinstance(dumped, dict) and is_record(value):
        pairs = ((getattr(value, name, None), item) for name, item in dumped.items())
    elif isinstance(dumped, dict) and isinstance(value, Mapping):
        pairs = [*zip(value, dumped), *zip(value.values(), dumped.values())]
    elif isinstance(dumped, list) and isinstance(value, Collection):
        pairs = zip(value, dumped)
    elif isinstance(value, Iterator) and repr(_MASK) in repr(dumped):  # the dump has consumed it
        raise ValueError("an iterator would be written with the mask of a Secret; use a list")
    for part, dumped_part in pairs:
        if not isinstance(part, _SCALARS):
            _refuse_masks(part, dumped_part)


def _sorted(items: Iterable[Any]) -> list[Any]:
    """Orders a set the same way in every process; its own order depends on the hash seed."""
    encoded: list[Any] = [with_json_keys(item) for item in items]
    try:
        return sorted(encoded)
    except TypeError:
        return sorted(encoded, key=lambda item: json.dumps(item, sort_keys=True))


def _with_sorted_sets(value: Any, dumped: Any) -> object:
    """Sorts the lists in `dumped` that pydantic has made from sets in `value`."""
    if getattr(value, "__pydantic_root_model__", False):
        value = value.root
    if isinstance(dumped, dict):
        if is_record(value):
            return {name: _with_sorted_sets(getattr(value, name, None), item)
                    for name, item in dumped.items()}
        if isinstance(value, Mapping) and len(value) == len(dumped):
            return dict(zip(dumped, map(_with_sorted_sets, value.values(), dumped.values())))
    elif isinstance(dumped, list) and isinstance(value, Collection) and len(value) == len(dumped):
        items = list(map(_with_sorted_sets, value, dumped))
        return _sorted(items) if isinstance(value, Set) else items
    return dumped


def _json_key(key: object) -> object:
    if isinstance(key, _SCALARS):
        return key
    if not isinstance(key, tuple) and isinstance(encoded := with_json_keys(key), _SCALARS):
        return encoded
    raise TypeError(f"a {type(key).__name__} cannot be a key in JSON")


def with_json_keys(value: object) -> object:
    """Converts a whole value, including keys such as enums, dates and UUIDs."""
    if isinstance(value, _SCALARS):
        return value
    if isinstance(value, (list, tuple)):
        return [with_json_keys(item) for item in value]
    if not isinstance(value, dict):
        return with_json_keys(encode(value))
    converted = {_json_key(key): with_json_keys(item) for key, item in value.items()}
    if len(converted) < len(value):
        raise ValueError("two keys of a dict are equal in JSON")
    return converted


def register_encoder(kind: type[T], encoder: Callable[[T], object]) -> None:
    """Writes instances of a class and its subclasses as whatever `encoder` returns for them."""
    encode.register(kind, encoder)


encode.register(Mapping, dict)
encode.register(set, _sorted)
encode.register(frozenset, _sorted)
encode.register(date, lambda value: value.isoformat())
encode.register(time, time.isoformat)
encode.register(timedelta, timedelta.total_seconds)
encode.register(Enum, lambda member: member.value)
encode.register(Decimal, str)
encode.register(UUID, str)
encode.register(PurePath, str)
