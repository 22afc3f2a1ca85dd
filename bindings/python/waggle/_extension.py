"""Loads the native module, and explains why if this copy has none for the running Python."""

import importlib.util
import sys
from pathlib import Path

if importlib.util.find_spec(f"{__package__}._native") is None:
    folder = Path(__file__).parent
    found = ", ".join(path.name for path in folder.glob("_native.*.so")) or "none"
    raise ImportError(f"{folder} has no native module for {sys.implementation.cache_tag} (found: "
                      f"{found}); install the waggle-swarm wheel for this version of Python")

from . import _native  # noqa: E402

__all__ = ["_native"]
