"""Lints the files added since the baseline commit, and checks all C++ for compiler warnings.

Run it through `./dev lint`.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import new_files
import tidy_units

BUILD = Path("build/tidy")
NODE_TOOLS = Path("build/javascript")
# These take most of clang-tidy's time. `./dev tidy` runs them.
SLOW_CHECKS = ("clang-analyzer-*", "bugprone-reserved-identifier",
               "bugprone-forward-declaration-namespace")
BARE_MUTEX = re.compile(r"(?<!unique_lock<)\bstd::(recursive_|timed_)*mutex\b")
SANITIZER_BRANCH = re.compile(r"\bWAGGLE_(IF_)?[AT]SAN\b")
MAY_USE_STD_MUTEX = ("base/mutex.h", "bench", "examples", "include", "tests")

Command = list[str | Path]
Selection = Callable[[Path], bool]


def compiler_commands(files: list[Path], selected: Selection) -> Iterator[Command]:
    """The flags have -Werror, and errors pass the line filter, so older files may not warn."""
    only_these = json.dumps([{"name": str(path)} for path in files])
    for unit in tidy_units.group(files, selected, BUILD):
        sanitized = not unit.files[0].is_relative_to("bench")
        if unit.has_new_files:
            yield ["clang-tidy-22", "--quiet", "--warnings-as-errors=*", "--header-filter=.*",
                   "--checks=" + ",".join(f"-{check}" for check in SLOW_CHECKS),
                   f"--line-filter={only_these}", unit.source, "--", *unit.flags,
                   *([] if sanitized else ["-Wno-error"])]
        elif sanitized:
            yield ["clang++-22", "-fsyntax-only", *unit.flags, unit.source]
        for path in unit.files:
            if path.is_file() and SANITIZER_BRANCH.search(path.read_text()):
                yield ["clang++-22", "-fsyntax-only", "-DWAGGLE_ASAN", "-DWAGGLE_TSAN", *unit.flags,
                       "-xc++-header" if path.suffix == ".h" else "-xc++", path]


def uses_checked_mutexes(path: Path) -> bool:
    if new_files.language(path) != "c++" or any(map(path.is_relative_to, MAY_USE_STD_MUTEX)):
        return True
    lines = [number for number, line in enumerate(path.read_text().splitlines(), 1)
             if BARE_MUTEX.search(line.partition("//")[0])]
    for number in lines:
        print(f"{path}:{number}: use Mutex of base/mutex.h, which the compiler can check")
    return not lines


def web_commands(files: list[Path]) -> Iterator[Command]:
    tools = NODE_TOOLS / "node_modules/.bin"
    yield [tools / "prettier", "--check", *files]
    yield [tools / "tsc", "--project", "gateway/dashboard"]
    yield [tools / "tsc", "--project", "bindings/typescript", "--noEmit"]
    if scripts := [path for path in files if path.suffix in (".js", ".mjs", ".ts")]:
        yield [tools / "eslint", "--config", NODE_TOOLS / "eslint.config.js", *scripts]


def commands(files: list[Path], selected: Selection) -> Iterator[Command]:
    def written_in(language: str, tests: bool = True) -> list[Path]:
        return [path for path in files
                if new_files.language(path) == language and (tests or "tests" not in path.parts)]

    if scripts := written_in("shell"):
        yield ["shellcheck", *scripts]
    if python := written_in("python"):
        yield ["flake8", "--max-line-length=100", *python]
    if typed := written_in("python", tests=False):
        yield ["env", "MYPYPATH=tests/cluster:tests/integration",  # for demos and benchmarks
               "mypy", "--strict", "--follow-imports=silent", "--scripts-are-modules",
               "--cache-dir=build/mypy", *typed]
    if web := written_in("web"):
        yield from web_commands(web)
    if cpp := written_in("c++"):
        yield ["clang-format-22", "--dry-run", "--Werror", *cpp]
    yield from compiler_commands(cpp, selected)


def passes(command: Command) -> bool:
    try:
        subprocess.check_output(command, stderr=subprocess.STDOUT, text=True)
        return True
    except FileNotFoundError:
        print(f"{command[0]} is not installed; add it to packaging/apt-packages-tools.txt")
    except subprocess.CalledProcessError as error:
        print(f"{command[0]} failed:\n{error.output}", flush=True)
    return False


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev lint", description=__doc__)
    parser.add_argument("paths", nargs="*", type=Path, default=[Path()],
                        help="folders or files to lint, relative to the root (default: all)")
    parser.add_argument("--update-baseline", action="store_true",
                        help=f"record moved files in {new_files.BASELINE_LIST} and exit")
    parser.add_argument("--new-only", action="store_true",
                        help="do not compile the units that have only older files")
    options = parser.parse_args()
    if options.update_baseline:
        new_files.update_baseline_list()
        return 0
    for path in options.paths:
        if not path.exists():
            parser.error(f"no such file or folder: {path}")

    def selected(file: Path) -> bool:
        return any(file.is_relative_to(os.path.relpath(path)) for path in options.paths)

    files = list(filter(selected, new_files.new_files()))
    compiled = set(files).__contains__ if options.new_only else selected
    failures = list(map(uses_checked_mutexes, files)).count(False)
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failures += list(pool.map(passes, commands(files, compiled))).count(False)
    print(f"lint: {len(files)} files, {failures} failed checks")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
