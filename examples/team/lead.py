"""Leads a team of scripted workers that edit one git repository, and checks what they did.

$WAGGLE names the program. docs/start/orchestrate-agents.md explains each step.
"""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from decimal import Decimal

import model
import waggle
from repository import Repository

HERE = pathlib.Path(__file__).resolve().parent
KINDS = ("python", "mcp", "shell")
NEEDS = {f"{topic}.{part + 1}": KINDS[(index + part) % 3]
         for index, topic in enumerate(("parser", "lexer", "tests")) for part in range(3)}
NEEDS["readme.1"] = "shell"
KILLED_IN, HANGS_IN = "parser.1", "readme.1"
WORKERS = {"pia": [sys.executable, "python_worker.py"], "max": [sys.executable, "mcp_worker.py"],
           "sam": ["sh", "shell_worker.sh"]}


def file_of(task_id: str) -> str:
    return f"src/{task_id.partition('.')[0]}.txt"


def check(holds: bool, claim: str) -> None:
    print(f"{'ok' if holds else 'FAILED'}: {claim}")
    if not holds:
        sys.exit(1)


def isolate_environment(coordinator: str, service: str) -> None:
    """Keeps the user's own settings for Waggle and git away from the workers."""
    program = shutil.which(os.environ.get("WAGGLE", "waggle")) or sys.exit("waggle is not built")
    for name in [name for name in os.environ if name.startswith(("WAGGLE_", "GIT_"))]:
        del os.environ[name]
    os.environ.update(
        WAGGLE_COORDINATOR=coordinator, WAGGLE_CONFIG=os.devnull, MODEL_URL=service,
        PYTHON=sys.executable, GIT_CONFIG_GLOBAL=os.devnull, GIT_CONFIG_NOSYSTEM="1",
        PATH=f"{pathlib.Path(program).resolve().parent}{os.pathsep}{os.environ['PATH']}")


@contextlib.contextmanager
def worker(name: str, command: list[str],
           repository: Repository) -> Iterator[subprocess.Popen[bytes]]:
    runner, script, *arguments = command
    with (tempfile.TemporaryFile("w+") as log,
          subprocess.Popen([runner, HERE / script, *arguments], cwd=repository.add_worktree(name),
                           env={**os.environ, "WAGGLE_AGENT": name}, stdin=subprocess.DEVNULL,
                           stderr=log, start_new_session=True) as process):
        try:
            yield process
        except BaseException:
            log.seek(0)
            print(f"--- {name}\n{log.read()}", end="", file=sys.stderr)
            raise
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)


def split_work(lead: waggle.Agent) -> None:
    for task_id, kind in NEEDS.items():
        lead.task_add(f"write notes on {task_id}", task_id=task_id, body={"file": file_of(task_id)},
                      needs=[kind], group="model", concurrency=model.ADMITTED, backoff=0.1,
                      deadline="5s" if task_id == HANGS_IN else "1m")
    lead.task_add("summarize", task_id="summary", needs=["python"], after=list(NEEDS))
    print(f"lead: added {len(NEEDS)} tasks and a summary that waits for them")


def read_messages(lead: waggle.Agent) -> list[str]:
    messages = lead.message_receive("1m")["messages"]
    if not messages:
        sys.exit("no worker has reported for a minute")
    for message in messages:
        print(f"{message['from']}: {message['body']}")
    lead.message_ack([message["message_id"] for message in messages])
    return [message["body"] for message in messages]


def kill_a_worker(lead: waggle.Agent, repository: Repository) -> None:
    with worker("kim", [*WORKERS["pia"], KILLED_IN], repository) as kim:
        read_messages(lead)
        refused = repository.try_commit(file_of(KILLED_IN))
        print(f"lead: git commit\n  {refused.stderr.partition(chr(10))[0]}")
        check(refused.returncode != 0 and "kim" in refused.stderr, "the guard names the holder")
        kim.kill()
        print(f"lead: killed kim in the middle of {KILLED_IN}")


def supervise(lead: waggle.Agent, repository: Repository) -> dict[str, str]:
    """Returns the result of each task."""
    with contextlib.ExitStack() as stack:
        team = [stack.enter_context(worker(name, command, repository))
                for name, command in WORKERS.items()]
        unreported = {f"finished {task_id}" for task_id in NEEDS}
        while unreported:
            unreported.difference_update(read_messages(lead))
        ended = lead.task_wait([*NEEDS, "summary"], wait="1m")
        print(subprocess.check_output(["waggle", "agent", "ls"], text=True), end="")
        lead.message_send(all=True, body="stop")
        check(all(process.wait(60) == 0 for process in team), "all workers stopped when told to")
    return {task["id"]: task.get("result", "") for task in ended["tasks"]}


def verify(lead: waggle.Agent, results: dict[str, str], repository: Repository,
           service: model.Service) -> None:
    check(all(results[task_id] == f"notes on {task_id}" for task_id in NEEDS)
          and f"all {len(NEEDS)} results" in results["summary"],
          f"every result arrived; {results['summary']}")
    for task_id in (HANGS_IN, KILLED_IN):
        failures = lead.task_show(task_id).get("failures", [])
        check(bool(failures), f"{task_id} was retried: {failures and failures[0]['why']}")
    check(service.refused == 0, f"no call was refused; at most {service.most} ran at once")
    check(not repository.had_collisions()
          and all(results[task_id] in repository.lines(file_of(task_id)) for task_id in NEEDS),
          "no two workers edited one file at once, and every edit is in git")
    cost = Decimal(str(lead.get("cost")))
    check(cost == service.answered * Decimal(model.PRICE), f"{service.answered} calls cost {cost}")


def main() -> None:
    with (tempfile.TemporaryDirectory(prefix="waggle-team-") as directory,
          waggle.SwarmCoordinator(data=f"{directory}/store") as coordinator,
          model.Service() as service):
        threading.Thread(target=service.serve_forever, daemon=True).start()
        isolate_environment(coordinator.endpoint, service.url)
        repository = Repository(pathlib.Path(directory), map(file_of, NEEDS))
        with waggle.Agent("lead") as lead:
            lead.agent_describe("lead", status="waiting for results")
            split_work(lead)
            kill_a_worker(lead, repository)
            verify(lead, supervise(lead, repository), repository, service)
        service.shutdown()


if __name__ == "__main__":
    main()
