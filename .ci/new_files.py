"""Finds the files added since linting was introduced. A moved file is not new."""

import subprocess
from pathlib import Path

BASELINE = "42b85b8"
# The current paths of the baseline's files, for clones without history.
BASELINE_LIST = Path(".ci/lint-baseline.txt")
LANGUAGES = {".cc": "c++", ".h": "c++", ".py": "python", ".pyi": "python", ".sh": "shell",
             ".js": "web", ".mjs": "web", ".ts": "web", ".css": "web", ".html": "web"}


def git(*arguments: str) -> list[str]:
    command = ["git", "-c", "core.quotePath=false", *arguments]
    return subprocess.check_output(command, text=True).splitlines()


def language(path: Path) -> str | None:
    if path.suffix:
        return LANGUAGES.get(path.suffix)
    with path.open("rb") as file:
        line = file.readline(100)
    if not line.startswith(b"#!"):
        return None
    return "python" if b"python" in line else "shell" if b"sh" in line else None


def source_files() -> set[Path]:
    names = git("ls-files", "--cached", "--others", "--exclude-standard", ":!tests/fuzz/corpus")
    return {path for path in map(Path, names) if path.is_file() and language(path)}


def follow_history(baseline: str) -> set[Path]:
    """Follows renames one commit at a time, so later edits cannot hide a move."""
    paths = set(git("ls-tree", "-r", "--name-only", baseline))
    options = ("--name-status", "--find-renames", "-l0", "--diff-filter=DR")
    changes = git("log", "--reverse", "--topo-order", "--format=", *options, f"{baseline}..HEAD")
    for change in filter(None, changes + git("diff", *options, "HEAD")):
        _, source, *destination = change.split("\t")
        if source in paths:
            paths.remove(source)
            paths.update(destination)
    return set(map(Path, paths))


def baseline_files(baseline: str = BASELINE) -> set[Path]:
    present = source_files()
    ancestry = ["git", "merge-base", "--is-ancestor", baseline, "HEAD"]
    if subprocess.run(ancestry, capture_output=True).returncode == 0:
        return present & follow_history(baseline)
    listed = set(map(Path, BASELINE_LIST.read_text().splitlines()))
    moved_names = {path.name for path in listed - present}
    return {path for path in present if path in listed or path.name in moved_names}


def new_files(baseline: str = BASELINE) -> list[Path]:
    return sorted(source_files() - baseline_files(baseline))


def update_baseline_list(baseline: str = BASELINE) -> None:
    BASELINE_LIST.write_text("".join(f"{path}\n" for path in sorted(baseline_files(baseline))))
