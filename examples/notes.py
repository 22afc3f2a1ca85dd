#!/usr/bin/env python3
"""Two agents in Python that share notes.

    notes.py

Each is a `waggle agent run`: JSON lines in, JSON lines out (docs/clients/json.md). Ada writes,
bob hears of it and answers, both count. Starts a coordinator of its own and ends it.
"""

import itertools
import json
import os
import queue
import subprocess
import tempfile
import threading

WAGGLE = os.environ.get("WAGGLE", "waggle")


class Agent:
    """One agent of a swarm: ask() does an operation, `changes` has what others wrote."""

    def __init__(self, name, coordinator):
        self.numbers = itertools.count(1)
        self.answers = {}
        self.changes = queue.Queue()
        self.lock = threading.Lock()
        self.process = subprocess.Popen(
            [WAGGLE, "agent", "run", "--id", name, "--changes", "--coordinator", coordinator],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self):
        for line in self.process.stdout:
            event = json.loads(line)
            if event["event"] == "change":
                self.changes.put(event)
            elif event["event"] not in ("queued", "claim_waits"):  # not the last word
                with self.lock:
                    waiting = self.answers.pop(event.get("id"), None)
                if waiting:
                    waiting.put(event)

    def ask(self, **op):
        """Sends one operation and returns its answer; raises where it was refused."""
        op["id"] = next(self.numbers)
        answer = queue.Queue()
        with self.lock:
            self.answers[op["id"]] = answer
            print(json.dumps(op), file=self.process.stdin, flush=True)
        event = answer.get(timeout=60)
        if event["event"] == "error" or not event.get("ok", True):
            raise RuntimeError(event.get("text", event["event"]))
        return event

    def next_change(self, key):
        while True:
            event = self.changes.get(timeout=60)
            for change in event["changes"]:
                if change["key"] == key:
                    return change

    def leave(self):
        self.process.stdin.close()
        self.process.wait(timeout=60)


def main():
    with tempfile.TemporaryDirectory() as directory:
        coordinator = f"ipc://{directory}/waggle.sock"
        server = subprocess.Popen([WAGGLE, "serve", "--memory", "--listen", coordinator],
                                  stdout=subprocess.DEVNULL)
        ada, bob = Agent("ada", coordinator), Agent("bob", coordinator)
        try:
            bob.ask(op="get", key="note")  # answered once bob is attached
            ada.ask(op="put", key="note", value="the oak is damp")
            print("bob hears:", bob.next_change("note")["value"])
            bob.ask(op="put", key="note", value="then the barn")
            ada.ask(op="incr", key="notes")
            seen = bob.ask(op="incr", key="notes")["revision"]
            print("ada counts:", ada.ask(op="get", key="notes", at_least=seen)["value"])
        finally:
            ada.leave()
            bob.leave()
            server.terminate()
            server.wait(timeout=60)


if __name__ == "__main__":
    main()
