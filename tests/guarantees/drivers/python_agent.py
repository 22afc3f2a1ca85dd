"""An application of the Python package, with one thread per caller.

usage: python_agent.py COORDINATOR ID DATA SUBSCRIPTION MAX_HZ FLUSH_AFTER_MS SYNC_EVERY_MS

Each input line has a caller and its calls. Each output line is a reply with the id of its call.
"""

import collections
import functools
import json
import os
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor

import waggle

METHODS = {"list": "list_records"}
output_lock = threading.Lock()


def invoke(target, op, id, **arguments):
    return getattr(target, METHODS.get(op, op))(**arguments)


def get_value(agent, key, **_):
    """Reads with Agent.get(), which has a cache that get_record() bypasses."""
    value = agent.get(key)
    return {"exists": value is not None, "value": value}


def answer(call, get_reply):
    try:
        reply = get_reply()
    except waggle.WaggleError as error:
        reply = {**error.reply, "code": error.code, "text": str(error)}
    with output_lock:
        print(json.dumps({**reply, "id": call["id"]}), flush=True)


def run(agent, calls):
    try:
        if len(calls) == 1:
            method = get_value if calls[0]["op"] == "get" else invoke
            answer(calls[0], functools.partial(method, agent, **calls[0]))
            return
        futures = [invoke(agent.nowait, **call) for call in calls]
        for call, future in zip(calls, futures):
            answer(call, future.result)
    except Exception:  # the executor would hide it
        traceback.print_exc()
        os._exit(1)


def main(coordinator, name, data, subscription, max_hz, flush_after_ms, sync_every_ms):
    interval = int(flush_after_ms) > 0 and waggle.Interval(flush_after=f"{flush_after_ms}ms",
                                                           sync_every=f"{sync_every_ms}ms")
    threads = collections.defaultdict(lambda: ThreadPoolExecutor(max_workers=1))
    with waggle.Agent(name, coordinator, data=data, offline=True, timeout=20, interval=interval,
                      subscribe=[subscription] if subscription else None) as agent:
        if int(max_hz):
            agent.subscribe(subscription, max_hz=int(max_hz))
        for line in sys.stdin:
            request = json.loads(line)
            threads[request["caller"]].submit(run, agent, request["calls"])


if __name__ == "__main__":
    main(*sys.argv[1:])
