"""Builds an OCI image archive from the tarball. It needs no container engine and no base image."""

import argparse
import os
import shutil
import tarfile
import tempfile
from pathlib import Path

from minimal_root import MinimalRoot
from notices import NOTICES, third_party_notices
from shared_libraries import MACHINE, output

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
USER = 10001
VOLUME = "/var/lib/waggle"
# A new volume gets the owner of the directory that it is mounted on.
BACKUPS = "/var/backups/waggle"
PREFIX = "/usr/local"
ZONES = "/usr/share/zoneinfo"
# Handlers such as --on-change need a shell. The rest is for looking after the volume.
COMMANDS = ("bash", "sh", "cat", "ls", "mv", "rm", "sleep")
SETTINGS = {
    "passwd": f"root:x:0:0::/:/bin/sh\nwaggle:x:{USER}:{USER}::{VOLUME}:/bin/sh\n",
    "group": f"root:x:0:\nwaggle:x:{USER}:\n",
    "hosts": "127.0.0.1 localhost\n",
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
}


def inside(root: Path, path: str | Path) -> Path:
    return root / Path(path).relative_to("/")


def fill_root(root: Path, tarball: Path) -> None:
    for folder in PREFIX, VOLUME, BACKUPS, "/dev", "/etc", "/proc", "/sys", "/tmp":
        inside(root, folder).mkdir(parents=True)
    output("tar", "--extract", "--file", tarball, "--strip-components=1", "--no-same-owner",
           "--directory", inside(root, PREFIX))
    system = MinimalRoot(COMMANDS).mounts
    for at, original in system.items():
        inside(root, at).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(original, inside(root, at))
    shutil.copytree(os.environ.get("TZDIR") or ZONES, inside(root, ZONES), symlinks=True,
                    ignore=shutil.ignore_patterns("localtime", "posix", "right"))
    for name, text in SETTINGS.items():
        (root / "etc" / name).write_text(text)
    (root / NOTICES).write_text(third_party_notices(
        system.values(), f"\n{PREFIX}/{NOTICES} lists further libraries.\n"
        f"The IANA time zone database in {ZONES} is in the public domain.\n"))


def set_owner_and_mode(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """The result depends on neither the builder's user nor its umask."""
    path = entry.name.removeprefix(".")
    entry.uid = entry.gid = USER if path in (VOLUME, BACKUPS) else 0
    entry.uname = entry.gname = ""
    modes = {VOLUME: 0o700, BACKUPS: 0o700, "/tmp": 0o1777}
    entry.mode = modes.get(path, 0o755 if entry.mode & 0o100 else 0o644)
    return entry


def make_image(tarball: Path, scratch: Path, destination: Path) -> Path:
    root, layer, layout = scratch / "root", scratch / "layer.tar", scratch / "layout"
    fill_root(root, tarball)
    version = output(inside(root, PREFIX) / "bin/waggle", "version").split()[1]
    with tarfile.open(layer, "w") as files:
        files.add(root, ".", filter=set_owner_and_mode)

    image = f"{layout}:waggle"
    output("umoci", "init", "--layout", layout)
    output("umoci", "new", "--image", image)
    output("umoci", "raw", "add-layer", "--image", image, layer)
    config = [f"user={USER}:{USER}", f"volume={VOLUME}", f"workingdir={VOLUME}",
              f"env=PATH={PREFIX}/bin:/bin", f"env=HOME={VOLUME}", f"env=WAGGLE_DATA={VOLUME}/data",
              "entrypoint=waggle", "cmd=serve", "stopsignal=SIGTERM", "exposedports=4600/tcp",
              "label=org.opencontainers.image.title=Waggle",
              f"label=org.opencontainers.image.version={version}"]
    output("umoci", "config", "--image", image, "--architecture", ARCHITECTURES[MACHINE],
           *(f"--config.{setting}" for setting in config))
    archive = scratch / "image.tar"
    output("skopeo", "copy", "--quiet", f"oci:{image}",
           f"oci-archive:{archive}:localhost/waggle:{version}")
    name = tarball.name.removesuffix(".tar.gz") + ".oci.tar"
    return Path(shutil.move(archive, destination / name))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tarball", type=Path)
    parser.add_argument("destination", type=Path)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        print(make_image(options.tarball.resolve(), Path(scratch), options.destination))


if __name__ == "__main__":
    main()
