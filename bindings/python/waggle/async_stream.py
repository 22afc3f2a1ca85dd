"""The asynchronous iterator over an agent's events."""

import asyncio
from typing import Self, TypeVar

from .streams import Feed, StreamBase
from .values import Duration

T = TypeVar("T")


class AsyncStream(StreamBase[T]):
    """Like Stream. Cancelling a wait loses no item."""

    def __init__(self, feed: Feed[T], timeout: Duration | None = None) -> None:
        super().__init__(feed, timeout)
        self._arrived = arrived = asyncio.Event()
        loop = asyncio.get_running_loop()
        feed.wake = lambda: None if loop.is_closed() else arrived.set()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        try:
            while (item := self._feed.pop()) is None:
                self._arrived.clear()
                async with asyncio.timeout(self._timeout):
                    await self._arrived.wait()
        except EOFError:
            raise StopAsyncIteration from None
        except TimeoutError:
            raise self._timed_out() from None
        return item

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()
