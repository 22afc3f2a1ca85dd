"""Builds the Debian packages. Run it through `./dev package`.

They install on later releases than the one that built them. So they depend only on libraries that
keep their name from release to release, and carry the others.
"""

import argparse
import hashlib
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from notices import NOTICES, third_party_notices
from shared_libraries import SYSTEM, bundle, copy_runtime, installed_library, output, patchelf

SCRIPTS = Path(__file__).resolve().parents[1] / "debian"
# Everything that handles the network or cryptography is among these, so apt brings its updates.
FROM_DEBIAN = re.compile(
    SYSTEM.pattern + r"|lib(bz2|crypto|czmq|jemalloc|lz4|pq|sodium|ssl|xxhash|z|zmq|zstd)\.so")
SUMMARY = "Coordinator daemon and library for swarms of agents"
NEEDS_GCC = """\
 It uses the libstdc++ of the program that links it, which must be that of
 GCC 16 or later. Debian 12 and 13 have no package of that, so it is not among
 the dependencies. The package waggle does not need it."""
# From Debian 13 on, it has names such as US/Eastern.
LEGACY_ZONES = "tzdata-legacy"


class Package:
    def __init__(self, name: str, component: str, build: Path, scratch: Path) -> None:
        self.name = name
        self.root = scratch / name
        self.control = self.root / "DEBIAN"
        self.control.mkdir(parents=True)
        output("cmake", "--install", build, "--prefix", self.root / "usr", "--component", component)

    def add_notices(self, libraries: list[Path]) -> None:
        folder = self.root / "usr/share/doc" / self.name
        folder.mkdir(parents=True)
        (folder / NOTICES).write_text(third_party_notices(libraries))

    def library_dependencies(self) -> str:
        """Leaves out libstdc++, because Debian's is too old, and what is loaded on demand."""
        binaries = [path for path in self.files() if path.read_bytes().startswith(b"\x7fELF")]
        debians = installed_library("libgcc_s.so.1").parent  # the loader may prefer the compiler's
        with tempfile.TemporaryDirectory() as source:
            Path(source, "debian").mkdir()
            Path(source, "debian/control").touch()
            found = subprocess.check_output(
                ["dpkg-shlibdeps", "-O", "--warnings=0", "-xlibstdc++6", f"-l{debians}",
                 *binaries],
                cwd=source, text=True)
        return found.strip().removeprefix("shlibs:Depends=")

    def files(self) -> list[Path]:
        return sorted(path for path in (self.root / "usr").rglob("*")
                      if path.is_file() and not path.is_symlink())

    def pack(self, version: str, destination: Path, **fields: str) -> None:
        architecture = output("dpkg", "--print-architecture").strip()
        fields = {"Package": self.name, "Version": version, "Architecture": architecture,
                  "Maintainer": "Waggle maintainers", "Priority": "optional",
                  "Installed-Size": str(sum(path.stat().st_size for path in self.files()) // 1024),
                  **fields}
        (self.control / "control").write_text(
            "".join(f"{name}: {value}\n" for name, value in fields.items()))
        (self.control / "md5sums").write_text("".join(
            f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(self.root)}\n"
            for path in self.files()))
        output("chmod", "--recursive", "go=u-w", self.root)
        output("dpkg-deb", "--build", "--root-owner-group", "-Zgzip", self.root, destination)


def make_packages(build: Path, scratch: Path, destination: Path) -> None:
    version = output(build / "cli/waggle", "version").split()[1]
    soversion = patchelf("--print-soname", build / "bindings/cpp/libwaggle.so").split(".so.")[1]
    soversion = soversion.strip()

    program = Package("waggle", "waggle_program", build, scratch)
    binary, private = program.root / "usr/bin/waggle", program.root / "usr/lib/waggle"
    runtime = copy_runtime(binary, private)
    program.add_notices(
        [runtime, *bundle({binary: ["$ORIGIN/../lib/waggle"]}, private, FROM_DEBIAN)])
    for script in SCRIPTS.iterdir():
        Path(shutil.copy(script, program.control)).chmod(0o755)
    program.pack(
        version, destination, Section="net", Recommends=LEGACY_ZONES,
        Depends=f"{program.library_dependencies()}, libczmq4, libpq5, passwd, tzdata",
        Description=f"{SUMMARY}\n The waggle program, its systemd unit, man page and shell "
                    "completions.")

    library = Package(f"libwaggle{soversion}", "waggle_library", build, scratch)
    binary = next(library.root.rglob(f"libwaggle.so.{soversion}")).resolve()
    library.add_notices(
        bundle({binary: [f"$ORIGIN/{library.name}"]}, binary.parent / library.name, FROM_DEBIAN))
    (library.control / "shlibs").write_text(
        f"libwaggle {soversion} {library.name} (>= {version})\n")
    (library.control / "triggers").write_text("activate-noawait ldconfig\n")
    library.pack(
        version, destination, Section="libs", Recommends=f"libstdc++6 (>= 16), {LEGACY_ZONES}",
        Depends=f"{library.library_dependencies()}, libczmq4, tzdata",
        Description=f"{SUMMARY} (needs GCC 16)\n The C++ library.\n .\n{NEEDS_GCC}")

    Package("libwaggle-dev", "waggle_development", build, scratch).pack(
        version, destination, Section="libdevel", Recommends="g++ (>= 4:16)",
        Depends=f"{library.name} (= {version})",
        Description=f"{SUMMARY} (needs GCC 16)\n The C++ library's headers, and its CMake and "
                    f"pkg-config files.\n .\n{NEEDS_GCC}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the release build directory")
    parser.add_argument("destination", type=Path)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        make_packages(options.build, Path(scratch).resolve(), options.destination)


if __name__ == "__main__":
    main()
