"""Prints the actions that it has. Then it runs each one that it reads, and prints its CPU seconds.

DeltaChannel needs LangGraph 1.2, and PostgreSQL the package langgraph-checkpoint-postgres.
"""

import contextlib
import itertools
import sys
import time
from collections.abc import Callable
from typing import Annotated, Any, TypedDict

from langgraph.graph import END, START, StateGraph
from langgraph.store.base import PutOp

from waggle.langgraph import WaggleSaver, WaggleStore

STEPS, PUTS = 300, 2000


def connect(stack: contextlib.ExitStack, kind: str, address: str) -> tuple[Any, Any]:
    if kind == "waggle":
        return WaggleSaver(address), WaggleStore(address)
    from langgraph.checkpoint.postgres import PostgresSaver
    from langgraph.store.postgres import PostgresStore
    saver = stack.enter_context(PostgresSaver.from_conn_string(address))
    store = stack.enter_context(PostgresStore.from_conn_string(address))
    saver.setup()
    store.setup()
    return saver, store


def batch_of_puts(store: Any) -> Callable[[], None]:
    batches = itertools.count()

    def put() -> None:
        namespace = ("users", str(next(batches)))
        store.batch([PutOp(namespace, str(n), {"text": str(n).ljust(200, ".")})
                     for n in range(PUTS)])

    return put


def read_of_delta_channel(saver: Any) -> Callable[[], None]:
    from langgraph.channels.delta import DeltaChannel
    channel = DeltaChannel(lambda old, writes: [*(old or []), *itertools.chain(*writes)])

    class State(TypedDict):
        messages: Annotated[list[str], channel]

    def step(state: State) -> State:
        return {"messages": [str(len(state["messages"])).ljust(200, ".")]}

    def read() -> None:
        if len(graph.get_state(config).values["messages"]) != STEPS:
            raise SystemExit("the saver did not return all steps")

    builder = StateGraph(State).add_node(step).add_edge(START, "step").add_conditional_edges(
        "step", lambda state: "step" if len(state["messages"]) < STEPS else END)
    graph = builder.compile(saver)
    config = {"configurable": {"thread_id": "delta-python"}, "recursion_limit": 2 * STEPS}
    graph.invoke({"messages": []}, config, durability="sync")
    return read


def main() -> None:
    with contextlib.ExitStack() as stack:
        actions = {}
        with contextlib.suppress(ImportError):
            saver, store = connect(stack, *sys.argv[1:3])
            actions["puts"] = batch_of_puts(store)
            actions["delta"] = read_of_delta_channel(saver)
        print(*actions, flush=True)
        for line in sys.stdin:
            start = time.process_time()
            actions[line.strip()]()
            print(time.process_time() - start, flush=True)


if __name__ == "__main__":
    main()
