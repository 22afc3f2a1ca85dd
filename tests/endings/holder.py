"""The Python program that holders.py describes.

usage: holder.py blocking|asyncio ENDPOINT SWARM ENDING TIMEOUT_SECONDS WRITES
"""

import asyncio
import inspect
import io
import json
import sys
import threading
from typing import Any

import waggle

style, endpoint, swarm, ending, seconds, writes = sys.argv[1:]
followers: list[asyncio.Task[None]] = []


def say(line: str) -> None:
    sys.stderr.write(line + "\n")


async def finished(call: Any) -> Any:
    """Lets the same code drive both kinds of agent."""
    return await call if inspect.isawaitable(call) else call


def follow(name: str, stream: Any) -> None:
    def in_thread() -> None:
        for item in stream:
            say(f"{name} {item}")

    async def in_task() -> None:
        async for item in stream:
            say(f"{name} {item}")

    if style == "asyncio":
        followers.append(asyncio.create_task(in_task()))
    else:
        threading.Thread(target=in_thread, daemon=True).start()


async def hold(agent: Any) -> None:
    await finished(agent.subscribe("news/*"))
    await finished(agent.get("doc/changed"))
    await finished(agent.get("doc/unchanged"))
    await finished(agent.offer("bid", "mine"))
    await finished(agent.claim("lock", ttl="10m"))
    await finished(agent.put("status", "mine", ephemeral=True))
    await finished(agent.presence_set("yard", "van", position=[0, 0], status="busy"))
    await finished(agent.presence_set("yard", "van", position=[3, 4]))
    await finished(agent.presence_set("yard", "cart", position=[0, 0]))
    await finished(agent.realtime_watch("arena"))
    follow("change", agent.changes("news/*"))
    follow("realtime", agent.events("realtime"))
    follow("enter", agent.watch_area("street", position=[0, 0], radius=5))


async def run(agent: Any) -> None:
    await hold(agent)
    say("holding")
    while (command := await asyncio.to_thread(input)) != "end":
        match command:
            case "prefetch":
                for _ in range(4):
                    grant = await finished(agent.task_claim(batch=10, ttl="10m"))
                    await finished(agent.task_done(grant.pattern.removeprefix("~task/")))
            case "upload":
                agent.nowait.put_file("model", io.BytesIO(b"a" * 2**20 + b"b" * 2**20))
            case "edit":
                for key in ("doc/changed", "doc/unchanged"):
                    agent.nowait.put(key, "mine", if_unchanged=True)
            case "write":
                for key in ("lock", "taken"):
                    agent.nowait.put(key, "mine")
                for _ in range(int(writes)):
                    agent.nowait.incr("count")
        print(json.dumps({"event": command}), flush=True)


async def main() -> None:
    kind = waggle.AsyncAgent if style == "asyncio" else waggle.Agent
    agent: Any = kind("holder", endpoint, swarm=swarm, timeout=int(seconds), subscribe=["doc/*"])
    if ending == "scope" and style == "asyncio":
        async with agent:
            await run(agent)
    elif ending == "scope":
        with agent:
            await run(agent)
    else:
        await run(await agent.connect() if style == "asyncio" else agent)
        if ending == "exception":
            raise RuntimeError("planned exception")
        await finished(agent.close())


asyncio.run(main())
