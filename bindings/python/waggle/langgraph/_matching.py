"""The filters and the similarity of a store's searches."""

import math
import operator
from collections.abc import Mapping, Sequence
from typing import Any

from ..errors import Rejected

_ORDERINGS = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le}


def matches_filter(value: Mapping[str, Any], wanted: Mapping[str, Any]) -> bool:
    return all(_matches(value.get(name), one) for name, one in wanted.items())


def matches_path(namespace: Sequence[str], match_type: str, path: Sequence[str]) -> bool:
    if match_type not in ("prefix", "suffix"):
        raise Rejected(f"unknown match type {match_type!r}; use 'prefix' or 'suffix'")
    if len(namespace) < len(path):
        return False
    part = namespace if match_type == "prefix" else namespace[len(namespace) - len(path):]
    return all(wanted in ("*", label) for wanted, label in zip(path, part))


def cosine_similarity(a: Sequence[float], b: Sequence[float]) -> float:
    if len(a) != len(b):
        raise Rejected(f"the query's embedding has {len(a)} dimensions, but a stored one has "
                       f"{len(b)}; put the items again after changing the model")
    norms = math.hypot(*a) * math.hypot(*b)
    return float(sum(map(operator.mul, a, b)) / norms) if norms else 0.0


def _matches(value: Any, wanted: Any) -> bool:
    if isinstance(wanted, Mapping):
        if any(str(name).startswith("$") for name in wanted):
            return all(_compare(value, name, operand) for name, operand in wanted.items())
        return isinstance(value, Mapping) and matches_filter(value, wanted)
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
