"""Drives an MCP session at /mcp."""

import itertools

from .http_api import send
from .http_member import Gone, HttpMemberDriver
from .mcp import INITIALIZE, INITIALIZED, tool_call, tool_result

ACCEPT = {"Accept": "application/json, text/event-stream"}


class McpHttpDriver(HttpMemberDriver):
    knows_callers = False
    _ids = itertools.count(1)

    def join(self, address):
        response = send(address, f"/mcp?id={self.name}&ttl={self.ttl}", INITIALIZE, ACCEPT)
        if "result" not in response:
            return None
        headers = {**ACCEPT, "Mcp-Session-Id": response.headers["Mcp-Session-Id"],
                   "MCP-Protocol-Version": response["result"]["protocolVersion"]}
        send(address, "/mcp", INITIALIZED, headers)
        return headers

    def start(self, calls):
        """Concurrent requests have no order, so this makes the calls one after another."""
        return [lambda reply=reply: reply for reply in self.connect()(calls, None)]

    def leave(self):
        address, headers = self._membership
        send(address, "/mcp", None, headers, "DELETE")

    def call(self, address, headers, op, **arguments):
        response = send(address, "/mcp", tool_call(next(self._ids), op, **arguments), headers)
        if response.status == 404:
            raise Gone
        return response if response.status is None else tool_result(response)
