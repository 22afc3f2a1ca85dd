"""What makes a wheel portable: its private C++ runtime, and its tag."""

import ctypes
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "packaging/portable"))
from make_portable import manylinux_tag  # noqa: E402
from private_symbols import make_symbols_private, private_symbol  # noqa: E402

UNIQUE_FACET_ID = b"_ZNSt7__cxx118numpunctIcE2idE"  # std::numpunct<char>::id


def compiler(*arguments, source=""):
    return subprocess.run([os.environ["CXX"], *arguments], input=source, text=True, check=True,
                          stdout=subprocess.PIPE).stdout.strip()


def address(library, name):
    return ctypes.cast(library[name.decode()], ctypes.c_void_p).value


class Portable(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def library(self, name, source, *options):
        compiler("-shared", "-fPIC", "-nostdlib", "-xc", "-", "-xnone", "-o", self.folder / name,
                 "-Wl,--no-as-needed", *options, source=source)
        return self.folder / name

    def test_a_private_runtime_shares_no_symbol_with_another_that_is_global(self):
        original = compiler("-print-file-name=libstdc++.so.6")
        plain, private = (Path(shutil.copy(original, self.folder / name)) for name in "ab")
        make_symbols_private([private], private)
        theirs, copy, ours = (ctypes.CDLL(str(path), ctypes.RTLD_GLOBAL)
                              for path in (original, plain, private))
        # This is why a copy is not enough.
        self.assertEqual(address(copy, UNIQUE_FACET_ID), address(theirs, UNIQUE_FACET_ID))
        for name in UNIQUE_FACET_ID, b"_ZSt4cout", b"__cxa_throw":
            self.assertNotEqual(address(ours, private_symbol(name)), address(theirs, name))
            self.assertRaises(AttributeError, address, ours, name)

    def user_of(self, name, version):
        """A binary that needs this version of a stand-in for the library."""
        (self.folder / "versions").write_text(f"{version} {{ global: f; }};")
        used = self.library(name, "void f(void) {}",
                            f"-Wl,-soname,{name},--version-script,{self.folder}/versions")
        return self.library(f"{version}.so", "void f(void); void g(void) { f(); }", used)

    def test_the_tag_is_the_first_that_has_what_every_binary_needs(self):
        binaries = [self.user_of("libm.so.6", "GLIBC_2.9"), self.user_of("libc.so.6", "GLIBC_2.30")]
        self.assertRegex(manylinux_tag(binaries), "^manylinux_2_30_")
        binaries.append(self.user_of("libgcc_s.so.1", "GCC_13.0.0"))
        self.assertRegex(manylinux_tag(binaries), "^manylinux_2_39_")

    def test_a_binary_that_needs_the_systems_libstdcxx_gets_no_tag(self):
        binary = self.user_of("libstdc++.so.6", "GLIBCXX_3.4.35")
        with self.assertRaisesRegex(SystemExit, r"needs libstdc\+\+"):
            manylinux_tag([binary])


if __name__ == "__main__":
    unittest.main()
