"""What CMake says on a system that lacks dependencies."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ["WAGGLE_BUILD"])
# Tools that ./dev uses, optional libraries, and data that only the running program needs.
NOT_LOOKED_FOR = {"ninja-build", "ccache", "mold", "binutils", "libc6-dev", "libboost-dev",
                  "libczmq-dev", "libjemalloc-dev", "tzdata"}


class Configure(unittest.TestCase):
    def error_of(self, source, *options):
        with tempfile.TemporaryDirectory() as build:
            # Identifying the compilers would take much of the time, and the build has done it.
            for known in BUILD.glob("CMakeFiles/[0-9]*.*"):
                shutil.copytree(known, Path(build, "CMakeFiles", known.name))
            Path(build, "CMakeCache.txt").write_text("CMAKE_PLATFORM_INFO_INITIALIZED:INTERNAL=1\n")
            done = subprocess.run([os.environ["CMAKE"], "-S", source, "-B", build, *options],
                                  capture_output=True, text=True)
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        return done.stderr

    def missing_packages(self, *options):
        error = self.error_of(ROOT, "-DWAGGLE_BUILD_TESTS=OFF", *options)
        return set(" ".join(re.findall(r"^    \S.* \((.*)\)$", error, re.M)).split())

    def test_one_error_names_exactly_what_is_missing(self):
        self.assertEqual(
            self.missing_packages("-DCMAKE_DISABLE_FIND_PACKAGE_fmt=ON",
                                  "-DCMAKE_DISABLE_FIND_PACKAGE_CLI11=ON"),
            {"libfmt-dev", "libcli11-dev"})

    def test_a_bare_system_is_told_every_package_that_dev_would_install(self):
        listed = re.findall(r"^[^#\s]+", (ROOT / "packaging/apt-packages.txt").read_text(), re.M)
        named = self.missing_packages(
            "-DPKG_CONFIG_EXECUTABLE=OFF", "-DWAGGLE_CAPNP=OFF",
            "-DCMAKE_FIND_ROOT_PATH=/nonexistent",
            *(f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY"
              for kind in ("INCLUDE", "LIBRARY", "PACKAGE")))
        self.assertEqual(named, set(listed) - NOT_LOOKED_FOR)

    def test_a_user_of_the_library_with_an_older_compiler_is_told_so(self):
        headers = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (headers / "cstddef").write_text("#define _GLIBCXX_RELEASE 14\n")
        error = self.error_of(ROOT / "tests/cpp/consumer", f"-Dwaggle_DIR={BUILD}/gen",
                              f"-DCMAKE_CXX_FLAGS=-I{headers}")
        self.assertIn("Waggle needs GCC 16", error)


if __name__ == "__main__":
    unittest.main()
