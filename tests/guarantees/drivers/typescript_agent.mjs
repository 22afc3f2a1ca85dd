// An application of the TypeScript package. It starts each call without awaiting earlier ones.
//
//   node typescript_agent.mjs PACKAGE ID TTL REPORT STORAGE URL...
//
// Each input line is a call, or {"op":"abort"} to abort the previous one. Each output line is a
// reply with the id of its call.

import { createReadStream, openAsBlob, openSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";

const [module, name, ttl, report, storage, ...url] = process.argv.slice(2);
const { Agent, WaggleError } = await import(module);
const onStateRequest = report ? readReport : undefined;
const settings = { url, id: name, ttl, timeout: "20s", onStateRequest };
const agent = await Agent.connect(storage ? { ...settings, storage } : settings);
const copy = storage && (await agent.localCopy("*"));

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

function recordOf(key) {
  const record = copy.getRecord(key);
  return record
    ? { key, exists: true, type: record.type, value: copy.get(key) }
    : { exists: false };
}

// With a storage, these answer as they do for an agent with a replica.
const STORAGE_OPERATIONS = {
  async status() {
    await agent.waitStored();
    return { link: agent.online ? "attached" : "lost", outbox: agent.pending };
  },
  delta: () => copy.catchUp().then(() => agent.call("delta", {})),
  get: ({ key }) => (agent.online ? undefined : Promise.resolve(recordOf(key))),
  list({ glob = "*" }) {
    if (agent.online) return undefined;
    const keys = copy.keys().filter((key) => key.startsWith(glob.slice(0, -1)));
    return Promise.resolve({ records: keys.map(recordOf) });
  },
};

function encodeBytes(_, value) {
  return value instanceof Uint8Array ? { base64: value.toBase64() } : value;
}

let latest;
for await (const line of createInterface(process.stdin)) {
  const { op, id, ...args } = JSON.parse(line);
  if (op === "abort") {
    latest.abort();
    continue;
  }
  latest = new AbortController();
  const answered =
    (storage ? STORAGE_OPERATIONS : VALUE_OPERATIONS)[op]?.(args) ??
    agent.call(op, { ...args, signal: latest.signal });
  answered
    .catch(describe)
    .then((reply) => console.log(JSON.stringify({ ...reply, id }, encodeBytes)));
}
await agent.close();
