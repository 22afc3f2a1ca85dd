"""Real-time updates through agents and commands."""

import itertools

import program


class Realtime(program.Case):
    ids = itertools.count()

    def swarm(self, *names, config="", **settings):
        """The long heartbeat keeps sessions alive on a loaded machine."""
        env = program.environment(**settings)
        self.coordinator = self.serve(config=config, heartbeat="10s", env=env)
        return [self.attached_agent(name) for name in names]

    def ask(self, agent, verb, **fields):
        return agent.ask(id=next(self.ids), op="realtime_" + verb, **{"category": "c", **fields})

    def put(self, agent, value, **fields):
        return self.ask(agent, "set", **{"key": "k", "value": value, **fields})

    def test_a_binary_reader_gets_the_exact_bytes_of_valid_json(self):
        ada, bob = self.swarm("ada", "bob")
        data = "IDEuMAo="  # b" 1.0\n"
        states = [self.ask(ada, "set", key="k", base64=data, binary=True)]
        bob.send({"op": "realtime_watch", "category": "c", "binary": True})
        states += [self.ask(bob, "view")["predicted"]["k"], *bob.wait_for("realtime")["entities"],
                   *self.json("realtime", "snapshot", "c", "--binary")["entities"]]
        self.assertEqual([state.get("base64") for state in states], [data] * 4)
        self.ask(bob, "unwatch")
        self.assertEqual(self.ask(bob, "snapshot")["entities"][0]["value"], 1)

    def test_a_watcher_follows_sets_removals_and_a_clear(self):
        ada, bob = self.swarm("ada", "bob")
        self.put(ada, {"x": 1})
        self.put(ada, 5, category="other")
        bob.send({"op": "realtime_watch", "category": "c"})
        self.assertIn("k", self.ask(bob, "view")["predicted"])
        self.assertEqual([e["value"] for e in bob.wait_for("realtime")["entities"]], [{"x": 1}])
        self.ask(ada, "set", key="raw", base64="/wA=")
        self.assertEqual([e["base64"] for e in bob.wait_for("realtime")["entities"]], ["/wA="])
        self.out("realtime", "rm", "c", "raw")
        bob.wait_for("realtime", removed=["raw"])
        self.expect(3, "realtime", "rm", "c", "raw")
        self.assertEqual(self.ask(bob, "view")["predicted"], {"k": {"value": {"x": 1}}})
        self.assertEqual(self.out("state", "ls"), "")
        self.out("state", "put", "durable", "1")
        self.out("clear", "--yes")
        bob.wait_for("realtime", removed=["k"])
        self.ask(bob, "unwatch")
        self.assertEqual(self.ask(bob, "view")["code"], "not_found")

    def test_a_predicted_state_is_marked_for_every_reader_until_a_real_update(self):
        ada, bob = self.swarm("ada", "bob")
        real = self.put(ada, 1)
        self.ask(bob, "watch")
        bob.wait_for("realtime")
        answer = self.json(*"realtime set c k 2 --predicted --confidence 0.7 --predicted-for 5m"
                           .split())
        self.assertEqual(answer["version"], real["version"])
        for read in (answer, bob.wait_for("realtime")["entities"][0],
                     self.ask(bob, "view")["interpolated"]["k"],
                     self.ask(ada, "snapshot")["entities"][0],
                     self.json("realtime", "snapshot", "c")["entities"][0]):
            self.assertEqual((read["value"], read["predicted"]["confidence"]), (2, 0.7))
            self.assertGreater(read["predicted"]["expires_in_ms"], 0)
        answer = self.put(ada, 3, expected_version=real["version"], strategy="keep_old")
        for read in answer, bob.wait_for("realtime")["entities"][0]:
            self.assertEqual((read["value"], "predicted" in read), (3, False))

    def test_an_expired_prediction_gives_way_to_the_real_state(self):
        ada, = self.swarm("ada")
        self.put(ada, 1)
        for key in "k", "only_guessed":
            guess = self.put(ada, 2, key=key, predicted=True, confidence=1, predicted_for="20ms")
            self.assertTrue(guess["ok"])
        self.until(lambda: [(one["key"], one["value"], "predicted" in one)
                            for one in self.ask(ada, "snapshot")["entities"]] == [("k", 1, False)],
                   "both predictions expire")

    def test_invalid_predictions_name_the_cause(self):
        ada, = self.swarm("ada")
        valid = {"predicted": True, "confidence": 1, "predicted_for": "1m"}
        for cause, fields in [('add "predicted"', {"confidence": 1}),
                              ('needs "confidence"', {"predicted": True}),
                              ("0 to 1", {**valid, "confidence": 2}),
                              ("lifetime", {**valid, "predicted_for": "1h"}),
                              ("cannot conflict", {**valid, "expected_version": 0})]:
            self.assertIn(cause, self.put(ada, 1, **fields)["text"])
        self.assertEqual(self.ask(ada, "snapshot")["entities"], [])

    def test_each_strategy_resolves_a_version_mismatch(self):
        ada, = self.swarm("ada")
        old, new = {"a": 1, "n": {"x": 1, "y": 1}}, {"n": {"x": 2}}
        for strategy, code, value in [("last_write_wins", "committed", new),
                                      ("merge", "committed", {"a": 1, "n": {"x": 2, "y": 1}}),
                                      ("keep_old", "conflict", old), ("manual", "parked", old)]:
            self.assertNotIn("conflict", self.put(ada, old, key=strategy, expected_version=0))
            reply = self.put(ada, new, key=strategy, expected_version=0, strategy=strategy)
            conflict = reply["conflict"]
            self.assertEqual((reply["code"], reply["value"]), (code, value))
            self.assertEqual((conflict["kind"], conflict["old"], conflict["new"]),
                             ("version_mismatch", {"value": old}, {"value": new}))
            self.assertEqual(reply["compensation"]["corrected"], value != new)
        self.assertEqual(self.json("realtime", "snapshot", "c")["conflicts"], [conflict])
        resolve = f"realtime resolve c manual {conflict['conflict']} --strategy last_write_wins"
        self.assertEqual(self.json(*resolve.split())["value"], new)
        self.expect(3, *resolve.split())
        reply = self.put(ada, 7, key="merge", expected_version=0, strategy="merge")
        self.assertEqual((reply["ok"], reply["conflict"]["kind"]), (False, "data_inconsistency"))

    def test_a_failed_condition_without_a_strategy_keeps_the_state(self):
        ada, = self.swarm("ada")
        self.out(*"realtime set c k 1 --expected-version 0".split())
        for condition in {"expected_version": 0}, {"clock": {"bob": 1}}:
            reply = self.put(ada, 2, key="k", **condition)
            self.assertEqual((reply["code"], reply["value"]), ("conflict", 1))
        self.assertNotEqual(self.waggle(*"realtime rm c k --expected-version 0".split()).returncode,
                            0)

    def test_a_restart_or_a_new_swarm_repeats_no_version_clock_or_conflict_id(self):
        def numbers():
            self.out(*"realtime set c k 1".split())
            self.waggle(*"realtime set c k 2 --expected-version 0 --strategy manual".split())
            state = self.json("realtime", "snapshot", "c")
            key, = state["entities"]
            return key["version"], key["clock"]["~client"], state["conflicts"][0]["conflict"]

        self.swarm()
        first = numbers()
        self.out("swarm", "rm", "default", "--yes")
        second = numbers()
        self.coordinator.end()
        self.serve(listen=self.endpoint)
        for one, two, three in zip(first, second, numbers()):
            self.assertTrue(1 == one < two < three < 2**53, (one, two, three))
        self.serve("--memory")
        self.assertGreater(min(numbers()), max(second))

    def test_vector_clocks_detect_only_the_writes_of_others(self):
        ada, bob = self.swarm("ada", "bob")
        for value in 1, 2:
            self.assertNotIn("conflict", self.put(ada, value, clock={}))
        for count, kind in (1, "concurrent_update"), (3, "clock_divergence"):
            reply = self.put(bob, 3, clock={"ada": count}, strategy="keep_old")
            self.assertEqual((reply["conflict"]["kind"], reply["value"]), (kind, 2))
        reply = self.json(*"realtime set c k 4 --clock ada=2 --strategy keep_old".split())
        self.assertEqual(reply["clock"], {"ada": 2, "~client": 1})

    def test_invalid_updates_are_refused_and_change_nothing(self):
        ada, = self.swarm("ada", config='[limits]\nvalue_bytes = 100\n')
        for fields, text in [({"tick": 10**9}, "in the future"), ({"category": "a/b"}, "contain"),
                             ({"key": "k" * 129}, "128"), ({"value": "x" * 9000}, "8192"),
                             ({"value": "x" * 200}, "100"), ({"clock": {"a": -1}}, "whole"),
                             ({"base64": "AA=="}, "either")]:
            reply = self.put(ada, **{"value": 1, **fields})
            self.assertEqual(reply["code"], "rejected", fields)
            self.assertIn(text, reply["text"])
        self.assertEqual(self.ask(ada, "watch", rate=61)["code"], "rejected")
        self.assertEqual(self.ask(ada, "snapshot")["entities"], [])

    def test_access_rules_roles_and_claims_apply(self):
        rules = self.directory / "access.toml"
        rules.write_text(
            '[[rule]]\nagents = ["ada", "eve"]\nallow = ["read", "write", "claim"]\n'
            '[[rule]]\nagents = ["bob"]\nkeys = ["realtime/c/*"]\nallow = ["read"]\n'
            '[[rule]]\nagents = ["bob"]\nkeys = ["realtime/c/bob"]\nallow = ["write"]\n')
        ada, bob = self.swarm("ada", "bob", WAGGLE_ACCESS_RULES=rules)
        self.assertTrue(self.put(bob, 1, key="bob")["ok"])
        self.assertEqual(self.put(bob, 1)["code"], "denied")
        for verb in "watch", "snapshot":
            self.assertEqual(self.ask(bob, verb, category="secret")["code"], "denied")
        observer = self.attached_agent("eve", "--role", "observer")
        self.assertEqual(self.put(observer, 1)["code"], "denied")
        ada.ask(id="claim", op="claim", pattern="realtime/c/bob")
        self.assertIn("claimed by 'ada'", self.put(bob, 2, key="bob")["text"])
        self.assertTrue(self.put(ada, 3, key="bob")["ok"])

    def test_readers_cannot_use_up_the_categories(self):
        ada, = self.swarm("ada")
        observer = self.attached_agent("eve", "--role", "observer")
        codes = [self.ask(observer, "watch", category=f"r{n}").get("code") for n in range(33)]
        self.assertEqual(codes, [None] * 32 + ["overloaded"])
        codes = [self.put(ada, 1, category=f"w{n}")["code"] for n in range(33)]
        self.assertEqual(codes, ["committed"] * 32 + ["overloaded"])

    def test_a_rate_limit_delays_updates_without_losing_any(self):
        ada, = self.swarm("ada", config='[limits]\nwrites_per_second = 500\nburst = "10ms"\n')
        sent = 0

        def limited():
            nonlocal sent
            batch, sent = range(sent, sent + 300), sent + 300
            ada.send(*({"op": "realtime_set", "id": n, "category": "c", "key": "k", "value": n}
                       for n in batch))
            for n in batch:
                self.assertEqual(ada.wait_for("realtime_set", id=n)["version"], n + 1)
            return self.json("status")["counters"].get("over_limit_writes")

        self.until(limited, "the limit applies")

    def test_a_watch_says_that_its_swarm_was_deleted(self):
        ada, = self.swarm("ada")
        self.put(ada, 1)
        watch = self.start("realtime", "watch", "c", "--coordinator", self.endpoint)
        watch.wait_for("realtime")
        self.out("swarm", "rm", "default", "--yes", "--force")
        self.assertIn("deleted", "".join(watch.err.rest()))

    def test_a_watch_resumes_after_the_coordinator_restarts(self):
        ada, = self.swarm("ada")
        self.put(ada, 1)
        self.ask(ada, "watch")
        self.coordinator.end()
        self.serve(listen=self.endpoint)
        ada.wait_for("realtime", removed=["k"])
        self.out("realtime", "set", "c", "new", "2")
        self.assertEqual(ada.wait_for("realtime")["entities"][0]["key"], "new")


if __name__ == "__main__":
    program.main()
