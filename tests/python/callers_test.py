"""A condition protects the read of its own thread or task, although they share an agent."""

import asyncio
import random
import time
from concurrent.futures import ThreadPoolExecutor

import waggle
from program import PATIENCE, Case, main


class CallersTest(Case):
    def setUp(self):
        super().setUp()
        self.serve()
        self.ada, self.bob = (
            self.enterContext(waggle.Agent(name, self.endpoint, timeout=PATIENCE))
            for name in ("ada", "bob"))
        self.other_thread = self.enterContext(ThreadPoolExecutor(1))

    def elsewhere(self, call, *arguments, **options):
        return self.other_thread.submit(call, *arguments, **options).result()

    def test_threads_of_two_agents_lose_no_increment(self):
        def add(number):
            agent, pause = (self.ada, self.bob)[number % 2], random.Random(number)
            while True:
                count = agent.get("count", 0)
                time.sleep(pause.random() / 500)
                try:
                    return agent.put("count", count + 1, if_unchanged=True)
                except waggle.Conflict:
                    pass

        with ThreadPoolExecutor(8) as threads:
            list(threads.map(add, range(100)))
        self.assertEqual(self.json("state", "get", "count")["value"], 100)

    def test_tasks_lose_no_increment(self):
        async def add(agent, pause):
            while True:
                count = await asyncio.wait_for(agent.get("count", 0), PATIENCE)
                await asyncio.sleep(pause.random() / 500)
                try:
                    return await agent.put("count", count + 1, if_unchanged=True)
                except waggle.Conflict:
                    pass

        async def add_all():
            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as agent:
                await asyncio.gather(*(add(agent, random.Random(seed)) for seed in range(30)))

        asyncio.run(add_all())
        self.assertEqual(self.json("state", "get", "count")["value"], 30)

    def test_another_threads_read_does_not_stand_in_for_the_own_one(self):
        self.ada.put("plan", "north")
        self.ada.get("plan")
        self.bob.delta()
        self.bob.put("plan", "south")
        self.ada.delta()
        self.assertEqual(self.elsewhere(self.ada.get, "plan"), "south")
        with self.assertRaisesRegex(waggle.Conflict, "another thread or task"):
            self.ada.put("plan", "north, then east", if_unchanged=True)
        self.assertEqual(self.ada.get("plan"), "south")
        self.ada.put("plan", "south, then east", if_unchanged=True)

    def test_a_chain_of_writes_is_not_stopped_by_a_reader(self):
        self.ada.get("step")
        for step in range(5):
            self.ada.put("step", step, if_unchanged=True)
            self.assertEqual(self.elsewhere(self.ada.get, "step"), step)

    def test_a_chain_of_additions_is_not_stopped_by_a_reader(self):
        self.ada.add("tags", ["a"])
        self.ada.get("tags")
        for tag in "bcd":
            self.ada.add("tags", [tag], if_unchanged=True)
            self.elsewhere(self.ada.get, "tags")

    def test_a_refusal_lasts_until_someone_reads_again(self):
        self.ada.put("plan", "north")
        self.elsewhere(self.ada.put, "plan", "south")
        for _ in range(2):
            with self.assertRaises(waggle.Conflict):
                self.ada.put("plan", "north, then east", if_unchanged=True)
        self.elsewhere(self.ada.get, "plan")
        self.ada.put("plan", "south, then east", if_unchanged=True)

    def test_one_program_may_read_and_write_in_different_threads(self):
        for count in range(0, 6, 2):
            self.bob.delta()
            self.bob.get("count")
            self.bob.put("count", count)
            self.ada.delta()
            self.elsewhere(self.ada.get, "count")
            self.ada.put("count", self.elsewhere(self.ada.get, "count") + 1, if_unchanged=True)

    def test_a_write_that_may_mean_any_of_several_reads_is_rejected(self):
        self.ada.put("count", 0)
        with ThreadPoolExecutor(1) as writer:
            counts = self.ada.get("count"), self.elsewhere(self.ada.get, "count")
            writer.submit(self.ada.put, "count", counts[0] + 1, if_unchanged=True).result()
            with self.assertRaisesRegex(waggle.Rejected, "which read is meant"):
                writer.submit(self.ada.put, "count", counts[1] + 1, if_unchanged=True).result()

    def test_a_read_of_a_field_counts_only_for_that_field(self):
        self.ada.put("doc", {"a": 0, "b": 0})
        self.elsewhere(self.ada.patch, "doc", {"a": 1})
        self.ada.get_record("doc", field="b")
        with self.assertRaises(waggle.Conflict):
            self.ada.put("doc", {"a": 0, "b": 1}, if_unchanged=True)
        self.ada.put("doc", 1, field="b", if_unchanged=True)

    def test_a_listing_protects_the_keys_that_it_lacks(self):
        self.ada.get_all("seat/*")
        for pattern in "seat/*", "user/*":
            self.elsewhere(self.ada.get_all, pattern)
        self.ada.put("seat/1", "first", if_unchanged=True)
        with self.assertRaises(waggle.Conflict):
            self.elsewhere(self.ada.put, "seat/1", "second", if_unchanged=True)

    def test_the_version_of_an_absent_key_is_a_condition(self):
        with self.assertRaises(waggle.Conflict):
            version = self.ada.get_record("seat").version
            self.bob.put("seat", "bob")
            self.ada.put("seat", "ada", if_version=version)


if __name__ == "__main__":
    main()
