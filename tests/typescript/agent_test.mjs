// The package against a real coordinator.

import assert from "node:assert/strict";
import { once } from "node:events";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { aborted, PATIENCE, scenario, take, until, withProgram } from "./fixture.mjs";

const range = (length) => Array.from({ length }, (_, index) => index);
const wait = PATIENCE;

await scenario("values read back as they were written", async (swarm) => {
  assert.equal(await swarm.client().get("nothing"), undefined);
  const ada = await swarm.agent("ada");
  const values = {
    "v/bytes": Uint8Array.of(0, 255),
    "v/json": { id: 2n ** 63n - 1n, list: [1.5, null, "9007199254740993"] },
    "v/null": null,
    "v/text": "é\n\ndata: x",
  };
  await Promise.all(Object.entries(values).map(([key, value]) => ada.put(key, value)));
  assert.deepEqual(await ada.getAll("v/*"), values);
  await ada.group([
    { op: "incr", key: "c/count", amount: 2n ** 60n + 1n, ttl: 3_600_000 },
    { op: "add", key: "c/set", elements: ["a", Uint8Array.of(255)] },
    { op: "setfield", key: "c/map", field: "x", value: [1] },
  ]);
  assert.deepEqual(await ada.getAll("c/*"), {
    "c/count": 2n ** 60n + 1n,
    "c/map": { x: [1] },
    "c/set": ["a", Uint8Array.of(255)],
  });
  assert.equal((await ada.getRecord("v/text")).writer, "ada");
  assert.equal((await ada.delete("absent")).changed, false);
  assert.equal(await ada.get("absent"), undefined);
});

await scenario("failures have the types and reasons of their codes", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.put("plan", "north");
  await assert.rejects(ada.put("plan", "south", { if_absent: true }), waggle.Conflict);
  await assert.rejects(ada.incr("plan"), { name: "Rejected", reason: "type_mismatch" });
  await assert.rejects(swarm.client().put("plan", "south", { if_unchanged: true }), /use update/);
  await assert.rejects(ada.put("plan", NaN), waggle.Rejected);
  await assert.rejects(ada.append("log", "text"), /an object of options/);
  await assert.rejects(ada.call("putt", {}), waggle.Rejected);
  await assert.rejects(ada.taskShow("none"), waggle.NotFound);
  await assert.rejects(
    swarm.client().sync(["x"], { min_offers: 2, timeout: 100 }),
    waggle.RoundFailed,
  );
  const observer = await swarm.agent("eve", { observer: true });
  await assert.rejects(observer.put("plan", "south"), waggle.Denied);
  assert.equal(await observer.get("plan"), "north");
  await ada.close();
  await assert.rejects(ada.get("plan"), waggle.Unavailable);
});

await scenario("calls take effect in the order made, without being awaited", async (swarm) => {
  const ada = await swarm.agent("ada");
  const value = { step: 0 };
  const calls = range(20).map((step) => ada.put("plan", Object.assign(value, { step })));
  const reads = [ada.get("plan"), ada.getAll("pl*")];
  calls.push(ada.claim("pl*"), ada.put("plan", "last"), ada.claimRelease("pl*"));
  await ada.close();
  await Promise.all(calls);
  assert.deepEqual(await Promise.all(reads), [{ step: 19 }, { plan: { step: 19 } }]);
  assert.equal(await swarm.client().get("plan"), "last");
});

await scenario("a round takes effect before the calls after it", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const key of range(5).map((index) => `nest${index}`)) {
    await ada.offer(key, "oak");
    const calls = [ada.sync([key]), ada.get(key), ada.delete(key)];
    assert.equal((await Promise.all(calls))[1], "oak");
    assert.equal(await ada.get(key), undefined);
  }
});

await scenario("concurrent updates lose nothing", async (swarm) => {
  const writers = [await swarm.agent("ada"), await swarm.agent("bob"), swarm.client()];
  const add = (writer) => writer.update("total", (total = 0) => total + 1);
  const results = await Promise.all(range(15).map((index) => add(writers[index % 3])));
  assert.equal(new Set(results).size, 15);
  assert.equal(await writers[0].get("total"), 15);
  await assert.rejects(
    writers[0].update("total", () => {}),
    waggle.Rejected,
  );
  const interfere = async () => (await writers[1].put("total", Math.random()), 0);
  await assert.rejects(writers[0].update("total", interfere, { attempts: 2 }), waggle.Conflict);
});

await scenario("callers of hold exclude each other, also within one agent", async (swarm) => {
  const agents = [await swarm.agent("ada"), await swarm.agent("bob", { longRequests: 0 })];
  const [ada, bob] = agents;
  const add = (agent) => async () => agent.put("total", ((await agent.get("total")) ?? 0) + 1);
  await Promise.all([ada, ada, bob, ada, bob].map((one) => one.hold("total", add(one), { wait })));
  assert.equal(await ada.get("total"), 5);
  await ada.hold("total", async () => {
    for (const agent of agents)
      for (const options of [{}, { wait: 50 }])
        await assert.rejects(agent.hold("total", assert.fail, options), waggle.Conflict);
    await assert.rejects(bob.put("total", 0), waggle.Denied);
  });
  await assert.rejects(
    ada.hold("total", () => assert.fail("mine")),
    /mine/,
  );
  await ada.hold("cursor", () => ada.put("cursor", 1, { ephemeral: true }));
  assert.deepEqual((await ada.claimList()).claims, []);
});

await scenario("a lost claim aborts its signal and fences its writes", async (swarm) => {
  const ada = await swarm.agent("ada");
  const work = async ({ token, signal }) => {
    await swarm.client().claimRelease("plan", { token, checkpoint: { done: 3 } });
    await aborted(signal);
    assert(signal.reason instanceof waggle.Denied);
    await assert.rejects(ada.put("plan", "late"), { reason: "stale_token" });
  };
  await assert.rejects(ada.hold("plan", work, { ttl: "3s" }), waggle.Denied);
  assert.deepEqual(await ada.hold("plan", (claim) => claim.checkpoint), { done: 3 });
  await ada.put("plan", "free");
});

await scenario("a claim whose wait was aborted stays available", async (swarm) => {
  const [ada, bob] = [await swarm.agent("ada"), await swarm.agent("bob")];
  await ada.hold("plan", async () => {
    const controller = new AbortController();
    const waiting = bob.hold("plan", assert.fail, { wait, ttl: "1h", signal: controller.signal });
    await until(async () => (await ada.claimList()).waiters?.length === 1);
    controller.abort(new Error("enough"));
    await assert.rejects(waiting, /enough/);
  });
  await ada.hold("plan", () => {}, { wait });
});

await scenario("nextTask reports results, failures and interruptions", async (swarm) => {
  const ada = await swarm.agent("ada");
  await assert.rejects(ada.nextTask(assert.fail, { wait: 50 }), waggle.NotFound);
  const failing = ada.nextTask(() => assert.fail("broken"), { wait });
  const { id } = await ada.taskAdd("double", { body: 21, backoff: 1 });
  await assert.rejects(failing, /broken/);
  const controller = new AbortController();
  const interrupt = ({ signal }) => (controller.abort(), signal.throwIfAborted());
  const interrupted = ada.nextTask(interrupt, { wait, signal: controller.signal });
  await assert.rejects(interrupted, { name: "AbortError" });
  const double = (task) => ((task.writes.output = task.title), 2 * task.body);
  assert.equal(await ada.nextTask(double, { wait }), 42);
  const { state, result, failures } = await ada.taskShow(id);
  assert.deepEqual([state, result, failures.length], ["done", 42, 2]);
  assert.match(failures[0].why, /broken/);
  assert.equal(await ada.get("output"), "double");
});

await scenario("a team shares messages, results, files, amounts and objects", async (swarm) => {
  const [ada, bob] = [await swarm.agent("ada"), await swarm.agent("bob")];
  const waiting = bob.messageReceive({ wait });
  const { message_id } = await ada.messageSend("bob", { n: 1 });
  assert.deepEqual((await waiting).messages[0].body, { n: 1 });
  await bob.messageAck(message_id);
  assert.equal((await bob.inbox()).unread, 0);

  await ada.taskAdd("first", { task_id: "a" });
  await ada.taskAdd("second", { task_id: "b", after: ["a"] });
  await assert.rejects(ada.taskWait("b", { wait: 10 }), waggle.Timeout);
  const ended = ada.taskWait("b");
  await bob.nextTask(() => 21);
  await bob.nextTask((task) => 2 * task.results.a);
  assert.equal((await ended).tasks[0].result, 42);

  await ada.hold("~path/src/", () => assert.rejects(bob.guardCheck(["src/a.c"]), waggle.Conflict));
  await ada.hold({ path: ["a", "b"] }, () =>
    assert.rejects(bob.guardCheck(["b"]), waggle.Conflict),
  );
  await bob.guardCheck(["a", "b"]);
  await ada.incr("cost", 0.1 + 0.2);
  await ada.append("chat", { elements: [{ text: "hi" }, Uint8Array.of(255)] });
  assert.equal(await ada.get("cost"), 0.3);
  assert.deepEqual(await ada.get("chat"), [{ text: "hi" }, Uint8Array.of(255)]);
});

await scenario("handlers answer rounds and proposals, and survive exceptions", async (swarm) => {
  const ada = await swarm.agent("ada", {
    onStateRequest: async ({ keys }, self) => ({ [keys[0]]: [await self.get(keys[0]), keys] }),
    onProposal: ({ body }) => (body === "throw" ? assert.fail("undecided") : body === "good"),
  });
  await ada.put("plan", "old");
  assert.equal((await ada.sync(["plan"], { timeout: wait })).outcome, "resolved");
  assert.deepEqual(await ada.get("plan"), ["old", ["plan"]]);
  await ada.propose("first", { body: "throw" });
  for (const [body, state] of Object.entries({ good: "approved", bad: "rejected" })) {
    const { id } = await ada.propose(body, { body });
    assert.equal((await swarm.client().decision(id)).state, state);
  }
  assert.match(String(swarm.errors.pop()), /undecided/);
  const writes = [{ key: "plan", value: "new", if_version: 0 }];
  const { id } = await ada.propose("outdated", { body: "good", writes });
  await assert.rejects(ada.decision(id), { name: "Conflict", message: /were not applied/ });
});

await scenario("a reported value that cannot be encoded spoils only its key", async (swarm) => {
  const cycle = [];
  cycle.push(cycle);
  const deep = range(70).reduce((inner) => [inner], 0);
  const state = { good: 0 };
  const ada = await swarm.agent("ada", { onStateRequest: () => state });
  for (state.bad of [NaN, cycle, 2n ** 70n, "\ud800", new Map(), "x".repeat(5e6), deep]) {
    state.good++;
    assert.equal((await ada.sync(["good"], { timeout: wait })).outcome, "resolved");
    state.good++;
    await assert.rejects(ada.sync(["*"], { timeout: wait }), { outcome: "rejected" });
    assert.equal(await ada.get("good"), state.good);
    await until(() => swarm.errors.length > 0);
    assert.match(swarm.errors.pop().message, /offer 2 for 'bad'/);
  }
});

await scenario("closing warns once of the unsettled offers", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const key of "aabcdeff") await ada.offer(key, 1);
  await ada.withdraw("b");
  await ada.sync(["a"], { timeout: wait });
  await ada.close();
  assert.equal(
    swarm.errors.pop().message,
    "ada closed with 4 unsettled offers: 'c', 'd', 'e', ...",
  );
});

await scenario("exiting warns of the unsettled offers too", async (swarm) => {
  const statements = `await ada.offer("k", 1); process.stdin.on("data", () => process.exit())`;
  await withProgram(swarm, "1m", statements, async (child) => {
    child.stdin.write("\n");
    assert.match((await child.stderr.toArray()).join(""), /1 unsettled offer: 'k'/);
    assert.equal(child.exitCode ?? (await once(child, "exit"))[0], 6);
  });
});

await scenario("handler calls that hang delay neither later calls nor the close", async (swarm) => {
  let hung = 0;
  const answer = (name, result) => (name === "hang" ? new Promise(() => hung++) : result);
  const ada = await swarm.agent("ada", {
    onStateRequest: ({ keys }) => answer(keys[0], { plan: "new" }),
    onProposal: ({ title }) => answer(title, true),
  });
  const client = swarm.client();
  client.sync(["hang"], { timeout: "10m" }).catch(() => {});
  await ada.propose("hang");
  await until(() => hung === 2);
  assert.equal((await client.sync(["plan"], { timeout: wait })).outcome, "resolved");
  assert.equal((await client.decision((await ada.propose("go")).id)).state, "approved");
  await ada.close();
});

await scenario("stalled rounds hold up only the calls on their keys", async (swarm) => {
  let resume;
  const stalled = new Promise((resolve) => (resume = resolve));
  await swarm.agent("ada", { onStateRequest: () => stalled });
  const bob = await swarm.agent("bob");
  const patterns = ["nest/*", ...range(16).map((index) => `tree${index}`)];
  const rounds = patterns.map((pattern) => bob.sync([pattern], { timeout: "10m" }));
  const read = bob.get("nest/a");
  await bob.put("plan", "north");
  resume({ "nest/a": "oak" });
  assert.equal(await read, "oak");
  await Promise.all(rounds);
});

await scenario("a stalled round does not delay its caller's votes", async (swarm) => {
  await swarm.agent("ada", { onStateRequest: () => new Promise(() => {}) });
  const bob = await swarm.agent("bob", { onProposal: () => true });
  bob.sync(["*"], { timeout: "10m" }).catch(() => {});
  const { id } = await bob.propose("go", { electorate: ["bob"] });
  assert.equal((await bob.decision(id)).state, "approved");
});

await scenario(
  "feeds deliver changes and entities, and end when they are closed",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    await ada.put("plan/old/x", 0);
    const feed = ada.changes("plan/*/x");
    await ada.put("plan/a/y", "other");
    await ada.put("plan/a/x", 1);
    const [first] = await take(feed, 1);
    await ada.delete("plan/a/x");
    const [second] = await take(feed, 1);
    assert.deepEqual([first.key, first.value, second.deleted], ["plan/a/x", 1, true]);
    const [resumed] = await take(ada.changes("plan/*/x", { since: first.cursor }), 1);
    assert.deepEqual([resumed.key, resumed.deleted], ["plan/a/x", true]);

    const area = ada.watchArea("yard", { box: [0, 0, 10, 10] });
    assert.equal((await area.next()).value.event, "watch_ready");
    await (await swarm.agent("bob")).presenceSet("yard", { entity: "robot", position: [1, 2] });
    assert.equal((await area.next()).value.event, "enter");

    const controller = new AbortController();
    const cancelled = ada.changes("*", { signal: controller.signal }).next();
    controller.abort();
    await assert.rejects(cancelled, { name: "AbortError" });
    const pending = [feed, area, ada.events("claim_lost")].map((one) => one.next());
    const waiting = assert.rejects(ada.nextTask(assert.fail, { wait }), waggle.Unavailable);
    await assert.rejects(ada.changes("*", { since: "a\nb" }).next(), waggle.Rejected);
    await ada.close();
    await waiting;
    for (const { done } of await Promise.all(pending)) assert(done);
  },
);

await scenario("short runs get through a state that is older than the floor", async (swarm) => {
  const client = swarm.client();
  for (const key of "abcde") await client.put(key, 1);
  await client.delete("a");
  await client.compact();
  let since = 0;
  for (const keys of ["bc", "de"]) {
    const feed = client.changes("*", { since });
    const changes = await take(feed, 2);
    await feed.return();
    assert.equal(changes.map((one) => one.key).join(""), keys);
    since = changes[1].cursor;
  }
});

let token;
await scenario(
  "an agent has its token's name, also after a restart",
  async (swarm) => {
    await assert.rejects(swarm.agent(undefined, { token: "wrong" }), waggle.Denied);
    await assert.rejects(swarm.client().localCopy(), waggle.Denied);
    const first = await swarm.agent(undefined, { token });
    await swarm.restart();
    await first.put("plan", 1);
    assert.deepEqual([first.id, (await first.getRecord("plan")).writer], ["ada", "ada"]);
    assert.equal((await swarm.agent(undefined, { token })).id, "ada~2");
  },
  (swarm) => {
    const tokens = `${swarm.directory}/tokens`;
    token = swarm.run("token", "new", "ada", "--tokens", tokens);
    return ["--http-tokens", tokens];
  },
);

await scenario(
  "a read in flight does not make an agent forget its later patches",
  async (swarm) => {
    const [ada, other] = [await swarm.agent("ada"), swarm.client()];
    await ada.put("board", { mine: [0], theirs: 0 });
    for (const n of range(5)) {
      await Promise.all([ada.get("board"), ada.patch("board", { mine: [n, n + 1] })]);
      await other.patch("board", { theirs: n + 1 });
      await ada.delta();
      await ada.patch("board", [{ op: "remove", path: "/mine/0" }]);
    }
    assert.deepEqual(await ada.get("board"), { mine: [5], theirs: 5 });
  },
);

await scenario("a subscribed change counts as received once it is taken", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.subscribe({ pattern: "plan" });
  await ada.put("plan", "north");
  const events = ada.events("change");
  await swarm.client().put("plan", "south");
  await ada.delta();
  await assert.rejects(ada.put("plan", "east", { if_unchanged: true }), waggle.Conflict);
  for await (const { changes } of events) if (changes[0]?.value === "south") break;
  await ada.put("plan", "east", { if_unchanged: true });
});

await scenario(
  "updates are refused after privacy has failed, wherever it failed",
  async (swarm) => {
    for (const [space, owner] of Object.entries({
      a: await swarm.agent("ada"),
      b: swarm.client(),
    })) {
      const set = (options) =>
        owner.presenceSet(space, { entity: "van", at: [12, 34], ...options });
      const privacy = { precision: 100 };
      for (const failing of [
        { privacy: { precison: 100 } },
        { privacy, ttl: "soon" },
        { privacy, signal: AbortSignal.abort() },
      ]) {
        await Promise.all([
          assert.rejects(set(failing)),
          assert.rejects(set(), /privacy settings/),
        ]);
        await Promise.all([set({ privacy, coalesce: { min_interval: 1 } }), set()]);
      }
      const { entities } = await owner.presenceNear(space, { since: new Date(2020, 0) });
      assert.deepEqual(entities[0].position, [50, 50]);
    }
  },
);

await scenario(
  "an update queued behind privacy that a proxy refuses is not sent",
  async (swarm) => {
    const { fetch } = globalThis;
    globalThis.fetch = async (url, request) =>
      request.body?.includes("privacy") ? new Response("", { status: 413 }) : fetch(url, request);
    try {
      const client = swarm.client();
      const move = { entity: "van", at: [12, 34] };
      await Promise.all([
        assert.rejects(client.presenceSet("yard", { ...move, privacy: { precision: 100 } })),
        assert.rejects(client.presenceSet("yard", move), /privacy settings/),
      ]);
      assert.deepEqual((await client.presenceNear("yard")).entities, []);
    } finally {
      globalThis.fetch = fetch;
    }
  },
);
