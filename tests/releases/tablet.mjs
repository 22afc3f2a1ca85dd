// tablet.mjs PACKAGE fill|check URL DEAD_URL: fills the storage "tablet" of the working directory,
// or checks that it has everything that was filled in.

import assert from "node:assert/strict";

const [path, step, url, deadUrl] = process.argv.slice(2);
const { Agent, Client } = await import(path);
const open = (at) => Agent.connect({ url: at, id: "tablet", storage: "tablet", onError() {} });
const CARDS = {
  "card/1": { title: "nest", done: true },
  "card/2": new Uint8Array([1, 2]),
  "card/count": 2n ** 60n + 1n,
  "card/seen": "by the server",
};

async function fill() {
  const server = new Client({ url });
  await server.put("card/1", { title: "nest" });
  await server.put("card/seen", CARDS["card/seen"]);
  await server.append("notes", { text: "world" });
  let tablet = await open(url);
  await tablet.incr("card/count", 1);
  await tablet.localCopy("card/*");
  await tablet.sharedText("notes");
  const refusals = tablet.events("refused");
  void tablet.put("plan", "north", { if_version: 7 });
  await refusals.next();
  await tablet.close();

  tablet = await open(deadUrl);
  await tablet.localCopy("card/*");
  (await tablet.sharedText("notes")).insert(0, "🐝 ");
  const writes = [
    tablet.patch("card/1", { done: true }),
    tablet.put("card/2", CARDS["card/2"]),
    tablet.incr("card/count", 2n ** 60n),
    tablet.taskAdd("inspect"),
  ];
  await Promise.all(writes.map(({ stored }) => stored));
  await tablet.close();
  await server.close();
}

async function check() {
  let tablet = await open(deadUrl);
  assert.equal(tablet.pending, 5);
  assert.deepEqual((await tablet.localCopy("card/*")).getAll(), CARDS);
  assert.equal((await tablet.sharedText("notes")).value, "🐝 world");
  await tablet.close();

  const server = new Client({ url });
  // The second opening must send nothing again.
  for (let opening = 0; opening < 2; opening++) {
    tablet = await open(url);
    await tablet.put("opening", opening);
    assert.deepEqual(await server.getAll("card/*"), CARDS);
    assert.equal(await server.get("notes"), "🐝 world");
    assert.equal((await server.taskList()).tasks.length, 1);
    const { writes } = await tablet.refusedList();
    assert.deepEqual(
      writes.map(({ operations: [{ key, value }] }) => [key, value]),
      [["plan", "north"]],
    );
    await tablet.close();
  }
  await server.close();
}

await { fill, check }[step]();
