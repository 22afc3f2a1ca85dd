"""Conversions between Python values and the JSON of the operation table."""

import json
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from datetime import timedelta
from math import ceil
from typing import Any, TypeAlias

from . import _native
from .errors import Denied, Rejected, error_from

Duration: TypeAlias = float | timedelta | str  # seconds, or text such as "250ms"
Call: TypeAlias = dict[str, Any]
OMITTED: Any = object()

_LIST_ARGUMENTS = frozenset({"keys", "patterns", "elements", "can", "needs"})


class Reply(dict[str, Any]):
    """A result or event of docs/json.md. Its fields are also attributes."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(f"no field '{name}' in {self}") from None


def checked(result: Mapping[str, Any]) -> Reply:
    if result.get("ok") is False:
        raise error_from(result)
    return Reply(result)


def seconds(duration: Duration) -> float:
    if isinstance(duration, str):
        return _native.duration_millis(duration) / 1000
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def _plain(value: object) -> object:
    if isinstance(value, (set, frozenset)):
        return sorted(value)
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"{type(value).__name__} is not a JSON type")


_ENCODER = json.JSONEncoder(allow_nan=False, separators=(",", ":"), default=_plain)


def to_json(value: object) -> str:
    try:
        return _ENCODER.encode(value)
    except (TypeError, ValueError) as error:
        raise Rejected(f"cannot encode the value: {error}") from None


def make_call(op: str, arguments: Mapping[str, Any], durations: Iterable[str] = ()) -> Call:
    """Converts a method's arguments. None means "not given", except for `value`."""
    call = {name: value for name, value in arguments.items() if value is not None}
    call.pop("self", None)
    for name in list(call):
        if name[-1] == "_":  # a Python keyword
            call[name[:-1]] = call.pop(name)
        elif name in _LIST_ARGUMENTS:
            items = [call[name]] if isinstance(call[name], (str, bytes)) else call[name]
            call[name] = [_binary(item) if isinstance(item, bytes) else item for item in items]
        elif name == "entries":
            call[name] = [make_call(entry.get("op"), entry) for entry in call[name]]
    for name in durations:
        if name in call:
            call[name] = f"{ceil(round(seconds(call[name]) * 1000, 3))}ms"
    call.pop("value", None)
    value = arguments.get("value", OMITTED)
    if isinstance(value, (bytes, bytearray)):
        call.update(_binary(value))
    elif value is not OMITTED:
        call["value"] = value
    call["op"] = op
    return call


def _binary(data: bytes) -> dict[str, str]:
    return {"base64": b64encode(data).decode()}


def value_of(record: Mapping[str, Any], default: Any = None) -> Any:
    """The Python value of a record, or `default` if the key is absent."""
    kind = record.get("type")
    if kind is None:
        return default
    if "base64" in record:
        return b64decode(record["base64"])
    if kind == "map":
        return {field["name"]: value_of(field) for field in record["fields"]}
    if kind == "multi-register":
        return [value_of(sibling) for sibling in record["values"]]
    if kind == "sealed":
        raise Denied(f"the value is sealed ({record['why']}); pass its key in group_keys", record)
    if kind == "list" or kind.endswith("set"):
        items = [one if isinstance(one, str) else b64decode(one["base64"])
                 for one in record["value"]]
        return items if kind == "list" else set(items)
    return record["value"]
