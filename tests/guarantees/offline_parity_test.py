"""Writes that are made offline have the same effects in Python and in TypeScript with a storage."""

import collections
import importlib.util
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import program

if importlib.util.find_spec("waggle") is None:
    print("skipped: the Python package is not built")
    sys.exit()

from drivers import JsonLinesDriver, PythonDriver
from drivers.typescript import PACKAGE, TypeScriptStorageDriver
from model.network import PausingProxy
from parity.offline_cases import POLICIES, READ_VERSION, Case, random_case, table
from replicas import REPLICAS
from services import Coordinator

FIRST_SEED = int(os.environ.get("OFFLINE_PARITY_SEED", 1))
SEEDS = range(FIRST_SEED, FIRST_SEED + program.by_tier(300, 5000))
CONFIG = '[coordinator]\ndurability = "written"\n' + "".join(
    f'[[policy]]\nprefix = "{name}/"\nstrategy = "{name}"\n' + "history = 64\n" * (name == "merge")
    for name in POLICIES)
# A TypeScript write carries its age, so its time is late by as long as it takes to arrive.
TRANSIT_SECONDS = 2
NOT_COMPARED = {
    "TypeScript does not queue them, because a task's work must learn when it has to stop.":
        "task_charge task_set_step task_spawn",
}
# The fields that show the effects of writes without a key.
LISTINGS = {
    "task_list": ({"all": True}, "tasks", "id title state priority budget result"),
    "task_groups": ({}, "groups", "group state concurrency"),
    "schedule_list": ({}, "schedules", "name paused"),
    "proposal_list": ({"all": True}, "proposals", "id title state"),
    "agent_list": ({}, "agents", "profile unread"),
}
# Until they are settled, what these show of changes that the application has not read depends on a
# CRDT's metadata, as reserves do. Only a replica has that.
NEED_METADATA = {"reset", "remove", "on", "off", "rmfield", "insert", "erase"}


def value_in(record):
    """The value of a record, as a local copy returns it."""
    if "fields" in record:
        return {field["name"]: value_in(field) for field in record["fields"]}
    if "values" in record:
        return list(map(value_in, record["values"]))
    return {"base64": record["base64"]} if "base64" in record else record.get("value")


def shown(record):
    return (record["type"], value_in(record)) if "type" in record else None


def outcome_in(reply):
    if reply.get("ok") or reply.get("code", "committed") == "committed":
        return "committed"
    if reply["code"] == "rejected":  # a call that fails in the agent has no reason
        return "rejected"
    # To name the contested field takes an ancestor, and a replica may have a newer one.
    kind = reply.get("conflict") or reply.get("reason") or ""
    return f"{reply['code']} {kind.replace('field_conflict', 'concurrent_update')}"


def is_refusal(reply):
    """A parked write is not lost, and is compared in the list of conflicts."""
    return not reply.get("interrupted") and not outcome_in(reply).startswith(("commit", "parked"))


def compared(case):
    """The names of the results that must be the same."""
    names = ["outcomes", "refused", "parked", "state"]
    unread = case.online and case.missed and any(
        call["op"] in NEED_METADATA or "beside" in call for call in case.writes)
    has_reserves = any(call["op"] == "reserve" for call in case.missed)
    return names if unread or has_reserves else ["view", "reads", *names]


class Side:
    """A swarm in which ada goes offline and bob stays. `found` has the results by key prefix."""

    def __init__(self, driver):
        self.case = program.Case()
        self.case.setUp()
        self.driver = driver
        self.found = collections.defaultdict(lambda: collections.defaultdict(list))

    def run(self, cases, restarts):
        case = self.case
        coordinator = Coordinator(case, CONFIG, [], heartbeat="500ms")
        link = PausingProxy()
        case.addCleanup(link.close)
        self.endpoint = coordinator.endpoint_through(link)
        self.http_addresses = [link.forward(coordinator.http_addresses[0].split(":"))]
        self.bob = JsonLinesDriver(case, coordinator, "bob", REPLICAS["full"], durable=False)
        self.ada = ada = self.driver(case, self, "ada", REPLICAS["full"], durable=True)

        def phase(name):
            return [(prefix, one) for prefix in cases for one in getattr(cases[prefix], name)]

        self.await_status(link="attached")
        self.make(self.bob, phase("start"))
        records = self.ask(self.bob, "list")["records"]
        self.versions = {record["key"]: record["version"] for record in records}
        self.ask(ada, "delta")
        self.make(ada, phase("online"))
        self.ask(self.bob, "delta")
        self.make(self.bob, phase("missed"))
        self.ask(ada, "delta")
        link.cut_off()
        case.until(lambda: self.ask(ada, "status")["link"] != "attached", "ada is offline")
        self.make(self.bob, phase("before"))
        time.sleep(0.01)
        replies = []
        for turn in range(max(len(one.writes) for one in cases.values())):
            replies += self.write([(prefix, one.writes[turn]) for prefix, one in cases.items()
                                   if turn < len(one.writes)])
            if restarts and turn == 0:
                ada.restart()
        if restarts:
            ada.restart()
        self.note_records("view", ada)
        time.sleep(TRANSIT_SECONDS)
        self.make(self.bob, phase("after"))
        link.resume()
        self.await_status(link="attached", outbox=0)
        for prefix, call, reply in replies:
            reply = reply()
            if not restarts:
                self.found[prefix]["outcomes"].append(outcome_in(reply))
            # Python keeps only the refusals that nobody gets, and TypeScript all after an outage.
            if self.driver is PythonDriver and is_refusal(reply):
                self.note(call.get("entries", [call])[0].get("key", ""), "refused",
                          outcome_in(reply))
        self.note_results()

    def ask(self, agent, op, **arguments):
        reply = agent.start([{"op": op, **arguments}])[0]()
        return reply.get("result", reply)

    def make(self, agent, calls):
        for reply in agent.start([one for _, one in calls]):
            reply()

    def await_status(self, **wanted):
        self.case.until(lambda: wanted.items() <= self.ask(self.ada, "status").items(), wanted)

    def write(self, calls):
        """Returns a function for each write that waits for its outcome."""
        replies = []
        for prefix, call in calls:
            if call["op"] == "get":
                self.found[prefix]["reads"].append(shown(self.ask(self.ada, **call)))
                continue
            call = {name: self.versions[call["key"]] if one == READ_VERSION else one
                    for name, one in call.items()}
            if (type := call.pop("implied_type", None)) and self.driver is PythonDriver:
                call["type"] = type
            replies.append((prefix, call, *self.ada.start([call])))
        self.ask(self.ada, "status")  # they are stored
        return replies

    def note(self, key, name, value):
        prefix = re.match(r"\w+/[\w-]+/|", key)[0]
        self.found[prefix][name].append(value)

    def note_records(self, name, agent):
        for record in self.ask(agent, "list")["records"]:
            if not record["key"].startswith("~"):
                self.note(record["key"], name, (record["key"].rpartition("/")[2], shown(record)))

    def note_results(self):
        for agent in self.bob, self.ada:
            self.ask(agent, "delta")
        self.note_records("state", self.bob)
        refused = self.ask(self.ada, "refused_list")["writes"]
        parked = self.ask(self.bob, "conflict_list")["conflicts"]
        for write in refused:
            if is_refusal(write):
                self.note(write["operations"][0]["key"], "refused", outcome_in(write))
        for found in self.found.values():
            found["refused"].sort()
        for conflict in parked:
            sides = [(side["agent"], shown(side)) for side in conflict["sides"]]
            self.note(conflict["key"], "parked", (conflict["kind"], sides))
        for op, (arguments, name, fields) in LISTINGS.items():
            rows = [[row.get(field) for field in fields.split()]
                    for row in self.ask(self.bob, op, **arguments)[name]
                    if row.get("agent") != "ada~2"]  # the membership after a kill
            self.note("", "state", (op, sorted(rows, key=str)))


class OfflineParityTest(program.Case):
    def test_every_queued_operation_is_compared_or_has_a_reason(self):
        source = (PACKAGE.parent / "generated/operations.js").read_text()
        compared = {call["op"] for case in table() for call in case.writes} - {"get"}
        self.assertCountEqual([*compared, *" ".join(NOT_COMPARED.values()).split()],
                              re.findall(r"(\w+): \{ reads: .* queued: true", source))

    def compare(self, restarts):
        named = {f"{one.policy}/row-{number}/": one for number, one in enumerate(table())} | {
            f"{(one := random_case(seed)).policy}/seed-{seed}/": one for seed in SEEDS}
        cases = {prefix: one.within(prefix) for prefix, one in named.items()}
        python, typescript = sides = Side(PythonDriver), Side(TypeScriptStorageDriver)
        for side in sides:
            self.addCleanup(side.case.doCleanups)
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda side: side.run(cases, restarts), sides))
        differences = []
        for prefix, case in {"": Case([]), **named}.items():  # "" has the results without a key
            expected, found = python.found[prefix], typescript.found[prefix]
            lines = [f"  {name} in Python: {expected[name]}\n    in TypeScript: {found[name]}"
                     for name in compared(case) if expected[name] != found[name]]
            if lines:
                differences.append("\n".join([f"{prefix}{case}", *lines]))
        if differences:
            self.fail(f"{len(differences)} cases differ:\n" + "\n".join(differences))

    def test_offline_writes_have_the_same_effects(self):
        self.compare(restarts=False)

    def test_offline_writes_have_the_same_effects_across_restarts(self):
        self.compare(restarts=True)


if __name__ == "__main__":
    program.main()
