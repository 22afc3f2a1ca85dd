"""Shows the MCP tool calls with which a planner hands a task to a worker.

usage: mcp_tasks.py [PROGRAM]
"""

import contextlib
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

PROGRAM = sys.argv[1] if len(sys.argv) > 1 else "waggle"
META = {"io.modelcontextprotocol/protocolVersion": "2026-07-28",
        "io.modelcontextprotocol/clientCapabilities": {}}


@contextlib.contextmanager
def coordinator() -> Iterator[str]:
    command = [PROGRAM, "serve", "--memory", "--json", "--listen", "tcp://127.0.0.1:0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        assert server.stdout
        try:
            yield json.loads(server.stdout.readline())["endpoint"]
        finally:
            server.terminate()


@contextlib.contextmanager
def mcp_client(name: str, endpoint: str) -> Iterator[Callable[..., Any]]:
    def call(tool: str, **arguments: Any) -> Any:
        assert server.stdout
        print(f"{name}: {tool} {json.dumps(arguments)}")
        request = {"jsonrpc": "2.0", "id": arguments["action"], "method": "tools/call",
                   "params": {"name": tool, "arguments": arguments, "_meta": META}}
        print(json.dumps(request), file=server.stdin, flush=True)
        result = json.loads(server.stdout.readline())["result"]
        if result["isError"]:
            sys.exit(result["structuredContent"]["text"])
        return result["structuredContent"]

    with subprocess.Popen([PROGRAM, "mcp", "--id", name, "--coordinator", endpoint], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        yield call


def main() -> None:
    with (coordinator() as endpoint, mcp_client("planner", endpoint) as planner,
          mcp_client("worker", endpoint) as worker):
        added = planner("task_write", action="task_add", title="count words", body="to be or not")
        claimed = worker("task_write", action="task_claim", wait="10s")
        words = len(claimed["task"]["body"].split())
        worker("task_write", action="task_done", task_id=claimed["task_id"], result=words)
        task = planner("task_read", action="task_show", task_id=added["task_id"])
        print(f"the task is {task['state']}: {task['result']} words")


if __name__ == "__main__":
    main()
