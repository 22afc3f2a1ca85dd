"""The calls that a task's work makes on its own task. They wait for as long as the task is held."""

import contextlib
import inspect
import json
import uuid
from collections.abc import Callable, Iterator
from concurrent import futures
from typing import Any

from ._nowait import NoWait
from ._returns import ReplyFuture
from .claims import Task, _Calls
from .errors import Conflict, Denied, MayHaveHappened, PermanentFailure, Rejected, Throttled
from .values import Reply, to_json

_POLL_SECONDS = 0.1


class TaskCalls(_Calls):
    """For a blocking agent."""

    def __init__(self, task: Task) -> None:
        self._task = task

    def call(self, op: str, field: str | None, **arguments: Any) -> Any:
        """Returns that field of the reply."""
        return self._wait(self._start(op, arguments), field)

    def step(self, name: str, function: Callable[[], Any], once: bool) -> Any:
        if inspect.iscoroutinefunction(function):
            raise Rejected("a coroutine function needs an AsyncAgent")
        with self._naming(name):
            if "result" in (stored := self._task._steps.get(name, {})):
                return stored["result"]
            with _beginning():
                self._begin(name, once)
            try:
                result = function()
            except Throttled:
                if once:
                    self._set_step(name, forget=True)
                raise
            with _storing(name):
                result = json.loads(to_json(result))
                self._set_step(name, result=result)
            return result

    @contextlib.contextmanager
    def _naming(self, name: str) -> Iterator[None]:
        """An attempt uses a name once, but may try a step again that has failed."""
        use = object()
        if self._task._used_steps.setdefault(name, use) is not use:
            raise PermanentFailure(f"the step '{name}' is used twice; give each step its own name")
        try:
            yield
        except BaseException:
            del self._task._used_steps[name]
            raise

    def _begin(self, name: str, once: bool) -> Any:
        """Either write also verifies that the attempt has not ended."""
        self._task.check()
        if once:
            return self._set_step(name, started=uuid.uuid4().hex)
        return self._set_step(name, forget=True)

    def _set_step(self, name: str, **arguments: Any) -> Any:
        return self.call("task_set_step", None, task_id=self._task.id, name=name, **arguments)

    def _start(self, op: str, arguments: dict[str, Any]) -> ReplyFuture[Reply]:
        session = self._task._session
        future: ReplyFuture[Reply] = getattr(NoWait(session), op)(
            **arguments, token=self._task.token)
        session.expedite()
        return future

    def _wait(self, future: ReplyFuture[Reply], field: str | None) -> Any:
        while not futures.wait([future], _POLL_SECONDS).done:
            if not self._task._session.connected:
                self._task.check()
        try:
            reply = future.result()
        except Denied:
            self._task.check()
            raise
        return reply[field] if field else None


class AsyncTaskCalls(TaskCalls):
    """Its methods return coroutines. A call is sent at once, even before it is awaited."""

    async def step(self, name: str, function: Callable[[], Any], once: bool) -> Any:
        with self._naming(name):
            if "result" in (stored := self._task._steps.get(name, {})):
                return stored["result"]
            with _beginning():
                await self._begin(name, once)
            try:
                result = function()
                if inspect.isawaitable(result):
                    result = await result
            except Throttled:
                if once:
                    await self._set_step(name, forget=True)
                raise
            with _storing(name):
                result = json.loads(to_json(result))
                await self._set_step(name, result=result)
            return result

    async def _wait(self, future: ReplyFuture[Reply], field: str | None) -> Any:
        with contextlib.suppress(Denied):
            await future
        return super()._wait(future, field)


@contextlib.contextmanager
def _beginning() -> Iterator[None]:
    try:
        yield
    except Conflict as error:
        raise MayHaveHappened(str(error)) from None


@contextlib.contextmanager
def _storing(name: str) -> Iterator[None]:
    """A retry would only run the step again, and be refused again."""
    try:
        yield
    except (Conflict, Rejected) as error:
        raise PermanentFailure(f"cannot store the step '{name}': {error}") from error
