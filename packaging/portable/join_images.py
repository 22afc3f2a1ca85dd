"""Joins the images of one version into an archive from which an engine takes its architecture."""

import argparse
import hashlib
import json
import tarfile
import tempfile
from pathlib import Path
from typing import Any

from make_image import ARCHITECTURES
from shared_libraries import output

INDEX = "application/vnd.oci.image.index.v1+json"


def index_of(manifests: list[dict[str, Any]]) -> bytes:
    return json.dumps({"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests}).encode()


def join(images: dict[str, Path], layout: Path, joined: Path) -> None:
    manifests = []
    for architecture, archive in images.items():
        output("tar", "--extract", "--file", archive, "--no-same-owner", "--directory", layout)
        (manifest,) = json.loads((layout / "index.json").read_text())["manifests"]
        name = manifest.pop("annotations")
        manifests.append({**manifest, "platform": {"os": "linux", "architecture": architecture}})
    index = index_of(manifests)
    digest = hashlib.sha256(index).hexdigest()
    (layout / "blobs/sha256" / digest).write_bytes(index)
    (layout / "index.json").write_bytes(index_of([
        {"mediaType": INDEX, "digest": f"sha256:{digest}", "size": len(index),
         "annotations": name}]))
    with tarfile.open(joined, "w") as files:
        for path in sorted(layout.iterdir()):
            files.add(path, path.name)
    for architecture in images:
        chosen = output("skopeo", f"--override-arch={architecture}", "inspect",
                        "--format={{.Architecture}}", f"oci-archive:{joined}")
        if chosen.strip() != architecture:
            raise SystemExit(f"{joined} has no image for {architecture}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    folder = parser.parse_args().folder
    for earlier in folder.glob("*-linux.oci.tar"):
        earlier.unlink()
    for stem in {path.name.rpartition("-")[0] for path in folder.glob("*.oci.tar")}:
        images = {architecture: folder / f"{stem}-{machine}.oci.tar"
                  for machine, architecture in ARCHITECTURES.items()}
        if all(path.exists() for path in images.values()):
            with tempfile.TemporaryDirectory() as scratch:
                join(images, Path(scratch), folder / f"{stem}.oci.tar")


if __name__ == "__main__":
    main()
