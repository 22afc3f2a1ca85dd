"""Runs one `waggle` command per call."""

import json

from services import CALL_TIMEOUT

from .driver import Driver

# The words of each command, and the arguments that follow them without a flag.
COMMANDS = {
    "get": ("state get", ["key"]),
    "list": ("state ls", ["glob"]),
    "put": ("state put --type json", ["key", "value"]),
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
    if name == "value":
        return json.dumps(value)
    if name == "depends_on":
        [(key, version)] = value.items()
        return f"{key}={version}"
    if name == "writes":
        [write] = value
        return f"{write['key']}={write['value']}"
    return ",".join(value) if isinstance(value, list) else str(value)


def run_command(case, endpoint, call):
    words, positional = COMMANDS[call["op"]]
    texts = {name: argument_text(name, value)
             for name, value in {"timeout": CALL_TIMEOUT, **call}.items() if name != "op"}
    arguments = [texts.pop(name) for name in positional]
    flags = [f"--{FLAGS.get(name, name).replace('_', '-')}"
             + ("" if call.get(name) is True else f"={text}") for name, text in texts.items()]
    done = case.waggle(*words.split(), *arguments, *flags, "--json", "--coordinator", endpoint)
    for line in reversed((done.stderr + done.stdout).splitlines()):
        if line.startswith("{"):
            return json.loads(line)
    raise AssertionError(f"{call} exited with {done.returncode} and no JSON: {done.stderr}")
