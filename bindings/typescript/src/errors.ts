// Exceptions for the result codes of docs/reference/result-codes.md.

import type { JsonObject } from "./json.js";

/** The base class. `reply` is the server's whole answer, and `reason` refines `code`. */
export class WaggleError extends Error {
  protected static readonly defaultCode: string = "internal";
  override readonly name: string = "WaggleError";
  readonly code: string;
  readonly reason: string | undefined;

  constructor(
    text: string,
    readonly reply: JsonObject = {},
  ) {
    super(text);
    this.code = typeof reply.code === "string" ? reply.code : new.target.defaultCode;
    this.reason = typeof reply.reason === "string" ? reply.reason : undefined;
  }
}

/** The call is invalid as written. */
export class Rejected extends WaggleError {
  protected static override readonly defaultCode = "rejected";
  override readonly name = "Rejected";
}

/** There is no such task, proposal or swarm. */
export class NotFound extends WaggleError {
  protected static override readonly defaultCode = "not_found";
  override readonly name = "NotFound";
}

/** A condition failed, a concurrent write won, or someone else holds the claim. */
export class Conflict extends WaggleError {
  protected static override readonly defaultCode = "conflict";
  override readonly name = "Conflict";
}

/** The token, access rules, a claim or a policy forbid the call. */
export class Denied extends WaggleError {
  protected static override readonly defaultCode = "denied";
  override readonly name = "Denied";
}

/** Throw it from the work on a task to fail the task without a retry. */
export class PermanentFailure extends Error {
  override readonly name: string = "PermanentFailure";
}

/**
 * Throw it from the work on a task if a rate limit has refused that work. The task goes back
 * without using an attempt, and its group waits. `retryAfter` is a duration, a time, the value of a
 * Retry-After header, or a provider's error, response or headers. Without a delay, the wait starts
 * at the task's backoff, and doubles up to a minute.
 */
export class Throttled extends Error {
  override readonly name = "Throttled";
  readonly retryAfter: Delay;

  constructor(retryAfter?: unknown) {
    const delay = delayIn(retryAfter);
    super(String(delay ?? ""));
    this.retryAfter = delay;
  }
}

type Delay = number | string | Date | null | undefined;

function delayIn(source: unknown): Delay {
  if (typeof source !== "object" || !source || source instanceof Date) return source as Delay;
  const holder = source as { headers?: object; response?: { headers?: object } };
  const headers = holder.headers ?? holder.response?.headers ?? source;
  const entries =
    Symbol.iterator in headers ? [...(headers as Map<string, string>)] : Object.entries(headers);
  const header = (name: string) => entries.find(([one]) => one.toLowerCase() === name)?.[1];
  const millis = String(header("retry-after-ms")).trim();
  return /^\d+(\.\d+)?$/.test(millis) ? `${millis}ms` : header("retry-after");
}

/** The cursor or revision is outside the coordinator's history. */
export class Stale extends WaggleError {
  protected static override readonly defaultCode = "stale";
  override readonly name = "Stale";
}

/** The server cannot be reached, or the object is closed. The call had no effect. */
export class Unavailable extends WaggleError {
  protected static override readonly defaultCode: string = "unavailable";
  override readonly name: string = "Unavailable";
}

/** The application has closed the object. Feeds end quietly on this error. */
export class Closed extends Unavailable {}

/** A queue or rate limit is full. */
export class Overloaded extends Unavailable {
  protected static override readonly defaultCode = "overloaded";
  override readonly name: string = "Overloaded";
}

/** No answer arrived. A write may have been applied. */
export class Timeout extends WaggleError {
  protected static override readonly defaultCode = "timeout";
  override readonly name = "Timeout";
}

/** This server lacks the feature. */
export class Unsupported extends WaggleError {
  protected static override readonly defaultCode = "unsupported";
  override readonly name = "Unsupported";
}

/** A sync round did not settle every key. */
export class RoundFailed extends WaggleError {
  override readonly name = "RoundFailed";

  get outcome(): string {
    return String(this.reply.outcome);
  }
}

/** A step with `once` has begun before, and has stored no result. */
export class MayHaveHappened extends PermanentFailure {
  override readonly name = "MayHaveHappened";
}

const TYPES = new Map<unknown, new (text: string, reply: JsonObject) => WaggleError>([
  ["rejected", Rejected],
  ["not_found", NotFound],
  ["conflict", Conflict],
  ["parked", Conflict],
  ["denied", Denied],
  ["stale", Stale],
  ["unavailable", Unavailable],
  ["overloaded", Overloaded],
  ["timeout", Timeout],
  ["unknown", Timeout],
  ["unsupported", Unsupported],
]);

export function errorFrom(reply: JsonObject): WaggleError {
  const text = String(reply.text || reply.conflict || reply.code);
  const { outcome = "resolved" } = reply;
  if (outcome !== "resolved" && outcome !== "unchanged")
    return new RoundFailed(`the round failed: ${text}`, reply);
  return new (TYPES.get(reply.code) ?? WaggleError)(text, reply);
}

export function isTemporary(error: unknown): error is Unavailable | Timeout {
  return error instanceof Unavailable || error instanceof Timeout;
}

/** For a message, such as "5 keys: 'a', 'b', 'c', ...". */
export function listOf(names: string[], noun: string): string {
  const first = names.slice(0, 4).map((name, at) => (at < 3 ? `'${name}'` : "..."));
  return `${names.length} ${noun}${names.length > 1 ? "s" : ""}: ${first.join(", ")}`;
}
