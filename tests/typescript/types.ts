// Compiled but never run: what the types accept and refuse.

import type { Agent, TaskInfo } from "waggle-swarm";

interface Plan {
  steps: string[];
}

export async function accepted(agent: Agent, plan: Plan): Promise<unknown[]> {
  await agent.put("plan", plan, { ttl: "5m", if_version: 3 });
  const revision: number = (await agent.incr("visits")).revision;
  const next: Plan = await agent.update<Plan>("plan", (old) => old ?? plan);
  const count: number = await agent.update<number>("count", (old = 0) => old + 1);
  const token: number = await agent.hold("plan", (claim) => claim.token, { wait: 500 });
  const tasks: TaskInfo[] = (await agent.call("task_list", { all: true })).tasks;
  await agent.group([{ op: "incr", key: "visits", amount: 2n ** 60n }]);
  await agent.add("seen", ["text", new Uint8Array(1)]);
  await agent.nextTask<Plan>((task) => task.body.steps.length);
  for await (const event of agent.events("claim_lost")) return [event.pattern.length];
  return [revision, next, count, token, tasks];
}

export async function conditional(agent: Agent, plan: Plan): Promise<void> {
  const copy = await agent.localCopy<Plan>("plan");
  const version = copy.getRecord("plan")?.version;
  await agent.put("plan", plan, { if_version: version ?? 0 });
  await agent.offer("plan", plan, { base: version });
  await agent.erase("notes", 0, { as_of: version });
  for await (const change of agent.changes("plan"))
    await agent.put("plan", plan, { if_version: change.version });
}

export async function refused(agent: Agent): Promise<unknown> {
  // @ts-expect-error: the value is missing
  await agent.put("plan");
  // @ts-expect-error: the option is misspelled
  await agent.put("plan", 1, { if_verison: 3 });
  // @ts-expect-error: the duration has no unit
  await agent.claim("plan", { ttl: "5" });
  // @ts-expect-error: there is no such type
  await agent.incr("visits", 1, { type: "set" });
  // @ts-expect-error: there is no such operation
  await agent.call("putt", {});
  // @ts-expect-error: the reply has no such field
  return (await agent.claim("plan")).tokn;
}
