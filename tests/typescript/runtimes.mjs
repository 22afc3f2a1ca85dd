// What runtimes_test.py runs on each runtime. The coordinator is killed at the line "ready".

import { Agent } from "../../bindings/typescript/dist/index.js";

const url = process.argv.at(-1);
const [ada, bob] = await Promise.all(
  ["ada", "bob"].map((id) => Agent.connect({ url, id, timeout: 40_000, onError: () => {} })),
);
await ada.offer("pages", 42, { crdt: "counter" });
await bob.offer("pages", 45, { crdt: "counter" });
await ada.sync(["pages"]);
const copy = await bob.localCopy("plan");
console.log("ready");
await new Promise((resolve) => process.stdin.once("data", resolve));

await ada.put("plan", { go: "nörth" });
while (!copy.get("plan")) await new Promise((resolve) => setTimeout(resolve, 10));
await ada.taskAdd("count");
const { done } = await bob.work(() => "counted");
console.log(JSON.stringify([await ada.get("pages"), copy.get("plan"), done]));
await Promise.all([ada.close(), bob.close()]);
