"""Drives the C++ library through cpp_agent.cc, which describes the fields of each line."""

import json
import os

from .member import MemberDriver

PROGRAM = os.environ.get("WAGGLE_GUARANTEE_AGENT", "waggle_guarantee_agent")


class CppDriver(MemberDriver):
    def launch(self, endpoint):
        replica = self.replica
        return self.case.start(endpoint, self.name, self.data, replica.subscription, replica.max_hz,
                               replica.flush_after_ms, replica.sync_every_ms, program=PROGRAM)

    def encode(self, calls, caller):
        return ["\t".join(map(str, [call["id"], caller, *fields(call)])) for call in calls]


def millis(duration):
    return int(duration.removesuffix("ms"))


def condition_of(put):
    condition = "unchanged" if put.get("if_unchanged") else put.get("if_version", "always")
    for key, version in put.get("depends_on", {}).items():
        condition = f"{key}={version}"
    return f"@{put['base']}" if "base" in put else condition


def entry_fields(put):
    return [put["key"], json.dumps(put["value"]), condition_of(put)]


def fields(call):
    """The library has no token arguments: the agent adds its own."""
    match call:
        case ({"op": "get", "key": name} | {"op": "list", "glob": name}
              | {"op": "claim_release", "pattern": name} | {"op": "follow", "key": name}
              | {"op": "end_put", "ticket": name}):
            return [call["op"], name]
        case {"op": "next_change" | "delta"}:
            return [call["op"]]
        case {"op": "begin_put", "key": key, "file": file, "via": via}:
            return ["begin_put", key, file, via, call.get("type", "bytes"), condition_of(call),
                    millis(call.get("ttl", "0ms"))]
        case {"op": "load", "key": key, "file": file, "via": via}:
            return ["load", key, file, via]
        case {"op": "put"}:
            return ["commit", *entry_fields(call)]
        case {"op": "group", "entries": entries}:
            return ["commit", *(field for entry in entries for field in entry_fields(entry))]
        case {"op": "claim", "pattern": name} | {"op": "task_claim", "of": name}:
            return [call["op"], name, millis(call["ttl"]), millis(call["wait"])]
        case {"op": "task_add", "after": [after]}:
            return ["task_add", call["task_id"], after, call["retries"], millis(call["backoff"])]
        case {"op": "task_done", "writes": [write]}:
            return ["task_done", call["task_id"], write["key"], write["value"]]
        case {"op": "sync", "keys": [key]}:
            return ["sync", key, millis(call["timeout"])]
        case {"op": "presence_near", "space": space}:
            return ["presence_near", space, "past" if call.get("past") else "now"]
        case {"op": "presence_trail", "space": space, "entity": entity}:
            return ["presence_trail", space, entity]
    raise NotImplementedError(call)
