// Programs that come back: after a crash, a deletion, or the answers of a proxy.

import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { test } from "node:test";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { retry } from "../../bindings/typescript/dist/retry.js";
import { OWN_COORDINATOR, PATIENCE, scenario, take, until, withProgram } from "./fixture.mjs";

const PROXY_ANSWERS = [
  [404, "<h1>Not Found</h1>"],
  [404, '{"code":"not_found","message":"no route"}'],
  [404, '{"ok":true}'],
  [403, '{"code":"denied"}'],
  [200, '{"ok":true,"status":"up"}'],
  [302, ""],
];

await scenario(
  "an agent that is restarted after a crash keeps its name",
  (swarm) =>
    withProgram(swarm, "1h", 'await ada.claim("plan", { ttl: "1h" })', async (child) => {
      const client = swarm.client();
      const streams = async () => (await fetch(`${swarm.directUrl}/metrics`)).text();
      await until(async () => (await streams()).includes("waggle_http_streams 1"));
      const second = await swarm.agent("ada");
      assert.equal(second.id, "ada~2");
      await second.close();
      child.kill("SIGKILL");
      await until(async () => (await streams()).includes("waggle_http_streams 0"));
      const observer = await swarm.agent("ada", { observer: true });
      assert.equal(observer.id, "ada~2");
      await observer.close();
      const restarted = await swarm.agent("ada");
      assert.equal(restarted.id, "ada");
      await client.messageSend("ada", "next job");
      assert.equal((await restarted.messageReceive({ wait: PATIENCE })).messages.length, 1);
      await client.claim("plan", { wait: PATIENCE });
    }),
  OWN_COORDINATOR,
);

await scenario("an agent with exactId waits for its name", async (swarm) => {
  const first = await swarm.agent("ada");
  const joins = swarm.count("members");
  const second = swarm.agent("ada", { exactId: true });
  await until(() => swarm.count("members") > joins + 1);
  await first.close();
  assert.equal((await second).id, "ada");
});

await scenario(
  "an agent ends when its swarm is deleted",
  async (swarm) => {
    const [ada, client] = [await swarm.agent("ada"), swarm.client()];
    await ada.put("plan", "north");
    await client.swarmDelete({ yes: true, force: true });
    await until(() => swarm.errors.length > 0);
    assert.match(swarm.errors.pop().message, /was deleted/);
    await assert.rejects(ada.get("plan"), waggle.Stale);
    await assert.rejects(client.listRecords(), waggle.NotFound);
  },
  OWN_COORDINATOR,
);

await scenario(
  "an agent reports its lost writes after a restore to a deletion",
  async (swarm) => {
    const [file, store] = [`${swarm.directory}/saved`, swarm.coordinator.store];
    const client = swarm.client();
    await client.put("plan", "north");
    await client.swarmDelete({ yes: true, force: true });
    swarm.run("snapshot", "save", file, "--store", store);
    const ada = await swarm.agent("ada");
    const losses = ada.events("writes_lost");
    const { revision } = await ada.put("plan", "south");
    await swarm.kill();
    rmSync(store, { recursive: true });
    swarm.run("snapshot", "restore", file, "--store", store);
    await swarm.serve();
    const [{ writes }] = await take(losses, 1);
    assert.deepEqual([writes.length, writes[0].revision], [1, revision]);
    assert.equal(await ada.get("plan"), undefined);
  },
  OWN_COORDINATOR,
);

await scenario("a wrong address is an error, and never an absent key", async (swarm) => {
  await swarm.client().put("plan", "north");
  const assertRejected = async (url) => {
    const client = swarm.client({ url });
    await assert.rejects(client.get("plan"), waggle.Rejected);
    await assert.rejects(client.getAll(), waggle.Rejected);
    await assert.rejects(client.delete("plan"), waggle.Rejected);
    await assert.rejects(client.changes("*", { since: 0 }).next(), waggle.Rejected);
    await assert.rejects(swarm.agent("ada", { url }), waggle.Rejected);
  };
  for (const path of ["/v1", "/waggle"]) await assertRejected(swarm.url + path);
  for (swarm.ownAnswer of PROXY_ANSWERS) await assertRejected(swarm.url);
});

await scenario("a proxy's answers at an address that has worked are an outage", async (swarm) => {
  const [ada, client] = [await swarm.agent("ada"), swarm.client()];
  const copy = await client.localCopy();
  for (const [round, answer] of PROXY_ANSWERS.entries()) {
    swarm.ownAnswer = answer;
    await swarm.restart();
    const read = client.get("round");
    await until(() => swarm.refusals > 8);
    swarm.ownAnswer = undefined;
    assert.equal(await read, round === 0 ? undefined : round - 1);
    await ada.get("round");
    await ada.put("round", round);
    await until(() => copy.get("round") === round);
  }
});

await scenario("a proxy that refuses one call does not hold up the others", async (swarm) => {
  swarm.forbidden = "DROP TABLE";
  for (const caller of [await swarm.agent("ada"), swarm.client()]) {
    await caller.put("plan", "north");
    await assert.rejects(caller.put("plan", "DROP TABLE"), waggle.Rejected);
    await caller.put("plan", "south");
  }
});

await scenario("an overdue answer does not pass a write of its key", async (swarm) => {
  const ada = await swarm.agent("ada", { onStateRequest: () => ({ plan: "offered" }) });
  const delayed = swarm.delay("put");
  const written = ada.put("plan", "older");
  await delayed;
  const direct = swarm.client({ url: swarm.directUrl });
  await Promise.all([direct.sync(["plan"], { timeout: PATIENCE }), written]);
  assert.equal(await direct.get("plan"), "offered");
});

await scenario("a saved copy opens without the server, and catches up later", async (swarm) => {
  const client = swarm.client();
  await client.put("plan", "north");
  const saved = (await swarm.client().localCopy()).save();
  await client.put("plan", "south");
  swarm.disconnect();
  // The first attempt must have time to fail, also on a busy machine.
  const impatient = swarm.client({ timeout: 2000 });
  await assert.rejects(impatient.localCopy(), waggle.Unavailable);
  const copies = [
    await impatient.localCopy("*", { saved }),
    await client.localCopy("*", { saved, offline: true }),
  ];
  for (const copy of copies) assert.deepEqual([copy.get("plan"), copy.caughtUp], ["north", false]);
  swarm.offline = false;
  await until(() => copies.every((copy) => copy.caughtUp));
  for (const copy of copies) assert.equal(copy.get("plan"), "south");
});

await test("a read reports the outage even if its deadline falls within an attempt", async () => {
  const outage = new waggle.Unavailable("no connection");
  let attempts = 0;
  const attempt = async (limit) => {
    if (attempts++ === 0) throw outage;
    await once(limit, "abort");
    throw limit.reason;
  };
  const policy = { timeout: 1000, extension: () => 0, repeat: "harmless", isResult: () => false };
  await assert.rejects(retry(attempt, policy, new AbortController().signal), outage);
});
