"""The model covers the operation table, forbids known wrong results, and notices planted bugs."""

import functools
import itertools
from dataclasses import replace

import program
from model.check import Mismatch, compare, successors
from model.live import LiveSwarm
from model.plan import DRAWN, draw, is_possible
from model.rows import NEVER_DRAWN
from model.shorten import shorten
from model.spec.swarm import Swarm
from model.steps import EVENTS, STORAGE, Actor, ConflictOf, Setup, Step, VersionAfter

MEMBERS = tuple(Actor(name, "json_lines", handler=True, proxied=name != "ada")
                for name in ("ada", "bob", "eve"))


class OperationTableTest(program.Case):
    def test_every_row_is_drawn_or_has_a_reason(self):
        rows = [row["name"] for row in self.json("reference", "operations")["operations"]]
        self.assertCountEqual([*DRAWN, *" ".join(NEVER_DRAWN.values()).split()], rows)

    @program.long_tier
    def test_the_seeds_draw_every_listed_call(self):
        plans = (draw(seed, ["json_lines", "python", "commands"])[1] for seed in range(1, 201))
        drawn = {call["op"] for steps in plans for step in steps for call in step.calls}
        self.assertEqual(drawn, {*DRAWN, *EVENTS})


class AllowedResultsTest(program.Case):
    def results(self, kind, *script):
        """Every value that the model allows for a key after each actor has made its calls."""
        key = f"app/open/{kind}"
        setup = Setup((key,), MEMBERS)
        swarms = [Swarm.start(setup)]
        for number, (actor, op, arguments) in enumerate(script, 1):
            target = {"keys": [key]} if op == "sync" else {"key": key}
            if op == "report":
                target = {"values": {key: arguments["value"]}}
            if op.startswith("claim"):
                target = {"pattern": key}
            step = Step(number, actor, ({"op": op, **target, **arguments},))
            self.assertTrue(is_possible(setup, swarms[0], step), step)
            swarms = [after for before in swarms
                      for after in successors(before, step, lambda id, fields: None)]
        return [value for value, _ in itertools.groupby(
            sorted((swarm.state().get(key) for swarm in swarms), key=str))]

    def test_an_offer_does_not_undo_a_write_that_its_author_missed(self):
        script = [("ada", "put", {"value": {"a": 0, "b": 0}}), ("bob", "get", {}),
                  ("ada", "put", {"value": {"a": 1, "b": 0}}),
                  ("bob", "offer", {"value": {"a": 0, "b": 1}}), ("bob", "sync", {})]
        self.assertEqual(self.results("merge", *script), [{"a": 1, "b": 1}])
        self.assertEqual(self.results("vector", *script), [{"a": 1, "b": 0}])

    def test_a_repeated_merge_round_changes_nothing(self):
        self.assertEqual(self.results(
            "merge", ("eve", "put", {"value": {"a": 0, "b": 0}}),
            ("ada", "report", {"value": {"a": 1, "b": 0}}),
            ("bob", "report", {"value": {"a": 0, "b": 1}}),
            ("eve", "sync", {}), ("eve", "sync", {})), [{"a": 1, "b": 1}])

    def test_a_patch_after_a_merged_offer_does_not_let_a_put_undo_an_unseen_change(self):
        self.assertEqual(self.results(
            "merge", ("ada", "put", {"value": {"a": 0, "b": 0}}),
            ("eve", "patch", {"patch": {"a": 1}}), ("ada", "offer", {"value": {"a": 0, "b": 1}}),
            ("eve", "sync", {}), ("ada", "patch", {"patch": {"b": 2}}),
            ("ada", "put", {"value": {"a": 0, "b": 3}})), [{"a": 1, "b": 3}])

    def test_an_early_decision_spends_every_offer(self):
        oak, barn = {"value": {"a": 1}}, {"value": {"a": 2}}
        self.assertEqual(self.results(
            "quorum", ("ada", "offer", oak), ("bob", "offer", oak), ("eve", "offer", barn),
            ("ada", "sync", {}), ("bob", "offer", barn), ("ada", "sync", {})), [oak["value"]])

    def test_a_put_supersedes_an_offer_unless_the_key_was_read_in_between(self):
        offer, put = ("ada", "offer", {"value": {"a": 2}}), ("ada", "put", {"value": {"a": 1}})
        sync = ("bob", "sync", {})
        self.assertEqual(self.results("crdt", offer, put, sync), [{"a": 1}])
        self.assertEqual(self.results("crdt", offer, ("ada", "get", {}), put, sync), [{"a": 2}])

    def test_a_put_is_merged_from_the_offer_before_it(self):
        self.assertEqual(self.results(
            "merge", ("ada", "put", {"value": {"a": 0, "b": 0}}),
            ("ada", "offer", {"value": {"a": 1, "b": 0}}),
            ("bob", "offer", {"value": {"a": 0, "b": 1}}), ("bob", "sync", {}),
            ("ada", "put", {"value": {"a": 2, "b": 0}})), [{"a": 2, "b": 1}])

    def test_an_offer_is_merged_from_the_offer_and_the_patches_before_it(self):
        self.assertEqual(self.results(
            "merge", ("eve", "offer", {"value": {"a": 0, "b": 0}}), ("bob", "sync", {}),
            ("bob", "put", {"value": {"a": 1, "b": 0}}), ("eve", "patch", {"patch": {"b": 1}}),
            ("eve", "offer", {"value": {"a": 0, "b": 2}}), ("bob", "sync", {})), [{"a": 1, "b": 2}])

    def test_a_changed_report_beats_a_repeated_one(self):
        calm, fire, sync = {"value": {"a": 0}}, {"value": {"a": 1}}, ("eve", "sync", {})
        self.assertEqual(self.results(
            "lww", ("ada", "report", calm), ("bob", "report", calm), sync,
            ("ada", "report", fire), sync, sync), [fire["value"]])

    def test_a_repeated_report_does_not_undo_a_deletion(self):
        self.assertEqual(self.results(
            "merge-lww", ("ada", "report", {"value": {"a": 1}}), ("eve", "sync", {}),
            ("eve", "delete", {}), ("eve", "sync", {})), [None])

    def test_a_report_changes_only_what_has_changed_since_the_previous_one(self):
        sync = ("eve", "sync", {})
        start = ("ada", "report", {"value": {"a": 0, "b": 0}}), sync
        edit, read = ("eve", "patch", {"patch": {"a": 5, "c": 5}}), ("ada", "get", {})
        for steps, a, result in (([edit], 1, 5), ([edit, read], 1, 1), ([edit, read], 0, 5)):
            report = "ada", "report", {"value": {"a": a, "b": 1}}
            self.assertEqual(self.results("merge", *start, *steps, report, sync),
                             [{"a": result, "b": 1, "c": 5}])

    def test_a_restart_never_lowers_a_count(self):
        start = ("ada", "offer", {"value": 5}), ("eve", "sync", {}), ("ada", "restart", {})
        for total, result in ("saved", 5), ("since_start", 7), ("correction", 2):
            offer = "ada", "offer", {"value": 2, "total": total}
            self.assertEqual(self.results("counter", *start, offer, ("eve", "sync", {})), [result])

    def test_a_minority_never_decides(self):
        vote = ("ada", "offer", {"value": {"a": 1}}), ("ada", "sync", {})
        for event, result in ("crash", None), ("leave", {"a": 1}):
            self.assertEqual(
                self.results("quorum", ("bob", event, {}), ("eve", event, {}), *vote), [result])

    def test_silence_does_not_use_up_an_offer(self):
        fire, sync = {"value": {"a": 1}}, ("eve", "sync", {})
        self.assertEqual(self.results(
            "quorum", ("eve", "put", {"value": {"a": 0}}), ("ada", "offer", fire), sync,
            ("bob", "offer", fire), sync), [fire["value"]])

    def test_voters_decide_a_key_that_none_of_them_may_put(self):
        oak = {"value": {"a": 1}}
        self.assertEqual(self.results(
            "vote", ("ada", "offer", oak), ("bob", "offer", oak), ("eve", "sync", {}),
            ("eve", "put", {"value": {"a": 2}})), [oak["value"]])

    def test_a_report_changes_what_its_agent_changed_once(self):
        sync, edit = ("eve", "sync", {}), ("eve", "put", {"value": {"a": 5}})
        reports = [(("ada", "report", {"value": {"a": a}}), sync) for a in range(3)]
        self.assertEqual(self.results("lww", *reports[0], edit, ("ada", "restart", {}), sync),
                         [{"a": 5}])
        self.assertEqual(self.results("merge", *reports[0], edit, *reports[1], *reports[2]),
                         [{"a": 2}])

    def test_an_edit_ends_the_vote_of_a_report_that_a_claim_has_blocked(self):
        oak, barn = {"value": {"a": 1}}, {"value": {"a": 2}}
        sync = "eve", "sync", {"keys": ["app/*"]}  # a round over a glob never decides early
        blocked = ("eve", "claim", {}), ("ada", "report", oak), ("bob", "report", oak), sync
        release = "eve", "claim_release", {}
        self.assertEqual(self.results("quorum", *blocked, release, sync), [oak["value"]])
        self.assertEqual(self.results("quorum", *blocked, ("eve", "put", barn), release, sync),
                         [barn["value"]])

    def test_a_lost_offer_is_not_the_ancestor_if_its_author_has_put_the_key_since(self):
        start = [("eve", "put", {"value": {"a": 0, "b": 0}}), ("bob", "get", {}),
                 ("bob", "offer", {"value": {"a": 1, "b": 0}}), ("bob", "get", {}),
                 ("bob", "put", {"value": {"a": 0, "b": 1}}), ("eve", "get", {}),
                 ("eve", "put", {"value": {"a": 7, "b": 1}}), ("eve", "sync", {})]
        change = {"value": {"a": 0, "b": 2}}
        for last in ("bob", "put", change), ("eve", "sync", {}):
            self.assertEqual(self.results("merge-lww", *start, ("bob", "offer", change), last),
                             [{"a": 7, "b": 2}])

    def test_a_put_after_an_offer_does_not_conflict_with_its_writers_winning_offer(self):
        self.assertEqual(self.results(
            "vector", ("ada", "offer", {"value": {"a": 1}}), ("ada", "get", {}),
            ("eve", "sync", {}), ("ada", "offer", {"value": {"a": 2}}),
            ("ada", "put", {"value": {"a": 3}})), [{"a": 3}])

    def test_a_waiting_round_ignores_replaced_offers(self):
        oak, barn = {"value": {"a": 1}}, {"value": {"a": 2}}
        self.assertEqual(self.results(
            "quorum", ("ada", "offer", oak), ("bob", "offer", oak),
            ("eve", "sync", {"min_offers": 3}),
            *[(name, "offer", barn) for name in ("ada", "bob", "eve")]), [barn["value"]])

    def test_an_erase_behind_a_refused_insert_removes_the_chosen_characters(self):
        self.assertEqual(self.results(
            "text", ("bob", "append", {"text": "abcdefg"}), ("bob", "pause", {}),
            ("bob", "insert", {"at": 0, "text": "XYZ"}), ("bob", "erase", {"at": 3, "count": 3}),
            ("bob", "resume", {})), ["defg"])

    def test_an_aborted_write_applies_once_in_its_turn_or_never(self):
        key = "app/open/text"
        setup = Setup((key,), (Actor("ada", "typescript"),), network_seed=1)
        step = Step(1, "ada", ({"op": "append", "key": key, "text": "a", "aborted": "cut"},
                               {"op": "append", "key": key, "text": "b"}))
        swarms = successors(Swarm.start(setup), step, lambda id, fields: None)
        self.assertEqual({swarm.state()[key] for swarm in swarms}, {"ab", "b"})


class ScenarioTest(program.Case):
    def test_a_typescript_offer_is_not_based_on_a_read_that_was_not_awaited(self):
        key = "app/open/merge"
        get, put = {"op": "get", "key": key}, {"op": "put", "key": key}
        script = [("ada", {**put, "value": {"a": 0, "b": 0}}), ("bob", get),
                  ("ada", {**put, "value": {"a": 1, "b": 0}}),
                  ("bob", get, {"op": "offer", "key": key, "value": {"a": 0, "b": 1}}),
                  ("ada", {"op": "sync", "keys": [key], "timeout": "10m"})]
        steps = [Step(number, one[0], one[1:]) for number, one in enumerate(script, 1)]
        actors = (Actor("ada", "json_lines"), Actor("bob", "typescript"))
        self.assertIsNone(compare(Setup((key,), actors, network_seed=1), steps).error)

    def test_an_offer_after_a_patch_does_not_undo_a_write_that_its_author_never_read(self):
        key = "app/open/merge"
        offer, sync = {"op": "offer", "key": key}, {"op": "sync", "keys": [key], "timeout": "10m"}
        script = [("eve", {**offer, "value": {"a": 0, "b": 0}}), ("bob", sync),
                  ("bob", {"op": "put", "key": key, "value": {"a": 1, "b": 0}}),
                  ("eve", {"op": "patch", "key": key, "patch": {"b": 1}}),
                  ("eve", {**offer, "value": {"a": 0, "b": 2}}), ("bob", sync),
                  ("bob", {"op": "get", "key": key})]
        steps = [Step(number, actor, (call,)) for number, (actor, call) in enumerate(script, 1)]
        for front_end in "json_lines", "typescript":
            with self.subTest(front_end):
                actors = (Actor("bob", "json_lines"), Actor("eve", front_end))
                self.assertIsNone(compare(Setup((key,), actors), steps, finish=False).error)

    def test_a_read_shows_a_queued_insert_into_a_text_that_another_agent_created(self):
        key = "app/open/text"
        get, insert = {"op": "get", "key": key}, {"op": "insert", "key": key, "at": 0}
        script = [("bob", get), ("eve", {**insert, "text": "a"}), ("bob", {"op": "pause"}),
                  ("bob", {**insert, "text": "XY"}), ("bob", get),
                  ("bob", {"op": "erase", "key": key, "at": 0, "count": 1})]
        steps = [Step(number, actor, (call,)) for number, (actor, call) in enumerate(script, 1)]
        self.assertIsNone(compare(Setup((key,), MEMBERS), steps).error)

    def test_a_patch_keeps_its_condition_behind_a_conditional_patch(self):
        key, other = "app/open/merge", "app/open/keep"
        put, patch = {"op": "put", "key": key}, {"op": "patch", "key": key}
        dependency = {other: VersionAfter(other, 1)}
        script = [("ada", {**put, "value": {"a": 0, "b": 0}}), ("eve", {"op": "get", "key": key}),
                  ("ada", {**put, "value": {"a": 0, "b": 1}}), ("eve", {"op": "pause"}),
                  ("eve", {**patch, "patch": {"a": 2}, "depends_on": dependency}),
                  ("eve", {**patch, "patch": {"b": 2}, "if_unchanged": True})]
        steps = [Step(number, actor, (call,)) for number, (actor, call) in enumerate(script, 1)]
        self.assertIsNone(compare(Setup((key, other), MEMBERS), steps).error)

    def test_a_put_does_not_conflict_with_its_writers_own_resolution(self):
        key = "app/open/manual"
        put = {"op": "put", "key": key}
        resolve = {"op": "conflict_resolve", "conflict": ConflictOf(key)}
        for chosen in {"a": 1}, {"a": 3}:
            script = [("eve", {**put, "value": {"a": 0}}), ("ada", {**put, "value": {"a": 1}}),
                      ("eve", {**put, "value": {"a": 2}}), ("eve", {**resolve, "value": chosen}),
                      ("eve", {**put, "value": {"a": 4}})]
            steps = [Step(number, actor, (call,)) for number, (actor, call) in enumerate(script, 1)]
            with self.subTest(chosen):
                self.assertIsNone(compare(Setup((key,), MEMBERS), steps, finish=False).error)

    def check_with_storage(self, key, *script):
        steps = [Step(number, one[0], one[1:]) for number, one in enumerate(script, 1)]
        actors = (Actor("ada", STORAGE), Actor("bob", "json_lines"))
        self.assertIsNone(compare(Setup((key,), actors), steps, finish=False).error)

    def test_a_write_counts_as_received_although_a_stored_copy_has_moved_on(self):
        key = "app/open/keep"
        put, record = {"op": "put", "key": key}, {"key": key, "value": {"a": 0}}
        for first in {**put, **record}, {"op": "import", "records": [record]}:
            with self.subTest(first["op"]):
                self.check_with_storage(key, ("ada", first), ("bob", {**put, "value": {"a": 1}}),
                                        ("ada", {**put, "value": {"a": 2}}))

    def test_an_offer_does_not_conflict_with_the_stored_put_before_it(self):
        key = "app/open/vector"
        put = {"op": "put", "key": key}
        self.check_with_storage(
            key, ("bob", {**put, "value": {"a": 0}}), ("ada", {"op": "get", "key": key}),
            ("ada", {**put, "value": {"a": 1}}, {"op": "offer", "key": key, "value": {"a": 2}}),
            ("bob", {"op": "sync", "keys": [key], "timeout": "10m"}))


class ReadsBeforeEachPut(LiveSwarm):
    """Checks a put against the newest version, as if the application had received it."""

    def start_step(self, step):
        if step.calls[0]["op"] == "put":
            super().start_step(Step(0, step.actor, ({"op": "get", "key": step.calls[0]["key"]},)))
        super().start_step(step)


class PlantedBugTest(program.Case):
    @program.long_tier
    def test_a_lost_update_is_found_and_shortened(self):
        key = "app/open/keep"
        put = {"op": "put", "key": key, "value": {"a": 1}}
        script = [("eve", {"op": "list", "glob": "app/*"}), ("bob", {"op": "get", "key": key}),
                  ("eve", {"op": "withdraw", "key": key}), ("ada", put),
                  ("eve", {"op": "get", "key": key}), ("bob", {**put, "value": {"a": 2}})]
        steps = [Step(number, actor, (call,)) for number, (actor, call) in enumerate(script, 1)]
        setup = Setup((key,), tuple(replace(actor, handler=False) for actor in MEMBERS))
        self.assertIsNone(compare(setup, steps).error)

        planted = functools.partial(compare, finish=False, start=ReadsBeforeEachPut)
        run = planted(setup, steps)
        self.assertIsInstance(run.error, Mismatch)
        self.assertEqual([step.number for step in shorten(run, planted).steps], [2, 4, 6])


if __name__ == "__main__":
    program.main()
