"""The rules of a real-time category, which players and the authority share."""

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from . import _native
from .errors import Rejected
from .values import Duration, seconds, to_json


@dataclass(frozen=True)
class Input:
    agent: str
    key: str
    value: Any
    tick: int


class Scene(Protocol):
    """A category as a step function sees it. A state is JSON data or bytes."""

    def keys(self) -> list[str]:
        """All keys, sorted."""

    def get(self, key: str, default: Any = None) -> Any:
        """A copy of the current state, including this step's writes."""

    def rewound(self, key: str, default: Any = None) -> Any:
        """The interpolated state that the sender of the input saw."""

    def put(self, key: str, state: Any) -> None:
        """Sets a state. It applies only if the step returns without an exception."""

    def remove(self, key: str) -> None:
        """Removes a key, if it exists."""

    def reply(self, output: Any) -> None:
        """Sets the `output` of the input's answer."""


@dataclass(frozen=True)
class Simulation:
    """Both functions run on a thread of their own, often several times for the same arguments.

    They must be deterministic, have no side effects, and not block. `step` applies one input; if
    it raises, nothing changes. `interpolate(old, new, fraction)` blends two states; by default
    their numbers are blended linearly. The authority's durations apply to all players.
    With `binary`, states and inputs are read as their exact bytes, and by default not blended.
    """

    step: Callable[[Input, Scene], object] | None = None
    interpolate: Callable[[Any, Any, float], Any] | None = None
    interpolation_delay: Duration = 0.1
    max_rewind: Duration = 0.5
    max_input_age: Duration = 2
    binary: bool = False

    def __post_init__(self) -> None:
        for name, function in (("step", self.step), ("interpolate", self.interpolate)):
            if function is not None and not callable(function):
                raise Rejected(f"{name} must be a function, not {type(function).__name__}")
            if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
                raise Rejected(f"{name} cannot wait, so it must not be an async function")
            if inspect.isgeneratorfunction(function):
                raise Rejected(f"{name} must not be a generator, because its body would never run")
        self._to_native()

    def _to_native(self) -> _native.Simulation:
        options: dict[str, object] = {"step": self.step is not None, "binary": bool(self.binary),
                                      "interpolate": self.interpolate is not None}
        timing = {name: _millis(name, getattr(self, name))
                  for name in ("interpolation_delay", "max_rewind", "max_input_age")}
        return _native.Simulation(to_json({**options, **timing}))


def _millis(name: str, duration: Duration) -> int:
    length = seconds(duration)
    if not isinstance(length, (int, float)) or not 0 <= length <= 86_400:
        raise Rejected(f"{name} is out of range or not a duration: {duration!r}")
    return round(length * 1000)
