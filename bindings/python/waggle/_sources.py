"""Captures the bytes of a put when it is called, although they are uploaded later."""

import contextlib
import io
import os
import stat
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import IO, Any, NamedTuple

_COPIED_FILE_BYTES = 16 << 20
_PLAIN_FILES = (io.FileIO, io.BufferedReader, io.BufferedRandom)


class _Budget:
    """What the sources of all unfinished puts may hold together."""

    def __init__(self, amount: int) -> None:
        self._left = amount
        self._lock = threading.RLock()

    def take(self, amount: int, until: contextlib.ExitStack) -> bool:
        with self._lock:
            if amount > self._left:
                return False
            self._left -= amount
        until.callback(self._give_back, amount)
        return True

    def _give_back(self, amount: int) -> None:
        with self._lock:
            self._left += amount


_copied_bytes = _Budget(256 << 20)
_open_files = _Budget(64)


class _Stamp(NamedTuple):
    inode: int
    size: int
    modified_ns: int


def _stamp(file: Any) -> _Stamp | None:
    """None unless the object reads a regular file as it is."""
    if not isinstance(getattr(file, "raw", file), io.FileIO):
        return None
    status = os.fstat(file.fileno())
    stamp = _Stamp(status.st_ino, status.st_size, status.st_mtime_ns)
    return stamp if stat.S_ISREG(status.st_mode) else None


def _check_unchanged(file: Any, stamp: _Stamp | None) -> None:
    if stamp is not None and _stamp(file) != stamp:
        raise OSError("the file changed while its put was pending; write a new file instead")


def _await_next_timestamp(modified_ns: int) -> None:
    """A write in the same tick of the file system's clock would leave the stamp unchanged."""
    tick = 0.02 if modified_ns % 10**9 else 2.02
    if abs(age := time.time() - modified_ns / 1e9) < tick:
        time.sleep(tick - age)


class Reader:
    """What the native module reads a value from. `check` is called for each chunk."""

    def __init__(self, file: IO[bytes], content: str, size: int | None, stamp: _Stamp | None,
                 check: Callable[[], object]) -> None:
        self.content = content
        self.size = size
        self.start = file.tell() if getattr(file, "seekable", bool)() else None
        self._file = file
        self._stamp = stamp
        self._check = check

    def read(self, size: int) -> bytes:
        self._check()
        chunk = bytes(memoryview(self._file.read(size)))  # refuses a file in text mode
        _check_unchanged(self._file, self._stamp)
        return chunk

    def rewind(self) -> None:
        self._file.seek(self.start or 0)


class Source:
    """The value of a put that is streamed.

    A file is copied at once if it is small. Otherwise it is kept open, and must not change.
    """

    def __init__(self, file: str | os.PathLike[str] | IO[bytes] | bytes) -> None:
        self._file: Any = file
        self._stamp: _Stamp | None = None
        self._start = 0
        self._error: Exception | None = None  # it is raised in the call's turn
        self._held = contextlib.ExitStack()
        weakref.finalize(self, self._held.close).atexit = False
        try:
            if not isinstance(file, str | os.PathLike):
                self._capture(file)
            elif stat.S_ISREG(os.stat(file).st_mode):  # opening a pipe could block
                self._file = os.path.realpath(file)
                with open(file, "rb") as opened:
                    self._capture(opened)
        except (OSError, ValueError) as error:
            self._error = error

    def _capture(self, file: Any) -> None:
        if type(file).__module__ == "tempfile":
            self._wrapper = file  # it closes its file when it is collected
            self._file = file = getattr(file, "_file", None) or file.file
        if type(file) is io.BytesIO:
            self._file = file.read()
        elif isinstance(file, io.BufferedRandom):
            file.flush()
        if (stamp := _stamp(file)) is None:
            return
        self._start = file.tell()
        size = max(stamp.size - self._start, 0)
        if type(file) in _PLAIN_FILES:
            if size <= _COPIED_FILE_BYTES and _copied_bytes.take(size, self._held):
                self._file = file.read()
                # A file that has only grown meanwhile, such as a log, still begins with the copy.
                if len(self._file) < size or (_stamp(file) != stamp and self._file != os.pread(
                        file.fileno(), len(self._file), self._start)):
                    _check_unchanged(file, stamp)
                return
            if _open_files.take(1, self._held):
                # Unlike a duplicate, this descriptor has a position of its own.
                with contextlib.suppress(OSError):
                    own = open(f"/proc/self/fd/{file.fileno()}", "rb")
                    self._file = self._held.enter_context(own)
                    file.seek(0, os.SEEK_END)
        self._stamp = stamp
        _await_next_timestamp(stamp.modified_ns)

    @contextlib.contextmanager
    def reading(self, content: str, check: Callable[[], object]) -> Iterator[Reader]:
        """Can be used once."""
        file, size, self._file = self._file, None, None
        with self._held:
            if self._error:
                raise self._error
            if isinstance(file, bytes):
                file, size = io.BytesIO(file), len(file)
            elif isinstance(file, str | os.PathLike):
                file = self._held.enter_context(open(file, "rb"))
            if self._stamp:
                size = max(self._stamp.size - file.seek(self._start), 0)
            yield Reader(file, content, size, self._stamp, check)
