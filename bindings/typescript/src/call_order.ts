// HTTP requests can overtake each other, so a call is sent only after the earlier ones that it
// could affect have been answered.

import { ignore } from "./cancellation.js";
import { Overloaded } from "./errors.js";
import { isPlainKey } from "./glob.js";
import type { Json, JsonObject } from "./json.js";

const PENDING_MAX = 10_000;
const PENDING_BYTES_MAX = 256 * 2 ** 20;
const RUNNING_MAX = 16;

/** The keys that a call touches, or undefined if its arguments do not list them. */
export function keysOf({
  key,
  keys,
  pattern,
  entries,
  category,
}: JsonObject): string[] | undefined {
  if (category !== undefined) return undefined; // real-time keys are not keys of the state
  let named: Json | undefined = keys;
  if (key !== undefined) named = [key];
  if (typeof pattern === "string" && isPlainKey(pattern)) named = [pattern];
  if (Array.isArray(entries)) named = entries.map((entry) => Object(entry).key);
  return Array.isArray(named) ? named.map(String) : undefined;
}

export class CallOrder {
  private lastGlobalCall: Promise<void> = Promise.resolve();
  private readonly lastCallByKey = new Map<string, Promise<void>>(); // since lastGlobalCall
  private pending = 0;
  private pendingBytes = 0;
  private running = 0;
  private readonly runnable: (() => void)[] = [];

  /** A call without `keys` is ordered against all others. `bytes` is the size of its arguments. */
  run<T>(keys: readonly string[] | undefined, call: () => Promise<T>, bytes = 0): Promise<T> {
    if (this.pending >= PENDING_MAX || this.pendingBytes >= PENDING_BYTES_MAX)
      return Promise.reject(new Overloaded(`${this.pending} calls are pending; await some first`));
    this.pending++;
    this.pendingBytes += bytes;
    const result = this.after(keys).then(() => this.runLimited(call));
    const finished: Promise<void> = result.then(ignore, ignore).then(() => {
      this.pending--;
      this.pendingBytes -= bytes;
      for (const key of keys ?? [])
        if (this.lastCallByKey.get(key) === finished) this.lastCallByKey.delete(key);
    });
    for (const key of keys ?? []) this.lastCallByKey.set(key, finished);
    if (!keys) {
      this.lastGlobalCall = finished;
      this.lastCallByKey.clear();
    }
    return result;
  }

  /** Resolves when the calls made so far on these keys, or on any, have finished. */
  after(keys?: readonly string[]): Promise<unknown> {
    const earlier = keys?.map((key) => this.lastCallByKey.get(key)) ?? this.lastCallByKey.values();
    return Promise.all([this.lastGlobalCall, ...earlier]);
  }

  private async runLimited<T>(call: () => Promise<T>): Promise<T> {
    if (this.running < RUNNING_MAX) this.running++;
    else await new Promise<void>((start) => this.runnable.push(start));
    try {
      return await call();
    } finally {
      const next = this.runnable.shift();
      if (next) next();
      else this.running--;
    }
  }
}
