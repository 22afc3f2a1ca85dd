// What the calls of a client and those of an agent have in common.

import type { Signal } from "./cancellation.js";
import { Conflict, NotFound, Overloaded, Timeout, type WaggleError } from "./errors.js";
import type { OperationName } from "./generated/types.js";
import type { HeldClaims } from "./held_claims.js";
import type { JsonObject } from "./json.js";
import type { Quota } from "./page_end.js";
import type { Basis, ReceivedVersions } from "./received_versions.js";
import { type Duration, durationText, millis } from "./values.js";

// A policy can make a round last ten minutes, and committing it takes a little longer.
const LONGEST_ROUND = 615_000;
const DEFAULT_TASK_WAIT = millis("24h");
const PENDING_MAX = 10_000;
const PENDING_BYTES_MAX = 256 * 2 ** 20;

export const ACQUIRING = new Set<OperationName>(["claim", "presence_claim", "task_claim"]);
/** Their `wait` ends when something has happened. */
export const WAITING = new Set<OperationName>([...ACQUIRING, "message_receive", "task_wait"]);

export interface RunOptions {
  signal?: AbortSignal | undefined;
  /** The application does not get the reply, so what it reads does not count as received. */
  internal?: boolean;
  /** What the application had received when it made the call. */
  basis?: Basis | undefined;
  /** The call has waited for an upload since then. */
  held?: boolean;
  /** Ends the call like a timeout, so that its error says whether it may have applied. */
  until?: Signal;
}

export interface Calls {
  /** Only an agent has these. */
  readonly received?: ReceivedVersions;
  readonly claims?: HeldClaims;
  /** The last request has failed. */
  readonly unreachable: boolean;
  run(name: OperationName, args: JsonObject, options?: RunOptions): Promise<JsonObject>;
  /** Resolves when the calls so far have ended, except for waits and rounds. */
  settled(): Promise<unknown>;
  /** Makes pending writes outlive the page, as far as it can. Returns their writeName(). */
  sendLast(quota: Quota): string[];
}

/** How a warning names a write. */
export function writeName(name: OperationName, args: object): string {
  return String((args as JsonObject).key ?? name);
}

/** How long the server may take by design, in addition to the client's timeout. */
export function allowance(name: OperationName, args: JsonObject): number {
  const time = typeof args.wait === "string" ? args.wait : args.timeout;
  if (typeof time === "string") return millis(time as Duration);
  if (name === "task_wait") return DEFAULT_TASK_WAIT;
  return name === "sync" ? LONGEST_ROUND : 0;
}

/** Whether a temporary error is what the operation reports, so that a retry would be wrong. */
export function isResult({ reply }: WaggleError, allowed: number): boolean {
  return "checks" in reply || "pending" in reply || (allowed > 0 && reply.code === "timeout");
}

/** The arguments that release an unused grant. Without the checkpoint, they would discard it. */
export function returnOf(grant: object): JsonObject {
  const { pattern, token, checkpoint } = Object(grant);
  return { pattern, token, checkpoint: checkpoint?.value };
}

export function checkRoom(calls: number, bytes: number): void {
  if (calls >= PENDING_MAX || bytes >= PENDING_BYTES_MAX)
    throw new Overloaded(`${calls} calls are pending; await some first`);
}

/** The remaining time of a wait, which one request may not be able to cover. */
export class Wait {
  private readonly until: number;

  constructor(
    private readonly name: OperationName,
    time: number,
  ) {
    this.until = performance.now() + time;
  }

  get left(): number {
    return Math.max(this.until - performance.now(), 0);
  }

  /** The argument `wait` for a request that may last `longest`. */
  slice(longest: number): string {
    return durationText(Math.min(Math.ceil(this.left), longest));
  }

  /** Repeats a request until the awaited thing has happened, or `isLast` says to stop. */
  async repeat(send: () => Promise<JsonObject>, isLast: () => boolean): Promise<JsonObject> {
    for (;;) {
      try {
        const reply = await send();
        if (isLast() || !Array.isArray(reply.messages) || reply.messages.length > 0) return reply;
      } catch (error) {
        const ranOut = this.ranOut(error);
        if (!ranOut || isLast()) throw ranOut ?? error;
      }
    }
  }

  /** A claim that has waited in vain fails like one that did not wait. */
  private ranOut(error: unknown): WaggleError | undefined {
    if (!ACQUIRING.has(this.name))
      return error instanceof Timeout && "pending" in error.reply ? error : undefined;
    if (error instanceof Conflict || error instanceof NotFound) return error;
    if (!(error instanceof Timeout && error.reply.code === "timeout")) return undefined;
    return this.name === "task_claim"
      ? new NotFound(error.message, { ...error.reply, code: "not_found" })
      : new Conflict(error.message, { ...error.reply, code: "conflict" });
  }
}
