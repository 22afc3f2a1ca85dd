"""What a restore has lost is listed by its writers, and comes back once when the operator asks."""

import shutil
import signal
import time

import program


class Restores(program.Case):
    heartbeat = "500ms"
    options = ()

    def setUp(self):
        super().setUp()
        self.store = self.directory / "coordinator"
        self.coordinator = self.serve(*self.options)

    def device(self, name):
        return self.attached_agent(name, "--data", name)

    def do(self, agent, op, **arguments):
        reply = agent.ask(op=op, **arguments)
        self.assertTrue(reply["ok"], reply)
        return reply

    def save(self, name="backup"):
        self.out("snapshot", "save", name, "--store", self.store)

    def kill(self, process):
        process.signal(signal.SIGKILL)
        process.process.wait()

    def restore(self, name="backup"):
        self.kill(self.coordinator)
        shutil.rmtree(self.store)
        self.out("snapshot", "restore", name, "--store", self.store)
        self.coordinator = self.serve(*self.options, listen=self.endpoint)

    def values(self):
        return {one["key"]: one["value"] for one in self.json("state", "ls")["records"]
                if not one["key"].startswith("~")}

    def kept(self, agent):
        return agent.ask(op="refused_list")["writes"]

    def settle(self, agent):
        self.until(lambda: agent.ask(op="status")["outbox"] == 0, "an empty outbox")

    def resend(self, agent):
        sent = agent.ask(op="refused_resend", all=True)["writes"]
        self.settle(agent)
        return sent

    def lose(self, *agents):
        self.restore()
        for agent in agents:
            agent.wait_for("writes_lost")


class Resending(Restores):
    def test_one_command_brings_back_every_acknowledged_write_of_ten_agents_once(self):
        names = [f"robot{number}" for number in range(10)]
        agents = {name: self.device(name) for name in names}

        def write(turn):
            for name, agent in agents.items():
                self.do(agent, "incr", key="trips")
                self.do(agent, "incr", key=f"trips/{name}", amount=turn)
                self.do(agent, "put", key=f"last/{name}", value=turn)
                self.do(agent, "add", key="visits", elements=[f"{name}/{turn}"])
                self.do(agent, "append", key="log", elements=[f"{name}/{turn}"])
                self.do(agent, "patch", key="fleet", patch={name: turn})

        def restart(chosen):
            for name in chosen:
                self.kill(agents[name])
                agents[name] = self.device(name)

        write(1)
        self.save()
        for turn in 2, 3, 4:
            write(turn)
            restart(names[turn::3])
        expected = self.values()
        for name in names[6:]:
            self.kill(agents[name])
        self.lose(*(agents[name] for name in names[:6]))
        restart(names[:2])
        agents[names[6]] = self.device(names[6])
        self.assertEqual(self.values()["trips"], 10)

        self.out("agent", "resend")
        restart(names[2:4])
        self.kill(self.coordinator)
        self.coordinator = self.serve(listen=self.endpoint)
        for name in names[7:]:
            agents[name] = self.device(name)
        self.out("agent", "resend")
        self.until(lambda: self.values()["trips"] >= 40, "the lost writes")
        restart(names)
        for agent in agents.values():
            self.settle(agent)
            self.assertEqual(self.kept(agent), [])
        found = self.values()
        self.assertCountEqual(found.pop("log"), expected.pop("log"))
        self.assertEqual(found, expected)

    def test_an_append_that_was_queued_during_the_restore_applies_with_the_lost_ones(self):
        ada = self.device("ada")
        self.do(ada, "append", key="log", elements=["1"])
        self.save()
        for number in "23":
            self.do(ada, "append", key="log", elements=[number])
        self.kill(self.coordinator)
        ada.send({"op": "append", "key": "log", "elements": ["4"], "id": 4})
        ada.wait_for("queued", id=4)
        self.lose(ada)
        self.resend(ada)
        self.assertIn("".join(self.values()["log"]), ("1234", "1423"))

    def test_nothing_is_sent_until_somebody_decides(self):
        ada = self.device("ada")
        self.do(ada, "put", key="plan", value="good")
        self.assertIn("has no recorded restore", self.expect(1, "agent", "resend").stderr)
        self.save()
        self.do(ada, "put", key="plan", value="bad")
        self.do(ada, "incr", key="n", amount=5)
        self.kill(ada)
        self.restore()
        ada = self.device("ada")
        self.assertEqual(len(ada.wait_for("writes_lost", again=True)["writes"]), 2)
        plan, counter = self.kept(ada)
        self.assertEqual((plan["reason"], plan["returned"]["value"]), ("lost", "bad"))
        self.assertEqual(self.values(), {"plan": "good"})
        ada.ask(op="refused_dismiss", number=plan["number"])
        ada.ask(op="refused_resend", number=counter["number"])
        again = ada.ask(op="refused_resend", number=counter["number"])
        self.assertEqual(again["code"], "not_found")
        self.out("agent", "resend")
        self.settle(ada)
        self.assertEqual(self.values(), {"plan": "good", "n": 5})

    def test_a_lost_write_does_not_replace_a_later_one(self):
        ada = self.device("ada")
        self.do(ada, "put", key="order", value="wait")
        self.save()
        self.do(ada, "put", key="order", value="go")
        self.do(ada, "put", key="own", value="old")
        self.lose(ada)
        self.out("state", "put", "order", "stop")
        self.do(ada, "put", key="own", value="new")
        self.assertEqual(len(self.resend(ada)), 2)
        self.assertEqual(self.values(), {"order": "stop", "own": "new"})

    def test_a_lost_deletion_wins_in_either_order(self):
        ada, bob = self.device("ada"), self.device("bob")
        self.do(ada, "put", key="other", value=1)
        self.save()
        self.do(ada, "put", key="draft", value="x")
        bob.ask(op="delta")
        bob.ask(op="get", key="draft")
        self.do(bob, "delete", key="draft")
        self.lose(ada, bob)
        self.resend(bob)
        self.resend(ada)
        self.assertEqual(self.values(), {"other": 1})

    def test_own_edits_and_conditions_return_and_those_that_built_on_others_are_listed(self):
        ada, bob = self.device("ada"), self.device("bob")
        self.do(ada, "append", key="mine", text="ac")
        self.do(ada, "append", key="ours", text="ac")
        self.save()
        self.do(ada, "insert", key="mine", at=1, text="b")
        self.do(ada, "insert", key="mine", at=3, text="d")
        version = self.do(ada, "put", key="lock", value=1, if_absent=True)["revision"]
        version = self.do(ada, "put", key="lock", value=2, if_version=version)["revision"]
        self.do(ada, "insert", key="ours", at=1, text="b")
        bob.ask(op="delta")
        bob.ask(op="get", key="ours")
        self.do(bob, "insert", key="ours", at=3, text="d")
        self.do(bob, "put", key="lock", value=3, if_version=version)
        self.lose(ada, bob)
        self.assertEqual(self.resend(bob), [])
        self.resend(ada)
        self.assertEqual(self.values(), {"mine": "abcd", "ours": "abc", "lock": 2})
        edit, put = self.kept(bob)
        self.assertIn("builds on other writes", edit["cannot_resend"])
        self.assertIn("condition", put["cannot_resend"])
        self.assertEqual(bob.ask(op="refused_resend", number=put["number"])["code"], "rejected")

    def test_a_second_restore_that_has_the_writes_takes_them_off_the_list(self):
        ada = self.device("ada")
        self.do(ada, "incr", key="n")
        self.save()
        self.do(ada, "incr", key="n", amount=10)
        self.save("newer")
        self.do(ada, "incr", key="n", amount=100)
        self.lose(ada)
        self.restore("newer")
        self.until(lambda: len(self.kept(ada)) == 1, "the newer history")
        self.out("agent", "resend")
        self.until(lambda: not self.kept(ada), "the resend")
        self.settle(ada)
        self.assertEqual(self.values(), {"n": 111})

    def test_a_purged_value_does_not_return(self):
        ada = self.device("ada")
        self.do(ada, "put", key="other", value=1)
        self.save()
        self.do(ada, "put", key="seen", value="secret")
        self.do(ada, "put", key="unseen", value="secret")
        self.out("state", "rm", "seen", "--purge")
        ada.ask(op="delta")
        self.kill(ada)
        self.restore()
        self.out("state", "put", "unseen", "x")
        self.out("state", "rm", "unseen", "--purge")
        self.out("state", "incr", "unseen")
        ada = self.device("ada")
        self.out("agent", "resend")
        ada.wait_for("writes_lost", again=True)
        self.resend(ada)
        self.assertEqual(self.values(), {"other": 1, "unseen": 1})
        seen, unseen = self.kept(ada)
        self.assertNotIn("secret", str(seen))
        self.assertIn("was purged", unseen["text"])

    def test_an_older_copy_of_the_directory_resends_nothing_twice(self):
        ada = self.device("ada")
        self.do(ada, "incr", key="n")
        self.save()
        self.do(ada, "incr", key="n", amount=10)
        self.kill(ada)
        shutil.copytree(self.directory / "ada", self.directory / "copy")
        self.restore()
        self.out("agent", "resend")
        for directory in "ada", "copy":
            ada = self.attached_agent("ada", "--data", directory)
            self.assertTrue(ada.wait_for("settled", again=True)["ok"])
            ada.close_input()
            ada.wait()
            self.assertEqual(self.values(), {"n": 11})

    def test_a_file_copy_needs_its_revision_until_an_agent_has_returned(self):
        self.out("state", "put", "other", "1")
        self.save()
        self.restore()
        self.out("agent", "resend")
        self.kill(self.coordinator)
        shutil.copytree(self.store, self.directory / "copy",
                        ignore=shutil.ignore_patterns("*.sock"))
        self.coordinator = self.serve(listen=self.endpoint)
        ada = self.device("ada")
        self.do(ada, "incr", key="n")
        self.kill(ada)
        self.kill(self.coordinator)
        shutil.rmtree(self.store)
        shutil.copytree(self.directory / "copy", self.store)
        self.coordinator = self.serve(listen=self.endpoint)
        revision = self.expect(1, "agent", "resend").stderr.split("--after ")[-1].strip()
        self.expect(1, "agent", "resend", "--after", "77")
        self.out("agent", "resend", "--after", revision)
        self.device("ada").wait_for("settled", again=True)
        self.assertEqual(self.values()["n"], 1)

    def test_a_removal_of_what_another_agent_resends_is_listed(self):
        for first, second in (0, 1), (1, 0):
            name = f"s{first}"
            agents = ada, bob = self.device(f"ada{first}"), self.device(f"bob{first}")
            self.do(ada, "add", key=name, elements=["x"])
            self.save(name)
            self.do(ada, "add", key=name, elements=["y"])
            self.do(ada, "node_create", tree=name, node="n", content="n")
            bob.ask(op="delta")
            bob.ask(op="get", key=name)
            self.do(bob, "remove", key=name, elements=["x", "y"])
            self.do(bob, "node_delete", tree=name, node="n")
            self.restore(name)
            for agent in agents[first], agents[second]:
                agent.wait_for("writes_lost")
                self.resend(agent)
            self.assertEqual(self.values()[name], ["x", "y"])
            self.assertEqual([one["code"] for one in self.kept(bob)], ["conflict"] * 2)

    def test_writes_that_were_no_longer_kept_leave_an_entry(self):
        ada = self.device("ada")
        self.do(ada, "put", key="other", value=1)
        self.save()
        for number in range(70):
            self.do(ada, "put", key="scan", value=f"{number:1000000}")
        self.lose(ada)
        self.out("agent", "resend")
        self.until(lambda: "scan" in self.out("state", "ls"), "the resend")
        self.settle(ada)
        [entry] = self.kept(ada)
        self.assertIn("lost for good", entry["text"])
        self.assertIn("64 MiB", entry["cannot_resend"])

    def test_writes_that_are_refused_again_all_stay_listed(self):
        ada = self.device("ada")
        self.do(ada, "put", key="other", value=1)
        self.save()
        self.do(ada, "claim", pattern="f/*")
        count = 10_050
        ada.send(*({"op": "put", "key": f"f/{number}", "value": number} for number in range(count)))
        self.do(ada, "put", key="f/last", value=0)
        self.do(ada, "claim_release", pattern="f/*")
        self.lose(ada)
        self.resend(ada)
        kept = self.kept(ada)
        self.assertEqual(len(kept), count + 1)
        self.assertTrue(all(one["cannot_resend"] and one["returned"] for one in kept))

    def test_a_key_does_not_return_after_its_time_to_live(self):
        ada = self.device("ada")
        self.do(ada, "put", key="other", value=1)
        self.save()
        self.do(ada, "put", key="brief", value=1, ttl="1s")
        self.do(ada, "put", key="long", value=1, ttl="1h")
        self.lose(ada)
        time.sleep(1)
        self.resend(ada)
        self.assertEqual([one["reason"] for one in self.kept(ada)], ["expired"])
        self.assertLess(int(self.json("state", "get", "long")["metadata"]["~ttl_ms"]), 3_599_001)

    def test_a_refused_write_is_sent_again_once_its_cause_is_gone(self):
        ada = self.device("ada")
        self.out("state", "put", "n", "text")
        refused = ada.ask(op="group", entries=[{"op": "incr", "key": "sum", "amount": 3}],
                          depends_on={"n": 0})
        ada.ask(op="refused_keep", incarnation=refused["incarnation"], seq=refused["seq"])
        self.resend(ada)
        self.assertEqual(len(self.kept(ada)), 1)
        self.out("state", "rm", "n")
        self.resend(ada)
        self.assertEqual((self.values(), self.kept(ada)), ({"sum": 3}, []))


class Combinations(Restores):
    options = ("--accept-relays", "relay")

    def check(self, *options, relayed=False):
        """Restores a snapshot from before the swarm's first write, while the agent is running."""
        self.save()
        direct = self.endpoint
        if relayed:
            self.relay(direct)
        agent = self.attached_agent("ada", "--data", "ada", *options)
        self.endpoint = direct
        self.do(agent, "put", key="ada/plan", value="north")
        for _ in range(3):
            self.do(agent, "incr", key="n")
        self.restore()
        agent.wait_for("writes_lost")
        self.out("agent", "resend")
        self.until(lambda: not self.kept(agent), "the resend")
        self.settle(agent)
        self.assertEqual((self.out("state", "get", "n"), self.kept(agent)), ("3\n", []))
        agent.ask(op="delta")
        self.assertEqual(agent.ask(op="get", key="ada/plan")["value"], "north")

    def test_a_swarm_that_is_newer_than_the_snapshot(self):
        self.check()

    def test_a_partial_replica(self):
        self.check("--subscribe", "ada/*")

    def test_interval_mode(self):
        self.check("--interval", "--flush-count", "1")

    def test_sealed_values(self):
        self.out("keys", "group", "team", "--for", "ada/*", coordinator=False)
        self.check("--group-key", "team")

    def test_a_relay(self):
        self.check(relayed=True)


class Marks(Restores):
    def stage(self, task):
        return self.json("task", "show", task)["stage"]

    def complete(self, worker, task, **more):
        self.do(worker, "task_claim", task_id=task)
        self.do(worker, "task_done", task_id=task, result="paid", **more)

    def test_a_completed_task_does_not_run_again(self):
        for worker, task in ((self.device("ada"), "a"), (self.attached_agent("bob"), "b")):
            self.out("task", "add", "pay", "--id", task)
            self.save(task)
            self.complete(worker, task)
            self.restore(task)
            self.assertFalse(worker.ask(op="task_claim", wait="100ms")["ok"])
            self.until(lambda task=task: self.stage(task) == "done", "the mark")
            self.assertEqual(self.json("task", "show", task)["result"], "paid")

    def test_a_task_that_is_added_again_stays_done_and_its_writes_need_the_decision(self):
        lead, worker = self.device("lead"), self.device("worker")
        self.do(lead, "put", key="other", value=1)
        self.save()
        self.do(lead, "task_add", title="pay", task_id="t")
        self.complete(worker, "t", writes=[{"key": "receipt", "value": 7}])
        self.lose(lead, worker)
        self.settle(worker)
        self.assertEqual(self.values(), {"other": 1})
        self.resend(lead)
        self.resend(worker)
        self.assertEqual((self.stage("t"), self.values()), ("done", {"other": 1, "receipt": 7}))
        self.assertEqual(self.kept(lead) + self.kept(worker), [])

    def test_marks_finish_dead_and_held_tasks_and_release_their_dependents(self):
        worker = self.device("worker")
        self.do(worker, "task_add", title="t", task_id="dead", retries=0)
        self.do(worker, "task_add", title="t", task_id="held")
        self.do(worker, "task_add", title="t", task_id="next", after=["dead", "held"])
        self.do(worker, "task_claim", task_id="dead")
        self.do(worker, "task_fail", task_id="dead")
        self.do(worker, "task_claim", task_id="held")
        self.save()
        self.do(worker, "task_done", task_id="held")
        self.out("task", "retry", "dead")
        self.do(worker, "task_claim", task_id="dead")
        self.do(worker, "task_done", task_id="dead")
        self.lose(worker)
        self.assertEqual(self.do(worker, "task_claim", wait="20s")["task_id"], "next")

    def test_the_creator_repeats_the_completions_of_commands(self):
        lead = self.device("lead")
        self.do(lead, "task_add", title="pay", task_id="before")
        self.save()
        self.do(lead, "task_add", title="pay", task_id="after")
        self.out("task", "run", "--keep-output", "--", "echo", "42")
        self.do(lead, "task_add", title="pay", task_id="open")
        self.lose(lead)
        self.resend(lead)
        self.assertEqual([self.stage(task) for task in ("before", "after", "open")],
                         ["done", "done", "ready"])
        self.assertEqual(self.json("task", "show", "before")["result"], 42)
        self.assertEqual(self.kept(lead), [])

    def test_new_work_with_the_same_id_is_not_taken_for_finished(self):
        bob = self.device("bob")
        self.do(bob, "put", key="other", value=1)
        self.save()
        self.out("task", "add", "old", "--id", "t")
        self.complete(bob, "t")
        self.out("message", "send", "bob", "old", "--id", "m")
        self.do(bob, "message_ack", message_id="m")
        self.kill(bob)
        self.restore()
        self.out("task", "add", "new", "--id", "t")
        self.out("message", "send", "bob", "new", "--id", "m")
        bob = self.device("bob")
        self.assertEqual([one["body"] for one in bob.ask(op="message_receive")["messages"]],
                         ["new"])
        self.assertEqual(self.stage("t"), "ready")

    def test_an_acknowledged_message_is_not_delivered_again(self):
        ada, bob = self.device("ada"), self.device("bob")
        self.do(ada, "message_send", to="bob", body=1, message_id="before")
        self.save()
        for name in "after", "unread":
            self.do(ada, "message_send", to="bob", body=2, message_id=name)
        self.do(bob, "message_ack", message_id=["before", "after"])
        self.lose(ada, bob)
        self.settle(bob)
        self.resend(ada)
        self.assertEqual([one["message_id"] for one in bob.ask(op="message_receive")["messages"]],
                         ["unread"])
        self.assertEqual(self.kept(ada), [])


class Expiry(Restores):
    def queue(self, *operations):
        """Returns the outcomes of operations that waited in the outbox for over a second."""
        self.kill(self.device("ada"))
        ada = self.start("agent", "run", "--id", "ada", "--data", "ada",
                         "--coordinator", "ipc://nobody")
        for number, operation in enumerate(operations):
            ada.send({**operation, "id": number})
            ada.wait_for("queued", id=number)
        self.kill(ada)
        time.sleep(1.1)
        ada = self.device("ada")
        self.settle(ada)
        return [(one["operations"][0]["key"], one["reason"]) for one in self.kept(ada)]

    def test_a_write_that_arrives_late_is_refused(self):
        refused = self.queue(
            {"op": "put", "key": "late", "value": 1, "expires": "1s"},
            {"op": "group", "entries": [{"op": "incr", "key": "n"}], "expires": "1s"},
            {"op": "put", "key": "timely", "value": 1, "expires": "1h"})
        self.assertEqual(refused, [("late", "expired"), ("n", "expired")])
        self.assertEqual(self.values(), {"timely": 1})

    def test_the_life_of_a_message_or_task_counts_from_the_call(self):
        bob = self.device("bob")
        refused = self.queue({"op": "message_send", "to": "bob", "body": "go", "ttl": "1s"},
                             {"op": "task_add", "title": "go", "expires": "1s"})
        self.assertEqual([reason for _, reason in refused], ["expired"] * 2)
        self.assertEqual(bob.ask(op="message_receive")["messages"], [])

    def test_a_task_that_does_not_start_in_time_is_dead_until_it_is_retried(self):
        self.out("task", "add", "go", "--id", "t", "--expires", "2s")
        self.kill(self.coordinator)
        self.coordinator = self.serve(listen=self.endpoint)
        self.until(lambda: self.json("task", "show", "t")["stage"] == "dead", "the expiry")
        self.assertIn("expired", self.out("task", "show", "t"))
        self.out("task", "retry", "t")
        self.do(self.device("ada"), "task_claim")


if __name__ == "__main__":
    program.main()
