// An application of the TypeScript package. It starts each call without awaiting earlier ones.
//
//   node typescript_agent.mjs PACKAGE ID TTL REPORT URL...
//
// Each input line is a call, or {"op":"abort"} to abort the previous one. Each output line is a
// reply with the id of its call.

import { createReadStream, openAsBlob, openSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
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
  if (error.name === "NotReadableError") return { code: "rejected", text: error.message };
  if (!(error instanceof WaggleError)) throw error;
  return { ...error.reply, code: error.code, text: error.message };
}

const puts = [];
let changes;

// values.py describes these operations.
const VALUE_OPERATIONS = {
  async begin_put({ key, file, via, ...options }) {
    let put;
    if (via === "value") {
      const { type, ...others } = options;
      const bytes = readFileSync(file);
      const decode = { text: String, json: JSON.parse, bytes: () => bytes }[type];
      put = agent.put(key, decode(bytes), others);
      bytes.fill(0); // the application reuses its buffer
    } else {
      const source =
        via === "blob" ? await openAsBlob(file) : createReadStream("", { fd: openSync(file) });
      put = agent.putStream(key, source, options);
    }
    return { ticket: puts.push(put.catch(describe)) - 1 };
  },
  end_put: ({ ticket }) => puts[ticket],
  async load({ key, file, via }) {
    const value = await (via === "file" ? agent.getStream(key) : agent.get(key));
    if (value === undefined) return { exists: false };
    const isJson = Array.isArray(value);
    await writeFile(file, isJson ? JSON.stringify(value) : value);
    if (via === "file") return {};
    return { type: isJson ? "json" : typeof value === "string" ? "text" : "bytes" };
  },
  async follow({ key }) {
    const feed = agent.changes(key);
    changes = { feed, first: feed.next() };
    await agent.call("delta", {});
  },
  async next_change() {
    await changes.first;
    void changes.feed.return();
  },
};

let latest;
for await (const line of createInterface(process.stdin)) {
  const { op, id, ...args } = JSON.parse(line);
  if (op === "abort") {
    latest.abort();
    continue;
  }
  latest = new AbortController();
  const answered =
    VALUE_OPERATIONS[op]?.(args) ?? agent.call(op, { ...args, signal: latest.signal });
  answered.catch(describe).then((reply) => console.log(JSON.stringify({ ...reply, id })));
}
await agent.close();
