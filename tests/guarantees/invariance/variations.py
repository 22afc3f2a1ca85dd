"""What a run may differ in without changing any answer."""

import random
from dataclasses import dataclass

from model.keys import SUBSCRIPTION
from replicas import REPLICAS, Replica
from services import Cluster, Coordinator


@dataclass(frozen=True)
class Variation:
    replica: Replica = REPLICAS["full"]
    service: type = Coordinator
    faults: tuple = ()  # pairs of a step's number and the method of the service to call before it


def restarts(seed, steps):
    draw = random.Random(seed)
    return Variation(faults=tuple(
        (step.number, draw.choice(["kill_and_restart", "stop_and_restart"]))
        for step in steps if draw.random() < (0.4 if is_round(step) else 0.06)))


def takeover(seed, steps):
    draw = random.Random(seed)
    [step] = draw.choices(steps, [1 + at * (8 if is_round(step) else 1)
                                  for at, step in enumerate(steps)])
    return Variation(service=Cluster, faults=((step.number, "take_over"),))


def is_round(step):
    return step.calls[0]["op"] in ("sync", "shift")


VARIATIONS = {
    "restart": restarts,
    "takeover": takeover,
    "partial": lambda seed, steps: Variation(Replica(subscription=SUBSCRIPTION)),
    "interval": lambda seed, steps: Variation(Replica(flush_after_ms=5, sync_every_ms=3_600_000)),
    "no_replica": lambda seed, steps: Variation(Replica(subscription="unused/*")),
}
