"""Runs the functions of a Simulation for one agent or coordinator."""

import json
import logging
import threading
import traceback
from typing import Any

from .errors import Rejected, WaggleError
from .realtime import Input, Simulation
from .values import to_json, warn_if_json

log = logging.getLogger("waggle")


def _not_json(constant: str) -> None:
    raise ValueError(constant)


_DECODER = json.JSONDecoder(parse_constant=_not_json)


def _key(key: object) -> str:
    if not isinstance(key, str):
        raise TypeError(f"a key must be a string, not {type(key).__name__}")
    return key


class SimulationThread(threading.Thread):
    """Start it once a core has been given `native`. It ends when that core drops it."""

    def __init__(self, category: str, simulation: Simulation) -> None:
        super().__init__(name=f"waggle-simulation-{category}", daemon=True)
        self.native = simulation._to_native()
        self._category = category
        self._step: Any = simulation.step
        self._interpolate: Any = simulation.interpolate
        self._binary = simulation.binary
        self._logged: set[object] = set()

    def run(self) -> None:
        while call := self.native.next_call():
            if call[0] == "step":
                self._run_step(*call[1:])
            else:
                self.native.finish(self.blend(*call[1:]))

    def decode(self, state: bytes) -> Any:
        try:
            return state if self._binary else _DECODER.decode(state.decode())
        except ValueError:
            return state

    def encode(self, state: Any) -> bytes:
        if not isinstance(state, (bytes, bytearray)):
            return to_json(state).encode()
        if not self._binary:
            warn_if_json(state)
        return bytes(state)

    def blend(self, old: bytes, new: bytes, fraction: float) -> bytes:
        try:
            return self.encode(self._interpolate(self.decode(old), self.decode(new), fraction))
        except BaseException as error:
            self._log_once("interpolate", error)
            return old

    def _run_step(self, agent: str, key: str, data: bytes, tick: int) -> None:
        scene = _Scene(self)
        try:
            try:
                self._step(Input(agent, key, self.decode(data), tick), scene)
            finally:
                scene.thread = None
        except BaseException as error:  # even SystemExit costs only this input
            self._refuse(error)
        else:
            self.native.finish(b"")

    def _refuse(self, error: BaseException) -> None:
        # Unlike str(), this survives a broken __str__. The indented lines quote source code.
        text = next(line for line in traceback.format_exception_only(type(error), error)
                    if not line.startswith(" ")).strip()
        if isinstance(error, WaggleError):
            code, text = error.code, text.partition(": ")[2]
        else:
            self._log_once("step", error)
            code, text = "rejected", f"the step function raised {text}"
        self.native.fail(str(code), text.encode(errors="replace"))

    def _log_once(self, function: str, error: BaseException) -> None:
        """A replayed input would repeat the same failure in every frame."""
        *_, (frame, line) = traceback.walk_tb(error.__traceback__)
        place = (type(error).__name__, frame.f_code.co_filename, line)
        if place not in self._logged:
            self._logged.add(place)
            log.error("the %s function of '%s' failed", function, self._category, exc_info=error)


class _Scene:
    def __init__(self, thread: SimulationThread) -> None:
        self.thread: SimulationThread | None = thread

    def keys(self) -> list[str]:
        return self._running().native.keys()

    def get(self, key: str, default: Any = None) -> Any:
        state = self._running().native.get(_key(key))
        return default if state is None else self._running().decode(state)

    def rewound(self, key: str, default: Any = None) -> Any:
        thread = self._running()
        old, new, fraction = thread.native.rewound(_key(key))
        if old is None:
            return default
        return thread.decode(old if new is None else thread.blend(old, new, fraction))

    def put(self, key: str, state: Any) -> None:
        self._running().native.write(_key(key), self._running().encode(state))

    def remove(self, key: str) -> None:
        self._running().native.write(_key(key), None)

    def reply(self, output: Any) -> None:
        self._running().native.reply(self._running().encode(output))

    def _running(self) -> SimulationThread:
        if self.thread is None:
            raise Rejected("a scene is valid only until its step function returns")
        return self.thread
