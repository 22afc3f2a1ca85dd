"""The blocking agent against a real coordinator."""

import contextlib
import itertools
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from unittest import mock
from zoneinfo import ZoneInfo

import waggle
from program import PATIENCE, Case, main


class AgentTest(Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve(config='[[policy]]\nprefix = "live/"\nclass = "ephemeral"\n')
        self.ada = self.join("ada")

    def join(self, name, **options):
        options.setdefault("timeout", PATIENCE)
        return self.enterContext(waggle.Agent(name, self.endpoint, **options))

    def test_values_keep_their_type(self):
        values = ["é\0", "", "1", 0, 2**70, 0.1, True, None, [1, {"a": None}], b"\xff", b"abc", b""]
        for number, value in enumerate(values):
            self.assertEqual(self.ada.put(f"v/{number:02}", value).level, "durable")
            self.assertEqual(repr(self.ada.get(f"v/{number:02}", "absent")), repr(value))
        self.assertEqual(list(self.join("bob").get_all("v/*").values()), values)
        self.assertEqual(self.ada.get("other", 7), 7)
        self.ada.group([{"op": "put", "key": "k", "value": b"x"}])
        self.assertEqual(self.ada.get("k"), b"x")

    def test_any_instance_joins_beside_the_agents_that_have_the_id(self):
        with self.assertRaisesRegex(waggle.Unavailable, "id_in_use.*any_instance=True"):
            self.join("ada", timeout=3)
        second, third = (self.join("ada", any_instance=True) for _ in range(2))
        self.assertEqual((second.id, third.id), ("ada~2", "ada~3"))
        second.close()
        self.assertEqual(self.join("ada", any_instance=True).id, "ada~2")
        self.assertEqual(self.join("bob", any_instance=True).id, "bob")
        with self.assertRaisesRegex(waggle.Rejected, "excludes data"):
            self.join("ada", any_instance=True, data=self.directory / "ada")

    def test_any_instance_with_a_key_waits_until_its_timeout_or_a_signal(self):
        self.issue_keys("bob")
        server = self.serve("--memory", "--key", "hive.key")
        options = {"any_instance": True, "key": self.directory / "bob.key",
                   "coordinator_key": self.directory / "hive.key.pub"}
        server.signal(signal.SIGSTOP)
        self.assertRaises(waggle.Unavailable, self.join, "bob", timeout=0.1, **options)
        previous = signal.signal(signal.SIGALRM, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGALRM, previous)
        with self.assertRaises(KeyboardInterrupt):
            signal.alarm(1)
            self.join("bob", timeout=86_400, **options)
        threading.Timer(4, server.signal, [signal.SIGCONT]).start()  # after the first attempt
        self.assertEqual(self.join("bob", **options).id, "bob")

    def test_refusals_are_typed_and_change_nothing(self):
        self.ada.put("k", 1, ttl=timedelta(hours=1))
        with self.assertRaises(waggle.Conflict) as caught:
            self.ada.put("k", 2, if_absent=True)
        self.assertEqual(caught.exception.reply["committed"]["value"], 1)
        for value in (float("nan"), object(), "\ud800"):
            self.assertRaises(waggle.Rejected, self.ada.put, "k", value)
        self.assertRaises(waggle.Rejected, self.ada.put, "k", 2, ttl="soon")
        self.assertRaises(waggle.Rejected, self.ada.add, "k", ["a"])
        self.assertRaises(waggle.Rejected, self.join, "two words")
        self.assertRaises(waggle.Denied, self.join("eve", observer=True).put, "k", 2)
        self.assertEqual(self.ada.get("k"), 1)
        self.ada.close()
        self.assertRaises(waggle.Unavailable, self.ada.get, "k")

    def test_reads_follow_own_and_foreign_writes(self):
        for number in range(50):
            (self.ada if number % 2 else self.ada.nowait).put("k", number)
            self.assertEqual(self.ada.get("k"), number)
        bob = self.join("bob")
        for write, expected in ((lambda: bob.put("k", "b"), "b"), (lambda: bob.delete("k"), None),
                                (lambda: bob.put("k", 1), 1), (lambda: bob.clear(yes=True), None)):
            write()
            self.until(lambda: self.ada.get("k") == expected, expected)

    def test_handles_merge_the_edits_of_two_agents(self):
        for agent in (self.ada, self.join("bob")):
            agent.delta()
            agent.counter("n").increment(3)
            agent.counter("n").decrement()
            agent.shared_set("s").add(agent.id, b"\xff", "gone")
            agent.shared_set("s").remove("gone")
            agent.shared_map("m").put([agent.id, "x"], 1)
            agent.shared_map("m").increment("n")
            agent.shared_list("l").append(agent.id, "x")
            agent.shared_text("t").insert(0, agent.id)
        agent.shared_list("l").erase(1)
        agent.shared_text("t").erase(0, 2)
        agent.shared_map("m").remove("bob")
        self.assertIs(agent.flag("f").value(), False)
        agent.flag("f").enable()
        self.assertEqual(agent.get_all(), {
            "n": 4, "s": {"ada", "bob", b"\xff"}, "m": {"ada": {"x": 1}, "n": 2},
            "l": ["ada", "bob", "x"], "t": "bada", "f": True})

    def test_a_pipeline_can_exceed_the_window(self):
        reused = []
        with self.ada.pipeline() as batch:
            batch.put("list", reused)
            reused.append(1)
            for _ in range(4200):
                batch.incr("n")
        self.assertEqual(len(batch.results), 4201)
        self.assertEqual(self.ada.get_all(), {"list": [], "n": 4200})

    def test_only_an_atomic_pipeline_fails_as_a_whole(self):
        for atomic, expected in ((True, None), (False, 1)):
            with self.assertRaises(waggle.Conflict), self.ada.pipeline(atomic=atomic) as batch:
                batch.put("a", 1, if_version=99)
                batch.put("b", 1)
            self.assertEqual(self.ada.get("b"), expected)

    def test_changes_resume_from_a_cursor_and_report_a_clear(self):
        self.ada.put("plan/a", 1)
        cursor = next(self.ada.changes("plan/*", since=0, timeout=PATIENCE)).cursor
        self.ada.put("other", 2)
        self.ada.delete("plan/a")
        with self.ada.changes("plan/*", since=cursor, timeout=PATIENCE) as changes:
            self.assertTrue(next(changes).deleted)
            self.ada.put("plan/b", 3)
            self.assertEqual(next(changes).value, 3)
            self.ada.clear(yes=True)
            self.assertTrue(next(changes).reset)
        self.assertEqual(list(changes), [])
        self.assertRaises(waggle.Rejected, next, self.ada.changes(since="nonsense"))
        self.assertRaises(waggle.Timeout, next, self.ada.changes("quiet", timeout=0.01))

    def test_a_slow_reader_gets_the_latest_value_of_every_key(self):
        with mock.patch("waggle.changes.ChangeFeed.capacity", 4), self.ada.changes() as changes:
            self.ada.put("once", 0)
            for number in range(20):
                self.ada.put("often", number)
            self.ada.delta()
        seen = [(change.key, change.value) for change in changes]
        self.assertEqual(dict(seen), {"once": 0, "often": 19})
        self.assertLess(len(seen), 4)

    def test_changes_include_ephemeral_keys(self):
        changes = self.ada.changes("live/*", timeout=PATIENCE)
        self.join("bob").put("live/bob", 1, ephemeral=True)
        self.assertEqual(next(changes).value, 1)

    def test_an_id_in_use_is_not_blamed_on_a_missing_server(self):
        self.join("twin")
        with self.assertRaisesRegex(waggle.Unavailable, "id_in_use") as raised:
            self.join("twin", timeout=5)
        self.assertNotIn("waggle serve", str(raised.exception))

    def test_offline_writes_survive_a_restart(self):
        self.ada.close()
        self.server.end()
        self.assertRaises(waggle.Unavailable, self.join, "bob", timeout=0.1)
        with self.join("bob", offline=True, timeout=0.1, data=self.directory / "bob") as bob:
            self.assertRaises(waggle.Timeout, bob.incr, "n")
        self.serve(listen=self.endpoint)
        self.join("bob", data=self.directory / "bob").incr("n")
        self.assertEqual(self.out("state", "get", "n").strip(), "2")

    def test_a_claim_excludes_other_agents_and_threads(self):
        def work(agent):
            for _ in range(5):
                with agent.hold("n", wait=PATIENCE):
                    agent.put("n", agent.get("n", 0) + 1)

        bob = self.join("bob")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(work, [self.ada, bob] * 2))
        with self.ada.hold("n"):
            self.assertEqual(self.ada.get("n"), 20)
            self.assertRaises(waggle.Denied, bob.put, "n", 0)
            self.assertRaises(waggle.Conflict, bob.claim, "n")

    def test_a_wait_that_runs_out_raises_the_documented_error_and_a_timeout(self):
        with self.join("bob").hold("k"):
            for block, documented in ((self.ada.hold("k", wait=0.05), waggle.Conflict),
                                      (self.ada.next_task(wait=0.05), waggle.NotFound)):
                with self.assertRaises(documented) as caught:
                    block.__enter__()
                self.assertIsInstance(caught.exception, waggle.Timeout)
                self.assertEqual(caught.exception.code, "timeout")

    def test_a_lost_claim_is_reported(self):
        with self.assertRaises(waggle.Denied), self.assertLogs("waggle"):
            with self.ada.hold("k") as claim:
                self.out("claim", "release", "k", "--token", claim.token)
                self.until(lambda: claim.lost, "the loss")

    def test_a_task_fails_with_its_block_and_is_retried(self):
        task_id = self.ada.task_add("double", body=21, backoff="1ms").task_id
        with self.assertRaises(KeyError), self.ada.next_task():
            raise KeyError("oops")
        with self.ada.next_task(wait=PATIENCE) as task:
            task.result = task.writes["answer"] = 2 * task.body
        self.assertEqual(self.ada.get("answer"), 42)
        shown = self.ada.task_show(task_id)
        self.assertEqual((shown.state, shown.result), ("done", 42))
        self.assertIn("oops", shown.failures[0]["why"])
        self.assertRaises(waggle.NotFound, self.ada.next_task().__enter__)

    def test_a_callback_that_exits_does_not_stop_the_agent(self):
        with self.assertLogs("waggle", "ERROR") as logs:
            self.ada.nowait.task_claim(wait=PATIENCE).add_done_callback(sys.exit)
            self.ada.task_add("job")
            self.until(lambda: logs.records, "the callback")
        self.assertTrue(self.ada.incr("n").ok)

    def test_a_raising_voter_votes_on_later_proposals(self):
        self.join("bob", subscribe=[], on_proposal=lambda proposal: 1 / proposal.body > 0)
        with self.assertLogs("waggle", "ERROR"):
            for body in (0, 1):
                proposal = self.ada.propose("go", body=body, electorate=["bob"],
                                            writes=[{"key": "k", "value": body}])
            self.assertEqual(self.ada.decision(proposal.proposal_id).state, "approved")
        self.assertEqual(self.ada.get("k"), 1)

    def test_a_decision_whose_writes_were_refused_raises(self):
        self.ada.put("k", 1)
        proposal = self.ada.propose("go", electorate=["ada"],
                                    writes=[{"key": "k", "value": 2, "if_version": 0}])
        self.ada.vote(proposal.proposal_id, "for")
        with self.assertRaisesRegex(waggle.Conflict, "were not applied") as raised:
            self.ada.decision(proposal.proposal_id)
        self.assertEqual(raised.exception.reply["state"], "approved")

    def test_a_raising_handler_misses_only_that_round(self):
        self.ada.close()
        raised = threading.Event()
        bob = self.join("bob", on_state_request=lambda _: {"k": 6 // bob.get("divisor", 0)})
        with mock.patch("waggle._session.log.exception", lambda *_: raised.set()):
            with self.assertRaises(waggle.RoundFailed) as caught:
                bob.sync("k", timeout=3)
            self.assertTrue(raised.wait(PATIENCE))
        self.assertEqual(caught.exception.outcome, "partial")
        self.assertIn("handler of bob failed", str(caught.exception))
        bob.put("divisor", 2)
        self.assertEqual(bob.sync("k").outcome, "resolved")
        self.assertEqual(bob.get("k"), 3)

    def test_a_reported_value_that_cannot_be_encoded_spoils_only_its_key(self) -> None:
        cycle, deep, state = [], [], {}
        cycle.append(cycle)
        for _ in range(70):
            deep = [deep]
        bob = self.join("bob", on_state_request=lambda _: state)
        for number, bad in enumerate([float("nan"), object(), cycle, "\ud800", deep]):
            state.update(good=f"first {number}", bad=bad)
            with self.assertNoLogs("waggle", "WARNING"):
                self.assertEqual(bob.sync("good").outcome, "resolved")
            state.update(good=number)
            with self.assertLogs("waggle", "WARNING") as logged:
                with self.assertRaises(waggle.RoundFailed) as caught:
                    bob.sync(["good", "bad"])
            self.assertEqual((caught.exception.outcome, bob.get("good")), ("rejected", number))
            self.assertIn("offer 2 for 'bad'", logged.output[0])

    def test_closing_warns_once_of_the_unsettled_offers(self) -> None:
        for key in "aabcdeff":
            self.ada.offer(key, 1)
        self.ada.withdraw("b")
        self.ada.sync("a")
        with self.assertLogs("waggle", "WARNING") as logged:
            self.assertRaisesRegex(waggle.WorkLost, "4 unsettled offers", self.ada.close)
        self.assertEqual([record.getMessage() for record in logged.records],
                         ["ada closed with 4 unsettled offers: 'c', 'd', 'e', ..."])

    def test_a_partial_replica_holds_only_its_subscriptions(self):
        self.ada.put("a/1", 1)
        self.ada.put("b/1", 2)
        bob = self.join("bob", subscribe=["a/*"])
        self.assertEqual(bob.get_all(), {"a/1": 1})
        bob.subscribe("b/*", consistency="strong")
        self.ada.put("b/1", 3)
        self.assertEqual(bob.get("b/1"), 3)
        bob.unsubscribe("a/*")
        self.assertRaises(waggle.Rejected, bob.get, "a/1")

    def test_presence_settings_take_python_times(self):
        now = datetime.now()
        hour = timedelta(hours=1)
        for name, start in (("open", now - hour), ("closed", now - 3 * hour)):
            self.ada.presence_set("yard", name, position=(0, 0), privacy={"retention": 600},
                                  timetable={"from": start, "every": 24 * hour, "for": 7200})
        found = self.ada.presence_near("yard", at=(0, 0)).entities
        self.assertEqual([entity["entity"] for entity in found], ["open"])

    def test_presence_takes_python_durations_zones_and_period_bounds(self):
        hour, zone = timedelta(hours=1), ZoneInfo("Pacific/Kiritimati")
        window = {"from": datetime.now(zone).replace(tzinfo=None) - hour, "every": "1d",
                  "for": 2 * hour, "time_zone": zone}
        for name, interval in zip("abcd", (hour, 3600, 3600.5, "1h")):
            self.ada.presence_set("yard", name, at=(0, 0), timetable=window,
                                  coalesce={"min_interval": interval})
            self.assertEqual(self.ada.presence_set("yard", name, at=(1, 0))["coalesced"], 1)
        earlier = datetime.now() - 2 * hour
        self.assertEqual(len(self.ada.presence_near("yard", since=earlier).entities), 4)
        self.assertEqual(self.ada.presence_near("yard", until=earlier).entities, [])
        self.assertEqual(self.ada.presence_near("yard", until=1.5e12 + 0.25).entities, [])
        self.assertRaisesRegex(waggle.Rejected, "max_age", self.ada.presence_near, "s", since=hour)

    def test_privacy_that_fails_in_python_blocks_updates(self):
        for name, privacy, cause in [("a", {"retention": float("inf")}, "not a duration"),
                                     ("b", {"deny": object()}, "not a JSON type"),
                                     ("c", {"precison": 1}, "precison")]:
            with self.assertRaisesRegex(waggle.Rejected, cause):
                self.ada.presence_set("yard", name, at=(1, 2), privacy=privacy)
            with self.assertRaisesRegex(waggle.Rejected, "give its privacy settings"):
                self.ada.presence_set("yard", name, at=(1, 2))

    def test_privacy_that_an_overloaded_agent_refuses_blocks_updates(self):
        self.server.end()
        queued = []
        with self.assertRaises(waggle.Overloaded):
            for number in range(500):
                with contextlib.suppress(waggle.Overloaded):
                    queued += (self.ada.nowait.presence_set("yard", "bus", at=(1, 2))
                               for _ in range(1_000))
                self.ada.nowait.presence_set("yard", f"e{number}", at=(1, 2), privacy={"noise": 9})
        self.serve(listen=self.endpoint)
        for future in queued:
            future.exception(PATIENCE)
        with self.assertRaisesRegex(waggle.Rejected, "give its privacy settings"):
            self.ada.presence_set("yard", f"e{number}", at=(1, 2))

    def test_presence_is_queried_and_watched(self):
        self.ada.presence_set("yard", "r1", position=(3, 4))
        bob = self.join("bob")
        self.assertEqual(bob.presence_near("yard", at=(0, 0)).entities[0]["distance"], 5)
        with bob.watch_area("yard", at=(0, 0), radius=6, timeout=PATIENCE) as area:
            self.assertEqual([one.event for one in itertools.islice(area, 2)],
                             ["enter", "watch_ready"])
            self.ada.presence_set("yard", "r1", position=(30, 4))
            self.assertEqual(next(area).event, "leave")

    def test_history_is_read_and_restored(self):
        first = self.ada.put("k", "old").revision
        self.ada.put("k", "new")
        self.assertEqual(self.ada.get_record("k", at=first).value, "old")
        self.assertEqual([one["writer"] for one in self.ada.log("k").operations], ["ada", "ada"])
        self.assertEqual(len(self.ada.diff(from_=first).changes), 1)
        self.ada.restore("k", first)
        self.assertEqual(self.ada.get("k"), "old")


if __name__ == "__main__":
    main()
