// A condition protects the read of its own async function, although they share an agent.

import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { Conflict, Rejected } from "../../bindings/typescript/dist/index.js";
import { scenario, seeded } from "./fixture.mjs";

const UNCHANGED = { if_unchanged: true };

async function count(agent, read, callers, pause) {
  const add = async (index) => {
    await sleep(pause(index));
    for (;;) {
      const number = (await read()) ?? 0;
      await sleep(pause(index));
      try {
        return await agent.put("count", number + 1, UNCHANGED);
      } catch (error) {
        if (!(error instanceof Conflict)) throw error;
      }
    }
  };
  await Promise.all(Array.from({ length: callers }, (_, index) => add(index)));
  return agent.get("count");
}

for (const stored of [false, true]) {
  const kind = stored ? "with a storage" : "without a storage";
  const open = (swarm) =>
    swarm.agent("ada", stored ? { storage: join(swarm.directory, "ada") } : {});

  await scenario(`async functions lose no increment, ${kind}`, async (swarm) => {
    const [ada, random] = [await open(swarm), seeded(1)];
    const total = await count(
      ada,
      () => ada.get("count"),
      20,
      () => random(10),
    );
    assert.equal(total, 20);
  });

  await scenario(`the functions of two agents lose no increment, ${kind}`, async (swarm) => {
    const [agents, random] = [[await open(swarm), await swarm.agent("bob")], seeded(3)];
    const pause = () => random(10);
    await Promise.all(agents.map((one) => count(one, () => one.get("count"), 15, pause)));
    assert.equal(await swarm.client().get("count"), 30);
  });

  await scenario(`overlapping reads count without a context, ${kind}`, async (swarm) => {
    const [ada, random] = [await open(swarm), seeded(2)];
    const started = new Set();
    const pause = (index) => (started.has(index) ? random(10) : (started.add(index), 0));
    const readElsewhere = () => Promise.resolve().then(() => ada.get("count"));
    assert.equal(await count(ada, readElsewhere, 10, pause), 10);
  });

  await scenario(`functions that read a local copy lose no increment, ${kind}`, async (swarm) => {
    const ada = await open(swarm);
    await swarm.client().put("count", 0);
    const copy = await ada.localCopy("*", { received: true });
    const add = async (pause) => {
      const number = copy.get("count");
      await sleep(pause);
      await ada.put("count", number + 1, UNCHANGED);
    };
    const results = await Promise.allSettled([1, 2, 3].map(add));
    assert.equal(results.filter(({ reason }) => reason instanceof Conflict).length, 2);
  });

  await scenario(`a write that may mean any of several reads fails, ${kind}`, async (swarm) => {
    const ada = await open(swarm);
    let last = Promise.resolve();
    const inTurn = (call) => (last = last.catch(() => {}).then(call));
    const add = async () => {
      const number = (await inTurn(() => ada.get("count"))) ?? 0;
      await inTurn(() => ada.put("count", number + 1, UNCHANGED));
    };
    const results = await Promise.allSettled([add(), add(), add()]);
    assert.equal(results.filter(({ reason }) => reason instanceof Rejected).length, 2);
  });

  await scenario(`a page without the key is no read of it, ${kind}`, async (swarm) => {
    const ada = await open(swarm);
    await ada.get("plan");
    await Promise.resolve().then(() => Promise.all([ada.get("plan"), ada.put("plan", "south")]));
    await ada.listRecords("*", { after: "plan" });
    await assert.rejects(ada.put("plan", "north", UNCHANGED), Conflict);
    await Promise.resolve().then(() => ada.getAll());
    await ada.put("plan", "south, then north", UNCHANGED);
  });

  await scenario(`one caller is never in its own way, ${kind}`, async (swarm) => {
    const [ada, bob] = [await open(swarm), swarm.client()];
    await ada.get("plan");
    await ada.get("plan");
    await Promise.all([1, 2, 3].map((step) => ada.put("plan", step, UNCHANGED)));
    await Promise.resolve().then(() => ada.get("plan"));
    await ada.put("plan", 4, UNCHANGED);

    await bob.put("plan", 5);
    await ada.getAll();
    await ada.put("plan", 6, UNCHANGED);
    await bob.put("plan", 7);
    const copy = await ada.localCopy("*", { received: true });
    await ada.put("plan", copy.get("plan") + 1, UNCHANGED);
    assert.equal(await bob.get("plan"), 8);
  });

  await scenario(`another function's read is not the own one, ${kind}`, async (swarm) => {
    const [ada, bob] = [await open(swarm), swarm.client()];
    await bob.put("plan", "north");
    await ada.get("plan");
    await bob.put("plan", "south");
    await Promise.resolve().then(() => ada.get("plan"));
    await assert.rejects(ada.put("plan", "north, then east", UNCHANGED), Conflict);
    await Promise.resolve().then(() => ada.get("plan"));
    await ada.put("plan", "south, then east", UNCHANGED);
    assert.equal((await ada.getRecord("absent")).version, 0);
  });
}
