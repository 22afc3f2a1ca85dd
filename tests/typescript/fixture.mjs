// A real coordinator for one test, and a proxy that loses what passes it.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Agent, Client } from "../../bindings/typescript/dist/index.js";

const PROGRAM = process.env.WAGGLE_PROGRAM;
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("WAGGLE_"));
const env = Object.fromEntries(inherited);
const POLICIES = '[[policy]]\nprefix = "cursor"\nclass = "ephemeral"\n';
export const PATIENCE = 40_000;

export async function until(condition) {
  const deadline = Date.now() + PATIENCE;
  while (!(await condition())) {
    assert(Date.now() < deadline, `not in time: ${condition}`);
    await sleep(10);
  }
}

export function aborted(signal) {
  return signal.aborted ? Promise.resolve() : once(signal, "abort");
}

export async function take(feed, count) {
  const items = [];
  while (items.length < count) items.push((await feed.next()).value);
  return items;
}

/** Clients connect to `url`, the proxy, which keeps its port while the coordinator restarts. */
export class Swarm {
  directory = mkdtempSync(join(tmpdir(), "waggle-typescript-"));
  /** What clients reported to onError. A test must take out those that it expects. */
  errors = [];
  requests = [];
  offline = false;
  /** How many requests found no coordinator since it was killed. */
  refusals = 0;
  #clients = [];
  #traps = new Map();
  #proxy = createServer((incoming, outgoing) => this.#forward(incoming, outgoing));

  async start(...flags) {
    this.flags = flags;
    await once(this.#proxy.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${this.#proxy.address().port}`;
    await this.serve();
  }

  async serve() {
    const config = this.file("waggle.toml", POLICIES);
    const addresses = ["--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0"];
    const paths = ["--config", config, "--data", join(this.directory, "store")];
    const args = ["serve", "--json", "--timeout", "40s", ...addresses, ...paths, ...this.flags];
    this.server = spawn(PROGRAM, args, { env, stdio: ["ignore", "pipe", "ignore"] });
    this.exited = once(this.server, "exit");
    const { value } = await createInterface(this.server.stdout)[Symbol.asyncIterator]().next();
    this.directUrl = JSON.parse(value ?? assert.fail(`waggle ${args.join(" ")} failed`)).http;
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

  file(name, text) {
    writeFileSync(join(this.directory, name), text, { mode: 0o600 });
    return join(this.directory, name);
  }

  run(...args) {
    return execFileSync(PROGRAM, args, { env, encoding: "utf8" }).trim();
  }

  /** Runs `action` when the next such operation has been answered, and then drops the answer. */
  loseAnswerTo(operation, action = () => {}) {
    this.#traps.set(`/v1/${operation}`, action);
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

  #forward(incoming, outgoing) {
    if (!this.directUrl) this.refusals++;
    if (this.offline || !this.directUrl) return outgoing.destroy();
    const { method, headers, url } = incoming;
    this.requests.push({ method, headers, url });
    const upstream = request(this.directUrl + url, { method, headers }, async (answer) => {
      answer.on("error", () => outgoing.destroy());
      const trap = this.#traps.get(url);
      if (!trap) return answer.pipe(outgoing.writeHead(answer.statusCode, answer.headers));
      this.#traps.delete(url);
      await trap();
      outgoing.destroy();
    });
    upstream.on("error", () => outgoing.destroy());
    outgoing.on("close", () => outgoing.writableFinished || upstream.destroy());
    incoming.pipe(upstream);
  }
}

/** `flags` returns further options for `waggle serve`. */
export function scenario(name, body, flags = () => []) {
  return test(name, { timeout: 2 * PATIENCE }, async (context) => {
    const swarm = new Swarm();
    context.after(() => swarm.close());
    await swarm.start(...flags(swarm));
    await body(swarm);
    assert.deepEqual(swarm.errors, []);
  });
}
