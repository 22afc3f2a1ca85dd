"""Builds the packages that carry their own libraries. Run it through `./dev package`."""

import argparse
import re
import shutil
import sys
import tempfile
import zipfile
from pathlib import Path

from notices import NOTICES, pybind11_remark, third_party_notices
from private_symbols import make_symbols_private
from shared_libraries import BASE, MACHINE, SYSTEM, bundle, copy_runtime, output

# For a symbol version of libgcc_s, the first manylinux policy that has it on both architectures.
# Each policy has all earlier versions.
LIBGCC_POLICIES = {7: (2, 28), 12: (2, 35), 14: (2, 39)}


def make_tarball(build: Path, scratch: Path, destination: Path) -> Path:
    version = output(build / "cli/waggle", "version").split()[1]
    root = scratch / f"waggle-{version}-linux-{MACHINE}"
    # By component, which leaves the manifest of the user's own `cmake --install` alone.
    for component in "waggle_program", "waggle_library", "waggle_development":
        output("cmake", "--install", build, "--prefix", root, "--component", component)
    library = next(root.rglob("libwaggle.so")).resolve()
    private = library.parent / "waggle"
    # The runtime has a folder of its own, in which the library does not look.
    program, search = root / "bin/waggle", f"$ORIGIN/../{private.relative_to(root)}"
    originals = [copy_runtime(program, private / "runtime"),
                 *bundle({program: [f"{search}/runtime", search], library: ["$ORIGIN/waggle"]},
                         private, SYSTEM)]
    # The loader does not search this prefix, so programs must record it. CMake does that itself.
    pc_file = library.parent / "pkgconfig/waggle.pc"
    pc_file.write_text(pc_file.read_text().replace("Libs: ", "Libs: -Wl,-rpath,${libdir} "))
    (root / NOTICES).write_text(third_party_notices(originals))
    tarball = destination / f"{root.name}.tar.gz"
    output("tar", "--create", "--gzip", "--owner=0", "--group=0", "--numeric-owner",
           "--mode=go=u-w", "--sort=name", "--file", tarball, "--directory", scratch, root.name)
    return tarball


def program_search_path(python: str) -> list[str]:
    """pip puts the program in bin/, and the package where the kind of installation has it."""
    folders = (f"lib/python{python}/site-packages",  # virtual environments, conda, --user
               f"lib64/python{python}/site-packages",  # Fedora and SUSE
               f"lib/python{python}/dist-packages",  # Debian's /usr/local
               ".")  # --target
    return [f"$ORIGIN/../{folder}/waggle/_libraries" for folder in folders]


def required_glibc(binary: Path, own: set[str]) -> tuple[int, int]:
    """The oldest manylinux policy that has what the binary needs besides the `own` libraries."""
    listing = output("readelf", "--dynamic", "--version-info", "--wide", binary)
    for name in set(re.findall(r"\(NEEDED\).*\[(.*)\]", listing)) - own:
        if not BASE.match(name):
            raise SystemExit(f"{binary.name} needs {name}, which manylinux does not promise")
    policies = [(2, 17)]
    for library, versions in re.findall(r"File: (\S+).*\n((?:.*Name: .*\n)*)", listing):
        for version in re.findall(r"Name: (\S+)", versions) if library not in own else []:
            if glibc := re.fullmatch(r"GLIBC_(\d+)\.(\d+)[.\d]*", version):
                policies.append((int(glibc[1]), int(glibc[2])))
            elif version == "GLIBC_ABI_DT_RELR":
                policies.append((2, 36))
            elif (gcc := re.match(r"GCC_(\d+)", version)) and int(gcc[1]) <= max(LIBGCC_POLICIES):
                policies.append(min(policy for last, policy in LIBGCC_POLICIES.items()
                                    if int(gcc[1]) <= last))
            else:
                raise SystemExit(f"{binary.name} needs {version}, which manylinux does not promise")
    return max(policies)


def manylinux_tag(binaries: list[Path]) -> str:
    own = {binary.name for binary in binaries}
    major, minor = max(required_glibc(binary, own) for binary in binaries)
    return f"manylinux_{major}_{minor}_{MACHINE}"


def make_wheel(build: Path, scratch: Path, destination: Path, plain: Path, python: Path) -> Path:
    """Takes the Python sources and metadata from a plain wheel, and the binaries from the build."""
    query = "import sysconfig as s; print(s.get_python_version(), s.get_config_var('EXT_SUFFIX'))"
    version, suffix = output(python, "-c", query).split()
    with zipfile.ZipFile(plain) as archive:
        archive.extractall(scratch, [name for name in archive.namelist() if ".so" not in name])
    metadata = next(scratch.glob("*.dist-info"))
    package = scratch / "waggle"
    scripts = metadata.with_suffix(".data") / "scripts"
    scripts.mkdir(parents=True)

    module = package / f"_native{suffix}"
    built = build / "bindings/python/waggle" / module.name
    # In a cross-build, CMake does not ask the interpreter for its suffix.
    shutil.copy(built if built.exists() else built.with_name("_native.so"), module)
    soname = output("patchelf", "--print-soname", build / "bindings/cpp/libwaggle.so").strip()
    library = Path(shutil.copy(build / "bindings/cpp" / soname, package))
    program = Path(shutil.copy(build / "cli/waggle", scripts))
    binaries = {program: program_search_path(version), library: ["$ORIGIN/_libraries"],
                module: ["$ORIGIN", "$ORIGIN/_libraries"]}
    originals = bundle(binaries, package / "_libraries", BASE)
    everything = [*binaries, *package.glob("_libraries/*")]
    make_symbols_private(everything, next(package.glob("_libraries/libstdc++*")))
    (metadata / NOTICES).write_text(third_party_notices(originals, pybind11_remark(python)))

    abi = "cp" + suffix.split("-")[1]
    tag = f"cp{version.replace('.', '')}-{abi}-{manylinux_tag(everything)}"
    description = metadata / "WHEEL"
    description.write_text(re.sub(r"(?m)^Tag: .*", f"Tag: {tag}", description.read_text()))
    output(sys.executable, "-m", "wheel", "pack", "--dest-dir", destination, scratch)
    return destination / f"{metadata.stem}-{tag}.whl"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the release build directory")
    parser.add_argument("destination", type=Path)
    kinds = parser.add_subparsers(dest="kind", required=True)
    kinds.add_parser("tarball")
    wheel = kinds.add_parser("wheel")
    wheel.add_argument("plain", type=Path, help="a wheel made by `pip wheel`")
    wheel.add_argument("python", type=Path, help="the interpreter that the module was built for")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folders = options.build, Path(name).resolve(), options.destination
        if options.kind == "tarball":
            print(make_tarball(*folders))
        else:
            print(make_wheel(*folders, options.plain, options.python))


if __name__ == "__main__":
    main()
