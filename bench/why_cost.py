"""Measures the coordinator's CPU time for one `waggle why` in a swarm with 100,000 tasks.

Usage: why_cost.py PROGRAM
"""

import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

TASKS = 100_000
REPEATS = 10
RULES = """
[[rule]]
agents = ["loader", "~client"]
allow = ["read", "write", "claim"]
[[rule]]
agents = ["reader"]
keys = ["~task/job-*"]
allow = ["read"]
"""
SHAPES: dict[str, Callable[[int], dict[str, object]]] = {
    "ready": lambda n: {},
    "mixed": lambda n: {"needs": [f"skill-{n % 100}"], "group": f"group-{n % 1000}",
                        "concurrency": 1},
    "chain": lambda n: {"after": [f"job-{n - 1}"]} if n else {},
}
QUESTIONS: dict[str, tuple[str, dict[str, object]]] = {
    "swarm": ("loader", {}),
    "last task": ("loader", {"subject": f"job-{TASKS - 1}"}),
    "swarm, under access rules": ("reader", {}),
}


def cpu_millis(pid: int) -> float:
    threads = Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e6


def measure(program: str, shape: str, rules: str) -> None:
    serve = [program, "serve", "--memory", "--json", "--listen", "tcp://127.0.0.1:0",
             "--access-rules", rules]
    with subprocess.Popen(serve, stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout
            waggle = [program, "--coordinator", json.loads(server.stdout.readline())["endpoint"]]

            def calls(agent: str, lines: list[dict[str, object]]) -> bytes:
                return subprocess.check_output(
                    [*waggle, "agent", "run", "--id", agent, "--timeout", "5m",
                     "--partial", "--drain", "5m"],
                    input="".join(json.dumps(line) + "\n" for line in lines).encode())

            for start in range(0, TASKS, 10_000):
                calls("loader", [{"op": "task_add", "task_id": f"job-{n}", "title": "t",
                                  "retries": 0, **SHAPES[shape](n)}
                                 for n in range(start, start + 10_000)])
            subprocess.run([*waggle, "task", "run", "--count", "1", "--", "false"],
                           capture_output=True)
            assert f'"tasks":{TASKS}'.encode() in calls("loader", [{"op": "swarm_summary"}])
            for label, (agent, subject) in QUESTIONS.items():
                before = cpu_millis(server.pid)
                answers = calls(agent, [{"op": "why", "min_age": "0s", **subject}] * REPEATS)
                assert answers.count(b'"findings"') == REPEATS
                print(f"{shape}, {label}: {(cpu_millis(server.pid) - before) / REPEATS:.1f} ms")
        finally:
            server.kill()


if __name__ == "__main__":
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(RULES)
        file.flush()
        for name in SHAPES:
            measure(sys.argv[1], name, file.name)
