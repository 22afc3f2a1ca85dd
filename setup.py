"""Builds the Python package's native module with CMake.

WAGGLE_BUILD_DIR names a configured build directory to reuse. Otherwise CMAKE_ARGS can add options.
WAGGLE_SOURCES_ONLY leaves the module out, for `./dev package`, which adds it.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

ROOT = Path(__file__).resolve().parent
PROJECT = (ROOT / "CMakeLists.txt").read_text()
VERSION = re.findall(r"project\(waggle VERSION (\S+)", PROJECT)[0]
SONAME = "libwaggle.so." + re.findall(r"set\(WAGGLE_SOVERSION (\S+)\)", PROJECT)[0]


def cmake(*arguments: str | Path) -> None:
    if shutil.which("cmake") is None or subprocess.call(["cmake", *arguments]) != 0:
        sys.exit("the CMake build failed; it needs the packages in packaging/apt-packages.txt "
                 "and apt-packages-python.txt")


class CMakeBuild(build_ext):  # type: ignore[misc]
    def build_extension(self, extension: Extension) -> None:
        if os.getenv("WAGGLE_SOURCES_ONLY"):
            return
        reused = os.getenv("WAGGLE_BUILD_DIR")
        build = Path(reused or ROOT / f"build/{sys.implementation.cache_tag}").resolve()
        if not reused:
            cmake("-S", ROOT, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
                  "-DWAGGLE_BUILD_TESTS=OFF", "-DWAGGLE_BUILD_EXAMPLES=OFF",
                  "-DWAGGLE_BUILD_PROGRAM=OFF", f"-DPython_EXECUTABLE={sys.executable}",
                  *shlex.split(os.getenv("CMAKE_ARGS", "")))
        cmake("--build", build, "--target", "waggle_python")
        built = build / "bindings/python/waggle"
        target = Path(self.get_ext_fullpath(extension.name))
        if not (built / target.name).exists():
            sys.exit(f"{build} was configured for another Python; set Python_EXECUTABLE there")
        target.parent.mkdir(parents=True, exist_ok=True)
        for binary in built / target.name, built / SONAME:
            shutil.copy(binary, target.parent)


(ROOT / "build/wheel").mkdir(parents=True, exist_ok=True)
setup(
    version=VERSION,
    ext_modules=[Extension("waggle._native", [])],
    cmdclass={"build_ext": CMakeBuild},
    options={"build": {"build_base": "build/wheel"}, "egg_info": {"egg_base": "build/wheel"}},
)
