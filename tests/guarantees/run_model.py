"""Makes random calls through real front ends, and compares the results with a model of a swarm."""

import argparse
import functools
import importlib.util
import itertools
import sys
import time

from model.check import Mismatch, compare
from model.plan import draw
from model.shorten import shorten
from model.steps import STORAGE

LOCAL = ("json_lines", "python", "commands")
REMOTE = ("mcp", "typescript", "mcp_http")
OFFLINE = (STORAGE, "json_lines")
FRONT_ENDS = (*LOCAL, *REMOTE, STORAGE)


def main():
    parser = argparse.ArgumentParser(prog="./dev soak model", description=__doc__)
    parser.add_argument("--seeds", type=int, metavar="N",
                        help="run N seeds (default: 200, or 1 with --seed)")
    parser.add_argument("--seed", type=int, metavar="S", help="start with seed S (default: 1)")
    parser.add_argument("--front-end", nargs="+", metavar="NAME", choices=FRONT_ENDS,
                        help=f"{', '.join(FRONT_ENDS)} (default: each seed runs with the first "
                             "three, with the next three, and with the last beside json_lines)")
    parser.add_argument("--no-proxy", action="store_true",
                        help="connect TypeScript and MCP without network faults")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at a failure")
    parser.add_argument("--no-shorten", action="store_true", help="print all calls of a failure")
    options = parser.parse_args()
    available = list(FRONT_ENDS)
    if importlib.util.find_spec("waggle") is None:
        print("the Python package is not built, so it is left out")
        available.remove("python")
    chosen = [options.front_end] if options.front_end else [LOCAL, REMOTE, OFFLINE]
    groups = [[name for name in available if name in wanted] for wanted in chosen]
    if not set(groups[0]) - {"commands"}:
        parser.error("--front-end needs one that runs an agent")

    first = 1 if options.seed is None else options.seed
    count = options.seeds or (200 if options.seed is None else 1)
    failed = []
    for seed, front_ends in itertools.product(range(first, first + count), groups):
        started = time.monotonic()
        faulty_network = not options.no_proxy and not set(front_ends) <= set(LOCAL)
        run = compare(*draw(seed, front_ends, faulty_network))
        names = " ".join(front_ends)
        print(f"seed {seed} ({names}): {'FAILED' if run.error else 'ok'}, {len(run.steps)} steps, "
              f"{time.monotonic() - started:.1f} s", flush=True)
        if not run.error:
            continue
        failed.append(seed)
        if isinstance(run.error, Mismatch) and not options.no_shorten:
            run = shorten(run, functools.partial(compare, finish=False))
        print(run)
        print(f"  repeat it with: {parser.prog} --seed {seed} --front-end {names}"
              + " --no-proxy" * options.no_proxy, flush=True)
        if not options.keep_going:
            break
    print(f"failed seeds: {' '.join(map(str, failed))}" if failed else f"{count} seeds passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
