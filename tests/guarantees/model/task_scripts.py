"""Follows the script of a model of tasks, under the variations of the invariance test."""

import os
from typing import Any

import program
from invariance.compare import VariedSwarm
from invariance.variations import Variation
from replicas import Replica

from .steps import Actor, Setup, Step

SEEDS = int(os.environ.get("WAGGLE_TASK_SEEDS", "1"))
NAMES = ("ada", "eve")
BY_HOLDER = ("task_spawn", "task_done", "task_fail", "task_charge", "task_set_step")


class TaskScripts:
    """For a test case that has `script` and `in_model_terms`.

    A script yields an actor, its call, and the model's answer.
    """

    def check(self, first_seed: int, front_ends: tuple[str, str], **varied: Any) -> None:
        actors = tuple(Actor(name, front_end, proxied="cuts" in varied)
                       for name, front_end in zip(NAMES, front_ends))
        for seed in range(first_seed, first_seed + SEEDS):
            case = program.Case()
            case.setUp()
            try:
                self.follow(seed, VariedSwarm(case, Setup((), actors), Variation(**varied)))
            finally:
                case.doCleanups()

    def follow(self, seed: int, swarm: VariedSwarm) -> None:
        tokens: dict[str, int] = {}
        steps = []
        for number, (actor, call, expected) in enumerate(self.script(seed), 1):
            if call["op"] in BY_HOLDER:
                call["token"] = tokens[call.get("parent") or call["task_id"]]
            steps.append(Step(number, actor, (call,)))
            swarm.disturb(steps[-1])
            swarm.start_step(steps[-1])
            found = self.in_model_terms(swarm.reply((number, 0)))
            self.assertEqual({name: found.get(name) for name in expected}, expected,
                             "\n".join([f"seed {seed}", *(str(step)[:200] for step in steps)]))
            if call["op"] == "task_claim" and expected["ok"]:
                tokens[found["task_id"]] = found["token"]

    def test_restarts_of_the_coordinator_change_no_answer(self) -> None:
        self.check(100, ("json_lines", "python"),
                   faults=((40, "kill_and_restart"), (80, "stop_and_restart")))

    def test_agents_without_a_replica_get_the_same_answers(self) -> None:
        self.check(200, ("json_lines", "python"), replica=Replica(subscription="unused/*"))

    def test_cut_links_change_no_answer(self) -> None:
        self.check(300, ("json_lines", "json_lines"), cuts=(40, 80))

    def test_remote_front_ends_get_the_same_answers(self) -> None:
        self.check(400, ("mcp", "typescript"))
