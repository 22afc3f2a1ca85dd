"""The program of another commit and this one in one swarm: agents of each at a coordinator of the other
write, are away, catch up, and hold the same in the end; each opens the stores of the other, or says why
not. `./dev compat COMMIT` builds that program and runs this.

    WAGGLE_PROGRAM=... WAGGLE_OTHER_PROGRAM=... compat.py
"""

import contextlib
import os
import signal
import sys
import unittest

from inbox import program

THIS = program.PROGRAM
OTHER = os.environ.get("WAGGLE_OTHER_PROGRAM", "")
WRITES = (
    {"op": "put", "key": "plan", "value": "north"},
    {"op": "put", "key": "big", "value": "x" * 200_000},
    {"op": "incr", "key": "n"},
    {"op": "add", "key": "seen", "elements": ["oak", "elm"]},
    {"op": "remove", "key": "seen", "elements": ["oak"]},
    {"op": "group", "entries": [{"op": "put", "key": "left", "value": "1"},
                                {"op": "put", "key": "right", "value": "1"}]},
    {"op": "put", "key": "gone", "value": "soon"},
    {"op": "delete", "key": "gone"},
)


@contextlib.contextmanager
def run_by(which):
    program.PROGRAM = which
    try:
        yield
    finally:
        program.PROGRAM = THIS


class Compat(program.Case):
    def setUp(self):
        super().setUp()
        if not OTHER:
            self.skipTest("WAGGLE_OTHER_PROGRAM names no program")
        self.count = 0

    def join(self, which, name):
        """An agent that is attached; where the versions refuse each other, in words, no more is asked."""
        with run_by(which):
            agent = self.agent(name, "--data", name)
        while True:
            link = agent.wait_for("link")
            if link["state"] == "attached":
                return agent
            if any(words in link.get("text", "") for words in ("same version", "0.3.0 or later")):
                self.skipTest(f"refused in words: {link['text']}")
            self.assertNotEqual(link["state"], "ended", link)

    def write(self, agent, settle=True):
        for write in WRITES:
            self.count += 1
            agent.send(write | {"id": self.count})
        agent.wait_for("queued", id=self.count)
        if settle:
            self.settle(agent, self.count)
        return self.count

    def settle(self, agent, number):
        self.assertEqual(agent.wait_for("settled", again=True, id=number)["code"], "committed")

    def check_equal(self, *agents):
        head = self.json("status")["swarms"][0]
        for agent in agents:
            agent.send({"op": "get", "key": "n", "at_least": head["revision"], "id": "n"})
            value = agent.wait_for("value", id="n")["value"]
            agent.send({"op": "status", "id": "look"})
            self.assertEqual(agent.wait_for("status", id="look")["digest"], head["digest"])
        self.assertEqual(value, self.count // len(WRITES))

    def kill(self, process):
        process.signal(signal.SIGKILL)
        process.process.wait()

    def mixed_swarm(self, coordinator, guest):
        """Agents of both programs at a coordinator of one of them."""
        with run_by(coordinator):
            serve = self.serve()
        guests = [self.join(guest, f"guest{i}") for i in range(2)]
        local = self.join(coordinator, "local")
        for agent in (*guests, local):
            self.write(agent)
        self.kill(serve)
        offline = [(agent, self.write(agent, settle=False)) for agent in (*guests, local)]
        with run_by(coordinator):
            serve = self.serve(listen=self.endpoint)
        for agent, number in offline:
            self.settle(agent, number)
        self.kill(guests[0])
        self.write(local)
        guests[0] = self.join(guest, "guest0")
        self.assertFalse(guests[0].wait_for("caught_up")["snapshot"])
        self.write(guests[0])
        self.check_equal(*guests, local)
        # Commands of the other program at it too.
        with run_by(guest):
            self.assertEqual(self.out("state", "get", "plan"), "north")
            self.out("state", "put", "plan", "south")
        self.assertEqual(self.out("state", "get", "plan"), "south")

    def test_agents_of_the_other_program_at_this_coordinator(self):
        self.mixed_swarm(THIS, OTHER)

    def test_agents_of_this_program_at_the_other_coordinator(self):
        self.mixed_swarm(OTHER, THIS)

    def require_presence(self):
        with run_by(OTHER):
            if "near" not in self.waggle("presence", "--help").stdout.split():
                self.skipTest("the other program has no presence")

    def test_an_agent_of_the_other_program_is_not_misled_by_newer_presence_features(self):
        self.require_presence()
        self.serve()
        owner, reader = self.join(THIS, "owner"), self.join(OTHER, "reader")
        for entity, x, fields in [
                ("relay", 8, {"broadcast_radius": 10, "trail": "1h"}),
                ("far", 16, {"broadcast_radius": 10, "max_propagation": 1}),
                ("hidden", 1, {"privacy": {"rules": [{"effect": "deny", "statuses": "active"}]}}),
                ("guess", 2, {"predicted": True, "confidence": 0.5, "predicted_for": "1h"})]:
            reply = owner.ask(id=entity, op="presence_set", space="s", entity=entity, at=[x, 0],
                              **fields)
            self.assertTrue(reply.get("ok"), reply)
        seen = reader.ask(id="near", op="presence_near", space="s", at=[0, 0])["entities"]
        self.assertEqual([one["entity"] for one in seen if "predicted" not in one],
                         ["relay", "far"])

    def test_the_other_coordinator_applies_a_context_rule_or_the_call_is_refused(self):
        self.require_presence()
        with run_by(OTHER):
            self.serve()
        owner, reader = self.join(THIS, "owner"), self.join(THIS, "reader")
        call = {"op": "presence_set", "space": "s", "at": [1, 2]}
        reply = owner.ask(id=1, entity="hidden", **call,
                          privacy={"rules": [{"effect": "deny", "statuses": "active"}]})
        self.assertTrue(reply.get("ok") or reply["code"] == "unsupported", reply)
        owner.ask(id=2, entity="plain", **call)
        seen = reader.ask(id=3, op="presence_near", space="s")["entities"]
        self.assertEqual([one["entity"] for one in seen], ["plain"])

    def test_a_rule_in_local_time_fails_closed_with_the_other_coordinator(self):
        self.require_presence()
        with run_by(OTHER):
            self.serve()
        owner, reader = self.join(THIS, "owner"), self.join(THIS, "reader")
        call = {"op": "presence_set", "space": "s", "entity": "hidden", "at": [1, 2]}
        rule = {"effect": "deny", "during": {"from": "2020-01-01", "time_zone": "Asia/Tokyo"}}
        reply = owner.ask(id=1, **call, privacy={"rules": [rule]})
        self.assertTrue(reply.get("ok") or reply["code"] == "unsupported", reply)
        owner.ask(id=2, **call)
        self.assertEqual(reader.ask(id=3, op="presence_near", space="s")["entities"], [])

    def require_realtime(self):
        with run_by(OTHER):
            if "snapshot" not in self.waggle("realtime", "--help").stdout.split():
                self.skipTest("the other program has no real-time updates")

    def check_no_guess_passes_for_real(self, writer, reader):
        def update(name, key, **fields):
            return writer.ask(id=name, op="realtime_set", category="c", key=key, value=name,
                              **fields)

        reader.ask(id="watch", op="realtime_watch", category="c")
        update("real", "a")
        reply = update("guess", "a", predicted=True, confidence=0.5, predicted_for="5m")
        self.assertTrue("predicted" in reply or reply["code"] == "unsupported", reply)
        self.assertTrue(update("last", "b")["ok"])
        seen = []
        while not any(one["key"] == "b" for one in seen):
            seen += reader.wait_for("realtime")["entities"]
        seen += reader.ask(id="all", op="realtime_snapshot", category="c")["entities"]
        self.assertLessEqual({one["value"] for one in seen if "predicted" not in one},
                             {"real", "last"})

    def test_an_agent_of_the_other_program_takes_no_guess_for_a_real_state(self):
        self.require_realtime()
        self.serve()
        self.check_no_guess_passes_for_real(self.join(THIS, "writer"), self.join(OTHER, "reader"))

    def test_the_other_coordinator_marks_a_guess_or_it_is_refused(self):
        self.require_realtime()
        with run_by(OTHER):
            self.serve()
        self.check_no_guess_passes_for_real(self.join(THIS, "writer"), self.join(THIS, "reader"))

    def new_program_takes_over(self, before, after):
        """Stores of coordinator and agent, with a write on its way."""
        with run_by(before):
            serve = self.serve()
        agent = self.join(before, "a")
        self.write(agent)
        head = self.json("status")["swarms"][0]
        self.kill(serve)
        waits = self.write(agent, settle=False)
        self.kill(agent)
        with run_by(after):
            again = self.start("serve", "--json", "--listen", self.endpoint, "--data",
                               self.directory / "coordinator")
            line = again.out.next(program.time.monotonic() + program.PATIENCE)
            if line is None:
                text = "".join(again.err.rest())
                self.assertGreater(again.process.wait(), 0, text)
                self.assertRegex(text, "this Waggle knows the format|supports format|a newer Waggle")
                self.skipTest(f"refused in words: {text}")
            self.assertIn("ready", line)
        found = self.json("status")["swarms"][0]
        self.assertEqual((found["digest"], found["revision"]), (head["digest"], head["revision"]))
        agent = self.join(after, "a")
        agent.wait_for("settled", again=True, earlier=True, seq=waits)
        self.write(agent)
        self.check_equal(agent)

    def test_history_builds_on_an_upgraded_store_and_a_snapshot_goes_back(self):
        with run_by(OTHER):
            serve = self.serve()
            before = int(self.out("state", "add", "set", *range(200)))
        self.kill(serve)
        for element in ("new", "newer"):
            serve = self.serve()
            self.out("state", "add", "set", element)
            self.assertEqual(len(self.json("state", "get", "set", "--at", before)["value"]), 200)
            self.kill(serve)
        self.out("snapshot", "save", "all.wsnap", "--store", "coordinator")
        with run_by(OTHER):
            self.out("snapshot", "restore", "all.wsnap", "--store", "back")
            self.serve("--data", "back")
        self.assertEqual(len(self.json("state", "get", "set")["value"]), 202)

    def test_a_list_of_paths_survives_or_ends_at_the_other_coordinator(self):
        serve = self.serve()
        self.out("claim", "take", "--path", "a", "--path", "b", "--ttl", "1h")
        self.kill(serve)
        with run_by(OTHER):
            if "--path" not in self.out("claim", "take", "--help"):
                self.skipTest("the other program has no claims on files")
            serve = self.serve()
            self.expect(4, "claim", "take", "--path", "b")
            for claim in self.json("claim", "ls")["claims"]:
                self.waggle("claim", "release", claim["pattern"], "--token", claim["token"])
        self.kill(serve)
        self.serve()
        self.until(lambda: not self.json("claim", "ls")["claims"], "the end of the list")

    def test_this_program_takes_over_stores_of_the_other(self):
        self.new_program_takes_over(OTHER, THIS)

    def test_the_other_program_takes_over_stores_of_this(self):
        self.new_program_takes_over(THIS, OTHER)


if __name__ == "__main__":
    result = unittest.main(verbosity=2, exit=False).result
    sys.exit(not result.wasSuccessful())
