"""Drives `waggle mcp`."""

from services import CALL_TIMEOUT

from .member import MemberDriver

TOOLS = {
    "get": "state_read", "list": "state_read",
    **dict.fromkeys(["put", "patch", "delete", "incr", "add", "remove", "append", "group"],
                    "state_write"),
    "claim_list": "swarm",
    "claim": "claim", "claim_renew": "claim", "claim_release": "claim",
    **dict.fromkeys(["task_add", "task_claim", "task_done", "task_fail", "task_retry",
                     "task_cancel"], "task_write"),
    "task_list": "task_read", "task_show": "task_read",
    "message_send": "message", "message_receive": "message", "message_ack": "message",
    "offer": "sync", "withdraw": "sync", "sync": "sync",
    "presence_near": "presence_read",
    "result_read": "result_read",
}
INITIALIZE = {"jsonrpc": "2.0", "id": 0, "method": "initialize",
              "params": {"protocolVersion": "2025-11-25", "capabilities": {},
                         "clientInfo": {"name": "guarantees", "version": "1"}}}
INITIALIZED = {"jsonrpc": "2.0", "method": "notifications/initialized"}


class McpDriver(MemberDriver):
    knows_callers = False

    def launch(self, endpoint):
        process = self.case.start("mcp", "--id", self.name, "--coordinator", endpoint,
                                  "--timeout", CALL_TIMEOUT)
        process.send(INITIALIZE, INITIALIZED)
        return process

    def encode(self, calls, caller):
        return [tool_call(**call) for call in calls]

    def decode(self, event):
        return tool_result(event)


def tool_result(response):
    if "error" in response:
        raise AssertionError(f"JSON-RPC error: {response}")
    return response["result"]["structuredContent"]


def tool_call(id, op, **arguments):
    tool = TOOLS.get(op, "advanced")
    if tool == "advanced":
        arguments = {"arguments": arguments}
    if tool != "result_read":
        arguments = {"action": op, **arguments}
    return {"jsonrpc": "2.0", "id": id, "method": "tools/call",
            "params": {"name": tool, "arguments": arguments}}
