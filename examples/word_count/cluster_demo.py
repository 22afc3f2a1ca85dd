"""Runs the word count on three coordinators, with a throwaway replicated PostgreSQL.

usage: cluster_demo.py WAGGLE_DEMO [ARGUMENTS], with tests/cluster on PYTHONPATH
"""

import contextlib
import subprocess
import sys

from postgres import Postgres


def main() -> int:
    print("starting PostgreSQL with a synchronous replica", file=sys.stderr)
    with contextlib.closing(Postgres(replicas=1)) as database:
        return subprocess.call([*sys.argv[1:], "--cluster", database.conninfo()],
                               env=database.environment())


if __name__ == "__main__":
    sys.exit(main())
