"""Converts between a folder of text files and the nodes of a tree."""

import sys
from pathlib import Path
from typing import Any

Message = dict[str, Any]

MAX_FILE_BYTES = 1_000_000  # leaves room for edits below the limit of a value


def new_node(node: str, parent: str | None, name: str, text: str | None = None) -> Message:
    """A folder if there is no text. The name is metadata, so a rename keeps the node's id."""
    return {"op": "node_create", "node": node, "parent": parent, "content": text or "",
            "type": "folder" if text is None else "note", "metadata": {"name": name}}


def read_text(path: Path) -> str | None:
    """None for a folder. Raises ValueError for what cannot become a node."""
    path.name.encode()
    if path.is_symlink() or not (path.is_dir() or path.is_file()):
        raise ValueError("not a regular file or folder")
    if path.is_dir():
        return None
    if path.stat().st_size > MAX_FILE_BYTES:
        raise ValueError(f"larger than {MAX_FILE_BYTES:,} bytes")
    text = path.read_bytes().decode()
    if "\0" in text:
        raise ValueError("binary data")
    return text


def read_folder(root: Path) -> list[Message]:
    """The operations that create the folder's tree. Reports each file that it skips."""
    nodes: list[Message] = []
    folders: list[tuple[str | None, list[Path]]] = [(None, sorted(root.iterdir()))]
    for parent, paths in folders:
        for path in paths:
            node = f"n{len(nodes)}"
            try:
                if path.name == ".git":
                    raise ValueError("version control data")
                text = read_text(path)
                if text is None:
                    folders.append((node, sorted(path.iterdir())))
                nodes.append(new_node(node, parent, path.name, text))
            except (OSError, ValueError) as error:
                reason = "not UTF-8" if isinstance(error, UnicodeError) else error
                print(f"skipped {str(path)!r}: {reason}", file=sys.stderr)
    return nodes


def write_folder(nodes: list[Message], root: Path) -> None:
    """Exports a listing. Siblings with the same name get their node id as a prefix."""
    root.mkdir(parents=True)
    folders = {None: root}
    for node in nodes:
        path = folders[node["parent"]] / node["metadata"]["name"]
        while path.exists():
            path = path.with_name(f"{node['node']}-{path.name}")
        if node["type"] == "folder":
            path.mkdir()
            folders[node["node"]] = path
        else:
            path.write_bytes(node["content"].encode())


def folder_contents(root: Path) -> dict[Path, bytes | None]:
    return {path.relative_to(root): path.read_bytes() if path.is_file() else None
            for path in root.rglob("*")}
