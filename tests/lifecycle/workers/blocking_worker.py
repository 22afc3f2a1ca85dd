"""A worker for ../table_test.py.    usage: blocking_worker.py ENDPOINT TIMEOUT TTL GRACE COUNT"""

import pathlib
import subprocess
import sys
import time
from collections.abc import Callable

import waggle


def until(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.01)


def work(task: waggle.Task) -> object:
    pathlib.Path("started").touch()
    match task.title:
        case "hang":
            until(lambda: task.stop_reason)
            pathlib.Path("stopping").touch()
            until(pathlib.Path("go").exists)
            task.check()
        case "report":
            agent.task_done(task.id, result=1)
        case "fail":
            raise RuntimeError("broken")
        case "give up":
            raise waggle.PermanentFailure("hopeless")
        case "large":
            return "x" * 300_000
        case "huge":
            return "x" * 20_000_000
        case "garbled":
            return object()
        case "exit":
            sys.exit(2)
        case "ramble":
            raise RuntimeError("0" * 3000)
        case "child":
            subprocess.run(["sh", "child.sh"], check=True)
        case "ignore":
            until(pathlib.Path("go").exists)
            task.check()
        case "return":
            with open("runs", "a") as runs:
                print(file=runs)
            return agent.claim_release(task.pattern, token=task.token)
        case "look":
            return f"{task.attempt} {task.outcomes['before']['state']} {task.results_omitted[0]}"
    until(pathlib.Path("go").exists)
    pathlib.Path("finished").touch()
    return 7


endpoint, timeout, ttl, grace, count = sys.argv[1:]
with waggle.Agent("worker", endpoint, timeout=timeout) as agent:
    print("t:", *agent.work(work, count=int(count), ttl=ttl, grace=f"{grace}ms"), file=sys.stderr)
    sys.stdin.read()
