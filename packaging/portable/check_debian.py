"""Installs the packages in a new, plain root of each Debian release, and uses them there.

A root has only its release's libstdc++, and what a package declares. This needs root and a Debian
mirror, which DEBIAN_MIRROR sets. The packages themselves run without a network.
"""

import argparse
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from check_portable import (ON_DEMAND, ON_DEMAND_OUTPUT, PYTHON, PYTHON_OUTPUT, ROOT, SECONDS,
                            TIME_ZONE, check_output, quickstart)

RELEASES = {12: "bookworm", 13: "trixie"}
MIRROR = os.environ.get("DEBIAN_MIRROR") or "http://deb.debian.org/debian"
INSTALL = "apt-get install --yes --no-install-recommends"
AS_USER = "setpriv --reuid=1000 --regid=1000 --clear-groups"


class PlainRoot:
    def __init__(self, release: str, path: Path, files: list[Path]) -> None:
        """The files appear in /packages."""
        self.release = release
        self.path = path
        done = subprocess.run(
            ["mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io", "--skip=cleanup/apt/lists",
             "--include=base-passwd", release, path, MIRROR],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        check_output(f"making a root of {release}", done, [])
        shutil.copy("/etc/hosts", path / "etc")
        (path / "packages").mkdir()
        for file in files:
            shutil.copy(file, path / "packages")
        subprocess.run(["chmod", "--recursive", "a+rX", path / "packages"], check=True)

    def run(self, script: str, *options: str, user: str = "") -> subprocess.CompletedProcess[str]:
        """`options` are for bubblewrap. The processes that the script leaves behind end with it."""
        return subprocess.run(
            ["bwrap", "--unshare-pid", "--die-with-parent", "--cap-add", "ALL", "--clearenv",
             "--bind", self.path, "/", "--proc", "/proc", "--dev", "/dev",
             "--perms", "1777", "--tmpfs", "/tmp", "--chdir", "/tmp", "--setenv", "HOME", "/tmp",
             "--setenv", "PATH", "/usr/sbin:/usr/bin", *options, *user.split(),
             "bash", "-ec", script],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=SECONDS)

    def administer(self, script: str) -> str:
        done = self.run(script, "--setenv", "DEBIAN_FRONTEND", "noninteractive",
                        "--setenv", "http_proxy", os.getenv("http_proxy", ""))
        check_output(f"{self.release}: {script}", done, [])
        return done.stdout

    def check(self, name: str, script: str, expected: list[str]) -> None:
        """Runs the script offline, as an ordinary user with an empty home."""
        done = self.run(script, "--unshare-net", user=AS_USER)
        check_output(f"{name} on {self.release}", done, expected)
        print(f"checked {name} on {self.release}", flush=True)


def check_tarball(root: PlainRoot) -> None:
    commands, expected = quickstart()
    root.check("the tarball", f"""tar -xzf /packages/*.tar.gz --strip-components=1
        PATH="$PWD/bin:$PATH"\n{commands}{ON_DEMAND}""", expected + ON_DEMAND_OUTPUT)


def check_debian_packages(root: PlainRoot) -> None:
    """The library comes and goes first, so that neither has the other's dependencies."""
    root.administer(f"{INSTALL} /packages/libwaggle*.deb")
    root.check("the library's package, with its user's libstdc++", """
        LD_LIBRARY_PATH=/packages /packages/consumer""", [])
    root.administer("rm /packages/libstdc++*; apt-get purge --yes --autoremove 'libwaggle*'")

    commands, expected = quickstart()
    root.administer(f"""{INSTALL} /packages/waggle_*.deb
        test -s /etc/waggle/waggle.toml
        test -z "$(dpkg --verify waggle)"
        """)
    root.check("the program's package", commands + TIME_ZONE + ON_DEMAND,
               [*expected, "the clocks skip it", *ON_DEMAND_OUTPUT])
    root.administer("apt-get purge --yes --autoremove waggle")


def check_wheel(root: PlainRoot) -> None:
    version = root.administer(r"apt-cache show python3 | sed -n 's/^Version: 3\.\([0-9]*\).*/\1/p'")
    minor = version.split()[0]
    if not any(root.path.glob(f"packages/*-cp3{minor}-*.whl")):
        print(f"{root.release} has Python 3.{minor}, for which there is no wheel to check")
        return
    commands, expected = quickstart()
    root.administer(f"{INSTALL} python3-venv python3-numpy python3-apt")
    root.check("the wheel", f"""python3 -m venv --system-site-packages venv
        PATH="$PWD/venv/bin:$PATH"
        pip install --quiet --no-index --find-links /packages waggle-swarm
        {commands}{PYTHON}python -I /packages/check_extensions.py""", expected + PYTHON_OUTPUT)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", type=Path, nargs="+", help="the tarball, the wheels, the Debian "
                        "packages, and tests/cpp/consumer's program with its libstdc++.so.6")
    files = [*parser.parse_args().files, ROOT / "examples/python_swarm.py",
             Path(__file__).with_name("check_extensions.py")]
    if os.geteuid() != 0:
        sys.exit("installing Debian in a folder needs root")
    # The packages need the glibc that they were built with.
    oldest = int(platform.freedesktop_os_release().get("VERSION_ID", "0").partition(".")[0])
    releases = [name for number, name in RELEASES.items() if number >= oldest > 0]
    if not releases:
        print("this system is later than every Debian release that the packages are checked on")
    os.umask(0o022)
    for release in releases:
        started = time.monotonic()
        with tempfile.TemporaryDirectory() as scratch:
            root = PlainRoot(release, Path(scratch, "root"), files)
            check_tarball(root)
            check_debian_packages(root)
            check_wheel(root)
        print(f"checked {release} in {time.monotonic() - started:.0f} s", flush=True)


if __name__ == "__main__":
    main()
