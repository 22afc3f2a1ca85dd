"""Makes random calls through real front ends, and compares the results with a model of a swarm."""

import argparse
import functools
import importlib.util
import sys
import time

from model.check import Mismatch, compare
from model.plan import draw
from model.shorten import shorten

FRONT_ENDS = ("json_lines", "python", "commands", "mcp", "typescript")


def main():
    parser = argparse.ArgumentParser(prog="./dev soak model", description=__doc__)
    parser.add_argument("--seeds", type=int, metavar="N",
                        help="run N seeds (default: 200, or 1 with --seed)")
    parser.add_argument("--seed", type=int, metavar="S", help="start with seed S (default: 1)")
    parser.add_argument("--front-end", nargs="+", metavar="NAME", choices=FRONT_ENDS,
                        default=list(FRONT_ENDS[:3]),
                        help=f"{', '.join(FRONT_ENDS)} (default: the first three)")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at a failure")
    parser.add_argument("--no-shorten", action="store_true", help="print all calls of a failure")
    options = parser.parse_args()
    front_ends = [name for name in FRONT_ENDS if name in options.front_end]
    if "python" in front_ends and importlib.util.find_spec("waggle") is None:
        print("the Python package is not built, so it is left out")
        front_ends.remove("python")
    if not set(front_ends) - {"commands"}:
        parser.error("--front-end needs one that runs an agent")

    first = 1 if options.seed is None else options.seed
    count = options.seeds or (200 if options.seed is None else 1)
    failed = []
    for seed in range(first, first + count):
        started = time.monotonic()
        run = compare(*draw(seed, front_ends))
        print(f"seed {seed}: {'FAILED' if run.error else 'ok'}, {len(run.steps)} steps, "
              f"{time.monotonic() - started:.1f} s", flush=True)
        if not run.error:
            continue
        failed.append(seed)
        if isinstance(run.error, Mismatch) and not options.no_shorten:
            run = shorten(run, functools.partial(compare, finish=False))
        print(run)
        print(f"  repeat it with: {parser.prog} --seed {seed} --front-end {' '.join(front_ends)}",
              flush=True)
        if not options.keep_going:
            break
    print(f"failed seeds: {' '.join(map(str, failed))}" if failed else f"{count} seeds passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
