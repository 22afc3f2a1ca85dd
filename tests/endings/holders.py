"""Runs the programs holder.*, each in a swarm of its own, and observes them through the HTTP API.

A program joins as `holder`, and prints "holding" once it has all of these:

    received versions   of `doc/changed`, which a rival then overwrites, and of `doc/unchanged`
    an offer            for `bid`
    a claim             on `lock`
    an ephemeral key    `status`
    entities            `van`, which became busy and then moved, and `cart`, in the space `yard`
    watches             of the keys `news/*`, the category `arena` and the space `street`

It then reads commands, and prints {"event": COMMAND} after each. It awaits none of their writes.

    prefetch    completes four short tasks, which leaves three more prefetched
    upload      starts to put MODEL at `model`
    edit        puts both documents with `if_unchanged`
    write       puts `lock` and `taken`, which a rival has claimed, and increments `count` often
    end         ends as its argument ENDING says

The library's warnings, the events and the failed calls all go to standard error.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import sys
import threading
from collections.abc import Callable
from typing import Any

import program
import proxy
from services import private_address

# TypeScript comes last, because its server holds its prefetched tasks: only the kill that follows
# its turn keeps them from being returned.
LANGUAGES = ("cpp", "blocking", "asyncio", "typescript")
MODEL = b"a" * 2**20 + b"b" * 2**20
HERE = pathlib.Path(__file__).parent
HEARTBEAT_SECONDS = 4 if program.SANITIZERS else 1
# Each swarm needs a broadcast port from one range. No other test uses this address, and the kernel
# does not assign ports this low.
HOST = private_address(1)
PORTS = PORT, HTTP_PORT, *BROADCAST_PORTS = range(14600, 14602 + len(LANGUAGES))
POLICIES = """
[[policy]]
prefix = "status"
class = "ephemeral"
[[policy]]
prefix = "lock"
claim_grace = "%s"
"""


class Link(proxy.Proxy):
    """Until it is repaired, it stalls an upload halfway. Other connections go on."""

    def __init__(self, host: str) -> None:
        self.upload_stalled = threading.Event()
        self._limit = len(MODEL) / 2
        super().__init__(host, HOST, PORTS)

    def fail(self) -> None:
        self.refusing = True
        self.cut()

    def repair(self) -> None:
        self._limit = float("inf")
        self.refusing = False

    def _pass_on(self, pipe: proxy.Pipe) -> None:
        if self.passed >= self._limit and any(len(data) > 8000 for _, data in pipe.held):
            self.upload_stalled.set()
        else:
            super()._pass_on(pipe)


class Scene(program.Case):
    heartbeat = f"{HEARTBEAT_SECONDS}s"

    def begin(self, ending: str) -> list["Holder"]:
        """Starts a coordinator and a holder in each language."""
        self.ending = ending
        self.start_coordinator()
        holders = [Holder(self, language) for language in LANGUAGES]
        for holder in holders:
            holder.expect_line("^holding")
            holder.call("put", key="doc/changed", value="rival")
        return holders

    def start_coordinator(self) -> None:
        ports = f"{BROADCAST_PORTS[0]}-{BROADCAST_PORTS[-1]}"
        self.server = self.serve(
            "--http", f"{HOST}:{HTTP_PORT}", "--timeout", program.REQUEST_TIMEOUT,
            listen=f"tcp://{HOST}:{PORT}",
            config=POLICIES % ("10m" if self.ending == "restart" else "100ms"),
            env=program.environment(WAGGLE_BROADCAST_PORTS=ports))


class Holder:
    def __init__(self, scene: Scene, language: str) -> None:
        self.scene = scene
        self.language = language
        self.writes = 1500 if language == "cpp" else 100  # an agent sends up to 1,024 at once
        self.left_behind: dict[object, object] = {}  # at its exit, by probe
        self._log = scene.directory / f"{language}.log"
        for key in ("doc/changed", "doc/unchanged"):
            self.call("put", key=key, value="first")
        self.call("claim", pattern="taken", ttl="10m")
        for _ in range(7):
            self.call("task_add", title="short")
        host = HOST
        if scene.ending in ("restart", "outage"):
            host = private_address(2 + LANGUAGES.index(language))
            self.link = Link(host)
            scene.addCleanup(self.link.close)
        executable, *arguments = self._command(host)
        with self._log.open("a") as log:
            self.process = scene.start(*arguments, language, scene.ending, int(program.PATIENCE),
                                       self.writes, program=executable, stderr=log)

    def _command(self, host: str) -> list[object]:
        endpoint = f"tcp://{host}:{PORT}"
        if self.language == "cpp":
            return [os.environ["WAGGLE_ENDINGS_HOLDER"], endpoint]
        if self.language != "typescript":
            return [sys.executable, HERE / "holder.py", self.language, endpoint]
        expires = self.scene.ending in ("exception", "outage")
        return ["node", HERE / "holder.mjs", f"{os.environ['WAGGLE_TYPESCRIPT']}/dist/index.js",
                f"{9 * HEARTBEAT_SECONDS}s" if expires else "5m",
                f"http://{host}:{HTTP_PORT}"]

    def run(self, command: str) -> None:
        self.process.send(command)
        self.process.wait_for(command)

    def stall_upload(self) -> None:
        self.process.send("upload")
        self.expect(lambda: self.link.upload_stalled.wait(program.PATIENCE), "the upload starts")

    def lines(self, pattern: str) -> list[str]:
        """The matches in its output so far."""
        return re.findall(pattern, self._log.read_text(), re.MULTILINE)

    def expect(self, condition: Callable[[], object], what: str, wait: bool = True) -> None:
        try:
            if wait:
                self.scene.until(condition, what)
            else:
                self.scene.assertTrue(condition(), what)
        except AssertionError as error:
            error.add_note(f"{self.language} printed:\n{self._log.read_text()[-5000:]}")
            raise

    def expect_line(self, pattern: str) -> None:
        what = f"a line matches {pattern}"
        self.expect(lambda: self.lines(pattern) or not self.running(), what)
        self.expect(lambda: self.lines(pattern), what, wait=False)

    def running(self) -> bool:
        return self.process.process.poll() is None

    def request(self, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
        server = http.client.HTTPConnection(HOST, HTTP_PORT, program.PATIENCE)
        with contextlib.closing(server):
            server.request(method, path, body, {"Content-Type": "application/json"})
            response = server.getresponse()
            return response.status, response.read()

    def call(self, operation: str, **arguments: object) -> Any:
        """Runs an operation as another client of its swarm."""
        status, body = self.request("POST", f"/v1/{operation}?swarm={self.language}",
                                    json.dumps(arguments))
        self.scene.assertIn(status, (200, 404) if operation == "get" else (200,), body)
        return json.loads(body)

    def value(self, key: str) -> Any:
        return self.call("get", key=key).get("value")

    def has_uploaded(self) -> bool:
        return self.request("GET", f"/v1/value?key=model&swarm={self.language}") == (200, MODEL)

    def has_session(self) -> bool:
        return any(one["agent"] == "holder" for one in self.call("agent_list")["agents"])

    def claims(self, glob: str) -> list[Any]:
        return [one for one in self.call("claim_list", glob=glob)["claims"] if one["held"]]

    def entities(self) -> dict[str, Any]:
        found = self.call("presence_near", space="yard")["entities"]
        return {one["entity"]: one for one in found if one["owner"] == "holder"}
