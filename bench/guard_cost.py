"""Measures the CPU time of `waggle guard check` for 1,000 free files against 1,000 claims.

Usage: guard_cost.py PROGRAM...
"""

import json
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

COUNT = 1_000
REPEATS = 5
SHAPES = ["src/module{}/claimed.c", "src/module{}/*.h", "**/*.ext{}"]


def cpu_seconds(command: list[str], folder: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, cwd=folder, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def measure(program: str, shape: str, repository: str, files: list[str]) -> None:
    with subprocess.Popen([program, "serve", "--memory", "--json", "--listen", "127.0.0.1:0"],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as server:
        try:
            assert server.stdout
            ready = json.loads(server.stdout.readline())
            waggle = [program, "--coordinator", ready["endpoint"]]
            for number in range(COUNT):
                subprocess.run([*waggle, "claim", "take", "~path/" + shape.format(number), "--as",
                                "other", "--ttl", "1h"], stdout=subprocess.DEVNULL, check=True)
            for name, arguments in ("staged", ["--staged"]), ("named", files):
                seconds = statistics.median(
                    cpu_seconds([*waggle, "guard", "check", *arguments], repository)
                    for _ in range(REPEATS))
                print(f"{program}  {shape.format('N'):24} {name:7} {seconds:.3f} s", flush=True)
        finally:
            server.terminate()


def main() -> None:
    files = [f"src/module{number}/free.c" for number in range(COUNT)]
    with tempfile.TemporaryDirectory() as repository:
        for file in files:
            Path(repository, file).parent.mkdir(parents=True)
            Path(repository, file).touch()
        for command in ["init", "-q"], ["add", "."]:
            subprocess.run(["git", *command], cwd=repository, check=True)
        for shape in SHAPES:
            for program in sys.argv[1:]:
                measure(str(Path(program).resolve()), shape, repository, files)


if __name__ == "__main__":
    main()
