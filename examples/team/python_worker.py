"""A worker that uses the Python package.

usage: python_worker.py [TASK]    with TASK, it takes that one and then waits to be killed
"""

import os
import pathlib
import subprocess
import sys
import time

import model
import waggle

EDIT = pathlib.Path(__file__).with_name("edit.sh")


def write_notes(agent: waggle.Agent, task: waggle.Task) -> None:
    task.result = model.ask(task.id)
    agent.incr("cost", float(model.PRICE))
    with agent.hold(path=task.body["file"], wait="1m"):
        subprocess.run(["sh", EDIT, task.body["file"], task.result], check=True)
    agent.message_send("lead", f"finished {task.id}")


def summarize(agent: waggle.Agent, task: waggle.Task) -> None:
    """Has the results of all other tasks reviewed by whoever can do that."""
    asked = agent.message_send(capability="review", body={"review": task.results})
    [reply] = agent.message_receive("1m", reply_to=asked["message_id"])["messages"]
    agent.message_ack(reply["message_id"])
    task.result = f"{reply['from']} says: {reply['body']}"


def do_task(agent: waggle.Agent, task: waggle.Task) -> None:
    (summarize if task.id == "summary" else write_notes)(agent, task)


def stall(agent: waggle.Agent, task_id: str) -> None:
    with (agent.next_task(["python"], of=task_id, ttl=2) as task,
          agent.hold(path=task.body["file"], ttl=2)):
        agent.message_send("lead", f"editing {task.body['file']}")
        time.sleep(600)


def main() -> None:
    with waggle.Agent(os.environ["WAGGLE_AGENT"]) as agent:
        if len(sys.argv) > 1:
            stall(agent, sys.argv[1])
        agent.agent_describe("writer", capabilities=["python"])
        while not agent.message_receive()["messages"]:  # the only other message is "stop"
            agent.work(lambda task: do_task(agent, task), ["python"], wait=0.3)


if __name__ == "__main__":
    main()
