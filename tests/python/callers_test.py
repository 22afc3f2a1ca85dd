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
                count = await agent.get("count", 0)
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

    def test_a_listing_protects_the_keys_that_it_lacks(self):
        self.ada.get_all("seat/*")
        self.elsewhere(self.ada.get_all, "seat/*")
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
