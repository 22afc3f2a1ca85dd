"""A checkpointer and a store for LangGraph. docs/clients/langgraph.md describes them."""

from importlib.util import find_spec

if find_spec("langgraph") is None:
    raise ModuleNotFoundError("waggle.langgraph needs LangGraph; run `pip install langgraph`",
                              name="langgraph")

from ._chunks import DamagedCheckpoint
from ._holds import HeldThread
from .saver import ThreadInfo, WaggleSaver
from .store import WaggleStore

__all__ = ["DamagedCheckpoint", "HeldThread", "ThreadInfo", "WaggleSaver", "WaggleStore"]
