"""Runs a small, busy swarm to look at in the dashboard, until it is interrupted."""

import argparse
import contextlib
import itertools
import json
import math
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

NAMES = ["scout-ada", "scout-bo", "scout-cy", "forager-di", "forager-eli", "guard-fay"]
SITES = ["old oak", "barn loft", "chimney"]
FLOWERS = ["clover", "lavender", "heather", "linden"]
TICK_SECONDS = 0.25
POLICIES = """
[[policy]]
prefix = "nest/"
strategy = "quorum"
otherwise = "lww"

[[policy]]
prefix = "plan/"
strategy = "manual"

[[schedule]]
name = "nectar"
keys = ["nectar/*"]
every = "45s"
"""


class Waggle:
    """A waggle process that speaks JSON lines."""

    def __init__(self, stack: contextlib.ExitStack, *arguments: str | Path) -> None:
        environment = {k: v for k, v in os.environ.items() if not k.startswith("WAGGLE_")}
        child = stack.enter_context(subprocess.Popen(
            [os.environ.get("WAGGLE", "waggle"), *arguments], env=environment, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, process_group=0))
        stack.callback(child.kill)
        assert child.stdin and child.stdout
        self.input, self.output = child.stdin, child.stdout
        self.ids = itertools.count()

    def next_event(self) -> Any:
        return json.loads(self.output.readline() or sys.exit("waggle exited unexpectedly"))

    def call(self, op: str, **arguments: Any) -> Any:
        """Returns the final reply, which may be a refusal: the viewer can change things too."""
        call_id = next(self.ids)
        print(json.dumps({"op": op, "id": call_id, **arguments}), file=self.input, flush=True)
        while True:
            event = self.next_event()
            if event.get("id") == call_id and event["event"] != "queued":
                return event


class Hive:
    def __init__(self, agents: list[Waggle]) -> None:
        self.agents = agents
        self.leader = agents[0]
        self.tasks: dict[Waggle, str] = {}

    def set_up(self) -> None:
        for name, agent in zip(NAMES, self.agents):
            agent.call("claim", pattern=f"reports/{name}")
        self.leader.call("presence_set", space="meadow", entity="hive", position=[0, 0],
                         type="static", status="home")
        self.leader.call("task_add", task_id="repair-comb", title="Repair the east comb")
        self.leader.call("task_claim", of="repair-comb")
        self.leader.call("task_fail", task_id="repair-comb", why="out of wax", retry=False)
        self.leader.call("task_add", task_id="fill-comb", title="Fill the east comb",
                         after=["repair-comb"])
        self.leader.call("node_create", tree="map", node="meadow", content="South of the hive")
        for flower in FLOWERS:
            self.leader.call("node_create", tree="map", node=flower, parent="meadow", type="patch",
                             content=f"A patch of {flower}", metadata={"metres": 40 * len(flower)})
        for number in range(1, 10):
            self.add_task(number)

    def add_task(self, number: int) -> None:
        self.leader.call("task_add", task_id=f"forage-{number:04}", body={"trips": number % 5 + 1},
                         title=f"Collect {random.choice(FLOWERS)} nectar")

    def report(self, tick: int) -> None:
        for _ in range(round(random.uniform(5, 9) + 4 * math.sin(tick / 17))):
            random.choice(self.agents).call("incr", key=f"nectar/{random.choice(FLOWERS)}")
        turn = tick % len(NAMES)
        self.agents[turn].call("put", key=f"reports/{NAMES[turn]}", value={
            "field": "meadow", "flower": random.choice(FLOWERS), "trips": tick // 20})

    def fly(self, tick: int) -> None:
        for number in range(3 * len(self.agents)):
            radius, turn_rate = 25 + 4 * number, (-1) ** number * 0.06
            angle = 2.4 * number + turn_rate * tick * TICK_SECONDS
            x, y = radius * math.cos(angle), radius * math.sin(angle)
            self.agents[number // 3].call(
                "presence_set", space="meadow", entity=f"bee-{number + 1:02}",
                position=[1.4 * x, y], velocity=[-1.4 * turn_rate * y, turn_rate * x],
                status="busy" if number % 4 == 0 else "active", attributes={"pollen": number % 7})

    def work(self, tick: int) -> None:
        worker = random.choice(self.agents)
        if task := self.tasks.pop(worker, None):
            worker.call("task_done", task_id=task, result={"mg": random.randint(20, 60)})
            self.add_task(10 + tick)
        self.tasks[worker] = worker.call("task_claim").get("task_id", "")

    def choose_nest(self, _tick: int) -> None:
        appeal = random.sample([5, 2, 1], len(SITES))
        for agent, site in zip(self.agents, random.choices(SITES, appeal, k=len(NAMES))):
            agent.call("offer", key="nest/site", value=site)
        self.leader.call("sync", keys=["nest/site"])

    def disagree(self, _tick: int) -> None:
        for key in ("plan/move", "plan/winter"):
            if self.leader.call("conflict_page", match=key).get("result", {}).get("items"):
                continue
            plans = [{"site": site, "depart": "dawn", "scouts": random.randint(8, 9), "queen": True}
                     for site in random.sample(SITES, 3)]
            self.leader.call("put", key=key, value=plans[0])
            for agent, plan in zip(self.agents[1:], plans[1:]):
                agent.call("offer", key=key, value=plan)
            self.leader.call("sync", keys=[key])

    def vote(self, tick: int) -> None:
        proposal = f"move-{tick:05}"
        self.leader.call("propose", proposal_id=proposal, open_for="2m", electorate=NAMES,
                         title=f"Move to the {random.choice(SITES)}")
        for agent in random.sample(self.agents, random.randint(3, 6)):
            agent.call("vote", proposal_id=proposal, vote=random.choice(["for", "for", "against"]))

    def step(self, tick: int) -> None:
        periods = {self.report: 1, self.fly: 2, self.work: 8, self.disagree: 120, self.vote: 80,
                   self.choose_nest: 32}
        for activity, period in periods.items():
            if tick % period == 0:
                activity(tick)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev demo --dashboard", description=__doc__)
    parser.add_argument("--port", type=int, default=4680, help="HTTP port; 0 picks a free one")
    port = parser.parse_args().port
    random.seed(1)
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="waggle-demo-")))
        (directory / "waggle.toml").write_text(POLICIES)
        ready = Waggle(stack, "serve", "--json", "--listen", "tcp://127.0.0.1:0",
                       "--http", f"127.0.0.1:{port}", "--data", directory / "store",
                       "--config", directory / "waggle.toml").next_event()
        hive = Hive([Waggle(stack, "agent", "run", "--id", name, "--coordinator", ready["endpoint"])
                     for name in NAMES])
        for agent in hive.agents:
            while agent.next_event().get("state") != "attached":
                pass
        hive.set_up()
        hive.step(0)
        print(f"Dashboard: {ready['http']}/\n"
              f"Commands:  export WAGGLE_COORDINATOR={ready['endpoint']}\n"
              "Press Ctrl-C to stop.", flush=True)
        for tick in itertools.count(1):
            time.sleep(TICK_SECONDS)
            hive.step(tick)


if __name__ == "__main__":
    main()
