"""A worker for ../table_test.py.    usage: asyncio_worker.py ENDPOINT TIMEOUT TTL GRACE COUNT"""

import asyncio
import contextlib
import functools
import pathlib
import subprocess
import sys

import waggle


async def wait_for_go() -> None:
    while not pathlib.Path("go").exists():
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.sleep(0.01)


async def work(agent: waggle.AsyncAgent, task: waggle.Task) -> object:
    pathlib.Path("started").touch()
    match task.title:
        case "hang":
            try:
                await asyncio.Event().wait()
            finally:
                pathlib.Path("stopping").touch()
                await wait_for_go()
        case "report":
            await agent.task_done(task.id, result=1)
        case "fail":
            raise RuntimeError("broken")
        case "give up":
            raise waggle.PermanentFailure("hopeless")
        case "large":
            return "x" * 300_000
        case "huge":
            return "x" * 20_000_000
        case "garbled":
            return object()
        case "exit":
            sys.exit(2)
        case "ramble":
            raise RuntimeError("0" * 3000)
        case "child":
            await asyncio.to_thread(subprocess.run, ["sh", "child.sh"], check=True)
        case "ignore":
            await wait_for_go()
            task.check()
        case "return":
            with open("runs", "a") as runs:
                print(file=runs)
            return await agent.claim_release(task.pattern, token=task.token)
        case "look":
            return f"{task.attempt} {task.outcomes['before']['state']} {task.results_omitted[0]}"
    await wait_for_go()
    pathlib.Path("finished").touch()
    return 7


async def main(endpoint: str, timeout: str, ttl: str, grace: str, count: str) -> None:
    async with waggle.AsyncAgent("worker", endpoint, timeout=timeout) as agent:
        outcomes = await agent.work(functools.partial(work, agent), count=int(count), ttl=ttl,
                                    grace=f"{grace}ms")
        print("t:", *outcomes, file=sys.stderr)
        await asyncio.to_thread(sys.stdin.read)


asyncio.run(main(*sys.argv[1:]))
