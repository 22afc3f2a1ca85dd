"""What CMake says on a system that lacks dependencies."""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Tools that ./dev uses, optional libraries, and data that only the running program needs.
NOT_LOOKED_FOR = {"ninja-build", "ccache", "mold", "binutils", "libc6-dev", "libboost-dev",
                  "libczmq-dev", "libjemalloc-dev", "tzdata"}


class Configure(unittest.TestCase):
    def missing_packages(self, *options):
        with tempfile.TemporaryDirectory() as build:
            done = subprocess.run(
                [os.environ["CMAKE"], "-S", ROOT, "-B", build, "-DWAGGLE_BUILD_TESTS=OFF",
                 *options], capture_output=True, text=True)
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        return set(" ".join(re.findall(r"^    \S.* \((.*)\)$", done.stderr, re.M)).split())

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


if __name__ == "__main__":
    unittest.main()
