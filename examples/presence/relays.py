"""Checks propagation and trails against brute force, in a space where people carry radios."""

import collections
import itertools
import math
import random
import time

from processes import DemoError, Message, Process
from tracks import Frame, Point

RANGE = 2.0
RELAYS = 3
SPACE = "radios"
SETTINGS: Message = {"space": SPACE, "broadcast_radius": RANGE, "max_propagation": RELAYS,
                     "trail": "1d"}
TRAIL_POINTS = 1024
FRAMES_PER_PERIOD = 10


def in_range(a: Point, b: Point) -> bool:
    dx, dy = a[0] - b[0], a[1] - b[1]
    return math.sqrt(dx * dx + dy * dy) <= RANGE


def hop_counts(frame: Frame, origin: Point) -> dict[str, int]:
    """The fewest relays between each person and the origin."""
    hops: dict[str, int] = {}
    listeners = [origin]
    for relays in range(RELAYS + 1):
        heard = [name for name, at in frame.items()
                 if name not in hops and any(in_range(at, other) for other in listeners)]
        hops.update(dict.fromkeys(heard, relays))
        listeners = [frame[name] for name in heard]
    return hops


def quiet_moment() -> int:
    """A Unix millisecond in which no update happens."""
    time.sleep(0.003)
    moment = time.time_ns() // 1_000_000
    time.sleep(0.003)
    return moment


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise DemoError(f"{what}: got {found}, expected {expected}")


class RelayChecker:
    """Queries and watches through an agent of its own."""

    def __init__(self, agent: Process, center: Point) -> None:
        self.agent = agent
        self.center = center
        self.view: dict[str, tuple[Point, int]] = {}
        self.frames: list[Frame] = []
        self.moments: dict[int, int] = {}  # by frame number
        self.paths: dict[str, list[Point]] = {}  # a removal erases a trail
        self.arrivals: dict[str, int] = {}
        self.counts: collections.Counter[str] = collections.Counter()
        self.random = random.Random(2)
        agent.call("presence_watch", space=SPACE, at=center)

    def check(self, frame: Frame) -> None:
        self.record(frame)
        x, y = self.random.choice(list(frame.values()) or [self.center])
        origin = x + 0.5, y
        self.check_hops(frame, origin)
        self.check_watch(frame)
        if frame and len(self.frames) % FRAMES_PER_PERIOD == 0:
            self.moments[len(self.frames) - 1] = quiet_moment()
            self.check_trail(self.random.choice(list(frame)))
            self.check_past(origin)

    def record(self, frame: Frame) -> None:
        self.arrivals = {name: self.arrivals.get(name, len(self.frames)) for name in frame}
        self.paths = {name: self.paths.get(name, []) for name in frame}
        for name, at in frame.items():
            if self.paths[name][-1:] != [at]:
                self.paths[name].append(at)
        self.frames.append(frame)

    def check_hops(self, frame: Frame, origin: Point) -> None:
        entities = self.agent.call("presence_near", space=SPACE, at=origin)["entities"]
        found = {entity["entity"]: entity["hops"] for entity in entities}
        expect(f"hops to {origin}", found, hop_counts(frame, origin))
        self.counts.update(relayed=sum(hops > 0 for hops in found.values()))

    def check_watch(self, frame: Frame) -> None:
        for event in self.agent.events:
            if event["event"] == "leave":
                del self.view[event["entity"]]
            elif event["event"] in ("enter", "move"):
                x, y = event["position"]
                self.view[event["entity"]] = (x, y), event["hops"]
        self.agent.events.clear()
        expect("the watch with relays", self.view,
               {name: (frame[name], hops) for name, hops in hop_counts(frame, self.center).items()})

    def check_trail(self, name: str) -> None:
        points = self.agent.call("presence_trail", space=SPACE, entity=name)["points"]
        expect(f"the trail of {name}", [tuple(point["position"]) for point in points],
               self.paths[name][-TRAIL_POINTS:])
        self.counts.update(points=len(points))

    def check_past(self, origin: Point) -> None:
        first, last = sorted(self.random.choices(list(self.moments)[-5:], k=2))
        expected: Frame = {}
        for number, name in itertools.product(range(first, last + 1), self.arrivals):
            if number >= self.arrivals[name] and in_range(self.frames[number][name], origin):
                expected[name] = self.frames[number][name]
        entities = self.agent.call("presence_near", space=SPACE, at=origin, radius=RANGE, past=True,
                                   since=self.moments[first], until=self.moments[last])["entities"]
        expect(f"who was at {origin} in frames {first} to {last}",
               {entity["entity"]: tuple(entity["position"]) for entity in entities}, expected)
        self.counts.update(visitors=len(entities))
