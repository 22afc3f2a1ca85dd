// Runs a graph with 60 tool calls of 20 kB for each thread id that it reads, and prints the seconds.

import { createHash } from "node:crypto";
import { createInterface } from "node:readline";

import { AIMessage, HumanMessage, ToolMessage } from "@langchain/core/messages";
import { END, MessagesAnnotation, START, StateGraph } from "@langchain/langgraph";
import { MemorySaver } from "@langchain/langgraph-checkpoint";
import { PostgresSaver } from "@langchain/langgraph-checkpoint-postgres";
import { WaggleSaver } from "waggle-swarm/langgraph";

const [CALLS, RESULT_BYTES] = [60, 20_000];
const [kind, address] = process.argv.slice(2);

/** Words from a vocabulary of 4,096, so that it compresses like prose and never repeats. */
function prose(seed) {
  const bytes = createHash("shake128", { outputLength: RESULT_BYTES }).update(seed).digest();
  const word = (at) => ((bytes.readUInt16LE(2 * at) % 4096) * 104_729).toString(36);
  const words = Array.from({ length: RESULT_BYTES / 2 }, (_, at) => word(at));
  return words.join(" ").slice(0, RESULT_BYTES);
}

const results = Array.from({ length: CALLS }, (_, call) => prose(String(call)));

function model({ messages }) {
  const call = (messages.length - 1) / 2;
  const calls = call < CALLS ? [{ name: "search", args: { call }, id: `call-${call}` }] : [];
  return { messages: [new AIMessage({ content: "", tool_calls: calls })] };
}

function tools({ messages }) {
  const [{ args, id }] = messages.at(-1).tool_calls;
  return { messages: [new ToolMessage({ content: results[args.call], tool_call_id: id })] };
}

const savers = {
  memory: () => new MemorySaver(),
  postgres: () => PostgresSaver.fromConnString(address),
  waggle: () => new WaggleSaver({ url: address }),
};
const saver = savers[kind]();
await saver.setup?.();
const graph = new StateGraph(MessagesAnnotation)
  .addNode("model", model)
  .addNode("tools", tools)
  .addEdge(START, "model")
  .addEdge("tools", "model")
  .addConditionalEdges("model", ({ messages }) =>
    messages.at(-1).tool_calls.length ? "tools" : END,
  )
  .compile({ checkpointer: saver });

for await (const thread of createInterface(process.stdin)) {
  const config = { configurable: { thread_id: thread }, recursionLimit: 1000, durability: "sync" };
  const run = () => graph.invoke({ messages: [new HumanMessage("Search.")] }, config);
  const start = performance.now();
  await (saver.hold ? saver.hold(thread, run) : run());
  const seconds = (performance.now() - start) / 1000;
  const { messages } = (await graph.getState(config)).values;
  if (messages.length !== 2 * CALLS + 2 || messages.at(-2).content !== results.at(-1))
    throw new Error(`${kind} did not return the transcript`);
  if (kind === "memory") await saver.deleteThread(thread);
  console.log(String(seconds));
}
