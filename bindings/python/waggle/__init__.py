"""Shared state, sync rounds, claims, tasks and votes for swarms of agents."""

import importlib
from typing import TYPE_CHECKING

from ._extension import _native
from ._fence import unfenced
from ._returns import ReplyFuture
from .agent import Agent
from .batch import Batch
from .changes import Change
from .claims import Claim, Task
from .encoding import register_encoder
from .errors import (ClaimTimeout, Conflict, Denied, HeldBack, MayHaveHappened, NotFound,
                     Overloaded, PermanentFailure, Rejected, RoundFailed, Stale, TaskStopped,
                     TaskTimeout, Throttled, Timeout, Unavailable, UnknownId, Unsupported,
                     WaggleError, WorkLost)
from .interval import Interval
from .offers import Offer, StateRequest
from .realtime import Input, Scene, Simulation
from .streams import Stream
from .values import Detached, Reply, value_of

# These modules are loaded on first use, so that a program starts sooner.
_LAZY = {
    "AsyncAgent": "async_agent",
    "AsyncStream": "async_stream",
    "ConflictResolver": "resolver",
    "ConsensusManager": "consensus",
    "ConsensusResult": "consensus",
    "MemoryProvider": "memory",
    "StateSynchronizer": "synchronizer",
    "StateVersion": "resolver",
    "SwarmCoordinator": "coordinator",
}
if TYPE_CHECKING:
    from . import replies as replies  # noqa: F401
    from .async_agent import AsyncAgent
    from .async_stream import AsyncStream
    from .consensus import ConsensusManager, ConsensusResult
    from .coordinator import SwarmCoordinator
    from .memory import MemoryProvider
    from .resolver import ConflictResolver, StateVersion
    from .synchronizer import StateSynchronizer
else:
    def __getattr__(name: str) -> object:
        if name == "replies":
            return importlib.import_module(".replies", __name__)
        if name not in _LAZY:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(importlib.import_module("." + _LAZY[name], __name__), name)

    def __dir__() -> list[str]:
        return sorted({*globals(), *_LAZY})

__version__ = _native.version
__all__ = [
    "Agent", "AsyncAgent", "AsyncStream", "Batch", "Change", "Claim", "ClaimTimeout", "Conflict",
    "ConflictResolver", "ConsensusManager", "ConsensusResult", "Denied", "Detached", "HeldBack",
    "Input", "Interval", "MayHaveHappened", "MemoryProvider", "NotFound", "Offer", "Overloaded",
    "PermanentFailure", "Rejected", "Reply", "ReplyFuture", "RoundFailed", "Scene", "Simulation",
    "Stale", "StateRequest", "StateSynchronizer", "StateVersion", "Stream", "SwarmCoordinator",
    "Task", "TaskStopped", "TaskTimeout", "Throttled", "Timeout", "Unavailable", "UnknownId",
    "Unsupported", "WaggleError", "WorkLost", "register_encoder", "unfenced", "value_of",
]
