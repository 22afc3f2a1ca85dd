"""Reads and writes at the coordinator, without a replica or an outbox."""

import asyncio
import contextlib
import json
import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Self, TypedDict

from .._agent_base import AgentBase, Path, connection_options
from .._extension import _native
from ..coordinator import SwarmCoordinator
from ..errors import Conflict, Denied, NotFound, Rejected, Stale, Unavailable, Unsupported
from ..operations import Operations
from ..values import Duration, Reply, checked, make_call, to_json, value_of

ATTEMPTS = 100  # of a commit that conflicts with others
GROUP_BYTES = 384 * 1024  # a group holds 512 KiB, with its keys
GROUP_KEYS = 250
_IDLE_CLIENTS_MAX = 8
_KEYS_PER_READ = 256
_REPEATABLE = ("get", "list", "log", "changes", "claim_renew", "claim_release")
_PREFIX_BYTES_MAX = 128

Coordinator = str | SwarmCoordinator | AgentBase[Any] | None


class ConnectionOptions(TypedDict, total=False):
    """As for an Agent, and the prefix of all keys."""

    swarm: str | None
    timeout: Duration | None
    key: Path | None
    coordinator_key: Path | None
    group_keys: Sequence[Path] | None
    prefix: str


class Closing:
    close: Callable[[], None]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await asyncio.to_thread(self.close)


class Connection(Operations[Reply]):
    """Thread-safe. It connects at the first call, and again in a forked child."""

    def __init__(self, coordinator: Coordinator, *, swarm: str | None = None,
                 timeout: Duration | None = None, key: Path | None = None,
                 coordinator_key: Path | None = None, group_keys: Sequence[Path] | None = None,
                 prefix: str = "langgraph/") -> None:
        if (not prefix.strip("/") or prefix.startswith("~") or "*" in prefix or "?" in prefix
                or len(prefix.encode()) > _PREFIX_BYTES_MAX):
            raise Rejected(f"the prefix must have 1 to {_PREFIX_BYTES_MAX} bytes, no * or ?, and "
                           f"no leading ~; got {prefix[:200]!r}")
        self.prefix = prefix.removesuffix("/") + "/"
        if not isinstance(coordinator, AgentBase):
            self.options = connection_options(coordinator, swarm, timeout, key, coordinator_key,
                                              group_keys)
        elif swarm or key or coordinator_key or group_keys or timeout not in (None, 10):
            raise Rejected("an agent brings its own swarm, timeout and keys; pass an address to "
                           "choose others")
        else:
            self.options = coordinator._connection
        self._idle: list[_native.Client] = []
        self._process = os.getpid()
        self._closed = False
        self._can_detach = True

    def close(self) -> None:
        self._closed, self._idle = True, []

    def read(self, keys: Sequence[str]) -> Iterator[Reply]:
        """A record for each key. A swarm that does not exist yet counts as empty."""
        for start in range(0, len(keys), _KEYS_PER_READ):
            some = keys[start:start + _KEYS_PER_READ]
            try:
                records = self._call("get", {"keys": some})["records"]
            except NotFound:
                records = [{"key": key, "exists": False} for key in some]
            yield from map(Reply, records)

    def versions(self, *keys: str) -> list[int]:
        """The version of each key, or 0 if it is absent."""
        return list(map(version_of, self.read(keys)))

    def last_writer(self, key: str) -> str | None:
        """Who last wrote or deleted the key, if that is still known."""
        changes = []
        with contextlib.suppress(NotFound, Stale, Denied):
            try:
                changes = self._call("log", {"key": key})["operations"]
            except Unsupported:  # an in-memory coordinator has only tombstones
                floors = {one["swarm"]: one["floor"]
                          for one in self._call("coordinator_status", {})["swarms"]}
                since = floors.get(self.options["swarm"]) or 1
                changes = self._call("changes", {"since": since, "prefix": key})["changes"]
        return next((one["writer"] for one in reversed(changes) if one["key"] == key), None)

    def scan(self, glob: str, *, page: int = 64, **options: Any) -> Iterator[Reply]:
        """Lists records page by page. The options are those of list_records()."""
        while True:
            try:
                listing = self._call("list", {"glob": glob, "limit": page, **options})
            except NotFound:
                return
            yield from map(Reply, listing["records"])
            if not listing["more"]:
                return
            options["after"] = listing["records"][-1]["key"]

    def keys(self, glob: str, *, page: int = 1024, **options: Any) -> Iterable[str]:
        return (record["key"] for record in self.scan(glob, page=page, keys_only=True, **options))

    def detaching(self, write: Callable[[bool], Reply]) -> Reply:
        """Tells `write` to detach its values, until a policy refuses that."""
        if self._can_detach:
            try:
                return write(True)
            except Rejected as error:
                if "cannot hold a detached value" not in str(error):
                    raise
                self._can_detach = False
        return write(False)

    def new_client(self) -> _native.Client:
        if self._closed:
            raise Unavailable("the saver or store is closed")
        return _native.Client(to_json(self.options))

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> Reply:
        call = to_json(make_call(op, arguments, durations))
        if self._process != os.getpid():
            self._process, self._idle = os.getpid(), []
        try:
            client = self._idle.pop()
        except IndexError:
            return checked(self._run(self.new_client(), call))
        result = self._run(client, call)
        # A proxy may have stalled only the old connections. A commit with dependencies is safe to
        # repeat, because its late twin conflicts or changes nothing.
        if result.get("code") == "timeout" and (op in _REPEATABLE or arguments.get("depends_on")):
            repeated = self._run(self.new_client(), call)
            # These would hide that the first may have taken effect.
            if repeated.get("code") not in ("denied", "unavailable"):
                result = repeated
        return checked(result)

    def _run(self, client: _native.Client, call: str) -> dict[str, Any]:
        result: dict[str, Any] = json.loads(client.run(call))
        if result.get("code") in ("timeout", "unavailable"):
            # This client may still have the request in its socket, and the others share its fate.
            self._idle = []
        elif not self._closed:
            self._idle.append(client)
            del self._idle[_IDLE_CLIENTS_MAX:]
        return result


def despite_conflicts(write: Callable[[], object]) -> None:
    """Even a deletion without a condition conflicts with a concurrent write."""
    for _ in range(ATTEMPTS - 1):
        with contextlib.suppress(Conflict):
            write()
            return
    write()


def version_of(record: Reply) -> int:
    return int(record["version"]) if record["exists"] else 0


def stored_value(record: Reply) -> Any:
    """Like value_of(), but an error names the key."""
    if record.get("type") != "sealed":
        return value_of(record)
    cause = ("it was written without the group key that now covers it"
             if record["why"] == "not_sealed" else f"it is sealed ({record['why']}); pass its key "
             "in group_keys")
    raise Denied(f"cannot read '{record['key']}': {cause}", record)
