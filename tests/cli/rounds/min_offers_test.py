"""`waggle sync --min-offers`: a round that waits for its members."""

import program


class MinOffers(program.Case):
    def offer(self, agent, value, key="jobs"):
        agent.send({"op": "offer", "key": key, "value": value, "crdt": "counter", "id": key})
        agent.wait_for("offered", id=key)

    def write_report(self, total):
        draft = self.directory / "draft"
        draft.write_text(f'{{"key":"jobs","value":{total},"crdt":"counter"}}')
        draft.rename(self.directory / "report")

    def start_round(self, *arguments):
        return self.start("sync", *arguments, "--timeout", "20s", "--json",
                          "--coordinator", self.endpoint)

    def await_open_round(self):
        self.until(lambda: any(swarm["open_rounds"] for swarm in self.json("status")["swarms"]),
                   "an open round")

    def test_members_that_join_a_new_swarm_later_count(self):
        self.serve("--memory")
        waiting = self.start_round("jobs", "--min-offers", 2)
        self.offer(self.attached_agent("ada"), 42)
        self.await_open_round()
        self.offer(self.attached_agent("bob"), 45)
        report = waiting.wait_for("sync")
        self.assertEqual((report["outcome"], report["answered"]), ("resolved", ["ada", "bob"]))
        self.assertEqual(self.out("state", "get", "jobs"), "87\n")

    def test_a_member_that_answered_without_an_offer_is_asked_again(self):
        self.serve("--memory")
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        for keys, key in ((["a"], "a"), (["b/*"], "b/1"), (["--all"], "c")):
            self.offer(ada, 42, key)
            waiting = self.start_round(*keys, "--min-offers", 2)
            self.await_open_round()
            self.offer(bob, 45, key)
            report = waiting.wait_for("sync")
            self.assertEqual([(k["key"], k["offers"], k["absent"]) for k in report["keys"]],
                             [(key, 2, 0)])
            self.assertEqual(self.out("state", "get", key), "87\n")

    def test_too_few_offers_commit_nothing_and_remain(self):
        self.serve("--memory")
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.offer(ada, 42)
        self.offer(bob, 1, "another key")
        done = self.expect(4, "sync", "jobs", "--min-offers", 2, "--timeout", program.BRIEF_TIMEOUT)
        self.assertRegex(done.stderr, "of the required 2 members .* nothing was committed")
        self.assertEqual(self.json("state", "ls")["records"], [])
        self.offer(bob, 45)
        self.out("sync", "jobs", "--min-offers", 2)
        self.assertEqual(self.out("state", "get", "jobs"), "87\n")

    def test_it_fails_without_any_member(self):
        self.serve("--memory")
        report = self.json("sync", "jobs", "--min-offers", 1, "--timeout", program.BRIEF_TIMEOUT,
                           code=4)
        self.assertEqual(report["outcome"], "no_quorum")
        self.assertIn("0 of the required 1", report["text"])

    def test_a_refused_offer_does_not_count(self):
        self.serve("--memory", config="[limits]\nvalue_bytes = 1024\n")
        ada = self.attached_agent("ada")
        ada.send({"op": "offer", "key": "plan", "value": "x" * 2000, "id": 1})
        ada.wait_for("offered", id=1)
        done = self.expect(4, "sync", "plan", "--min-offers", 1, "--timeout", program.BRIEF_TIMEOUT)
        self.assertIn("0 of the required 1", done.stderr)

    def test_an_offer_that_does_not_fit_the_type_does_not_count(self):
        self.serve("--memory")
        self.out("state", "incr", "jobs")
        self.offer(self.attached_agent("ada"), 42)
        self.offer(self.attached_agent("bob"), "many")
        done = self.expect(4, "sync", "jobs", "--min-offers", 2, "--timeout", program.BRIEF_TIMEOUT)
        self.assertIn("of the required 2", done.stderr)
        self.assertEqual(self.out("state", "get", "jobs"), "1\n")

    def test_an_offer_can_replace_a_field_of_a_map(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        for value in (1, 3):
            ada.ask(op="setfield", key="m", field="f", value=value, id=value)
        ada.ask(op="offer", key="m", value={"f": 2}, crdt="map", id=4)
        self.out("sync", "m", "--min-offers", 1)
        self.assertEqual([one["value"] for one in self.json("state", "get", "m")["fields"]], [2])

    def test_a_handler_that_failed_or_had_nothing_is_called_again(self):
        self.serve("--memory")
        self.attached_agent("ada", "--on-state-request", "echo >> ada; cat report")
        self.attached_agent("bob", "--on-state-request", "echo >> bob; cat report || true")
        waiting = self.start_round("jobs", "--min-offers", 2)
        self.until(lambda: all((self.directory / name).exists() for name in ("ada", "bob")),
                   "the handlers' calls")
        self.write_report(21)
        self.assertEqual(waiting.wait_for("sync")["outcome"], "resolved")
        self.assertEqual(self.out("state", "get", "jobs"), "42\n")

    def test_a_report_is_taken_again_after_the_wait(self):
        self.serve("--memory")
        self.write_report(1)
        self.attached_agent("ada", "--on-state-request", "cat report; touch called")
        waiting = self.start_round("jobs", "--min-offers", 2)
        self.until((self.directory / "called").exists, "the handler's call")
        self.write_report(40)
        self.offer(self.attached_agent("bob"), 2)
        self.assertEqual(waiting.wait_for("sync")["outcome"], "resolved")
        self.assertEqual(self.out("state", "get", "jobs"), "42\n")

    def test_reports_are_taken_again_after_a_handler_has_recovered(self):
        self.serve("--memory")
        self.write_report(1)
        self.attached_agent("ada", "--on-state-request", "cat report; touch called")
        bob = self.attached_agent("bob", "--on-state-request", "grep 21 report")
        waiting = self.start_round("jobs", "--min-offers", 2)
        self.until((self.directory / "called").exists, "the handler's call")
        bob.wait_for_message("handler failed")
        self.write_report(21)
        waiting.wait_for("sync")
        self.assertEqual(self.out("state", "get", "jobs"), "42\n")

    def test_replaced_and_withdrawn_offers_are_not_committed(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        self.offer(ada, 1)
        self.offer(ada, 1, "wrong")
        waiting = self.start_round("jobs", "wrong", "--min-offers", 2)
        self.await_open_round()
        ada.ask(op="withdraw", key="wrong", id=1)
        ada.ask(op="offer", key="jobs", value=40, crdt="counter", id=2)
        self.offer(self.attached_agent("bob"), 2)
        waiting.wait_for("sync")
        records = self.json("state", "ls")["records"]
        self.assertEqual([(one["key"], one["value"]) for one in records], [("jobs", 42)])

    def test_an_offer_is_replaced_while_the_round_waits_for_a_slow_answer(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        self.offer(ada, 1)
        self.attached_agent("bob", "--on-state-request",
                            "touch called; until [ -e report ]; do sleep 0.05; done; cat report")
        waiting = self.start_round("jobs", "--min-offers", 2)
        self.until((self.directory / "called").exists, "the handler's call")
        ada.ask(op="offer", key="jobs", value=40, crdt="counter", id=1)
        # The write follows the new answer on the agent's connection.
        ada.ask(op="put", key="after", value=1, id=2)
        self.write_report(2)
        waiting.wait_for("sync")
        self.assertEqual(self.out("state", "get", "jobs"), "42\n")

    def test_the_offer_of_a_member_that_has_left_does_not_count(self):
        self.serve("--memory")
        ada, bob = self.attached_agent("ada"), self.attached_agent("bob")
        self.offer(ada, 100)
        waiting = self.start_round("jobs", "--min-offers", 2)
        self.await_open_round()
        ada.ask(op="leave", id=1)
        self.offer(bob, 40)
        self.offer(self.attached_agent("eve"), 2)
        self.assertEqual(waiting.wait_for("sync")["answered"], ["bob", "eve"])
        self.assertEqual(self.out("state", "get", "jobs"), "42\n")

    def test_an_agent_can_request_the_round(self):
        self.serve("--memory")
        ada = self.attached_agent("ada")
        self.offer(ada, 42)
        call = {"op": "sync", "keys": ["jobs"]}
        self.assertEqual(ada.ask(**call, min_offers=2, timeout="200ms", id=1)["outcome"],
                         "no_quorum")
        self.assertEqual(ada.ask(**call, min_offers=1, id=2)["outcome"], "resolved")

    def test_a_schedule_waits_too(self):
        self.serve("--memory",
                   config='[[schedule]]\nname = "totals"\nevery = "20ms"\nmin_offers = 2\n')
        self.assertEqual(self.json("schedule", "ls")["schedules"][0]["min_offers"], 2)
        ada = self.attached_agent("ada")
        self.offer(ada, 42)
        self.await_open_round()
        self.offer(self.attached_agent("bob"), 45)
        ada.wait_for("offer_settled", key="jobs")
        record = self.json("state", "get", "jobs")
        self.assertEqual((record["value"], record["version"]), (87, 1))

    def test_a_minimum_above_the_session_limit_is_refused(self):
        self.serve("--memory")
        done = self.waggle("sync", "jobs", "--min-offers", 2**32)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("at most", done.stderr)


if __name__ == "__main__":
    program.main()
