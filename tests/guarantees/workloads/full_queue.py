"""Workers drain a backlog, and commit its outputs, in a swarm that takes no new work."""

from .task_pipeline import TaskPipeline, add_task

BACKLOG = [{**add_task(number + 1), "after": [f"stage-{number}"]} for number in range(1, 100)]


class FullQueue(TaskPipeline):
    policies = '[limits]\nstate_bytes_max = "256KiB"\n'
    seed = [*TaskPipeline.seed, *BACKLOG,
            {"op": "put", "key": "other/filler", "value": "x" * (300 << 10)}]
