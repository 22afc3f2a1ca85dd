"""Copies the shared libraries that binaries need into a private folder."""

import hashlib
import os
import platform
import re
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

# Every system has these, and a process can hold only one of each. That includes libgcc_s, with
# which glibc unwinds the stack of an exiting thread.
BASE = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|util|gcc_s))\.so")
# The C++ library uses the libstdc++ of the program that links it.
SYSTEM = re.compile(BASE.pattern + r"|libstdc\+\+\.so")
RUNTIME = "libstdc++.so.6"
# Waggle opens these by name when it needs them (runtime/io/shared_library.h).
LOADED_ON_DEMAND = ("libpq.so.5", "libczmq.so.4")

# The files of the system that the packages are for. emulate-arm64.sh sets the variable.
SYSROOT = Path(os.environ.get("WAGGLE_SYSROOT", "/"))
CROSS = SYSROOT != Path("/")
MACHINE = "aarch64" if CROSS else platform.machine()
PAGE_BYTES = {"x86_64": [4096], "aarch64": [4096, 16384, 65536]}[MACHINE]


def output(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True)


def on_target(path: Path) -> Path:
    """Where a file below SYSROOT is on the system itself. Any other file stays where it is."""
    return "/" / path.relative_to(SYSROOT) if path.is_relative_to(SYSROOT) else path


def on_host(path: str) -> Path:
    """The file that qemu opens for an emulated program."""
    below = SYSROOT / path.lstrip("/")
    return below if below.exists() else Path(path)


def dependencies(binary: Path) -> dict[str, Path]:
    """Every library that loading the binary also loads, by the name that it is asked for."""
    listing = (output(SYSROOT / "lib/ld-linux-aarch64.so.1", "--list", binary) if CROSS
               else output("ldd", binary))
    if missing := re.findall(r"(\S+) => not found", listing):
        raise SystemExit(f"{binary} needs {', '.join(missing)}, which is not installed")
    found = re.findall(r"^\s*(\S+)(?: => (/.+))? \(0x", listing, re.MULTILINE)
    return {Path(name).name: on_host(path or name) for name, path in found if "/" in name + path}


def installed_library(name: str) -> Path:
    library = SYSROOT / f"lib/{MACHINE}-linux-gnu" / name
    if not library.exists():
        raise SystemExit(f"{name} is not installed; see packaging/apt-packages.txt")
    return library


def patchelf(*arguments: str | Path) -> str:
    return output("patchelf", "--page-size", str(max(PAGE_BYTES)), *arguments)


def private_name(name: str, library: Path) -> str:
    """The loader shares libraries by name. Under its usual name, our OpenSSL would replace the
    one that a Python interpreter needs, or the reverse."""
    if name in LOADED_ON_DEMAND:
        return name
    digest = hashlib.sha256(library.read_bytes()).hexdigest()[:8]
    return name.replace(".so", f"-{digest}.so", 1)


def relink(binary: Path, names: dict[str, str], search_path: Iterable[str]) -> None:
    changes = []
    for needed in patchelf("--print-needed", binary).split():
        if names.get(needed, needed) != needed:
            changes += ["--replace-needed", needed, names[needed]]
    if changes:
        patchelf(*changes, binary)
    # RPATH, unlike RUNPATH, takes precedence over the user's LD_LIBRARY_PATH.
    patchelf("--force-rpath", "--set-rpath", ":".join(search_path), binary)


def strip(binary: Path, what: str) -> None:
    output(f"{MACHINE}-linux-gnu-strip", f"--strip-{what}", binary)


def copy_library(original: Path, copy: Path, names: dict[str, str]) -> None:
    copy.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(original, copy)
    strip(copy, "unneeded")
    patchelf("--set-soname", copy.name, copy)
    relink(copy, names, ["$ORIGIN"])


def copy_runtime(program: Path, folder: Path) -> Path:
    """Copies the program's libstdc++, and returns the original. The copy keeps its name, so it
    serves the whole process, including the system's libraries."""
    original = dependencies(program)[RUNTIME]
    copy_library(original, folder / RUNTIME, {})
    return original


def bundle(binaries: dict[Path, list[str]], folder: Path, system: re.Pattern[str]) -> list[Path]:
    """Fills the folder, and makes each binary load from the search path that it is mapped to.
    The libraries that `system` matches are left to the target system, with all that they need.
    Returns the originals of the copied libraries."""
    libraries = {name: installed_library(name) for name in LOADED_ON_DEMAND
                 if not system.match(name)}
    users = [*binaries, *libraries.values()]
    found: dict[str, Path] = {}
    for binary in reversed(users):  # the first binary's choice prevails, as it does in a process
        found |= dependencies(binary)
    for binary in users:  # grows
        for name in patchelf("--print-needed", binary).split():
            if not (name in libraries or system.match(name) or name.startswith("libwaggle.")):
                libraries[name] = found[name]
                users.append(found[name])
    names = {name: private_name(name, path) for name, path in libraries.items()}

    for name, original in libraries.items():
        copy_library(original, folder / names[name], names)
    for binary, search_path in binaries.items():
        strip(binary, "debug")  # a failed check prints its stack, with the names of the functions
        relink(binary, names, search_path)
    return sorted(libraries.values())
