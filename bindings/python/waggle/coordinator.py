"""A coordinator inside this process, or the clients of one that runs elsewhere."""

import json
import os
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Any, Literal, Self, TypeVar

from . import _lifetime, _native
from ._fence import current_attempt
from ._schemas import schema_text
from ._simulation import SimulationThread
from ._transfers import FileOperations, ReadAttempts, download, loaded, stored
from ._update import parse_exactly
from .errors import Rejected, Unavailable
from .realtime import Simulation
from .resolver import ConflictResolver
from .values import Call, File, Reply, checked, make_call, seconds, to_json

_T = TypeVar("_T")


def _applying_to(prefix: str, by_prefix: Mapping[str, _T]) -> _T | None:
    """The entry with the longest prefix. The empty prefix does not reach reserved keys."""
    matches = [one for one in by_prefix
               if prefix.startswith(one.rstrip("*")) and (one.rstrip("*") or prefix[:1] != "~")]
    return by_prefix[max(matches, key=lambda one: len(one.rstrip("*")))] if matches else None


class Client(FileOperations[Reply]):
    """Runs operations on the committed state. Only Ctrl-C and close() stop a transfer."""

    def __init__(self, lend: Callable[[], AbstractContextManager[_native.Client]],
                 swarm: str) -> None:
        self._lend = lend
        self._swarm = swarm

    def get_file(self, key: str, file: File) -> Reply:
        """Like Agent.get_file()."""
        attempts = ReadAttempts()
        while True:
            with attempts, self._lend() as client:
                record = checked(parse_exactly(client.run(to_json({"op": "get", "key": key}))))
                return download(client, record, file, attempts, lambda: None)

    def _whole_record(self, key: str) -> Reply:
        attempts = ReadAttempts()
        while True:
            with attempts:
                record = self.get_record(key)
                if "stub" not in record:
                    return record
                with self._lend() as client:
                    return loaded(client, record, json.loads, lambda: None)

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> Reply:
        return self._run(make_call(op, arguments, durations))

    def _run(self, call: Call) -> Reply:
        if (attempt := current_attempt(self._swarm)) is not None:
            call = {**call, "attempt": attempt}
        with self._lend() as client:
            return checked(json.loads(client.run(to_json(stored(client, call, lambda: None)))))


class SwarmCoordinator:
    """Starts on first use. Without `data`, its state is kept in memory. Thread-safe.

    `policies` maps key prefixes to resolvers, or to the settings of a [[policy]] section, such as
    {"strategy": "merge", "time_to_live": "1h"}. `schemas` maps them to the JSON Schemas or pydantic
    models that their values must match. `check_formats` makes these check dates, UUIDs, email
    addresses and URIs. `simulations` makes it the authority of those real-time categories.
    Registers under the prefixes in `detach` are kept on disk only, and fetched when they are read.
    Each of `schedules` has the settings of a [[schedule]] section in a configuration file.
    It serves this process's user, root, and the Unix users in `allowed_users` ("*" for everyone).
    Both topologies mean that every agent reaches all others through the coordinator.
    """

    def __init__(self, *, listen: str = "tcp://127.0.0.1:*", data: str | os.PathLike[str] = "",
                 policies: Mapping[str, ConflictResolver | Mapping[str, Any]] | None = None,
                 schemas: Mapping[str, Mapping[str, Any] | bool | str | type] | None = None,
                 check_formats: bool = False,
                 topology: Literal["mesh", "star"] = "mesh",
                 simulations: Mapping[str, Simulation] | None = None,
                 detach: Sequence[str] = (), schedules: Sequence[Mapping[str, Any]] = (),
                 allowed_users: Sequence[str] = ()) -> None:
        self._allowed_users = ([allowed_users] if isinstance(allowed_users, str)
                               else [str(user) for user in allowed_users])
        self._schedules = [{**one, "every": round(1000 * seconds(one.get("every", 0)))}
                           for one in schedules]
        self._simulations = dict(simulations or {})
        for category, rules in self._simulations.items():
            if not isinstance(rules, Simulation) or rules.step is None:
                raise Rejected(f"'{category}' needs a waggle.Simulation with a step function")
        if topology not in ("mesh", "star"):
            raise Rejected(f"unsupported topology '{topology}'; use mesh or star")
        self._topology = topology
        self._listen = listen
        self._data = os.path.expanduser(data)
        self._policies = dict(policies or {})
        self._schemas = {prefix: schema_text(one) for prefix, one in (schemas or {}).items()}
        if check_formats and not self._schemas:
            raise Rejected("check_formats needs schemas")
        self._check_formats = bool(check_formats)
        self._detach = dict.fromkeys([detach] if isinstance(detach, str) else detach, True)
        _native.check_policies(to_json(self._all_policies()))
        self._server: _native.Coordinator | None = None
        self._address: str | None = None  # of a coordinator that runs elsewhere
        self._clients: set[_native.Client] = set()
        self._idle: dict[str, list[_native.Client]] = {}
        self._closed_because = ""
        self._lock = threading.RLock()

    @property
    def endpoint(self) -> str:
        """Where agents and `waggle` commands connect."""
        with self._lock:
            if self._closed_because:
                raise Unavailable(self._closed_because)
            if self._address is not None:
                _lifetime.register(self)
                return self._address
            if self._server is None:
                threads = {category: SimulationThread(category, rules)
                           for category, rules in self._simulations.items()}
                self._server = _native.Coordinator(
                    to_json({"listen": self._listen, "data": self._data,
                             "policies": self._all_policies(),
                             "schedules": self._schedules, "allowed_users": self._allowed_users}),
                    {category: thread.native for category, thread in threads.items()})
                _lifetime.register(self)
                for thread in threads.values():
                    thread.start()
            return self._server.endpoint()

    def client(self, swarm_id: str = "default") -> Client:
        """Runs operations on the committed state, without joining the swarm."""
        return Client(lambda: self._lend(swarm_id), swarm_id)

    def broadcast_message(self, from_agent: str, message: Any, swarm_id: str | None = None) -> int:
        """Sends a message to all other members, and returns how many got it.

        Without `swarm_id`, it reaches every swarm.
        """
        return sum(
            self.client(swarm)._run({"op": "message_send", "all": True, "agent": from_agent,
                                     "body": message})["recipients"]
            for swarm in self._swarms(swarm_id))

    def get_topology_info(self, swarm_id: str | None = None) -> dict[str, Any]:
        """Describes the attached members of one swarm, or of all."""
        agents = [dict(agent, swarm=swarm) for swarm in self._swarms(swarm_id)
                  for agent in self.client(swarm).agent_list()["agents"]
                  if agent["attached"] and agent["role"] == "member"]
        return {"topology": self._topology, "agent_count": len(agents), "agents": agents}

    def close(self) -> None:
        with self._lock:
            self._closed_because = self._closed_because or "the coordinator is closed"
            _lifetime.unregister(self)
            for client in self._clients:
                client.stop()
            self._clients, self._idle = set(), {}
            if self._server is not None:
                self._server.close()

    def after_fork(self) -> None:
        self._lock = threading.RLock()
        self._closed_because = _lifetime.FORKED

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @classmethod
    def _of(cls, coordinator: "str | SwarmCoordinator") -> "SwarmCoordinator":
        """Takes an address for the coordinator that runs there."""
        if isinstance(coordinator, SwarmCoordinator):
            return coordinator
        if not isinstance(coordinator, str) or not coordinator:
            raise Rejected(f"expected a SwarmCoordinator or an address, got {coordinator!r}")
        remote = cls()
        remote._address = coordinator
        return remote

    def _configure(self, data: str, resolver: ConflictResolver | None) -> None:
        if self._address is not None and resolver is not None:
            raise Rejected("a running coordinator has its own policies; omit conflict_resolver, "
                           "and add a [[policy]] to its configuration")
        with self._lock:
            data = self._data or data
            current = self._policies.get("", ConflictResolver())
            if self._server is not None and (data, resolver or current) != (self._data, current):
                raise Rejected("the coordinator already runs with other settings; "
                               "create the StateSynchronizer before the first agent")
            self._data = data
            if resolver is not None:
                self._policies[""] = resolver

    def _all_policies(self) -> list[dict[str, Any]]:
        given = (*self._policies, *self._schemas, *self._detach)
        return [self._policy(prefix) for prefix in {prefix.rstrip("*") for prefix in given}]

    def _policy(self, prefix: str) -> dict[str, Any]:
        given = _applying_to(prefix, self._policies) or {}
        policy = given._policy() if isinstance(given, ConflictResolver) else dict(given)
        policy["prefix"] = prefix
        if policy.get("schema", "none") != "none":
            policy["schema"] = schema_text(policy["schema"])
        if _applying_to(prefix, self._detach):
            policy["detach"] = True
        if (schema := _applying_to(prefix, self._schemas)) is not None:
            policy.update(schema=schema, check_formats=self._check_formats)
        return policy

    def _swarms(self, only: str | None) -> list[str]:
        names = [swarm["swarm"] for swarm in self.client().coordinator_status()["swarms"]]
        return [name for name in names if only in (None, name)]

    @contextmanager
    def _lend(self, swarm_id: str) -> Iterator[_native.Client]:
        with self._lock:
            options = {"coordinator": self.endpoint, "swarm": swarm_id}
            idle = self._idle.setdefault(swarm_id, [])
            if not idle and self._address is not None:
                settings = _native.user_settings(self._address)
                options = {name: value for name, value in settings.items() if value} | options
            client = idle.pop() if idle else _native.Client(to_json(options))
            self._clients.add(client)
        try:
            yield client
        finally:
            idle.append(client)
