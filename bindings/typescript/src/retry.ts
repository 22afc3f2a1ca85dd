// Repeats a request until it has a definite result.

import { backOff, Scope } from "./cancellation.js";
import { Denied, isTemporary, Timeout, Unavailable, type WaggleError } from "./errors.js";
import type { JsonObject } from "./json.js";

/** Call the result after each failure. It returns true once they have lasted for `timeout`. */
export function failureTimer(timeout: number): () => boolean {
  let since: number | undefined;
  return () => {
    since ??= performance.now();
    return performance.now() - since >= timeout;
  };
}

export interface RetryPolicy {
  /** Milliseconds for all attempts together. */
  timeout: number;
  /** See Connection. */
  extension: () => number;
  /** What may happen after an attempt whose outcome is unknown. */
  repeat: "harmless" | "deduplicated" | "never";
  /** Whether a temporary error is the operation's result, as when a wait runs out. */
  isResult: (error: WaggleError) => boolean;
}

export function unknownOutcome(cause: string, details: JsonObject = {}): Timeout {
  return new Timeout(`${cause}; the call may have taken effect`, { code: "unknown", ...details });
}

/** Throws Timeout if an attempt may have taken effect, and Unavailable if none has. */
export async function retry<T>(
  attempt: (signal: AbortSignal) => Promise<T>,
  policy: RetryPolicy,
  signal: AbortSignal,
): Promise<T> {
  // The server may hold a write until its own timeout, so the last attempt is often cut short.
  let refusal = "";
  const expired = () => new Timeout(`no answer within ${policy.timeout} ms${refusal}`);
  const limit = new Scope(signal).abortAfter(policy.timeout, expired, policy.extension);
  let inDoubt = false;
  let cause: WaggleError | undefined;
  const noteFailure = failureTimer(policy.timeout);
  try {
    for (let failures = 1; ; failures++) {
      signal.throwIfAborted();
      try {
        return await attempt(limit.signal);
      } catch (error) {
        if (signal.aborted) throw signal.reason;
        // A refusal without an outcome, such as that of a revoked token, precedes deduplication.
        if (inDoubt && error instanceof Denied && !("ok" in error.reply))
          throw unknownOutcome(error.message);
        if (!isTemporary(error) || policy.isResult(error)) throw error;
        if (error.code === "overloaded") refusal = ` (last answer: ${error.message})`;
        inDoubt ||= error instanceof Timeout && policy.repeat !== "harmless";
        if (inDoubt && policy.repeat === "never") throw unknownOutcome(error.message);
        // The deadline can fall within any attempt, which then says less than the one before it.
        if (!cause || refusal || !limit.aborted) cause = error;
        // The transfers of attempts that keep failing must not extend the time for ever.
        if (noteFailure()) limit.abort(expired());
        await backOff(failures, limit.signal);
        if (signal.aborted || !limit.signal.aborted) continue;
        if (inDoubt) throw unknownOutcome(error.message);
        throw cause.code === "unknown" ? new Unavailable(cause.message) : cause;
      }
    }
  } finally {
    limit.detach();
  }
}
