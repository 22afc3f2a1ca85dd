// Views call query() while they render. This module polls exactly what the last render asked for.

import { call } from "./api.js";
import { redraw } from "./dom.js";
import { route } from "./route.js";

const DEFAULT_INTERVAL_MS = 2000;
const REFUSED_INTERVAL_MS = 30_000;
// A slow query waits this many times its own duration, which bounds the load that a page causes.
const BACKOFF_FACTOR = 10;
const MAX_BACKOFF_MS = 15_000;
const COORDINATOR_WIDE = new Set(["whoami", "metrics", "coordinator_status"]);

/** Options for a query that runs again only after an action or an error. */
export const ONCE = { every: Infinity };

/**
 * @typedef {object} Entry
 * @property {string} name
 * @property {string | undefined} swarm
 * @property {Args} args
 * @property {number} every
 * @property {string} version
 * @property {number} due 0 fetches it at once, even while paused.
 * @property {Loading<unknown>} result
 */

/** @type {Map<string, Entry>} */
let entries = new Map();
let previous = entries;
/** Operations in flight. One request each limits the rate while someone types or drags. */
const running = new Set();
let timer = 0;
export let paused = false;

/**
 * Returns the latest result, which is empty at first. With `keep`, the result for the previous
 * arguments stands in until then. A new `version` repeats the query.
 * @template {keyof Replies} Name
 * @param {Name} name
 * @param {Args} args
 */
export function query(
  name,
  args = {},
  { every = DEFAULT_INTERVAL_MS, keep = false, version = "" } = {},
) {
  const { swarm } = route().params;
  const id = JSON.stringify([name, swarm, args, every]);
  let entry = entries.get(id) ?? previous.get(id);
  if (!entry) {
    const standIn = [...previous.values()].find(
      (old) => old.name === name && (COORDINATOR_WIDE.has(name) || (keep && old.swarm === swarm)),
    );
    entry = { name, swarm, args, every, version, due: 0, result: { data: standIn?.result.data } };
  }
  if (entry.version !== version) Object.assign(entry, { version, due: 0 });
  entries.set(id, entry);
  return /** @type {Loading<Replies[Name]>} */ (entry.result);
}

/** @type {(entry: Entry, elapsed: number) => number} */
function interval({ result: { error }, every }, elapsed) {
  if (!error) return Math.max(every, Math.min(elapsed * BACKOFF_FACTOR, MAX_BACKOFF_MS));
  if (error.status === 401) return Infinity;
  return error.transient || error.status === 404 ? DEFAULT_INTERVAL_MS : REFUSED_INTERVAL_MS;
}

/** @param {Entry} entry */
async function load(entry) {
  const started = performance.now();
  running.add(entry.name);
  entry.due = Infinity;
  const result = await call(entry.name, entry.swarm, entry.args);
  running.delete(entry.name);
  entry.result = result.error?.transient ? { ...entry.result, ...result } : result;
  const now = performance.now();
  entry.due = Math.min(entry.due, now + interval(entry, now - started));
  redraw();
}

function poll() {
  clearTimeout(timer);
  let next = Infinity;
  for (const entry of entries.values()) {
    if (running.has(entry.name) || (entry.due > 0 && (paused || document.hidden))) continue;
    if (entry.due <= performance.now()) load(entry);
    else next = Math.min(next, entry.due);
  }
  if (next < Infinity) timer = setTimeout(poll, next - performance.now());
}

/** @param {() => Content} view */
export function renderWithQueries(view) {
  previous = entries;
  entries = new Map();
  const content = view();
  poll();
  return content;
}

export function refreshQueries() {
  for (const entry of entries.values()) entry.due = 0;
  redraw();
}

export function togglePaused() {
  paused = !paused;
  redraw();
}
