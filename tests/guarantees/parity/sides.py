"""An agent in each language. Each has a swarm of its own, with an administrator named boss."""

import contextlib
import itertools
import json
import os
import pathlib
import time
from fnmatch import fnmatchcase

import waggle
from drivers.typescript import PACKAGE
from program import PATIENCE
from waggle.operations import Operations
from waggle.values import checked, make_call, to_json

SCRIPT = pathlib.Path(__file__).with_name("typescript_side.mjs")
EVERYTHING = "read write claim sync propose vote"
# The permissions of each agent, by key patterns.
ACCESS = {
    "admin": {"* ~*": EVERYTHING + " administer"},
    "member": {"* ~*": EVERYTHING},
    "observer": {"* ~*": EVERYTHING},
    "auditor": {"* ~*": "read"},
    "prefix": {"app/*": EVERYTHING},
    "reader": {"app/* ~tree/*": "read"},
    "writer": {"app/*": "write", "other/*": "read"},
    "worker": {"app/* ~task/*": "read write claim"},
    "voter": {"~proposal/p*": "read", "~vote/*": "vote"},
}
POLICIES = """
[[policy]]
prefix = "app/manual"
strategy = "manual"
[[policy]]
prefix = "app/number"
schema = '{"type": "number"}'
"""


def may_read(name, key):
    return any("read" in allowed and fnmatchcase(key, pattern)
               for patterns, allowed in ACCESS[name].items() for pattern in patterns.split())


class Testbed:
    """A coordinator on which each agent has a key for Python and a token for TypeScript."""

    def __init__(self, case):
        self.case = case
        self.tokens = {}
        self._swarms = itertools.count()
        rules = []
        for name, access in {**ACCESS, "boss": ACCESS["admin"]}.items():
            case.issue_keys(name)
            self.tokens[name] = case.out("token", "new", name, "--tokens", "tokens").strip()
            rules += [f'[[rule]]\nagents = ["{name}"]\nkeys = {keys.split()}\n'
                      f"allow = {allowed.split()}\n" for keys, allowed in access.items()]
        (case.directory / "rules.toml").touch(0o600)
        (case.directory / "rules.toml").write_text("".join(rules))
        self.url = case.serve(
            "--http", "127.0.0.1:0", "--http-tokens", "tokens", "--key", "hive.key",
            "--access-rules", "rules.toml", "--timeout", f"{PATIENCE}s", heartbeat="10m",
            config='[coordinator]\ndurability = "written"\n' + POLICIES).ready["http"]
        self._node = case.start(SCRIPT, PACKAGE, program="node")

    def new_swarm(self):
        return f"swarm-{next(self._swarms):03}"

    def python_agent(self, name, swarm, **options):
        folder = self.case.directory
        return waggle.Agent(name, self.case.endpoint, swarm=swarm, key=folder / f"{name}.key",
                            coordinator_key=folder / "hive.key.pub", timeout=PATIENCE, **options)

    def evaluate(self, expression):
        self._node.send({"expression": expression})
        return self._node.next_event(time.monotonic() + PATIENCE)


class CppAgent(Operations):
    """Has Python's generated methods, and passes their calls to the C++ library."""

    def __init__(self, case, name, swarm):
        self.process = case.start(case.endpoint, swarm, name, f"{name}.key", "hive.key.pub",
                                  program=os.environ["WAGGLE_PARITY_AGENT"])
        self.process.next_event(time.monotonic() + PATIENCE)

    def _call(self, op, arguments, *durations):
        call = make_call(op, arguments, durations)
        self.process.send(f"{call.pop('op')} {to_json(call)}")
        return checked(self.process.next_event(time.monotonic() + PATIENCE))


def plain(value):
    """A result as typescript_side.mjs prints it."""
    match value:
        case dict():
            return {name: plain(one) for name, one in value.items()}
        case set():
            return plain(sorted(value))
        case list() | tuple():
            return list(map(plain, value))
        case bytes():
            return {"bytes": list(value)}
        case int() if abs(value) >= 2**53:
            return {"integer": str(value)}
    return value


class Thrown(Exception):
    """An application's own exception."""


def outcome_in_python(row, agent):
    agent.delta()  # otherwise a replica may lag
    try:
        return {"result": plain(row.python(agent))}
    except waggle.WaggleError as error:
        return {"error": type(error).__name__, "reason": error.reason, "text": str(error)}
    except (Thrown, waggle.PermanentFailure):
        return {"error": "thrown"}


def run_in_python(testbed, name, topic, rows):
    swarm = testbed.new_swarm()
    with (testbed.python_agent("boss", swarm) as boss,
          testbed.python_agent(name, swarm, observer=name == "observer",
                               **topic.python_options) as agent):
        outcomes = [outcome_in_python(row, boss if row.by_boss else agent) for row in rows]
        with contextlib.suppress(waggle.WorkLost):  # the rows may leave an offer standing
            agent.close()
        return outcomes


def run_in_cpp(testbed, name, rows):
    swarm = testbed.new_swarm()
    with testbed.python_agent("boss", swarm) as boss:
        agent = CppAgent(testbed.case, name, swarm)
        outcomes = [outcome_in_python(row, boss if row.by_boss else agent) for row in rows]
        agent.process.end()
        return outcomes


def run_in_typescript(testbed, name, topic, rows, rejoins):
    call = "rejoin(agent).then(async () => {})" if rejoins else "{}"
    swarm = testbed.new_swarm()
    options = json.dumps({"url": testbed.url, "swarm": swarm, "token": testbed.tokens[name],
                          "observer": name == "observer", "timeout": PATIENCE * 1000})
    with testbed.python_agent("boss", swarm) as boss:
        joined = testbed.evaluate("(globalThis.agent = await waggle.Agent.connect("
                                  f"{{ ...{options}, {topic.typescript_options} }})).id")
        testbed.case.assertEqual(joined, {"result": name})
        outcomes = [outcome_in_python(row, boss) if row.by_boss
                    else testbed.evaluate(call.format(row.typescript)) for row in rows]
        testbed.evaluate("agent.close()")
        return outcomes
