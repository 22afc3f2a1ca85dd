"""Random calls on trees of tasks get the model's answers, also through restarts and cuts."""

import random
from collections.abc import Iterator

import program
from model.spec.task_trees import Trees
from model.spec.tasks import Fields
from model.task_scripts import BY_HOLDER, NAMES, TaskScripts

STEPS = 170
WEIGHTS = {"task_add": 2, "task_claim": 9, "task_spawn": 8, "task_done": 3, "task_fail": 2,
           "task_retry": 1, "task_charge": 3, "task_budget": 1, "task_set_step": 2,
           "task_cancel": 1, "task_tree": 4}


def draw_call(draw: random.Random, op: str, actor: str, trees: Trees) -> Fields | None:
    """Returns the arguments, or None if the call makes no sense now. Ada adds all roots."""
    recent = list(trees.tasks)[-8:]
    held = [name for name, task in trees.tasks.items() if task.holder == actor]
    new = {"title": "t", "retries": 1_000, "backoff": "0s",
           **({"after_tree": [draw.choice(recent)]} if recent and draw.random() < 0.25 else {}),
           **({"budget": 0.3} if draw.random() < 0.3 else {})}
    if op == "task_add":
        return {"task_id": f"t{len(trees.tasks)}", **new} if actor == "ada" else None
    if not (held if op in BY_HOLDER else recent):
        return None
    name = draw.choice(held if op in BY_HOLDER else recent)
    root = trees.line(name)[-1]
    match op:
        case "task_spawn":
            return {"parent": name, "name": str(len(trees.tasks)), **new}
        case "task_claim" if not trees.tasks[name].holder:
            return {"task_id": name, "ttl": "1h", "keep_place": True}
        case "task_done" | "task_retry":
            return {"task_id": name}
        case "task_fail":
            return {"task_id": name, "retry": draw.random() < 0.7}
        case "task_charge":
            return {"task_id": name, "amount": draw.choice([0.1, 0.2])}
        case "task_set_step":
            return {"task_id": name, "name": draw.choice("ab"), "result": draw.randint(1, 2)}
        case "task_budget" if actor == "ada":
            return {"task_id": draw.choice([name, root]), "amount": draw.choice([0.2, 1])}
        # Only in a tree does cancelled work keep its claim, which the model relies on.
        case "task_cancel" if actor == "ada" and (
                len(trees.members(root)) > 1 or not trees.tasks[root].holder):
            return {"task_id": draw.choice([name, root]), "dependents": True}
        case "task_tree":
            return {"task_id": root}
    return None


def script(seed: int) -> Iterator[tuple[str, Fields, Fields]]:
    """Yields an actor, its call, and the model's answer."""
    draw, trees = random.Random(seed), Trees()
    for op in draw.choices(list(WEIGHTS), list(WEIGHTS.values()), k=2 * STEPS):
        actor = draw.choice(NAMES)
        if (arguments := draw_call(draw, op, actor, trees)) is not None:
            answer = getattr(trees, op)(actor, **arguments)
            yield actor, {"op": op, **arguments}, {"ok": True, **answer}


def in_model_terms(reply: Fields) -> Fields:
    found: Fields = {"ok": "code" not in reply, **reply}
    if isinstance(reply.get("result"), dict):
        found |= reply["result"]
    steps = {name: one["result"] for name, one in found.get("task", {}).get("steps", {}).items()}
    tree = [(one["id"], one.get("held_back", one["state"]), float(one["spent"]))
            for one in found.get("tasks", ())]
    return found | {"steps": steps, "tree": tree}


class TreeModelTest(TaskScripts, program.Case):
    script, in_model_terms = staticmethod(script), staticmethod(in_model_terms)

    def test_the_scripts_reach_every_stage(self) -> None:
        stages = {stage for seed in range(100, 500, 100) for _, _, answer in script(seed)
                  for _, stage, _ in answer.get("tree", ())}
        self.assertEqual(
            stages, {"ready", "held", "waits", "over_budget", "done", "dead", "cancelled"})


if __name__ == "__main__":
    program.main()
