// The TypeScript member of the round in package_test.py.

import { Agent } from "waggle-swarm";

declare const url: string;

const agent = await Agent.connect({
  url,
  id: "typescript",
  timeout: "40s",
  onStateRequest: () => [
    { key: "crawl/pages", value: 3, crdt: "counter" },
    { key: "crawl/regions", value: ["west"] },
  ],
});
const { answered, revision } = await agent.sync(["crawl/*"], { timeout: "40s" });
const values = await agent.getAll("crawl/*");
console.log(JSON.stringify({ answered: answered.sort(), revision, values }));
await agent.close();
