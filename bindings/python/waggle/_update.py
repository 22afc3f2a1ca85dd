"""The read and the write of update(), which must not lose what its function leaves alone."""

import json
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from .encoding import encode
from .errors import Rejected
from .values import Call, Reply, make_call, to_json

_KEPT_METADATA = ("~ttl_ms", "~detach")


class _RoundedFloat(float):
    """A float that remembers its JSON text. Arithmetic on it gives a plain float."""

    text: str


class ExactRead(dict[str, Any]):
    """A call whose result the session parses with parse_exactly()."""


def _parse_float(text: str) -> float:
    number = float(text)
    if Decimal(repr(number)) == Decimal(text):
        return number
    rounded = _RoundedFloat(number)
    rounded.text = text
    return rounded


def parse_exactly(text: str | bytes) -> Any:
    return json.loads(text, parse_float=_parse_float)


def exact_json(value: object) -> str:
    if isinstance(value, _RoundedFloat):
        return value.text
    if value is None or isinstance(value, (str, int, float)):
        return to_json(value)
    if isinstance(value, (list, tuple)):
        return "[" + ",".join(map(exact_json, value)) + "]"
    if isinstance(value, dict):
        # The encoder converts names that are not strings.
        return "{" + ",".join(to_json({name: 0})[1:-2] + exact_json(item)
                              for name, item in value.items()) + "}"
    return exact_json(encode(value))


def _has_rounded_float(value: object) -> bool:
    if isinstance(value, (dict, list)):
        return any(map(_has_rounded_float, value.values() if isinstance(value, dict) else value))
    return isinstance(value, _RoundedFloat)


def read_call(key: str, revision: int | None) -> Call:
    return ExactRead(make_call("get", {"key": key, "at_least": revision}))


class Replacement:
    """Replaces exactly one record. Create it before the function can change the value in place."""

    def __init__(self, record: Reply) -> None:
        self._version = int(record["version"])
        self._exact = _has_rounded_float(record.get("value"))
        self._is_json = record.get("type") == "json"
        metadata: Mapping[str, str] = record.get("metadata", {})
        self._metadata = {name: text for name, text in metadata.items()
                          if name in _KEPT_METADATA or not name.startswith("~")}

    def put_arguments(self, value: object) -> dict[str, Any]:
        if value is None:
            raise Rejected("the function of update() returned None; return the new value, even "
                           "if it was changed in place, or use put() to store null")
        arguments = {"value": value, "if_version": self._version,
                     "metadata": self._metadata or None}
        if self._is_json and isinstance(value, str):  # it would become text
            arguments["type"] = "json"
        elif self._exact and not isinstance(value, (str, bytes, bytearray)):
            to_json(value)  # refuses cycles and unknown types
            arguments.update(value=exact_json(value).encode(), type="json")
        return arguments
