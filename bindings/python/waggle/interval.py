"""Interval mode, for agents on metered links."""

from dataclasses import dataclass
from typing import Any, Literal

from . import _native
from .errors import Rejected
from .values import Duration, make_call

_DURATIONS = ("flush_after", "sync_every")


@dataclass(frozen=True)
class Interval:
    """When an agent syncs, and how its batches are compressed."""

    flush_count: int = 50  # sync when this many writes are waiting
    flush_after: Duration = 5  # or when one has waited this long
    sync_every: Duration = 30  # or this long after the last sync
    compression: Literal["zstd", "lz4", "gzip", "none"] = "zstd"

    def __post_init__(self) -> None:
        if type(self.flush_count) is not int or not 0 < self.flush_count < 2**63:
            raise Rejected(f"flush_count must be a whole number above 0, not {self.flush_count!r}")
        if self.compression not in ("zstd", "lz4", "gzip", "none"):
            raise Rejected(f"unknown compression {self.compression!r}; use zstd, lz4, gzip or none")
        for name in _DURATIONS:
            try:
                _native.duration_millis(self._option(name))
            except (ArithmeticError, KeyError, TypeError, ValueError):
                raise Rejected(f"{name} is not a valid duration: {getattr(self, name)!r}") from None

    def _option(self, name: str) -> Any:
        return make_call("interval", {name: getattr(self, name)}, _DURATIONS)[name]

    def _options(self) -> dict[str, Any]:
        return {name: self._option(name) for name in vars(self)}
