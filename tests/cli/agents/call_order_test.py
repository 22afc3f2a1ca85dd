"""An agent's calls take effect in the order made, also rounds and calls that bypass its replica."""

import json
import signal
import time

import program


class CallOrder(program.Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve()

    def pipeline(self, agent, *calls):
        """Sends the calls at once, and returns their last replies."""
        agent.send(*({"id": f"call {n}", **call} for n, call in enumerate(calls)))
        replies = {}
        deadline = time.monotonic() + program.PATIENCE
        while len(replies) < len(calls):
            event = agent.next_event(deadline)
            if (str(event.get("id")).startswith("call ")
                    and event["event"] not in ("queued", "offer_settled")):
                replies[event["id"]] = event
        return [replies[f"call {n}"] for n in range(len(calls))]

    def value(self, key):
        return json.loads(self.waggle("state", "get", key, "--json").stdout).get("value")

    def test_a_round_takes_the_offers_before_it_and_precedes_the_calls_after_it(self):
        ada = self.attached_agent("ada")
        sync = {"op": "sync", "keys": ["seen"]}
        replies = self.pipeline(
            ada, {"op": "offer", "key": "seen", "value": ["oak"], "crdt": "set"}, sync,
            {"op": "offer", "key": "seen", "value": ["elm"], "crdt": "set"}, sync,
            {"op": "get", "key": "seen"}, {"op": "offer", "key": "nest", "value": "oak"},
            {"op": "sync", "all": True}, {"op": "delete", "key": "nest"})
        self.assertEqual(replies[4]["value"], ["elm", "oak"])
        self.assertTrue(replies[7]["changed"])
        self.assertIsNone(self.value("nest"))

    def test_direct_calls_keep_their_place_among_writes_and_claims(self):
        self.out("state", "put", "k", "first")
        ada = self.attached_agent("ada")
        get = {"op": "get", "key": "k"}
        for call, value in [({"op": "restore", "key": "k", "at": 1}, "first"),
                            ({"op": "import", "records": [{"key": "k", "value": "new"}]}, "new"),
                            ({"op": "delete_prefix", "prefix": "k"}, None),
                            ({"op": "purge", "key": "k"}, None)]:
            with self.subTest(call["op"]):
                replies = self.pipeline(
                    ada, {"op": "put", "key": "k", "value": "before"},
                    {"op": "claim", "pattern": "k"}, call, get,
                    {"op": "claim_release", "pattern": "k"},
                    {"op": "put", "key": "k", "value": "after"})
                self.assertTrue(replies[2]["ok"], replies[2])
                self.assertEqual(replies[3].get("value"), value)
                self.assertEqual(self.value("k"), "after")

    def test_a_later_write_does_not_overtake_a_query(self):
        ada = self.attached_agent("ada")
        put = {"op": "put", "key": "k", "value": 1}
        replies = self.pipeline(ada, put, {"op": "log", "key": "k"}, {**put, "value": 2})
        self.assertEqual(len(replies[1]["result"]["operations"]), 1)

    def test_offers_reach_the_agents_own_waiting_round(self):
        ada = self.attached_agent("ada")
        replies = self.pipeline(
            ada, {"op": "sync", "keys": ["k"], "min_offers": 1, "timeout": "30s"},
            {"op": "append", "key": "other", "text": "passes"}, {"op": "delete", "key": "k"},
            {"op": "offer", "key": "k", "value": "oak"})
        self.assertEqual(replies[0]["outcome"], "resolved")
        self.assertTrue(replies[2]["changed"])
        self.assertIsNone(self.value("k"))

    def test_a_write_behind_a_round_is_stored_when_the_connection_is_lost(self):
        ada = self.attached_agent("ada", "--data", "ada")
        ada.send({"id": "round", "op": "sync", "keys": ["k"], "min_offers": 2, "timeout": "5m"},
                 {"id": "put", "op": "put", "key": "k", "value": "kept"})
        self.until(lambda: any(swarm["open_rounds"] for swarm in self.json("status")["swarms"]),
                   "an open round")
        self.server.signal(signal.SIGKILL)
        self.assertEqual(ada.wait_for("error", id="round")["code"], "unavailable")
        ada.wait_for("queued", id="put")
        ada.end()
        self.serve(listen=self.endpoint)
        self.agent("ada", "--data", "ada").wait_for("settled", ok=True)
        self.assertEqual(self.value("k"), "kept")

    def test_offline_a_round_behind_a_write_ends_at_its_timeout(self):
        ada = self.attached_agent("ada")
        self.server.signal(signal.SIGKILL)
        ada.wait_for("link", state="lost")
        ada.send({"op": "put", "key": "k", "value": 1})
        self.assertEqual(ada.ask(id=1, op="sync", keys=["k"], timeout="200ms")["code"], "timeout")


class Received(program.Case):
    def setUp(self):
        super().setUp()
        self.serve()
        self.out("state", "put", "k", "first")
        self.ada = self.attached_agent("ada")

    def other_writes(self, key, value):
        self.out("state", "put", key, value)
        self.ada.ask(id=f"delta {key} {value}", op="delta")

    def can_write(self, key):
        return self.ada.ask(id=f"put {key}", op="put", key=key, value=0, if_unchanged=True)["ok"]

    def test_a_direct_call_without_an_effect_does_not_count(self):
        self.ada.ask(id=1, op="get", key="k")
        self.other_writes("k", "second")
        self.ada.ask(id=2, op="purge", key="k", if_version=1)
        self.ada.ask(id=3, op="revert", by="nobody", since=0)
        self.assertFalse(self.can_write("k"))

    def test_the_keys_that_a_direct_call_wrote_count(self):
        self.out("state", "put", "j", "first")
        self.ada.ask(id=1, op="get", keys=["j", "k"], at_least=2)
        self.ada.ask(id=2, op="delete_prefix", prefix="k")
        self.ada.ask(id=3, op="import", records=[{"key": "j", "value": 1}])
        self.assertEqual([self.can_write("j"), self.can_write("k")], [True, True])

    def test_a_key_that_is_absent_from_all_changes_counts(self):
        self.ada.ask(id=1, op="changes", since=0, prefix="n")
        self.other_writes("new", "theirs")
        self.other_writes("unlisted", "theirs")
        self.assertEqual([self.can_write("new"), self.can_write("unlisted")], [False, True])


if __name__ == "__main__":
    program.main()
