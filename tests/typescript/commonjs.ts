// A CommonJS program that also imports the package, as a dependency that is an ES module would.

import * as required from "waggle-swarm";

declare const url: string;

async function main(): Promise<void> {
  const imported = await import("waggle-swarm");
  const agent: required.Agent = await imported.Agent.connect({ url, timeout: "40s" });
  await agent.taskAdd("refuse", { task_id: "refused", retries: 3 });
  const refuse = () => Promise.reject(new required.PermanentFailure("no"));
  await agent.nextTask(refuse).catch(() => undefined);
  const { state } = await agent.taskShow("refused");
  const caught = await agent.taskShow("absent").catch((one) => one instanceof required.NotFound);
  const names = Object.keys(required) as (keyof typeof required)[];
  const copies = names.filter((name) => required[name] !== imported[name]);
  console.log(JSON.stringify({ state, caught, copies }));
  await agent.close();
}

void main();
