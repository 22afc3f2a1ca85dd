"""An offer is weighed against the version that its author knew."""

import json
import signal

import program

STRATEGIES = ("crdt", "lww", "fww", "keep", "merge", "manual", "quorum", "vector")
POLICIES = "".join(f'[[policy]]\nprefix = "{s}"\nstrategy = "{s}"\n' for s in STRATEGIES)
POLICIES += "".join(f'[[policy]]\nprefix = "{s}-lww"\nstrategy = "{s}"\notherwise = "lww"\n'
                    for s in ("merge", "vector"))
POLICIES += '[[policy]]\nprefix = "merge-manual"\nstrategy = "merge"\notherwise = "manual"\n'
POLICIES += '[[policy]]\nprefix = "late"\nlate_write = "apply"\n'
POLICIES += '[[policy]]\nprefix = "short"\nstrategy = "merge"\nhistory = 1\n'
POLICIES += ('[[policy]]\nprefix = "keyed"\nstrategy = "merge"\nhistory = 2\n'
             'merge_keys = ["/tasks=id"]\n')
TODO = {"api": "todo", "ui": "todo"}


class OfferCase(program.Case):
    def setUp(self):
        super().setUp()
        self.coordinator = self.serve(config=POLICIES)
        self.calls = 0

    def call(self, agent, op, **arguments):
        self.calls += 1
        return agent.ask(op=op, id=self.calls, **arguments)

    def put(self, key, value):
        return self.json("state", "put", key, json.dumps(value), "--type", "json")["revision"]

    def value(self, key):
        return self.json("state", "get", key)["value"]

    def sync(self, key):
        return json.loads(self.waggle("sync", key, "--json").stdout)["outcome"]

    def restart(self, agent, config=POLICIES):
        self.coordinator.signal(signal.SIGKILL)
        self.coordinator.wait()
        self.coordinator = self.serve(listen=self.endpoint, config=config)
        agent.wait_for("link", state="attached")

    def assert_receipts_hold(self, key):
        receipts = self.json("receipt", "verify", key)["receipts"]
        self.assertEqual({one["result"] for one in receipts}, {"holds"}, (key, receipts))


class AnyReplica(OfferCase):
    def outcomes(self, *script):
        """Takes the steps with a full replica, and on another key without one."""
        found = []
        for name, options in ("full", []), ("none", ["--partial"]):
            agent, key = self.attached_agent(name, *options), f"vector/{name}"
            for number, step in enumerate(script):
                agent.ask(op="delta")
                if step == "other puts":
                    self.put(key, number)
                elif step == "other deletes":
                    self.out("state", "rm", key)
                else:
                    agent.ask(op=step, key=key, value=number)
            found.append(self.sync(key))
        return found

    def test_an_offer_for_a_key_that_was_never_received_is_based_on_the_latest_revision(self):
        self.assertEqual(self.outcomes("other puts", "offer"), ["resolved"] * 2)

    def test_an_offer_after_an_own_put_has_not_seen_a_later_put(self):
        self.assertEqual(self.outcomes("put", "other puts", "offer"), ["rejected"] * 2)

    def test_an_offer_after_an_own_put_may_create_a_deleted_key_again(self):
        self.assertEqual(self.outcomes("put", "other deletes", "offer"), ["resolved"] * 2)

    def test_an_offer_after_an_own_put_does_not_undo_a_later_deletion(self):
        self.assertEqual(self.outcomes("put", "other puts", "offer", "other deletes"),
                         ["rejected"] * 2)


class Outcomes(OfferCase):
    def setUp(self):
        super().setUp()
        self.ada, self.bob = self.attached_agent("ada"), self.attached_agent("bob")

    def offer(self, agent, key, **changes):
        agent.ask(op="delta")
        self.call(agent, "get", key=key)
        self.call(agent, "offer", key=key, value=TODO | changes)

    def outcome(self, agent, key, **options):
        return agent.wait_for("offer_settled", key=key, **options)["outcome"]

    def test_each_outcome_has_its_name(self):
        for key, theirs, expected in (("merge-lww/1", {"ui": "bob"}, ["merged", "merged"]),
                                      ("merge-lww/2", {"api": "bob"}, ["lost", "taken"]),
                                      ("merge/1", {"api": "bob"}, ["taken", "lost"]),
                                      ("vector/1", {"api": "bob"}, ["taken", "refused"]),
                                      ("manual/1", {"api": "bob"}, ["parked", "parked"])):
            self.put(key, TODO)
            self.offer(self.ada, key, api="ada")
            self.sync("lww/tick")  # orders the timestamps
            self.offer(self.bob, key, **theirs)
            self.sync(key)
            self.assertEqual([self.outcome(one, key) for one in (self.ada, self.bob)], expected)

    def test_a_lost_offer_that_is_made_again_is_not_called_merged(self):
        key = "merge-lww/1"
        self.put(key, TODO)
        self.offer(self.ada, key, api="ada")
        self.put(key, TODO | {"api": "other"})
        self.sync(key)
        self.assertEqual(self.outcome(self.ada, key), "lost")
        self.call(self.ada, "offer", key=key, value=TODO | {"api": "ada"})
        self.sync(key)
        self.assertEqual(self.outcome(self.ada, key, id=self.calls), "lost")

    def test_only_an_offer_made_after_a_clear_creates_the_key_again(self):
        expected = {"lww/1": "refused", "merge-lww/1": "refused", "merge-manual/1": "parked",
                    "late/1": "taken"}
        for key in *expected, "lww/2":
            self.put(key, TODO)
            self.offer(self.ada, key, api="before")
        self.out("clear", "--yes")
        self.ada.ask(op="delta")
        self.call(self.ada, "offer", key="lww/2", value="after")
        for key, outcome in (expected | {"lww/2": "taken"}).items():
            self.sync(key)
            self.assertEqual(self.outcome(self.ada, key), outcome, key)

    def test_an_offer_without_a_base_does_not_undo_a_clear_also_after_a_restart(self):
        eve = self.attached_agent("eve", "--partial")
        expected = {f"{one}/1": "refused"
                    for one in ("lww", "merge", "vector", "merge-lww", "merge-manual")}
        expected["late/1"] = "taken"
        for key in expected:
            self.put(key, TODO)
            self.call(eve, "offer", key=key, value="before")
        self.out("clear", "--yes")
        self.call(eve, "offer", key="lww/2", value="after")
        self.restart(eve)
        for key, outcome in (expected | {"lww/2": "taken"}).items():
            self.sync(key)
            self.assertEqual(self.outcome(eve, key), outcome, key)

    def test_an_agent_that_cannot_read_its_key_offers_it_again_after_a_clear(self):
        eve = self.attached_agent("eve", "--partial")
        keys = "merge/1", "vector/1"
        for key in keys:
            self.call(eve, "put", key=key, value="before")
        self.out("clear", "--yes")
        self.call(eve, "put", key="other", value=1)
        for key in keys:
            self.call(eve, "offer", key=key, value="after")
            self.sync(key)
            self.assertEqual(self.outcome(eve, key), "taken", key)

    def test_a_forgotten_deletion_refuses_only_earlier_offers_for_its_key(self):
        for key in "lww/before", "lww/after":
            self.put(key, TODO)
            self.offer(self.ada, key, api="before")
        self.offer(self.ada, "lww/new")
        for key in "lww/before", "lww/after":
            self.out("state", "rm", key)
        self.call(self.ada, "offer", key="lww/after", value="after")
        head = self.put("other", 1)
        self.assertEqual(self.json("compact", "--floor", str(head))["forgotten"], 2)
        for name, outcome in ("before", "refused"), ("after", "taken"), ("new", "taken"):
            self.sync(f"lww/{name}")
            self.assertEqual(self.outcome(self.ada, f"lww/{name}"), outcome, name)

    def test_a_put_supersedes_an_offer(self):
        self.put("merge/1", TODO)
        self.offer(self.ada, "merge/1", api="busy")
        self.call(self.ada, "put", key="merge/1", value=TODO)
        self.assertEqual(self.outcome(self.ada, "merge/1"), "superseded")
        self.assertEqual(self.sync("merge/1"), "unchanged")

    def test_a_report_supersedes_an_offer_only_when_a_round_decides(self):
        eve = self.attached_agent("eve", "--on-state-request", "cat report")
        for key, options, outcome, value in (
                ("lww/1", [], "superseded", 1),
                ("lww/2", ["--min-offers", "2", "--timeout", program.BRIEF_TIMEOUT], "taken", 5)):
            self.call(eve, "offer", key=key, value=5)
            (self.directory / "report").write_text(json.dumps({"key": key, "value": 1}))
            self.waggle("sync", key, *options)
            (self.directory / "report").write_text("")
            self.sync(key)
            self.assertEqual(self.outcome(eve, key, id=self.calls), outcome)
            self.assertEqual(self.value(key), value)

    def test_a_dry_run_does_not_make_a_report_new(self):
        self.attached_agent("eve", "--on-state-request", "cat report")
        for value, options in (1, []), (2, ["--dry-run"]), (1, []):
            (self.directory / "report").write_text(json.dumps({"key": "vector/1", "value": value}))
            if options:
                self.put("vector/1", 9)
            self.waggle("sync", "vector/1", *options)
        self.assertEqual(self.value("vector/1"), 9)

    def test_a_put_after_a_read_is_a_separate_change(self):
        for key, steps in ("merge/1", ("put", "sync")), ("merge/2", ("sync", "put")):
            self.put(key, TODO)
            self.offer(self.ada, key, api="done")
            self.call(self.ada, "get", key=key)
            arguments = {"put": {"key": key, "value": TODO | {"ui": "done"}},
                         "sync": {"keys": [key]}}
            for step in steps:
                self.call(self.ada, step, **arguments[step])
            self.assertEqual(self.value(key), {"api": "done", "ui": "done"})

    def test_a_put_starts_from_a_spent_offer(self):
        self.put("merge/1", TODO)
        self.offer(self.ada, "merge/1", api="busy")
        self.offer(self.bob, "merge/1", ui="done")
        self.sync("merge/1")
        self.call(self.ada, "put", key="merge/1", value=TODO)
        self.assertEqual(self.value("merge/1"), {"api": "todo", "ui": "done"})
        self.assert_receipts_hold("merge/1")


class Offers(OfferCase):
    def setUp(self):
        super().setUp()
        self.bob = self.attached_agent("bob")

    def read(self, key, value=TODO):
        version = self.put(key, value)
        self.call(self.bob, "get", key=key, at_least=version)
        return version

    def offer(self, key, value, **arguments):
        self.call(self.bob, "delta")
        self.call(self.bob, "offer", key=key, value=value, **arguments)
        return self.sync(key)

    def test_a_change_after_the_read_is_not_undone(self):
        for key, outcome, ui in (("merge", "resolved", "done"), ("vector", "rejected", "todo")):
            self.read(key)
            self.put(key, {**TODO, "api": "done"})
            self.assertEqual(self.offer(key, {**TODO, "ui": "done"}), outcome)
            self.assertEqual(self.value(key), {"api": "done", "ui": ui})
            self.assert_receipts_hold(key)

    def test_a_fallback_decides_only_the_parts_that_overlap(self):
        for timestamp, api in ((None, "offered"), ("2020-01-01T00:00:00Z", "put")):
            self.read("merge-lww", {"api": "todo", "ui": "todo", "docs": "todo"})
            self.put("merge-lww", {"api": "put", "ui": "todo", "docs": "put"})
            self.offer("merge-lww", {"api": "offered", "ui": "offered", "docs": "todo"},
                       timestamp=timestamp)
            self.assertEqual(self.value("merge-lww"), {"api": api, "ui": "offered", "docs": "put"})
        self.assert_receipts_hold("merge-lww")

    def test_a_deletion_after_the_read_is_not_undone(self):
        for key in ("merge", "vector"):
            self.read(key)
            self.out("state", "rm", key)
            self.assertEqual(self.offer(key, {**TODO, "ui": "done"}), "rejected")
            self.assertEqual(self.json("state", "ls", key)["records"], [])
            self.call(self.bob, "get", key=key)
            self.assertEqual(self.offer(key, TODO), "resolved")
            self.assert_receipts_hold(key)

    def test_an_offer_follows_its_authors_own_writes_and_offers(self):
        for key in ("merge", "vector", "lww"):
            self.read(key)
            self.bob.send({"op": "put", "key": key, "value": {**TODO, "ui": "begun"}})
            for ui in ("done", "todo", "done"):
                self.assertEqual(self.offer(key, {**TODO, "ui": ui}), "resolved")
                self.assertEqual(self.value(key), {**TODO, "ui": ui})
            self.assert_receipts_hold(key)

    def test_a_winning_offer_that_is_made_again_loses_to_an_earlier_rival_under_vector(self):
        self.read("vector")
        self.assertEqual(self.offer("vector", "oak"), "resolved")
        eve = self.attached_agent("eve")
        self.call(eve, "delta")
        self.call(eve, "offer", key="vector", value="barn")
        self.assertEqual((self.offer("vector", "oak"), self.value("vector")), ("resolved", "barn"))

    def test_an_offer_is_merged_from_an_own_write_that_was_merged(self):
        self.read("merge")
        self.put("merge", {**TODO, "api": "done"})
        self.call(self.bob, "put", key="merge", value={**TODO, "ui": "begun"})
        self.offer("merge", {**TODO, "ui": "done"})
        self.assertEqual(self.value("merge"), {"api": "done", "ui": "done"})
        self.assert_receipts_hold("merge")

    def test_a_named_base_counts_even_if_the_offer_repeats_the_previous_one(self):
        first = self.put("merge", TODO)
        for _ in range(2):
            self.offer("merge", {**TODO, "ui": "done"}, base=first)
            self.assertEqual(self.value("merge"), {**TODO, "ui": "done"})
            self.put("merge", TODO)

    def test_an_offer_is_merged_from_a_merged_write_that_was_not_the_last(self):
        self.read("merge")
        self.put("merge", {**TODO, "api": "done"})
        self.call(self.bob, "put", key="merge", value={**TODO, "ui": "begun"})
        self.call(self.bob, "offer", key="merge", value={**TODO, "ui": "begun", "docs": "done"})
        # Without the read, the put would supersede the offer.
        self.call(self.bob, "get", key="merge")
        self.call(self.bob, "put", key="merge", value={"api": "done", "ui": "done"})
        self.assertEqual(self.sync("merge"), "resolved")
        self.assertEqual(self.value("merge"), {"api": "done", "ui": "done", "docs": "done"})
        self.assert_receipts_hold("merge")

    def test_an_offer_does_not_undo_what_a_rebuilt_patch_has_taken_in(self):
        self.read("merge")
        self.coordinator.end()
        self.bob.send({"op": "put", "key": "merge", "value": {**TODO, "api": "mine"}, "id": "put"},
                      {"op": "patch", "key": "merge", "patch": {"ui": "done"}, "id": "patch"})
        self.call(self.bob, "offer", key="merge", value={**TODO, "ui": "done", "docs": "done"})
        self.bob.signal(signal.SIGSTOP)
        self.serve(listen=self.endpoint, config=POLICIES)
        self.put("merge", {**TODO, "api": "done"})
        self.bob.signal(signal.SIGCONT)
        self.assertEqual(self.bob.wait_for("settled", id="put")["code"], "conflict")
        self.assertEqual(self.bob.wait_for("settled", id="patch")["code"], "committed")
        self.assertEqual(self.sync("merge"), "resolved")
        self.assertEqual(self.value("merge"), {"api": "done", "ui": "done", "docs": "done"})
        self.assert_receipts_hold("merge")

    def test_a_patch_between_an_offer_and_its_round_counts_with_a_history_of_one(self):
        self.read("short")
        self.call(self.bob, "offer", key="short", value={**TODO, "api": "done"})
        self.call(self.bob, "patch", key="short", patch={"ui": "done"})
        self.assertEqual(self.sync("short"), "resolved")
        self.put("short", {**TODO, "api": "done"})
        self.assertEqual(self.offer("short", {"api": "tested", "ui": "done"}), "resolved")
        self.assertEqual(self.value("short"), {**TODO, "api": "tested"})

    def test_a_patch_of_a_keyed_item_does_not_make_the_changes_of_others_count_as_seen(self):
        def tasks(state, note="", *others):
            return {"tasks": [*others, {"id": 1, "state": state, "note": note}]}

        for key, later_writes in ("keyed/kept", 0), ("keyed/folded", 3):
            self.read(key, tasks("new"))
            self.assertEqual(self.offer(key, tasks("open")), "resolved")
            self.put(key, tasks("open", "urgent", {"id": 2}))
            self.call(self.bob, "delta")
            self.call(self.bob, "patch", key=key, base=self.json("state", "get", key)["version"],
                      patch=[{"op": "replace", "path": "/tasks/1/state", "value": "begun"}])
            for number in range(later_writes):
                self.put(key, tasks("begun", "urgent", {"id": 2}) | {"edit": number})
            self.assertEqual(self.offer(key, tasks("done")), "resolved")
            self.assertEqual(self.value(key)["tasks"], tasks("done", "urgent", {"id": 2})["tasks"])

    def test_an_offer_is_no_ancestor_if_a_later_patch_left_the_history_before_its_round(self):
        for key, patches, outcome in ("short/1", False, "resolved"), ("short/2", True, "rejected"):
            self.read(key)
            self.call(self.bob, "offer", key=key, value={**TODO, "api": "done"})
            if patches:
                self.call(self.bob, "patch", key=key, patch={"ui": "done"})
            for api in ("begun", "done"):
                self.put(key, {**TODO, "api": api})
            self.assertEqual(self.sync(key), "unchanged")
            self.assertEqual(self.offer(key, {"api": "tested", "ui": "done"}), outcome)

    def test_reading_a_queued_put_does_not_receive_the_deletion_under_it(self):
        self.read("merge")
        self.out("state", "rm", "merge")
        self.call(self.bob, "delta")
        self.coordinator.signal(signal.SIGSTOP)
        self.bob.send({"op": "put", "key": "merge", "value": {"ui": "done"}, "id": "put"})
        self.bob.wait_for("queued", id="put")
        self.assertEqual(self.call(self.bob, "get", key="merge")["value"], {"ui": "done"})
        self.coordinator.signal(signal.SIGCONT)
        self.assertEqual(self.bob.wait_for("settled", id="put")["code"], "conflict")
        self.assertEqual(self.offer("merge", TODO), "rejected")

    def test_a_dropped_patch_is_noticed_after_the_history_was_raised(self):
        self.call(self.bob, "offer", key="short", value={**TODO, "api": "done"})
        self.put("short", TODO)
        self.call(self.bob, "patch", key="short", patch={"ui": "done"})
        for api in ("begun", "done"):
            self.put("short", {**TODO, "api": api})
        self.restart(self.bob, POLICIES.replace("history = 1", "history = 8"))
        self.assertEqual(self.sync("short"), "unchanged")
        self.assertEqual(self.offer("short", {"api": "tested", "ui": "done"}), "rejected")

    def test_a_refused_offer_is_settled_soon_after_a_restart(self):
        version = self.read("merge")
        self.coordinator.end()
        self.serve(listen=self.endpoint, config=POLICIES)
        self.bob.wait_for("link", state="attached")
        self.assertEqual(self.sync("merge"), "unchanged")  # bob learns the coordinator's time
        self.assertEqual(self.offer("merge", TODO, base=version + 100), "rejected")
        self.assertEqual(self.bob.wait_for("offer_settled")["reason"], "invalid")
        self.assertEqual(self.sync("merge"), "unchanged")

    def test_an_explicit_base_replaces_what_was_received(self):
        first = self.put("merge", TODO)
        self.read("merge", {**TODO, "api": "done"})
        self.offer("merge", {**TODO, "ui": "done"}, base=first)
        self.offer("merge", {**TODO, "docs": "done"}, base=first)
        self.assertEqual(self.value("merge"), {"api": "done", "ui": "done", "docs": "done"})
        self.assertEqual(self.offer("merge", TODO, base=first + 100), "rejected")

    def test_objects_offered_to_a_set_stay_objects(self):
        self.call(self.bob, "add", key="seen", elements=[{"tree": "oak"}])
        elements = [{"tree": "oak"}, {"tree": "elm"}, '{"tree":"oak"}', {"base64": "/gE="}]
        self.assertEqual([self.offer("seen", elements) for _ in range(2)],
                         ["resolved", "unchanged"])
        self.assertCountEqual(self.value("seen"), elements)
        self.assert_receipts_hold("seen")


class Writes(OfferCase):
    """The same holds for a write."""

    def setUp(self):
        super().setUp()
        self.bob = self.attached_agent("bob")
        self.call(self.bob, "get", key="merge", at_least=self.put("merge", TODO))

    def test_a_patch_does_not_make_the_coordinator_forget_a_merged_put(self):
        self.put("merge", {**TODO, "api": "done"})
        self.call(self.bob, "put", key="merge", value={**TODO, "ui": "done"})
        self.call(self.bob, "patch", key="merge", patch={"docs": "done"})
        self.put("merge", {"api": "done", "ui": "todo", "docs": "done"})
        self.call(self.bob, "put", key="merge", value={**TODO, "ui": "done", "docs": "done"})
        self.assertEqual(self.value("merge"), {"api": "done", "ui": "todo", "docs": "done"})

    def test_a_put_takes_back_a_put_that_is_queued_behind_a_patch(self):
        for api in ("todo", "done"):  # only the second makes the coordinator change the first put
            self.call(self.bob, "get", key="merge", at_least=self.put("merge", TODO))
            self.put("merge", {**TODO, "api": api})
            self.call(self.bob, "delta")
            self.call(self.bob, "patch", key="merge", patch={"docs": "done"})
            self.coordinator.signal(signal.SIGSTOP)
            for ui in ("done", "todo"):
                self.bob.send({"op": "put", "key": "merge", "id": api + ui,
                               "value": {**TODO, "ui": ui, "docs": "done"}})
                self.bob.wait_for("queued", id=api + ui)
            self.coordinator.signal(signal.SIGCONT)
            self.bob.wait_for("settled", id=api + "todo")
            self.assertEqual(self.value("merge"), {"api": api, "ui": "todo", "docs": "done"})

    def test_a_refused_put_behind_a_patch_does_not_count_as_received(self):
        self.check_refused_put_behind_a_patch()

    def test_a_data_directory_does_not_remember_such_a_put_either(self):
        self.bob = self.attached_agent("durable", "--data", "durable")
        self.call(self.bob, "delta")
        self.check_refused_put_behind_a_patch()

    def check_refused_put_behind_a_patch(self):
        self.coordinator.signal(signal.SIGSTOP)
        self.bob.send({"op": "patch", "key": "keep", "patch": {"ui": "done"}, "id": "patch"},
                      {"op": "put", "key": "keep", "value": TODO, "if_absent": True, "id": "put"})
        self.bob.wait_for("queued", id="put")
        self.coordinator.signal(signal.SIGCONT)
        self.assertEqual(self.bob.wait_for("settled", id="put")["code"], "conflict")
        self.put("keep", {"ui": "begun"})
        self.call(self.bob, "delta")
        written = self.call(self.bob, "put", key="keep", value=TODO, if_unchanged=True)
        self.assertEqual(written["code"], "committed")

    def test_a_put_behind_a_patch_is_checked_against_a_listing_that_lacked_the_key(self):
        self.call(self.bob, "list", glob="keep*")
        self.put("keep", {"api": "done"})
        self.call(self.bob, "delta")
        self.call(self.bob, "patch", key="keep", patch={"ui": "begun"})
        written = self.call(self.bob, "put", key="keep", value={"ui": "done"})
        self.assertEqual(written["code"], "conflict")
        self.assertEqual(self.value("keep"), {"api": "done", "ui": "begun"})

    def test_removing_an_element_that_a_restored_version_lacks_applies_to_the_view(self):
        first = self.call(self.bob, "add", key="seen", elements=["oak"])["revision"]
        self.call(self.bob, "add", key="seen", elements=["ash"])
        self.call(self.bob, "restore", key="seen", at=first)
        self.out("state", "add", "seen", "elm")
        self.call(self.bob, "delta")
        self.call(self.bob, "remove", key="seen", elements=["elm"])
        self.assertEqual(self.value("seen"), ["oak"])


class Reports(OfferCase):
    def report(self, name, keys, value):
        lines = (json.dumps({"key": key, "value": value}) for key in keys)
        (self.directory / f"{name}.json").write_text("\n".join(lines))

    def reporter(self, name):
        return self.attached_agent(name, "--on-state-request", f"cat {name}.json")

    def test_repeating_a_round_changes_nothing_under_any_strategy(self):
        keys = (*STRATEGIES, "merge-lww", "vector-lww")
        for key in keys:
            self.put(key, TODO)
        self.report("ada", keys, {**TODO, "api": "done"})
        self.report("bob", keys, {**TODO, "ui": "done"})
        agents = [self.reporter("ada"), self.reporter("bob")]
        states = []
        for _ in range(3):
            self.sync("*")
            records = self.json("state", "ls")["records"]
            states.append([(one["key"], one["version"]) for one in records])
            for agent in agents:
                self.call(agent, "delta")
        self.assertEqual(states, states[:1] * 3)
        self.assertEqual(self.value("merge"), {"api": "done", "ui": "done"})
        self.assert_receipts_hold("merge")

    def test_only_what_a_report_changes_is_merged_also_after_restarts(self):
        self.put("merge", TODO)
        self.report("ada", ["merge"], {**TODO, "api": "done"})
        ada = self.reporter("ada")
        self.sync("merge")
        self.put("merge", {"api": "reopened", "ui": "done"})
        self.assertEqual(self.sync("merge"), "unchanged")

        self.call(ada, "leave")
        self.coordinator.end()
        self.serve(config=POLICIES)
        self.call(self.reporter("ada"), "delta")
        self.assertEqual(self.sync("merge"), "unchanged")
        self.report("ada", ["merge"], {**TODO, "api": "done", "docs": "done"})
        self.assertEqual(self.sync("merge"), "resolved")
        self.assertEqual(self.value("merge"), {"api": "reopened", "ui": "done", "docs": "done"})
        self.assert_receipts_hold("merge")

    def test_a_restart_does_not_change_the_answer_to_a_report_for_a_detached_value(self):
        outcomes = dict.fromkeys(("lww", "keep", "manual"), "unchanged")
        self.report("ada", outcomes, "oak")
        ada = self.reporter("ada")
        self.assertEqual([self.sync(key) for key in outcomes], ["resolved", "rejected", "parked"])
        for key in outcomes:
            self.out("state", "put", key, "oak", "--detach")
        self.assertEqual({key: self.sync(key) for key in outcomes}, outcomes)
        self.restart(ada)
        self.assertEqual({key: self.sync(key) for key in outcomes}, outcomes)

    def test_a_repeated_report_neither_undoes_a_deletion_nor_blocks_the_key(self):
        keys = ("merge", "vector")
        self.report("ada", keys, "oak")
        ada = self.reporter("ada")
        bob = self.attached_agent("bob")
        for key in keys:
            self.assertEqual(self.sync(key), "resolved")
            ada.wait_for("offer_settled", key=key)
            deleted = self.json("state", "rm", key)["revision"]
            self.assertEqual(self.sync(key), "unchanged")
            self.assertEqual(self.json("state", "ls", key)["records"], [])
            self.call(bob, "get", key=key, at_least=deleted)
            self.call(bob, "offer", key=key, value="barn")
            self.sync(key)
            self.assertEqual(self.value(key), "barn")
            self.assert_receipts_hold(key)

    def test_an_unchanged_report_does_not_outdate_a_later_write_under_vector(self):
        self.report("ada", ["vector"], "oak")
        ada = self.reporter("ada")
        self.assertEqual([self.sync("vector"), self.sync("vector")], ["resolved", "unchanged"])
        self.put("vector", "barn")
        self.call(ada, "delta")
        self.assertEqual((self.sync("vector"), self.value("vector")), ("unchanged", "barn"))


if __name__ == "__main__":
    program.main()
