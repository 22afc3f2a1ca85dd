"""The trees of docs/features/task-trees.md, without time and without the order of tasks."""

from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any

from .tasks import ENDED, REFUSED, Fields


@dataclass
class Node:
    parent: str | None
    after_tree: list[str]
    budget: Decimal | None
    state: str = "open"
    holder: str = ""  # also while cancelled work is being stopped
    cost: Decimal = Decimal()
    cancelled: bool = False  # with its descendants
    steps: Fields = field(default_factory=dict)


@dataclass
class Trees:
    """Each method that is named like an operation returns fields of its reply."""

    tasks: dict[str, Node] = field(default_factory=dict)  # oldest first

    def line(self, name: str | None) -> list[str]:
        """The task and its ancestors."""
        return [name, *self.line(self.tasks[name].parent)] if name else []

    def members(self, name: str) -> list[str]:
        children = [other for other, task in self.tasks.items() if task.parent == name]
        return [name, *(one for child in children for one in self.members(child))]

    def is_unfinished(self, name: str) -> bool:
        return any(self.tasks[one].state not in ENDED or self.tasks[one].holder
                   for one in self.members(name))

    def is_cancelled(self, name: str) -> bool:
        return any(self.tasks[one].cancelled for one in self.line(name))

    def spent(self, name: str) -> Decimal:
        return sum((self.tasks[one].cost for one in self.members(name)), Decimal())

    def waits_for(self, name: str) -> set[str]:
        """The unfinished tasks that must end before this tree does."""
        own = {one for one in self.members(name) if self.tasks[one].state not in ENDED}
        return own.union(*(self.waits_for(tree) for one in own
                           for tree in self.tasks[one].after_tree))

    def stage(self, name: str) -> str:
        task = self.tasks[name]
        if task.state != "open" or task.holder:
            return "held" if task.state == "open" else task.state
        if any(map(self.is_unfinished, task.after_tree)):
            return "waits"
        over = any((budget := self.tasks[one].budget) is not None and self.spent(one) >= budget
                   for one in self.line(name))
        return "over_budget" if over else "ready"

    def task_add(self, actor: str, task_id: str, parent: str | None = None, **given: Any) -> Fields:
        after_tree, budget = given.get("after_tree", []), given.get("budget")
        if any(map(self.is_cancelled, after_tree)):
            return REFUSED
        self.tasks[task_id] = Node(parent, after_tree, budget and Decimal(str(budget)))
        return {}

    def task_spawn(self, actor: str, parent: str, name: str, **given: Any) -> Fields:
        if self.tasks[parent].state != "open":
            return REFUSED
        if any(parent in self.waits_for(tree) for tree in given.get("after_tree", ())):
            return REFUSED
        return self.task_add(actor, f"{parent}.{name}", parent, **given)

    def task_claim(self, actor: str, task_id: str, **given: Any) -> Fields:
        if self.stage(task_id) != "ready":
            return REFUSED
        self.tasks[task_id].holder = actor
        return {"task_id": task_id, "steps": dict(self.tasks[task_id].steps)}

    def task_done(self, actor: str, task_id: str, state: str = "done") -> Fields:
        task = self.tasks[task_id]
        task.holder = ""
        if task.state != "open":
            return REFUSED
        task.state = state
        return {}

    def task_fail(self, actor: str, task_id: str, retry: bool) -> Fields:
        return self.task_done(actor, task_id, "open" if retry else "dead")

    def task_retry(self, actor: str, task_id: str) -> Fields:
        if self.tasks[task_id].state != "dead":
            return REFUSED
        self.tasks[task_id].state = "open"
        return {}

    def task_charge(self, actor: str, task_id: str, amount: float) -> Fields:
        self.tasks[task_id].cost += Decimal(str(amount))
        return {}

    def task_budget(self, actor: str, task_id: str, amount: float) -> Fields:
        if not self.is_unfinished(task_id) or self.is_cancelled(task_id):
            return REFUSED
        self.tasks[task_id].budget = Decimal(str(amount))
        return {}

    def task_set_step(self, actor: str, task_id: str, name: str, result: int) -> Fields:
        task = self.tasks[task_id]
        if task.state != "open":
            return REFUSED
        return {} if task.steps.setdefault(name, result) == result else REFUSED

    def task_cancel(self, actor: str, task_id: str, dependents: bool) -> Fields:
        if not self.is_unfinished(task_id) or self.is_cancelled(task_id):
            return REFUSED
        doomed = [one for one in self.members(task_id) if self.is_unfinished(one)]
        self.tasks[task_id].cancelled = True
        for one in doomed:
            if (task := self.tasks[one]).state not in ENDED:
                task.state, task.cancelled = "cancelled", True
        for name, task in self.tasks.items():
            if set(task.after_tree) & set(doomed):
                self.task_cancel(actor, name, True)
        return {}

    def task_tree(self, actor: str, task_id: str) -> Fields:
        return {"tree": [(one, self.stage(one), float(self.spent(one)))
                         for one in self.members(task_id)]}
