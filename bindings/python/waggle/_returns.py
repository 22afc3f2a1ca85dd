"""What the methods of Operations return: their own reply type, or a coroutine or future of it."""

import contextlib
from collections.abc import Callable, Coroutine, Generator
from concurrent.futures import Future
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar, overload

from ._lifetime import report_later
from .errors import WaggleError
from .values import Reply

P = ParamSpec("P")
R = TypeVar("R", covariant=True)
T = TypeVar("T")


class ReplyFuture(Future[T]):
    """The result of a `nowait` call. It can also be awaited.

    Reports a failure that nobody has retrieved when it is collected or the program exits.
    """

    _unretrieved: WaggleError | None = None
    _cancel_report: Callable[[], object] | None = None

    def __init__(self, before_await: Callable[[], object] | None) -> None:
        super().__init__()
        self._before_await = before_await

    def __await__(self) -> Generator[Any, None, T]:
        import asyncio  # slow to load, and a blocking program never gets here

        # asyncio.wrap_future() would retrieve the failure even after a cancellation.
        if not self.done():
            if self._before_await:
                self._before_await()
            loop, finished = asyncio.get_running_loop(), asyncio.Event()

            def wake(_: object) -> None:
                with contextlib.suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(finished.set)

            self.add_done_callback(wake)
            yield from finished.wait().__await__()
        return self.result()

    def fail(self, error: WaggleError, report: Callable[[], None]) -> None:
        self._cancel_report = report_later(self, report)
        self._unretrieved = error
        self.set_exception(error)

    def result(self, timeout: float | None = None) -> T:
        self.exception(timeout)
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        error = super().exception(timeout)
        if self._cancel_report:
            self._cancel_report()
            self._unretrieved = None
        return error


class Caller(Protocol[R]):
    """The method of Operations[R] that determines R."""

    def _call(self, op: str, arguments: dict[str, Any], *durations: str) -> R: ...


class Method(Protocol[P, T]):
    """Operations[R] has one R for all methods. This narrows the Reply within R to T."""

    @overload
    def __get__(self, instance: None, owner: type) -> Callable[..., Any]: ...

    @overload
    def __get__(self, instance: Caller[Reply], owner: type) -> Callable[P, T]: ...

    @overload
    def __get__(self, instance: Caller[Coroutine[Any, Any, Reply]],
                owner: type) -> Callable[P, Coroutine[Any, Any, T]]: ...

    @overload
    def __get__(self, instance: Caller[ReplyFuture[Reply]],
                owner: type) -> Callable[P, ReplyFuture[T]]: ...

    @overload
    def __get__(self, instance: Caller[R], owner: type) -> Callable[P, R]: ...


class UnloadedReplies:
    """Stands for the module `replies`, which is slow to load and matters only to type checkers."""

    def __getattr__(self, name: str) -> type[Reply]:
        return Reply


def returns(reply: type[T]) -> Callable[[Callable[Concatenate[Any, P], object]], Method[P, T]]:
    """A decorator that changes only the method's type."""
    def unchanged(method: Any) -> Any:
        return method

    return unchanged
