"""Runs service.py through kills of its workers and the coordinator, and checks what it did."""

import collections
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import waggle

PROGRAM = shutil.which(os.environ.get("WAGGLE", "waggle")) or sys.exit("waggle is not built")
REQUESTS = [f"r{number}" for number in range(int(sys.argv[1]) if sys.argv[1:] else 200)]
CANCELLED, POOR, REVIEWED = REQUESTS[1::10], REQUESTS[2::10], REQUESTS[3]


def check(holds: bool, claim: str) -> None:
    print(f"{'ok' if holds else 'FAILED'}: {claim}", flush=True)
    if not holds:
        sys.exit(1)


def start(*command: str | pathlib.Path) -> subprocess.Popen[bytes]:
    process = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)
    return process


with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
    address, log = f"ipc://{folder}/waggle", pathlib.Path(folder, "log")
    for name in [name for name in os.environ if name.startswith("WAGGLE_")]:
        del os.environ[name]
    os.environ.update(WAGGLE_COORDINATOR=address, WAGGLE_CONFIG=os.devnull)
    work = [sys.executable, str(pathlib.Path(__file__).with_name("service.py")), str(log)]
    commands = [[PROGRAM, "serve", "--listen", address, "--store", f"{folder}/store"], work, work]
    processes = [start(*commands[0])]
    lead = stack.enter_context(waggle.Agent("lead", timeout=120))
    for request in REQUESTS:
        lead.task_add("plan", task_id=request, fair="acme", retries=20, backoff=0.1,
                      body={"question": "bees", "review": request == REVIEWED},
                      budget="0.02" if request in POOR else "1")
    lead.task_add("plan", task_id="small", body={"question": "wasps"}, fair="ada", retries=20)
    processes += [start(*command) for command in commands[1:]]
    lead.task_wait("small", tree=True)
    print(subprocess.check_output([PROGRAM, "task", "tree", "small"], text=True))
    check(lead.task_counts()["ready"] > len(REQUESTS) / 2,
          f"a customer with one request is not kept behind one with {len(REQUESTS)}")

    for request in CANCELLED:
        with contextlib.suppress(waggle.Denied):  # it has ended
            lead.task_cancel(request)
    cancelled_at = time.time() * 1000
    for victim in (1, 0, 2, 1, 0):
        time.sleep(0.3)
        processes[victim].kill()
        processes[victim].wait()
        processes[victim] = start(*commands[victim])
    with lead.changes(f"question/{REVIEWED}.report", since=0, timeout=120) as questions:
        print(f"A person is asked about '{next(iter(questions)).value}', and approves.")
    lead.put(f"answer/{REVIEWED}.report", "yes")
    lead.task_wait([request for request in REQUESTS if request not in POOR], tree=True)

    trees = {request: lead.task_tree(request).tasks for request in CANCELLED + POOR}
    check(all(run["started_ms"] <= cancelled_at for request in CANCELLED for task in trees[request]
              for run in task["runs"]), "no task has started after its tree was cancelled")
    check(all(sum(run["outcome"] == "done" for task in trees[request] for run in task["runs"]) < 5
              for request in POOR), "a request stops at its budget, after the calls in flight")
    for request in POOR:
        lead.task_budget(request, 1)
    check(lead.task_wait(POOR, tree=True)["all_done"], "it goes on once the budget is raised")
    seen: collections.Counter[str] = collections.Counter()
    for line in log.read_text().splitlines():
        seen[line] += 1
        seen["repeated"] += line.startswith("asked") and line.replace("asked", "answered") in seen
    check(seen["repeated"] == 0, "no finished step has run again")
    check(max(seen[f"mailed {one}.report"] for one in REQUESTS) == 1, "no report was mailed twice")
