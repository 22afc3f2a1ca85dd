// The package while answers are lost, the network is down, or the coordinator is killed.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { mock } from "node:test";

import { AcknowledgedWrites } from "../../bindings/typescript/dist/acknowledged_writes.js";
import * as waggle from "../../bindings/typescript/dist/index.js";
import { aborted, OWN_COORDINATOR, PATIENCE, scenario, take, until } from "./fixture.mjs";

await scenario("a client's write applies once, also if a kill loses its answer", async (swarm) => {
  const client = swarm.client();
  swarm.loseAnswerTo("incr", () => swarm.restart());
  await client.incr("visits");
  assert.equal(await client.get("visits"), 1);
  swarm.loseAnswerTo("put", () => swarm.restart());
  assert.deepEqual(await client.update("log", (log = []) => [...log, "once"]), ["once"]);
  swarm.loseAnswerTo("task_add", () => swarm.restart());
  const task = await client.taskAdd("once");
  assert.deepEqual(
    (await client.taskList()).tasks.map((one) => one.id),
    [task.id],
  );
});

await scenario("a client's abandoned write does not replace its later one", async (swarm) => {
  const client = swarm.client();
  const [delayed, giveUp] = [swarm.delay("put"), new AbortController()];
  const first = client.put("valve", "open", { signal: giveUp.signal });
  const deliver = await delayed;
  giveUp.abort();
  await assert.rejects(first);
  await client.put("valve", "closed");
  await deliver();
  assert.equal(await client.get("valve"), "closed");
});

await scenario("an agent's write is retried, and never applies twice", async (swarm) => {
  const ada = await swarm.agent();
  const { id } = ada;
  swarm.loseAnswerTo("incr");
  await ada.incr("visits");
  swarm.loseAnswerTo("incr", () => swarm.restart());
  assert.equal((await ada.incr("visits")).code, "committed");
  assert.equal(await ada.get("visits"), 2);

  await swarm.kill();
  await until(() => swarm.refusals > 1);
  await Promise.all([ada.incr("visits"), swarm.serve()]);
  assert.deepEqual([await ada.get("visits"), ada.id], [3, id]);
});

await scenario("a round whose report a kill has lost is not run again", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.offer("nest", "oak");
  swarm.loseAnswerTo("sync", () => swarm.restart());
  await assert.rejects(ada.sync(["nest"]), { code: "unknown" });
  assert.equal(await ada.get("nest"), "oak");
  await ada.offer("nest", "elm");
  swarm.loseAnswerTo("sync", async () => {
    // An earlier kill could also take the offer's outcome, which the agent would report.
    await until(() => !ada.holdings.items.get("offer").has("nest"));
    await swarm.restart();
  });
  assert.equal((await swarm.client().sync(["nest"])).outcome, "resolved");
});

await scenario("a client learns at once that its round was interrupted", async (swarm) => {
  let asked = false;
  await swarm.agent("ada", { onStateRequest: () => new Promise(() => (asked = true)) });
  const round = swarm.client().sync(["nest"], { timeout: "10m" });
  await until(() => asked);
  await Promise.all([assert.rejects(round, { code: "unknown" }), swarm.restart()]);
});

await scenario(
  "an agent reports the writes that a restore has lost, once",
  async (swarm) => {
    const ada = await swarm.agent();
    const losses = ada.events("writes_lost");
    const restore = async () => {
      await swarm.restoreSnapshot();
      const [{ writes }] = await take(losses, 1);
      return writes.map(({ revision }) => revision);
    };
    await ada.put("kept", 1);
    swarm.saveSnapshot();
    const first = await ada.put("job/a", 1);
    await swarm.restart();
    assert.equal(await ada.get("job/a"), 1);
    const second = await ada.deletePrefix("job/");
    assert.deepEqual(await restore(), [first.revision, second.revision]);

    const third = await ada.incr("visits");
    assert.deepEqual(await restore(), [third.revision]);
    assert.deepEqual([await ada.get("kept"), await ada.get("visits")], [1, undefined]);

    const imported = await ada.import({ records: [{ key: "kept", value: 2 }] });
    const reverted = await ada.call("revert", { by: ada.id, since: imported.revision - 1 });
    assert.deepEqual(await restore(), [imported.revision, imported.revision + 1]);
    assert.equal(reverted.revision, imported.revision + 1);
  },
  OWN_COORDINATOR,
);

await scenario("a loss during a membership is reported with its revisions", () => {
  const writes = new AcknowledgedWrites();
  writes.begin("e");
  writes.note({ code: "committed", changed: true, revision: 7, incarnation: "i", seq: 1 });
  const event = { event: "writes_lost", writes: [{ incarnation: "i", seq: 1 }] };
  writes.onEvent(event);
  assert.deepEqual([event.writes[0].revision, writes.argument(1e6)], [7, {}]);
});

await scenario("a failure says whether the call may have taken effect", async (swarm) => {
  const client = swarm.client();
  await client.put("job/a", 1);
  swarm.loseAnswerTo("delete_prefix");
  await assert.rejects(client.deletePrefix("job/"), waggle.Timeout);
  assert.equal(swarm.count("delete_prefix"), 1);

  swarm.disconnect();
  await assert.rejects(swarm.client({ timeout: 200 }).incr("visits"), waggle.Timeout);
  // Nothing can listen on port 0.
  const refused = { url: "http://127.0.0.1:0", timeout: 1000 };
  await Promise.all([
    assert.rejects(swarm.client(refused).incr("visits"), waggle.Unavailable),
    assert.rejects(swarm.agent("ada", refused), waggle.Unavailable),
  ]);
  await swarm.client({ url: [refused.url, swarm.directUrl] }).incr("visits");
});

await scenario("a call that never had a connection has no effect", async (swarm) => {
  const incr = (url) => swarm.client({ url, timeout: 300 }).incr("visits");
  // It never answers, so the deadline falls within the handshake.
  const silent = createServer((socket) => socket.resume().on("error", () => {}));
  await once(silent.listen(0, "127.0.0.1").unref(), "listening");
  await assert.rejects(incr(`https://127.0.0.1:${silent.address().port}`), waggle.Unavailable);
  const plain = swarm.url.replace("http:", "https:");
  await assert.rejects(incr(plain), waggle.Unavailable);

  // With a program's own fetch(), only the error tells.
  await swarm.client().put("job/a", 1);
  const replaced = mock.method(globalThis, "fetch", fetch.bind(globalThis));
  // This operation is repeated only after an attempt that had no effect.
  const deleted = swarm.client({ url: [plain, swarm.url] }).deletePrefix("job/");
  await deleted.finally(() => replaced.mock.restore());
  assert.equal(swarm.count("delete_prefix"), 1);
});

await scenario("after a restart, an agent rejoins without its claims", async (swarm) => {
  const ada = await swarm.agent("ada", {
    onStateRequest: () => ({ seen: "yes" }),
    onProposal: () => true,
  });
  const events = ada.events("membership_lost", "rejoined");
  const area = ada.watchArea("yard", { box: [0, 0, 1, 1] });
  await area.next();
  await ada.put("plan/a", "early");
  const work = async ({ signal }) => {
    await swarm.restart();
    await aborted(signal);
    await swarm.client().put("unclaimed", 1);
    await assert.rejects(ada.put("plan/a", "late"), waggle.Denied);
    await assert.rejects(ada.deletePrefix("plan/"), waggle.Denied);
  };
  await assert.rejects(ada.hold("plan/*", work), waggle.Denied);
  const names = (await take(events, 2)).map(({ event }) => event);
  assert.deepEqual(names, ["membership_lost", "rejoined"]);
  assert.equal((await area.next()).value.event, "watch_ended");
  await ada.put("plan/a", "free");
  await ada.sync(["seen"], { timeout: PATIENCE });
  assert.equal(await ada.get("seen"), "yes");
  assert.equal((await ada.decision((await ada.propose("again")).id)).state, "approved");
});

await scenario("writes still follow the reads of the previous membership", async (swarm) => {
  const [ada, other] = [await swarm.agent("ada"), swarm.client()];
  const keys = ["merge/read", "merge/put", "merge/patched", "merge/alone"];
  for (const key of keys) {
    await other.put(key, { x: 0, y: 0 });
    await ada.get(key);
    if (key !== "merge/alone") await other.patch(key, { x: 1 });
  }
  await ada.put("merge/put", { x: 0, y: 1 });
  await ada.patch("merge/patched", { y: 2 });
  await ada.patch("merge/alone", { x: 5 });
  await other.append("edited", { text: "text" });
  await ada.get("edited");
  await ada.call("insert", { key: "edited", at: 0, text: "my " });
  await other.call("setfield", { key: "map", field: "other", value: 1 });
  await ada.get("map");

  const events = ada.events("rejoined");
  await swarm.restart();
  await take(events, 1);
  for (const key of keys) {
    await ada.put(key, { x: 0, y: key === "merge/put" ? 1 : 2 });
    assert.equal((await other.get(key)).x, key === "merge/alone" ? 0 : 1, key);
  }
  await assert.rejects(ada.call("erase", { key: "edited", at: 0, count: 3 }), waggle.Conflict);
  for (const at of [0, 1]) await ada.call("insert", { key: "map", field: "new", at, text: "a" });
});

await scenario("an instance rejoins under its own name", async (swarm) => {
  const first = await swarm.agent("ada");
  const second = await swarm.agent("ada");
  await first.close();
  const events = second.events("rejoined");
  await swarm.restart();
  assert.equal((await take(events, 1))[0].agent, "ada~2");
});

await scenario("a claim is renewed, and its holder is told when that fails", async (swarm) => {
  const ada = await swarm.agent("ada");
  const bob = await swarm.agent("bob", { url: swarm.directUrl });
  const work = async ({ signal }) => {
    await until(() => swarm.count("claim_renew") > 0);
    swarm.disconnect();
    await aborted(signal);
    await bob.hold("plan", () => bob.put("plan", "bob"), { wait: PATIENCE });
    swarm.offline = false;
    await ada.put("plan", "ada");
  };
  await assert.rejects(ada.hold("plan", work, { ttl: "4s" }), waggle.Denied);
  assert.equal(await bob.get("plan"), "bob");
});

await scenario("a local copy resumes by delta, after a kill and from saved text", async (swarm) => {
  const client = swarm.client();
  const batches = [];
  const onChange = (changes) => batches.push(changes.map(({ key }) => key).sort());
  const copy = await client.localCopy("doc/*", { onChange });
  await client.group(["a", "b", "c"].map((name) => ({ op: "put", key: `doc/${name}`, value: 0 })));
  await until(() => copy.size === 3);
  const saved = copy.save();

  swarm.disconnect();
  await swarm.restart();
  const direct = swarm.client({ url: swarm.directUrl });
  await direct.put("doc/a", 2n ** 60n);
  await direct.delete("doc/b");
  batches.length = 0;
  swarm.offline = false;
  await until(() => copy.size === 2);
  const restored = await client.localCopy("doc/*", { saved, onChange });
  for (const one of [copy, restored])
    assert.deepEqual(one.getAll(), { "doc/a": 2n ** 60n, "doc/c": 0 });
  assert.deepEqual(batches, Array(2).fill(["doc/a", "doc/b"]));
  await assert.rejects(client.localCopy("other/*", { saved }), waggle.Rejected);
  await assert.rejects(client.localCopy("doc/*", { saved: "{" }), waggle.Rejected);

  await direct.clear({ yes: true });
  void client.put("doc/new", 1);
  await Promise.all([copy.catchUp(), copy.catchUp()]);
  assert.deepEqual(copy.getAll(), { "doc/new": 1 });
  assert.deepEqual((await client.localCopy("doc/*", { saved })).keys(), ["doc/new"]);
});

await scenario("a local copy never shows part of a group", async (swarm) => {
  const client = swarm.client();
  const move = (from, to) =>
    client.group([
      { op: "incr", key: from, amount: -1 },
      { op: "incr", key: to },
    ]);
  const totals = new Set();
  const onChange = (_, copy) => totals.add(Object.values(copy.getAll()).reduce((a, b) => a + b));
  const streamed = await client.localCopy("*", { onChange });
  const polled = await swarm.client({ longRequests: 0 }).localCopy("*", { onChange });
  for (let step = 0; step < 30; step++) await move(`n${step % 5}`, `n${(step + 1) % 5}`);
  await move("n0", "last");
  await until(() => streamed.get("last") === 1 && polled.get("last") === 1);
  assert.deepEqual([...totals], [0]);
});

await scenario("subscriptions continue after a restart", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const pattern of ["kept/*", "ended/*"]) await ada.subscribe({ pattern, ttl: "1h" });
  await ada.unsubscribe("ended/*");
  await swarm.restart();
  const names = (await ada.subscriptions()).subscriptions.map(({ name }) => name);
  assert.deepEqual(names.sort(), ["kept/*", "~proposals"]);
});

await scenario("a server of an earlier minor version is refused before any call", async (swarm) => {
  const { version } = JSON.parse(swarm.run("version", "--json"));
  swarm.ownAnswer = [200, JSON.stringify({ version: "0.5.9" })];
  const refusal = {
    name: "Unsupported",
    message: `${swarm.url} runs Waggle 0.5.9, and this package is ${version}; upgrade the server`,
  };
  const client = swarm.client();
  await assert.rejects(client.incr("visits"), refusal);
  await assert.rejects(swarm.agent("ada"), refusal);
  assert.equal(swarm.refusals, 2);
  swarm.ownAnswer = undefined;
  await client.incr("visits");
  assert.equal(await client.get("visits"), 1);
  assert.equal(swarm.count("whoami"), 1);
});
