"""Partial replicas, with a real coordinator and real agents."""

import itertools
import signal

import program

CONFIG = '[[policy]]\nprefix = "here/"\nclass = "ephemeral"\n'
IDS = itertools.count()
HELD_BACK = ("--batch", "1h")  # no update arrives unless a read asks for it


def call(agent, event, op, **fields):
    number = next(IDS)
    agent.send({"op": op, "id": number, **fields})
    return agent.wait_for(event, id=number)


def get(agent, key, **fields):
    return call(agent, "value", "get", key=key, **fields).get("value")


def next_changes(agent, event="change"):
    return {one["key"]: one.get("value") for one in agent.wait_for(event)["changes"]}


class Subscriptions(program.Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve(config=CONFIG)
        self.writer = self.attached_agent("writer")
        for key in ("plan/a", "plan/b", "map/a"):
            self.put(key, "old")

    def put(self, key, value, **fields):
        result = call(self.writer, "settled", "put", key=key, value=value, **fields)
        self.assertTrue(result["ok"], result)
        return result.get("revision")

    def reader(self, *arguments, pattern="plan/*"):
        agent = self.agent("reader", "--subscribe", pattern, "--changes", *arguments)
        agent.joined = agent.wait_for("caught_up")
        return agent

    def stop(self, agent):
        agent.close_input()
        self.assertEqual(agent.wait(), 0)

    def test_only_subscribed_keys_are_transferred(self):
        reader = self.reader()
        self.assertEqual(reader.joined["changes"], 2)
        self.put("map/a", "new")
        self.put("plan/a", "new")
        self.assertEqual(next_changes(reader), {"plan/a": "new"})
        self.out("state", "rm", "plan/b")
        self.assertEqual(next_changes(reader), {"plan/b": None})
        self.assertEqual(call(reader, "status", "status")["keys"], 1)

    def test_reading_outside_is_an_error_but_writing_is_not(self):
        reader = self.reader()
        self.assertFalse(call(reader, "value", "get", key="plan/none")["exists"])
        self.assertTrue(call(reader, "settled", "put", key="log", value="mine")["ok"])
        for request in ({"op": "get", "key": "map/a"}, {"op": "get", "keys": ["plan/a", "log"]},
                        {"op": "list", "glob": "p*"},
                        {"op": "patch", "key": "map/a", "patch": {"x": 1}}):
            self.assertIn("outside this agent's", call(reader, "error", **request)["text"])
        self.assertEqual([one["key"] for one in call(reader, "values", "list")["records"]],
                         ["plan/a", "plan/b"])

    def test_subscriptions_change_and_expire(self):
        reader = self.reader()
        call(reader, "subscriptions", "subscribe", pattern="map/*")
        self.assertEqual(get(reader, "map/a"), "old")
        left = call(reader, "subscriptions", "unsubscribe", name="plan/*")["subscriptions"]
        self.assertEqual([one["name"] for one in left], ["map/*"])
        call(reader, "error", "get", key="plan/a")
        call(reader, "subscriptions", "subscribe", pattern="map/*", ttl="50ms")
        self.assertEqual(reader.wait_for("subscription_expired")["name"], "map/*")
        call(reader, "error", "get", key="map/a")
        self.assertEqual(call(reader, "status", "status")["keys"], 0)

    def test_bad_options_change_nothing(self):
        reader = self.reader()
        for bad in ({"priority": 256}, {"max_hz": 0}, {"max_hz": -1}, {"bandwidth": "fast"},
                    {"consistency": "spatial"}, {"consistency": "temporal"},
                    {"max_staleness": "1s", "batch": "2s"}, {"patterns": ["x"]}):
            error = call(reader, "error", "subscribe", name="plan/*", pattern="map/*", **bad)
            self.assertEqual(error["code"], "rejected")
        self.assertEqual(call(reader, "error", "unsubscribe", name="x")["code"], "not_found")
        self.assertEqual(get(reader, "plan/a"), "old")
        self.assertIn("--subscribe", call(self.writer, "error", "subscribe", pattern="x")["text"])
        for flags in (("--max-hz", "1"), ("--total-bandwidth", "1K"),
                      ("--subscribe", "x", "--max-hz", "nan")):
            self.expect(2, "agent", "run", "--id", "bad", *flags)

    def test_held_back_updates_coalesce(self):
        reader = self.reader(*HELD_BACK)
        for value in "xyz":
            self.put("plan/a", value)
        self.assertEqual(get(reader, "plan/a"), "old")
        self.assertEqual(call(reader, "caught_up", "delta")["changes"], 1)
        self.assertEqual(get(reader, "plan/a"), "z")

    def test_a_strong_read_is_current_or_fails(self):
        reader = self.reader("--consistency", "strong", *HELD_BACK)
        self.put("plan/a", "new")
        self.assertEqual(get(reader, "plan/a"), "new")
        self.server.end()
        self.assertEqual(call(reader, "error", "get", key="plan/a", timeout="50ms")["code"],
                         "timeout")

    def test_a_read_waits_for_a_revision_of_another_key(self):
        reader = self.reader()
        self.assertEqual(get(reader, "plan/a", at_least=self.put("map/a", "new")), "old")

    def test_ephemeral_keys_are_filtered(self):
        reader = self.reader(pattern="here/near/*")
        self.put("here/far/1", "x", ephemeral=True)
        self.put("here/near/1", "y", ephemeral=True)
        self.assertEqual(next_changes(reader, "ephemeral"), {"here/near/1": "y"})
        call(reader, "settled", "put", key="here/me", value="z", ephemeral=True)
        self.assertEqual(self.json("state", "get", "here/me")["value"], "z")
        self.stop(self.writer)
        self.assertEqual(next_changes(reader, "ephemeral"), {"here/near/1": None})

    def test_a_restarted_agent_fetches_only_its_changes(self):
        self.stop(self.reader("--data", "reader"))
        self.put("plan/a", "new")
        self.put("map/a", "new")
        reader = self.reader("--data", "reader")
        self.assertEqual((reader.joined["snapshot"], reader.joined["changes"]), (False, 1))
        self.assertEqual((get(reader, "plan/a"), get(reader, "plan/b")), ("new", "old"))

    def test_a_later_subscription_does_not_invalidate_the_store(self):
        reader = self.reader("--data", "reader")
        call(reader, "subscriptions", "subscribe", pattern="map/*")
        self.stop(reader)
        self.server.end()
        reader = self.agent("reader", "--data", "reader", "--subscribe", "plan/*")
        self.assertEqual(get(reader, "plan/b"), "old")
        self.assertEqual(call(reader, "status", "status")["keys"], 2)

    def test_held_keys_stay_readable_when_subscriptions_change_offline(self):
        reader = self.reader(*HELD_BACK)
        call(reader, "subscriptions", "subscribe", pattern="plan/a")
        self.put("plan/b", "new")
        revision = self.put("plan/a", "new")
        get(reader, "plan/a", at_least=revision)
        self.server.end()
        for change in ({"op": "unsubscribe", "name": "plan/a"},
                       {"op": "subscribe", "patterns": ["plan/*", "map/*"]}):
            call(reader, "subscriptions", **change)
            self.assertEqual(get(reader, "plan/a", at_least=revision), "new")
            self.assertEqual(get(reader, "plan/b"), "old")
            self.assertEqual(len(call(reader, "values", "list", glob="plan/*")["records"]), 2)
        call(reader, "error", "get", key="map/a", timeout="50ms")
        self.serve(listen=self.endpoint, config=CONFIG)
        reader.wait_for("caught_up")
        self.assertEqual((get(reader, "map/a"), get(reader, "plan/b")), ("old", "new"))

    def test_a_stored_part_is_never_mistaken_for_another(self):
        self.stop(self.reader("--data", "reader"))
        reader = self.reader("--data", "reader", pattern="map/*")
        self.assertEqual(get(reader, "map/a"), "old")
        self.stop(reader)
        self.server.signal(signal.SIGSTOP)
        full = self.agent("reader", "--data", "reader")
        call(full, "error", "get", key="plan/a", timeout="50ms")
        self.server.signal(signal.SIGCONT)
        self.assertEqual(get(full, "plan/a", timeout="30s"), "old")

    def test_subscriptions_survive_a_coordinator_restart(self):
        reader = self.reader()
        self.server.end()
        self.serve(listen=self.endpoint, config=CONFIG)
        self.put("plan/a", "new")
        self.assertEqual(next_changes(reader), {"plan/a": "new"})

    def test_claims_and_rounds_need_no_subscription(self):
        reader = self.reader()
        call(self.writer, "claimed", "claim", pattern="job")
        call(self.writer, "claim_handed_over", "claim_handover", pattern="job", to="reader")
        reader.wait_for("claim_gained", pattern="job")
        call(reader, "offered", "offer", key="choice", value="mine")
        self.out("sync", "choice")
        self.assertEqual(self.json("state", "get", "choice")["value"], "mine")


if __name__ == "__main__":
    program.main()
