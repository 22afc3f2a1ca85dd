// The TypeScript saver under real graphs: holds, sizes, pruning and faults.

import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { createHash } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { createRequire } from "node:module";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import test, { after, mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { AIMessage } from "@langchain/core/messages";
import { RunnableLambda } from "@langchain/core/runnables";
import { Annotation, DeltaChannel, END, interrupt, START, StateGraph } from "@langchain/langgraph";
import { Command } from "@langchain/langgraph";
import { BaseCheckpointSaver, InMemoryCache, MemorySaver } from "@langchain/langgraph-checkpoint";
import { Conflict, Denied, NotFound, Overloaded, Rejected, Unavailable } from "waggle-swarm";
import { DamagedCheckpoint, WaggleSaver } from "waggle-swarm/langgraph";

import { Server } from "./server.mjs";

const CONFIG = { configurable: { thread_id: "t", checkpoint_ns: "" } };
const TURN = "langgraph/thread/t/turn";
const PATIENCE = 60_000;
const State = Annotation.Root({
  messages: Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }),
});

function noise(seed, outputLength = 100_000) {
  return new Uint8Array(createHash("shake128", { outputLength }).update(`${seed}`).digest());
}

function oneStep(checkpointer, state = State, node = () => ({})) {
  const builder = new StateGraph(state).addNode("node", node).addEdge(START, "node");
  return builder.compile({ checkpointer });
}

function put(saver, id, value, thread_id = "t") {
  const checkpoint = { v: 4, id, channel_values: { c: value }, channel_versions: { c: id } };
  return saver.put({ configurable: { thread_id } }, checkpoint, {}, { c: id });
}

async function latest(saver) {
  return (await saver.get(CONFIG))?.channel_values.c;
}

async function listed(saver, ...args) {
  const ids = [];
  for await (const { checkpoint } of saver.list(...args)) ids.push(checkpoint.id);
  return ids;
}

/** Ends the saver's calls between two commits, as a kill would. */
function dyingAfter(saver, commits) {
  const { client } = saver.connection;
  const group = client.group.bind(client);
  client.group = (...args) =>
    commits-- > 0 ? group(...args) : Promise.reject(new Error("killed"));
  return saver;
}

/** Turns keep runs apart, so this saver's runs get none, as in a swarm with too many claims. */
function withoutTurns(saver) {
  saver.holds.client.claim = () => Promise.reject(new Overloaded("too many claims"));
  return saver;
}

/** Changes the options of each claim of a turn. */
function withTurns(saver, changes) {
  const { client } = saver.holds;
  const claim = client.claim.bind(client);
  client.claim = (key, options) => claim(key, { ...options, ...(key === TURN && changes) });
  return saver;
}

const shared = await new Server().start();
after(() => shared.close());
let swarms = 0;

/** Each has its own swarm, or with `start` its own server. */
function scenario(name, body, start) {
  test(name, { timeout: 4 * PATIENCE }, async (context) => {
    const [server, swarm] = start ? [new Server(), "default"] : [shared, `test-${swarms++}`];
    const savers = [];
    context.after(() =>
      Promise.all(savers.map((one) => one.close())).finally(() => start && server.close()),
    );
    await start?.(server);
    const open = (options) => {
      savers.push(new WaggleSaver({ url: server.url, swarm, timeout: PATIENCE, ...options }));
      return savers.at(-1);
    };
    const run = (...args) =>
      server.run(...args, "--coordinator", server.endpoint, "--swarm", swarm);
    const keys = (glob = "langgraph/*") => run("state", "ls", glob).split("\n").filter(Boolean);
    const stateBytes = () =>
      JSON.parse(run("status", "--json")).swarms.find((one) => one.swarm === swarm).state_bytes;
    await body({ open, run, keys, stateBytes, server });
  });
}

const alone = (server) => server.start();

scenario("sixty tool calls of 20 kB take under 5 MiB", async ({ open, stateBytes }) => {
  const tool = ({ messages }) => ({
    messages: [new AIMessage(Buffer.from(noise(messages.length, 10_000)).toString("hex"))],
  });
  const builder = new StateGraph(State)
    .addNode("model", () => ({ messages: ["call"] }))
    .addNode("tool", tool)
    .addEdge(START, "model")
    .addEdge("tool", "model")
    .addConditionalEdges("model", ({ messages }) => (messages.length > 120 ? END : "tool"));
  const graph = () => builder.compile({ checkpointer: open() });
  const result = await graph().invoke({ messages: [] }, { ...CONFIG, recursionLimit: 200 });
  let stored = 0;
  for await (const { value, base64 = "" } of open().connection.scan("*"))
    stored += value?.length ?? Buffer.byteLength(base64, "base64");
  assert(stored < 5 * 2 ** 20);
  assert(stateBytes() < 2 ** 19);
  const { messages } = (await graph().getState(CONFIG)).values;
  const contents = (all) => all.map((message) => message.content ?? message);
  assert.deepEqual(contents(messages), contents(result.messages));
  assert.equal(Object.getPrototypeOf(messages[1]), AIMessage.prototype);
});

scenario("a large value and a record with many channels read back", async ({ open }) => {
  const size = (process.env.WAGGLE_TEST_TIER === "long" ? 20 : 3) * 2 ** 20;
  for (const [id, value] of [noise(1, size), new Uint8Array(size)].entries()) {
    await put(open(), `${id}`, value);
    assert.equal(Buffer.compare(await latest(open()), value), 0);
  }
  const names = Array.from({ length: 1000 }, (_, n) => `channel ${n}`);
  const values = Object.fromEntries(names.map((name) => [name, noise(name, 900)]));
  const versions = Object.fromEntries(names.map((name) => [name, 1]));
  const checkpoint = { v: 4, id: "2", channel_values: values, channel_versions: versions };
  await open().put(CONFIG, checkpoint, {}, versions);
  await open().prune("t");
  assert.deepEqual(await open().get(CONFIG), checkpoint);
});

scenario("ids are any text, and are listed newest first", async ({ open }) => {
  const long = "x".repeat(3000);
  const ids = ["\0", " ", "*", "a", "a/b", "a?", long, `${long}a`, `${long}b`, "~", "ä", "😀"];
  const saver = open();
  for (const id of ids) await Promise.all([put(saver, id, id), put(saver, "1", id, id)]);
  for (const [at, id] of ids.entries()) {
    const before = { configurable: { checkpoint_id: id } };
    assert.deepEqual(await listed(saver, CONFIG, { before }), ids.slice(0, at).reverse());
    assert.equal((await saver.get({ configurable: { thread_id: id } })).channel_values.c, id);
  }
  assert.deepEqual(await listed(saver, { configurable: { thread_id: "t" } }), ids.reverse());
});

/** Calls `meanwhile` while a run has saved its input, and waits for its model. */
async function duringRun(saver, meanwhile, config = CONFIG) {
  const [thinking, answer] = [Promise.withResolvers(), Promise.withResolvers()];
  const graph = new StateGraph(State)
    .addNode("quick", () => ({ messages: [] }))
    .addNode("model", () => (thinking.resolve(), answer.promise))
    .addEdge(START, "quick")
    .addEdge(START, "model")
    .compile({ checkpointer: saver });
  const run = graph.invoke({ messages: ["first"] }, { ...config, durability: "sync" });
  await Promise.race([thinking.promise, run]);
  // LangGraph removes one of its listeners when the first task of a step ends.
  while ((await saver.getTuple(CONFIG)).pendingWrites.length === 0) await sleep(5);
  await meanwhile().finally(() => answer.resolve({ messages: ["answer"] }));
  await run;
}

scenario("a writer that is refused leaves nothing, and spares the run", async ({ open }) => {
  const [saver, words] = [withTurns(open(), { wait: 50 }), { messages: ["second"] }];
  const graph = oneStep(saver);
  await duringRun(open(), async () => {
    const { config } = await graph.getState(CONFIG);
    for (const write of [
      () => graph.invoke(words, CONFIG),
      () => graph.invoke(words, config),
      () => graph.updateState(CONFIG, words),
      () => saver.prune("t"),
      () => saver.hold("t", assert.fail),
    ])
      await assert.rejects(write, { name: "Conflict", message: /nothing was saved/ });
  });
  const { messages } = await oneStep(open()).invoke(words, CONFIG);
  assert.deepEqual(messages, ["first", "answer", "second"]);
});

scenario("runs that start together take turns", async ({ open }) => {
  const savers = [open(), open()].map((saver) => withTurns(saver, { wait: PATIENCE }));
  const say = (durability, at) =>
    oneStep(savers[at % 2], State, () => sleep(5, { messages: ["ok"] })).invoke(
      { messages: [at] },
      { ...CONFIG, durability },
    );
  await Promise.all(["sync", "async", "exit", "async"].map(say));
  const { messages } = (await oneStep(open()).getState(CONFIG)).values;
  assert.deepEqual(messages.filter((_, at) => at % 2 === 0).sort(), [0, 1, 2, 3]);
  assert.equal(messages.length, 8);
});

scenario("forks run side by side", async ({ open }) => {
  const graph = oneStep(open());
  await graph.invoke({ messages: ["root"] }, CONFIG);
  const root = (await graph.getState(CONFIG)).config;
  await duringRun(open(), () => graph.invoke({ messages: ["other"] }, root), root);
  assert.deepEqual((await graph.getState(CONFIG)).values.messages, ["root", "first", "answer"]);
});

scenario("a turn ends however its run does", async ({ open }) => {
  const [saver, stop] = [withTurns(open(), { ttl: "1h" }), new AbortController()];
  const run = (node, options, input = { messages: [] }) =>
    oneStep(saver, State, node).invoke(input, { ...CONFIG, ...options });
  const cached = new StateGraph(State)
    .addNode("node", () => ({}), { cachePolicy: { keyFunc: () => "same" } })
    .addEdge(START, "node")
    .compile({ checkpointer: saver, cache: new InMemoryCache() });
  const never = () => new Promise(() => undefined);
  for (const end of [
    () => assert.rejects(run(undefined, {}, null), /no input/),
    () => assert.rejects(run(assert.fail)),
    () => assert.rejects(run(() => never(stop.abort()), { signal: stop.signal })),
    () => run(() => interrupt("?")),
    () => oneStep(saver).stream({ messages: [] }, CONFIG), // nobody reads it
    () => cached.invoke({ messages: [] }, CONFIG),
    () => cached.invoke({ messages: [] }, CONFIG), // its step has no task to run
  ]) {
    await end();
    await saver.hold("t", () => undefined, { wait: PATIENCE });
  }
});

/** Outlasts the checks that end a turn, and fails if the saver has released its turn. */
async function assertKeepsTurn(saver) {
  await sleep(150);
  assert([...saver.holds.held].some((turn) => !turn.ended.signal.aborted));
}

scenario("a run keeps its turn if LangGraph copies its config", async ({ open }) => {
  const saver = open();
  const config = { configurable: { thread_id: "t", checkpoint_ns: "ignored" } };
  await duringRun(saver, () => assertKeepsTurn(saver), config);
});

scenario("a run keeps its turn between two steps, unless it stays idle", async ({ open }) => {
  const [saver, cache, clock] = [open(), new InMemoryCache(), mock.method(performance, "now")];
  const graph = new StateGraph(State)
    .addNode("node", () => ({}), { cachePolicy: {} })
    .addEdge(START, "node")
    .compile({ checkpointer: saver, cache });
  cache.get = async () => {
    const now = performance.now();
    clock.mock.mockImplementation(() => now);
    await assertKeepsTurn(saver);
    clock.mock.mockImplementation(() => now + 6000);
    while (saver.holds.held.size > 0) await sleep(5);
    return [];
  };
  const config = { ...CONFIG, durability: "exit" };
  await graph.invoke({ messages: [] }, config).finally(() => clock.mock.restore());
});

scenario("graphs that are streamed in a sequence take turns", async ({ open }) => {
  const saver = withTurns(open(), { ttl: "1h" });
  const graph = oneStep(saver, State, () => assertKeepsTurn(saver));
  const sequence = RunnableLambda.from((word) => ({ messages: [word] })).pipe(graph);
  const { signal: reused } = new AbortController();
  for (const signal of [undefined, reused, reused])
    await Array.fromAsync(await sequence.stream("word", { ...CONFIG, signal }));
  assert.equal((await graph.getState(CONFIG)).values.messages.length, 3);
});

scenario("a hold keeps its turn until it has the thread, within one wait", async ({ open }) => {
  const saver = open();
  const { client } = saver.holds;
  const [claim, waits] = [client.claim.bind(client), []];
  client.claim = (key, options) => {
    waits.push(options.wait);
    return key === TURN
      ? claim(key, options)
      : assertKeepsTurn(saver).then(() => claim(key, options));
  };
  await claim(TURN, { ttl: "300ms" });
  await saver.hold("t", () => claim(TURN, { wait: PATIENCE }), { wait: PATIENCE });
  assert(waits.pop() < PATIENCE);
  assert(waits.reduce((sum, wait) => sum + wait) <= PATIENCE);
  await assert.rejects(saver.hold("t", assert.fail, { wait: "soon" }), Rejected);
});

scenario("a run that has lost its turn goes on unless it is overtaken", async ({ open }) => {
  const saver = open();
  const loseTurn = () => Promise.all([...saver.holds.held].map((turn) => turn.release()));
  await duringRun(saver, loseTurn);
  const say = () => oneStep(open()).invoke({ messages: [2] }, CONFIG);
  const hold = () => saver.holds.client.claim("langgraph/thread/t", { ttl: "1h" });
  for (const overtake of [say, hold]) {
    const run = duringRun(saver, () => loseTurn().then(overtake));
    await assert.rejects(run, { name: "Denied", reason: "overtaken" });
  }
  await assert.rejects(say, { name: "Denied", reason: "claimed" });
});

scenario("replays and forks from a subgraph go as in memory", async ({ open }) => {
  async function travel(saver) {
    const ask = () => ({ messages: [interrupt("?")] });
    const inner = new StateGraph(State).addSequence({ note: () => ({ messages: [0] }), ask });
    const graph = oneStep(saver, State, inner.addEdge(START, "note").compile());
    const config = { configurable: { thread_id: "t" } };
    await graph.invoke({ messages: [] }, config);
    const paused = (await graph.getState(config, { subgraphs: true })).tasks[0].state.config;
    const results = [await graph.invoke(new Command({ resume: "first" }), config)];
    results.push(await graph.invoke(null, paused));
    results.push(await graph.invoke(null, await graph.updateState(paused, { messages: ["fork"] })));
    results.push(await graph.invoke(new Command({ resume: "second" }), config));
    return results.map((one) => [one.messages, "__interrupt__" in one]);
  }
  assert.deepEqual(await travel(open()), await travel(new MemorySaver()));
});

scenario("of runs without turns that start from one checkpoint, one succeeds", async ({ open }) => {
  const [savers, kept] = [[open(), open()].map(withoutTurns), []];
  // On a new thread, and on one that exists.
  for (const turn of "ab") {
    const [words, barrier] = [[0, 1, 2, 3].map((n) => turn + n), new EventEmitter()];
    const node = async () => {
      if (barrier.listenerCount("open") < 3) await once(barrier, "open");
      else barrier.emit("open");
    };
    const say = (word, at) =>
      oneStep(savers[at % 2], State, node).invoke(
        { messages: [word] },
        { ...CONFIG, durability: "exit" },
      );
    const runs = await Promise.allSettled(words.map(say));
    assert.equal(runs.filter(({ reason }) => reason instanceof Conflict).length, 3);
    kept.push(...words.filter((_, at) => runs[at].status === "fulfilled"));
    assert.deepEqual((await oneStep(open()).getState(CONFIG)).values.messages, kept);
  }
});

scenario("a run fails if another overtakes it, unless both are forks", async ({ open }) => {
  const [saver, other] = [withoutTurns(open()), oneStep(open())];
  const outside = AsyncResource.bind((work) => work());
  const messages = async () => (await other.getState(CONFIG)).values.messages;
  function run(config, meanwhile, ending) {
    async function node() {
      await outside(() => other.invoke({ messages: ["b"] }, meanwhile));
      return ending === "interrupt" ? interrupt("?") : {};
    }
    const graph = oneStep(
      saver,
      State,
      ending === "subgraph" ? oneStep(undefined, State, node) : node,
    );
    return graph.invoke({ messages: ["a"] }, { ...config, durability: "sync" });
  }
  const isExplained = { name: "Denied", message: /another run.*steps are saved/ };

  await other.invoke({ messages: ["root"] }, CONFIG);
  const root = (await other.getState(CONFIG)).config;
  for (const ending of ["end", "interrupt", "subgraph"]) {
    await assert.rejects(run(CONFIG, CONFIG, ending), isExplained);
    assert.equal((await messages()).at(-1), "b");
  }
  await run(root, root);
  assert.deepEqual(await messages(), ["root", "a"]);
  await assert.rejects(run(CONFIG, root), isExplained);
  assert.deepEqual(await messages(), ["root", "b"]);
  await assert.rejects(run(root, CONFIG), { name: "Conflict", message: /another run.*hold/ });
});

scenario("an update that a run has overtaken fails and can be repeated", async ({ open }) => {
  const [other, outside] = [oneStep(open()), AsyncResource.bind((work) => work())];
  const messages = async () => (await other.getState(CONFIG)).values.messages;
  const [meanwhile, kept] = [[], []];
  // An update calls it between its read and its writes.
  async function route() {
    for (const word of meanwhile.splice(0))
      await outside(() => other.invoke({ messages: [word] }, CONFIG));
    return END;
  }
  const builder = new StateGraph(State).addNode("node", () => ({})).addEdge(START, "node");
  const graph = builder.addConditionalEdges("node", route).compile({ checkpointer: open() });
  const update = (config) => graph.updateState(config, { messages: ["update"] }, "node");

  // On a new thread, and on one that exists.
  for (const word of "ab") {
    meanwhile.push(word);
    await assert.rejects(update(CONFIG), { name: "Conflict", message: /another run.*hold/ });
    for await (const { pendingWrites } of open().list(CONFIG))
      assert.doesNotMatch(JSON.stringify(pendingWrites), /update/);
    kept.push(word);
    assert.deepEqual(await messages(), kept);
  }
  const older = (await graph.getState(CONFIG)).config;
  await other.invoke({ messages: ["c"] }, CONFIG);
  await update(CONFIG);
  assert.deepEqual(await messages(), ["a", "b", "c", "update"]);
  await update(older);
  assert.deepEqual(await messages(), ["a", "b", "update"]);
});

scenario("a process whose clock is behind the thread is refused", async ({ open }) => {
  const [graph, words] = [oneStep(open()), { messages: ["lost"] }];
  await graph.invoke({ messages: ["root"] }, CONFIG);
  const [root, now] = [(await graph.getState(CONFIG)).config, Date.now];
  const fastClock = mock.method(Date, "now", () => now() + 86_400_000);
  await graph.invoke({ messages: ["ahead"] }, CONFIG).finally(() => fastClock.mock.restore());
  const refusal = { name: "Rejected", message: /clock/ };
  for (const config of [CONFIG, root]) {
    for (const durability of ["sync", "async", "exit"])
      await assert.rejects(graph.invoke(words, { ...config, durability }), refusal);
    await assert.rejects(graph.updateState(config, words), refusal);
  }
  assert.deepEqual((await graph.getState(CONFIG)).values.messages, ["root", "ahead"]);
});

scenario("no run hides between the steps of an update", async ({ open, run }) => {
  const [other, checkpointer] = [oneStep(open()), open()];
  const messages = async () => (await other.getState(CONFIG)).values.messages;
  const graph = oneStep(checkpointer);
  const step = (word, asNode = "node") => ({ updates: [{ values: { messages: [word] }, asNode }] });
  const last = await graph.bulkUpdateState(CONFIG, [step("0", "__input__"), step("1"), step("2")]);
  assert.deepEqual(await messages(), ["1", "2"]);

  // Another process commits before the second step has looked at the thread.
  const getTuple = checkpointer.getTuple.bind(checkpointer);
  checkpointer.getTuple = (config) => {
    if (config.configurable.checkpoint_id) run("state", "put", "langgraph/thread/t", "other:1");
    return getTuple(config);
  };
  await assert.rejects(graph.bulkUpdateState(CONFIG, [step("3"), step("4")]), Conflict);

  const outside = AsyncResource.bind((work) => work());
  checkpointer.getTuple = (config) =>
    getTuple(config).finally(() => outside(() => other.invoke({ messages: ["run"] }, CONFIG)));
  await assert.rejects(graph.updateState(CONFIG, null, "__copy__"), Conflict);
  assert.deepEqual(await messages(), ["1", "2", "3", "run"]);

  checkpointer.getTuple = getTuple;
  await graph.updateState(last, { messages: ["fork"] }, "node");
  assert.deepEqual(await messages(), ["1", "2", "fork"]);
});

scenario(
  "runs that hold the thread lose no message, also with one token",
  async ({ open, server }) => {
    const savers = [open({ token: server.token }), open({ token: server.token })];
    const say = (saver, word) =>
      saver.hold(CONFIG, () => oneStep(saver).invoke({ messages: [word] }, CONFIG), {
        wait: PATIENCE,
      });
    const words = Array.from({ length: 40 }, (_, word) => word);
    await Promise.all(words.map((word) => say(savers[word % 2], word)));
    const { messages } = (await oneStep(savers[0]).getState(CONFIG)).values;
    assert.deepEqual(
      messages.sort((a, b) => a - b),
      words,
    );
  },
  (server) => {
    const file = join(server.directory, "tokens");
    server.token = server.run("token", "new", "ada", "--tokens", file);
    return server.start("", "--http-tokens", file);
  },
);

scenario("a held thread refuses every other writer", async ({ open }) => {
  const saver = open();
  let holding;
  const release = await new Promise((held) => {
    holding = saver.hold("t", async () => {
      await put(saver, "1", "mine");
      await saver.prune("t");
      await assert.rejects(saver.hold("t", assert.fail), /inside another/);
      await new Promise(held);
    });
  });
  for (const other of [saver, open()]) {
    await assert.rejects(other.hold("t", assert.fail), Conflict);
    await assert.rejects(other.prune("t"), Conflict);
    await assert.rejects(put(other, "2", "theirs"), /another run holds it/);
    await assert.rejects(other.deleteThread("t"), Denied);
    await other.sweep();
  }
  release();
  await holding;
  assert.equal(await latest(saver), "mine");
});

scenario("a hold that a block starts in the background waits for its turn", async ({ open }) => {
  const saver = open();
  let background;
  const first = await saver.hold("t", async ({ token }) => {
    background = saver.hold("t", (held) => held.token, { wait: "60s" });
    await assert.rejects(saver.hold("t", assert.fail, { wait: "100ms" }), /inside another/);
    return token;
  });
  assert.ok((await background) > first);
});

scenario("a paused owner is told, and its late checkpoint is refused", async ({ open, run }) => {
  const saver = open();
  async function work({ signal }) {
    // This blocks the event loop until the claim has expired and another holder has had it.
    const token = run("claim", "take", "langgraph/thread/t", "--wait", "60s");
    run("claim", "release", "langgraph/thread/t", "--token", token);
    await assert.rejects(put(saver, "1", "late"), /no longer holds it/);
    if (!signal.aborted) await once(signal, "abort");
  }
  await assert.rejects(saver.hold("t", work, { ttl: "4s" }), Denied);
  assert.equal(await latest(saver), undefined);
});

scenario("what a stream has delivered is saved when its hold ends", async ({ open }) => {
  const saver = open();
  const graph = new StateGraph(State)
    .addNode("model", () => ({ messages: ["answer"] }))
    .addNode("approve", () => ({ messages: [interrupt("send?")] }))
    .addEdge(START, "model")
    .addEdge("model", "approve")
    .compile({ checkpointer: saver });
  async function leave(config) {
    const stream = await graph.stream({ messages: [] }, config);
    while (!(await stream.next()).value.__interrupt__);
  }
  for (const durability of ["sync", "async", "exit"]) {
    const config = { configurable: { thread_id: durability }, durability };
    await saver.hold(config, () => leave(config));
    const { values, tasks } = await graph.getState(config);
    assert.deepEqual([values.messages, tasks[0].interrupts.length], [["answer"], 1]);
  }
  const failing = oneStep(dyingAfter(open(), 0));
  const ignoreFailure = () => failing.invoke({ messages: [] }, CONFIG).catch(() => undefined);
  await assert.rejects(saver.hold("t", ignoreFailure), /killed/);
});

scenario("a hold waits for a run that saves only at its end", async ({ open }) => {
  const [saver, config] = [open(), { ...CONFIG, durability: "exit" }];
  const graph = new StateGraph(State)
    .addNode("approve", () => ({ messages: [interrupt("send?")] }))
    .addNode("slow", () => sleep(100, { messages: ["answer"] }))
    .addEdge(START, "approve")
    .addEdge(START, "slow")
    .compile({ checkpointer: saver });
  await saver.hold("t", async () => (await graph.stream({ messages: [] }, config)).next());
  const { values, tasks } = await graph.getState(CONFIG);
  assert.deepEqual([values.messages, tasks[0].interrupts.length], [["answer"], 1]);
  const nested = oneStep(saver, State, oneStep());
  await saver.hold("t", () => nested.invoke({ messages: [] }, config));
  await saver.hold("t", () => nested.invoke(null, config)); // it has nothing to save
});

scenario("a run that outlives its hold is fenced, but later work is not", async ({ open }) => {
  const saver = open();
  const gate = new EventEmitter();
  const graph = new StateGraph(State)
    .addNode("wait", async () => (gate.emit("waiting"), await once(gate, "ended"), {}))
    .addNode("inner", oneStep())
    .addEdge(START, "wait")
    .addEdge("wait", "inner")
    .compile({ checkpointer: saver });
  let outliving, later;
  await saver.hold("t", async () => {
    outliving = graph.invoke({ messages: [] }, CONFIG).catch((error) => error);
    later = outliving.then(async () => {
      assert.equal((await listed(saver, { configurable: { thread_id: "t" } })).length, 2);
      await oneStep(saver).invoke({ messages: ["later"] }, CONFIG);
      await oneStep(saver).updateState(CONFIG, { messages: ["edited"] });
    });
    await once(gate, "waiting");
  });
  gate.emit("ended");
  assert((await outliving) instanceof Denied);
  await later;
  assert.deepEqual((await graph.getState(CONFIG)).values.messages, ["later", "edited"]);
});

scenario("interrupted deletions, prunes and puts are swept", async ({ open, keys }) => {
  const fill = async () => {
    for (let id = 0; id < 8; id++) await put(open(), `${id}`, noise(id, 300_000));
  };
  await fill();
  await assert.rejects(dyingAfter(open(), 2).prune("t"), /killed/);
  await assert.rejects(put(dyingAfter(open(), 2), "9", noise(9, 2_000_000)), /killed/);
  await open().sweep();
  assert.deepEqual(await latest(open()), noise(7, 300_000));
  assert(keys().length < 130);
  await fill();
  await assert.rejects(dyingAfter(open(), 2).deleteThread("t"), /killed/);
  assert.deepEqual(await listed(open(), {}), []);
  await open().sweep();
  assert.deepEqual(keys(), []);
});

scenario("threads are listed, expire when idle, and are freed", async ({ open, keys }) => {
  async function threads(options) {
    const ids = [];
    for await (const { threadId, updatedAt } of open().listThreads(options))
      ids.push(updatedAt > 0 && threadId);
    return ids;
  }
  const ids = ["", "ä".repeat(200), "*#%41", "a/b"];
  for (const id of ids) await put(open(), "1", "kept", id);
  await put(open({ threadTtl: 1000 }), "1", "brief", "idle");
  while ((await threads()).includes("idle")) await sleep(100);
  assert.deepEqual((await threads()).sort(), [...ids].sort());
  assert.deepEqual(await threads({ after: ids[2], limit: 1 }), [ids[1]]);
  await put(open({ threadTtl: "1h" }), "1", "new");
  assert.deepEqual(keys("langgraph/data/idle/*"), []);
  assert.throws(() => open({ threadTtl: 0 }), /above 0/);
});

scenario("a run whose thread has expired saves its whole state or nothing", async ({ open }) => {
  const [saver, brief] = [open(), open({ threadTtl: 500 })];
  let hasTtl = false;
  async function expire() {
    if (!hasTtl) await put(brief, "0", "starts the time to live, which this run has not done");
    while (!(await saver.listThreads().next()).done) await sleep(100);
    return { messages: ["late"] };
  }
  const whole = oneStep(saver, State, expire);
  await whole.invoke({ messages: ["early"] }, { ...CONFIG, durability: "sync" });
  assert.deepEqual((await whole.getState(CONFIG)).values.messages, ["early", "late"]);
  const messages = new DeltaChannel((all, writes) => all.concat(...writes));
  const Deltas = Annotation.Root({ messages });
  const isExplained = (e) => e instanceof NotFound && /expired.*'messages'.*hold/.test(e.message);
  for (const durability of ["sync", "async", "exit"]) {
    const say = (graph) => graph.invoke({ messages: ["early"] }, { ...CONFIG, durability });
    await saver.deleteThread("t");
    await say(oneStep(saver, Deltas));
    hasTtl = durability !== "exit";
    await assert.rejects(say(oneStep(brief, Deltas, expire)), isExplained);
    assert.deepEqual(await listed(saver, CONFIG), []);
  }
});

scenario("a run that pauses after its thread has expired can be resumed", async ({ open }) => {
  const [saver, config] = [open(), { ...CONFIG, durability: "sync" }];
  async function expire() {
    await put(saver, "0", "is queued behind the run's saves");
    await saver.connection.client.delete("langgraph/thread/t");
  }
  const ask = async () => (await expire(), { messages: [interrupt("a?"), interrupt("b?")] });
  for (const node of [ask, oneStep(undefined, State, ask)]) {
    const graph = oneStep(saver, State, node);
    await graph.invoke({ messages: ["early"] }, config);
    await graph.invoke(new Command({ resume: "a" }), config);
    assert.equal((await graph.getState(CONFIG)).tasks[0].interrupts[0].value, "b?");
    const { messages } = await graph.invoke(new Command({ resume: "b" }), config);
    assert.deepEqual(messages.slice(-3), ["early", "a", "b"]);
  }
  const inner = new StateGraph(State).addSequence({ expire, send: () => ({}) });
  const paused = inner.addEdge(START, "expire").compile({ interruptBefore: ["send"] });
  await oneStep(saver, State, paused).invoke({ messages: [] }, config);
  assert.deepEqual((await oneStep(saver).getState(CONFIG)).next, ["node"]);
  const Deltas = Annotation.Root({ messages: new DeltaChannel((a, b) => a.concat(...b)) });
  await saver.deleteThread("t");
  await assert.rejects(oneStep(saver, Deltas, ask).invoke({ messages: ["a"] }, config), NotFound);
});

scenario("a subgraph restores an expired thread but not a deleted one", async ({ open }) => {
  const saver = open({ threadTtl: "1h" });
  async function pauseAfter(...steps) {
    async function slow() {
      await put(saver, "0", "is queued behind the run's saves");
      for (const step of steps) await step();
    }
    const inner = new StateGraph(State).addSequence({ slow, send: () => ({}) });
    const paused = inner.addEdge(START, "slow").compile({ interruptBefore: ["send"] });
    await oneStep(saver, State, paused).invoke({ messages: [] }, { ...CONFIG, durability: "sync" });
    return (await oneStep(saver).getState(CONFIG)).next;
  }
  const { client } = saver.connection;
  async function pruneAndExpire() {
    await open().prune(["t"]);
    await client.put("langgraph/thread/t", "x", { ttl: 1 });
    while ((await saver.connection.versions("langgraph/thread/t"))[0]) await sleep(20);
  }
  const sweep = () => saver.sweep();
  const remove = () => saver.deleteThread("t");
  const forget = () => client.call("compact", { history: true });
  assert.deepEqual(await pauseAfter(pruneAndExpire), ["node"]);
  for (const steps of [
    [remove],
    [remove, forget],
    [pruneAndExpire, forget],
    [pruneAndExpire, sweep, remove],
  ]) {
    await assert.rejects(pauseAfter(...steps), NotFound);
    assert.deepEqual(await listed(saver, CONFIG), []);
  }
});

scenario("an interrupt does not bring a deleted thread back", async ({ open }) => {
  const saver = open({ threadTtl: "1h" });
  const graph = oneStep(saver, State, async () => {
    await put(saver, "0", "is queued behind the run's saves");
    interrupt(await saver.deleteThread("t"));
  });
  await assert.rejects(graph.invoke({ messages: [] }, { ...CONFIG, durability: "sync" }), NotFound);
  assert.deepEqual(await listed(saver, CONFIG), []);
});

scenario("a subgraph does not start again after its thread has expired", async ({ open }) => {
  const [saver, inner] = [open(), oneStep(undefined, State, () => void interrupt("send?"))];
  await oneStep(saver, State, inner).invoke({ messages: [] }, CONFIG);
  const late = oneStep(saver, State, async (state) => {
    await put(saver, "0", "is queued behind the run's saves");
    await saver.connection.client.delete("langgraph/thread/t");
    return inner.invoke(state);
  });
  await assert.rejects(late.invoke(null, CONFIG), NotFound);
});

scenario("a stalled writer does not revive a thread that was deleted", async ({ open }) => {
  const stalled = open();
  const { client } = stalled.connection;
  const group = client.group.bind(client);
  client.group = async (...args) => {
    client.group = group;
    await put(open(), "1", "deleted");
    await assert.rejects(dyingAfter(open(), 1).deleteThread("t"), /killed/);
    return group(...args);
  };
  await put(stalled, "0", "new");
  assert.deepEqual(await listed(open(), CONFIG), ["0"]);
});

scenario("a writer sends again the chunks that another has pruned", async ({ open }) => {
  const saver = open();
  for (const id of [1, 2]) await put(saver, `${id}`, noise(id));
  await open().prune(["t"]);
  await put(saver, "3", noise(1));
  assert.deepEqual(await latest(open()), noise(1));
});

scenario(
  "a writer sends again the chunks that a restore has lost",
  async (tools) => {
    const { open, server } = tools;
    const [saver, snapshot] = [open(), join(server.directory, "snapshot")];
    await put(saver, "1", noise(1));
    server.run("snapshot", "save", snapshot, "--store", server.data);
    await put(saver, "2", noise(2));
    await server.restore(snapshot);
    await put(saver, "3", noise(2));
    assert.deepEqual(await latest(open()), noise(2));
  },
  alone,
);

scenario("pruning keeps the state of a delta channel", async ({ open }) => {
  const messages = new DeltaChannel((all, writes) => all.concat(...writes), {
    snapshotFrequency: 4,
  });
  const saver = open();
  const graph = oneStep(saver, Annotation.Root({ messages }));
  const said = [];
  for (let word = 0; word < 10; word++) {
    said.push(word);
    await graph.invoke({ messages: [word] }, CONFIG);
    await saver.prune("t");
    assert.deepEqual((await graph.getState(CONFIG)).values.messages, said);
  }
  assert((await listed(saver, CONFIG)).length < 15);
});

scenario("the history of delta channels is that of LangGraph's own walk", async ({ open }) => {
  const saver = open();
  async function add(id, checkpoint_id, channel_values = {}) {
    const config = await saver.put(
      { configurable: { ...CONFIG.configurable, checkpoint_id } },
      { v: 4, id, channel_values, channel_versions: { c: id } },
      { counters_since_delta_snapshot: { c: 1 } },
      { c: id },
    );
    await saver.putWrites(
      config,
      [
        ["c", id],
        ["other", id],
      ],
      "second",
      "b",
    );
    await saver.putWrites(config, [["c", noise(id, 2000)]], "first", "a");
    return config;
  }
  const configs = [];
  for (let n = 10; n < 24; n++)
    configs.push(await add(`${n}`, n > 10 ? `${n - 1}` : undefined, n === 17 ? { c: "seed" } : {}));
  const fork = await add("20 fork", "15");
  for (const config of [configs[0], configs[6], configs[9], fork, CONFIG])
    for (const channels of [["c"], ["c", "other"]])
      assert.deepEqual(
        await saver.getDeltaChannelHistory({ config, channels }),
        await BaseCheckpointSaver.prototype.getDeltaChannelHistory.call(saver, {
          config,
          channels,
        }),
      );
});

scenario(
  "a full swarm refuses a checkpoint whole, and frees its chunks",
  async ({ open, keys }) => {
    const saver = open();
    await put(saver, "1", noise(1));
    const tooLarge = put(open({ timeout: "6s" }), "2", noise(2, 4 * 2 ** 20));
    await assert.rejects(tooLarge, /detached_bytes_max/);
    assert.deepEqual(await latest(saver), noise(1));
    assert(keys().length < 60);
    await put(saver, "2", noise(2));
  },
  (server) => server.start('[limits]\ndetached_bytes_max = "2MiB"\n', "--timeout", "2s"),
);

scenario(
  "under a policy that merges, values stay in memory",
  async ({ open, stateBytes }) => {
    await put(open(), "1", noise(1, 1_000_000));
    assert.deepEqual(await latest(open()), noise(1, 1_000_000));
    assert(stateBytes() > 1_000_000);
  },
  (server) => server.start('[[policy]]\nprefix = ""\nstrategy = "merge"\n'),
);

/** Makes one commit fail, after so many others. */
function failingOnce(saver, commits, error) {
  const { client } = saver.connection;
  const group = client.group.bind(client);
  client.group = (...args) => (commits-- === 0 ? Promise.reject(error) : group(...args));
  return saver;
}

scenario("a run saves nothing after a failed save", async ({ open }) => {
  const saver = failingOnce(open(), 0, new Unavailable("outage"));
  await assert.rejects(oneStep(saver).invoke({ messages: [1] }, CONFIG), /outage/);
  assert.deepEqual(await listed(saver, CONFIG), []);
  assert.deepEqual(await oneStep(saver).invoke({ messages: [2] }, CONFIG), { messages: [2] });
});

scenario("a save that waits behind a failed one is refused", async ({ open }) => {
  const saver = failingOnce(open(), 0, new Unavailable("outage"));
  const run = { configurable: { ...CONFIG.configurable, checkpoint_id: "1" }, writer() {} };
  await saver.getTuple(run);
  const saves = ["a", "b"].map((task) => saver.putWrites(run, [["c", 1]], task));
  await Promise.all(saves.map((save) => assert.rejects(save, /outage/)));
});

scenario("a deletion is repeated after a conflict", async ({ open, keys }) => {
  await put(open(), "1", "value");
  await failingOnce(open(), 0, new Conflict("written")).deleteThread("t");
  assert.deepEqual(keys(), []);
});

scenario("a thread with text versions continues", async ({ open }) => {
  const source = open();
  source.getNextVersion = (current) => `${parseInt(current ?? 0) + 1}.5`.padStart(34, "0");
  await oneStep(source).invoke({ messages: [0] }, CONFIG);
  const graph = oneStep(open());
  for (const word of [1, 2, 3, 4]) await graph.invoke({ messages: [word] }, CONFIG);
  assert.deepEqual((await graph.getState(CONFIG)).values.messages, [0, 1, 2, 3, 4]);
});

scenario("a missing or changed key is named", async ({ open, run, keys }) => {
  for (const [glob, problem, verb, ...value] of [
    ["*/chunk/*", "is missing", "rm"],
    ["*/chunk/*", "has changed", "put", "x"],
    ["*/checkpoint/*", "has changed", "put", "{}"],
  ]) {
    await put(open(), "1", noise(1));
    const [key] = keys(glob);
    run("state", verb, key, ...value);
    const isNamed = (e) =>
      e instanceof DamagedCheckpoint && e.message.includes(`${key}' ${problem}`);
    await assert.rejects(latest(open()), isNamed);
    await open().deleteThread("t");
  }
});

scenario(
  "an unreachable server is an error, and not an empty thread",
  async ({ open, server }) => {
    await server.close();
    const saver = open({ timeout: "300ms" });
    await assert.rejects(latest(saver), Unavailable);
    await assert.rejects(put(saver, "1", "lost"), Unavailable);
  },
  alone,
);

scenario("a proxy that stalls its connections fails no run", async ({ open, server }) => {
  const { hostname, port } = new URL(server.url);
  const sockets = [];
  const proxy = createServer((near) => {
    const far = connect(port, hostname);
    for (const socket of [near, far]) sockets.push(socket.on("error", () => undefined));
    near.pipe(far).pipe(near);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const saver = open({ url: `http://127.0.0.1:${proxy.address().port}`, timeout: "5s" });
  const run = (thread_id) =>
    saver.hold(thread_id, () =>
      oneStep(saver).invoke({ messages: [1] }, { configurable: { thread_id } }),
    );
  try {
    await Promise.all([..."abcdef"].map(run));
    for (const socket of sockets) socket.unpipe();
    await Promise.all([..."gh"].map(run));
    await run("i");
  } finally {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  }
});

scenario("CommonJS gets a saver too", async ({ open }) => {
  const { WaggleSaver: Required } = createRequire(import.meta.url)("waggle-swarm/langgraph");
  await put(new Required(open().holds.options), "1", "required");
  assert.equal(await latest(open()), "required");
});
