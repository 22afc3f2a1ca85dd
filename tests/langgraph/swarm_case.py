"""The base of tests that share one coordinator."""

import atexit
import functools
import itertools
from typing import Any

from program import PATIENCE, Case
from waggle.langgraph._connection import Connection

_numbers = itertools.count()


@functools.cache
def _shared_endpoint() -> str:
    owner = Case()
    owner.setUp()
    atexit.register(owner.doCleanups)
    owner.serve()
    return owner.endpoint


class SwarmCase(Case):
    """Each test has its own swarm. One that stops or configures a coordinator calls serve()."""

    def setUp(self) -> None:
        super().setUp()
        self.endpoint, self.swarm = _shared_endpoint(), f"test-{next(_numbers)}"
        shared = self.connect()
        shared.put("created", "")
        self.addCleanup(shared.swarm_delete, True, force=True)  # a coordinator holds only 64

    def connect(self) -> Connection:
        return Connection(self.endpoint, swarm=self.swarm, timeout=PATIENCE)

    def open(self, kind: Any, **options: Any) -> Any:
        """A saver or a store."""
        return self.enterContext(
            kind(self.endpoint, **{"swarm": self.swarm, "timeout": PATIENCE, **options}))

    def serve(self, *arguments: Any, **options: Any) -> Any:
        self.swarm = "default"
        return super().serve(*arguments, **options)

    def waggle(self, *arguments: Any, **options: Any) -> Any:
        return super().waggle(*arguments, "--swarm", self.swarm, **options)

    def keys(self, glob: str = "langgraph/*") -> list[str]:
        return [*self.connect().keys(glob)]

    def state_bytes(self) -> int:
        swarms = self.connect().coordinator_status()["swarms"]
        return next(one["state_bytes"] for one in swarms if one["swarm"] == self.swarm)
