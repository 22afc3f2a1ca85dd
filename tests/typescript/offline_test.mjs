// Agents with a storage, without a browser.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as waggle from "../../bindings/typescript/dist/index.js";
import {
  byTier,
  OWN_COORDINATOR,
  PACKAGE,
  PATIENCE,
  scenario,
  seeded,
  take,
  until,
} from "./fixture.mjs";

const storageOf = (swarm) => join(swarm.directory, "ada");
const open = (swarm, options) => swarm.agent("ada", { storage: storageOf(swarm), ...options });
const direct = (swarm) => swarm.client({ url: swarm.directUrl });

async function cut(swarm, agent) {
  swarm.disconnect();
  await until(() => !agent.online);
}

async function mend(swarm, agent) {
  swarm.offline = false;
  await until(() => agent.online && agent.pending === 0);
}

await scenario("an agent opens, reads and writes without a server", async (swarm) => {
  await direct(swarm).put("card/1", { title: "nest" });
  let ada = await open(swarm);
  await ada.localCopy("card/*");
  await ada.close();
  swarm.disconnect();

  ada = await open(swarm);
  let cards = await ada.localCopy("card/*");
  assert.deepEqual([ada.online, cards.getAll()], [false, { "card/1": { title: "nest" } }]);
  const writes = [
    ada.patch("card/1", { done: true }),
    ada.put("card/2", new Uint8Array([1, 2])),
    ada.incr("card/count", 2n ** 60n),
    ada.taskAdd("inspect"),
  ];
  const expected = {
    "card/1": { title: "nest", done: true },
    "card/2": new Uint8Array([1, 2]),
    "card/count": 2n ** 60n,
  };
  assert.deepEqual([cards.getAll(), await ada.getAll("card/*")], [expected, expected]);
  await Promise.all(writes.map(({ stored }) => stored));
  await ada.close();
  await assert.rejects(writes[0], /stays in the storage/);

  ada = await open(swarm);
  cards = await ada.localCopy("card/*");
  assert.deepEqual([ada.pending, cards.getAll()], [4, expected]);
  assert.equal(cards.getRecord("card/1").pending, true);
  const counts = ada.events("pending");
  await mend(swarm, ada);
  for await (const { count } of counts) if (count === 0) break;
  await cards.catchUp();
  assert.deepEqual([cards.getAll(), await direct(swarm).getAll("card/*")], [expected, expected]);
  assert.equal(cards.getRecord("card/1").pending, undefined);
  assert.equal((await ada.taskList()).tasks.length, 1);
});

await scenario("an edit does not count on one that was refused", async (swarm) => {
  const [ada, bob] = [await open(swarm), direct(swarm)];
  await bob.append("note", { text: "abcd" });
  await ada.get("note");
  await bob.append("note", { text: "e" });
  await assert.rejects(ada.insert("note", 1, { text: "X", if_unchanged: true }), waggle.Conflict);
  await assert.rejects(ada.erase("note", 1), /an earlier edit/);
  await ada.get("note");
  await ada.erase("note", 1);
  assert.equal(await bob.get("note"), "acde");
});

await scenario("a put follows the own deletion of its prefix", async (swarm) => {
  const ada = await open(swarm);
  await direct(swarm).put("card/1", "old");
  await ada.get("card/1");
  await Promise.all([ada.deletePrefix("card/"), ada.put("card/1", "new")]);
  assert.equal(await direct(swarm).get("card/1"), "new");
});

await scenario("a storage that has never had a server queues writes", async (swarm) => {
  swarm.disconnect();
  const ada = await swarm.agent(undefined, { storage: storageOf(swarm) });
  const copy = await ada.localCopy();
  const notes = await ada.sharedText("notes");
  notes.insert(0, "hello");
  const written = ada.put("plan", "north");
  assert.deepEqual(copy.getAll(), { notes: "hello", plan: "north" });
  await mend(swarm, ada);
  assert.equal((await written).code, "committed");
  assert.deepEqual(await direct(swarm).getAll(), { notes: "hello", plan: "north" });
});

await scenario("a copy never goes back, and counts no write twice", async (swarm) => {
  const [ada, random] = [await open(swarm), seeded(1)];
  let made = 0;
  const wrong = [];
  const check = (copy) =>
    (copy.get("visits") ?? 0) === made || wrong.push([made, copy.get("visits")]);
  const copy = await ada.localCopy("*", { onChange: (_changes, shown) => check(shown) });
  swarm.latency = 2;
  while (made < 300) {
    if (made === 150)
      swarm.loseAnswerTo(
        "incr",
        async () => (swarm.disconnect(), await swarm.restart(), (swarm.offline = false)),
      );
    made++;
    void ada.incr("visits");
    check(copy);
    await sleep(random(8));
    check(copy);
  }
  await copy.catchUp();
  assert.deepEqual([wrong, await direct(swarm).get("visits")], [[], 300]);
});

await scenario("each stored write applies once and in order, through kills", async (swarm) => {
  const [random, stored] = [seeded(2), []];
  for (let life = 0; life < byTier(5, 12); life++) {
    const script = `import { Agent } from "${PACKAGE}";
      const ada = await Agent.connect(${swarm.optionsText({ url: swarm.url, id: "ada", storage: storageOf(swarm) })});
      for (let number = ${life * 10_000}; ; number++) {
        await ada.append("log", { elements: [String(number)] }).stored;
        console.log(number);
        await new Promise((resolve) => setTimeout(resolve, 2));
      }`;
    const child = spawn("node", ["--input-type=module", "--eval", script], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const lines = createInterface(child.stdout).on("line", (line) => stored.push(Number(line)));
    await once(lines, "line");
    await sleep(random(200));
    if (random(2)) await swarm.restart();
    await sleep(random(200));
    child.kill("SIGKILL");
    await once(child, "close");
  }
  const ada = await open(swarm);
  await mend(swarm, ada);
  const log = (await direct(swarm).get("log")).map(Number);
  assert.deepEqual(
    log,
    [...new Set(log)].sort((a, b) => a - b),
  );
  assert.deepEqual(new Set(stored).difference(new Set(log)), new Set());
  assert.deepEqual((await ada.refusedList()).writes, []);
});

await scenario("a queued write is decided by its base and its time", async (swarm) => {
  const bob = direct(swarm);
  await bob.put("merge/form", { roof: "?", walls: "?" });
  const ada = await open(swarm);
  const copy = await ada.localCopy();
  await cut(swarm, ada);
  await bob.put("later", "bob");
  await sleep(200);
  void ada.put("merge/form", { ...copy.get("merge/form"), roof: "sound" });
  void ada.put("later", "ada");
  const [earlier, expired] = [ada.put("earlier", "ada"), ada.put("door", "open", { expires: 100 })];
  await sleep(200);
  await bob.put("merge/form", { roof: "?", walls: "damp" });
  await bob.put("earlier", "bob");
  const refusals = ada.events("refused");
  await mend(swarm, ada);
  await assert.rejects(earlier, waggle.Conflict);
  await assert.rejects(expired, { reason: "expired" });
  await take(refusals, 1);
  await copy.catchUp();
  const expected = { "merge/form": { roof: "sound", walls: "damp" }, later: "ada", earlier: "bob" };
  assert.deepEqual([await bob.getAll(), copy.getAll()], [expected, expected]);
});

await scenario("a correction of an own field needs no read of its key", async (swarm) => {
  swarm.disconnect();
  const ada = await open(swarm);
  const fields = Array.from({ length: 20 }, (_, number) => `field${number}`);
  for (const answer of ["wrong", "right"])
    for (const name of fields) void ada.patch("form", { [name]: answer });
  await sleep(200);
  await direct(swarm).patch("form", { remark: "damp" });
  await mend(swarm, ada);
  assert.deepEqual(await ada.get("form"), {
    remark: "damp",
    ...Object.fromEntries(fields.map((name) => [name, "right"])),
  });
});

await scenario("a write keeps its time through a cut that it has not noticed", async (swarm) => {
  const ada = await open(swarm);
  const held = swarm.delay("put");
  const written = ada.put("plan", "ada");
  await held;
  await cut(swarm, ada);
  await sleep(200);
  await direct(swarm).put("plan", "bob");
  const refusals = ada.events("refused");
  await mend(swarm, ada);
  await assert.rejects(written, waggle.Conflict);
  await take(refusals, 1);
  assert.equal(await ada.get("plan"), "bob");
});

await scenario("a refused write is kept until it is dismissed or sent again", async (swarm) => {
  const bob = await swarm.agent("bob", { url: swarm.directUrl });
  await bob.claim("plan/*");
  swarm.disconnect();
  let ada = await open(swarm);
  void ada.put("plan/a", { go: "north" });
  void ada.put("plan/b", "south");
  await mend(swarm, ada);
  await ada.close();
  assert.match(String(swarm.errors.splice(0)), /refusedList\(\) has them/);

  ada = await open(swarm);
  await assert.rejects(ada.put("plan/c", "its caller learns of this"), waggle.Denied);
  const { writes } = await ada.refusedList();
  assert.deepEqual(
    writes.map(({ code, operations: [{ key, value }] }) => [code, key, value]),
    [
      ["denied", "plan/a", { go: "north" }],
      ["denied", "plan/b", "south"],
    ],
  );
  await ada.refusedDismiss(writes[1].number);
  await assert.rejects(ada.refusedDismiss(writes[1].number), waggle.NotFound);
  await bob.claimRelease("plan/*");
  await ada.refusedResend({ all: true });
  await mend(swarm, ada);
  assert.deepEqual(
    [await bob.getAll(), (await ada.refusedList()).writes],
    [{ "plan/a": { go: "north" } }, []],
  );
});

await scenario(
  "the writes that a restore has lost are kept, and can be sent again",
  async (swarm) => {
    let ada = await open(swarm);
    await ada.incr("visits");
    swarm.saveSnapshot();
    await Promise.all([ada.incr("visits", 10), ada.put("plan", "north")]);
    await ada.close();
    await swarm.restoreSnapshot();

    ada = await open(swarm);
    const copy = await ada.localCopy();
    await until(() => swarm.errors.length > 0);
    assert.match(String(swarm.errors.splice(0)), /2 of the queued writes.*a restore has undone/);
    assert.deepEqual(
      (await ada.refusedList()).writes.map(({ reason }) => reason),
      ["lost", "lost"],
    );
    assert.deepEqual(copy.getAll(), { visits: 1 });
    swarm.run("agent", "resend", "--coordinator", swarm.coordinator.endpoint);
    await until(() => copy.get("plan") === "north");
    assert.deepEqual([await ada.get("visits"), (await ada.refusedList()).writes], [11, []]);
  },
  OWN_COORDINATOR,
);

await scenario("a write that cannot be stored fails, and is not sent", async (swarm) => {
  const ada = await open(swarm);
  const copy = await ada.localCopy();
  const { exec } = DatabaseSync.prototype;
  const full = mock.method(DatabaseSync.prototype, "exec", function (sql) {
    if (sql === "COMMIT") throw new Error("database or disk is full");
    exec.call(this, sql);
  });
  await assert.rejects(ada.put("a", 1).stored, { name: "Unavailable", reason: "storage" });
  await assert.rejects(ada.put("b", 1), /disk is full/);
  void ada.put("c", 1);
  await assert.rejects(ada.waitStored(), /disk is full/);
  assert.deepEqual([ada.pending, copy.getAll()], [0, {}]);
  full.mock.restore();
  await ada.put("d", 1);
  assert.deepEqual(await ada.getAll(), { d: 1 });
  assert.deepEqual(
    new Set(swarm.errors.splice(0).map(({ reason }) => reason)),
    new Set(["storage"]),
  );
});

await scenario(
  "a storage serves one agent and one coordinator's store",
  async (swarm) => {
    const ada = await open(swarm);
    await assert.rejects(open(swarm), /another agent uses the storage/);
    await cut(swarm, ada);
    await ada.put("plan", "north").stored;
    await ada.close();
    await assert.rejects(
      swarm.agent("bob", { storage: storageOf(swarm) }),
      /belongs to agent 'ada'/,
    );
    await assert.rejects(open(swarm, { storage: swarm.file("file", "") }), { reason: "storage" });

    await swarm.kill();
    rmSync(swarm.coordinator.store, { recursive: true });
    await swarm.serve();
    swarm.offline = false;
    await assert.rejects(open(swarm), waggle.Stale);
    assert.deepEqual(await direct(swarm).getAll(), {});
    await mend(swarm, await open(swarm, { acceptNewStore: true }));
    assert.deepEqual(await direct(swarm).getAll(), { plan: "north" });
  },
  OWN_COORDINATOR,
);

await scenario("a large value is queued, and keeps its place in the order", async (swarm) => {
  const value = new Uint8Array(3_000_000).fill(7);
  swarm.disconnect();
  let ada = await open(swarm);
  void ada.put("model", "small");
  void ada.put("model", value);
  await ada.put("ready", true).stored;
  await ada.close();
  ada = await open(swarm);
  await mend(swarm, ada);
  const [model, ready] = [await ada.getRecord("model"), await ada.getRecord("ready")];
  assert(model.version < ready.version);
  assert.deepEqual(await ada.get("model"), value);
});

await scenario("an edit that was refused while its text was closed is undone", async (swarm) => {
  const bob = await swarm.agent("bob", { url: swarm.directUrl });
  await bob.append("notes", { text: "one two three" });
  const ada = await open(swarm);
  for (const edit of [(text) => text.erase(0, 4), (text) => text.insert(0, "zero ")]) {
    let notes = await ada.sharedText("notes");
    const before = notes.value;
    await cut(swarm, ada);
    edit(notes);
    await notes.close();
    const refusals = ada.events("refused");
    await bob.hold("notes", () => mend(swarm, ada));
    await take(refusals, 1);
    await cut(swarm, ada);
    notes = await ada.sharedText("notes");
    notes.insert(notes.value.indexOf(" three"), "!");
    await mend(swarm, ada);
    assert.equal(await bob.get("notes"), before.replace(" three", "! three"));
    await notes.close();
  }
});

await scenario("a queued write keeps its claim's token while a caller waits", async (swarm) => {
  let ada = await open(swarm, { ttl: "1s" });
  await ada.claim("total");
  ada.hold("total", assert.fail, { wait: "1h" }).catch(() => {});
  await cut(swarm, ada);
  await ada.incr("total").stored;
  await ada.close();
  const bob = await swarm.agent("bob", { url: swarm.directUrl });
  await bob.hold("total", () => bob.incr("total", 100), { wait: PATIENCE });
  ada = await open(swarm);
  const refusals = ada.events("refused");
  await mend(swarm, ada);
  await take(refusals, 1);
  assert.equal(await bob.get("total"), 100);
  assert.match(String(swarm.errors.splice(0)), /unreleased claim/);
});

await scenario("a restart after a resend continues the agent's own outbox", async (swarm) => {
  let ada = await open(swarm);
  const refusals = ada.events("refused");
  void ada.put("plan", 1, { if_version: 7 });
  await take(refusals, 1);
  const notes = await ada.sharedText("notes");
  await cut(swarm, ada);
  notes.insert(0, "draft");
  await sleep(100);
  await ada.refusedResend({ all: true });
  await ada.close();
  ada = await open(swarm);
  assert.deepEqual([(await ada.sharedText("notes")).value, ada.pending], ["draft", 2]);
});

await scenario(
  "a write that was queued for days is kept if a restore loses it",
  async (swarm) => {
    await direct(swarm).put("goal", "oak");
    swarm.saveSnapshot();
    let ada = await open(swarm);
    await cut(swarm, ada);
    const earlier = Date.now() - 3 * 86_400_000;
    const clock = mock.method(Date, "now", () => earlier);
    void ada.put("plan", "north");
    clock.mock.restore();
    await mend(swarm, ada);
    await ada.close();
    await swarm.restoreSnapshot();
    ada = await open(swarm);
    assert.match((await take(ada.events("refused"), 1))[0].text, /a restore has undone/);
  },
  OWN_COORDINATOR,
);

await scenario("the refusal of a write whose caller has given up is kept", async (swarm) => {
  const ada = await open(swarm);
  const [refusals, stop] = [ada.events("refused"), new AbortController()];
  await cut(swarm, ada);
  const [refused, aborted] = [new AbortController(), stop].map(({ signal }) =>
    ada.put("plan", 1, { if_version: 7, signal }),
  );
  await refused.stored;
  stop.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  await mend(swarm, ada);
  await take(refusals, 1);
  assert.equal((await ada.refusedList()).writes.length, 2);
  await assert.rejects(ada.put("photo", new Blob(["x"])), /as a Uint8Array/);
  swarm.errors.length = 0; // the two refusals may come as two events
});

await scenario("a queued report ends its task", async (swarm) => {
  const ada = await open(swarm);
  const { id } = await direct(swarm).taskAdd("pack");
  await ada.taskClaim();
  await ada.taskDone(id);
  const events = ada.events("claim_lost", "rejoined");
  await swarm.restart();
  assert.equal((await take(events, 1))[0].event, "rejoined");
});

await scenario("offline, a copy that has never had the state answers no read", async (swarm) => {
  await direct(swarm).put("card/1", "nest");
  const ada = await open(swarm, { timeout: "2s" });
  await ada.localCopy("card/*");
  await cut(swarm, ada);
  await ada.localCopy("*");
  assert.equal(await ada.get("card/1"), "nest");
  await assert.rejects(ada.get("plan"), waggle.Unavailable);
});

await scenario(
  "a storage opens offline only for the token that it knows",
  async (swarm) => {
    const [ada, bob] = swarm.tokens.map((token) => ({ storage: storageOf(swarm), token }));
    await (await swarm.agent(undefined, ada)).close();
    await assert.rejects(swarm.agent(undefined, bob), /belongs to agent 'ada'/);
    swarm.disconnect();
    await assert.rejects(swarm.agent(undefined, { ...bob, timeout: 300 }), waggle.Unavailable);
    assert.equal((await swarm.agent(undefined, ada)).id, "ada");
  },
  (swarm) => {
    const file = join(swarm.directory, "tokens");
    swarm.tokens = ["ada", "bob"].map((name) => swarm.run("token", "new", name, "--tokens", file));
    return ["--http-tokens", file];
  },
);

// Every character is unique, so the stored text shows where each edit has landed.
for (const seed of byTier([1], [1, 2, 3]))
  await scenario(
    `a text keeps its edits through cuts and restarts (seed ${seed})`,
    async (swarm) => {
      const [random, expected, seen] = [seeded(seed), new Set(), new Set()];
      const bob = await swarm.agent("bob", { url: swarm.directUrl });
      let ada = await open(swarm);
      const texts = [await ada.sharedText("notes"), await bob.sharedText("notes")];
      for (let turn = 0; turn < 400; turn++) {
        if (random(25) === 0) swarm.offline ? (swarm.offline = false) : swarm.disconnect();
        if (random(40) === 0 && ada.online !== swarm.offline) {
          const before = [...texts[0].value];
          await ada.close();
          ada = await open(swarm);
          texts[0] = await ada.sharedText("notes");
          assert.deepEqual(
            before.filter((one) => expected.has(one) && !texts[0].value.includes(one)),
            [],
          );
        }
        const text = texts[random(2)];
        const characters = [...text.value];
        const added = String.fromCodePoint((random(2) ? 0x4e00 : 0x20000) + turn);
        const erased = characters.splice(random(characters.length + 1), random(4) ? 0 : 2, added);
        text.set(characters.join(""));
        expected.add(added);
        for (const one of erased) expected.delete(one);
        seen.add(text.value);
        await sleep(random(10));
      }
      swarm.offline = false;
      await Promise.all(texts.map((text) => text.saved()));
      const stored = await direct(swarm).get("notes");
      assert.deepEqual(new Set(stored), expected);
      for (const screen of seen) {
        const places = [...screen].map((one) => stored.indexOf(one)).filter((place) => place >= 0);
        assert.deepEqual(
          places,
          places.toSorted((a, b) => a - b),
        );
      }
      await until(() => texts.every(({ value }) => value === stored));
    },
  );
