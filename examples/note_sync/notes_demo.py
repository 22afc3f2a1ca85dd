#!/usr/bin/env python3
"""Three devices edit and reorganize a folder of notes offline, then sync and export it."""

import argparse
import collections
import random
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from note_devices import Device, SyncError, coordinator
from note_folders import Message, folder_contents, new_node, read_folder, write_folder

HEADER = "Reviewed on the laptop.\n"
FOOTER = "\nAdded on the phone.\n"


def edit(op: str, node: str, **arguments: object) -> Message:
    return {"op": f"node_{op}", "node": node, **arguments}


def offline_edits(notes: list[Message]) -> dict[str, list[Message]]:
    """Edits for each device, chosen so that they collide."""
    laptop = [edit("move", "active", parent="archive")]
    phone = [edit("move", "archive", parent="active")]  # together, these two would form a cycle
    tablet = [new_node("ideas", "active", "ideas.txt", "Written offline.\n")]
    for note in notes:
        node, text = note["node"], note["content"]
        laptop += [edit("update", node, content=HEADER + text), edit("move", node, parent="active")]
        phone += [edit("update", node, content=text + FOOTER, metadata={"starred": True})]
        tablet += [edit("metadata", node, metadata={"name": note["metadata"]["name"].upper()})]
    tablet += [edit("move", notes[-1]["node"], parent="archive"), edit("delete", notes[0]["node"])]
    return {"laptop": laptop, "phone": phone, "tablet": tablet}


def summarize(events: list[Message]) -> str:
    outcomes = collections.Counter(
        "applied" if event["ok"] else f"{event['code']} ({event.get('conflict', event['text'])})"
        for event in events if event["event"] == "settled")
    return ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common())


def check_content(imported: list[Message], edited: list[Message], synced: list[Message]) -> None:
    expected = {node["node"]: node["content"] for node in imported}
    expected.update({note["node"]: HEADER + note["content"] + FOOTER for note in edited})
    found = {node["node"]: node["content"] for node in synced}
    for node, text in expected.items():
        if found.get(node) != text:
            raise SyncError(f"node {node} does not have the expected content")


def run(source: Path, home: Path, output: Path) -> None:
    nodes = read_folder(source)
    notes = [node for node in nodes if node["type"] == "note"]
    if not notes:
        raise SyncError(f"{source} contains no UTF-8 text files")
    print(f"Importing {len(notes):,} files and {len(nodes) - len(notes):,} folders from {source}.")
    # A merge needs an unchanged line between the two edits.
    long_notes = [note for note in notes if note["content"].count("\n") >= 2]
    nodes += [new_node("active", None, "Active"), new_node("archive", None, "Archive"),
              new_node("plan", None, "plan.txt", "Plan\n\nSort the notes.\n")]
    edited = [nodes[-1], *random.Random(1).sample(long_notes, min(len(long_notes), 20))]
    edits = offline_edits(edited)
    devices = [Device(name, home) for name in edits]
    with coordinator(home / "coordinator") as endpoint:
        for device in devices:
            device.session(endpoint, nodes if device is devices[0] else [])

    print("With the coordinator stopped, the devices edit, move, rename and delete the same notes.")
    with ThreadPoolExecutor() as pool:
        for session in [pool.submit(one.session, None, edits[one.name]) for one in devices]:
            session.result()

    with coordinator(home / "coordinator") as endpoint:
        for device in devices:
            print(f"The {device.name} reconnects: {summarize(device.session(endpoint))}.")
        for device in devices:
            synced = device.nodes(endpoint)
            check_content(nodes, edited, synced)
            write_folder(synced, output / device.name)
    first, *others = (folder_contents(output / device.name) for device in devices)
    if any(other != first for other in others):
        raise SyncError("the exported folders differ")
    print(f"All three devices exported identical folders of {len(first):,} entries.\n"
          f"No file was lost, and {len(edited)} notes contain the edits of two devices.")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev demo notes", description=__doc__)
    parser.add_argument("--input", type=Path, metavar="DIR",
                        default=Path(__file__).resolve().parents[2] / "docs",
                        help="folder of UTF-8 text files, which is only read (default: docs/)")
    parser.add_argument("--output", type=Path, metavar="DIR",
                        help="keep the exports in DIR/laptop, DIR/phone and DIR/tablet")
    options = parser.parse_args()
    try:
        with tempfile.TemporaryDirectory(prefix="waggle-notes-") as home:
            run(options.input, Path(home), options.output or Path(home) / "export")
    except (OSError, SyncError) as error:
        sys.exit(f"notes demo: {error}")


if __name__ == "__main__":
    main()
