"""Splits values into chunks that are named by their content, and joins them again.

A reference has a value's `type` and its `data` in base64. If its `depth` is above 0, that data is a
list of chunk hashes instead, whose chunks make up the data of the next smaller depth.
"""

import hashlib
from base64 import b64encode
from binascii import a2b_base64
from collections.abc import Callable, Iterable, Mapping
from typing import TypeAlias, TypedDict

from .._extension import _native
from ..errors import WaggleError

_HASH_BYTES = 16
# Each chunk's key costs the coordinator memory, but bytes cost only disk space.
_INLINE_BYTES_MAX = 4096
_WHOLE_BYTES_MAX = 32 * 1024  # a value up to this size is a single chunk

Typed: TypeAlias = tuple[str, bytes]  # a serialized value
Fetch: TypeAlias = Callable[[Iterable[bytes]], Mapping[bytes, bytes]]


class DamagedCheckpoint(WaggleError):
    """A record or chunk of a thread is missing, or is not what was written."""
    code = "corrupt"


class Reference(TypedDict):
    type: str
    depth: int
    data: str


def chunk_hash(chunk: bytes | memoryview) -> bytes:
    return hashlib.sha256(chunk).digest()[:_HASH_BYTES]


def split(value: Typed, chunks: dict[bytes, memoryview]) -> Reference:
    """Adds the value's chunks to `chunks`."""
    data, depth = bytes(value[1]), 0
    while len(data) > _INLINE_BYTES_MAX:
        view = memoryview(data)
        ends = _native.chunk_ends(data) if len(data) > _WHOLE_BYTES_MAX else [len(data)]
        pieces = [view[start:end] for start, end in zip([0, *ends], ends)]
        hashes = list(map(chunk_hash, pieces))
        chunks.update(zip(hashes, pieces))
        data, depth = b"".join(hashes), depth + 1
    return {"type": value[0], "depth": depth, "data": b64encode(data).decode()}


def join(references: list[Reference], fetch: Fetch) -> list[Typed]:
    """Fetches the chunks of all values together, one level at a time."""
    values = [a2b_base64(one["data"]) for one in references]
    for depth in range(max((one["depth"] for one in references), default=0), 0, -1):
        lists = {at: _hashes(values[at]) for at, one in enumerate(references)
                 if one["depth"] >= depth}
        chunks = fetch({one for hashes in lists.values() for one in hashes})
        for at, hashes in lists.items():
            values[at] = b"".join(chunks[one] for one in hashes)
    return [(one["type"], value) for one, value in zip(references, values)]


def used_chunks(reference: Reference, fetch: Fetch) -> set[bytes]:
    """Reads only the lists of hashes, and not the value."""
    used: set[bytes] = set()
    data = a2b_base64(reference["data"])
    for depth in range(reference["depth"], 0, -1):
        hashes = _hashes(data)
        used.update(hashes)
        if depth > 1:
            chunks = fetch(hashes)
            data = b"".join(chunks[one] for one in hashes)
    return used


def _hashes(data: bytes) -> list[bytes]:
    return [data[at:at + _HASH_BYTES] for at in range(0, len(data), _HASH_BYTES)]
