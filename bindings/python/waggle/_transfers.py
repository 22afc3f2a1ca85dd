"""Streams large values between files and a native agent or client. Everything here blocks."""

import contextlib
import io
import json
import os
import uuid
from collections.abc import Callable, Iterator
from typing import IO, Any, TypeAlias, TypeVar

from ._extension import _native
from ._sources import Source
from ._update import exact_json
from .errors import NotFound, Rejected, Stale, WaggleError
from .operations import Operations
from .values import Call, File, Reply, to_json, value_of

R = TypeVar("R", covariant=True)
Native: TypeAlias = "_native.Agent | _native.Client"
Check: TypeAlias = Callable[[], object]  # called for each chunk; raises to stop the transfer


class FileOperations(Operations[R]):
    def put_file(self, key: str, file: File, **options: Any) -> R:
        """Writes the rest of a binary file object, or the file at a path, of up to 1 GiB.

        The options are those of put(). A seekable file resumes an earlier, interrupted upload.
        A file or BytesIO counts as it is at the call. Any other stream is read until the put ends.
        """
        return self.put(key, Source(file), **options)


class ReadAttempts:
    """Repeats a read whose value was replaced and erased before it had delivered anything."""

    def __init__(self) -> None:
        self.repeats_left = 4

    def __enter__(self) -> None:
        self.repeats_left -= 1

    def __exit__(self, kind: object, error: object, traceback: object) -> bool:
        return isinstance(error, Stale) and self.repeats_left >= 0


def has_source(call: Call) -> bool:
    if call.get("op") == "group":
        return any(map(has_source, call.get("entries", ())))
    return type(call.get("value")) is Source


def _with_value(call: Call, **arguments: Any) -> Call:
    return {name: call[name] for name in call.keys() - {"value", "base64", "type"}} | arguments


def with_sources(call: Call) -> Call:
    """Turns the large values of a call into sources."""
    if call.get("op") == "group" and "entries" in call:
        return {**call, "entries": list(map(with_sources, call["entries"]))}
    large = None if has_source(call) else _native.large_value(to_json(call))
    return _with_value(call, type=large[0], value=Source(large[1])) if large else call


def without_sources(call: Call) -> Call:
    """The same call with empty values instead."""
    if call.get("op") == "group" and "entries" in call:
        return {**call, "entries": list(map(without_sources, call["entries"]))}
    return _with_value(call, value="") if has_source(call) else call


def stored(native: Native, call: Call, check: Check) -> Call:
    """Uploads or queues the sources of a call, and returns it with their stubs."""
    if not has_source(call):
        return call
    if call["op"] == "group":
        return {**call, "entries": [stored(native, entry, check) for entry in call["entries"]]}
    if call.get("type", "bytes") not in ("text", "json", "bytes"):
        raise Rejected(f'"type": expected text, json or bytes, found {call["type"]!r}')
    try:
        with call["value"].reading(call.get("type", "bytes"), check) as reader:
            arguments = json.loads(native.store(call["key"], reader))
    except WaggleError:
        raise
    except Exception as error:
        raise Rejected(f"cannot read the value for '{call.get('key')}': {error}") from error
    return _with_value(call, **arguments)


@contextlib.contextmanager
def _writing(file: File) -> Iterator[IO[bytes]]:
    """A regular file at a path is replaced only once the whole value has arrived."""
    if not isinstance(file, str | os.PathLike):
        yield file
    elif os.path.exists(file) and not os.path.isfile(file):
        with open(file, "wb") as device:
            yield device
    else:
        target = os.path.realpath(file)
        partial = os.path.join(os.path.dirname(target), f".waggle-{uuid.uuid4().hex}")
        try:
            with open(partial, "xb") as opened:
                with contextlib.suppress(FileNotFoundError):
                    os.chmod(partial, os.stat(target).st_mode)
                yield opened
            os.replace(partial, target)
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.remove(partial)


def download(native: Native, record: Reply, file: File, attempts: ReadAttempts,
             check: Check) -> Reply:
    """Writes the value of a register's record to the file. Returns the record without it."""
    if not record["exists"]:
        raise NotFound(f"there is no key '{record['key']}'")
    size = 0
    with _writing(file) as opened:
        def write(chunk: bytes) -> None:
            nonlocal size
            size += len(chunk)
            attempts.repeats_left = -1
            while chunk:  # an unbuffered file may take only a part
                check()
                written = opened.write(chunk)
                chunk = b"" if written is None else chunk[written:]

        kind = record["type"]
        if "stub" in record:
            kind = native.read(record["key"], record["version"], record["stub"], write)
        else:
            value_of(record)  # raises for a sealed value
            write(_native.register_bytes(exact_json(record)))
    return Reply(_with_value(record, type=kind, size=size))


def loaded(native: Native, record: Reply, parse: Callable[[bytes], Any], check: Check) -> Reply:
    """Replaces the stub of a record with its value."""
    buffer = io.BytesIO()
    whole = download(native, record, buffer, ReadAttempts(), check)
    del whole["stub"]
    decoders: dict[str, Callable[[bytes], Any]] = {"json": parse, "text": bytes.decode}
    try:
        return Reply(whole, value=decoders.get(whole["type"], bytes)(buffer.getvalue()))
    except ValueError as error:
        raise Rejected(f"the value of '{record['key']}' is not valid {whole['type']}; "
                       "read its bytes with get_file()") from error
