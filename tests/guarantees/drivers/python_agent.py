"""An application of the Python package, with one thread per caller.

usage: python_agent.py COORDINATOR ID DATA SUBSCRIPTION MAX_HZ FLUSH_AFTER_MS SYNC_EVERY_MS REPORT

Each input line has a caller and its calls. With "nowait", the caller does not wait for the replies.
Each output line is a reply with the id of its call.
"""

import base64
import collections
import functools
import json
import keyword
import os
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor

import waggle

METHODS = {"get": "get_record", "list": "list_records", "changes": "delta_sync"}
output_lock = threading.Lock()


def python_name(name):
    return name + "_" * keyword.iskeyword(name)


def invoke(target, op, id, **arguments):
    method = getattr(target, METHODS.get(op) or python_name(op))
    if "base64" in arguments:
        arguments["value"] = base64.b64decode(arguments.pop("base64"))
    return method(**{python_name(name): value for name, value in arguments.items()})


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
        print(json.dumps({**reply, "id": call["id"]}, default=list), flush=True)


def read_report(path, request):
    with open(path) as lines:
        return [waggle.Offer(**json.loads(line)) for line in lines]


def run(agent, calls, nowait):
    try:
        if len(calls) == 1 and not nowait:
            is_plain_get = calls[0]["op"] == "get" and not calls[0].keys() & {"at", "field"}
            method = get_value if is_plain_get else invoke
            answer(calls[0], functools.partial(method, agent, **calls[0]))
            return
        futures = [invoke(agent.nowait, **call) for call in calls]
        for call, future in zip(calls, futures):
            if nowait:
                future.add_done_callback(lambda done, call=call: answer(call, done.result))
            else:
                answer(call, future.result)
    except Exception:  # the executor would hide it
        traceback.print_exc()
        os._exit(1)


def main(coordinator, name, data, subscription, max_hz, flush_after_ms, sync_every_ms, report):
    interval = int(flush_after_ms) > 0 and waggle.Interval(flush_after=f"{flush_after_ms}ms",
                                                           sync_every=f"{sync_every_ms}ms")
    threads = collections.defaultdict(lambda: ThreadPoolExecutor(max_workers=1))
    with waggle.Agent(name, coordinator, data=data, offline=True, timeout=20, interval=interval,
                      on_state_request=functools.partial(read_report, report) if report else None,
                      subscribe=[subscription] if subscription else None) as agent:
        if int(max_hz):
            agent.subscribe(subscription, max_hz=int(max_hz))
        for line in sys.stdin:
            request = json.loads(line)
            threads[request["caller"]].submit(run, agent, request["calls"], "nowait" in request)


if __name__ == "__main__":
    main(*sys.argv[1:])
