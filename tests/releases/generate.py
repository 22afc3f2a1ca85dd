"""Writes a release's data and its expected answers with the current program.

`./dev generate data` runs it. To cover a new stored form, write it here and add a question.
"""

import argparse
import gzip
import json
import lzma
import pathlib
import subprocess
import sys
import unittest
from typing import Any

from waggle.langgraph import WaggleSaver, WaggleStore

import chat
import program
from database_case import DatabaseCase
from examination import DATA, LARGE_VALUE, LATER_QUESTIONS, Examination, expected_file
from postgres import find_tool

CONFIG = """[limits]
log_age = "3650d"
ended_task_time = "3650d"
tombstone_age = "3650d"
[[policy]]
prefix = "manual/"
strategy = "manual"
[[policy]]
prefix = "doc/"
strategy = "merge"
"""

Call = dict[str, Any]


def call(op: str, key: str, **arguments: object) -> Call:
    return {"op": op, "key": key, **arguments}


EVERY_TYPE = [
    call("put", "text", value="grüß 🐝", metadata={"note": "kept"}),
    call("put", "json", value={"a": [1, 2.5, None, True]}),
    call("put", "bytes", base64="AP+A"),
    call("put", "long", value="".join(f"{number * number:x}" for number in range(1500))),
    call("put", "detached", value="on disk " * 300, detach=True),
    call("incr", "counter", amount=-7),
    call("incr", "cost", amount=0.03),
    call("incr", "grow", amount=5, type="grow-counter"),
    call("incr", "resettable", amount=9, type="resettable-counter"),
    call("reset", "resettable"),
    call("incr", "resettable", amount=2, type="resettable-counter"),
    call("incr", "bounded", amount=10, type="bounded-counter"),
    call("reserve", "bounded", amount=4),
    call("max", "max", value=7.5),
    call("min", "min", value=-3),
    call("once", "once"),
    call("on", "enable", type="enable-flag"),
    call("off", "disable", type="disable-flag"),
    call("add", "set", elements=["ash", "elm", "oak"]),
    call("remove", "set", elements=["elm"]),
    call("add", "people", elements=[{"born": 1815, "name": "ada"}]),
    call("add", "grow-set", elements=["g"], type="grow-set"),
    call("add", "rw-set", elements=["in", "out"], type="remove-wins-set"),
    call("remove", "rw-set", elements=["out"], type="remove-wins-set"),
    call("put", "map", field=["home", "city"], value="Ulm"),
    call("incr", "map", field="visits"),
    call("append", "chat", elements=[{"content": "hello", "role": "user"}]),
    call("append", "song", text="hum hüm"),
    call("put", "gone", value="x"),
    call("delete", "gone"),
    call("put", "doomed", value="x"),
    call("put", "doc/plan", value={"a": 0, "b": 0, "c": 0}),
]
COORDINATION = [
    {"op": "propose", "proposal_id": "closed", "title": "north", "electorate": ["ada"],
     "writes": [{"key": "way", "value": "north"}]},
    {"op": "vote", "proposal_id": "closed", "vote": "for"},
    {"op": "task_add", "task_id": "done", "title": "count"},
    {"op": "task_claim", "of": "done"},
    {"op": "task_done", "task_id": "done", "result": 7, "writes": [{"key": "result", "value": 7}]},
    {"op": "task_add", "task_id": "open", "title": "sum", "after": ["done"], "needs": ["python"]},
    {"op": "task_add", "task_id": "failed", "title": "fails", "retries": 0},
    {"op": "task_claim", "of": "failed"},
    {"op": "task_fail", "task_id": "failed", "why": "exit code 3", "output": "no disk\n"},
    {"op": "task_add", "task_id": "timed", "title": "later", "needs": ["nobody"],
     "deadline": "10m", "group": "api", "concurrency": 2},
    {"op": "task_add", "task_id": "bulky", "title": "bulky", "needs": ["nobody"],
     "body": "long " * 400},
    {"op": "presence_set", "space": "yard", "entity": "dock", "at": [3, 4], "type": "static",
     "durable": True},
    {"op": "node_create", "tree": "notes", "node": "inbox"},
    {"op": "node_create", "tree": "notes", "node": "milk", "parent": "inbox", "content": "milk",
     "embedding": [0.9, 0.1, 0]},
    {"op": "node_create", "tree": "notes", "node": "tea", "before": "milk", "content": "tea",
     "embedding": [0.8, 0.3, 0]},
    {"op": "node_create", "tree": "notes", "node": "old"},
    {"op": "node_delete", "tree": "notes", "node": "old"},
]
COMMANDS = """\
state put large --file large
agent describe --as carol --role reviewer --capabilities python
message send carol review --id m2
state put text other --swarm other
state put story one --swarm past
state put story two --swarm past
state put story three --swarm past
task add greet --id mail:1 --group mail --rate 5/h --swarm queue
task add greet --id mail:2 --group mail --rate 5/h --swarm queue
task run --of mail:1 --swarm queue -- true
task pause mail --swarm queue
task limit api --concurrency 4 --rate 60/m --swarm settings
schedule add yearly plan --cron @yearly --time-zone Europe/Berlin --swarm settings
schedule pause yearly --swarm settings"""
QUEUED_WRITES = [
    call("put", "offline", value="queued"),
    call("insert", "song", at=4, text="loud "),
    call("delete", "doomed"),
    {"op": "group", "entries": [call("incr", "counter", amount=100),
                                call("add", "set", elements=["yew"])]},
    call("put", "doc/plan", value={"a": 1, "b": 1, "c": 1}),
    call("put", "json", value="conflicts", if_version=1),
    call("put", "dependent", value="x", depends_on={"text": 1}),
]
CLUSTER_COMMANDS = """\
state put plan north
state put plan south
state incr visits 3
state add seen elm oak
task add open --id open
tree create notes inbox --content hello
state put other kept --swarm second"""

READS = """\
status
large value is whole
schedules
state ls
state ls --swarm other
state ls ~* --swarm queue
state ls ~* --swarm settings
delta --since 1
conflict ls
conflict show C1
receipt ls
receipt show lww
receipt verify lww
receipt verify doc/plan
proposal show closed
task show open
task show done
task show failed
task show timed
task show bulky
task show mail:2 --swarm queue
tree show notes
tree similar notes milk
presence near --space yard --at 3,4 --radius 5
message receive --as carol""".splitlines()
QUESTIONS = [
    *(f"store: {one}" for one in ("doctor", "ready", *READS, *LATER_QUESTIONS,
                                  "state get story --at 2 --swarm past", "diff 1 3 --swarm past")),
    *(f"snapshot: {one}" for one in ("verify", *READS)),
    "agent: outbox", "agent: queued writes settle", "agent: nothing is sent twice"]
# The other fields of these answers describe the process, the files or the time of reading.
STABLE_FIELDS = {
    "store: doctor": "healthy epoch",
    "store: doctor afterwards": "healthy",
    "store: ready": "swarms",
    "store: status": "keys tombstones digest revision",
    "snapshot: status": "keys tombstones digest",
    "store: schedules": "name cron time_zone paused",
    "snapshot: schedules": "name cron time_zone paused",
    "snapshot: verify": "ok epoch swarms",
    "agent: queued writes settle": "seq ok code",
    "store: after these writes": "key version type value values fields base64 hash writer metadata",
    "store: open task is given out": "ok task_id",
}
VARYING_FIELDS = ("cursor", "from", "to", "bytes")


def stable_part(name: str, answer: Any) -> Any:
    if isinstance(answer, list):
        return [stable_part(name, item) for item in answer]
    if not isinstance(answer, dict):
        return answer
    if name in STABLE_FIELDS:
        return {field: answer[field] for field in STABLE_FIELDS[name].split() if field in answer}
    return {field: item for field, item in answer.items() if field not in VARYING_FIELDS}


class Generator(DatabaseCase, Examination):
    """Each step is run as a test, so it has a directory and a database of its own."""

    def __init__(self, step: str, file: pathlib.Path) -> None:
        super().__init__(step)
        self.file = file

    def run_calls(self, agent: Any, *calls: Call) -> None:
        for one in calls:
            reply = agent.ask(**one)
            self.assertTrue(reply.get("ok", reply["event"] != "error"), (one, reply))

    def run_commands(self, lines: str) -> None:
        for line in lines.splitlines():
            self.out(*line.split())

    def stop_agent(self, agent: Any) -> None:
        agent.close_input()
        self.assertEqual(agent.wait(), 0, agent.messages)

    def replicate(self, name: str, directory: str) -> None:
        agent = self.attached_agent(name, "--data", directory)
        agent.wait_for("caught_up", again=True)
        self.stop_agent(agent)

    def queue(self, name: str, directory: str, *writes: Call) -> None:
        """Leaves the writes in the agent's outbox."""
        agent = self.start("agent", "run", "--id", name, "--data", directory,
                           "--coordinator", f"tcp://127.0.0.1:{self.reserve_port(0)}")
        agent.ask(op="get", key="doc/plan")
        for number, write in enumerate(writes):
            agent.send({**write, "id": number})
            agent.wait_for("queued", id=number)
        agent.end()

    def write_concurrently(self, ada: Any) -> None:
        """Leaves receipts, a parked conflict and two values of one register."""
        def writes(name: str, plan: dict[str, int]) -> list[Call]:
            return [call("put", "lww", value=name), call("put", "manual/k", value=name),
                    call("put", "multi", value=name, beside=True),
                    call("put", "doc/plan", value=plan)]

        self.replicate("bob", "bob")
        self.run_calls(ada, *writes("ada", {"a": 1, "b": 0, "c": 0}))
        self.queue("bob", "bob", *writes("bob", {"a": 0, "b": 1, "c": 0}))
        self.stop_agent(self.attached_agent("bob", "--data", "bob", "--drain", "1m"))

    def write_store(self) -> None:
        (self.directory / "store.toml").write_text(CONFIG)
        (self.directory / "large").write_bytes(LARGE_VALUE)
        server = self.open("store")
        ada = self.attached_agent("ada")
        self.run_calls(ada, *EVERY_TYPE)
        self.write_concurrently(ada)
        self.run_calls(ada, *COORDINATION, call("offer", "jobs", value=42, crdt="counter"))
        eve = self.attached_agent("eve")
        self.run_calls(eve, call("offer", "jobs", value=45, crdt="counter"))
        self.out("sync", "jobs")
        self.stop_agent(eve)
        self.run_commands(COMMANDS)
        # A restart moves part of the data from the log into tables.
        self.stop(server)
        server = self.serve("--data", "store", config=CONFIG, listen=self.endpoint)
        self.replicate("scout", "agent")
        self.queue("scout", "agent", *QUEUED_WRITES)
        ada.ask(op="get", key="doc/plan")
        self.run_calls(ada, call("put", "doc/plan", value={"a": 2, "b": 1, "c": 0}),
                       call("insert", "song", at=0, text="oh "))
        self.stop_agent(ada)
        self.stop(server)
        self.out("snapshot", "save", "release.wsnap", "--store", "store")
        self.archive("store", "store.toml", "release.wsnap", "agent")

    def write_storage(self) -> None:
        self.run_tablet("fill")
        self.archive("store", "tablet")

    def archive(self, *paths: str) -> None:
        subprocess.run(["tar", "-czf", self.file, "--sort=name", "--owner=0", "--group=0",
                        "--exclude=LOG*", *paths], cwd=self.directory, check=True)

    def write_answers(self) -> None:
        answers = {name: stable_part(name, answer)
                   for name, answer in self.examine(self.file, QUESTIONS).items()}
        self.assertEqual([write["code"] for write in answers["agent: queued writes settle"]],
                         5 * ["committed"] + ["conflict", "committed"])
        self.assertEqual(answers["store: counter shares are kept"], 92)
        self.assertTrue(answers["store: large value is whole"])
        self.assertTrue(answers["snapshot: large value is whole"])
        expected_file(self.file).write_bytes(lzma.compress(json.dumps(answers, indent=1).encode()))

    def check_answers(self) -> None:
        self.check(self.file)

    def write_cluster(self) -> None:
        node = self.node("a", "--cluster-shards", 2)
        self.run_commands(CLUSTER_COMMANDS)
        self.stop(node)
        dump = subprocess.check_output([find_tool("pg_dump"), "--no-owner", "-d", self.cluster[1]])
        self.file.write_bytes(gzip.compress(dump, mtime=0))

    def write_thread(self) -> None:
        server = self.serve()
        with WaggleSaver(self.endpoint, timeout=program.PATIENCE) as saver:
            chat.graph(saver).invoke({"messages": [("user", "hello")]}, chat.THREAD)
        with WaggleStore(self.endpoint, timeout=program.PATIENCE) as store:
            store.put(*chat.ITEM)
        self.stop(server)
        self.out("snapshot", "save", "saved", "--store", "coordinator")
        self.file.write_bytes((self.directory / "saved").read_bytes())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit", help="the first 8 digits of the release's commit")
    parser.add_argument("--folder", type=pathlib.Path, default=DATA)
    options = parser.parse_args()
    steps = {"write_store": "release-{}.tar.gz", "write_answers": "release-{}.tar.gz",
             "check_answers": "release-{}.tar.gz", "write_cluster": "cluster-{}.sql.gz",
             "write_thread": "langgraph-{}.wsnap", "write_storage": "typescript-{}.tar.gz"}
    folder = options.folder.resolve()
    suite = unittest.TestSuite(Generator(step, folder / name.format(options.commit))
                               for step, name in steps.items())
    sys.exit(not unittest.TextTestRunner(verbosity=2, failfast=True).run(suite).wasSuccessful())


if __name__ == "__main__":
    main()
