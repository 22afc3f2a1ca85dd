"""Conversions between Python values and the JSON of the operation table."""

import contextlib
import json
import keyword
import logging
import re
from base64 import b64decode, b64encode
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta, tzinfo
from decimal import Decimal
from functools import cache
from math import ceil, isfinite
from os import PathLike
from typing import IO, Any, NoReturn, TypeAlias

from . import _native
from ._sources import Source
from .encoding import encode, is_record, with_json_keys
from .errors import Denied, Rejected, error_from

Duration: TypeAlias = float | timedelta | str  # seconds, or text such as "250ms"
Call: TypeAlias = dict[str, Any]
File: TypeAlias = str | PathLike[str] | IO[bytes]
OMITTED: Any = object()

_LIST_ARGUMENTS = frozenset({"keys", "patterns", "elements", "can", "needs", "capabilities",
                             "paths", "after_tree"})
_NESTED_DURATIONS = frozenset({"every", "for", "retention", "min_interval"})
_TIMESTAMPS = frozenset({"since", "from", "until"})
_SETTINGS = frozenset({"privacy", "timetable", "coalesce"})
_FAILURE_TEXTS = frozenset({"why", "output"})
_KEYWORDS = frozenset(name + "_" for name in keyword.kwlist)
# The arguments that _convert_arguments() picks by name.
_CONVERTED = frozenset({"entries", "not_before", "retry_after", *_LIST_ARGUMENTS, *_TIMESTAMPS,
                        *_SETTINGS, *_FAILURE_TEXTS, *_KEYWORDS})
_IMMUTABLE = frozenset({str, int, float, bool})
_REGISTER_BYTES = 1 << 20


@dataclass(frozen=True)
class Detached:
    """Stands for a value that was not transferred. Read it with get() or get_file()."""

    type: str  # "text", "json", "bytes" or "sealed"
    size: int  # in bytes
    hash: str


@encode.register
def _refuse_stub(value: Detached) -> NoReturn:
    raise ValueError("a waggle.Detached is not the value itself; read that with get()")


class Reply(dict[str, Any]):
    """A result or event of docs/clients/json.md. Its fields are also attributes."""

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


_ENCODER = json.JSONEncoder(allow_nan=False, separators=(",", ":"), default=encode)


def to_json(value: object) -> str:
    try:
        try:
            return _ENCODER.encode(value)
        except TypeError:  # the encoder has no hook for keys, and copying every value is slow
            return _ENCODER.encode(with_json_keys(value))
    except (TypeError, ValueError, RecursionError) as error:
        raise Rejected(f"cannot encode the value: {error}") from None


def make_call(op: str, arguments: dict[str, Any], durations: Collection[str] = (),
              copy: bool = False) -> Call:
    """Converts a method's arguments. None means "not given", except for `value`.

    With `copy`, the call shares no list, dict or other mutable object with the arguments.
    """
    call, is_final = _native.start_call(op, arguments, _CONVERTED, durations)
    if is_final:
        return call
    try:
        _convert_arguments(call, durations)
        if "privacy" in call:
            to_json(call)
    except (Rejected, TypeError, ValueError) as error:
        if "privacy" not in call:
            raise
        # The call must fail in the library, which then refuses unprotected updates.
        moves = [arguments, *(arguments.get("entities") or ())]
        names = [move.get("entity") for move in moves if isinstance(move, Mapping)]
        call = {"op": op, "space": arguments.get("space"), "privacy": False,
                "entities": [{"entity": name} for name in names if name is not None],
                "conversion_error": str(error)}
    if copy and not _IMMUTABLE.issuperset(map(type, call.values())):
        call = copied(call)
    return call


def copied(call: Call) -> Call:
    """A copy that shares no mutable object with the call, except for a Source."""
    if call.get("op") == "group" and "entries" in call:
        return {**call, "entries": list(map(copied, call["entries"]))}
    if type(call.get("value")) is Source:
        return {**copied({**call, "value": None}), "value": call["value"]}
    return dict(json.loads(to_json(call)))


def _convert_arguments(call: Call, durations: Collection[str]) -> None:
    op = call["op"]
    for name in [name for name in call if name in _CONVERTED]:
        if name in _KEYWORDS:
            call[name[:-1]] = call.pop(name)
        elif name == "needs" and op not in ("task_add", "task_spawn"):
            continue  # a filter takes one capability
        elif name in _LIST_ARGUMENTS:
            items = [call[name]] if _is_one_item(name, call[name]) else call[name]
            call[name] = [_binary(item) if isinstance(item, bytes) else item for item in items]
        elif name == "entries":
            call[name] = [make_call(entry.get("op"), dict(entry), ["ttl"]) for entry in call[name]]
        elif name in ("not_before", "retry_after"):
            call[name] = _start_time(call[name])
        elif name in _SETTINGS or (name in _TIMESTAMPS and str(op).startswith("presence_")):
            call[name] = _with_times_as_text(call[name], name)
        elif name in _FAILURE_TEXTS and isinstance(call[name], str):
            # A failure must be reported even if UTF-8 cannot encode its text.
            call[name] = re.sub("[\ud800-\udfff]", "\ufffd", call[name])
    for name in durations:
        if name in call:
            call[name] = _duration_text(call[name])
    value = call.pop("value", OMITTED)
    if isinstance(value, (bytes, bytearray)):
        if op in ("realtime_set", "realtime_input") and not call.get("binary"):
            warn_if_json(value)
        is_large = op == "put" and len(value) > _REGISTER_BYTES and "type" not in call
        call.update({"value": Source(bytes(value))} if is_large else _binary(value))
    elif op == "offer" and isinstance(value, Decimal) and call.get("type", "json") == "json":
        # The JSON encoder cannot write a number with all of its digits.
        call.update(_binary(str(value).encode()), type="json")
    elif op == "offer" and isinstance(value, float) and (
            call.get("crdt") == "counter" or call.get("total")):
        call["value"] = _without_rounding_error(value)
    elif value is not OMITTED:
        call["value"] = value


def warn_if_json(state: bytes | bytearray) -> None:
    """A real-time state has no type, so its readers take these bytes for JSON if they can."""
    with contextlib.suppress(ValueError, RecursionError):
        json.loads(state.decode(), parse_constant=int)  # which refuses NaN and Infinity
        _warn_once("real-time bytes that are valid JSON are read as JSON by default; pass "
                   "binary=True to the calls and simulations that use binary states")


@cache
def _warn_once(text: str) -> None:
    logging.getLogger("waggle").warning(text)


def _is_one_item(name: str, value: object) -> bool:
    if isinstance(value, (str, bytes, PathLike)):
        return True
    return name == "elements" and (isinstance(value, Mapping) or is_record(value))


def _without_rounding_error(amount: float) -> float:
    """A float holds 15 decimal digits, so 0.1 + 0.2 counts as 0.3.

    An amount that would round to zero stays as it is, so that the counter refuses it.
    """
    return amount if amount.is_integer() else round(float(f"{amount:.15g}"), 18) or amount


def _duration_text(duration: Duration) -> str:
    if not isfinite(millis := seconds(duration) * 1000):
        raise Rejected(f"{duration} is not a duration: expected seconds, or text like '5s'")
    return f"{ceil(round(millis, 3))}ms"


def _start_time(when: datetime | Duration) -> str:
    if isinstance(when, datetime):
        return when.astimezone().isoformat()
    return when if isinstance(when, str) else _duration_text(when)


def _with_times_as_text(value: Any, name: str = "", has_zone: bool = False) -> Any:
    """Converts the durations and timestamps inside presence settings."""
    if isinstance(value, Mapping):
        has_zone = value.get("time_zone") is not None
        return {key: _with_times_as_text(item, key, has_zone) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_with_times_as_text(item) for item in value]
    if name in _NESTED_DURATIONS and isinstance(value, (int, float, timedelta)):
        return _duration_text(value)
    if name in _TIMESTAMPS and isinstance(value, timedelta):
        raise Rejected(f'"{name}" takes a datetime; give a duration as "max_age" or "for"')
    if name in _TIMESTAMPS and isinstance(value, float) and isfinite(value):
        return round(value)
    if isinstance(value, datetime):
        # A naive time is on the clock of the window's zone, if it has one.
        return value.isoformat() if has_zone else _start_time(value)
    return str(value) if isinstance(value, tzinfo) else value


def _element(item: Any) -> Any:
    if isinstance(item, dict) and len(item) == 1 and isinstance(item.get("base64"), str):
        return b64decode(item["base64"])
    return item


def _binary(data: bytes) -> dict[str, str]:
    return {"base64": b64encode(data).decode()}


def value_of(record: Mapping[str, Any], default: Any = None) -> Any:
    """The Python value of a record, `default` if the key is absent, or Detached for a stub."""
    kind = record.get("type")
    if kind is None:
        return default
    if "stub" in record:
        return Detached(kind, record["size"], record["hash"])
    if "base64" in record:
        return b64decode(record["base64"])
    if kind == "map":
        return {field["name"]: value_of(field) for field in record["fields"]}
    if kind == "multi-register":
        return [value_of(sibling) for sibling in record["values"]]
    if kind == "sealed":
        raise Denied(f"the value is sealed ({record['why']}); pass its key in group_keys", record)
    if kind == "list" or kind.endswith("set"):
        items = list(map(_element, record["value"]))
        # A Python set cannot hold a dict.
        return items if kind == "list" or dict in map(type, items) else set(items)
    if kind == "json" and record.get("key", "").startswith("~task/"):
        return _with_detached_members(record["value"])
    return record["value"]


def _with_detached_members(task: dict[str, Any]) -> dict[str, Any]:
    task = dict(task)
    for name in ("body", "result"):
        if stub := task.pop(f"{name}_detached", None):
            task[name] = Detached("json", stub["size"], stub["hash"])
    return task
