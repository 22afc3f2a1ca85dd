"""Runs one `waggle` command per call."""

import json

from program import PATIENCE
from services import CALL_TIMEOUT

from .driver import Driver

# The words of each command, and the arguments that follow them without a flag.
COMMANDS = {
    "get": ("state get", ["key"]),
    "list": ("state ls", ["glob"]),
    "put": ("state put --type json", ["key", "value"]),
    "patch": ("state patch", ["key", "patch"]),
    "delete": ("state rm", ["key"]),
    "incr": ("state incr", ["key", "amount"]),
    "add": ("state add", ["key", "elements"]),
    "remove": ("state remove", ["key", "elements"]),
    "max": ("state max", ["key", "value"]),
    "min": ("state min", ["key", "value"]),
    "once": ("state once", ["key"]),
    "on": ("state on", ["key"]),
    "off": ("state off", ["key"]),
    "setfield": ("state setfield --type json", ["key", "field", "value"]),
    "rmfield": ("state rmfield", ["key", "field"]),
    "insert": ("state insert", ["key", "at", "text"]),
    "erase": ("state erase", ["key", "at", "count"]),
    "append": ("state append", ["key", "text"]),
    "restore": ("state restore", ["key"]),
    "diff": ("diff", ["from"]),
    "revert": ("revert", []),
    "conflict_list": ("conflict ls", []),
    "claim_list": ("claim ls", []),
    "claim": ("claim take", ["pattern"]),
    "claim_release": ("claim release", ["pattern"]),
    "task_add": ("task add", ["title"]),
    "task_claim": ("task claim", []),
    "task_done": ("task done", ["task_id"]),
    "message_send": ("message send", ["to", "body"]),
    "message_receive": ("message receive", []),
    "message_ack": ("message ack", ["message_id"]),
    "sync": ("sync", ["keys"]),
    "presence_near": ("presence near", []),
    "presence_trail": ("presence trail", ["entity"]),
}
FLAGS = {"task_id": "id", "writes": "write", "agent": "as"}


class CommandsDriver(Driver):
    def connect(self):
        return lambda calls, caller: [run_command(self.case, self.service.endpoint, call)
                                      for call in calls]


def argument_text(name, value):
    if name in ("value", "patch"):
        return json.dumps(value)
    if name == "depends_on":
        [(key, version)] = value.items()
        return f"{key}={version}"
    if name == "writes":
        [write] = value
        return f"{write['key']}={write['value']}"
    return ",".join(value) if isinstance(value, list) else str(value)


def command_line(endpoint, call):
    words, positional = COMMANDS[call["op"]]
    texts = {name: argument_text(name, value)
             for name, value in {"timeout": CALL_TIMEOUT, **call}.items() if name != "op"}
    arguments = []
    for name in positional:
        text = texts.pop(name)
        arguments += call[name] if name != "value" and isinstance(call[name], list) else [text]
    flags = [f"--{FLAGS.get(name, name).replace('_', '-')}"
             + ("" if call.get(name) is True else f"={text}") for name, text in texts.items()]
    return [*words.split(), *arguments, *flags, "--json", "--coordinator", endpoint]


def reply_in(call, exit_code, stdout, stderr):
    for line in reversed((stderr + stdout).splitlines()):
        if line.startswith("{"):
            return json.loads(line)
    raise AssertionError(f"{call} exited with {exit_code} and no JSON: {stderr}")


def run_command(case, endpoint, call):
    done = case.waggle(*command_line(endpoint, call))
    return reply_in(call, done.returncode, done.stdout, done.stderr)


def start_command(case, endpoint, call):
    """Returns a function that waits for the reply."""
    process = case.start(*command_line(endpoint, call))

    def reply():
        stdout, stderr = "".join(process.out.rest()), "".join(process.err.rest())
        return reply_in(call, process.process.wait(PATIENCE), stdout, stderr)
    return reply
