"""Random calls on tasks get the model's answers, under the variations of the invariance test."""

import random
from collections.abc import Iterator

import program
from model.spec.tasks import Fields, Queue
from model.task_scripts import NAMES, TaskScripts

STEPS = 150
WEIGHTS = {"task_add": 6, "task_claim": 10, "task_done": 3, "task_fail": 8, "claim_release": 1,
           "task_cancel": 2, "task_retry": 1, "task_retry_all": 1, "task_show": 1, "task_list": 2,
           "task_change": 2, "task_pause": 1, "task_resume": 1, "task_groups": 1, "task_limit": 1,
           "task_counts": 1, "task_cancel_all": 0.3}


def draw_call(draw: random.Random, op: str, actor: str, queue: Queue) -> Fields | None:
    """Returns the arguments, or None if the call makes no sense now."""
    recent = list(queue.tasks)[-6:]
    held = [name for name, task in queue.tasks.items() if task.holder == actor]
    running = [name for name in held if queue.stage(name) == "held"]
    filters = {"order": draw.choice(["priority", "oldest", "newest"]),
               **draw.choice([{}, {"title": "RED"}, {"limit": 2}])}
    match op:
        case "task_add":
            after = draw.sample(recent, min(len(recent), draw.choice([0, 1, 1, 2])))
            return {"task_id": f"t:{len(queue.tasks)}", "title": draw.choice(["red", "blue"]),
                    "always": draw.random() < 0.5, "priority": draw.randint(0, 1),
                    "retries": draw.choice([0, 0, 1]), "backoff": "0s",
                    **({"after": after} if after else {}),
                    **({"group": "g", "concurrency": 1} if draw.random() < 0.2 else {})}
        case "task_claim":
            return {"ttl": "1h"}
        case "task_done" if held:  # a long result is detached
            return {"task_id": draw.choice(held), "result": "x" * draw.choice([1, 1_100])}
        case "task_fail" if held:
            throttled = {"throttled": True, "retry_after": "3000"} if draw.random() < 0.15 else {}
            return {"task_id": draw.choice(held), **throttled}
        case "claim_release" if running:
            return {"pattern": "~task/" + draw.choice(running)}
        case "task_cancel" if recent:
            return {"task_id": draw.choice(recent), "dependents": draw.random() < 0.5}
        case "task_retry" | "task_show" if recent:
            return {"task_id": draw.choice(recent)}
        case "task_change" if recent:
            changes: list[Fields] = [{"priority": 2}, {"not_before": "0s"}, {"not_before": "1h"}]
            return {"task_id": draw.choice(recent), **draw.choice(changes)}
        case "task_pause" | "task_resume":
            return {"group": "g"}
        case "task_limit":
            limits: list[Fields] = [{"clear": True}, {"concurrency": 2}]
            return {"group": "g", **draw.choice(limits)}
        case "task_cancel_all":
            return {"title": "red", "dependents": True}
        case "task_groups" | "task_counts":
            return {}
        case "task_retry_all":
            return filters
        case "task_list":
            return {"all": True, **filters, **draw.choice([{}, {}, {"stage": "waits"}])}
    return None


def script(seed: int) -> Iterator[tuple[str, Fields, Fields]]:
    """Yields an actor, its call, and the model's answer."""
    draw, queue = random.Random(seed), Queue()
    for op in draw.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS):
        actor = draw.choice(NAMES)
        if (arguments := draw_call(draw, op, actor, queue)) is not None:
            answer = getattr(queue, op)(actor, **arguments)
            yield actor, {"op": op, **arguments}, {"ok": True, **answer}


def in_model_terms(reply: Fields) -> Fields:
    found: Fields = {"ok": "code" not in reply, **reply}
    if isinstance(reply.get("result"), dict):
        found |= reply["result"]
    outcomes = {name: one["state"] for name, one in found.get("outcomes", {}).items()}
    tasks = [(one["id"], one["stage"], one.get("result")) for one in found.get("tasks", ())]
    groups = {one["group"]: one["state"] for one in found.get("groups", ())}
    return found | {"groups": groups, "outcomes": outcomes, "tasks": tasks}


class TaskModelTest(TaskScripts, program.Case):
    script, in_model_terms = staticmethod(script), staticmethod(in_model_terms)

    def test_the_scripts_reach_every_outcome(self) -> None:
        outcomes = {outcome for seed in range(100, 500, 100) for _, _, answer in script(seed)
                    for outcome in answer.get("outcomes", {}).values()}
        self.assertEqual(outcomes, {"done", "dead", "blocked", "cancelled"})


if __name__ == "__main__":
    program.main()
