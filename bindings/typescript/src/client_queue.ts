// Without a membership, the server treats each request alone, and requests can overtake each other.
// A client therefore sends a call only after the earlier ones on its keys have been answered.

import { checkRoom } from "./calls.js";
import { ignore } from "./cancellation.js";
import { isPlainKey } from "./glob.js";
import { type Json, type JsonObject, sizeOf } from "./json.js";
import { Limiter } from "./limiter.js";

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

export class ClientQueue {
  private lastGlobalCall: Promise<void> = Promise.resolve();
  private readonly lastCallByKey = new Map<string, Promise<void>>(); // since lastGlobalCall
  private pending = 0;
  private pendingBytes = 0;
  private readonly running = new Limiter(RUNNING_MAX);

  /** A call that lists no keys is ordered against all others. */
  async run<T>(args: JsonObject, call: () => Promise<T>): Promise<T> {
    checkRoom(this.pending, this.pendingBytes);
    const [keys, bytes] = [keysOf(args), sizeOf(args)];
    this.pending++;
    this.pendingBytes += bytes;
    const result = this.after(keys).then(() => this.running.run(call));
    const finished: Promise<void> = result.catch(ignore).then(() => {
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

  /** Resolves when the calls so far on these keys, or on any, have finished. */
  after(keys?: readonly string[]): Promise<unknown> {
    const earlier = keys?.map((key) => this.lastCallByKey.get(key)) ?? this.lastCallByKey.values();
    return Promise.all([this.lastGlobalCall, ...earlier]);
  }
}
