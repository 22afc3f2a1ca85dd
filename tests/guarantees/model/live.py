"""The real swarm of a run."""

import datetime
import json
import shutil
import time

from drivers import FRONT_ENDS, McpHttpDriver, TypeScriptDriver
from drivers.commands import start_command
from drivers.http_api import send
from drivers.typescript import TypeScriptStorageDriver
from program import PATIENCE
from replicas import REPLICAS
from services import Coordinator

from .keys import ACCESS_RULES, kind_of, policies
from .network import LOSSY, SLOW, FaultyProxy
from .steps import EVENTS, STORAGE, ConflictOf, RevisionAfter, TimeAfter, VersionAfter

# No session ends by itself, however slow the machine is.
HEARTBEAT = "10m"


class LastingTypeScriptDriver(TypeScriptDriver):
    ttl = "1h"


class LastingMcpHttpDriver(McpHttpDriver):
    ttl = "1h"


DRIVERS = {**FRONT_ENDS, "typescript": LastingTypeScriptDriver, "mcp_http": LastingMcpHttpDriver,
           STORAGE: TypeScriptStorageDriver}


class Network:
    """The addresses at which each front end reaches the coordinator."""

    def __init__(self, case, coordinator, seed):
        self.endpoints = dict.fromkeys(DRIVERS, coordinator.endpoint)
        self.http_addresses = dict.fromkeys(DRIVERS, coordinator.http_addresses)
        if seed is None:
            return
        self.lossy, slow = FaultyProxy(seed, LOSSY), FaultyProxy(seed, SLOW)
        case.addCleanup(self.lossy.close)
        case.addCleanup(slow.close)
        server = coordinator.http_addresses[0].split(":")
        # After a cut, the outcome of an MCP call may be unknown. Only TypeScript retries them all.
        self.endpoints["mcp"] = coordinator.endpoint_through(slow)
        self.http_addresses["mcp_http"] = [slow.forward(server)]
        self.http_addresses["typescript"] = self.http_addresses[STORAGE] = [
            self.lossy.forward(server)]


class Participant:
    """An actor's process, and its link to the coordinator."""

    def __init__(self, case, coordinator, network, actor, proxy_number, replica):
        self.actor = actor
        self.link = "online"
        self._http_addresses = network.http_addresses[actor.front_end]
        self._closed_address = f"127.0.0.1:{case.reserve_port(0)}"
        self.endpoint = network.endpoints[actor.front_end]
        self._coordinator = coordinator
        self._proxy_number = proxy_number
        self.proxy = None
        self._slow = False
        self._report = case.directory / f"{actor.name}.report"
        self.report({"values": {}})
        self._replace_proxy()
        case.addCleanup(lambda: self.proxy and self.proxy.close())
        self.driver = DRIVERS[actor.front_end](
            case, self, actor.name, REPLICAS["partial"] if actor.partial else replica,
            durable=actor.durable, report=self._report if actor.handler else "")

    @property
    def http_addresses(self):
        return [self._closed_address] if self.link == "offline" else self._http_addresses

    def _replace_proxy(self):
        """Discards what a paused link holds."""
        if self.proxy:
            self.proxy.close()
        if self.actor.proxied:
            self.proxy, self.endpoint = self._coordinator.start_proxy(self._proxy_number)
            if self._slow:
                self.slow_down()

    def slow_down(self):
        self._slow = True
        self.proxy.rate, self.proxy.delay = 50_000, 0.01

    def cut(self):
        self.proxy.cut()

    def ask(self, op):
        return self.driver.start([{"op": op}])[0]

    def report(self, call):
        lines = [{"key": key, "value": value} for key, value in call["values"].items()]
        for line in lines:
            if (type := kind_of(line["key"]).type) != "register":
                line["crdt"] = type
        draft = self._report.with_suffix(".draft")
        draft.write_text("".join(json.dumps(line) + "\n" for line in lines))
        draft.replace(self._report)

    def pause(self, call):
        self.link, self.proxy.stalled = "paused", {"up", "down"}

    def resume(self, call):
        self.link, self.proxy.stalled = "online", set()

    def restart(self, call):
        if self.actor.front_end == STORAGE and self.link == "online":
            self.driver.leave()  # after a kill, its membership would last until the ttl ends
        self.driver.kill()
        self._replace_proxy()
        self.join(call)

    def leave(self, call):
        self.link = "gone"
        self.driver.leave()
        self.report({"values": {}})

    def crash(self, call):
        self.link = "crashed"
        self.driver.kill()
        self.report({"values": {}})

    def join(self, call):
        self.link = "online"
        self.driver.restart()

    def go_offline(self, call):
        self.link = "offline"
        self.driver.leave()
        if "as_new" in call:
            shutil.rmtree(self.driver.data)
        self.driver.restart(f"ipc://{self._report.parent}/nobody")


class LiveSwarm:
    def __init__(self, case, setup, service=Coordinator, replica=REPLICAS["full"]):
        """Everything that is started here ends with `case`, a program.Case."""
        self._case = case
        rules = case.directory / "rules.toml"
        rules.write_text(ACCESS_RULES)
        rules.chmod(0o600)
        self._coordinator = service(
            case, '[coordinator]\ndurability = "written"\n' + policies(setup.keys, setup.detach),
            ["--access-rules", rules], HEARTBEAT)
        self._network = Network(case, self._coordinator, setup.network_seed)
        self._held = None  # the request of this step's aborted write
        proxied = [actor for actor in setup.actors if actor.proxied]
        self._members = {
            actor.name: Participant(case, self._coordinator, self._network, actor,
                                    actor.proxied and proxied.index(actor), replica)
            for actor in setup.actors if actor.front_end != "commands"}
        self._replies = {}  # functions that wait for them, by the id of the call
        self._after = {}  # the revision, time and versions after each step
        self._await_members()
        self.finish_step(0)

    def start_step(self, step, awaited=True):
        member, first = self._members.get(step.actor), step.calls[0]
        if first["op"] == "restart_coordinator":
            self._coordinator.kill_and_restart()
        elif first["op"] in EVENTS:
            getattr(member, first["op"])(first)
        else:
            calls = [self._resolve(call) for call in step.calls]
            for position, reply in enumerate(self._start(member, calls, awaited)):
                self._replies[step.number, position] = reply
        if first["op"] in EVENTS and first["op"] not in ("report", "pause"):
            self._await_members()

    def _start(self, member, calls, awaited):
        if member is None:
            [call] = calls
            return [start_command(self._case, self._coordinator.endpoint, as_command(call))]
        if member.link != "online":
            replies = member.driver.start(calls)
            member.ask("status")()  # the writes have been queued
            return replies
        if connection := calls[0].pop("aborted", None):
            self._abort(member, calls[0])
            if connection == "cut":
                self._held.cut()
            return [None, *member.driver.start(calls[1:])]
        if len(calls) > 1 or "min_offers" in calls[0] or not awaited:
            return member.driver.start(calls)
        [reply] = member.driver.connect()(calls, None)
        return [lambda: reply]

    def _abort(self, member, call):
        self._held = self._network.lossy.hold(f'"key":"{call["key"]}"'.encode())
        [reply] = member.driver.start([call])
        self._case.assertTrue(self._held.caught.wait(PATIENCE), f"{call} is not sent")
        member.driver.abort_last_call()
        reply()

    def reply(self, id):
        return self._replies.pop(id)()

    def check_running(self):
        self._coordinator.check_running()

    def round_is_open(self):
        return self._query("coordinator_status")["swarms"][0]["open_rounds"] > 0

    def await_round(self):
        self._case.until(self.round_is_open, "the round starts")

    def finish_step(self, number):
        """Lets the connected replicas catch up. Returns the committed records by key."""
        if self._held:
            self._held.deliver()
            self._held = None
        for caught_up in [member.ask("delta") for member in self._online()]:
            caught_up()
        listing = self._query("list")
        records = {record["key"]: record for record in listing["records"]
                   if not record["key"].startswith("~")}
        # Timestamps count milliseconds. This puts the steps, and the time between them, in order.
        between = next_millisecond()
        next_millisecond()
        self._after[number] = {
            RevisionAfter: int(listing["cursor"].partition("@")[2]),
            TimeAfter: datetime.datetime.fromtimestamp(between / 1000, datetime.UTC).isoformat(
                timespec="milliseconds"),
            VersionAfter: {key: record["version"] for key, record in records.items()}}
        return records

    def _online(self):
        return [member for member in self._members.values() if member.link == "online"]

    def _await_members(self):
        """Waits until the online members have sent their writes, and the others have left."""
        def is_settled(member):
            member.ask("delta")()
            status = member.ask("status")()
            return status["link"] == "attached" and status["outbox"] == 0

        def roster():
            return {agent["agent"] for agent in self._query("agent_list")["agents"]
                    if agent["attached"]}

        for member in self._online():
            self._case.until(lambda: is_settled(member), f"{member.actor.name} sends its writes")
        expected = {name for name, one in self._members.items() if one.link in ("online", "paused")}
        # The coordinator learns of a crash only when it next sends something.
        crashed = {name for name, one in self._members.items() if one.link == "crashed"}
        self._case.until(lambda: roster() - crashed == expected, f"the members are {expected}")

    def _query(self, op, **arguments):
        reply = send(self._coordinator.http_addresses[0], f"/v1/{op}", arguments)
        self._case.assertEqual(reply.status, 200, f"{op}: {reply}")
        return reply

    def _resolve(self, value):
        match value:
            case {"conflict": ConflictOf(key), **rest}:
                parked = self._query("conflict_list", glob=key)["conflicts"]
                return {"conflict": parked[0]["conflict"] if parked else "C999999",
                        "if_state": parked[0]["state"] if parked else "0",
                        "if_version": self._resolve(VersionAfter(key, max(self._after))), **rest}
            case dict():
                return {name: self._resolve(one) for name, one in value.items()}
            case RevisionAfter(step) | TimeAfter(step) | VersionAfter(_, step):
                known = self._after[max(number for number in self._after if number <= step)]
                found = known[type(value)]
                return found.get(value.key, 0) if isinstance(value, VersionAfter) else found
        return value


def next_millisecond():
    start = time.time_ns() // 1_000_000
    while (now := time.time_ns() // 1_000_000) <= start:
        time.sleep(0.0005)
    return now


def as_command(call):
    """Commands take a list's elements as their text, and --list for its type."""
    if "key" not in call or kind_of(call["key"]).type != "list" or call["op"] not in (
            "insert", "erase", "append"):
        return call
    names = {"elements": "text"}
    return {names.get(name, name): one for name, one in call.items() if name != "type"} | {
        "list": True}
