// A LangGraph agent whose thread outlives its process. langgraph_demo.py runs two of these.

import { createInterface } from "node:readline";

import { AIMessage, HumanMessage, ToolMessage } from "@langchain/core/messages";
import { END, MessagesAnnotation, START, StateGraph } from "@langchain/langgraph";
import { WaggleSaver } from "waggle-swarm/langgraph";

const PAGES = 6;
const input = createInterface(process.stdin);
const lines = input[Symbol.asyncIterator]();

/** Stands in for a language model: it asks for each page in turn, and then answers. */
function model({ messages }) {
  const page = 1 + messages.filter((message) => message instanceof ToolMessage).length;
  if (page > PAGES)
    return { messages: [new AIMessage({ content: `I have read ${PAGES} pages.`, id: "answer" })] };
  const call = { name: "read_page", args: { page }, id: `call-${page}` };
  return { messages: [new AIMessage({ content: "", tool_calls: [call], id: `ask-${page}` })] };
}

async function tools({ messages }) {
  const [{ args, id }] = messages.at(-1).tool_calls;
  console.log(`reading ${args.page}`);
  await lines.next(); // the demo decides when the tool returns
  const content = `text of page ${args.page}. `.repeat(1000);
  return { messages: [new ToolMessage({ content, tool_call_id: id, id: `page-${args.page}` })] };
}

const saver = new WaggleSaver({ url: process.argv[2], timeout: "60s" });
const graph = new StateGraph(MessagesAnnotation)
  .addNode("model", model)
  .addNode("tools", tools)
  .addEdge(START, "model")
  .addEdge("tools", "model")
  .addConditionalEdges("model", ({ messages }) =>
    messages.at(-1).tool_calls?.length ? "tools" : END,
  )
  .compile({ checkpointer: saver });

const config = { configurable: { thread_id: "report" } };
async function run({ signal }) {
  // Null as the input resumes the thread where its last run stopped.
  const hasStarted = (await graph.getState(config)).createdAt !== undefined;
  const question = new HumanMessage({ content: "Read the report.", id: "question" });
  const options = { ...config, durability: "sync", signal };
  return graph.invoke(hasStarted ? null : { messages: [question] }, options);
}

console.log("waiting");
const { messages } = await saver.hold(config, run, { wait: "60s", ttl: "3s" });
console.log(["done", ...messages.map(({ id }) => id)].join(" "));
input.close();
