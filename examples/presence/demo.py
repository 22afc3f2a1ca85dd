#!/usr/bin/env python3
"""Replays tracks through agent processes and checks every answer against brute force."""

import argparse
import collections
import contextlib
import math
import pathlib
import random
import statistics
import sys
import zlib

import relays
import tracks
from processes import DemoError, Message, Process, waggle
from tracks import Frame

PUBLISHERS = 3
RADIUS = 4.0


def brute_force(frame: Frame, query: Message) -> list[tuple[float, str]]:
    """The distances and names that the query must return, in order."""
    center = query.get("at") or frame.get(query["around"])
    if center is None:
        return []
    west, south, east, north = query.get("box", (-math.inf, -math.inf, math.inf, math.inf))
    found = []
    for name, (x, y) in frame.items():
        dx, dy = x - center[0], y - center[1]
        distance = math.sqrt(dx * dx + dy * dy)
        inside = west <= x <= east and south <= y <= north
        if inside and distance <= query.get("radius", math.inf) and name != query.get("around"):
            found.append((distance, name))
    return sorted(found)[:query.get("k")]


class Checker:
    """Queries and watches through one agent, and compares the results with the tracks."""

    def __init__(self, agent: Process, watches: dict[str, Message]) -> None:
        self.agent = agent
        self.watches = watches
        self.views: dict[str, Frame] = {name: {} for name in watches}
        self.counts: collections.Counter[str] = collections.Counter()
        self.random = random.Random(1)
        for name, area in watches.items():
            agent.call("presence_watch", watch=name, **area)

    def check(self, frame: Frame) -> None:
        x, y = self.random.choice(list(frame.values()) or [(0.0, 0.0)])
        shapes: list[Message] = [
            {"radius": RADIUS}, {"k": 5}, {"box": [x - 3, y - 1, x + 2, y + 4]}]
        for shape in shapes:
            self.check_query(frame, {"at": [x, y], **shape})
        # The reply to a query comes after the events of all earlier updates.
        self.apply_events()
        for name, area in self.watches.items():
            expected = {person: frame[person] for _, person in brute_force(frame, area)}
            if self.views[name] != expected:
                raise DemoError(f"watch {name} shows {self.views[name]}, expected {expected}")

    def check_query(self, frame: Frame, query: Message) -> None:
        entities = self.agent.call("presence_near", **query)["entities"]
        found = [(entity["distance"], entity["entity"]) for entity in entities]
        if found != brute_force(frame, query):
            raise DemoError(f"{query} returned {found}, expected {brute_force(frame, query)}")
        self.counts.update(queries=1, results=len(found))

    def apply_events(self) -> None:
        for event in self.agent.events:
            if event["event"] not in ("enter", "move", "leave"):
                continue
            view = self.views[event["watch"]]
            if (view.pop(event["entity"], None) is None) != (event["event"] == "enter"):
                raise DemoError(f"event out of order: {event}")
            if event["event"] != "leave":
                view[event["entity"]] = (event["position"][0], event["position"][1])
            self.counts[event["event"]] += 1
        self.agent.events.clear()


def publish(publishers: list[Process], previous: Frame, frame: Frame) -> None:
    for index, agent in enumerate(publishers):
        own = [name for name in previous | frame if zlib.crc32(name.encode()) % PUBLISHERS == index]
        if moved := [{"entity": name, "position": frame[name]} for name in own if name in frame]:
            agent.call("presence_set", entities=moved)
            agent.call("presence_set", entities=moved, **relays.SETTINGS)
        if gone := [name for name in own if name not in frame]:
            agent.call("presence_remove", entity=gone)
            agent.call("presence_remove", entity=gone, space=relays.SPACE)


def replay(frames: list[Frame]) -> None:
    people = collections.Counter(name for frame in frames for name in sorted(frame))
    followed = people.most_common(1)[0][0]
    x, y = (statistics.median(p[axis] for f in frames for p in f.values()) for axis in (0, 1))
    print(f"Replaying {people.total():,} positions of {len(people):,} people in "
          f"{len(frames):,} frames through {PUBLISHERS} agents.\n"
          f"Another agent watches {RADIUS:g} m around ({x:.2f}, {y:.2f}) and around person "
          f"{followed}.", flush=True)
    with contextlib.ExitStack() as stack:
        serve = stack.enter_context(
            waggle("serve", "--memory", "--json", "--listen", "tcp://127.0.0.1:0"))
        run = "agent", "run", "--coordinator", serve.wait_for("ready")["endpoint"]
        reader, listener, *publishers = (
            stack.enter_context(waggle(*run, "--id", f"agent-{index}"))
            for index in range(PUBLISHERS + 2))
        relay_checker = relays.RelayChecker(listener, (x, y))
        checker = Checker(reader, {"fixed": {"at": [x, y], "radius": RADIUS},
                                   "moving": {"around": followed, "radius": RADIUS}})
        empty: Frame = {}
        for previous, frame in zip([empty, *frames], [*frames, empty]):
            publish(publishers, previous, frame)
            checker.check(frame)
            relay_checker.check(frame)
    print("{queries:,} radius, box and nearest queries returned {results:,} entities.\n"
          "The watches reported {enter:,} enter, {move:,} move and {leave:,} leave events.\n"
          "{relayed:,} results came through relays, and trails returned {points:,} positions.\n"
          "Queries about the past found {visitors:,} people.\n"
          "Every answer matches brute force.".format_map(checker.counts + relay_checker.counts))


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev demo presence", description=__doc__)
    parser.add_argument("--input", type=pathlib.Path, metavar="FILE",
                        help=f"rows of {tracks.COLUMNS}, in metres (default: generated tracks)")
    path = parser.parse_args().input
    try:
        replay(tracks.read(path) if path else tracks.generate())
    except (OSError, DemoError, tracks.TrackError) as error:
        sys.exit(f"presence demo: {error}")


if __name__ == "__main__":
    main()
