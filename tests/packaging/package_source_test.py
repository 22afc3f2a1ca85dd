"""How ./dev chooses between apt and conda-forge, with stand-ins for both and for CMake."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CONDA = 'echo "$*" >>"$HOME/created"; mkdir -p "$5"'


class PackageSource(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        shutil.copy(ROOT / "dev", self.folder)
        shutil.copytree(ROOT / "packaging", self.folder / "packaging")
        (self.folder / "bin").mkdir()
        for name in "awk bash cat dirname grep mkdir readlink rm".split():
            (self.folder / "bin" / name).symlink_to(shutil.which(name))
        self.program("id", "echo 1000")
        self.program("apt-get", "exit 100")
        self.program("dpkg-query", "exit 1")
        self.tools(gcc="16", cmake="4.10.1", node="v26.1.0")

    def tools(self, gcc, cmake, node):
        self.program("c++", f"echo {gcc}")
        self.program("node", f"echo {node}")
        self.program("cmake", f'[ "$1" != --version ] || {{ echo cmake version {cmake}; exit; }}\n'
                              'echo "configured with ${CXX:-the system}" >&2; exit 1')

    def program(self, name, text):
        (self.folder / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.folder / "bin" / name).chmod(0o755)

    def dev(self, command="demo", **settings):
        return subprocess.run([self.folder / "dev", command], text=True, capture_output=True, env={
            "PATH": str(self.folder / "bin"), "HOME": str(self.folder), **settings}).stderr

    def test_without_root_the_environment_is_made_once_from_conda_forge_alone(self):
        self.program("mamba", CONDA)
        for command in "demo", "test":
            self.assertIn(f"configured with {self.folder}/build/conda/bin/g++", self.dev(command))
        (created,) = (self.folder / "created").read_text().splitlines()
        self.assertIn("--override-channels --channel conda-forge", created)

    def test_with_neither_two_lines_say_what_to_install(self):
        missing, advice = self.dev().splitlines()
        self.assertIn("librocksdb-dev", missing)
        self.assertIn("micromamba, mamba or conda", advice)

    def test_without_apt_cmake_looks_for_what_the_user_has_installed(self):
        (self.folder / "bin/apt-get").unlink()
        self.assertIn("configured with the system", self.dev())

    def test_the_setting_chooses_and_a_build_from_the_other_source_starts_over(self):
        self.program("dpkg-query", "echo installed")
        self.program("conda", CONDA)
        self.assertIn("configured with the system", self.dev())
        cache = self.folder / "build/check/CMakeCache.txt"
        cache.parent.mkdir(parents=True)
        cache.write_text("CMAKE_CXX_COMPILER:FILEPATH=/usr/bin/c++\n")
        self.assertIn("conda/bin/g++", self.dev(WAGGLE_PACKAGES="conda"))
        self.assertFalse(cache.exists())
        self.assertIn("conda/bin/g++", self.dev())
        self.assertIn("needs Debian's packages", self.dev("format"))
        self.assertIn("configured with the system", self.dev(WAGGLE_PACKAGES="apt"))
        self.assertIn("expected apt or conda", self.dev(WAGGLE_PACKAGES="brew"))

    def test_older_tools_are_named_or_taken_from_conda_forge(self):
        self.program("dpkg-query", "echo installed")
        self.tools(gcc="16.2.0", cmake="4.4.0", node="v24.9.0")
        self.assertIn("needs Node.js 26", self.dev("test"))
        self.tools(gcc="14", cmake="4.3.9", node="v26.1.0")
        self.assertRegex(self.dev(), "no GCC 16 and CMake 4.4 or later\n.*micromamba.*\n$")
        self.program("mamba", CONDA)
        self.assertIn("needs GCC 16 and CMake 4.4", self.dev(WAGGLE_PACKAGES="apt"))
        self.assertIn("conda/bin/g++", self.dev())

    def test_a_failed_installation_is_tried_again(self):
        self.program("micromamba", 'mkdir -p "$5"; exit 1')
        self.assertRegex(self.dev(), r"could not make the environment.*\n$")
        self.program("micromamba", CONDA)
        self.assertIn("conda/bin/g++", self.dev())


if __name__ == "__main__":
    unittest.main()
