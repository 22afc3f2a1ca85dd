"""Messages, long-running tasks and richer values in the Python package, and the team demo."""

import asyncio
import dataclasses
import datetime
import enum
import importlib.util
import pathlib
import subprocess
import sys
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import program
import waggle

DEMO = pathlib.Path(__file__).resolve().parents[2] / "examples/team/lead.py"
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


@dataclasses.dataclass
class Turn:
    speaker: str
    at: datetime.date


class TeamTest(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.hive = self.enterContext(waggle.SwarmCoordinator())
        self.ada, self.bob = self.join("ada"), self.join("bob")

    def join(self, name: str, swarm: str = "s") -> waggle.Agent:
        return self.enterContext(
            waggle.Agent(name, self.hive, swarm=swarm, timeout=program.PATIENCE))

    def test_the_coordinator_broadcasts_and_counts_members(self) -> None:
        self.join("eve", "other")
        self.assertEqual(self.hive.get_topology_info()["agent_count"], 3)
        self.assertEqual(self.hive.get_topology_info("s")["agent_count"], 2)
        self.assertEqual(self.hive.broadcast_message(from_agent="coordinator", message={"n": 1}), 3)
        self.assertEqual(self.hive.broadcast_message("ada", "hi", "s"), 1)
        self.assertEqual(self.hive.broadcast_message("ada", "hi", "none"), 0)
        received = self.bob.message_receive().messages
        self.assertEqual([(one["from"], one["body"]) for one in received],
                         [("coordinator", {"n": 1}), ("ada", "hi")])

    def test_concurrent_updates_all_apply(self) -> None:
        def append(number: int) -> None:
            (self.ada, self.bob)[number % 2].update("seen", lambda seen: [*seen, number], [])

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(append, range(40)))
        self.assertEqual(sorted(self.hive.client("s").get_record("seen")["value"]), list(range(40)))
        self.ada.delete("seen")
        self.assertEqual(self.ada.update("seen", lambda seen: seen is None), True)

    def test_an_update_keeps_what_its_function_leaves_alone(self) -> None:
        exact = b'{"n":0,"p":[0.12345678901234567890123]}'
        self.ada.put("doc", exact, type="json", ttl="1h", metadata={"owner": "ada"})
        metadata = self.ada.get_record("doc")["metadata"]

        async def update() -> None:
            async with waggle.AsyncAgent("eve", self.hive, swarm="s") as eve:
                await eve.update("doc", lambda doc: {**doc, "n": doc["n"] + 1})

        self.ada.update("doc", lambda doc: {**doc, "n": 1})
        asyncio.run(update())
        self.assertEqual(self.hive.client("s").get_record("doc")["metadata"], metadata)
        stored = self.out("state", "get", "doc", "--swarm", "s",
                          "--coordinator", self.hive.endpoint)
        self.assertEqual(stored, exact.decode().replace('"n":0', '"n":2'))

    def test_an_update_refuses_none(self) -> None:
        self.ada.put("list", [1])
        with self.assertRaisesRegex(waggle.Rejected, "returned None"):
            self.ada.update("list", lambda items: items.append(2))
        self.assertEqual(self.ada.get("list"), [1])

    def test_an_update_stores_a_decimal_as_a_string(self) -> None:
        for _ in range(2):
            self.ada.update("cost", lambda cost: Decimal(cost) + Decimal("0.1"), 0)
        self.assertEqual(self.ada.get("cost"), "0.2")

    def test_a_shared_set_supports_in(self) -> None:
        seen, turn = self.ada.shared_set("seen"), Turn("ada", datetime.date(2030, 1, 31))
        for element in ("a", b"b", b"\xff", turn):
            self.assertFalse(element in seen)
            seen.add(element)
            self.assertTrue(element in seen)

    def test_objects_are_encoded_and_become_elements(self) -> None:
        turn = Turn("ada", datetime.date(2030, 1, 31))
        plain = {"speaker": "ada", "at": "2030-01-31"}
        self.ada.shared_list("chat").append(turn, "text", b"\xff")
        self.ada.add("turns", plain)
        self.ada.shared_set("turns").add(turn)
        self.assertEqual(self.ada.get("chat"), [plain, "text", b"\xff"])
        self.assertEqual(self.ada.get("turns"), [plain])
        with self.assertRaisesRegex(waggle.Rejected, "register_encoder"):
            self.ada.put("z", 1j)
        waggle.register_encoder(complex, lambda z: [z.real, z.imag])
        self.ada.put("z", {"z": 1j})
        self.assertEqual(self.ada.get("z"), {"z": [0, 1]})

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "pydantic is not installed")
    def test_a_pydantic_model_is_encoded(self) -> None:
        pydantic = importlib.import_module("pydantic")
        model = pydantic.create_model("Plan", day=(datetime.date, ...))
        self.ada.put("plan", model(day="2030-01-31"))
        self.assertEqual(self.ada.get("plan"), {"day": "2030-01-31"})

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "pydantic is not installed")
    def test_the_sets_of_a_model_are_sorted(self) -> None:
        pydantic = importlib.import_module("pydantic")
        model = pydantic.create_model("Teams", teams=(dict[str, list[set[str]]], ...))
        self.ada.put("teams", model(teams={"north": [set("qwertzuiop")]}))
        self.assertEqual(self.ada.get("teams"), {"teams": {"north": [sorted("qwertzuiop")]}})

    def test_a_set_of_items_without_an_order_is_sorted(self) -> None:
        self.ada.put("mixed", {"items": {"b", 1, frozenset("yx"), "a"}})
        self.assertEqual(self.ada.get("mixed"), {"items": ["a", "b", 1, ["x", "y"]]})

    def test_keys_of_dicts_are_encoded_like_values(self) -> None:
        color = enum.Enum("color", {"RED": "red"})
        day, one = datetime.date(2030, 1, 31), uuid.UUID(int=1)
        self.ada.put("k", [{color.RED: {day: Turn("ada", day)}, one: 1, 2: None}])
        turns = {"2030-01-31": {"speaker": "ada", "at": "2030-01-31"}}
        self.assertEqual(self.ada.get("k"), [{"red": turns, str(one): 1, "2": None}])
        for value in ({color.RED: 1, "red": 2}, {(1, 2): 3}):
            with self.assertRaisesRegex(waggle.Rejected, "key"):
                self.ada.put("k", value)

    def test_amounts_add_up_exactly(self) -> None:
        for amount in (0.1 + 0.2, Decimal("0.000000000000000001"), -0.27):
            self.ada.incr("cost", amount)
        self.assertEqual(self.ada.get_record("cost")["decimal"], "0.030000000000000001")

    def test_an_amount_that_is_too_small_is_refused(self) -> None:
        with self.assertRaisesRegex(waggle.Rejected, "18 decimal places"):
            self.ada.incr("cost", 1e-19)

    def test_a_round_adds_decimal_and_float_offers(self) -> None:
        offers = [waggle.Offer("cost", Decimal("0.300000000000000001"), "counter")]
        self.enterContext(waggle.Agent("eve", self.hive, swarm="s", timeout=program.PATIENCE,
                                       on_state_request=lambda _: offers))
        self.ada.offer("cost", Decimal("0.03"), crdt="counter")
        self.bob.offer("cost", 0.01 / 3, crdt="counter")
        self.ada.sync("cost")
        self.assertEqual(self.ada.get_record("cost")["decimal"], "0.333333333333333331")

    def test_a_task_gets_large_results_and_its_trace(self) -> None:
        ids = [f"part{number}" for number in range(12)]
        for task_id in ids:
            self.ada.task_add("part", task_id=task_id)
            with self.bob.next_task() as task:
                task.result = task_id + "x" * 250_000
        self.ada.task_add("sum", task_id="sum", after=ids, traceparent=TRACE,
                          not_before=datetime.datetime(2020, 1, 1))
        with self.bob.next_task() as task:
            self.assertEqual(task.traceparent, TRACE)
            self.assertEqual(task.results, {one: one + "x" * 250_000 for one in ids})
        self.assertEqual([len(one["result"]) > 250_000 for one in self.ada.task_wait(ids).tasks],
                         [True] * 12)

    def test_a_cancelled_attempt_counts(self) -> None:
        async def work() -> None:
            async with waggle.AsyncAgent("eve", self.hive, swarm="s") as eve:
                self.assertEqual(await eve.update("n", lambda n: n + 1, 1), 2)
                with self.assertRaises(TimeoutError):
                    async with asyncio.timeout(None) as limit, eve.next_task():
                        limit.reschedule(0)
                        await asyncio.sleep(program.PATIENCE)

        self.ada.task_add("slow", task_id="slow", retries=0)
        asyncio.run(work())
        [task] = self.ada.task_wait("slow").tasks
        self.assertEqual((task["state"], task["why"]), ("dead", "CancelledError()"))

    def test_the_demo_keeps_its_promises(self) -> None:
        done = subprocess.run([sys.executable, "-B", DEMO], capture_output=True, text=True,
                              env=program.environment(WAGGLE=program.PROGRAM), timeout=150)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("deadline passed", done.stdout)


if __name__ == "__main__":
    program.main()
