"""Checks Waggle's guarantees in every combination of workload, front end, replica and fault."""

import argparse
import sys
import time
import unittest

import matrix
import program
from runner import run_scenario


class ScenarioTest(program.Case):
    def __init__(self, scenario):
        super().__init__()
        self._scenario = scenario

    def __str__(self):
        return str(self._scenario)

    def runTest(self):
        started = time.monotonic()
        try:
            run_scenario(self, self._scenario)
        finally:
            print(f"{time.monotonic() - started:.1f} s", end=" ", file=sys.stderr)


def main():
    parser = argparse.ArgumentParser(prog="./dev soak guarantees", description=__doc__)
    for dimension, names in matrix.DIMENSIONS.items():
        parser.add_argument("--" + dimension.replace("_", "-"), nargs="+", metavar="NAME",
                            choices=list(names), default=list(names), help=", ".join(names))
    parser.add_argument("--sample", "--pairwise", action="store_true",
                        help="run only the scenarios of ./dev test")
    parser.add_argument("--repeat", type=int, default=1, metavar="N",
                        help="run each scenario N times")
    parser.add_argument("--list", action="store_true", help="print the scenarios and exit")
    options = parser.parse_args()

    selection = {dimension: getattr(options, dimension) for dimension in matrix.DIMENSIONS}
    sample = program.by_tier(matrix.short_scenarios, matrix.pairwise_scenarios)
    candidates = sample() if options.sample else matrix.all_scenarios()
    scenarios = [scenario for scenario in candidates if scenario.matches(selection)]
    if not scenarios:
        parser.error("no scenario matches; matrix.py lists the excluded combinations")
    if options.list:
        print(*scenarios, sep="\n")
        return 0
    suite = unittest.TestSuite(map(ScenarioTest, scenarios * options.repeat))
    return 0 if unittest.TextTestRunner(verbosity=2).run(suite).wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
