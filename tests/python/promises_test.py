"""Where the promises of docs/start/guarantees.md meet other features.

tests/guarantees has the matrix.
"""

import asyncio
import threading

import waggle
from program import PATIENCE, Case, main

POLICIES = '[[policy]]\nprefix = "manual/"\nstrategy = "manual"\n'


class Promises(Case):
    def setUp(self):
        super().setUp()
        self.server = self.serve(config=POLICIES)
        self.ada = self.join("ada")
        self.bob = self.join("bob")

    def join(self, name, **options):
        return self.enterContext(waggle.Agent(name, self.endpoint, timeout=PATIENCE, **options))


class WritesFollowReads(Promises):
    def test_a_cached_read_counts_as_received(self):
        self.ada.put("k", 1)
        self.bob.delta()
        self.assertIsNotNone(self.bob.get("k"))
        self.ada.put("k", 2)
        self.bob.delta()
        self.assertRaises(waggle.Conflict, self.bob.put, "k", 3, if_unchanged=True)
        self.assertEqual(self.bob.get("k"), 2)
        self.bob.put("k", 3, if_unchanged=True)

    def test_a_change_counts_when_it_is_taken_from_its_stream(self):
        self.bob.get("k")
        with self.bob.changes("k", timeout=PATIENCE) as changes:
            self.ada.put("k", 1)
            self.bob.delta()
            self.assertRaises(waggle.Conflict, self.bob.put, "k", 2, if_unchanged=True)
            self.assertEqual(next(changes).value, 1)
            self.bob.put("k", 2, if_unchanged=True)

    def test_a_position_refers_to_the_text_that_was_read(self):
        self.ada.append("t", text="draft keep")
        self.bob.delta()
        start = self.bob.get("t").index("draft ")
        self.ada.insert("t", at=0, text="TITLE ")
        self.bob.delta()
        self.bob.erase("t", at=start, count=6)
        self.assertEqual(self.json("state", "get", "t")["value"], "TITLE keep")

    def test_a_removal_spares_an_unseen_addition_and_says_so(self):
        self.ada.add("s", ["a"])
        self.bob.delta()
        self.bob.get("s")
        self.ada.remove("s", ["a"])
        self.ada.add("s", ["a", "b"])
        self.bob.delta()
        self.assertRaisesRegex(waggle.Conflict, "had no effect", self.bob.remove, "s", ["a"])
        self.assertTrue(self.bob.remove("s", ["b"])["changed"])  # it cannot mean what was read

    def test_a_node_is_not_deleted_with_a_change_that_was_not_read(self):
        self.ada.node_create(tree="n", node="x", content="scratch")
        self.bob.delta()
        self.bob.node_create(tree="n", node="child", parent="x")
        self.ada.delta()
        self.assertRaises(waggle.Conflict, self.ada.node_delete, tree="n", node="x", hard=True)
        self.ada.tree_show(tree="n")
        self.ada.node_delete(tree="n", node="x", hard=True)

    def test_an_agent_does_not_conflict_with_its_own_restore_or_task(self):
        first = self.ada.put("manual/k", 1)["revision"]
        self.ada.put("manual/k", 2)
        self.ada.restore("manual/k", at=first)
        self.ada.put("manual/k", 3)
        self.ada.task_add("count")
        with self.ada.next_task() as task:
            task.writes["manual/k"] = 4
        self.ada.put("manual/k", 5)

    def test_saves_without_a_read_between_them_share_one_side(self):
        self.ada.put("manual/k", "first")
        self.bob.put("manual/k", "other", if_version=1)
        for number in range(20):
            self.assertRaises(waggle.Conflict, self.ada.put, "manual/k", f"save {number}")
        [conflict] = self.json("conflict", "ls")["conflicts"]
        self.assertEqual([side["value"] for side in conflict["sides"]], ["other", "save 19"])


class PartialReplicas(Promises):
    def test_following_outside_the_subscriptions_is_an_error(self):
        self.ada.put("other", 1)
        self.ada.put("mine/1", 1)
        part = self.join("part", subscribe=["mine/*"])
        self.assertRaises(waggle.Rejected, part.changes, "other")
        with part.changes(since=0, timeout=PATIENCE) as changes:
            self.assertEqual(next(changes).key, "mine/1")
        with part.changes("mine/*", timeout=PATIENCE) as changes:
            part.unsubscribe("mine/*")
            self.assertRaises(waggle.Rejected, next, changes)

    def test_a_blind_removal_acts_on_the_current_value(self):
        part = self.join("part", subscribe=["mine/*"])
        self.ada.add("tags", ["old"])
        self.assertTrue(part.remove("tags", ["old"])["changed"])

    def test_a_new_key_outside_the_subscriptions_survives_a_long_absence(self):
        options = dict(subscribe=["mine/*"], data=self.directory / "part")
        self.join("part", **options).close()
        nobody = f"ipc://{self.directory}/nobody"
        with waggle.Agent("part", nobody, offline=True, **options) as part:
            part.nowait.put("result", 1)
            part.get("mine/1")
        self.ada.put("gone", 1)
        floor = self.ada.delete("gone")["revision"]
        self.out("compact", "--floor", str(floor))
        self.join("part", **options)
        self.until(lambda: self.ada.get("result") == 1, "the queued write")

    def test_a_paced_writer_does_not_conflict_with_the_expiry_of_its_key(self):
        part = self.join("part", subscribe=[])
        part.subscribe("manual/*", batch="10m")
        part.put("manual/k", 1, ttl="1ms")
        self.until(lambda: self.waggle("state", "get", "manual/k").returncode == 3, "the expiry")
        self.assertEqual(part.put("manual/k", 2)["code"], "committed")

    def test_a_strong_subscription_covers_tree_reads(self):
        part = self.join("part", subscribe=[])
        part.subscribe("~tree/n/*", consistency="strong", batch="10m")
        self.ada.node_create(tree="n", node="x", content="new")
        self.assertEqual(part.node_get(tree="n", node="x")["content"], "new")


class Callers(Promises):
    def test_a_named_task_goes_to_one_thread(self):
        self.ada.task_add("mail", task_id="mail")
        refusals = []

        def try_to_work():
            try:
                self.ada.task_claim(of="mail")
            except waggle.Conflict as error:
                refusals.append(error)

        with self.ada.next_task(of="mail"):
            other = threading.Thread(target=try_to_work)
            other.start()
            other.join()
        self.assertEqual(len(refusals), 1)

    def test_asyncio_tasks_take_turns(self):
        async def count():
            async with waggle.AsyncAgent("tasks", self.endpoint, timeout=PATIENCE) as agent:
                async def add_one():
                    async with agent.hold("total", wait=PATIENCE):
                        await agent.put("total", await agent.get("total", 0) + 1)

                await asyncio.gather(*(add_one() for _ in range(10)))

        asyncio.run(count())
        self.assertEqual(self.json("state", "get", "total")["value"], 10)


class IntervalMode(Promises):
    def test_a_proposal_and_a_handover_start_a_sync(self):
        self.ada.close()
        self.bob.close()
        phone = self.attached_agent("phone", "--sync-every", "1h", "--on-proposal", "echo for")
        self.out("propose", "go", "--wait", "--for", "1m")
        token = self.out("claim", "take", "job").strip()
        self.out("claim", "handover", "job", "--to", "phone", "--token", token)
        phone.wait_for("claim_gained", pattern="job")


if __name__ == "__main__":
    main()
