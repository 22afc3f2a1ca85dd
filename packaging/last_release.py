"""Checks that public headers which changed since the last release have a new library name.

A program that was compiled against the old headers would otherwise load the new library and crash.
"""

import argparse
import hashlib
import json
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
RECORD = ROOT / "packaging/last-release.json"


def git(*arguments: str) -> bytes:
    done = subprocess.run(["git", "-C", ROOT, *arguments], stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f"git {' '.join(arguments)} failed")
    return done.stdout


def digest(header: bytes) -> str:
    return hashlib.sha256(header).hexdigest()[:16]


def record(revision: str) -> None:
    commit = git("rev-parse", "--verify", f"{revision}^{{commit}}").decode().strip()
    project = git("show", f"{commit}:CMakeLists.txt").decode()
    # Up to 0.4.0, the library's name followed the project's version.
    version = re.findall(r"(?:project\(waggle VERSION|set\(WAGGLE_SOVERSION) (\d+\.\d+)",
                         project)[-1]
    paths = git("ls-tree", "-r", "--name-only", commit, "include").decode().splitlines()
    headers = {path: digest(git("show", f"{commit}:{path}"))
               for path in paths if path.endswith(".h")}
    release = {"commit": commit, "library": f"libwaggle.so.{version}", "headers": headers}
    RECORD.write_text(json.dumps(release, indent=2) + "\n")


def check(library: str) -> None:
    release = json.loads(RECORD.read_text())
    headers = {str(path.relative_to(ROOT)): digest(path.read_bytes())
               for path in ROOT.glob("include/**/*.h")}
    changed = sorted({path for path, _ in headers.items() ^ release["headers"].items()})
    if changed and library == release["library"]:
        sys.exit(f"{library} was released with other headers; raise WAGGLE_SOVERSION in "
                 "CMakeLists.txt. These differ:\n  " + "\n  ".join(changed))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--check", metavar="SONAME", help="the library name of this build")
    action.add_argument("--record", metavar="COMMIT", help="record a commit as the last release")
    options = parser.parse_args()
    if options.record is not None:
        record(options.record)
    else:
        check(options.check)


if __name__ == "__main__":
    main()
