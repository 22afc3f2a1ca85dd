"""Opens the data of a release with the program under test, and collects what commands answer.

An answer is named "SOURCE: QUESTION". Most questions are a command line; the others are below.
"""

import json
import lzma
import os
import pathlib
import subprocess
from collections.abc import Iterable
from typing import Any

import program

DATA = pathlib.Path(__file__).resolve().parent / "data"
LARGE_VALUE = b"".join(b"%07d\n" % number * 1000 for number in range(200))
# A copied store continues from a revision above this one.
JUMP_MIN = 10**9

# Nothing may expire as the data ages. The first releases' store.toml lacks some of these.
RETENTION = {f"WAGGLE_{name}": "3650d" for name in ("LOG_AGE", "ENDED_TASK_TIME", "TOMBSTONE_AGE")}
LATER_QUESTIONS = ("after these writes", "receipt chain goes on", "open task is given out",
                   "counter shares are kept", "doctor afterwards")

Answers = dict[str, Any]


def add_tests(case: type, pattern: str, claim: str) -> None:
    """Adds a test for each file that matches, which passes the file to the case's check()."""
    for file in DATA.glob(pattern):
        commit = file.name.split(".")[0].split("-")[1]
        setattr(case, f"test_the_data_of_{commit}_{claim}",
                lambda self, file=file: self.check(file))


def read_expected(archive: pathlib.Path) -> Answers:
    answers: Answers = json.loads(lzma.decompress(expected_file(archive).read_bytes()))
    return answers


def expected_file(archive: pathlib.Path) -> pathlib.Path:
    return archive.with_name(archive.name.replace(".tar.gz", ".expected.json.xz"))


def shaped_like(answer: Any, expected: Any) -> Any:
    """Leaves out the fields that were not recorded, because replies may gain fields."""
    if isinstance(answer, dict) and isinstance(expected, dict):
        return {name: answer[name] if name == "value" else shaped_like(answer[name], item)
                for name, item in expected.items() if name in answer}
    if isinstance(answer, list) and isinstance(expected, list) and len(answer) == len(expected):
        return list(map(shaped_like, answer, expected))
    return answer


def relative_to(start: int, answer: Any, field: str = "") -> Any:
    """Writes the revisions from `start` on as "jump + N"."""
    if isinstance(answer, list):
        return [relative_to(start, item) for item in answer]
    if isinstance(answer, dict):
        return {name: relative_to(start, item, name) for name, item in answer.items()}
    if field in ("version", "revision") and isinstance(answer, int) and answer >= start:
        return f"jump + {answer - start}"
    return answer


class Examination(program.Case):
    def examine(self, archive: pathlib.Path, names: Iterable[str]) -> Answers:
        """Returns the answers with these names."""
        subprocess.run(["tar", "-xzf", archive, "--no-same-owner"], cwd=self.directory, check=True)
        self.names = list(names)
        self.answers: Answers = {}
        self.examine_store()
        self.examine_snapshot()
        return {name: self.answers[name] for name in self.names}

    def check(self, archive: pathlib.Path) -> None:
        expected = read_expected(archive)
        for record in expected.get("store: after these writes", []):
            if record["key"] == "doc/plan":  # the releases up to 0.6.0 hid a merged write's author
                record["writer"] = "scout"
        for name, answer in self.examine(archive, expected).items():
            with self.subTest(name):
                self.assertEqual(shaped_like(answer, expected[name]), expected[name])

    def run_tablet(self, step: str) -> None:
        """Runs a step of tablet.mjs, beside a coordinator with the directory `store`."""
        server = self.serve("--data", "store", "--http", "127.0.0.1:0",
                            env=program.environment(**RETENTION))
        subprocess.run(["node", DATA.with_name("tablet.mjs"),
                        f"{os.environ['WAGGLE_TYPESCRIPT']}/dist/index.js", step,
                        server.ready["http"], f"http://127.0.0.1:{self.reserve_port(0)}"],
                       cwd=self.directory, check=True, timeout=program.HANG_LIMIT)
        server.process.terminate()
        self.assertEqual(server.wait(), 0, server.messages)

    def examine_store(self) -> None:
        self.answers["store: doctor"] = self.json("doctor", "--store", "store")
        self.read_offline()
        server = self.open("store")
        self.answers["store: ready"] = server.ready
        self.read_all("store")
        self.deliver_queued_writes()
        self.go_on_writing()
        server.process.terminate()
        self.assertEqual(server.wait(), 0, server.messages)
        self.answers["store: doctor afterwards"] = self.json("doctor", "--store", "store")
        if (start := server.ready["swarms"][0]["revision"]) > JUMP_MIN:
            self.answers = relative_to(start, self.answers)

    def examine_snapshot(self) -> None:
        self.answers["snapshot: verify"] = self.json("snapshot", "verify", "release.wsnap")
        self.out("snapshot", "restore", "release.wsnap", "--store", "snapshot")
        self.open("snapshot")
        self.read_all("snapshot")

    def open(self, store: str) -> Any:
        return self.serve("--data", store, config=(self.directory / "store.toml").read_text(),
                          env=program.environment(**RETENTION))

    def read_all(self, source: str) -> None:
        self.answers[f"{source}: status"] = self.json("status")["swarms"][0]
        for name in self.names:
            prefix, question = name.split(": ", 1)
            if prefix != source or name in self.answers or question in LATER_QUESTIONS:
                continue
            if question == "large value is whole":
                self.answers[name] = self.expect(0, "state", "get", "large").bytes == LARGE_VALUE
            elif question == "schedules":
                self.answers[name] = self.json("schedule", "ls", "--swarm", "settings")["schedules"]
            else:
                self.answers[name] = self.json(*question.split())

    def read_offline(self) -> None:
        self.endpoint = f"tcp://127.0.0.1:{self.reserve_port(0)}"
        scout = self.agent("scout", "--data", "agent")
        # It cannot list detached values without the coordinator.
        listing = scout.ask(op="list")
        self.answers["agent: offline view"] = [listing] if listing["event"] == "values" else []
        self.assertEqual(scout.ask(op="get", key="counter")["value"], 93)  # with its queued 100
        self.answers["agent: outbox"] = [scout.ask(op="status")["outbox"]]
        scout.end()

    def deliver_queued_writes(self) -> None:
        for name in "agent: queued writes settle", "agent: nothing is sent twice":
            scout = self.attached_agent("scout", "--data", "agent", "--drain", "1m")
            scout.close_input()
            self.assertEqual(scout.wait(), 0, scout.messages)
            settled = [event for event in scout.events if event["event"] == "settled"]
            self.answers[name] = sorted(settled, key=lambda write: int(write["seq"]))

    def go_on_writing(self) -> None:
        self.out("conflict", "resolve", "C1", "--take", "B")
        self.answers["store: after these writes"] = self.json("state", "ls")["records"]
        self.answers["store: receipt chain goes on"] = self.json("receipt", "verify", "doc/plan")
        ada = self.attached_agent("ada")
        self.answers["store: open task is given out"] = ada.ask(op="task_claim", can=["python"])
        if "store: counter shares are kept" in self.names:
            # Of the 87, this agent has reported 42.
            ada.ask(op="offer", key="jobs", value=47, crdt="counter")
            self.out("sync", "jobs")
            self.answers["store: counter shares are kept"] = int(self.out("state", "get", "jobs"))
        ada.end()
