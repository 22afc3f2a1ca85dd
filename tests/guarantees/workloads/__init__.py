"""One workload per invariant. workload.py has their common interface."""

from .call_order import CallOrder
from .full_queue import FullQueue
from .get_think_put import ConditionalPuts, MergedPuts
from .locked_counter import LockedCounter
from .mailbox import Mailbox
from .next_task import NextTask
from .one_holder import OneHolder
from .own_writes import OfflineRestart, OwnWrites
from .private_zone import PrivateZone
from .round_then_read import RoundThenRead
from .short_tasks import ShortTasks
from .task_pipeline import TaskPipeline
from .transfers import Transfers
from .write_skew import WriteSkew

WORKLOADS = {
    "locked_counter": LockedCounter,
    "task_pipeline": TaskPipeline,
    "full_queue": FullQueue,
    "conditional_puts": ConditionalPuts,
    "merged_puts": MergedPuts,
    "transfers": Transfers,
    "write_skew": WriteSkew,
    "own_writes": OwnWrites,
    "offline_restart": OfflineRestart,
    "round_then_read": RoundThenRead,
    "call_order": CallOrder,
    "next_task": NextTask,
    "short_tasks": ShortTasks,
    "one_holder": OneHolder,
    "mailbox": Mailbox,
    "private_zone": PrivateZone,
}
