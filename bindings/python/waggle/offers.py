"""The request and the answer of a state-request handler."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, TypeAlias

from .values import make_call, to_json


@dataclass(frozen=True)
class StateRequest:
    round: str
    keys: list[str]  # keys or globs; offers for other keys are ignored
    remaining: float  # seconds


@dataclass(frozen=True)
class Offer:
    """An agent's local value. A counter offer is its own running total."""

    key: str
    value: Any
    crdt: Literal["counter", "max", "min", "set", "map", "flag", "register"] | None = None
    timestamp: datetime | str | None = None  # text is RFC 3339
    vector_clock: Mapping[str, int] | None = None
    base: int | None = None  # the version that the value was derived from


Offers: TypeAlias = Mapping[str, Any] | Iterable[Offer] | None


def offers_json(offers: Offers) -> str:
    if isinstance(offers, Mapping):
        offers = [Offer(key, value) for key, value in list(offers.items())]
    calls = []
    for offer in offers or ():
        if not isinstance(offer, Offer):
            raise TypeError(f"expected a dict or a list of waggle.Offer, found {offer!r}")
        timestamp = offer.timestamp
        if isinstance(timestamp, datetime):
            timestamp = timestamp.astimezone().isoformat()
        calls.append(make_call("offer", {**vars(offer), "timestamp": timestamp}))
    return to_json(calls)
