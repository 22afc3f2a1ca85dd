// Prints the actions that it has. Then it runs each one that it reads, and prints its CPU seconds.

import { createInterface } from "node:readline";

import { Annotation, DeltaChannel, END, START, StateGraph } from "@langchain/langgraph";
import { PostgresSaver } from "@langchain/langgraph-checkpoint-postgres";
import { WaggleSaver } from "waggle-swarm/langgraph";

const STEPS = 300;
const [kind, address] = process.argv.slice(2);

const saver =
  kind === "waggle" ? new WaggleSaver({ url: address }) : PostgresSaver.fromConnString(address);
await saver.setup?.();
const channel = new DeltaChannel((all, writes) => all.concat(...writes));
const graph = new StateGraph(Annotation.Root({ messages: channel }))
  .addNode("step", ({ messages }) => ({ messages: [`${messages.length}`.padEnd(200, ".")] }))
  .addEdge(START, "step")
  .addConditionalEdges("step", ({ messages }) => (messages.length < STEPS ? "step" : END))
  .compile({ checkpointer: saver });
const config = { configurable: { thread_id: "delta-typescript" }, recursionLimit: 2 * STEPS };
await graph.invoke({ messages: [] }, { ...config, durability: "sync" });
console.log("delta");

for await (const action of createInterface(process.stdin)) {
  const start = process.cpuUsage();
  if ((await graph.getState(config)).values.messages.length !== STEPS)
    throw new Error(`${kind} did not return all steps of ${action}`);
  const { user, system } = process.cpuUsage(start);
  console.log(String((user + system) / 1e6));
}
