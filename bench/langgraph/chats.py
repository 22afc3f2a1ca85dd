"""chats.py ADDRESS: for each number that it reads, saves chats until there are so many.

It records the commits of one real chat, and replays them under new thread ids. In each turn, the
user asks, the model calls a tool, and then it answers.
"""

import itertools
import json
import random
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from langchain_core.messages import AIMessage, ToolMessage
from langgraph.graph import END, START, MessagesState, StateGraph

from waggle.langgraph import WaggleSaver
from waggle.values import checked, make_call, to_json

TURNS, CONNECTIONS = 5, 16
QUESTION_BYTES, RESULT_BYTES, ANSWER_BYTES = 200, 2500, 1000
THREAD = str(uuid.UUID(int=0))
VERSION, GENERATION = "@version", "@generation"

words = random.Random(1)


def prose(size: int) -> str:
    return " ".join(f"{words.randrange(4096) * 104_729:x}" for _ in range(size // 2))[:size]


def model(state: MessagesState) -> dict[str, Any]:
    if isinstance(state["messages"][-1], ToolMessage):
        return {"messages": [AIMessage(prose(ANSWER_BYTES))]}
    call = {"name": "search", "args": {"query": prose(40)}, "id": str(uuid.uuid4())}
    return {"messages": [AIMessage("", tool_calls=[call])]}


def tool(state: MessagesState) -> dict[str, Any]:
    [call] = state["messages"][-1].tool_calls
    return {"messages": [ToolMessage(prose(RESULT_BYTES), tool_call_id=call["id"])]}


def record(saver: WaggleSaver) -> list[str]:
    """The commits of a chat, with placeholders for the versions that they depend on."""
    builder = StateGraph(MessagesState).add_node(model).add_node(tool).add_edge(START, "model")
    builder.add_edge("tool", "model").add_conditional_edges(
        "model", lambda state: "tool" if state["messages"][-1].tool_calls else END)
    graph = builder.compile(saver)
    with mock.patch.object(saver._connection, "_call", wraps=saver._connection._call) as calls:
        for _ in range(TURNS):
            graph.invoke({"messages": [("user", prose(QUESTION_BYTES))]},
                         {"configurable": {"thread_id": THREAD}}, durability="sync")
    commits = [make_call(*call.args) for call in calls.call_args_list if call.args[0] == "group"]
    for commit in commits[1:]:  # the first one creates the thread
        commit["entries"][0]["if_version"] = VERSION
        commit["depends_on"] = dict.fromkeys(commit["depends_on"], GENERATION)
    return [to_json(commit) for commit in commits]


def replay(saver: WaggleSaver, commits: list[str], chats: range) -> None:
    client = saver._connection.new_client()
    for _ in chats:
        thread, version, generation = str(uuid.uuid4()), "", ""
        for commit in commits:
            # Only the keys change, because a record has a checksum.
            call = commit.replace(f"/{THREAD}", f"/{thread}").replace(f'"{VERSION}"', version, 1)
            reply = checked(json.loads(client.run(call.replace(f'"{GENERATION}"', generation, 1))))
            version = str(reply["revision"])
            generation = generation or version


def main() -> None:
    with WaggleSaver(sys.argv[1], timeout=120) as saver, ThreadPoolExecutor(CONNECTIONS) as pool:
        commits, saved = record(saver), 1
        print(saved, flush=True)
        for wanted in map(int, sys.stdin):
            shares = [range(saved + n, wanted, CONNECTIONS) for n in range(CONNECTIONS)]
            list(pool.map(replay, itertools.repeat(saver), itertools.repeat(commits), shares))
            for thread in saver.list_threads(after=THREAD, limit=1):
                latest = saver.get({"configurable": {"thread_id": thread.thread_id}})
                if len(latest["channel_values"]["messages"]) != 4 * TURNS:
                    raise SystemExit("the saver did not return a replayed chat")
            print(saved := wanted, flush=True)


if __name__ == "__main__":
    main()
