// Real coordinators, agents and browser pages for one test.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";

import { chromium } from "playwright-core";

const PROGRAM = process.env.WAGGLE_PROGRAM;
const AXE = new URL(import.meta.resolve("axe-core/axe.min.js"));
const DEADLINE_MS = 90_000;
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("WAGGLE_"));
const env = { ...Object.fromEntries(inherited), WAGGLE: PROGRAM };

// The last --disable-features wins, so this repeats the part of Playwright's list that matters here.
const DISABLED_FEATURES = [
  "AimEnabled",
  "AvoidUnnecessaryBeforeUnloadCheckSync",
  "DestroyProfileOnBrowserClose",
  "LensOverlay",
  "MediaRouter",
  "OptimizationHints",
  "PaintHolding",
  // With these, each new window starts two more renderers, and costs almost three times as much.
  "SpareRendererForSitePerProcess",
  "WebUIOmniboxAimPopup",
  "WebUIOmniboxPopup",
];

/**
 * Prefers the headless shell, which has no user interface and needs much less CPU time. For tests of
 * how a page ends, `pageLifecycle` asks for the whole browser, with its back/forward cache.
 */
export function launchBrowser({ pageLifecycle = false } = {}) {
  const names = pageLifecycle ? ["chromium"] : ["chromium-headless-shell", "chromium"];
  const folders = process.env.PATH.split(delimiter);
  const onPath = names.flatMap((name) => folders.map((folder) => join(folder, name)));
  const executablePath = process.env.CHROMIUM ?? onPath.find(existsSync);
  if (!executablePath) {
    console.log("skipped: there is no browser; install chromium, or set CHROMIUM to its path");
    process.exit(0);
  }
  const args = [
    `--disable-features=${DISABLED_FEATURES}`,
    "--disable-gpu",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ];
  const ignoreDefaultArgs = pageLifecycle ? ["--disable-back-forward-cache"] : [];
  return chromium.launch({ executablePath, args, ignoreDefaultArgs });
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
    if (!(await this.page.evaluate("'axe' in window")))
      await this.page.evaluate(readFileSync(AXE, "utf8"));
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
