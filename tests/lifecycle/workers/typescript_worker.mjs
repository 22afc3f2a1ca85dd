// A worker for ../table_test.py.
// usage: node typescript_worker.mjs PACKAGE URL TIMEOUT TTL GRACE COUNT

import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [module, url, timeout, ttl, grace, count] = process.argv.slice(2);
const { Agent, PermanentFailure, Timeout, Unavailable } = await import(module);

// Some rows have a timeout that is too short for a start on a busy machine.
async function connect() {
  try {
    return await Agent.connect({ url, id: "worker", timeout });
  } catch (error) {
    if (error instanceof Timeout || error instanceof Unavailable) return connect();
    throw error;
  }
}
const agent = await connect();

async function until(condition) {
  while (!condition()) await sleep(10);
}

async function work({ id, pattern, title, signal, attempt, outcomes, resultsOmitted }) {
  writeFileSync("started", "");
  if (title === "hang") {
    await until(() => signal.aborted);
    writeFileSync("stopping", "");
    await until(() => existsSync("go"));
    signal.throwIfAborted();
  }
  if (title === "report") await agent.taskDone(id, { result: 1 });
  if (title === "fail") throw new Error("broken");
  if (title === "give up") throw new PermanentFailure("hopeless");
  if (title === "large") return "x".repeat(300_000);
  if (title === "huge") return "x".repeat(20_000_000);
  if (title === "garbled") return new Map();
  if (title === "exit") throw undefined;
  if (title === "ramble") throw new Error("0".repeat(3000));
  if (title === "child") throw new Error(await once(spawn("sh", ["child.sh"]), "exit"));
  if (title === "ignore") throw new Error(await until(() => existsSync("go")));
  if (title === "return") {
    appendFileSync("runs", "\n");
    return agent.claimRelease(pattern);
  }
  if (title === "look") return `${attempt} ${outcomes.before.state} ${resultsOmitted}`;
  await until(() => existsSync("go"));
  writeFileSync("finished", "");
  return 7;
}

const options = { count: Number(count), grace: Number(grace), ttl };
console.error("t:", ...Object.keys(await agent.work(work, options)));
await once(process.stdin.resume(), "end");
await agent.close();
