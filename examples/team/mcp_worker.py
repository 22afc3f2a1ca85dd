"""A worker that makes the tool calls which a model would make over MCP."""

import itertools
import json
import os
import pathlib
import subprocess
from typing import Any

import model

EDIT = pathlib.Path(__file__).with_name("edit.sh")
META = {"io.modelcontextprotocol/protocolVersion": "2026-07-28",
        "io.modelcontextprotocol/clientCapabilities": {}}
Result = dict[str, Any]


class Tools:
    def __init__(self, server: subprocess.Popen[str]) -> None:
        self._server = server
        self._ids = itertools.count()

    def attempt(self, tool: str, action: str, **arguments: Any) -> Result:
        assert self._server.stdout
        call = {"name": tool, "arguments": {"action": action, **arguments}, "_meta": META}
        request = {"jsonrpc": "2.0", "id": next(self._ids), "method": "tools/call", "params": call}
        print(json.dumps(request), file=self._server.stdin, flush=True)
        return dict(json.loads(self._server.stdout.readline())["result"]["structuredContent"])

    def call(self, tool: str, action: str, **arguments: Any) -> Result:
        result = self.attempt(tool, action, **arguments)
        if not result["ok"]:
            raise RuntimeError(result["text"])
        return result


def write_notes(tools: Tools, task_id: str, file: str) -> None:
    answer = model.ask(task_id)
    tools.call("state_write", "incr", key="cost", amount=float(model.PRICE))
    tools.call("claim", "claim", path=file, wait="20s")
    subprocess.run(["sh", EDIT, file, answer], check=True)
    tools.call("claim", "claim_release", path=file)
    tools.call("message", "message_send", to="lead", body=f"finished {task_id}")
    tools.call("task_write", "task_done", task_id=task_id, result=answer)


def answer_messages(tools: Tools) -> bool:
    """False once it has been told to stop."""
    for message in tools.call("message", "message_receive")["messages"]:
        if message["body"] == "stop":
            return False
        tools.call("message", "message_send", reply_to=message["message_id"],
                   body=f"all {len(message['body']['review'])} results look good")
        tools.call("message", "message_ack", message_id=message["message_id"])
    return True


def main() -> None:
    with subprocess.Popen(["waggle", "mcp", "--id", os.environ["WAGGLE_AGENT"]], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        tools = Tools(server)
        tools.call("message", "agent_describe", role="reviewer", capabilities=["mcp", "review"])
        while True:
            result = tools.attempt("task_write", "task_claim", can=["mcp"], wait="300ms")
            if result["ok"]:
                write_notes(tools, result["task_id"], result["task"]["body"]["file"])
            # Every result mentions unread messages, so there is no need to ask for them.
            notices = {notice["event"] for notice in result.get("notices", ())}
            if "unread_messages" in notices and not answer_messages(tools):
                return


if __name__ == "__main__":
    main()
