"""Drives the TypeScript package through typescript_agent.mjs."""

import os
import pathlib

from .http_member import member_ttl
from .member import MemberDriver, with_caller

SCRIPT = pathlib.Path(__file__).with_name("typescript_agent.mjs")
PACKAGE = pathlib.Path(os.environ.get("WAGGLE_TYPESCRIPT", ""), "dist/index.js")


class TypeScriptDriver(MemberDriver):
    ttl = property(member_ttl)
    storage = ""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        # It must have joined before a fault begins.
        self.session().call("status")

    def launch(self, endpoint):
        urls = [f"http://{address}" for address in self.service.http_addresses]
        return self.case.start(SCRIPT, PACKAGE, self.name, self.ttl, self.report, self.storage,
                               *urls, program="node")

    def abort_last_call(self):
        self._channel.send([{"op": "abort"}])

    def encode(self, calls, caller):
        return [with_caller(call, caller or "main") for call in calls]


class TypeScriptStorageDriver(TypeScriptDriver):
    """Works offline, with a local copy of all keys. Its membership outlasts any test."""

    ttl = "1h"
    storage = property(lambda self: self.case.directory / self.name)
