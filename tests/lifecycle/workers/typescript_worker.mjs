// A worker for ../table_test.py.    usage: node typescript_worker.mjs PACKAGE URL TIMEOUT TTL

import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [module, url, timeout, ttl] = process.argv.slice(2);
const { Agent, PermanentFailure } = await import(module);
const agent = await Agent.connect({ url, id: "worker", timeout });

async function until(condition) {
  while (!condition()) await sleep(10);
}

async function work({ id, title, signal }) {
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
  await until(() => existsSync("go"));
  writeFileSync("finished", "");
  return 7;
}

console.error("t:", ...Object.keys(await agent.work(work, { count: 1, ttl })));
await once(process.stdin.resume(), "end");
await agent.close();
