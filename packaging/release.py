"""Runs the checks that CI leaves out, and resumes after those that this commit has passed.

A step consists of one or more ./dev commands. Each that passes leaves a file with its duration, so
an interrupted step repeats only its current command.
"""

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

from last_release import RECORD, ROOT, git

TEST_PARTS = 4
SIM_PARTS = 50
SEEDS_PER_PART = 1000
MODEL_PARTS = 10
MODEL_SEEDS_PER_PART = 20
WHEELS = " ".join(f"--python 3.{minor}" for minor in range(11, 15))


def head() -> str:
    return git("rev-parse", "HEAD").decode().strip()


def steps_of(commit: str) -> dict[str, list[str]]:
    def in_parts(command: str) -> list[str]:
        return [f"{command} -I {part + 1},,{TEST_PARTS}" for part in range(TEST_PARTS)]

    previous = json.loads(RECORD.read_text())["commit"]
    # Each commit has its own range of seeds, so that they are new and a failure can be repeated.
    first_seed = int(commit[:7], 16) * SIM_PARTS * SEEDS_PER_PART + 1
    return {
        "tests": in_parts("test --all"),
        "address": in_parts("sanitize address"),
        "thread": in_parts("sanitize thread"),
        "sim": [f"sim --seeds {SEEDS_PER_PART} --from {first_seed + part * SEEDS_PER_PART}"
                for part in range(SIM_PARTS)],
        "model": [f"soak model --seeds {MODEL_SEEDS_PER_PART} "
                  f"--seed {first_seed + part * MODEL_SEEDS_PER_PART}"
                  for part in range(MODEL_PARTS)],
        "bookworm": ["fresh bookworm"],
        "trixie": ["fresh trixie"],
        "conda": ["fresh conda"],
        "compat": [f"compat {previous}"],
        "instructions": ["bench instructions"],
        "package": [f"package {WHEELS}"],
        "arm64": [f"package --arch arm64 {WHEELS}"],
        "data": ["generate data"],
    }


def say(text: str) -> None:
    print(f"dev: {text}", file=sys.stderr, flush=True)


def duration(seconds: float) -> str:
    return "{} min {} s".format(*divmod(round(seconds), 60))


class Release:
    def __init__(self) -> None:
        self.commit = head()
        self.steps = steps_of(self.commit)

    def records(self, step: str) -> Path:
        return ROOT / "build/release-steps" / self.commit / step

    def require_unchanged(self) -> None:
        # The step "data" adds these files, to be committed after the release.
        own_data = f"tests/releases/data/*-{self.commit[:8]}.*"
        if head() != self.commit or git("status", "--porcelain", "--", f":(exclude){own_data}"):
            sys.exit(f"dev: the checkout differs from commit {self.commit[:8]}; commit any "
                     "changes and run ./dev release again")

    def passed(self, step: str) -> list[float]:
        """The duration of each command that has passed, in seconds."""
        return [float(record.read_text()) for record in self.records(step).glob("*.passed")]

    def run(self, step: str) -> None:
        self.records(step).mkdir(parents=True, exist_ok=True)
        commands = self.steps[step]
        for number, command in enumerate(commands, start=1):
            record = self.records(step) / f"{number}.passed"
            if record.exists():
                continue
            say(f"step {step}, part {number} of {len(commands)}: ./dev {command}")
            start = time.monotonic()
            status = subprocess.call([ROOT / "dev", *shlex.split(command)],
                                     env={**os.environ, "WAGGLE_FAIL_ON_SKIP": "1"})
            seconds = time.monotonic() - start
            if status != 0:
                sys.exit(f"dev: the step {step} failed after "
                         f"{duration(seconds + sum(self.passed(step)))}; run ./dev release "
                         f"{step} to resume it")
            self.require_unchanged()
            draft = record.with_suffix(".new")
            draft.write_text(f"{seconds:.1f}\n")
            draft.replace(record)
        say(f"step {step} passed in {duration(sum(self.passed(step)))}")

    def print_table(self) -> None:
        for step, commands in self.steps.items():
            passed = self.passed(step)
            state = "passed" if len(passed) == len(commands) else "pending"
            spent = duration(sum(passed)) if passed else ""
            print(f"{step:12} {state:8} {len(passed):2} of {len(commands):<2} {spent:>12}".rstrip())


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev release", description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--list", action="store_true", help="only show the progress of each step")
    mode.add_argument("--again", action="store_true", help="repeat what has already passed")
    parser.add_argument("steps", nargs="*", metavar="STEP", help="default: all")
    options = parser.parse_args()
    release = Release()
    for step in options.steps:
        if step not in release.steps:
            parser.error(f"there is no step '{step}'; the steps are: {' '.join(release.steps)}")
    if not options.list:
        release.require_unchanged()
        steps = options.steps or list(release.steps)
        for step in steps if options.again else ():
            shutil.rmtree(release.records(step), ignore_errors=True)
        try:
            for step in steps:
                release.run(step)
        except KeyboardInterrupt:
            sys.exit("dev: interrupted; run the same command to resume")
    release.print_table()


if __name__ == "__main__":
    main()
