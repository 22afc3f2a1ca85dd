#!/usr/bin/env node
// Compares an agent that has a storage with PouchDB, in Node and in Chromium. Both clients and both
// servers sync each commit. The two take turns, so that other load affects them alike.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempDisposableSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { delimiter, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";

import { SlowLink } from "../../tests/typescript/slow_link.mjs";

const SIZES = {
  writes: 10_000,
  singles: 300,
  keys: 100_000,
  changes: 10_000,
  runs: 3,
  commits: 500,
  keystrokes: 50,
};
const QUICK = {
  writes: 1_000,
  singles: 50,
  keys: 5_000,
  changes: 500,
  runs: 1,
  commits: 100,
  keystrokes: 10,
};
const USAGE = `usage: run.mjs BUILD [--quick] [--only compare|live] [--directory ON_THE_DISK_TO_MEASURE]
  ${Object.entries(SIZES)
    .map(([name, size]) => `[--${name} ${size}]`)
    .join(" ")}`;
const SIDES = ["Waggle", "PouchDB"];
const ROUND_TRIP = 100;
const PAGE_SCRIPT = `import { Agent } from "./waggle/dist/index.js";
  const agent = await Agent.connect({ url: location.origin, storage: "notes" });
  console.log(await agent.localCopy("p/*"), await agent.sharedText("text"));`;

const texts = [...Object.keys(SIZES), "only", "directory"].map((name) => [
  name,
  { type: "string" },
]);
const { values: flags, positionals } = parseArgs({
  options: { ...Object.fromEntries(texts), quick: { type: "boolean" }, help: { type: "boolean" } },
  allowPositionals: true,
});
const sizes = { ...(flags.quick ? QUICK : SIZES) };
for (const name in sizes) sizes[name] = Number(flags[name] ?? sizes[name]);
const isValid =
  Object.values(sizes).every((size) => Number.isInteger(size) && size > 0) &&
  sizes.changes <= sizes.keys &&
  [undefined, "compare", "live"].includes(flags.only);
if (flags.help || positionals.length !== 1 || !isValid) {
  console.error(USAGE);
  process.exit(flags.help ? 0 : 2);
}
const onPath = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium"));
const executablePath = process.env.CHROMIUM ?? onPath.find(existsSync);
assert(executablePath, "there is no browser; install chromium, or set CHROMIUM to its path");

console.error("installing PouchDB and compiling the TypeScript package");
const target = resolve(positionals[0], "bench/offline");
const inTarget = { cwd: target, stdio: ["ignore", 2, 2] };
cpSync(import.meta.dirname, target, { recursive: true });
execFileSync(
  "npm",
  ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"],
  inTarget,
);
execFileSync(join(import.meta.dirname, "../../bindings/typescript/pack.sh"), ["waggle"], inTarget);
const require = createRequire(`${target}/`);
const jobs = await import(join(target, "jobs.mjs"));
const { Agent } = await import(join(target, "waggle/dist/index.js"));

await using stack = new AsyncDisposableStack();
for (const signal of ["SIGINT", "SIGTERM"])
  process.once(signal, () => stack.disposeAsync().finally(() => process.exit(1)));
const directory = resolve(
  stack.use(mkdtempDisposableSync(join(flags.directory ?? ".", "offline-"))).path,
);

function bundle(contents) {
  const options = {
    bundle: true,
    minify: true,
    format: "esm",
    external: ["leveldown"],
    write: false,
  };
  const stdin = { contents, resolveDir: target };
  return require("esbuild").buildSync({ ...options, stdin }).outputFiles[0].text;
}

async function listen(server) {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

async function serve(command, ...args) {
  const server = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(server, "exit");
  stack.defer(() => (server.kill("SIGKILL"), exited));
  for await (const line of createInterface(server.stdout)) return JSON.parse(line);
  assert.fail(`${command} has ended`);
}

const script = bundle(`import * as jobs from "./jobs.mjs"; window.jobs = jobs;`);
const origin = await listen(
  createServer(({ url }, response) => {
    response.setHeader("Content-Type", url === "/" ? "text/html" : "text/javascript");
    response.end(url === "/" ? `<script type="module" src="jobs.js"></script>` : script);
  }),
);
const unreachable = await listen(createServer((request) => request.socket.destroy()));
const waggle = await serve(
  resolve(positionals[0], "cli/waggle"),
  "serve",
  "--json",
  "--listen",
  "tcp://127.0.0.1:0",
  "--http",
  "127.0.0.1:0",
  "--http-allowed-origins",
  origin,
  "--data",
  `${directory}/waggle`,
);
assert.equal(waggle.level, "durable");
mkdirSync(`${directory}/pouch`);
const pouch = await serve(
  process.execPath,
  `${target}/pouch_server.mjs`,
  `${directory}/pouch/`,
  origin,
);
const urls = { Waggle: waggle.http, PouchDB: pouch.http };

// Only a persistent profile keeps IndexedDB on disk.
const browser = await require("playwright-core").chromium.launchPersistentContext(
  `${directory}/profile`,
  {
    executablePath,
    handleSIGINT: false,
    args: [
      "--disable-gpu",
      "--no-proxy-server",
      "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ],
  },
);
stack.defer(() => browser.close());
const page = await browser.newPage();
page.on("pageerror", (error) => console.error(error));
await page.goto(origin);
await page.waitForFunction("window.jobs");
const inPage = (...call) => page.evaluate(([job, ...args]) => globalThis.jobs[job](...args), call);
const runtimes = { Node: (job, ...args) => jobs[job](...args), Chromium: inPage };

const number = (value, digits = 0) =>
  value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });
const percentile = (values, rank) =>
  values.toSorted((a, b) => a - b)[Math.ceil((values.length * rank) / 100) - 1];
const spread = (values) =>
  `p50 ${number(percentile(values, 50), 1)} ms, p99 ${number(percentile(values, 99), 1)} ms`;
const goal = (text, isMet) => `; target ${text}${isMet ? "" : ", MISSED"}`;
const table = [];

async function compare({ writes, singles, keys, changes, runs }) {
  const times = {};
  const clients = Object.keys(runtimes).flatMap((runtime) => SIDES.map((side) => [runtime, side]));
  const server = (side, swarm) => ({ side, swarm, url: urls[side] });
  const placesOf = (runtime, side, swarm) => {
    const online = { ...server(side, swarm), storage: `${directory}/${runtime}-${side}-${swarm}` };
    return [online, { ...online, url: unreachable }];
  };

  console.error(`copying ${number(keys)} keys to each client`);
  for (const side of SIDES)
    for (let first = 0; first < keys; first += 5_000)
      await jobs.storeAll(server(side, "copied"), { first, count: Math.min(5_000, keys - first) });
  for (const [runtime, side] of clients)
    await runtimes[runtime]("catchUp", placesOf(runtime, side, "copied")[0]);

  for (let edition = 1; edition <= runs; edition++) {
    const changed = { count: changes, step: Math.floor(keys / changes), edition };
    for (const side of SIDES) await jobs.storeAll(server(side, "copied"), changed);
    for (const [runtime, side] of clients) {
      const [run, swarm] = [runtimes[runtime], `${runtime.toLowerCase()}${edition}`];
      const [online, offline] = placesOf(runtime, side, swarm);
      const [, single] = placesOf(runtime, side, `${swarm}-single`);
      const [copy, offlineCopy] = placesOf(runtime, side, "copied");
      const all = await run("storeAll", offline, { count: writes });
      const sent = await run("send", online);
      await jobs.verify(server(side, swarm), { count: writes });
      const each = await run("storeEach", single, { count: singles });
      await run("verify", single, { count: singles });
      const caught = await run("catchUp", copy);
      await run("verify", offlineCopy, changed, keys);
      const rows = {
        [`Store ${number(writes)} writes at once`]: all.alone,
        [`Store ${number(singles)} writes one by one`]: each.alone,
        [`Reopen and send ${number(writes)} writes`]: sent.withOpening,
        [`Catch up on ${number(changes)} of ${number(keys)} keys`]: caught.alone,
        "Reopen and catch up": caught.withOpening,
      };
      for (const [row, time] of Object.entries(rows))
        ((times[`${runtime.padEnd(10)}${row}`] ??= {})[side] ??= []).push(time);
      const figures = Object.values(rows)
        .map((time) => number(time))
        .join(" / ");
      console.error(`run ${edition} of ${runs}: ${side} in ${runtime}: ${figures} ms`);
    }
  }

  const line = (label, ...cells) =>
    label.padEnd(46) + cells.map((cell) => cell.padStart(9)).join("");
  table.push(line(`Milliseconds, median of ${runs}`, ...SIDES, "Ratio"));
  for (const [row, bySide] of Object.entries(times)) {
    const [ours, theirs] = SIDES.map((side) => percentile(bySide[side], 50));
    table.push(
      line(row, number(ours), number(theirs), number(theirs / ours, 1)) +
        goal(2, theirs >= 2 * ours),
    );
  }
}

/** No client sees the instant of a commit, so the delay also includes the request and its sync. */
async function measureIdle(agent, { commits }) {
  await inPage("watch", urls.Waggle);
  const probes = []; // the shortest one gives the offset of the page's clock
  for (let count = 0; count < 200; count++) {
    const [before, theirs, after] = [jobs.now(), await inPage("now"), jobs.now()];
    probes.push({ length: after - before, offset: theirs - (before + after) / 2 });
  }
  const [{ offset }] = probes.sort((a, b) => a.length - b.length);
  const starts = [];
  for (let tick = 0; tick < commits; tick++) {
    await sleep(40);
    starts.push(jobs.now() + offset);
    await agent.put("tick", tick);
  }
  const shown = await inPage("endWatch", commits);
  // A copy may skip a value, which then counts as shown with the next one.
  const delays = starts.map((start, tick) => shown.slice(tick).find(Boolean) - start);
  table.push(
    `From put() to an idle page: ${spread(delays)}${goal("10 ms at p99", percentile(delays, 99) <= 10)}`,
  );
}

/** Each of the two agents has its own link, so a keystroke travels for one round trip in all. */
async function measureTyping(agent, size, { keystrokes }) {
  const key = `text${size / 1000}`.padEnd(8, "_"); // of one length, because its bytes count
  await agent.append(key, { text: "Some words of text.\n".repeat(size / 20) });
  const links = await Promise.all(
    [0, 1].map(() => SlowLink.open(urls.Waggle, 1e8, ROUND_TRIP / 2)),
  );
  const traffic = () => links.map(({ up, down }) => up.bytes + down.bytes);
  await inPage(
    "openText",
    key,
    size,
    links.map(({ url }) => url),
  );
  await inPage("type", 10, 0.6 * ROUND_TRIP); // opens the connections
  const fast = await inPage("type", keystrokes, 0.6 * ROUND_TRIP);
  const [slow, costs] = [[], [[], []]];
  for (let count = 0; count < keystrokes; count++) {
    const before = traffic();
    slow.push(...(await inPage("type", 1, 2.5 * ROUND_TRIP)));
    traffic().forEach((bytes, at) => costs[at].push(bytes - before[at]));
  }
  await inPage("closeText");
  assert.equal((await agent.get(key)).length, size + 10 + 2 * keystrokes);
  const [writer, follower] = costs.map(
    (all) => `${percentile(all, 50)} (at most ${Math.max(...all)})`,
  );
  table.push(
    `Typing in ${size / 1000} kB, over a link with a round trip of ${ROUND_TRIP} ms`,
    `  Until it shows: ${spread(slow)}; with a key every ${0.6 * ROUND_TRIP} ms: ${spread(fast)}`,
    `  Median bytes per keystroke, with HTTP: writer ${writer}, follower ${follower}`,
  );
}

if (flags.only !== "live") await compare(sizes);
if (flags.only !== "compare") {
  console.error("measuring an idle page and typing");
  await using agent = await Agent.connect({ url: urls.Waggle });
  await measureIdle(agent, sizes);
  for (const size of [5_000, 500_000]) await measureTyping(agent, size, sizes);
  const size = gzipSync(bundle(PAGE_SCRIPT), { level: 9 }).length / 1000;
  table.push(
    `A page's bundle, minified and gzipped: ${number(size, 1)} kB${goal("50 kB", size < 50)}`,
  );
}
console.log(table.join("\n"));
