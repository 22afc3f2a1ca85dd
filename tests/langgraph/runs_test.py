"""How the Python saver tells runs apart, and makes them take turns."""

import asyncio
import contextlib
import contextvars
import itertools
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.config import get_stream_writer
from langgraph.errors import EmptyInputError
from langgraph.graph import START, StateGraph
from langgraph.types import Command, interrupt

import waggle
from program import PATIENCE, main
from saver_test import CONFIG, SaverCase, State, one_step
from waggle.langgraph import HeldThread, WaggleSaver

TURN = "langgraph/thread/t/turn"


def asking(saver: Any, depth: int = 0, persists: bool | None = None) -> Any:
    """A graph that adds a message and then interrupts, nested as a subgraph to the given depth."""
    builder = StateGraph(State).add_sequence([
        ("note", lambda state: {"messages": ["noted"]}),
        ("ask", lambda state: {"messages": [interrupt("?")]})]).add_edge(START, "note")
    graph = builder.compile(persists if depth else saver)
    for outer in reversed(range(depth)):
        graph = one_step(None if outer else saver, graph)
    return graph


def invoke(graph: Any, *arguments: Any, **options: Any) -> Any:
    return graph.invoke(*arguments, **options)


def ainvoke(graph: Any, *arguments: Any, **options: Any) -> Any:
    return asyncio.run(graph.ainvoke(*arguments, **options))


def elsewhere(*arguments: Any) -> Any:
    """Calls a function outside the current context, as another request would."""
    return contextvars.Context().run(*arguments)


class SubgraphTest(SaverCase):
    def test_a_run_and_its_subgraphs_are_one_writer_whatever_the_id(self) -> None:
        graph = asking(self.saver, 2)
        for number, (call, holds) in enumerate(itertools.product((invoke, ainvoke), (0, 1)), 1):
            for id in uuid.uuid4(), number:
                config = {"configurable": {"thread_id": id}}
                with self.saver.hold(config) if holds else contextlib.nullcontext():
                    call(graph, {"messages": []}, config)
                    result = call(graph, Command(resume="yes"), config)
                self.assertEqual(result["messages"], ["noted", "yes"])

    def test_a_saver_that_copies_its_configs_has_one_writer_too(self) -> None:
        class Copying(WaggleSaver):
            def get_tuple(self, config: Any) -> Any:
                return super().get_tuple({"configurable": {**config["configurable"]}})

        graph = asking(self.open(Copying), 1)
        graph.invoke({"messages": []}, CONFIG)
        self.assertEqual(graph.invoke(Command(resume="yes"), CONFIG)["messages"], ["noted", "yes"])

    def test_replays_and_forks_from_a_subgraph_go_as_in_memory(self) -> None:
        def travel(saver: Any) -> list[Any]:
            graph, config = asking(saver, depth, persists), {"configurable": {"thread_id": name}}
            call(graph, {"messages": []}, config)
            inner = graph.get_state(config, subgraphs=True)
            for _ in range(depth):
                inner = inner.tasks[0].state
            results = [call(graph, Command(resume="first"), config),
                       call(graph, None, inner.config)]
            fork = graph.update_state(inner.config, {"messages": ["fork"]})
            results += [call(graph, None, fork), call(graph, Command(resume="second"), config)]
            return [(one["messages"], "__interrupt__" in one) for one in results]

        for call, depth, persists in (invoke, 1, None), (ainvoke, 2, None), (invoke, 1, True):
            name = f"{depth} {persists}"
            self.assertEqual(travel(self.saver), travel(InMemorySaver()))


class TurnTest(SaverCase):
    def setUp(self) -> None:
        super().setUp()
        self.graph = one_step(self.opened(), lambda state: {"messages": ["ok"]})

    def messages(self) -> list[Any]:
        return list(self.graph.get_state(CONFIG).values["messages"])

    def wait_until_free(self) -> None:
        client = self.connect()
        client.claim_release(TURN, token=client.claim(TURN, wait=PATIENCE)["token"])

    def open_turn(self) -> Any:
        [turn] = [one for one in self.saver._holds._open.copy() if not one._ended.is_set()]
        return turn

    @contextlib.contextmanager
    def slow_run(self, call: Any = invoke, config: Any = CONFIG) -> Any:
        """A run that has saved its input, and answers when the block ends."""
        def model(state: State) -> State:
            thinking.set()
            answer.wait(PATIENCE)
            return {"messages": ["answer"]}

        thinking, answer = threading.Event(), threading.Event()
        with ThreadPoolExecutor(1) as pool:
            run = pool.submit(call, one_step(self.saver, model), {"messages": ["first"]}, config,
                              durability="sync")
            self.assertTrue(thinking.wait(PATIENCE))
            try:
                yield
            finally:
                answer.set()
            run.result()

    def test_a_writer_that_is_refused_leaves_nothing_and_spares_the_run(self) -> None:
        def hold() -> None:
            with self.saver.hold("t"):
                self.fail("the thread was held during a run")

        words = {"messages": ["second"]}
        for call in invoke, ainvoke:
            self.saver.delete_thread("t")
            with self.slow_run(call), mock.patch("waggle.langgraph._holds._TURN_WAIT", 0.05):
                latest = self.graph.get_state(CONFIG).config
                for write in (lambda: call(self.graph, words, CONFIG),
                              lambda: call(self.graph, words, latest),
                              lambda: self.graph.update_state(CONFIG, words),
                              lambda: asyncio.run(self.graph.aupdate_state(CONFIG, words)),
                              lambda: self.saver.prune(["t"]), hold):
                    self.assertRaisesRegex(waggle.Conflict, "nothing was saved", write)
            call(self.graph, words, CONFIG)
            self.assertEqual(self.messages(), ["first", "answer", "second", "ok"])

    def test_runs_that_start_together_take_turns(self) -> None:
        async def say_all() -> None:
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
            await asyncio.gather(*(self.graph.ainvoke({"messages": [word]}, CONFIG)
                                   for word in "abc"))

        with mock.patch("waggle.langgraph._holds._TURN_WAIT", PATIENCE):
            with ThreadPoolExecutor(3) as pool:
                runs = [pool.submit(self.graph.invoke, {"messages": [word]}, CONFIG)
                        for word in "def"]
                asyncio.run(say_all())
        self.assertEqual([run.exception() for run in runs], [None] * 3)
        self.assertCountEqual(self.messages()[::2], "abcdef")
        self.assertEqual(self.messages()[1::2], ["ok"] * 6)

    def test_forks_run_side_by_side(self) -> None:
        self.graph.invoke({"messages": ["root"]}, CONFIG)
        root = self.graph.get_state(CONFIG).config
        with self.slow_run(config=root):
            self.graph.invoke({"messages": ["other"]}, root)
        self.assertEqual(self.messages(), ["root", "ok", "first", "answer"])

    def test_the_reader_of_a_stream_can_resume_its_interrupt_at_once(self) -> None:
        async def read() -> Any:
            async for event in graph.astream({"messages": []}, CONFIG):
                if "__interrupt__" in event:
                    return await graph.ainvoke(Command(resume="b"), CONFIG)

        graph = asking(self.saver)
        for event in graph.stream({"messages": []}, CONFIG):
            if "__interrupt__" in event:
                graph.invoke(Command(resume="a"), CONFIG)
        self.assertEqual(asyncio.run(read())["messages"], ["noted", "a", "noted", "b"])

    def test_a_turn_ends_however_its_run_does(self) -> None:
        async def cancel() -> None:
            async def node(state: State) -> None:
                run.cancel()
                await asyncio.sleep(PATIENCE)

            run = asyncio.create_task(one_step(self.saver, node).ainvoke({"messages": []}, CONFIG))
            await asyncio.wait([run])

        def fail_to_start(call: Any) -> None:
            try:
                call(self.graph, None, CONFIG)
            except EmptyInputError as error:
                errors.append(error)  # its traceback keeps the run from being collected

        errors: list[Exception] = []
        failing = one_step(self.saver, lambda state: 1 / 0)
        with mock.patch("waggle.langgraph._holds._TURN_TTL", 3600):
            for end in (lambda: fail_to_start(invoke), lambda: fail_to_start(ainvoke),
                        lambda: self.assertRaises(ZeroDivisionError, invoke, failing,
                                                  {"messages": []}, CONFIG),
                        lambda: next(self.graph.stream({"messages": []}, CONFIG)),
                        lambda: asyncio.run(cancel())):
                elsewhere(end)
                self.wait_until_free()
        self.assertEqual(len(errors), 2)

    def test_a_turn_is_renewed_during_a_node_but_not_for_an_abandoned_stream(self) -> None:
        async def abandon() -> None:
            await anext(stream := self.graph.astream({"messages": []}, CONFIG))
            await asyncio.to_thread(self.wait_until_free)
            await stream.aclose()

        connection = self.saver._connection
        with mock.patch("waggle.langgraph._holds._TURN_TTL", 0.3):
            for call in invoke, ainvoke:
                with mock.patch.object(connection, "claim_renew") as renew, self.slow_run(call):
                    self.until(lambda: renew.call_count > 1, "two renewals")
            elsewhere(next, stream := self.graph.stream({"messages": []}, CONFIG))
            self.wait_until_free()
            stream.close()
            asyncio.run(abandon())

    def test_a_stream_keeps_its_turn_while_it_is_read(self) -> None:
        def write_words(state: State) -> None:
            for word in "abc":
                get_stream_writer()(word)

        def spend_most_of_the_ttl() -> None:
            clock.monotonic.return_value += 3000
            self.open_turn()._renew()
            self.assertRaises(waggle.Conflict, self.connect().claim, TURN)
            self.assertFalse(self.open_turn().lost)

        async def read_in_tasks() -> None:
            stream = graph.astream({"messages": []}, CONFIG, stream_mode="custom")
            while await asyncio.wait_for(anext(stream, None), PATIENCE):
                spend_most_of_the_ttl()

        graph = one_step(self.saver, write_words)
        self.enterContext(mock.patch("waggle.langgraph._holds._TURN_TTL", 3600))
        # Sampling the stacks from a thread can deadlock CPython 3.11.
        self.enterContext(mock.patch("sys._current_frames", side_effect=AssertionError))
        clock = self.enterContext(mock.patch("waggle.langgraph._loops.time"))
        clock.monotonic.return_value = 0
        for _ in graph.stream({"messages": []}, CONFIG, stream_mode="custom"):
            spend_most_of_the_ttl()
        asyncio.run(read_in_tasks())
        self.assertEqual(clock.monotonic.return_value, 6 * 3000)

    def test_a_node_that_writes_its_own_thread_leaves_the_turn_to_its_run(self) -> None:
        def node(state: State) -> State:
            turn = self.open_turn()
            self.saver.prune(["t"])
            with self.saver.hold("t"):
                pass
            self.graph.update_state(CONFIG, {"messages": ["update"]})
            self.assertIs(self.open_turn(), turn)
            raise InterruptedError

        for call in invoke, ainvoke:
            with self.assertRaises(InterruptedError):
                call(one_step(self.saver, node), {"messages": []}, CONFIG, durability="exit")

    def test_no_run_can_start_between_the_turn_of_a_hold_and_its_claim(self) -> None:
        def checked_take(held: Any, call: str) -> Any:
            if type(held) is HeldThread:
                self.assertIn(TURN, [one._scope[2] for one in self.saver._holds._open.copy()
                                     if not one._ended.is_set()])
            return take(held, call)

        async def ahold() -> None:
            async with self.saver.ahold("t"):
                await asyncio.to_thread(self.wait_until_free)

        take = HeldThread._take
        with mock.patch.object(HeldThread, "_take", checked_take):
            with self.saver.hold("t"):
                self.wait_until_free()
            asyncio.run(ahold())

    def test_the_wait_of_a_hold_includes_that_for_its_turn(self) -> None:
        self.connect().claim(TURN, ttl=0.3)
        with mock.patch.object(HeldThread, "_start", autospec=True,
                               side_effect=HeldThread._start) as start:
            with self.saver.hold("t", wait=PATIENCE):
                for_turn, for_thread = (call.args[2] for call in start.call_args_list)
        self.assertEqual(for_turn, PATIENCE)
        self.assertLess(for_thread, PATIENCE)
        self.assertRaises(waggle.Rejected, self.enterContext, self.saver.hold("t", wait=-1))

    def test_a_run_that_has_lost_its_turn_goes_on_unless_it_is_overtaken(self) -> None:
        def lose_turn() -> None:
            self.connect().claim_release(TURN, token=self.open_turn().token)

        with self.slow_run():
            lose_turn()
        with self.assertRaises(waggle.Denied) as by_run, self.slow_run():
            lose_turn()
            self.graph.invoke({"messages": ["second"]}, CONFIG)
        with self.assertRaises(waggle.Denied) as by_hold, self.slow_run():
            lose_turn()
            self.connect().claim("langgraph/thread/t", ttl=3600)
        with self.assertRaises(waggle.Denied) as at_once:
            self.graph.invoke({"messages": ["third"]}, CONFIG)
        self.assertEqual([one.exception.reason for one in (by_run, by_hold, at_once)],
                         ["overtaken", "overtaken", "claimed"])
        self.assertEqual(self.messages(), ["first", "answer", "first", "second", "ok", "first"])

    def test_a_run_waits_out_the_turn_of_a_process_that_was_killed(self) -> None:
        self.connect().claim(TURN, ttl=0.3)
        self.graph.invoke({"messages": ["resumed"]}, CONFIG)
        self.assertEqual(self.messages(), ["resumed", "ok"])


if __name__ == "__main__":
    main()
