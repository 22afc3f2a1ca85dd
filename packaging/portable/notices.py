"""Collects the third-party notices of a package from Debian's copyright files."""

import re
import subprocess
from collections.abc import Collection
from pathlib import Path

from shared_libraries import SYSROOT, on_target, output

NOTICES = "THIRD-PARTY-NOTICES.txt"
# Header-only and static libraries, whose code is inside our binaries.
COMPILED_IN = ("cppzmq-dev", "libabsl-dev", "libcli11-dev", "libre2-dev", "librocksdb-dev",
               "nlohmann-json3-dev", "pybind11-dev")
BOOST_HEADER = SYSROOT / "usr/include/boost/version.hpp"  # its package has the version in its name
QUERY = ("dpkg-query", f"--admindir={SYSROOT / 'var/lib/dpkg'}")
COMMON_LICENCES = Path("/usr/share/common-licenses")
# These come with the compiler, which need not be Debian's.
FROM_GCC = re.compile(r"lib(atomic|stdc\+\+)\.so")
GCC_NOTICE = "from https://gcc.gnu.org, under GPL 3 with the GCC Runtime Library Exception 3.1"
BACKTRACE_NOTICE = "libbacktrace, from https://gcc.gnu.org, under the 3-clause BSD licence"
INTRODUCTION = """\
Third-party software in this package

This file covers only the components listed below. It grants no licence to Waggle itself.

Each component with a version comes from Debian. `apt-get source NAME=VERSION` fetches its source
code, and https://snapshot.debian.org keeps the versions that Debian has since replaced.

The shared libraries are separate files, and you may replace them with your own builds. They differ
from the originals only in their names, in the names and search path of their dependencies, and in
having no debugging symbols. In a wheel, packaging/portable/private_symbols.py of Waggle's source
has also renamed their C++ symbols.
"""


def package_of(library: Path) -> str:
    # dpkg records some files under /lib, which is a link to /usr/lib.
    path = str(on_target(library.resolve()))
    found = subprocess.run([*QUERY, "--search", path, path.removeprefix("/usr")],
                           capture_output=True, text=True).stdout
    if not found:
        raise SystemExit(f"{library} is not from a Debian package, so its licence is unknown")
    return found.split(":")[0]


def source_of(package: str) -> str:
    return output(*QUERY, "--show", "--showformat", "${source:Package}=${source:Version}\n",
                  package).splitlines()[0]


def copyright_of(package: str) -> str:
    file = SYSROOT / "usr/share/doc" / package / "copyright"
    if not file.exists():
        raise SystemExit(f"{file} is missing; reinstall {package} with its documentation")
    return file.read_text(errors="replace")


def section(title: str, text: str) -> str:
    return f"\n{'=' * 100}\n{title}\n{'=' * 100}\n\n{text}"


def third_party_notices(libraries: Collection[Path], remark: str = "") -> str:
    from_gcc = {library for library in libraries if FROM_GCC.match(library.name)}
    packages = sorted({*COMPILED_IN, *map(package_of, {BOOST_HEADER, *libraries} - from_gcc)})
    copyrights = {source_of(package): copyright_of(package) for package in packages}
    text = "".join(section(source, copyrights[source]) for source in sorted(copyrights))
    text += section("GCC's libraries, as Debian states their terms", copyright_of("libstdc++6"))
    # Debian's files refer to the common licences by path. The LGPL 3 builds on the GPL 3.
    cited = {"GPL-3", *re.findall(r"common-licenses/([\w.-]*\w)", text)}
    for licence in sorted(COMMON_LICENCES.iterdir()):
        if licence.name in cited:
            text += section(str(licence), licence.read_text())
    listing = "".join(f"  {source}\n" for source in sorted(copyrights))
    listing += "".join(f"  {library.name}, {GCC_NOTICE}\n" for library in sorted(from_gcc))
    return f"{INTRODUCTION}\n{listing}  {BACKTRACE_NOTICE}\n{remark}{text}"


def pybind11_remark(python: Path) -> str:
    """`./dev package` prefers the interpreter's own pybind11 to Debian's."""
    query = subprocess.run([python, "-c", "import pybind11; print(pybind11.__version__)"],
                           capture_output=True, text=True)
    if query.returncode != 0:
        return ""
    return (f"\nThis wheel was compiled with pybind11 {query.stdout.strip()} instead of Debian's "
            "version, under the same licence.\n")
