"""Workers complete tasks, with their writes and follow-ups, in a swarm that takes no new work."""

from .task_pipeline import TaskPipeline


class FullQueue(TaskPipeline):
    policies = '[limits]\nstate_bytes_max = "64KiB"\n'
    seed = [*TaskPipeline.seed, {"op": "put", "key": "other/filler", "value": "x" * (80 << 10)}]
