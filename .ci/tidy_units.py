"""Groups files into few translation units, because clang-tidy spends its time on the headers."""

import json
import os
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Unit:
    source: Path  # is or includes the files
    files: list[Path]
    flags: list[str]
    has_new_files: bool = False


def includes(path: Path) -> list[Path]:
    names = re.findall(r'^#include "(.+)"', path.read_text(), re.MULTILINE)
    return [Path(os.path.relpath(name)) for name in names]


def build_units(build: Path) -> list[Unit]:
    """The units of a unity build, whose sources are known to compile together."""
    units = []
    for entry in json.loads((build / "compile_commands.json").read_text()):
        source = Path(os.path.relpath(entry["file"]))
        words = shlex.split(entry["command"])
        files = includes(source) if source.parent.name == "Unity" else [source]
        units.append(Unit(source, files, words[1:words.index("-o")]))
    return units


def nearest_flags(path: Path, units: list[Unit]) -> list[str]:
    return max(units, key=lambda unit: len(os.path.commonpath([path, unit.files[0]]))).flags


def group(files: list[Path], selected: Callable[[Path], bool], build: Path) -> list[Unit]:
    """Returns the build's units that have a selected source, and units for the other `files`."""
    built = build_units(build)
    remaining = set(files)
    seen: set[Path] = set()
    units: list[Unit] = []

    def cover(path: Path) -> None:
        if path not in seen and path.is_file():
            seen.add(path)
            remaining.discard(path)
            for header in includes(path):
                cover(header)

    def add(unit: Unit) -> None:
        before = len(remaining)
        for path in unit.files:
            cover(path)
        unit.has_new_files = len(remaining) < before
        units.append(unit)

    # A new header is linted with a new source if one includes it.
    for unit in sorted(built, key=lambda unit: remaining.isdisjoint(unit.files)):
        if any(selected(path) and path.suffix == ".cc" and path.exists() for path in unit.files):
            add(unit)
    # Sources outside the build, and headers that no selected source includes.
    for path in sorted(remaining):
        if path in remaining:
            headers = sorted(remaining.intersection(path.parent.glob("*.h")))
            members = headers if path in headers else [path]
            source = build / f"lint_{len(units)}.cc"
            source.write_text("".join(f'#include "{member}"\n' for member in members))
            add(Unit(source, members, nearest_flags(path, built)))
    return units
