// Real coordinators, agents and browser pages for one test.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";

import axe from "axe-core";
import { chromium } from "playwright-core";

const PROGRAM = process.env.WAGGLE_PROGRAM;
const DEADLINE_MS = 90_000;
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("WAGGLE_"));
const env = { ...Object.fromEntries(inherited), WAGGLE: PROGRAM };

export function launchBrowser() {
  const onPath = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium"));
  const executablePath = process.env.CHROMIUM ?? onPath.find(existsSync);
  if (!executablePath) {
    console.log("skipped: there is no browser; install chromium, or set CHROMIUM to its path");
    process.exit(0);
  }
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ];
  return chromium.launch({ executablePath, args });
}

export class Fixture {
  directory = mkdtempSync(join(tmpdir(), "waggle-dashboard-"));
  #children = [];
  #problems = [];

  constructor(page) {
    this.page = page;
    page.setDefaultTimeout(DEADLINE_MS);
    page.on("pageerror", (error) => this.#problems.push(error.stack));
    page.on("console", (message) => {
      if (message.text().includes("Content Security Policy")) this.#problems.push(message.text());
    });
    page.on("request", (request) => {
      if (!request.url().startsWith(this.url)) this.#problems.push(`requested ${request.url()}`);
    });
  }

  /** Starts a process that is sent `signal` when the test ends. */
  start(command, args, signal = "SIGKILL") {
    const child = spawn(command, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    this.#children.unshift({ child, signal, exited: once(child, "exit") });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const nextLine = async () => (await lines.next()).value ?? assert.fail(`${args} exited`);
    return { child, nextLine };
  }

  run(...args) {
    return execFileSync(PROGRAM, args, { env, encoding: "utf8" }).trim();
  }

  async serve(config = "", ...flags) {
    const file = join(this.directory, "waggle.toml");
    writeFileSync(file, config, { mode: 0o600 });
    const addresses = ["--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0"];
    const paths = ["--config", file, "--data", join(this.directory, "store")];
    const server = this.start(PROGRAM, ["serve", "--json", ...addresses, ...paths, ...flags]);
    ({ http: this.url, endpoint: this.endpoint } = JSON.parse(await server.nextLine()));
  }

  /** Returns a function that runs an operation on a new agent. Its `crash()` kills the agent. */
  async agent(name, ...flags) {
    const { child, nextLine } = this.start(PROGRAM, [
      "agent",
      "run",
      "--id",
      name,
      "--coordinator",
      this.endpoint,
      ...flags,
    ]);
    const waitFor = async (wanted) => {
      const event = JSON.parse(await nextLine());
      return wanted(event) ? event : waitFor(wanted);
    };
    await waitFor((event) => event.state === "attached");
    let id = 0;
    const run = async (op, args) => {
      child.stdin.write(`${JSON.stringify({ op, id: ++id, ...args })}\n`);
      const reply = await waitFor((event) => event.id === id && event.event !== "queued");
      assert.notEqual(reply.event, "error", reply.text);
      return reply;
    };
    return Object.assign(run, { crash: () => child.kill("SIGKILL") });
  }

  stored(key) {
    return this.run("state", "get", key, "--coordinator", this.endpoint, "--timeout", "60s");
  }

  open(address) {
    if (this.page.url() === "about:blank") return this.page.goto(`${this.url}/#/${address}`);
    return this.page.evaluate((hash) => location.assign(hash), `#/${address}`);
  }

  sees(text, selector = "main") {
    return this.page.locator(selector).filter({ hasText: text }).first().waitFor();
  }

  click(role, name) {
    return this.page.getByRole(role, { name, exact: true }).click();
  }

  async checkAccessibility() {
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(axe.source);
    for (const [colorScheme, runOnly] of [["dark", "color-contrast"], ["light"]]) {
      await this.page.emulateMedia({ colorScheme });
      const found = await this.page.evaluate(async (only) => {
        const { violations } = await window.axe.run({
          runOnly: only,
          resultTypes: ["violations"],
          preload: false,
        });
        return violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`);
      }, runOnly);
      assert.deepEqual(found, [], `${colorScheme} ${this.page.url()} ${found}`);
    }
  }

  async close() {
    await this.page.close();
    for (const { child, signal, exited } of this.#children) {
      child.kill(signal);
      await exited;
    }
    rmSync(this.directory, { recursive: true });
    assert.deepEqual(this.#problems, []);
  }
}
