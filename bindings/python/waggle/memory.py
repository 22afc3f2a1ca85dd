"""Local key-value storage, by swarm and namespace."""

import json
import os
from typing import Any, Self
from urllib.parse import quote

from ._extension import _native
from .coordinator import SwarmCoordinator
from .errors import Denied, NotFound, Unavailable
from .values import to_json, value_of

SYNCHRONIZED_STATE = "synchronized_state"


class MemoryProvider:
    """JSON values that only this process sees; on disk if `directory` is given. Thread-safe.

    A StateSynchronizer keeps its state in the same directory, and shows it in the read-only
    namespace "synchronized_state".
    """

    def __init__(self, directory: str | os.PathLike[str] = "") -> None:
        self.directory = os.path.expanduser(directory)
        self._coordinator: SwarmCoordinator | None = None
        self._stores = [_native.Memory("")]  # volatile values hide persistent ones
        if self.directory:
            os.makedirs(self.directory, mode=0o700, exist_ok=True)
            self._stores.append(_native.Memory(os.path.join(self.directory, "memory")))

    def store(self, swarm_id: str, namespace: str, key: str, value: Any,
              persistent: bool = True) -> None:
        stores = self._own_stores(namespace)
        target = stores[-1 if persistent else 0]
        target.store(namespace, _prefix(swarm_id) + key, to_json(value))
        for other in stores:
            if other is not target:
                other.remove(namespace, _prefix(swarm_id) + key)

    def retrieve(self, swarm_id: str, namespace: str, key: str) -> Any:
        """Returns None for an absent key."""
        if namespace == SYNCHRONIZED_STATE and self._coordinator:
            try:
                record = self._coordinator.client(swarm_id)._whole_record(key)
            except NotFound:
                return None
            return {"value": value_of(record), "version": record["version"],
                    "timestamp": record["committed_at"], "metadata": record.get("metadata", {})}
        for store in self._own_stores(namespace):
            if (text := store.retrieve(namespace, _prefix(swarm_id) + key)) is not None:
                return json.loads(text)
        return None

    def list_keys(self, swarm_id: str, namespace: str, pattern: str = "*") -> list[str]:
        if namespace == SYNCHRONIZED_STATE and self._coordinator:
            try:
                records = self._coordinator.client(swarm_id).list_records(pattern)["records"]
            except NotFound:
                return []
            return [record["key"] for record in records if not record["key"].startswith("~")]
        prefix = _prefix(swarm_id)
        return sorted({key.removeprefix(prefix) for store in self._own_stores(namespace)
                       for key in store.list_keys(namespace, prefix + pattern)})

    def delete(self, swarm_id: str, namespace: str, key: str) -> bool:
        """Returns whether the key existed."""
        return any([store.remove(namespace, _prefix(swarm_id) + key)
                    for store in self._own_stores(namespace)])

    def clear_namespace(self, swarm_id: str, namespace: str) -> int:
        """Returns the number of keys deleted."""
        return sum(self.delete(swarm_id, namespace, key)
                   for key in self.list_keys(swarm_id, namespace))

    def close(self) -> None:
        self._stores.clear()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _own_stores(self, namespace: str) -> list[_native.Memory]:
        if namespace == SYNCHRONIZED_STATE:
            raise Denied(f"'{namespace}' is reserved; use a StateSynchronizer or an agent")
        if not self._stores:
            raise Unavailable("the memory provider is closed")
        return self._stores


def _prefix(swarm_id: str) -> str:
    return quote(swarm_id, safe="") + "/"
