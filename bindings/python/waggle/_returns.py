"""Gives each method of Operations its own reply type, in whatever form the caller receives it."""

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, Protocol, TypeVar, overload

from .values import Reply

if TYPE_CHECKING:
    from ._nowait import ReplyFuture
    from .operations import Operations

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")


class Method(Protocol[P, T]):
    """Operations[R] has one R for all methods. This narrows the Reply within R to T."""

    @overload
    def __get__(self, instance: None, owner: type) -> Callable[..., Any]: ...

    @overload
    def __get__(self, instance: "Operations[Reply]", owner: type) -> Callable[P, T]: ...

    @overload
    def __get__(self, instance: "Operations[Coroutine[Any, Any, Reply]]",
                owner: type) -> Callable[P, Coroutine[Any, Any, T]]: ...

    @overload
    def __get__(self, instance: "Operations[ReplyFuture[Reply]]",
                owner: type) -> Callable[P, "ReplyFuture[T]"]: ...

    @overload
    def __get__(self, instance: "Operations[R]", owner: type) -> Callable[P, R]: ...


def returns(reply: type[T]) -> Callable[[Callable[Concatenate[Any, P], object]], Method[P, T]]:
    """A decorator that changes only the method's type."""
    def unchanged(method: Any) -> Any:
        return method

    return unchanged
