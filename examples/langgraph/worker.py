"""A LangGraph agent whose thread outlives its process. langgraph_demo.py runs two of these."""

import sys
from typing import Any

from langchain_core.messages import AIMessage, HumanMessage, ToolMessage
from langchain_core.runnables import RunnableConfig
from langgraph.graph import END, START, MessagesState, StateGraph

from waggle.langgraph import WaggleSaver

PAGES = 6


def model(state: MessagesState) -> dict[str, Any]:
    """Stands in for a language model: it asks for each page in turn, and then answers."""
    page = 1 + sum(isinstance(message, ToolMessage) for message in state["messages"])
    if page > PAGES:
        return {"messages": [AIMessage(f"I have read {PAGES} pages.", id="answer")]}
    call = {"name": "read_page", "args": {"page": page}, "id": f"call-{page}"}
    return {"messages": [AIMessage("", tool_calls=[call], id=f"ask-{page}")]}


def tools(state: MessagesState) -> dict[str, Any]:
    request: Any = state["messages"][-1]
    [call] = request.tool_calls
    page = call["args"]["page"]
    print("reading", page, flush=True)
    sys.stdin.readline()  # the demo decides when the tool returns
    return {"messages": [ToolMessage(f"text of page {page}. " * 1000, tool_call_id=call["id"],
                                     id=f"page-{page}")]}


builder = StateGraph(MessagesState).add_node(model).add_node(tools)
builder.add_edge(START, "model").add_edge("tools", "model")
builder.add_conditional_edges(
    "model", lambda state: "tools" if state["messages"][-1].tool_calls else END)

config: RunnableConfig = {"configurable": {"thread_id": "report"}}
with WaggleSaver(sys.argv[1], timeout=60) as saver:
    graph = builder.compile(checkpointer=saver)
    print("waiting", flush=True)
    with saver.hold(config, wait=60, ttl=3):
        # None as the input resumes the thread where its last run stopped.
        has_started = graph.get_state(config).created_at is not None
        question: Any = {"messages": [HumanMessage("Read the report.", id="question")]}
        result = graph.invoke(None if has_started else question, config, durability="sync")
    print("done", *(message.id for message in result["messages"]), flush=True)
