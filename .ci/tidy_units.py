"""Groups files into few translation units, because clang-tidy spends its time on the headers."""

import json
import os
import re
import shlex
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Unit:
    files: list[Path]
    flags: list[str]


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
        units.append(Unit(files, words[1:words.index("-o")]))
    return units


def nearest_flags(path: Path, units: list[Unit]) -> list[str]:
    return max(units, key=lambda unit: len(os.path.commonpath([path, unit.files[0]]))).flags


def group(files: list[Path], build: Path) -> list[Unit]:
    """Returns units that together cover every file."""
    built = build_units(build)
    remaining = set(files)
    units = []

    def cover(path: Path) -> None:
        if path in remaining:
            remaining.remove(path)
            for header in includes(path):
                cover(header)

    def add(candidates: list[Path], flags: list[str]) -> None:
        if members := [path for path in candidates if path in remaining]:
            units.append(Unit(members, flags))
            for member in members:
                cover(member)

    for unit in built:
        add(unit.files, unit.flags)
    # Sources outside the build, and headers that only older sources include.
    for path in sorted(remaining):
        headers = sorted(path.parent.glob("*.h"))
        add(headers if path in headers else [path], nearest_flags(path, built))
    return units
