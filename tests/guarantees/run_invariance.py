"""Checks that restarts, takeovers, replicas, links, front ends and sizes change no answer."""

import argparse
import functools
import sys
import time
import unittest

from invariance.compare import Comparison
from invariance.variations import VARIATIONS
from model.check import Mismatch
from model.shorten import shorten


def check_seed(seed, names, shortens):
    """Returns the variations under which the seed fails."""
    comparison, failed = Comparison(), []
    for name in names:
        started = time.monotonic()
        setup, steps, variation = VARIATIONS[name](seed)
        compare = functools.partial(comparison.compare, variation)
        run = compare(setup, steps)
        print(f"seed {seed} ({name}): {'FAILED' if run.error else 'ok'}, "
              f"{time.monotonic() - started:.1f} s", flush=True)
        if not run.error:
            continue
        failed.append(name)
        if isinstance(run.error, Mismatch) and shortens:
            run = shorten(run, compare)
        print(run)
        for number, fault in variation.faults:
            if number in [step.number for step in run.steps]:
                print(f"  before step {number}: {fault}")
        for number, fault, victim in variation.round_faults:
            if number in [step.number for step in run.steps]:
                print(f"  during step {number}: {fault} ({victim})")
        for step in run.steps:
            if step.number in variation.agent_restarts:
                print(f"  at step {step.number}, {step.actor} restarts")
            if step.number in variation.cuts:
                print(f"  before step {step.number}, the links are cut")
        print(f"  repeat it with: ./dev soak invariance --seed {seed} --variation {name}",
              flush=True)
    return failed


def main():
    parser = argparse.ArgumentParser(prog="./dev soak invariance", description=__doc__)
    parser.add_argument("--seeds", type=int, metavar="N",
                        help="run N seeds (default: 200, or 1 with --seed)")
    parser.add_argument("--seed", type=int, metavar="S", help="start with seed S (default: 1)")
    parser.add_argument("--variation", nargs="+", metavar="NAME", choices=VARIATIONS,
                        default=list(VARIATIONS), help=f"{', '.join(VARIATIONS)} (default: all)")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at a failure")
    parser.add_argument("--no-shorten", action="store_true", help="print all calls of a failure")
    options = parser.parse_args()

    first = 1 if options.seed is None else options.seed
    count = options.seeds or (200 if options.seed is None else 1)
    failed = []
    try:
        for seed in range(first, first + count):
            if check_seed(seed, options.variation, not options.no_shorten):
                failed.append(seed)
                if not options.keep_going:
                    break
    finally:
        unittest.case.doModuleCleanups()  # stops PostgreSQL
    print(f"failed seeds: {' '.join(map(str, failed))}" if failed else f"{count} seeds passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
