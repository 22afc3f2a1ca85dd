"""Feeds of an agent's events, and the blocking iterator over them."""

import threading
import weakref
from collections import deque
from collections.abc import Callable, Iterable
from typing import Generic, Self, TypeVar

from ._session import Session
from .errors import Overloaded, Timeout, WaggleError
from .values import Duration, Reply, seconds

T = TypeVar("T")
UNREAD_BYTES_MAX = 64 << 20


class Feed(Generic[T]):
    """The buffer between a session and one stream. Subclasses select the events."""

    wants_changes = False
    capacity = 100_000
    byte_capacity = UNREAD_BYTES_MAX

    def __init__(self, session: Session) -> None:
        session.check_open()
        self.session = session
        self.items: deque[T] = deque()
        self.bytes = 0
        self.closed = False
        self.wake: Callable[[], object] = lambda: None
        self._error: WaggleError | None = None
        self._sizes: deque[int] = deque()  # of the items
        self.lock = threading.RLock()
        session.listen(self)

    def on_event(self, event: Reply) -> None:
        raise NotImplementedError

    def size_of(self, item: T) -> int:
        return len(repr(item))

    def on_overflow(self) -> None:
        self.close(Overloaded(f"{len(self.items)} events of {self.bytes >> 20} MiB were left "
                              "unread; open a new stream"))

    def replace(self, items: Iterable[T]) -> None:
        """Replaces the unread items. Hold the lock."""
        self.items = deque(items)
        self._sizes = deque(map(self.size_of, self.items))
        self.bytes = sum(self._sizes)

    def push(self, item: T) -> None:
        with self.lock:
            if self._error:
                return
            size = self.size_of(item) if self.items else 0  # one item may have any size
            self.items.append(item)
            self._sizes.append(size)
            self.bytes += size
            if len(self.items) >= self.capacity or self.bytes > self.byte_capacity:
                self.on_overflow()
        self.wake()

    def pop(self) -> T | None:
        """Returns None if the buffer is empty, and raises EOFError after the last item."""
        if self.session.forked:
            self.session.check_open()
        with self.lock:
            if self.items:
                self.bytes -= self._sizes.popleft()
                return self.items.popleft()
            if self.closed:
                raise self._error or EOFError
            return None

    def close(self, error: WaggleError | None = None) -> None:
        if self.closed or self.session.forked:
            return
        self._error = error
        self.closed = True
        self.session.listen(self, False)
        self.wake()


class StreamBase(Generic[T]):
    def __init__(self, feed: Feed[T], timeout: Duration | None) -> None:
        self._feed = feed
        self._timeout = None if timeout is None else seconds(timeout)
        weakref.finalize(self, feed.close).atexit = False

    def close(self) -> None:
        """Ends the iteration after the items that have already arrived."""
        self._feed.close()

    def _timed_out(self) -> Timeout:
        return Timeout(f"nothing arrived within {self._timeout} s")


class Stream(StreamBase[T]):
    """Collects from its creation until it or the agent is closed."""

    def __init__(self, feed: Feed[T], timeout: Duration | None = None) -> None:
        super().__init__(feed, timeout)
        self._arrived = threading.Event()
        feed.wake = self._arrived.set

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        try:
            while (item := self._feed.pop()) is None:
                if not self._arrived.wait(self._timeout):
                    raise self._timed_out()
                self._arrived.clear()
        except EOFError:
            raise StopIteration from None
        return item

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
