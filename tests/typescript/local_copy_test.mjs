// Writes that follow the reads from a local copy.

import assert from "node:assert/strict";
import { mock } from "node:test";

import { Conflict, Rejected } from "../../bindings/typescript/dist/index.js";
import { PATIENCE, scenario } from "./fixture.mjs";

async function open(swarm, options = { received: true }) {
  const ada = await swarm.agent("ada");
  return [ada, await ada.localCopy("*", options), swarm.client()];
}

await scenario("an edit refers to what the copy has shown, not to what it has", async (swarm) => {
  const [ada, copy, other] = await open(swarm);
  await ada.put("merge/doc", { status: "open", note: "" });
  await other.patch("merge/doc", { status: "passed" });
  await other.append("text", { text: "hello" });
  await copy.catchUp();
  const shown = copy.getAll();
  await other.patch("merge/doc", { note: "unseen" });
  await other.call("insert", { key: "text", at: 0, text: ">> " });
  await other.put("new", 1);
  await copy.catchUp();
  await ada.put("merge/doc", { ...shown["merge/doc"], status: "open" });
  await ada.call("insert", { key: "text", at: 5, text: "!" });
  await ada.call("erase", { key: "text", at: 0, count: 1 });
  await ada.put("free", 2, { if_unchanged: true });
  await assert.rejects(ada.put("new", 2, { if_unchanged: true }), Conflict);
  assert.deepEqual(await other.get("merge/doc"), { status: "open", note: "unseen" });
  assert.equal(await other.get("text"), ">> ello!");
});

await scenario("an edit of what lags behind a read is refused", async (swarm) => {
  const [ada, copy, other] = await open(swarm);
  await other.put("plan", "north");
  await copy.catchUp();
  copy.close();
  await other.put("plan", "south");
  await ada.get("plan");
  assert.equal(copy.get("plan"), "north");
  await assert.rejects(ada.put("plan", "east", { if_unchanged: true }), Conflict);
  await ada.get("plan");
  await ada.put("plan", "east", { if_unchanged: true });
});

await scenario("an edit of what lags behind an own write is refused", async (swarm) => {
  const [ada, copy] = await open(swarm);
  const increment = () => ada.put("n", (copy.getAll().n ?? 0) + 1, { if_unchanged: true });
  const type = () =>
    ada.call("insert", { key: "text", at: copy.get("text")?.length ?? 0, text: "x" });
  for (const edit of [increment, type]) {
    await Promise.all([edit(), assert.rejects(edit(), Conflict)]);
    await copy.catchUp();
    await edit();
  }
  assert.deepEqual(await ada.getAll(), { n: 2, text: "xx" });
});

await scenario("an edit of a change that lags behind an own write is refused", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.append("notes", { text: "[]" });
  const events = ada.events("change");
  await ada.subscribe({ pattern: "notes" });
  const take = async () => (await events.next()).value.changes[0];
  await take();
  await ada.insert("notes", 1, { text: "a" });
  await take();
  await ada.insert("notes", 2, { text: "b" });
  await ada.insert("notes", 3, { text: "c" });
  assert.equal((await take()).value, "[ab]");
  await assert.rejects(ada.insert("notes", 4, { text: "!" }), Conflict);
  assert.equal((await take()).value, "[abc]");
  await ada.insert("notes", 5, { text: "!" });
  assert.equal(await ada.get("notes"), "[abc]!");
});

await scenario("an edit that names its version gets no warning or refusal", async (swarm) => {
  const { mock: warnings } = mock.method(console, "warn", () => {});
  for (const received of [false, true]) {
    const [ada, copy, other] = await open(swarm, { received });
    const key = `text/${received}`;
    await other.append(key, { text: "ad" });
    await copy.catchUp();
    const type = (at, text) => ada.insert(key, at, { text, as_of: copy.getRecord(key).version });
    await Promise.all([type(1, "b"), type(2, "c")]);
    assert.equal(await other.get(key), "abcd");
  }
  assert.equal(warnings.callCount(), 0);
  mock.restoreAll();
});

await scenario("an offer and a report refer to what the copy has shown", async (swarm) => {
  const ada = await swarm.agent("ada", { onStateRequest: () => ({ "merge/b": report }) });
  const [keys, other] = [["merge/a", "merge/b"], swarm.client()];
  for (const key of keys) await other.put(key, { x: 0, y: 0 });
  const shown = (await ada.localCopy("merge/*", { received: true })).getAll();
  for (const key of keys) await other.patch(key, { y: 1 });
  await ada.offer("merge/a", { ...shown["merge/a"], x: 1 });
  const report = { ...shown["merge/b"], x: 1 };
  await ada.sync(keys, { timeout: PATIENCE });
  for (const key of keys) assert.deepEqual(await other.get(key), { x: 1, y: 1 });
});

await scenario("a write of a key that only a copy has shown refers to that", async (swarm) => {
  const other = swarm.client();
  for (const received of [false, true]) {
    const [agent, key] = [await swarm.agent(`ada-${received}`), `merge/${received}`];
    await other.put(key, { a: 0, b: 0 });
    await other.put(`${key}/list`, { todo: ["dig", "fill"] });
    const shown = (await agent.localCopy("merge/*", { received })).getAll();
    await other.patch(key, { b: 9 });
    await other.patch(`${key}/list`, { todo: ["plan", "dig", "fill"] });
    await agent.put(key, { ...shown[key], a: 2 });
    assert.deepEqual(await other.get(key), { a: 2, b: 9 });
    const removal = [{ op: "remove", path: "/todo/1" }];
    await assert.rejects(agent.patch(`${key}/list`, removal), Conflict);
  }
});

await scenario("a default copy does not count, and warns once", async (swarm) => {
  const [ada, copy, other] = await open(swarm, {});
  const { mock: warnings } = mock.method(console, "warn", () => {});
  await ada.put("plan", "north");
  await copy.catchUp();
  await ada.put("plan", `${copy.get("plan")}-east`);
  assert.equal(warnings.callCount(), 0);
  await other.put("plan", "south");
  await copy.catchUp();
  for (let attempt = 0; attempt < 2; attempt++)
    await assert.rejects(ada.put("plan", copy.get("plan"), { if_unchanged: true }), Conflict);
  assert.equal(warnings.callCount(), 1);
  await assert.rejects(other.localCopy("*", { received: true }), Rejected);
});
