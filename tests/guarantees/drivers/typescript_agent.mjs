// An application of the TypeScript package. It starts each call without awaiting earlier ones.
//
//   node typescript_agent.mjs PACKAGE ID TTL REPORT URL...
//
// Each input line is a call, or {"op":"abort"} to abort the previous one. Each output line is a
// reply with the id of its call.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

const [module, name, ttl, report, ...url] = process.argv.slice(2);
const { Agent, WaggleError } = await import(module);
const onStateRequest = report ? readReport : undefined;
const agent = await Agent.connect({ url, id: name, ttl, timeout: "20s", onStateRequest });

function readReport() {
  const lines = readFileSync(report, "utf8").split("\n").filter(Boolean);
  return lines.map((line) => JSON.parse(line));
}

function describe(error) {
  if (error.name === "AbortError") return { code: "unknown" };
  if (!(error instanceof WaggleError)) throw error;
  return { ...error.reply, code: error.code, text: error.message };
}

let latest;
for await (const line of createInterface(process.stdin)) {
  const { op, id, ...args } = JSON.parse(line);
  if (op === "abort") {
    latest.abort();
    continue;
  }
  latest = new AbortController();
  const answered = agent.call(op, { ...args, signal: latest.signal }).catch(describe);
  answered.then((reply) => console.log(JSON.stringify({ ...reply, id })));
}
await agent.close();
