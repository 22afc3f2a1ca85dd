"""Runs a script in a root that holds only the named programs, with no network but loopback."""

import os
import subprocess
from collections.abc import Iterable
from pathlib import Path

from shared_libraries import MACHINE, SYSROOT, dependencies, installed_library, on_target

# What the packages require of a system, besides the parts of glibc that every program loads.
# There is no libstdc++.
REQUIRED = ("libm.so.6", "libresolv.so.2", "libpthread.so.0", "libdl.so.2", "librt.so.1",
            "libutil.so.1")
# The loader of this machine may prefer the compiler's copy to Debian's.
UNWINDER = "libgcc_s.so.1"


class MinimalRoot:
    def __init__(self, commands: Iterable[str]) -> None:
        self.mounts = {Path(f"/lib/{MACHINE}-linux-gnu", UNWINDER): installed_library(UNWINDER)}
        for name in REQUIRED:
            self.add_binary(installed_library(name))
        for command in commands:
            path = SYSROOT / "bin" / command
            self.add_binary(path)
            self.add(path, Path("/bin", command))

    def add(self, path: Path, at: Path | None = None) -> None:
        self.mounts[at or on_target(path)] = path

    def add_binary(self, binary: Path) -> None:
        for path in binary, *dependencies(binary).values():
            normal = Path(os.path.normpath(path))
            is_mounted = any(map(on_target(normal).is_relative_to, self.mounts))
            if not is_mounted and normal.name != UNWINDER:
                self.add(normal)

    def run(self, script: str, seconds: float) -> subprocess.CompletedProcess[str]:
        """The processes that the script leaves behind end with it."""
        mounts = [word for at, path in self.mounts.items()
                  for word in ("--ro-bind", str(path), str(at))]
        return subprocess.run(
            ["bwrap", "--unshare-all", "--die-with-parent", "--clearenv", "--proc", "/proc",
             "--dev", "/dev", "--tmpfs", "/tmp", "--dir", "/home/user", "--chdir", "/home/user",
             "--setenv", "HOME", "/home/user", "--setenv", "PATH", "/bin", *mounts,
             "/bin/bash", "-ec", script],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=seconds)
