// A swarm on a real coordinator for one test, and a proxy that loses what passes it.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Agent, Client } from "../../bindings/typescript/dist/index.js";

export const PACKAGE = new URL("../../bindings/typescript/dist/index.js", import.meta.url);
const PROGRAM = process.env.WAGGLE_PROGRAM;
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("WAGGLE_"));
const env = Object.fromEntries(inherited);
const POLICIES = `
[[policy]]
prefix = "cursor"
class = "ephemeral"

[[policy]]
prefix = "merge/"
strategy = "merge"
`;
export const PATIENCE = process.env.WAGGLE_SANITIZE ? 200_000 : 40_000;

/** The first value in the short tier, and the second in the long one. */
export const byTier = (short, long) => (process.env.WAGGLE_TEST_TIER === "long" ? long : short);

export async function until(condition) {
  const start = Date.now();
  while (!(await condition())) {
    const waited = Date.now() - start;
    assert(waited < PATIENCE, `not in time: ${condition}`);
    await sleep(Math.min(10 + waited / 2, 200)); // a condition often costs a request
  }
}

/** Returns a function that draws an integer below its argument. */
export function seeded(seed) {
  return (limit) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((seed / 2 ** 32) * limit);
  };
}

export function aborted(signal) {
  return signal.aborted ? Promise.resolve() : once(signal, "abort");
}

export async function take(feed, count) {
  const items = [];
  while (items.length < count) items.push((await feed.next()).value);
  return items;
}

/** Runs statements as the agent "ada" in another process, which lives while `body` runs. */
export async function withProgram(swarm, ttl, statements, body) {
  const script = `import { Agent } from "${PACKAGE}";
    const ada = await Agent.connect(${swarm.optionsText({ id: "ada", ttl })});
    ${statements}; console.log();`;
  const child = spawn("node", ["--input-type=module", "--eval", script]);
  try {
    await once(child.stdout, "data");
    await body(child);
  } finally {
    child.kill("SIGKILL");
  }
}

class Coordinator {
  #directory = mkdtempSync(join(tmpdir(), "waggle-typescript-"));
  store = join(this.#directory, "store");
  /** The next start uses this configuration, and `flags`. */
  config = POLICIES;
  /** Undefined while it is killed. */
  url = undefined;

  constructor(flags = []) {
    this.flags = flags;
  }

  async start() {
    const config = join(this.#directory, "waggle.toml");
    writeFileSync(config, this.config, { mode: 0o600 });
    const addresses = ["--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0"];
    const store = this.flags.includes("--memory") ? [] : ["--data", this.store];
    const paths = ["--config", config, ...store];
    const args = ["serve", "--json", "--timeout", "40s", ...addresses, ...paths, ...this.flags];
    this.process = spawn(PROGRAM, args, { env, stdio: ["ignore", "pipe", "ignore"] });
    this.exited = once(this.process, "exit");
    const { value } = await createInterface(this.process.stdout)[Symbol.asyncIterator]().next();
    this.process.stdout.unref();
    const ready = JSON.parse(value ?? assert.fail(`waggle ${args.join(" ")} failed`));
    [this.url, this.endpoint] = [ready.http, ready.endpoint];
  }

  async kill() {
    this.url = undefined;
    this.process?.ref();
    this.process?.kill("SIGKILL");
    await this.exited;
  }

  async remove() {
    await this.kill();
    rmSync(this.#directory, { recursive: true });
  }
}

// Starting a coordinator costs more than most scenarios. An idle one does not keep Node running.
const idleCoordinators = [];
let swarmCount = 0;
process.on("beforeExit", () => idleCoordinators.splice(0).forEach((one) => one.remove()));

/** Clients connect to `url`, the proxy, which keeps its port while the coordinator restarts. */
export class Swarm {
  directory = mkdtempSync(join(tmpdir(), "waggle-typescript-"));
  /** What clients reported to onError. A test must take out those that it expects. */
  errors = [];
  requests = [];
  offline = false;
  /** Milliseconds that each request takes to reach the coordinator. */
  latency = 0;
  /** Only requests without a membership pass, as at a node that lacks it. */
  refusesMembers = false;
  /** `[status, body]`, with which the proxy answers every request itself. */
  ownAnswer = undefined;
  /** The proxy refuses a body that contains this text. */
  forbidden = undefined;
  /** How many requests found no coordinator since it was killed. */
  refusals = 0;
  /** Undefined for the default swarm, which only a scenario with its own coordinator uses. */
  name = undefined;
  #clients = [];
  #traps = new Map();
  #lateRequests = new Map();
  #held = new Set();
  #seenCalls = new Set();
  #streams = new Set();
  #trapped = false; // a member's stream must not bring the answer either
  #proxy = createServer((incoming, outgoing) => this.#forward(incoming, outgoing));

  /** Without `flags`, it is a new swarm on a coordinator that earlier scenarios may have used. */
  async start(flags) {
    await once(this.#proxy.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${this.#proxy.address().port}`;
    if (!flags) this.name = `swarm${++swarmCount}`;
    const idle = flags ? undefined : idleCoordinators.pop();
    this.coordinator = idle ?? new Coordinator(flags);
    if (idle) idle.process.ref();
    else await this.serve();
  }

  get directUrl() {
    return this.coordinator.url;
  }

  serve() {
    return this.coordinator.start();
  }

  kill() {
    this.refusals = 0;
    return this.coordinator.kill();
  }

  async restart() {
    await this.kill();
    await this.serve();
  }

  saveSnapshot() {
    this.run("snapshot", "save", join(this.directory, "saved"), "--store", this.coordinator.store);
  }

  async restoreSnapshot() {
    const { store } = this.coordinator;
    await this.kill();
    rmSync(store, { recursive: true });
    this.run("snapshot", "restore", join(this.directory, "saved"), "--store", store);
    await this.serve();
  }

  file(name, contents) {
    writeFileSync(join(this.directory, name), contents, { mode: 0o600 });
    return join(this.directory, name);
  }

  run(...args) {
    return execFileSync(PROGRAM, args, { env, encoding: "utf8" }).trim();
  }

  /** Runs `action` when the next new call of `operation` has been answered, and drops the answer. */
  loseAnswerTo(operation, action = () => {}) {
    this.#traps.set(operation, action);
  }

  /** Holds the next new call of `operation`. Resolves to a function that delivers it. */
  delay(operation) {
    return new Promise((resolve) => this.#lateRequests.set(operation, resolve));
  }

  /** Like delay(), but the member's further requests with that operation wait for the delivery. */
  hold(operation) {
    return new Promise((resolve) =>
      this.#lateRequests.set(operation, (deliver, member) => {
        const held = { operation, member };
        this.#held.add(held);
        resolve(() => deliver().finally(() => this.#held.delete(held)));
      }),
    );
  }

  /** The streams that are open now stay open, but bring nothing more. */
  stallStreams() {
    for (const stream of this.#streams) stream.unpipe();
  }

  /** How often that operation has passed the proxy. */
  count(operation) {
    return this.requests.flatMap((one) => one.operations).filter((one) => one === operation).length;
  }

  /** Cuts and refuses all connections through the proxy. */
  disconnect() {
    this.offline = true;
    this.#proxy.closeAllConnections();
  }

  client(options) {
    this.#clients.push(new Client(this.#options(options)));
    return this.#clients.at(-1);
  }

  async agent(id, options) {
    const agent = await Agent.connect(this.#options({ id, ...options }));
    this.#clients.push(agent);
    return agent;
  }

  /** The options of a client in another process, which avoids the proxy unless given its `url`. */
  optionsText(options) {
    return JSON.stringify({ url: this.directUrl, swarm: this.name, ...options });
  }

  /** A scenario that has failed may have left its coordinator in any state. */
  async close(hasPassed) {
    await Promise.all(this.#clients.map((client) => client.close()));
    this.offline = true;
    this.#proxy.close();
    this.#proxy.closeAllConnections();
    if (hasPassed && this.name && this.directUrl) {
      this.coordinator.process.unref();
      idleCoordinators.push(this.coordinator);
    } else {
      await this.coordinator?.remove();
    }
    rmSync(this.directory, { recursive: true });
  }

  #options(options) {
    const onError = (error) => this.errors.push(error);
    return { url: this.url, swarm: this.name, timeout: PATIENCE, onError, ...options };
  }

  async #forward(incoming, outgoing) {
    let body = await text(incoming).catch(() => undefined);
    if (this.latency) await sleep(this.latency);
    if (!this.directUrl || this.ownAnswer) this.refusals++;
    if (this.ownAnswer) return outgoing.writeHead(this.ownAnswer[0]).end(this.ownAnswer[1]);
    if (this.forbidden && body?.includes(this.forbidden)) return outgoing.writeHead(403).end();
    if (this.offline || this.#trapped || !this.directUrl || body === undefined)
      return outgoing.destroy();
    const { method, url } = incoming;
    if (this.refusesMembers && url.startsWith("/v1/members")) return outgoing.destroy();
    const headers = { ...incoming.headers };
    delete headers["content-length"];
    const [route] = url.slice("/v1/".length).split("?");
    const lines = route === "members/calls" && body ? body.split("\n") : [];
    const operations = [route, ...lines.map((line) => JSON.parse(line).op)];
    this.requests.push({ method, headers, url, operations });
    const send = (onAnswer) =>
      request(this.directUrl + url, { method, headers }, onAnswer).end(body);
    const fresh = this.#withoutRetries(operations, headers, lines);
    const late = takeFor(fresh, this.#lateRequests);
    const member = headers["waggle-member"];
    if (late) return late(() => new Promise(send).then(text), member);
    const isHeld = (held) => held.member === member && operations.includes(held.operation);
    while (this.#held.values().some(isHeld) && !outgoing.destroyed) await sleep(5);
    if (outgoing.destroyed && this.#held.size > 0) return;
    const trap = takeFor(fresh, this.#traps);
    if (trap && lines.length > 0) {
      this.#trapped = true;
      this.stallStreams();
      // Asks until the call's reply exists.
      const { seq } = JSON.parse(lines[0]);
      const reply = `"event":"reply","seq":${seq + operations.findLastIndex(Boolean) - 2},`;
      body = [JSON.stringify({ seq, events_after: 0 }), ...lines.slice(1)].join("\n");
      await until(async () => (await new Promise(send).then(text)).includes(reply));
    } else if (trap) {
      await new Promise(send).then(text);
    } else {
      const upstream = send((answer) => this.#relay(answer, outgoing));
      upstream.on("error", () => outgoing.destroy());
      return outgoing.on("close", () => outgoing.writableFinished || upstream.destroy());
    }
    await trap();
    this.#trapped = false;
    outgoing.destroy();
  }

  /** A retry can arrive after its call has returned, and must not get the next call's fault. */
  #withoutRetries(operations, headers, lines) {
    const { seq } = JSON.parse(lines[0] ?? "{}");
    const lineIds = lines.map((_, index) => `${headers["waggle-member"]} ${seq + index - 1}`);
    const ids = [headers["idempotency-key"], ...lineIds];
    const fresh = operations.filter((_, index) => !this.#seenCalls.has(ids[index]));
    for (const id of ids.filter(Boolean)) this.#seenCalls.add(id);
    return fresh;
  }

  #relay(answer, outgoing) {
    answer.on("error", () => outgoing.destroy());
    if (answer.headers["content-type"] === "text/event-stream") {
      if (this.#trapped) return outgoing.destroy();
      this.#streams.add(answer.on("close", () => this.#streams.delete(answer)));
    }
    answer.pipe(outgoing.writeHead(answer.statusCode, answer.headers));
  }
}

function takeFor(operations, actions) {
  const name = operations.find((one) => actions.has(one));
  const action = actions.get(name);
  actions.delete(name);
  return action;
}

/** The `flags` of a scenario that needs the default swarm, or stops or changes its coordinator. */
export const OWN_COORDINATOR = () => [];

/**
 * With `flags`, which returns further options for `waggle serve`, the scenario has a coordinator of
 * its own. Any scenario may kill and restart its coordinator. `length` multiplies the time limit.
 */
export function scenario(name, body, flags = undefined, length = 1) {
  return test(name, { timeout: 2 * PATIENCE * length }, async (context) => {
    const swarm = new Swarm();
    context.after(() => swarm.close(context.passed));
    await swarm.start(flags?.(swarm));
    await body(swarm);
    assert.deepEqual(swarm.errors, []);
  });
}
