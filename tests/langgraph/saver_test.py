"""The Python saver under real graphs: holds, sizes, pruning and faults."""

import asyncio
import contextlib
import contextvars
import functools
import importlib.util
import io
import itertools
import operator
import pathlib
import random
import re
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Annotated, Any, TypedDict
from unittest import mock

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import END, START, StateGraph
from langgraph.types import Command, Send, interrupt

import waggle
from program import PATIENCE, long_tier, main
from proxy import NEAR, Proxy
from swarm_case import SwarmCase
from waggle.langgraph import DamagedCheckpoint, WaggleSaver
from waggle.values import value_of

ROOT = pathlib.Path(__file__).resolve().parents[2]
CONFIG = {"configurable": {"thread_id": "t", "checkpoint_ns": ""}}
PAUSED_OWNER = """
import sys, waggle
from waggle.langgraph import WaggleSaver
saver = WaggleSaver(sys.argv[1], swarm=sys.argv[2])
try:
    with saver.hold("t", ttl=4):
        print("holding", flush=True)
        input()
        saver.put({"configurable": {"thread_id": "t"}},
                  {"id": "9", "channel_values": {}, "channel_versions": {}}, {}, {})
except waggle.Denied as error:
    print(error)
"""


class State(TypedDict):
    messages: Annotated[list, operator.add]


def one_step(saver, node=lambda state: {}):
    return StateGraph(State).add_node("node", node).add_edge(START, "node").compile(saver)


def put(saver, id, value, parent=None, metadata=None, config=CONFIG):
    """Without a value, the channel is left empty, as a delta channel is."""
    checkpoint = {"v": 4, "id": id, "ts": "", "channel_versions": {"c": id}, "versions_seen": {},
                  "channel_values": {} if value is None else {"c": value}}
    config = {"configurable": {**config["configurable"], "checkpoint_id": parent}}
    return saver.put(config, checkpoint, metadata or {}, {"c": id})


def latest(saver):
    found = saver.get(CONFIG)
    return found and found["channel_values"].get("c")


def noise(seed, size=100_000):
    return random.Random(seed).randbytes(size)


class Killed(BaseException):
    pass


def dying_after(saver, commits):
    """Ends a call between two commits, as a kill would."""
    call, counter = saver._connection._call, itertools.count()

    def guarded(op, *arguments):
        if op == "group" and next(counter) >= commits:
            raise Killed
        return call(op, *arguments)

    return mock.patch.object(saver._connection, "_call", guarded)


def stalling_after(saver, requests, meanwhile):
    """Runs `meanwhile` between two requests, as if the saver's process were paused there."""
    call, counter = saver._connection._call, itertools.count()

    def stalled(op, *arguments):
        if not op.startswith("claim") and next(counter) == requests:  # those are in the background
            meanwhile()
        return call(op, *arguments)

    return mock.patch.object(saver._connection, "_call", stalled)


class SaverCase(SwarmCase):
    def setUp(self):
        super().setUp()
        self.saver = self.opened()

    def opened(self, **options):
        return self.open(WaggleSaver, **options)

    def serve_alone(self, config=""):
        self.server = self.serve(config=config)
        self.saver = self.opened()

    def stored_bytes(self):
        """Of all chunks and records, whether they are detached or not."""
        return sum(len(value_of(one))
                   for one in self.saver._connection.scan("langgraph/data/*/*/*"))


class GraphTest(SaverCase):
    def test_the_manual_prints_what_its_comments_say(self):
        page = (ROOT / "docs/clients/langgraph.md").read_text()
        code = "".join(re.findall(r"^```python\n(.*?)^```", page, re.M | re.S))
        with (mock.patch.dict("os.environ", WAGGLE_COORDINATOR=self.endpoint,
                              WAGGLE_SWARM=self.swarm),
              contextlib.redirect_stdout(io.StringIO()) as printed):
            exec(code, {})
        self.assertEqual(printed.getvalue().splitlines(), re.findall(r"print\(.*  # (.*)", code))

    def test_sixty_tool_calls_of_20_kb_take_under_5_mib(self):
        def tool(state):
            return {"messages": [noise(len(state["messages"]), 10_000).hex()]}

        builder = StateGraph(State).add_node("model", lambda state: {"messages": ["call"]})
        builder.add_node(tool).add_edge(START, "model").add_edge("tool", "model")
        builder.add_conditional_edges(
            "model", lambda state: END if len(state["messages"]) > 120 else "tool")
        result = builder.compile(self.saver).invoke({"messages": []},
                                                    {**CONFIG, "recursion_limit": 200})
        self.assertLess(self.stored_bytes(), 5 * 2**20)
        self.assertLess(self.state_bytes(), 2**19)
        history = [*builder.compile(self.opened()).get_state_history(CONFIG)]
        self.assertEqual(len(history), 123)
        for step, state in enumerate(reversed(history[:-1])):
            self.assertEqual(state.values["messages"], result["messages"][:step])

    @long_tier
    def test_a_value_of_20_mib_and_a_record_with_many_channels_read_back(self):
        for id, value in enumerate((noise(1, 20 * 2**20), bytes(20 * 2**20))):
            put(self.saver, str(id), value)
            self.assertEqual(latest(self.opened()), value)
        values = {f"channel {n}": noise(n, 900) for n in range(1000)}
        versions = dict.fromkeys(values, 1)
        self.saver.put(CONFIG, {"id": "2", "channel_values": values, "channel_versions": versions},
                       {}, versions)
        self.saver.prune(["t"])
        self.assertEqual(self.opened().get(CONFIG)["channel_values"], values)

    def test_interrupts_subgraphs_and_parallel_tasks_resume_in_another_saver(self):
        def graph(saver):
            inner = one_step(None, lambda state: {"messages": [interrupt("approve?")]})
            builder = StateGraph(State).add_node("inner", inner).add_edge("work", "inner")
            builder.add_node("work", lambda n: {"messages": [n]})
            builder.add_conditional_edges(START, lambda _: [Send("work", n) for n in range(20)])
            return builder.compile(saver)

        self.assertIn("__interrupt__", graph(self.saver).invoke({"messages": []}, CONFIG))
        self.saver.prune(["t"])
        result = asyncio.run(graph(self.opened()).ainvoke(Command(resume="yes"), CONFIG))
        self.assertEqual(result["messages"], [*range(20), *range(20), "yes"])

    def test_the_saver_takes_no_uuid_from_a_program_that_fixes_their_sequence(self):
        with mock.patch("uuid.uuid4", side_effect=AssertionError):
            put(self.saver, "1", "value")
        self.assertEqual(latest(self.saver), "value")

    def test_forks_of_one_checkpoint_keep_their_own_values(self):
        graph = one_step(self.saver)
        graph.invoke({"messages": ["root"]}, CONFIG)
        root = graph.get_state(CONFIG).config
        forks = [graph.update_state(root, {"messages": [name]}) for name in "ab"]
        self.assertEqual([graph.get_state(fork).values["messages"] for fork in forks],
                         [["root", "a"], ["root", "b"]])

    def test_the_history_of_delta_channels_follows_forks_and_stops_at_values(self):
        def add(id, parent, value=None):
            config = put(self.saver, id, value, parent, {"counters_since_delta_snapshot": {"c": 1}})
            self.saver.put_writes(config, [("c", id), ("other", id)], "second", "b")
            self.saver.put_writes(config, [("c", noise(id, 2000))], "first", "a")
            return config

        def check(config, ancestors, **seed):
            writes = [write for id in ancestors
                      for write in (("first", "c", noise(id, 2000)), ("second", "c", id))]
            self.assertEqual(self.saver.get_delta_channel_history(config=config, channels=["c"]),
                             {"c": {"writes": writes, **seed}})

        ids = [f"{n:02}" for n in range(70)]
        configs = [add(id, parent, "seed" if id == "40" else None)
                   for id, parent in zip(ids, [None, *ids])]
        fork = add("50 fork", "20")
        check(configs[39], ids[:39])
        check(configs[43], ids[40:43], seed="seed")
        check(fork, ids[:21])
        check(CONFIG, ids[40:69], seed="seed")
        both = self.saver.get_delta_channel_history(config=CONFIG, channels=["c", "other"])
        self.assertEqual([write[2] for write in both["other"]["writes"]], ids[:69])
        with stalling_after(self.saver, 9, lambda: self.fail("too many requests")):
            check(configs[39], ids[:39])

    def test_a_sealed_thread_needs_its_group_key_and_is_deleted_whole(self):
        self.out("keys", "group", "team.group", "--for", "langgraph/*", coordinator=False)
        saver = self.opened(group_keys=[self.directory / "team.group"])
        put(saver, "1", noise(1))
        self.assertEqual(latest(saver), noise(1))
        self.assertRaisesRegex(waggle.Denied, "group_keys", latest, self.saver)
        saver.delete_thread("t")
        self.assertEqual(self.keys(), [])

    def test_a_thread_is_copied_and_a_run_is_deleted(self):
        first = put(self.saver, "1", noise(1), metadata={"run_id": "one"})
        self.saver.put_writes(first, [("c", noise(2))], "task")
        put(self.saver, "2", noise(3), "1", {"run_id": "two"})
        self.saver.copy_thread("t", "copy")
        copy = {"configurable": {"thread_id": "copy"}}
        self.assertEqual(*([(one.checkpoint, one.metadata, one.pending_writes)
                            for one in self.saver.list(config)] for config in (CONFIG, copy)))
        self.saver.delete_for_runs(["two"])
        put(self.saver, "3", "own", config=copy)
        self.assertRaisesRegex(waggle.Conflict, "of its own", self.saver.copy_thread, "t", "copy")
        self.assertEqual([one.checkpoint["id"] for one in self.saver.list(None)], ["3", "1", "1"])

    def test_a_thread_from_a_saver_with_text_versions_continues(self):
        source = InMemorySaver()
        one_step(source).invoke({"messages": [0]}, CONFIG)
        for one in reversed([*source.list(CONFIG)]):
            self.saver.put(one.parent_config or CONFIG, one.checkpoint, one.metadata,
                           one.checkpoint["channel_versions"])
        graph = one_step(self.saver, lambda state: {"messages": [len(state["messages"])]})
        for word in range(1, 9, 2):
            graph.invoke({"messages": [word]}, CONFIG)
        self.assertEqual(graph.get_state(CONFIG).values["messages"], [*range(9)])
        for version in ("9", "x"):
            self.assertRaises(waggle.Rejected, self.saver.get_next_version, version, None)


class OvertakingTest(SaverCase):
    """Turns keep runs apart, so these runs get none, as in a swarm with too many claims."""

    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch("waggle.langgraph._holds.Turn._take",
                                     side_effect=waggle.Overloaded("too many claims")))

    def say(self, word: object, config: Any = CONFIG) -> None:
        """Repeats its run if the background saves of another overtake it."""
        try:
            one_step(self.opened()).invoke({"messages": [word]}, config)
        except waggle.Conflict:
            self.say(word, config)

    def messages(self, config: Any = CONFIG) -> list[Any]:
        return list(one_step(self.saver).get_state(config).values["messages"])

    def elsewhere(self, *arguments: Any) -> None:
        """Calls a function outside the context of the current run."""
        contextvars.Context().run(*arguments)

    def test_of_runs_that_start_from_one_checkpoint_one_succeeds(self) -> None:
        def node(state: State) -> None:
            barrier.wait(PATIENCE)

        def say(saver: WaggleSaver, word: str) -> None:
            one_step(saver, node).invoke({"messages": [word]}, CONFIG, durability="exit")

        barrier, kept = threading.Barrier(4), []
        for turn in "ab":  # on a new thread, and on one that exists
            words = [f"{turn}{number}" for number in range(4)]
            with ThreadPoolExecutor(4) as pool:
                runs = [*map(functools.partial(pool.submit, say),
                             [self.saver, self.opened()] * 2, words)]
            self.assertCountEqual([type(run.exception()) for run in runs],
                                  [type(None), *[waggle.Conflict] * 3])
            kept += [word for word, run in zip(words, runs) if not run.exception()]
            self.assertEqual(self.messages(), kept)

    def test_a_run_that_another_has_overtaken_fails_and_says_what_it_has_saved(self) -> None:
        def node(state: State) -> State:
            self.until(lambda: durability == "exit" or self.saver.get(CONFIG), "the first save")
            self.elsewhere(self.say, "second")
            return {"messages": [interrupt("?") if ending == "interrupt" else "lost"]}

        for durability, ending in itertools.product(("sync", "async", "exit"),
                                                    ("end", "interrupt", "subgraph")):
            graph = one_step(self.saver, one_step(None, node) if ending == "subgraph" else node)
            self.saver.delete_thread("t")
            with (self.assertRaisesRegex(waggle.Conflict, "another run.*hold")
                  if durability == "exit"
                  else self.assertRaisesRegex(waggle.Denied, "another run.*steps are saved")):
                graph.invoke({"messages": []}, CONFIG, durability=durability)
            asyncio.run(one_step(self.saver).ainvoke({"messages": ["again"]}, CONFIG))
            self.assertEqual(self.messages(), ["second", "again"])

    def test_forks_overtake_other_runs_but_not_each_other(self) -> None:
        def run(config: Any, meanwhile: Any) -> list[Any]:
            graph = one_step(self.saver, lambda state: self.elsewhere(self.say, "b", meanwhile))
            return list(graph.invoke({"messages": ["a"]}, config, durability="sync")["messages"])

        self.say("root")
        root = one_step(self.saver).get_state(CONFIG).config
        self.say("left behind")
        self.assertEqual(run(root, root), ["root", "a"])
        self.assertEqual(self.messages(), ["root", "a"])
        self.assertRaises(waggle.Denied, run, CONFIG, root)
        self.assertEqual(self.messages(), ["root", "b"])
        self.assertRaises(waggle.Conflict, run, root, CONFIG)

    def test_an_update_that_a_run_has_overtaken_fails_and_can_be_repeated(self) -> None:
        def route(state: State) -> str:  # an update calls it between its read and its writes
            if meanwhile:
                self.elsewhere(self.say, meanwhile.pop())
            return END

        def blocking(config: Any) -> None:
            graph.update_state(config, {"messages": ["update"]}, "node")

        def with_asyncio(config: Any) -> None:
            asyncio.run(graph.aupdate_state(config, {"messages": ["update"]}, "node"))

        builder = StateGraph(State).add_node("node", lambda state: {}).add_edge(START, "node")
        graph = builder.add_conditional_edges("node", route).compile(self.saver)
        for update in blocking, with_asyncio:
            self.saver.delete_thread("t")
            kept = []
            for word in "ab":  # on a new thread, and on one that exists
                meanwhile = [word]
                self.assertRaisesRegex(waggle.Conflict, "another run.*hold", update, CONFIG)
                self.assertNotIn("update", [value[0] for one in self.saver.list(CONFIG)
                                            for _, _, value in one.pending_writes if value])
                kept.append(word)
                self.assertEqual(self.messages(), kept)
            older = graph.get_state(CONFIG).config
            self.say("c")
            update(CONFIG)
            self.assertEqual(self.messages(), ["a", "b", "c", "update"])
            update(older)
            self.assertEqual(self.messages(), ["a", "b", "update"])

    def test_a_process_whose_clock_is_behind_the_thread_is_refused(self) -> None:
        graph, words = one_step(self.saver), {"messages": ["lost"]}
        self.say("root")
        root = graph.get_state(CONFIG).config
        with mock.patch("langgraph.checkpoint.base.id._last_v6_timestamp", 2**59):  # in 3409
            self.say("ahead")
        for config in CONFIG, root:
            for durability in "sync", "async", "exit":
                self.assertRaisesRegex(waggle.Rejected, "clock", graph.invoke, words, config,
                                       durability=durability)
            self.assertRaisesRegex(waggle.Rejected, "clock", graph.update_state, config, words)
        self.assertEqual(self.messages(), ["root", "ahead"])

    def test_no_run_hides_between_the_steps_of_an_update(self) -> None:
        class Overtaken(WaggleSaver):
            def put(self, *arguments: Any) -> Any:
                config = super().put(*arguments)
                overtake("put")
                return config

            def get_tuple(self, config: Any) -> Any:
                found = super().get_tuple(config)
                overtake("get")
                return found

        def overtake(after: str) -> None:
            if meanwhile == [after]:
                self.elsewhere(self.say, meanwhile.pop())

        def blocking(steps: Any) -> Any:
            return graph.bulk_update_state(CONFIG, steps)

        def with_asyncio(steps: Any) -> Any:
            return asyncio.run(graph.abulk_update_state(CONFIG, steps))

        graph = one_step(self.open(Overtaken))
        first, second = ([({"messages": [word]}, "node", None)] for word in "12")
        for update in blocking, with_asyncio:
            self.saver.delete_thread("t")
            meanwhile = []
            last = update([[({"messages": ["0"]}, "__input__", None)], first, second])
            self.assertEqual(self.messages(), ["1", "2"])
            for after, steps in ("put", [first, second]), ("get", [[(None, "__copy__", None)]]):
                meanwhile = [after]
                self.assertRaisesRegex(waggle.Conflict, "another run", update, steps)
            self.assertEqual(self.messages(), ["1", "2", "1", "put", "get"])
            graph.update_state(last, {"messages": ["fork"]}, "node")
            self.assertEqual(self.messages(), ["1", "2", "fork"])

    def test_reads_and_sweeps_do_not_overtake_a_run(self) -> None:
        def node(state: State) -> State:
            self.elsewhere(self.messages)
            self.out("state", "rm", "langgraph/data/t/generation")  # as a sweep does
            return {"messages": ["answer"]}

        self.out("keys", "group", "team.group", "--for", "langgraph/*", coordinator=False)
        for keys in [], [self.directory / "team.group"]:
            self.saver.delete_thread("t")
            self.saver = self.opened(group_keys=keys)
            one_step(self.saver, node).invoke({"messages": []}, CONFIG, durability="sync")
            self.assertEqual(self.messages(), ["answer"])


class HoldTest(SaverCase):
    def test_writers_that_hold_the_thread_lose_no_message(self):
        def say(saver, word):
            with saver.hold(CONFIG, wait=PATIENCE):
                one_step(saver).invoke({"messages": [word]}, CONFIG)

        async def say_async(saver, word):
            async with saver.ahold("t", wait=PATIENCE):
                await one_step(saver).ainvoke({"messages": [word]}, CONFIG)

        async def say_all():
            await asyncio.gather(*map(say_async, savers, range(20, 40)))

        savers = [self.saver, self.opened()] * 10
        with ThreadPoolExecutor(4) as pool:
            blocking = pool.map(say, savers, range(20))
            asyncio.run(say_all())
            [*blocking]
        self.assertCountEqual(one_step(self.saver).get_state(CONFIG).values["messages"], range(40))

    def test_every_write_of_a_blocking_run_carries_the_token(self):
        def graph(node):
            builder = StateGraph(State).add_node("inner", one_step(None)).add_node("work", node)
            builder.add_conditional_edges(START, lambda _: [Send("work", n) for n in range(3)])
            return builder.add_edge("work", "inner").compile(self.saver)

        def slow(n):
            time.sleep(0.05)
            return {"messages": [n]}

        for mode, durability in zip(("values", "messages", "custom"), ("sync", "async", "exit")):
            config = {"configurable": {"thread_id": mode}}
            with self.saver.hold(config):
                [*graph(slow).stream({"messages": []}, config, stream_mode=mode, subgraphs=True,
                                     durability=durability)]
                self.saver.get_tuple(config)
            self.assertEqual(config, {"configurable": {"thread_id": mode}})
            self.assertEqual(graph(slow).get_state(config).values["messages"], 2 * [0, 1, 2])

        def after_the_claim(n):
            self.waggle("claim", "release", "langgraph/thread/t", "--token", held.token)
            return {"messages": ["stale"]}

        with self.assertRaises(waggle.Denied), self.saver.hold("t") as held:
            graph(after_the_claim).invoke({"messages": []}, CONFIG, durability="sync")
        self.assertEqual(graph(slow).get_state(CONFIG).values["messages"], [])

    def test_a_hold_in_the_context_of_a_block_waits_unless_it_is_nested(self):
        async def turn(wait=PATIENCE):
            async with self.saver.ahold("t", wait=wait) as held:
                return held.token

        async def reply():
            async with self.saver.ahold("t", wait=PATIENCE):
                yield

        async def run():
            async with self.saver.ahold("t") as held:
                background = asyncio.create_task(turn())
                for nested in (turn("24h"), asyncio.create_task(turn(0.1))):
                    with self.assertRaisesRegex(waggle.Conflict, "inside another"):
                        await nested
            self.assertGreater(await background, held.token)
            async for _ in reply():
                break
            await turn()

        asyncio.run(run())

    def test_a_held_thread_refuses_every_other_writer(self):
        other = self.opened()
        with self.saver.hold("t"), ThreadPoolExecutor(1) as elsewhere:
            config = put(self.saver, "1", "mine")
            with self.assertRaisesRegex(waggle.Conflict, "inside another"), self.saver.hold("t"):
                self.fail("the thread was held twice")
            for saver, (error, call) in itertools.product((self.saver, other), (
                    (waggle.Conflict, lambda saver: self.enterContext(saver.hold("t"))),
                    (waggle.Conflict, lambda saver: saver.prune(["t"])),
                    (waggle.Denied, lambda saver: put(saver, "2", "theirs")),
                    (waggle.Denied, lambda saver: saver.put_writes(config, [("c", 1)], "task")),
                    (waggle.Denied, lambda saver: saver.delete_thread("t")))):
                self.assertRaises(error, elsewhere.submit(call, saver).result)
            elsewhere.submit(other.sweep).result()
            self.saver.prune(["t"])
        self.assertEqual(latest(other), "mine")
        put(other, "2", "theirs")

    def test_savers_with_one_key_exclude_each_other(self):
        self.swarm = "default"
        self.issue_keys("ada")
        self.serve("--memory", "--key", "hive.key")
        keys = {"key": self.directory / "ada.key",
                "coordinator_key": self.directory / "hive.key.pub"}
        agents = [self.enterContext(waggle.Agent("ada", self.endpoint, any_instance=True,
                                                 timeout=PATIENCE, **keys)) for _ in range(2)]
        self.assertEqual([agent.id for agent in agents], ["ada", "ada~2"])
        savers = [self.enterContext(WaggleSaver(agent)) for agent in agents]
        with savers[0].hold("t"), ThreadPoolExecutor(1) as elsewhere:
            for saver in savers:
                attempt = elsewhere.submit(self.enterContext, saver.hold("t"))
                self.assertRaises(waggle.Conflict, attempt.result)
            put(savers[0], "1", "mine")
        self.assertEqual(latest(savers[1]), "mine")

    def test_a_paused_owner_loses_the_thread_and_its_late_checkpoint(self):
        owner = self.enterContext(subprocess.Popen(
            [sys.executable, "-c", PAUSED_OWNER, self.endpoint, self.swarm],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(owner.kill)
        self.assertEqual(owner.stdout.readline(), "holding\n")
        owner.send_signal(signal.SIGSTOP)
        with self.saver.hold("t", wait=PATIENCE):
            put(self.saver, "1", "in time")
        owner.send_signal(signal.SIGCONT)
        self.assertIn("this run no longer holds it", owner.communicate("\n", PATIENCE)[0])
        self.assertEqual(latest(self.saver), "in time")

    def test_a_cancelled_wait_does_not_take_the_thread(self):
        async def wait_briefly():
            async with asyncio.timeout(0.3), self.opened().ahold("t", wait=PATIENCE):
                self.fail("the thread was held twice")

        with ThreadPoolExecutor(1) as elsewhere, self.saver.hold("t"):
            self.assertRaises(TimeoutError, elsewhere.submit(asyncio.run, wait_briefly()).result)
        with self.saver.hold("t", wait=10):
            put(self.saver, "1", "free")

    def test_a_saver_keeps_nothing_of_other_threads(self):
        with self.saver.hold("t"):
            put(self.opened(), "1", noise(1), config={"configurable": {"thread_id": "other"}})
            self.assertEqual(self.json("agent", "ls")["agents"], [])
        self.assertIsNotNone(self.saver.get({"configurable": {"thread_id": "other"}}))
        self.assertEqual(self.saver._cache._threads, {})

    def test_a_hold_outlasts_an_outage_longer_than_its_ttl(self):
        self.serve_alone()
        with self.saver.hold("t", ttl=4) as held:
            self.server.signal(signal.SIGKILL)
            self.server.wait()
            time.sleep(5)
            self.serve(listen=self.endpoint)
            time.sleep(5)
            put(self.saver, "1", "still mine")
        self.assertFalse(held.lost)

    def test_a_stream_that_runs_in_changing_contexts_carries_the_token_in_its_config(self):
        def stream():
            with self.saver.hold("t") as held:
                yield
                yield from one_step(self.saver).stream({"messages": ["hello"]}, held.config)

        items = stream()
        while contextvars.copy_context().run(next, items, "end") != "end":
            pass
        state = one_step(self.saver).get_state(CONFIG)
        self.assertEqual((state.values["messages"], state.next), (["hello"], ()))
        self.assertNotIn("waggle", str(state.metadata))

    def test_a_run_that_outlives_its_block_is_fenced_but_later_work_is_not(self):
        def hold_and_put():
            put(self.saver, "y", "unheld")
            with self.saver.hold("t"):
                put(self.saver, "z", "later")

        with self.saver.hold("t"):
            context = contextvars.copy_context()
            run = one_step(self.saver).stream({"messages": []}, CONFIG, stream_mode="values",
                                              durability="sync")
            next(run)
        self.assertRaises(waggle.Denied, list, run)
        context.run(hold_and_put)
        self.assertEqual(latest(self.saver), "later")


class EndOfHoldTest(SaverCase):
    def setUp(self):
        super().setUp()
        builder = StateGraph(State).add_node("model", lambda state: {"messages": ["answer"]})
        builder.add_node("approve", lambda state: {"messages": [interrupt("send?")]})
        self.graph = builder.add_edge(START, "model").add_edge("model", "approve").compile(
            self.saver)

    def assert_interrupted(self, config):
        state = self.graph.get_state(config)
        self.assertEqual((state.values["messages"], len(state.interrupts)), (["answer"], 1))

    def test_what_a_stream_has_delivered_is_saved(self):
        async def leave(config, durability, is_cancelled):
            async with self.saver.ahold(config):
                async for _, event in self.graph.astream(
                        {"messages": []}, config, durability=durability,
                        stream_mode=["messages", "updates"]):
                    if "__interrupt__" in event:
                        break
                if is_cancelled:
                    asyncio.current_task().cancel()

        async def leave_and_wait(config, *arguments):
            await asyncio.wait([asyncio.create_task(leave(config, *arguments))])
            async with self.saver.ahold(config, wait=PATIENCE):
                self.assert_interrupted(config)

        for case in itertools.product(("sync", "async", "exit"), (False, True)):
            asyncio.run(leave_and_wait({"configurable": {"thread_id": str(case)}}, *case))
        with self.saver.hold(CONFIG):
            stream = self.graph.stream({"messages": []}, CONFIG)
            next(event for event in stream if "__interrupt__" in event)
        self.assert_interrupted(CONFIG)

    def test_an_open_stream_that_saves_at_its_exit_is_saved_and_stopped(self):
        options = {"durability": "exit", "stream_mode": ["messages", "updates"]}

        async def leave(config):
            async with self.saver.ahold(config):
                stream = self.graph.astream({"messages": []}, config, **options)
                while "__interrupt__" not in (await anext(stream))[1]:
                    pass
            self.assert_interrupted(config)
            await stream.aclose()
            with self.assertRaisesRegex(waggle.Rejected, "use ahold"), self.saver.hold(config):
                await anext(stream := self.graph.astream({"messages": []}, config, **options))

        asyncio.run(leave({"configurable": {"thread_id": "asyncio"}}))
        with self.saver.hold(CONFIG):
            stream = self.graph.stream({"messages": []}, CONFIG, durability="exit")
            next(stream)
        self.assertEqual(self.graph.get_state(CONFIG).values, {"messages": ["answer"]})
        self.assertRaises(waggle.Denied, list, stream)

    def test_the_block_reports_a_run_that_missed_the_turn_of_an_open_stream(self):
        with self.assertRaisesRegex(waggle.Conflict, "another run"), self.saver.hold(CONFIG):
            stream = self.graph.stream({"messages": []}, CONFIG, durability="exit")
            next(stream)
            self.graph.invoke({"messages": []}, CONFIG)

    def test_an_open_stream_of_an_unknown_langgraph_is_a_warning(self):
        loops = "waggle.langgraph._loops."
        for change in (mock.patch(loops + "Loops.add"),
                       mock.patch(loops + "attrgetter", side_effect=AttributeError)):
            self.saver.delete_thread("t")
            with change, self.assertLogs("waggle", "WARNING"), self.saver.hold(CONFIG):
                stream = self.graph.stream({"messages": []}, CONFIG, durability="sync")
                next(event for event in stream if "__interrupt__" in event)
            self.assert_interrupted(CONFIG)

    def test_a_run_may_end_with_nothing_to_save(self):
        graph = one_step(self.saver, one_step(None))
        with self.saver.hold(CONFIG), self.assertRaisesRegex(Exception, "no input"):
            graph.invoke(None, CONFIG, durability="exit")
        for given in ({"messages": []}, None):
            with self.saver.hold(CONFIG):
                graph.invoke(given, CONFIG, durability="exit")
        self.assertEqual(len([*self.saver.list(CONFIG)]), 1)

    def test_the_block_waits_for_a_save_that_is_queued_behind_a_node(self):
        builder = StateGraph(State).add_node("approve", lambda state: interrupt(time.sleep(0.05)))
        builder.add_node("slow", lambda state: time.sleep(0.3))
        self.graph = builder.add_edge(START, "approve").add_edge(START, "slow").compile(self.saver)
        with self.saver.hold(CONFIG):
            stream = self.graph.stream({"messages": ["answer"]}, {**CONFIG, "max_concurrency": 1})
            next(event for event in stream if "__interrupt__" in event)
        self.assert_interrupted(CONFIG)

    def test_the_block_reports_the_failed_save_of_its_latest_run(self):
        def leave():
            with mock.patch.object(self.saver.serde, "dumps_typed", side_effect=OSError("failed")):
                next(self.graph.stream({"messages": []}, CONFIG))

        with self.assertRaisesRegex(OSError, "failed"), self.saver.hold(CONFIG):
            leave()
        with self.saver.hold(CONFIG):
            leave()
            self.graph.invoke({"messages": []}, CONFIG)

    def test_a_hold_ends_when_its_block_is_closed_without_a_loop(self):
        block, loop = self.saver.ahold("t"), asyncio.new_event_loop()
        loop.run_until_complete(block.__aenter__())
        loop.close()
        self.assertRaises(RuntimeError, block.__aexit__(None, None, None).send, None)
        with self.saver.hold("t", wait=PATIENCE):
            pass

    def test_no_config_keeps_the_token(self):
        with self.saver.hold(CONFIG) as held:
            *_, event = one_step(self.saver).stream({"messages": []}, held.config,
                                                    stream_mode="checkpoints")
        for config in (held.config, event["config"]):
            one_step(self.saver).invoke({"messages": ["later"]}, config)
            with self.saver.hold(CONFIG):
                one_step(self.saver).update_state(config, {"messages": ["later"]})


class CleanUpTest(SaverCase):
    def fill(self):
        for id in range(8):
            config = put(self.saver, str(id), noise(id, 300_000), str(id - 1) if id else None)
            self.saver.put_writes(config, [("c", noise(-id - 1, 5000))], "task")

    def each_kill(self, call):
        """Yields after each possible interruption of the call."""
        for commits in itertools.count():
            self.fill()
            try:
                with dying_after(self.saver, commits):
                    call()
                return self.assertGreater(commits, 2)
            except Killed:
                yield commits

    def test_an_interrupted_deletion_shows_nothing_and_is_finished_later(self):
        for commits in self.each_kill(lambda: self.saver.delete_thread("t")):
            self.assertEqual(len([*self.opened().list(None)]), 0 if commits else 8)
            self.opened().sweep() if commits % 2 else self.opened().delete_thread("t")
            self.assertEqual(self.keys(), [])

    def test_a_thread_that_is_created_again_inherits_nothing(self):
        self.fill()
        with dying_after(self.saver, 1):
            self.assertRaises(Killed, self.saver.delete_thread, "t")
        put(self.opened(), "0", "new")
        self.assertEqual([(one.checkpoint["id"], one.pending_writes)
                          for one in self.saver.list(CONFIG)], [("0", [])])
        self.assertEqual(self.keys("*/chunk/*"), [])

    def test_a_stalled_call_does_not_revive_a_thread_that_was_deleted_meanwhile(self):
        def write_and_begin_to_delete(id):
            put(self.saver, id, "deleted")
            with dying_after(self.saver, 1):
                self.assertRaises(Killed, self.saver.delete_thread, "t")

        stalled = self.opened()
        for call in (lambda: put(stalled, "0", "new"), lambda: stalled.delete_thread("t"),
                     stalled.sweep):
            for requests in itertools.count():
                write_and_begin_to_delete("1")
                meanwhile = mock.Mock(side_effect=lambda: write_and_begin_to_delete("2"))
                with stalling_after(stalled, requests, meanwhile):
                    call()
                put(stalled, "0", "new")
                self.assertEqual([one.checkpoint["id"] for one in self.saver.list(CONFIG)], ["0"])
                if not meanwhile.called:
                    break
            self.assertGreater(requests, 2)

    def test_an_interrupted_prune_leaves_whole_checkpoints_and_is_finished_later(self):
        self.fill()
        self.saver.prune(["t"])
        pruned = self.keys()
        self.assertLess(len(pruned), 130)
        for _ in self.each_kill(lambda: self.saver.prune(["t"])):
            for one in self.opened().list(CONFIG):
                id = int(one.checkpoint["id"])
                self.assertEqual(one.checkpoint["channel_values"]["c"], noise(id, 300_000))
                self.assertEqual(len(one.pending_writes), 1)
            self.saver.prune(["t"])
            self.assertEqual(self.keys(), pruned)

    def test_an_interrupted_put_shows_nothing_and_its_chunks_are_swept(self):
        put(self.saver, "1", "small")
        with dying_after(self.saver, 2):
            self.assertRaises(Killed, put, self.saver, "2", noise(1, 2_000_000))
        self.assertEqual(latest(self.opened()), "small")
        self.assertNotEqual(self.keys("*/chunk/*"), [])
        self.saver.sweep()
        self.assertEqual((self.keys("*/chunk/*"), latest(self.saver)), ([], "small"))

    def test_a_writer_sends_again_the_chunks_that_another_has_pruned(self):
        put(self.saver, "1", noise(1))
        put(self.saver, "2", noise(2))
        self.opened().prune(["t"])
        put(self.saver, "3", noise(1))
        self.assertEqual(latest(self.opened()), noise(1))

    def test_readers_see_whole_checkpoints_while_the_holder_writes_and_prunes(self):
        def write():
            with self.saver.hold("t"):
                for id in range(1, 40):
                    put(self.saver, f"{id:02}", noise(id))
                    self.saver.prune(["t"])

        put(self.saver, "00", noise(0))
        reader = self.opened()
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(write)
            while not writing.done():
                found = reader.get(CONFIG)
                self.assertEqual(found["channel_values"]["c"], noise(int(found["id"])))
            writing.result()

    def test_threads_are_listed_in_pages(self):
        async def listed(**options):
            return [one.thread_id async for one in self.saver.alist_threads(**options)]

        self.assertEqual([*self.saver.list_threads()], [])
        ids = ["", "a/b", "*#%41", "ä" * 200, "ä" * 201, "😀"]
        for id in (*ids, "deleted"):
            put(self.saver, "1", "value", config={"configurable": {"thread_id": id}})
        self.saver.delete_thread("deleted")
        found = [*self.saver.list_threads()]
        self.assertCountEqual([one.thread_id for one in found], ids)
        self.assertEqual(min(found, key=lambda one: one.updated_at).thread_id, "")
        for one, following in itertools.pairwise(found):
            self.assertEqual(asyncio.run(listed(after=one.thread_id, limit=1)),
                             [following.thread_id])

    def test_an_idle_thread_expires_and_later_writers_free_it(self):
        brief, threads = self.opened(thread_ttl=0.5), self.saver.list_threads
        with brief.hold("t"):
            put(brief, "1", "held")
            with brief.hold("idle"):
                put(brief, "1", noise(1), config={"configurable": {"thread_id": "idle"}})
            self.until(lambda: [one.thread_id for one in threads()] == ["t"], "the expiry")
            put(self.opened(thread_ttl="1h"), "2", "renewed")
        self.assertEqual(self.keys("langgraph/data/idle/*"), [])
        self.assertEqual(self.json("state", "get", "langgraph/thread/t")["metadata"],
                         {"~ttl_ms": "3600000"})
        self.assertRaises(waggle.Rejected, self.opened, thread_ttl=0)

    def test_a_run_whose_thread_has_expired_saves_its_whole_state_or_nothing(self):
        def expire(state):
            if durability in (None, "exit"):
                put(brief, "0", "starts the time to live, which this run has not done")
            self.until(lambda: not [*self.saver.list_threads()], "the expiry")
            return {"messages": ["late"]}

        brief, durability = self.opened(thread_ttl=0.5), None
        graph = one_step(self.saver, expire)
        graph.invoke({"messages": ["early"]}, CONFIG, durability="sync")
        self.assertEqual(graph.get_state(CONFIG).values, {"messages": ["early", "late"]})
        delta = importlib.util.find_spec("langgraph.channels.delta")
        if not delta:
            self.skipTest("delta channels need LangGraph 1.2")
        channel = importlib.import_module(delta.name).DeltaChannel(
            lambda old, writes: sum(writes, old or []))
        builder = StateGraph(TypedDict("Deltas", {"messages": Annotated[list, channel]}))
        builder.add_node("node", lambda state: expire(state) if state["messages"][-1] else {})
        builder.add_edge(START, "node")
        for durability in ("sync", "async", "exit"):
            self.saver.delete_thread("t")
            builder.compile(self.saver).invoke({"messages": [False]}, CONFIG, durability=durability)
            with self.assertRaisesRegex(waggle.NotFound, "has expired.*'messages'.*hold"):
                builder.compile(brief).invoke({"messages": [True]}, CONFIG, durability=durability)
            self.assertEqual([*self.saver.list(CONFIG)], [])

    def expire(self, state):
        """A node during which the thread expires."""
        self.out("state", "rm", "langgraph/thread/t")

    def test_a_run_that_pauses_after_its_thread_has_expired_can_be_resumed(self):
        def ask(state):
            self.expire(state)
            return {"messages": [interrupt("first?"), interrupt("second?")]}

        for node, later in itertools.product((ask, one_step(None, ask)), ("sync", "exit")):
            self.saver.delete_thread("t")
            graph = one_step(self.saver, node)
            graph.invoke({"messages": ["early"]}, CONFIG, durability="sync")
            graph.invoke(Command(resume="a"), CONFIG, durability=later)
            self.assertEqual([one.value for one in graph.get_state(CONFIG).interrupts], ["second?"])
            result = graph.invoke(Command(resume="b"), CONFIG)
            self.assertEqual(result["messages"][-3:], ["early", "a", "b"])

    def test_a_breakpoint_in_a_subgraph_restores_the_expired_parent_as_it_was_saved(self):
        inner = StateGraph(State).add_node("slow", self.expire).add_node("send", lambda state: {})
        inner = inner.add_edge(START, "slow").add_edge("slow", "send").compile(
            interrupt_before=["send"])
        graph = one_step(self.saver, lambda state: state["messages"].clear() or inner.invoke(state))
        graph.invoke({"messages": ["early"]}, CONFIG, durability="sync")
        state = graph.get_state(CONFIG)
        self.assertEqual((state.values, state.next), ({"messages": ["early"]}, ("node",)))

    def test_a_subgraph_restores_an_expired_thread_but_not_a_deleted_one(self):
        def pause_after(*steps, ttl="1h"):
            saver, saved = self.opened(thread_ttl=ttl), []
            put_writes = saver.put_writes
            saver.put_writes = functools.wraps(put_writes)(
                lambda *arguments: saved.append(put_writes(*arguments)))

            def slow(state):
                # LangGraph does not wait for them, and a prune holds the thread against them.
                self.until(lambda: len(saved) == 2, "the pending writes of both graphs' inputs")
                for step in steps:
                    step()

            inner = StateGraph(State).add_sequence([("slow", slow), ("send", lambda state: {})])
            inner = inner.add_edge(START, "slow").compile(interrupt_before=["send"])
            graph = one_step(saver, inner)
            graph.invoke({"messages": ["early"]}, CONFIG, durability="sync")
            return graph.get_state(CONFIG).next

        def prune_and_expire():
            self.opened().prune(["t"])
            self.out("state", "put", "langgraph/thread/t", "x", "--ttl", "1ms")
            self.until(lambda: not self.keys("langgraph/thread/*"), "the expiry")

        def delete():
            self.opened().delete_thread("t")

        def forget():
            self.out("compact", "--history")

        self.assertEqual(pause_after(prune_and_expire), ("node",))
        for steps in ((delete,), (delete, forget), (prune_and_expire, self.saver.sweep, delete)):
            self.assertRaises(waggle.NotFound, pause_after, *steps)
            self.assertEqual([*self.saver.list(None)], [])
        for ttl in "1h", None:  # without the history, it might have been deleted
            self.assertRaises(waggle.NotFound, pause_after, prune_and_expire, forget, ttl=ttl)
        self.serve("--memory")  # it has no history
        self.assertRaises(waggle.NotFound, pause_after, lambda: self.out("compact"), delete)

    def test_an_interrupt_does_not_bring_a_deleted_thread_back(self):
        def ask(state):
            interrupt(self.saver.delete_thread("t"))

        for saver, node in itertools.product((self.saver, self.opened(thread_ttl="1h")),
                                             (ask, one_step(None, ask))):
            with self.assertRaisesRegex(waggle.NotFound, "deleted during this run"):
                one_step(saver, node).invoke({"messages": ["private"]}, CONFIG, durability="sync")
            self.assertEqual([*self.saver.list(None)], [])

    def test_a_subgraph_does_not_start_again_after_its_thread_has_expired(self):
        for inner, given in ((one_step(None, lambda _: interrupt("send?")), Command(resume="a")),
                             (one_step(True), {"messages": []})):
            one_step(self.saver, inner).invoke({"messages": []}, CONFIG)
            late = one_step(self.saver, lambda state: self.expire(state) or inner.invoke(state))
            self.assertRaises(waggle.NotFound, late.invoke, given, CONFIG, durability="sync")

    def test_a_failed_run_leaves_its_deleted_thread_empty(self):
        graph = one_step(self.saver, one_step(None, lambda _: self.saver.delete_thread("t") + 1))
        self.assertRaises(TypeError, graph.invoke, {"messages": []}, CONFIG, durability="sync")
        self.assertIsNone(self.saver.get(CONFIG))

    def test_a_checkpoint_without_its_ancestors_can_be_copied_but_not_made(self):
        deltas = {"counters_since_delta_snapshot": {"c": 1}}
        put(self.saver, "2", None, "1", {**deltas, "source": "loop"})
        self.saver.copy_thread("t", "copy")
        with self.assertRaisesRegex(waggle.NotFound, "lost checkpoint '1'"):
            put(self.saver, "3", None, "1", {**deltas, "source": "update"})

    def test_a_sweep_leaves_the_keys_of_others_alone(self):
        self.out("state", "put", "langgraph/data/users/1", "mine")
        nested = self.opened(prefix="langgraph/data/")
        put(nested, "1", noise(1))
        self.saver.sweep()
        self.assertEqual(latest(nested), noise(1))
        self.assertEqual(self.keys("*/users/*"), ["langgraph/data/users/1"])

    def test_sweeps_disturb_no_writer(self):
        def write(prefix):
            saver = self.opened()
            for id in range(6):
                put(saver, f"{prefix}{id}", noise(f"{prefix}{id}", 500_000))

        with ThreadPoolExecutor(2) as pool:
            writers = [pool.submit(write, prefix) for prefix in "ab"]
            while not all(one.done() for one in writers):
                self.saver.sweep()
                time.sleep(0.05)
        self.assertEqual([one.result() for one in writers], [None, None])
        self.assertEqual([one.checkpoint["channel_values"]["c"] == noise(one.checkpoint["id"],
                                                                         500_000)
                          for one in self.saver.list(CONFIG)], [True] * 12)

    def test_a_damaged_thread_does_not_stop_the_sweep_of_others(self):
        put(self.saver, "1", "value", config={"configurable": {"thread_id": "a"}})
        self.out("state", "put", self.keys("*/checkpoint/*")[0], "damage")
        self.fill()
        with dying_after(self.saver, 1):
            self.assertRaises(Killed, self.saver.delete_thread, "t")
        self.assertRaises(DamagedCheckpoint, self.saver.sweep)
        self.assertEqual(self.keys("langgraph/data/t/*"), [])

    def test_an_interrupted_deletion_of_a_run_leaves_none_of_its_writes(self):
        for id in range(100, 230):
            config = put(self.saver, str(id), "value", metadata={"run_id": "run"})
            self.saver.put_writes(config, [("c", 1)], "task")
        with dying_after(self.saver, 1):
            self.assertRaises(Killed, self.saver.delete_for_runs, ["run"])
        self.saver.delete_for_runs(["run"])
        self.assertEqual(self.keys("langgraph/data/*"), ["langgraph/data/t/not_cleared"])

    def test_a_run_that_a_delta_channel_needs_is_not_deleted(self):
        put(self.saver, "1", "snapshot", metadata={"run_id": "one"})
        put(self.saver, "2", None, "1",
            {"run_id": "two", "counters_since_delta_snapshot": {"c": [1, 1]}})
        self.assertRaisesRegex(waggle.Rejected, "later runs", self.saver.delete_for_runs, ["one"])
        self.assertEqual(len([*self.saver.list(CONFIG)]), 2)
        self.saver.delete_for_runs(["one", "two"])
        self.assertEqual([*self.saver.list(CONFIG)], [])

    def test_pruning_keeps_the_ancestors_of_a_delta_channel(self):
        delta = {"counters_since_delta_snapshot": {"c": [1, 1]}}
        for id, value in enumerate(["old", None, "snapshot", None, None]):
            put(self.saver, str(id), value, str(id - 1) if id else None, None if value else delta)
        self.saver.prune(["t"])
        self.assertEqual([one.checkpoint["id"] for one in self.saver.list(CONFIG)], ["4", "3", "2"])


class MergingPolicyTest(SaverCase):
    def test_values_stay_in_memory(self):
        self.serve_alone('[[policy]]\nprefix = ""\nstrategy = "merge"\n')
        config = {"configurable": {"thread_id": "t" * 500}}
        put(self.saver, "1" * 500, noise(1, 1_000_000), config=config)
        self.assertEqual(self.saver.get(config)["channel_values"]["c"], noise(1, 1_000_000))
        self.assertGreater(self.state_bytes(), 1_000_000)


class FaultTest(SaverCase):
    def test_a_full_swarm_refuses_a_checkpoint_whole_and_still_frees_threads(self):
        self.serve_alone('[limits]\nstate_bytes_max = "2MiB"\ndetached_bytes_max = "2MiB"\n')
        filler = self.directory / "filler"
        for free in (self.saver.prune, self.saver.delete_thread):
            put(self.saver, "0", noise(0))
            put(self.saver, "1", noise(1))
            with self.assertRaisesRegex(waggle.Overloaded, "detached_bytes_max"):
                put(self.opened(timeout=3), "2", noise(2, 4 * 2**20))
            self.assertEqual(latest(self.saver), noise(1))
            self.assertLess(self.stored_bytes(), 500_000)
            filler.write_bytes(noise(3, 2**20 - self.stored_bytes() // 2 - 1))
            for key in "ab":
                self.out("state", "put", key, "--file", filler, "--detach")
            filler.write_bytes(noise(3, 1_048_000))
            for key in "cd":  # so both limits are reached
                self.out("state", "put", key, "--file", filler)
            free("t")
            self.assertLess(self.stored_bytes(), 150_000)
            for key in "abcd":
                self.out("state", "rm", key)
            put(self.saver, "1", noise(1))

    def test_a_run_saves_nothing_after_a_failed_save(self):
        def fail():
            raise waggle.Unavailable("outage")

        builder = StateGraph(State).add_sequence(
            [(name, lambda state: {"messages": ["step"]}) for name in "abc"]).add_edge(START, "a")
        graph = builder.compile(self.saver)
        for requests in range(3, 14):
            config = {"configurable": {"thread_id": requests}}
            with stalling_after(self.saver, requests, fail):
                self.assertRaisesRegex(waggle.Unavailable, "outage", graph.invoke,
                                       {"messages": []}, config)
            steps = [one.metadata["step"] for one in self.saver.list(config)]
            self.assertEqual(steps[::-1], [*range(-1, len(steps) - 1)])
            result = graph.invoke(None if steps else {"messages": []}, config)
            self.assertEqual(result["messages"], ["step"] * 3)

    def test_a_refused_checkpoint_takes_its_early_writes_along(self):
        def refuse_after_early_writes(saver, config, checkpoint, *arguments):
            early = {"configurable": {**config["configurable"], "checkpoint_id": checkpoint["id"]}}
            saver.put_writes(early, [("messages", noise(1))], "task")
            with mock.patch.object(saver.serde, "dumps_typed", side_effect=waggle.Rejected("no")):
                return save(saver, config, checkpoint, *arguments)

        save = WaggleSaver.put
        with mock.patch.object(WaggleSaver, "put", refuse_after_early_writes):
            self.assertRaises(waggle.Rejected, one_step(self.saver).invoke, {"messages": []},
                              CONFIG, durability="exit")
        self.assertEqual(self.keys("*/writes/*") + self.keys("*/chunk/*"), [])

    def test_a_deletion_is_repeated_after_a_conflict(self):
        put(self.saver, "1", "value")
        with stalling_after(self.saver, 1, mock.Mock(side_effect=waggle.Conflict("written"))):
            self.saver.delete_thread("t")
        self.assertEqual(self.keys(), [])

    def test_a_missing_or_changed_key_is_named(self):
        for glob, damage, problem in (("*/chunk/*", ["rm"], "is missing"),
                                      ("*/chunk/*", ["put", "x"], "has changed"),
                                      ("*/checkpoint/*", ["put", "{}"], "has changed"),
                                      ("*/writes/*", ["put", "[1"], "has changed")):
            self.saver.put_writes(put(self.saver, "1", noise(1)), [("c", 1)], "task")
            key = self.keys(glob)[0]
            self.out("state", damage[0], key, *damage[1:])
            self.assertRaisesRegex(DamagedCheckpoint, f"{key}' {problem}", latest, self.saver)
            self.saver.delete_thread("t")

    def test_every_edit_of_a_record_is_noticed(self):
        self.saver.put_writes(put(self.saver, "1", noise(1)), [("c", noise(2))], "task")
        rng, client = random.Random(1), self.saver._connection
        for key in self.keys("*/checkpoint/*") + self.keys("*/writes/*"):
            text = client.get_record(key)["value"]
            for at in rng.sample(range(len(text)), 100):
                for edited in (text[:at], text[:at] + chr(ord(text[at]) ^ 1) + text[at + 1:]):
                    client.put(key, edited)
                    self.assertRaises(DamagedCheckpoint, latest, self.saver)
            client.put(key, text)

    def test_a_writer_sends_again_the_chunks_that_a_restore_has_lost(self):
        self.serve_alone()
        snapshot, restored = self.directory / "snapshot", self.directory / "restored"
        put(self.saver, "1", noise(1))
        self.out("snapshot", "save", snapshot, "--store", self.directory / "coordinator",
                 coordinator=False)
        put(self.saver, "2", noise(2), "1")
        self.server.end()
        self.out("snapshot", "restore", snapshot, "--store", restored, coordinator=False)
        self.serve("--data", restored, listen=self.endpoint)
        self.opened().put_writes(put(self.opened(), "1", noise(1)), [("c", 1)], "task")
        put(self.saver, "3", noise(2), "2")
        self.assertEqual(latest(self.opened()), noise(2))

    def test_a_writer_sends_again_the_chunks_that_a_revert_has_deleted(self):
        put(self.saver, "1", noise(1))
        revision = self.json("state", "get", "langgraph/thread/t")["version"]
        put(self.saver, "2", noise(2), "1")
        self.out("revert", "--by", "~client", "--since", revision)
        self.assertEqual(latest(self.saver), noise(1))
        put(self.saver, "3", noise(2), "1")
        self.assertEqual(latest(self.opened()), noise(2))

    def test_a_proxy_that_stalls_its_connections_fails_no_run(self):
        def stall():
            clients = [connection.new_client() for _ in range(4)]
            for client in clients:
                connection._run(client, '{"op":"get","keys":["key"]}')
            proxy.silence()

        port = int(self.endpoint.rpartition(":")[2])
        proxy = Proxy(NEAR, "127.0.0.1", [port])
        self.addCleanup(proxy.close)
        saver = self.enterContext(WaggleSaver(f"tcp://{NEAR}:{port}", swarm=self.swarm, timeout=2))
        connection = saver._connection
        stall()
        one_step(saver).invoke({"messages": [1]}, CONFIG)
        stall()
        put(saver, "z", "after a stall")
        self.assertEqual(latest(saver), "after a stall")

    def test_an_unreachable_coordinator_is_named_and_a_restart_is_survived(self):
        self.serve_alone()
        put(self.saver, "1", "kept")
        impatient = self.opened(timeout=1)
        self.server.signal(signal.SIGKILL)
        self.server.wait()
        for call in (lambda: latest(impatient), lambda: put(impatient, "2", "lost"),
                     impatient.hold("t").__enter__):
            self.assertRaisesRegex((waggle.Unavailable, waggle.Timeout), self.endpoint, call)
        self.serve(listen=self.endpoint)
        self.assertEqual(latest(self.saver), "kept")


if __name__ == "__main__":
    main()
