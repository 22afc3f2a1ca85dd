"""Lints the files added since the baseline commit. Run it through `./dev lint`."""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import new_files
import tidy_units

BUILD = Path("build/tidy")
NODE_TOOLS = Path("build/javascript")
# These take most of clang-tidy's time. `./dev tidy` runs them.
SLOW_CHECKS = ("clang-analyzer-*", "bugprone-reserved-identifier")

Command = list[str | Path]


def tidy_commands(files: list[Path]) -> Iterator[Command]:
    only_these = json.dumps([{"name": str(path)} for path in files])
    for number, unit in enumerate(tidy_units.group(files, BUILD)):
        source = BUILD / f"lint_{number}.cc"
        source.write_text("".join(f'#include "{path}"\n' for path in unit.files))
        yield ["clang-tidy-22", "--quiet", "--warnings-as-errors=*", "--header-filter=.*",
               "--checks=" + ",".join(f"-{check}" for check in SLOW_CHECKS),
               f"--line-filter={only_these}", source, "--", *unit.flags]


def web_commands(files: list[Path]) -> Iterator[Command]:
    shutil.copytree(".ci/javascript", NODE_TOOLS, dirs_exist_ok=True)
    subprocess.run(["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"],
                   cwd=NODE_TOOLS, stdout=subprocess.DEVNULL, check=True)
    tools = NODE_TOOLS / "node_modules/.bin"
    yield [tools / "prettier", "--check", *files]
    yield [tools / "tsc", "--project", "gateway/dashboard"]
    yield [tools / "tsc", "--project", "bindings/typescript", "--noEmit"]
    if scripts := [path for path in files if path.suffix in (".js", ".mjs", ".ts")]:
        yield [tools / "eslint", "--config", NODE_TOOLS / "eslint.config.js", *scripts]


def commands(files: list[Path]) -> Iterator[Command]:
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
        yield ["clang-format-19", "--dry-run", "--Werror", *cpp]
        yield from tidy_commands(cpp)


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
    options = parser.parse_args()
    if options.update_baseline:
        new_files.update_baseline_list()
        return 0
    for path in options.paths:
        if not path.exists():
            parser.error(f"no such file or folder: {path}")

    files = [file for file in new_files.new_files()
             if any(file.is_relative_to(os.path.relpath(path)) for path in options.paths)]
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failures = list(pool.map(passes, commands(files))).count(False)
    print(f"lint: {len(files)} files, {failures} failed checks")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
