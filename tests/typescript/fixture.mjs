// A real coordinator for one test, and a proxy that loses what passes it.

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

export async function until(condition) {
  const deadline = Date.now() + PATIENCE;
  while (!(await condition())) {
    assert(Date.now() < deadline, `not in time: ${condition}`);
    await sleep(10);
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
    const ada = await Agent.connect({ url: "${swarm.directUrl}", id: "ada", ttl: "${ttl}" });
    ${statements}; console.log();`;
  const child = spawn("node", ["--input-type=module", "--eval", script]);
  try {
    await once(child.stdout, "data");
    await body(child);
  } finally {
    child.kill("SIGKILL");
  }
}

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
  /** The next start uses this configuration. */
  config = POLICIES;
  #clients = [];
  #traps = new Map();
  #lateRequests = new Map();
  #held = new Set();
  #seenCalls = new Set();
  #streams = new Set();
  #trapped = false; // a member's stream must not bring the answer either
  #proxy = createServer((incoming, outgoing) => this.#forward(incoming, outgoing));

  async start(...flags) {
    this.flags = flags;
    await once(this.#proxy.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${this.#proxy.address().port}`;
    await this.serve();
  }

  async serve() {
    const config = this.file("waggle.toml", this.config);
    const addresses = ["--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0"];
    const paths = ["--config", config, "--data", join(this.directory, "store")];
    const args = ["serve", "--json", "--timeout", "40s", ...addresses, ...paths, ...this.flags];
    this.server = spawn(PROGRAM, args, { env, stdio: ["ignore", "pipe", "ignore"] });
    this.exited = once(this.server, "exit");
    const { value } = await createInterface(this.server.stdout)[Symbol.asyncIterator]().next();
    const ready = JSON.parse(value ?? assert.fail(`waggle ${args.join(" ")} failed`));
    [this.directUrl, this.endpoint] = [ready.http, ready.endpoint];
  }

  async kill() {
    this.directUrl = undefined;
    this.refusals = 0;
    this.server?.kill("SIGKILL");
    await this.exited;
  }

  async restart() {
    await this.kill();
    await this.serve();
  }

  saveSnapshot() {
    this.run(
      "snapshot",
      "save",
      join(this.directory, "saved"),
      "--store",
      join(this.directory, "store"),
    );
  }

  async restoreSnapshot() {
    const store = join(this.directory, "store");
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

  async close() {
    await Promise.all(this.#clients.map((client) => client.close()));
    this.#proxy.close();
    this.#proxy.closeAllConnections();
    await this.kill();
    rmSync(this.directory, { recursive: true });
  }

  #options(options) {
    const onError = (error) => this.errors.push(error);
    return { url: this.url, timeout: PATIENCE, onError, ...options };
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
    const lines = url === "/v1/members/calls" && body ? body.split("\n") : [];
    const route = url.slice("/v1/".length).replace(/^members\?.*/, "members");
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

/** `flags` returns further options for `waggle serve`. `length` multiplies the time limit. */
export function scenario(name, body, flags = () => [], length = 1) {
  return test(name, { timeout: 2 * PATIENCE * length }, async (context) => {
    const swarm = new Swarm();
    context.after(() => swarm.close());
    await swarm.start(...flags(swarm));
    await body(swarm);
    assert.deepEqual(swarm.errors, []);
  });
}
