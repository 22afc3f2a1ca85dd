"""A worker of a research service. Each request is a tree of tasks: a plan, searches and a report.

usage: service.py LOG
"""

import sys
import time
from collections.abc import Callable
from typing import Any

import waggle

PRICE = "0.01"


def log(*words: str) -> None:
    with open(sys.argv[1], "a") as file:
        file.write(" ".join(words) + "\n")


def ask_model(task: waggle.Task, prompt: str) -> Any:
    """Asks a mock model in a step, so that a retry does not pay again."""
    def call() -> list[str]:
        log("asked", task.id)
        time.sleep(0.02)
        task.charge(PRICE)
        return [f"{prompt}, part {n}" for n in range(3)]

    answer = task.step("model", call)
    log("answered", task.id)
    return answer


def ask_person(task: waggle.Task, question: str) -> Any:
    agent.put(f"question/{task.id}", question)
    while (answer := agent.get(f"answer/{task.id}")) is None:
        task.check()
        time.sleep(0.05)
    return answer


def plan(task: waggle.Task) -> None:
    searches = [task.spawn("search", name=str(n), body=topic)
                for n, topic in enumerate(ask_model(task, task.body["question"]))]
    task.spawn("report", name="report", body=task.body, after=searches)


def report(task: waggle.Task) -> str:
    draft = ask_model(task, f"a summary of {len(task.results)} searches")[0]
    if task.body.get("review") and task.step("review", lambda: ask_person(task, draft)) != "yes":
        return "withheld"
    try:
        task.step("mail", lambda: log("mailed", task.id), once=True)
    except waggle.MayHaveHappened:
        return "perhaps sent"
    return "sent"


WORK: dict[str, Callable[[waggle.Task], Any]] = {
    "plan": plan, "search": lambda task: ask_model(task, task.body), "report": report}

with waggle.Agent("researcher", any_instance=True, offline=True) as agent:
    agent.work(lambda task: WORK[task.title](task), workers=8, wait=None, ttl=5)
