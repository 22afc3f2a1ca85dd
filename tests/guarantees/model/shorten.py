"""Removes from a failed run whatever the mismatch does not need."""

from dataclasses import replace

from .check import Mismatch
from .steps import keys_of


def shorten(run, compare):
    """`compare` takes a setup and steps, and returns a Run."""
    def attempt(setup, steps):
        nonlocal run
        if steps and (setup, steps) != (run.setup, run.steps):
            shorter = compare(setup, steps)
            run = shorter if isinstance(shorter.error, Mismatch) else run

    def simplify_actors(names, **fields):
        actors = tuple(replace(actor, **fields) if actor.name in names else actor
                       for actor in run.setup.actors)
        attempt(replace(run.setup, actors=actors), run.steps)

    def drop_calls(is_dropped):
        steps = [replace(step, calls=tuple(call for call in step.calls if not is_dropped(call)))
                 for step in run.steps]
        attempt(run.setup, [step for step in steps if step.calls])

    # JSON lines start fastest, which speeds up all later attempts.
    members = [actor.name for actor in run.setup.actors if actor.front_end != "commands"]
    simplify_actors(members, front_end="json_lines")
    for key in run.setup.keys:
        drop_calls(lambda call: "key" in call and keys_of(call, run.setup.keys) == [key])
    size = len(run.steps)
    while size > 1:
        size = (size + 1) // 2
        end = len(run.steps) - 1
        while end > 0:
            start = max(0, end - size)
            attempt(run.setup, run.steps[:start] + run.steps[end:])
            end = min(start, len(run.steps) - 1)
    for call in [call for step in run.steps if len(step.calls) > 1 for call in step.calls]:
        drop_calls(lambda other: other is call)
    simplify_actors(members, partial=False)
    simplify_actors(members, handler=False)
    return run
