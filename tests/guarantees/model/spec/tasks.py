"""The task queue of docs/features/tasks.md, without time. Every call has exactly one answer."""

from dataclasses import dataclass, field
from typing import Any

Fields = dict[str, Any]
ENDED = ("done", "cancelled")
REFUSED = {"ok": False}


@dataclass
class Task:
    title: str
    after: list[str]
    always: bool
    priority: int
    retries: int
    group: str | None  # of concurrency 1, unless a limit is set
    state: str = "open"
    delayed: bool = False  # beyond the end of the test
    attempts: int = 0
    result: object = None
    holder: str = ""  # also of a cancelled task whose work is being stopped


@dataclass
class Queue:
    """Each method that is named like an operation returns fields of its reply."""

    tasks: dict[str, Task] = field(default_factory=dict)  # oldest first
    paused: set[str] = field(default_factory=set)
    throttled: set[str] = field(default_factory=set)  # beyond the end of the test
    limits: dict[str, int] = field(default_factory=dict)

    def full_groups(self) -> set[str]:
        running = [task.group for task in self.tasks.values() if task.holder and task.group]
        return {group for group in running if running.count(group) >= self.limits.get(group, 1)}

    def is_blocked(self, task: Task) -> bool:
        return task.state == "open" and not task.always and any(
            self.outcome(name) in ("dead", "blocked") for name in task.after)

    def outcome(self, name: str) -> str:
        task = self.tasks[name]
        return "open" if task.holder else "blocked" if self.is_blocked(task) else task.state

    def has_work(self, name: str) -> bool:
        """Whether it can still run, or a task that it was to run after."""
        if self.outcome(name) in ("blocked", "cancelled"):
            return any(map(self.has_work, self.tasks[name].after))
        return self.outcome(name) == "open"

    def is_awaited(self, name: str) -> bool:
        return any(self.is_awaited(other) if task.state == "cancelled" else task.state != "done"
                   for other, task in self.tasks.items() if name in task.after)

    def stage(self, name: str) -> str:
        task = self.tasks[name]
        if task.state != "open":
            return task.state
        outcomes = set(map(self.outcome, task.after))
        waits = any(map(self.has_work, task.after)) if task.always else outcomes - {"done"}
        if task.holder:
            return "held"
        return "waits" if waits else "later" if task.delayed else "ready"

    def dependents(self, name: str) -> list[str]:
        return [other for other, task in self.tasks.items()
                if name in task.after and task.state not in ENDED]

    def select(self, stage: str = "", title: str = "", order: str = "priority",
               limit: int | None = None) -> list[str]:
        names = [name for name, task in self.tasks.items()
                 if stage in ("", self.stage(name)) and title.lower() in task.title.lower()]
        if order == "priority":
            names.sort(key=lambda name: -self.tasks[name].priority)
        return (names[::-1] if order == "newest" else names)[:limit]

    def task_add(self, actor: str, task_id: str, **given: Any) -> Fields:
        task = Task(given["title"], given.get("after", []), given["always"], given["priority"],
                    given["retries"], given.get("group"))
        if not task.always and any(self.tasks[name].state == "cancelled" for name in task.after):
            return REFUSED
        self.tasks[task_id] = task
        return {}

    def task_claim(self, actor: str, ttl: str) -> Fields:
        full = self.full_groups() | self.paused | self.throttled
        ready = [name for name in self.select("ready") if self.tasks[name].group not in full]
        if not ready:
            return REFUSED
        task = self.tasks[ready[0]]
        task.holder = actor
        results = {name: self.tasks[name].result for name in task.after
                   if self.outcome(name) == "done"}
        return {"task_id": ready[0], "attempt": task.attempts + 1, "results": results or None,
                "outcomes": {name: self.outcome(name) for name in task.after if task.always}}

    def claim_release(self, actor: str, pattern: str) -> Fields:
        self.tasks[pattern.removeprefix("~task/")].holder = ""
        return {}

    def task_done(self, actor: str, task_id: str, result: object) -> Fields:
        task = self.tasks[task_id]
        task.holder = ""
        if task.state != "open":
            return REFUSED
        task.state, task.result = "done", result
        return {}

    def task_fail(self, actor: str, task_id: str, throttled: bool = False,
                  retry_after: str = "") -> Fields:
        task = self.tasks[task_id]
        task.holder = ""
        if task.state != "open":
            return REFUSED
        if throttled:
            if task.group:
                self.throttled.add(task.group)
            task.delayed = not task.group
            return {}
        task.attempts += 1
        task.state = "dead" if task.attempts > task.retries else "open"
        return {}

    def task_retry(self, actor: str, task_id: str) -> Fields:
        task = self.tasks[task_id]
        if task.state != "dead":
            return REFUSED
        task.state, task.attempts = "open", 0
        return {}

    def task_retry_all(self, actor: str, **filters: Any) -> Fields:
        names = self.select("dead", **filters)
        for name in names:
            self.task_retry(actor, name)
        return {"retried": [name for name in self.tasks if name in names]}

    def task_cancel(self, actor: str, task_id: str, dependents: bool) -> Fields:
        task = self.tasks[task_id]
        doomed = [name for name in self.dependents(task_id) if not self.tasks[name].always]
        if task.state in ENDED or (doomed and not dependents):
            return REFUSED
        for name in doomed:
            self.task_cancel(actor, name, True)
        task.state = "cancelled"
        if not task.group and not self.is_awaited(task_id):
            task.holder = ""
        return {}

    def task_change(self, actor: str, task_id: str, **given: Any) -> Fields:
        task = self.tasks[task_id]
        if task.state != "open" or task.holder:
            return REFUSED
        task.priority = given.get("priority", task.priority)
        if "not_before" in given:
            task.delayed = given["not_before"] != "0s"
        return {}

    def task_pause(self, actor: str, group: str) -> Fields:
        self.paused.add(group)
        return {}

    def task_resume(self, actor: str, group: str) -> Fields:
        self.paused.discard(group)
        self.throttled.discard(group)
        return {}

    def task_limit(self, actor: str, group: str, concurrency: int = 0, clear: bool = False
                   ) -> Fields:
        self.limits = {} if clear else {group: concurrency}
        return {}

    def task_counts(self, actor: str) -> Fields:
        stages = "waits", "ready", "held", "later", "dead"
        return {stage: len(self.select(stage)) for stage in stages}

    def task_cancel_all(self, actor: str, title: str, dependents: bool) -> Fields:
        names = [name for name in self.select(title=title, order="newest")
                 if self.tasks[name].state not in ENDED]
        for name in names:
            self.task_cancel(actor, name, dependents)
        return {"cancelled": names}

    def task_groups(self, actor: str) -> Fields:
        tasks = [task for task in self.tasks.values() if task.group]
        listed = {task.group for task in tasks if task.state == "open" or task.holder}
        return {"groups": dict.fromkeys({*listed, *self.limits}, "open")
                | {group: "full" for group in self.full_groups()}
                | {group: "throttled" for group in self.throttled}
                | {group: "paused" for group in self.paused}}

    def task_show(self, actor: str, task_id: str) -> Fields:
        stage, group = self.stage(task_id), self.tasks[task_id].group
        held_back = stage == "ready" and group in self.paused | self.throttled
        return {"stage": stage,
                "held_back": self.task_groups(actor)["groups"][group] if held_back else None}

    def task_list(self, actor: str, all: bool, **filters: Any) -> Fields:
        return {"tasks": [(name, self.stage(name), self.tasks[name].result)
                          for name in self.select(**filters)]}
