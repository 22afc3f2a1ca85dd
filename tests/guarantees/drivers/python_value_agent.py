"""An application of the Python package that has the operations of values.py.

usage: python_value_agent.py sync|asyncio COORDINATOR ID DATA

Each input line is a call. Each output line is a reply with the id of its call.
"""

import asyncio
import inspect
import json
import os
import pathlib
import sys
import traceback

import waggle

DECODERS = {"text": bytes.decode, "json": json.loads, "bytes": bytearray}
REPLY_FIELDS = ("code", "text", "changed", "conflict", "exists", "type", "ticket", "token")


async def resolved(result):
    return await result if inspect.isawaitable(result) else result


class Application:
    def __init__(self, agent):
        self._agent = agent
        self._is_async = isinstance(agent, waggle.AsyncAgent)
        self._puts = []
        self._changes = None

    async def answer(self, op, id, **arguments):
        try:
            method = getattr(self, op, None) or getattr(self._agent, op)
            reply = await resolved(method(**arguments)) or {}
        except waggle.WaggleError as error:
            reply = {**error.reply, "code": error.code, "text": str(error)}
        except Exception:  # the thread that reads the input would keep the process alive
            traceback.print_exc()
            os._exit(1)
        fields = {name: reply[name] for name in REPLY_FIELDS if name in reply}
        print(json.dumps({**fields, "id": id}), flush=True)

    async def begin_put(self, key, file, via, waits=False, **options):
        target = self._agent if waits or self._is_async else self._agent.nowait
        if via == "file":
            value, put = None, target.put_file(key, file, **options)
        else:
            value = DECODERS[options.pop("type")](pathlib.Path(file).read_bytes())
            put = target.put(key, value, **options)
        if waits:
            return await resolved(put)
        self._puts.append(asyncio.ensure_future(put) if self._is_async else put)
        await asyncio.sleep(0)  # a coroutine makes its call when it first runs
        if isinstance(value, bytearray | list):
            value.clear()  # the application reuses its buffer
        return {"ticket": len(self._puts) - 1}

    def end_put(self, ticket):
        put = self._puts[ticket]
        return put if self._is_async else asyncio.to_thread(put.result)

    async def load(self, key, file, via):
        if via == "file":
            return await resolved(self._agent.get_file(key, file))
        match value := await resolved(self._agent.get(key)):
            case None:
                return {"exists": False}
            case bytes():
                type, content = "bytes", value
            case str():
                type, content = "text", value.encode()
            case _:
                type, content = "json", json.dumps(value, ensure_ascii=False).encode()
        pathlib.Path(file).write_bytes(content)
        return {"type": type}

    def follow(self, key):
        self._changes = self._agent.changes(key, timeout=20)
        return self._agent.delta()

    async def next_change(self):
        await resolved((anext if self._is_async else next)(self._changes))
        await resolved(self._changes.close())


async def serve(agent):
    application = Application(agent)
    async with asyncio.TaskGroup() as calls:
        while line := await asyncio.to_thread(sys.stdin.readline):
            calls.create_task(application.answer(**json.loads(line)))


async def serve_async(agent):
    async with agent:
        await serve(agent)


def main(style, coordinator, name, data):
    options = {"data": data, "offline": True, "timeout": 20}
    if style == "asyncio":
        return asyncio.run(serve_async(waggle.AsyncAgent(name, coordinator, **options)))
    with waggle.Agent(name, coordinator, **options) as agent:
        asyncio.run(serve(agent))


if __name__ == "__main__":
    main(*sys.argv[1:])
