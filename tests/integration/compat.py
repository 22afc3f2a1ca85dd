"""The program of another commit and this one in one swarm: agents of each at a coordinator of the other
write, are away, catch up, and hold the same in the end; each opens the stores of the other, or says why
not. `./dev compat COMMIT` builds that program and runs this.

    WAGGLE_PROGRAM=... WAGGLE_OTHER_PROGRAM=... compat.py
"""

import contextlib
import json
import os
import signal
import sys
import unittest

from inbox import program

THIS = program.PROGRAM
OTHER = os.environ.get("WAGGLE_OTHER_PROGRAM", "")
DETACH = '[[policy]]\nprefix = "d/"\ndetach = true\n'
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

    def join(self, which, name, *arguments):
        """An agent that is attached; where the versions refuse each other, in words, no more is asked."""
        with run_by(which):
            agent = self.agent(name, "--data", name, *arguments)
        while True:
            link = agent.wait_for("link")
            if link["state"] == "attached":
                return agent
            if any(words in link.get("text", "") for words in ("same version", "0.3.0 or later")):
                self.assertNotEqual(os.environ.get("WAGGLE_FAIL_ON_SKIP"), "1", link)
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

    def test_agents_of_the_other_program_through_a_relay(self):
        coordinator = self.serve("--accept-relays", "relay").ready["endpoint"]
        relay = self.relay(coordinator)
        agents = [self.join(OTHER, "guest"), self.join(THIS, "local")]
        for agent in agents:
            self.write(agent)
        self.kill(relay)
        waits = self.write(agents[0], settle=False)
        self.relay(coordinator, listen=relay.endpoint)
        self.settle(agents[0], waits)
        self.write(agents[1])
        self.check_equal(*agents)
        with run_by(OTHER):
            self.assertEqual(self.out("state", "get", "plan"), "north")

    def test_a_relay_says_why_the_other_coordinator_refuses_it(self):
        with run_by(OTHER):
            self.serve()
        self.assertRegex(self.waggle("relay", "--listen", "tcp://127.0.0.1:0").stderr,
                         "too old to accept relays|--accept-relays")

    def require_option(self, option, *command):
        with run_by(OTHER):
            if option not in self.out(*command, "--help").split():
                self.skipTest(f"the other program has no `{' '.join(command)} {option}`")

    def mixed_rounds(self, coordinator, guest):
        with run_by(coordinator):
            self.serve()
        offering = self.join(guest, "offering")
        self.join(guest, "reporting", "--on-state-request", """echo '{"key":"load","value":3}'""")
        for value in "oak", "elm":
            offering.ask(op="offer", key="nest", value=value, id=value)
            self.out("sync", "nest", "load")
            self.assertTrue(offering.wait_for("offer_settled", id=value)["took"])
            self.assertEqual(self.json("state", "get", "load")["value"], 3)
        self.assertEqual(offering.ask(op="put", key="nest", value="ash", id=1)["code"], "committed")

    def test_offers_of_the_other_program_at_this_coordinator(self):
        self.require_option("--on-state-request", "agent", "run")
        self.mixed_rounds(THIS, OTHER)

    def test_an_offer_of_the_other_program_does_not_undo_a_clear(self):
        self.serve()
        self.out("state", "put", "before", "oak")
        offering = self.join(OTHER, "offering")
        offering.ask(op="offer", key="before", value="elm", id=1)
        self.out("clear", "--yes")
        offering.ask(op="offer", key="after", value="ash", id=2)
        for key, took in ("before", False), ("after", True):
            self.waggle("sync", key)
            self.assertEqual(offering.wait_for("offer_settled", key=key)["took"], took)

    def test_offers_of_this_program_at_the_other_coordinator(self):
        self.mixed_rounds(OTHER, THIS)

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

    def require_no_detached_values(self):
        with run_by(OTHER):
            if "--detach" in self.out("state", "put", "--help"):
                self.skipTest("the other program has detached values")

    def write_detached(self, writer, name):
        """Returns what the keys hold."""
        values = {f"d/{name}": f"by policy {name}", f"k/{name}": name * 100_000}
        for key, value in values.items():
            reply = writer.ask(op="put", key=key, value=value, detach=key.startswith("k/"))
            self.assertTrue(reply["ok"], reply)
        writer.ask(op="task_add", task_id=name, title="long", body="b" * 5_000)
        writer.ask(op="task_claim", of=name)
        self.assertTrue(writer.ask(op="task_done", task_id=name, result="r" * 5_000)["ok"])
        return values

    def check_reads_whole(self, reader, name, values, full):
        head = self.json("status")["swarms"][0]
        for key, value in values.items():
            self.assertEqual(reader.ask(op="get", key=key, at_least=head["revision"])["value"], value)
        task = reader.ask(op="get", key=f"~task/{name}")["value"]
        self.assertEqual((task["body"], task["result"]), ("b" * 5_000, "r" * 5_000))
        if full:
            self.assertEqual(reader.ask(op="status")["digest"], head["digest"])

    def test_older_agents_read_detached_values_whole(self):
        self.require_option("--subscribe", "agent", "run")
        self.require_no_detached_values()
        self.serve(config=DETACH, heartbeat="500ms")
        writer = self.join(THIS, "writer")
        kinds = {"full": (), "partial": ("--subscribe", "?/*", "--subscribe", "~task/*")}
        readers = {kind: self.join(OTHER, kind, *options) for kind, options in kinds.items()}
        written = {"live": self.write_detached(writer, "live")}
        for kind, reader in readers.items():
            self.check_reads_whole(reader, "live", written["live"], kind == "full")
            self.assertTrue(reader.ask(op="put", key=f"d/{kind}", value=kind)["ok"])
            self.assertEqual(reader.ask(op="get", key=f"d/{kind}")["value"], kind)
            self.assertEqual(self.out("state", "get", f"d/{kind}"), kind)
            self.kill(reader)
        written["away"] = self.write_detached(writer, "away")
        later = {kind: self.join(OTHER, kind, *options) for kind, options in kinds.items()}
        later["fresh"] = self.join(OTHER, "fresh")
        for kind, reader in later.items():
            for name, values in written.items():
                self.check_reads_whole(reader, name, values, kind != "partial")
        self.assertFalse(later["full"].wait_for("caught_up", again=True)["snapshot"])
        for reader in (*readers.values(), *later.values()):
            self.assertNotIn("mismatch", "".join(reader.out.lines))

        worker = later["full"]
        worker.ask(op="task_add", task_id="next", title="next", body="n" * 5_000, after=["live"])
        grant = json.dumps(worker.ask(op="task_claim", of="next"))
        self.assertTrue("n" * 5_000 in grant and "r" * 5_000 in grant, grant)
        self.kill(worker)
        self.check_reads_whole(self.join(THIS, "full"), "live", written["live"], False)

    def test_older_commands_read_detached_values_and_are_told_of_a_large_one(self):
        self.require_option("--at", "state", "get")
        self.require_no_detached_values()
        self.serve(config=DETACH)
        values = self.write_detached(self.join(THIS, "writer"), "one")
        version = self.json("state", "get", "d/one")["version"]
        with run_by(OTHER):
            listed = self.json("state", "ls", "?/*")["records"]
            self.assertEqual({record["key"]: record["value"] for record in listed}, values)
            self.out("state", "put", "d/one", "second")
            self.assertEqual(self.out("state", "get", "d/one", "--at", version), values["d/one"])
            self.assertIn("second", self.waggle("state", "put", "d/one", "x", "--if-absent",
                                                "--json").stdout)
            self.out("log", "d/one")
            shown = self.out("task", "show", "one", "--json")
            self.assertTrue("b" * 5_000 in shown and "r" * 5_000 in shown, shown)
        self.out(*self.large_put())
        with run_by(OTHER):
            for command in (("state", "get", "large"), ("state", "ls")):
                self.assertIn("too old to read 'large'", self.waggle(*command).stderr)
            self.assertEqual(self.out("state", "get", "d/one"), "second")

    def large_put(self):
        (self.directory / "large").write_bytes(b"x" * 2_000_000)
        return "state", "put", "large", "--file", "large"

    def test_an_older_agent_and_a_large_value_exclude_each_other(self):
        self.require_no_detached_values()
        self.serve()
        old = self.join(OTHER, "old")
        self.assertIn("agent 'old' is too old", self.waggle(*self.large_put()).stderr)
        old.close_input()
        old.wait()
        self.out(*self.large_put())
        with run_by(OTHER):
            self.assertIn("too old to read 'large'",
                          self.agent("late").wait_for("link", state="ended")["text"])

    def test_an_older_coordinator_refuses_a_large_value_and_keeps_a_detached_one_whole(self):
        self.require_no_detached_values()
        with run_by(OTHER):
            self.serve()
        agent = self.join(THIS, "new")
        self.assertIn("needs a newer coordinator", self.waggle(*self.large_put()).stderr)
        self.check_reads_whole(agent, "one", self.write_detached(agent, "one"), True)

    def new_program_takes_over(self, before, after):
        """Stores of coordinator and agent, with a write on its way."""
        with run_by(before):
            serve = self.serve()
        agent = self.join(before, "a")
        self.write(agent)
        with run_by(before):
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

    def test_a_snapshot_with_detached_values_goes_back_and_its_tasks_run(self):
        self.require_option("--at", "state", "get")
        self.out("keys", "new", "disk.key")
        self.out("keys", "group", "group.key", "--for", "d/sealed")
        encrypted, sealed = ("--store-key", "disk.key"), ("--group-key", "group.key")
        self.serve(*encrypted, config=DETACH)
        values = self.write_detached(self.join(THIS, "writer"), "ended")
        self.out("state", "put", "d/sealed", "secret", *sealed)
        self.out("task", "add", "waits", "--id", "waits", "--after", "ended", "--body", "w" * 1_100)
        self.out("snapshot", "save", "all.wsnap", "--store", "coordinator", *encrypted,
                 "--for-version", "0.3.0")
        with run_by(OTHER):
            self.out("snapshot", "restore", "all.wsnap", "--store", "back", *encrypted)
            self.serve("--data", "back", *encrypted)
            self.assertEqual(self.out("state", "get", "d/sealed", *sealed), "secret")
        worker = self.join(OTHER, "worker")
        self.check_reads_whole(worker, "ended", values, True)
        grant = json.dumps(worker.ask(op="task_claim", of="waits"))
        self.assertTrue("w" * 1_100 in grant and "r" * 5_000 in grant, grant)
        self.assertTrue(worker.ask(op="task_done", task_id="waits")["ok"])

    def test_agents_replace_their_stubs_when_the_coordinator_goes_back(self):
        self.require_option("--subscribe", "agent", "run")
        self.require_no_detached_values()
        serve = self.serve(config=DETACH)
        self.out("state", "put", "d/plan", "north")
        readers = [self.join(THIS, "full"), self.join(THIS, "partial", "--subscribe", "d/*")]
        for reader in readers:
            reader.wait_for("caught_up")
        self.kill(serve)
        self.out("snapshot", "save", "saved", "--store", "coordinator", "--for-version", "0.3.0")
        with run_by(OTHER):
            self.out("snapshot", "restore", "saved", "--store", "back")
            self.serve("--data", "back", listen=self.endpoint)
        head = self.json("status")["swarms"][0]["revision"]
        for reader in readers:
            self.assertEqual(reader.ask(op="get", key="d/plan", at_least=head)["value"], "north")

    def test_a_list_of_paths_survives_or_ends_at_the_other_coordinator(self):
        serve = self.serve()
        self.out("claim", "take", "--path", "a", "--path", "b", "--ttl", "1h")
        self.kill(serve)
        self.out("snapshot", "save", "all.wsnap", "--store", "coordinator")
        with run_by(OTHER):
            if "--path" not in self.out("claim", "take", "--help"):
                self.skipTest("the other program has no claims on files")
            self.out("snapshot", "restore", "all.wsnap", "--store", "back")
            serve = self.serve("--data", "back")
            self.expect(4, "claim", "take", "--path", "b")
            for claim in self.json("claim", "ls")["claims"]:
                self.waggle("claim", "release", claim["pattern"], "--token", claim["token"])
        self.kill(serve)
        self.serve("--data", "back")
        self.until(lambda: not self.json("claim", "ls")["claims"], "the end of the list")

    def require_no_rates(self):
        with run_by(OTHER):
            if "--rate" in self.waggle("task", "add", "--help").stdout.split():
                self.skipTest("the other program has rates")

    def test_older_workers_pass_over_a_pause_and_an_id_with_a_colon(self):
        self.require_no_rates()
        self.serve()
        self.out("task", "pause", "idle")
        for name in "t:1", "a", "b":
            self.out("task", "add", "t", "--id", name, "--group", "g", "--rate", "9/h")
        grant = self.join(OTHER, "worker").ask(op="task_claim", id=1)
        self.assertEqual(grant["pattern"], "~task/a")
        with run_by(OTHER):
            self.assertNotIn("idle", self.out("task", "ls"))
            self.out("task", "run", "--", "true")
        self.assertEqual(self.json("task", "show", "b")["state"], "done")
        self.assertEqual(self.json("task", "claim", "--of", "t:*")["attempt"], 1)

    def test_an_older_program_refuses_format_6_and_restores_a_later_snapshot(self):
        self.require_no_rates()
        serve = self.serve()
        self.out("task", "add", "t", "--id", "t", "--group", "g", "--rate", "1/h")
        self.out("snapshot", "save", "during", "--store", "coordinator")
        self.out("task", "run", "--", "true")
        self.kill(serve)
        self.out("snapshot", "save", "after", "--store", "coordinator")
        with run_by(OTHER):
            for command in (("serve", "--listen", self.endpoint, "--data", "coordinator"),
                            ("snapshot", "restore", "during", "--store", "refused")):
                self.assertRegex(self.waggle(*command, coordinator=False).stderr,
                                 "format 6|a newer Waggle")
            self.out("snapshot", "restore", "after", "--store", "back")
            self.serve("--data", "back")
            self.assertIn("done", self.out("task", "show", "t"))

    def test_an_older_program_refuses_format_7_and_works_beside_its_settings(self):
        with run_by(OTHER):
            if "limit" in self.waggle("task", "--help").stdout.split():
                self.skipTest("the other program has the limits of groups")
        serve = self.serve()
        self.out("task", "limit", "g", "--concurrency", 1)
        for number in range(65):
            self.out("schedule", "add", f"s{number}", "--task", "t", "--cron", "@yearly")
        self.out("schedule", "run", "s0")
        self.join(OTHER, "guest")
        with run_by(OTHER):
            self.assertIn("at most 64", self.waggle("schedule", "ls").stderr)
            self.assertEqual(len(self.json("task", "ls")["tasks"]), 1)
            self.out("task", "run", "--", "true")
        self.out("clear", "--yes")
        self.kill(serve)
        self.out("snapshot", "save", "after", "--store", "coordinator")
        with run_by(OTHER):
            refused = self.waggle("serve", "--listen", self.endpoint, "--data", "coordinator",
                                  coordinator=False)
            self.assertIn("format 7", refused.stderr)
            self.out("snapshot", "restore", "after", "--store", "back")
            self.serve("--data", "back")

    def test_this_program_takes_over_stores_of_the_other(self):
        self.new_program_takes_over(OTHER, THIS)

    def test_the_other_program_takes_over_stores_of_this(self):
        self.new_program_takes_over(THIS, OTHER)


if __name__ == "__main__":
    result = unittest.main(verbosity=2, exit=False).result
    sys.exit(not result.wasSuccessful())
