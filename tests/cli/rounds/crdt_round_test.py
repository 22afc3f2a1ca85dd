"""CRDT resolution, state-request handlers and schedules, with real agents."""

import json
import shlex

import program

STRATEGIES = ("crdt", "lww", "fww", "keep", "merge", "manual", "quorum", "vector")
POLICIES = "".join(f'[[policy]]\nprefix = "{s}/"\nstrategy = "{s}"\n' for s in STRATEGIES)
POLICIES += '[[policy]]\nprefix = "max/"\ntype = "max"\n'


def at(second):
    return f"2020-01-01T00:00:{second:02}Z"


class RoundCase(program.Case):
    def offer(self, agent, key, value, **hints):
        agent.send({"op": "offer", "key": key, "value": value, "id": key, **hints})
        agent.wait_for("offered", id=key)

    def value(self, key):
        return self.json("state", "get", key)["value"]


class Offers(RoundCase):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=POLICIES)
        self.agents = [self.attached_agent(name) for name in "abc"]
        self.synced = set()

    def sync(self, key, *values, code=0, **hints):
        for agent, value in zip(self.agents, values):
            self.offer(agent, key, value, **hints)
        self.synced.add(key)
        return self.json("sync", key, code=code)

    def assert_receipts_replay(self):
        for key in sorted(self.synced):
            receipts = self.json("receipt", "verify", key)["receipts"]
            self.assertEqual({r["result"] for r in receipts}, {"holds"}, (key, receipts))

    def test_counter_shares_survive_repeats_increments_and_restarts(self):
        self.sync("n", 42, 45, 40, crdt="counter")
        self.assertEqual(self.value("n"), 127)
        self.assertTrue(self.agents[2].wait_for("offer_settled")["took"])
        self.assertEqual(self.sync("n", 42, 45, 40, crdt="counter")["outcome"], "unchanged")
        self.sync("n", 43)
        self.assertEqual(self.value("n"), 128)
        self.out("state", "incr", "n", "1000")
        self.assertEqual(self.sync("n", 44, 44)["outcome"], "unchanged")
        self.coordinator.end()
        self.serve(listen=self.endpoint, config=POLICIES)
        self.sync("n", 50)
        self.assertEqual(self.value("n"), 1134)
        self.assert_receipts_replay()
        self.out("state", "rm", "n")
        self.sync("n", 53, crdt="counter")
        self.assertEqual(self.value("n"), 3)
        self.assert_receipts_replay()

    def test_each_type_joins_and_a_repeat_changes_nothing(self):
        for key, hints, values, expected in (
                ("max/x", {}, (42, 45, 40), 45),
                ("high", {"crdt": "max"}, (42, 45.5, 40), 45.5),
                ("low", {"crdt": "min"}, (42, 45, 40), 40),
                ("seen", {"crdt": "set"}, (["b"], ["a", "b"], []), ["a", "b"]),
                ("alarm", {"crdt": "flag"}, (False, True, False), True),
                ("crdt/number", {}, (42, 45, 40), 45),
                ("crdt/array", {}, ([10, "x"], [9], [10]), [9, 10, "x"]),
                ("crdt/object", {}, ({"n": 2, "a": [1]}, {"n": 1, "a": [2], "s": "x"}),
                 {"n": 2, "a": [1, 2], "s": "x"})):
            with self.subTest(key):
                self.assertEqual(self.sync(key, *values, **hints)["outcome"], "resolved")
                self.assertEqual(self.value(key), expected)
                self.assertEqual(self.sync(key, *values, **hints)["outcome"], "unchanged")
        self.assert_receipts_replay()

    def test_a_map_takes_each_field_from_its_latest_offer(self):
        for outcome in ("resolved", "unchanged"):
            self.offer(self.agents[0], "m", {"x": "new", "a": 1}, crdt="map", timestamp=at(2))
            self.offer(self.agents[1], "m", {"x": "old", "b": 2}, crdt="map", timestamp=at(1))
            self.assertEqual(self.sync("m")["outcome"], outcome)
        fields = {f["name"]: f["value"] for f in self.json("state", "get", "m")["fields"]}
        self.assertEqual(fields, {"x": "new", "a": 1, "b": 2})
        self.assert_receipts_replay()

    def test_the_latest_observation_wins_across_rounds(self):
        for key in ("lww/k", "crdt/k"):
            for value, second in ((1, 10), (1, 30), (2, 20)):
                self.sync(key, value, timestamp=at(second), crdt="register")
            self.assertEqual(self.value(key), 1)
            self.sync(key, 0, timestamp="2020-01-01T01:00:31+01:00", crdt="register")
            self.assertEqual(self.value(key), 0)
        self.assert_receipts_replay()

    def test_vector_clocks_choose_the_causally_latest_value(self):
        self.offer(self.agents[1], "vector/k", "new", vector_clock={"a": 1, "b": 1})
        self.sync("vector/k", "old", vector_clock={"a": 1})
        self.assertEqual(self.sync("vector/k", "x", vector_clock={"a": 1})["outcome"], "unchanged")
        report = self.sync("vector/k", "concurrent", vector_clock={"a": 2}, code=4)
        self.assertEqual(report["keys"][0]["reason"], "unresolved")
        self.assertEqual(self.value("vector/k"), "new")
        self.assert_receipts_replay()

    def test_equal_values_never_conflict(self):
        for strategy in STRATEGIES:
            with self.subTest(strategy):
                key = f"{strategy}/k"
                self.assertEqual(self.sync(key, "v", "v", "v")["outcome"], "resolved")
                self.assertEqual(self.sync(key, "v")["outcome"], "unchanged")
                self.out("state", "put", key, "v")
        self.assert_receipts_replay()

    def test_an_unused_offer_is_reported_and_the_others_count(self):
        key = self.sync("n", 1, "many", 2, crdt="counter", code=4)["keys"][0]
        self.assertEqual([(u["agent"], u["reason"]) for u in key["unused_offers"]],
                         [("b", "type_mismatch")])
        self.assertEqual((key["outcome"], self.value("n")), ("rejected", 3))
        self.assertEqual(self.agents[1].wait_for("offer_settled")["reason"], "type_mismatch")
        self.assertEqual(self.sync("merge/k", 1, 2, code=4)["keys"][0]["unused"], 1)
        self.offer(self.agents[0], "k", 1, timestamp="2999-01-01T00:00:00Z")
        self.assertIn("k: offer from a not used (clock_ahead)", self.expect(4, "sync", "*").stdout)

    def test_a_dry_run_previews_and_a_glob_selects(self):
        self.offer(self.agents[0], "jobs/done", 7, crdt="counter")
        self.offer(self.agents[0], "other", 1)
        keys = self.json("sync", "jobs/*", "--dry-run")["keys"]
        self.assertEqual([(k["key"], k["value"]) for k in keys], [("jobs/done", 7)])
        self.expect(3, "state", "get", "jobs/done")
        self.out("sync", "jobs/*")
        self.assertEqual(self.value("jobs/done"), 7)
        self.expect(3, "state", "get", "other")

    def test_naming_a_type_does_not_bypass_a_quorum(self):
        self.offer(self.agents[2], "quorum/k", 99, crdt="max")
        self.assertEqual(self.sync("quorum/k", 5, code=4)["outcome"], "no_quorum")
        self.expect(3, "state", "get", "quorum/k")

    def test_text_beside_numbers_does_not_displace_them(self):
        self.out("state", "put", "crdt/k", "50")
        self.sync("crdt/k", 42, 45)
        self.sync("max/k", 1, 2, "x", code=4)
        self.assertEqual((self.value("crdt/k"), self.value("max/k")), (50, 2))

    def test_a_repeated_offer_keeps_and_renews_the_time_to_live(self):
        self.out("state", "incr", "n", "1", "--ttl", "1h")
        versions = [self.sync("n", 5)["keys"][0]["version"] for _ in range(3)]
        self.assertEqual((versions, self.value("n")), ([2, 3, 4], 6))

    def test_repeated_offers_are_parked_once(self):
        for _ in range(3):
            self.sync("manual/k", 1, 2, code=4)
        self.assertEqual(len(self.json("conflict", "show", "C1")["sides"]), 3)
        self.assertEqual(self.json("what-if", "--policy", "serve.toml")["changed"], 0)

    def test_invalid_hints_are_refused(self):
        for hints, text in (({"crdt": "sum"}, "counter"), ({"timestamp": "noon"}, "RFC 3339"),
                            ({"timestamp": "2020-02-30T00:00:00Z"}, "RFC 3339"),
                            ({"timestamp": "2020-01-01T00:00:00"}, "time zone"),
                            ({"vector_clock": {"a": -1}}, "non-negative")):
            self.agents[0].send({"op": "offer", "key": "k", "value": 1, "id": 1, **hints})
            self.assertIn(text, self.agents[0].wait_for("error", id=1)["text"])


class Limits(RoundCase):
    def test_rounds_obey_the_key_quota_and_the_value_limit(self):
        self.serve("--memory", config="[limits]\nkeys = 2\nvalue_bytes = 100\n" + POLICIES)
        agent = self.attached_agent("a")
        for key, value, hints, reason in (("crdt/k", ["x" * 60], {}, None),
                                          ("crdt/k", ["y" * 60], {}, "too_large"),
                                          ("second", 1, {"crdt": "counter"}, None),
                                          ("third", 1, {}, "too_many")):
            self.offer(agent, key, value, **hints)
            report = self.json("sync", key, code=4 if reason else 0)
            self.assertEqual(report["keys"][0].get("reason"), reason)


class Handlers(RoundCase):
    def reporter(self, name, total, first="true"):
        line = shlex.quote(json.dumps({"key": "jobs/done", "value": total, "crdt": "counter"}))
        return self.attached_agent(name, "--on-state-request", f"{first}; echo {line}")

    def test_a_slow_handler_makes_only_its_agent_late(self):
        self.serve("--memory")
        self.reporter("fast", 5, "cat > request")
        slow = self.reporter("slow", 6, "sleep 60")
        report = self.json("sync", "jobs/*", "--timeout", "5s", code=8)
        self.assertEqual((report["missing"], self.value("jobs/done")), (["slow"], 5))
        self.assertEqual(json.loads((self.directory / "request").read_text())["keys"], ["jobs/*"])
        slow.wait_for_message("did not finish")

    def test_many_totals_are_sent_once_and_again_after_a_restart(self):
        # With short heartbeats, a busy machine causes a reconnect, which also sends everything.
        coordinator = self.serve(heartbeat="3s")
        totals = self.directory / "totals"

        def report(first):
            lines = [{"key": f"n/{i}", "value": 1 if i else first, "crdt": "counter"}
                     for i in range(3000)]
            totals.write_text("".join(json.dumps(line) + "\n" for line in lines))
            self.out("sync", "n/*", "--timeout", "60s")
            return self.json("status")["counters"]["answer_entries_received"]

        agent = self.attached_agent("a", "--on-state-request", "cat totals")
        self.assertEqual([report(1), report(1), report(5)], [3000, 3000, 3001])
        self.assertEqual((self.value("n/0"), self.value("n/2999")), (5, 1))
        coordinator.end()
        self.serve(listen=self.endpoint, heartbeat="3s")
        agent.wait_for("link", state="attached")
        self.assertEqual((report(7), self.value("n/0")), (3000, 7))
        receipts = self.json("receipt", "verify", "n/0")["receipts"]
        self.assertEqual([r["result"] for r in receipts], ["holds"] * 3)

    def test_a_slow_handler_does_not_overwrite_a_newer_write(self):
        self.serve("--memory")
        put = f"sleep 0.01; {shlex.quote(program.PROGRAM)} state put k fresh >/dev/null"
        self.attached_agent("a", "--on-state-request", put + """; echo '{"key":"k","value":0}'""")
        self.out("sync", "k")
        self.assertEqual(self.value("k"), "fresh")

    def test_a_failed_handler_is_not_an_empty_answer(self):
        self.serve("--memory")
        agents = {"exit code 3": self.reporter("a", 1, "exit 3"),
                  "offer 2": self.reporter("b", 1, """echo '{"key":"k","value":1}'; echo 7""")}
        report = self.json("sync", "jobs/done", code=8)
        self.assertEqual((report["failed"], report["answered"]), (["a"], ["b"]))
        for text, agent in agents.items():
            agent.wait_for_message(text)

    def test_a_schedule_runs_rounds_and_shows_the_result(self):
        self.serve("--memory", config='[[schedule]]\nname = "jobs"\nkeys = ["jobs/*"]\n'
                                      'every = "50ms"\n')

        def status():
            return self.json("schedule", "ls")["schedules"][0]

        self.until(lambda: status()["last_outcome"] == "no_agents", "a run without agents")
        self.reporter("a", 5)
        self.until(lambda: status()["last_outcome"] == "unchanged", "a repeated run")
        self.assertEqual(self.value("jobs/done"), 5)
        schedule = status()
        self.assertGreaterEqual(schedule["next_run"], schedule["last_run"])
        self.assertRegex(self.out("schedule", "ls"), "jobs .*unchanged")

    def test_an_incomplete_schedule_is_refused(self):
        (self.directory / "bad.toml").write_text('[[schedule]]\nname = "x"\n')
        done = self.waggle("config", "check", "bad.toml")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("bad.toml:1: schedule 'x': `every`", done.stderr)


if __name__ == "__main__":
    program.main()
