// HTTP requests can overtake each other, so a call is sent only after the earlier ones that it
// could affect have been answered.

import { ignore } from "./cancellation.js";
import { Overloaded } from "./errors.js";
import { isPlainKey, mayOverlap } from "./glob.js";
import { type Json, type JsonObject, sizeOf } from "./json.js";

const PENDING_MAX = 10_000;
const PENDING_BYTES_MAX = 256 * 2 ** 20;
const RUNNING_MAX = 16;
// Operations on proposals, tasks, messages, agents and entities, which no round changes.
const UNAFFECTED_BY_ROUNDS =
  /^(propose|vote|cancel|(proposal|task|message|agent|presence|realtime)_.*)$/;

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

/** The keys or globs on which a call must follow earlier rounds. */
export function roundPatternsOf(name: string, args: JsonObject): string[] {
  // A task's report also commits its writes.
  if (UNAFFECTED_BY_ROUNDS.test(name)) return keysOf({ entries: args.writes ?? [] }) ?? ["*"];
  const keys = keysOf(args);
  return keys?.length && !args.all ? keys : ["*"];
}

export class CallOrder {
  private lastGlobalCall: Promise<void> = Promise.resolve();
  private readonly lastCallByKey = new Map<string, Promise<void>>(); // since lastGlobalCall
  // Kept apart from the other calls, because a member's handler can stall a round for minutes.
  private readonly lastRoundByPattern = new Map<string, Promise<void>>();
  private pending = 0;
  private pendingBytes = 0;
  private running = 0;
  private readonly runnable: (() => void)[] = [];

  /** A call that lists no keys is ordered against all others, except unrelated rounds. */
  run<T>(name: string, args: JsonObject, call: () => Promise<T>): Promise<T> {
    if (this.isFull()) return this.refuse();
    const keys = keysOf(args);
    const earlier = [this.after(keys), this.afterRounds(roundPatternsOf(name, args))];
    const result = Promise.all(earlier).then(() => this.runLimited(call));
    const finished: Promise<void> = this.countPending(result, args).then(() => {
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

  /** A round holds up only the calls that may touch its keys, and does not count as running. */
  runRound<T>(args: JsonObject, round: () => Promise<T>): Promise<T> {
    if (this.isFull()) return this.refuse();
    const patterns = roundPatternsOf("sync", args);
    const keys = patterns.every(isPlainKey) ? patterns : undefined;
    const result = Promise.all([this.after(keys), this.afterRounds(patterns)]).then(round);
    const finished: Promise<void> = this.countPending(result, args).then(() => {
      for (const one of patterns)
        if (this.lastRoundByPattern.get(one) === finished) this.lastRoundByPattern.delete(one);
    });
    for (const one of patterns) this.lastRoundByPattern.set(one, finished);
    return result;
  }

  /** Resolves when the rounds started so far on these keys or globs have finished. */
  afterRounds(patterns: readonly string[]): Promise<unknown> {
    const earlier = [];
    for (const [theirs, finished] of this.lastRoundByPattern)
      if (patterns.some((mine) => mayOverlap(mine, theirs))) earlier.push(finished);
    return Promise.all(earlier);
  }

  /** Resolves when the calls so far on these keys, or on any, have finished. Ignores rounds. */
  after(keys?: readonly string[]): Promise<unknown> {
    const earlier = keys?.map((key) => this.lastCallByKey.get(key)) ?? this.lastCallByKey.values();
    return Promise.all([this.lastGlobalCall, ...earlier]);
  }

  private isFull(): boolean {
    return this.pending >= PENDING_MAX || this.pendingBytes >= PENDING_BYTES_MAX;
  }

  private refuse(): Promise<never> {
    return Promise.reject(new Overloaded(`${this.pending} calls are pending; await some first`));
  }

  /** Resolves when the call has succeeded or failed. */
  private async countPending(result: Promise<unknown>, args: JsonObject): Promise<void> {
    const bytes = sizeOf(args);
    this.pending++;
    this.pendingBytes += bytes;
    await result.catch(ignore);
    this.pending--;
    this.pendingBytes -= bytes;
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
