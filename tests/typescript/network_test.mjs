// The package on a network that delays and stalls, and beside programs and servers that freeze.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { OWN_COORDINATOR, PATIENCE, scenario, until, withProgram } from "./fixture.mjs";

const wait = PATIENCE;

await scenario("a request that arrives late changes nothing", async (swarm) => {
  const ada = await swarm.agent("ada");
  const delayed = swarm.delay("put");
  const controller = new AbortController();
  const first = ada.put("plan", "first", { signal: controller.signal });
  const counted = ada.incr("visits");
  const deliver = await delayed;
  controller.abort();
  await assert.rejects(first, { name: "AbortError" });
  await Promise.all([counted, ada.put("plan", "second")]);
  await deliver();
  assert.deepEqual(await ada.getAll(), { plan: "second", visits: 1 });
});

await scenario("a lost or late request to join leaves one member", async (swarm) => {
  swarm.loseAnswerTo("members");
  const ada = await swarm.agent("ada");
  const delayed = swarm.delay("members");
  await (await swarm.agent("bob")).close();
  await delayed.then((deliver) => deliver());
  assert.deepEqual(
    (await ada.agentList()).agents.map(({ agent }) => agent),
    ["ada"],
  );
});

await scenario("a grant that has ended on its way starts no work", async (swarm) => {
  const ada = await swarm.agent("ada");
  const bob = await swarm.agent("bob", { url: swarm.directUrl });
  swarm.loseAnswerTo("claim", () => bob.claim("plan", { wait }));
  await assert.rejects(ada.hold("plan", assert.fail, { ttl: "1s" }), waggle.Denied);
  await bob.claimRelease("plan");
  await ada.put("plan", "free");

  await bob.taskAdd("job", { backoff: 1 });
  swarm.loseAnswerTo("task_claim", () => bob.taskClaim({ wait }));
  await assert.rejects(ada.nextTask(assert.fail, { ttl: "1s" }), waggle.Denied);
});

await scenario("a read whose reply never arrived does not count as received", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.put("plan", "north");
  await swarm.client().put("plan", "south");
  const controller = new AbortController();
  swarm.loseAnswerTo("get", () => controller.abort());
  await assert.rejects(ada.get("plan", { signal: controller.signal }), { name: "AbortError" });
  await ada.localCopy("plan");
  await assert.rejects(ada.put("plan", "east", { if_unchanged: true }), waggle.Conflict);
  await ada.get("plan");
  await Promise.all([1, 2, 3].map((step) => ada.put("plan", step, { if_unchanged: true })));
});

await scenario("a call that the server cannot read costs only itself", async (swarm) => {
  const ada = await swarm.agent("ada");
  const deep = JSON.parse("[".repeat(100) + "]".repeat(100));
  const values = [1, deep, "x".repeat(5 * 2 ** 20), 2];
  const write = (value) => ada.group([{ op: "put", key: "plan", value }]);
  const outcomes = await Promise.allSettled(values.map(write));
  assert.deepEqual(
    outcomes.map(({ reason }) => reason?.name),
    [undefined, "Rejected", "Rejected", undefined],
  );
  assert.equal(await ada.get("plan"), 2);
});

await scenario("a release that was given up in an outage is still made", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.claim("plan");
  await swarm.kill();
  const signal = AbortSignal.timeout(100);
  await assert.rejects(ada.claimRelease("plan", { signal }), { name: "TimeoutError" });
  await swarm.serve();
  await ada.put("plan", "free");
});

await scenario("a frozen program loses its claims, and is listed as lost", (swarm) =>
  withProgram(swarm, "3s", 'await ada.claim("plan", { ttl: "1h" })', async (child) => {
    const client = swarm.client();
    const health = async () => (await client.agentPage()).items[0].health;
    child.kill("SIGSTOP");
    await client.claim("plan", { wait });
    assert.notEqual(await health(), "healthy");
    child.kill("SIGCONT");
    await until(async () => (await health()) === "healthy");
  }),
);

await scenario("the wait of a killed program costs a task no attempt", (swarm) =>
  withProgram(swarm, "1h", 'ada.taskClaim({ wait: "1h" }); await ada.taskList()', async (child) => {
    child.kill("SIGKILL");
    await once(child, "exit");
    const bob = await swarm.agent("bob");
    await bob.taskAdd("job", { retries: 0 });
    assert.equal(await bob.nextTask(() => 7, { wait }), 7);
  }),
);

await scenario(
  "a membership outlasts a pause of its server",
  async (swarm) => {
    const ada = await swarm.agent("ada", { ttl: "4s" });
    await ada.claim("plan");
    swarm.coordinator.process.kill("SIGSTOP");
    await sleep(4500);
    swarm.coordinator.process.kill("SIGCONT");
    await ada.put("plan", "still mine");
  },
  OWN_COORDINATOR,
);

await scenario("a server that accepts connections but never answers is skipped", async (swarm) => {
  const sockets = [];
  const silent = createServer((socket) => sockets.push(socket.unref().on("error", () => {})));
  silent.unref();
  // A garbage collection must not keep the request from being aborted.
  setFlagsFromString("--expose-gc");
  silent.on("connection", () => setTimeout(runInNewContext("gc"), 100));
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const url = [`http://127.0.0.1:${silent.address().port}`, swarm.directUrl];
  await swarm.client().put("plan", 1);
  const [change] = await Promise.all([
    swarm.client({ url }).changes("plan", { since: 0 }).next(),
    swarm.client({ url }).incr("visits"),
    swarm.agent("ada", { url }).then((ada) => ada.incr("visits")),
  ]);
  for (const socket of sockets) socket.destroy();
  assert.deepEqual([change.value.value, await swarm.client().get("visits")], [1, 2]);
});

await scenario("a round does not wait for a handler that has failed", async (swarm) => {
  await swarm.agent("ada", { onStateRequest: () => assert.fail("broken") });
  await swarm.agent("cy", { onStateRequest: () => [{ key: "n", value: 1, crdt: "none such" }] });
  const bob = await swarm.agent("bob");
  await bob.offer("n", 2, { crdt: "counter" });
  const { reply } = await bob.sync(["n"], { timeout: "10m" }).catch((error) => error);
  assert.deepEqual([reply.outcome, reply.missing.sort()], ["partial", ["ada", "cy"]]);
  await until(() => swarm.errors.length >= 2);
  assert.equal(swarm.errors.splice(0).length, 2);
});

await scenario(
  "a saved copy is replaced or refused in another swarm",
  async (swarm) => {
    const [red, plain] = [swarm.client({ swarm: "red" }), swarm.client()];
    await red.put("red", 1);
    for (const key of "abc") await plain.put(key, 1);
    const saved = (await red.localCopy()).save();
    assert.deepEqual((await plain.localCopy("*", { saved })).keys(), [..."abc"]);
    await assert.rejects(
      swarm.client({ swarm: "blue" }).localCopy("*", { saved }),
      waggle.Rejected,
    );
  },
  OWN_COORDINATOR,
);

await scenario("a slow request is not given up for its repeat", async (swarm) => {
  const ada = await swarm.agent("ada");
  swarm.latency = 5000;
  await ada.incr("visits");
  swarm.latency = 0;
  assert.equal(await ada.get("visits"), 1);
});

await scenario("a task lasts for its own ttl when the membership expires", async (swarm) => {
  const bob = await swarm.agent("bob", { url: swarm.directUrl });
  await bob.taskAdd("job", { backoff: 1 });
  const ada = await swarm.agent("ada", { ttl: "3s" });
  const work = async () => {
    swarm.disconnect();
    await until(async () => (await bob.agentPage()).items.some((one) => one.health !== "healthy"));
    await assert.rejects(bob.taskClaim({ wait: 100 }), waggle.NotFound);
    swarm.offline = false;
    return 7;
  };
  assert.equal(await ada.nextTask(work, { ttl: "10m" }), 7);
});

await scenario(
  "a handler can update a key while another update waits for the round",
  async (swarm) => {
    const add = (agent) => agent.update("n", (n = 0) => n + 1);
    const ada = await swarm.agent("ada", {
      onStateRequest: async (_, self) => void (await add(self)),
    });
    await Promise.all([ada.sync(["n"], { timeout: wait }), add(ada)]);
    assert.equal(await ada.get("n"), 2);
  },
);

await scenario(
  "reads that wait for a revision hold up nothing, and can be aborted",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    const { revision } = await ada.put("plan", 1);
    const controller = new AbortController();
    const options = { at_least: 1000, timeout: "10m", signal: controller.signal };
    const reads = Promise.allSettled(Array.from({ length: 12 }, () => ada.getRecord("x", options)));
    assert.equal(await ada.get("plan"), 1);
    controller.abort();
    await reads;
    assert.equal((await ada.getRecord("plan", { at_least: revision })).value, 1);
  },
);

await scenario("a slow upload does not cost a claim", async (swarm) => {
  const ada = await swarm.agent("ada");
  const work = async () => {
    const delayed = swarm.delay("parts");
    const written = ada.put("plan", "x".repeat(500_000));
    await sleep(7000);
    await delayed.then((deliver) => deliver());
    await written;
  };
  await ada.hold("plan", work, { ttl: "6s" });
});

await scenario("Node uses its own HTTP client, unless fetch() was customized", async (swarm) => {
  const client = swarm.client();
  const usesFetch = async () => {
    await client.put("plan", 1);
    return "sec-fetch-mode" in swarm.requests.at(-1).headers;
  };
  await (await fetch(`${swarm.directUrl}/metrics`)).text(); // creates the default dispatcher
  assert.equal(await usesFetch(), !process.getBuiltinModule);
  const keys = [2, 1].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));
  const key = keys.find((one) => globalThis[one]);
  const { fetch: plain, [key]: dispatcher } = globalThis;
  try {
    globalThis.fetch = (...args) => plain(...args);
    assert(await usesFetch());
    globalThis.fetch = plain;
    globalThis[key] = new dispatcher.constructor({ connect: { timeout: PATIENCE } });
    assert(await usesFetch());
  } finally {
    Object.assign(globalThis, { fetch: plain, [key]: dispatcher });
  }
});
