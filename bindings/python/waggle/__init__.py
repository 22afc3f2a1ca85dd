"""Shared state, sync rounds, claims, tasks and votes for swarms of agents."""

from ._extension import _native
from ._fence import unfenced
from ._returns import ReplyFuture
from .agent import Agent
from .async_agent import AsyncAgent
from .batch import Batch
from .changes import Change
from .claims import Claim, Task
from .consensus import ConsensusManager, ConsensusResult
from .coordinator import SwarmCoordinator
from .encoding import register_encoder
from .errors import (ClaimTimeout, Conflict, Denied, HeldBack, MayHaveHappened, NotFound,
                     Overloaded, PermanentFailure, Rejected, RoundFailed, Stale, TaskStopped,
                     TaskTimeout, Throttled, Timeout, Unavailable, UnknownId, Unsupported,
                     WaggleError, WorkLost)
from .interval import Interval
from .memory import MemoryProvider
from .offers import Offer, StateRequest
from .realtime import Input, Scene, Simulation
from .resolver import ConflictResolver, StateVersion
from .streams import AsyncStream, Stream
from .synchronizer import StateSynchronizer
from .values import Detached, Reply, value_of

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
