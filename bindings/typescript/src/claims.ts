// What the functions of hold() and nextTask() work on.

import type { Agent } from "./agent.js";
import type { Outcome } from "./attempt.js";
import { backOff, ignore, onAbort, pause, Scope } from "./cancellation.js";
import { Denied, isTemporary, WaggleError } from "./errors.js";
import type { EventHub } from "./events.js";
import type { DependencyOutcome, GrantReply } from "./generated/types.js";
import type { Json } from "./json.js";
import type { MemberCalls } from "./member_calls.js";
import type { Session } from "./membership.js";
import type { TaskCalls } from "./task_calls.js";
import type { Duration, Input, Value } from "./values.js";

export interface Claim {
  readonly pattern: string;
  /** The fencing token. */
  readonly token: number;
  /** What the previous holder stored, if it lost the claim. */
  readonly checkpoint: Value | undefined;
  /** Aborted when the claim has ended or cannot be renewed in time. Stop the work then. */
  readonly signal: AbortSignal;
}

export interface Task<Body = Json> extends Claim, TaskCalls {
  readonly id: string;
  /** The task that spawned it. */
  readonly parent: string | undefined;
  /** The worker's agent, with its writes fenced by this task wherever they are made. */
  readonly agent: Agent;
  /** The value of WAGGLE_TASK_FENCE, for a process that does not inherit it from the work. */
  readonly fence: string;
  readonly title: string;
  readonly body: Body;
  /** The results of the tasks that it waited for, by id. */
  readonly results: Record<string, Json>;
  /** The dependencies whose results this worker may not read. */
  readonly resultsOmitted: string[];
  /** How each dependency ended, by id, if the task was added with `always`. */
  readonly outcomes: Record<string, DependencyOutcome>;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** The W3C trace context of whoever added it. */
  readonly traceparent: string | undefined;
  /** JSON values by key. They are committed together with the result. */
  writes: Record<string, Input>;
  /** Replaces the task's backoff if the work throws. It can be the value of a Retry-After header. */
  retryAfter?: Duration | string | null;
}

/** For the setter of `checkpoint`, since `readonly` does not stop JavaScript. */
export function refuseCheckpoint(pattern: string): never {
  const call = `agent.claimRenew(${JSON.stringify(pattern)}, { checkpoint })`;
  throw new TypeError(`an assignment cannot store a checkpoint; call ${call}`);
}

type Cause = "cancelled" | "deadline" | "lost";

// A new membership is not told about earlier claims, so only a renewal reveals their end.
const TASK_RENEWAL_INTERVAL = 2_000;
// Any older grant is confirmed by a renewal before the work starts.
const PROMPT_GRANT = 1_000;

export interface LeaseContext {
  calls: MemberCalls;
  events: EventHub;
  session: Session;
  closed: AbortSignal;
  /** When the claim was requested, by performance.now(). */
  requestedAt: number;
  outlivesMembership: boolean;
}

/**
 * Renews a claim from here and not on the server. Each answer then proves how long the claim lasts,
 * and a claim whose grant or release was lost on the network expires by itself.
 */
export class Lease<Grant extends GrantReply = GrantReply> {
  readonly lost = new Scope();
  /** Why the claim ended before the work did. */
  cause: Cause | undefined;
  /** The outcome, if the work has ended the claim itself. */
  ownReport: Promise<Outcome | void> = Promise.resolve();
  /** Resolves when the work may start, or the claim is lost. */
  readonly confirmed: Promise<void>;
  private readonly duration: number;
  private readonly held = new Scope();

  constructor(
    readonly grant: Grant,
    private readonly context: LeaseContext,
  ) {
    const { events, session, closed, outlivesMembership } = context;
    this.duration = Math.min(grant.ttl_ms, outlivesMembership ? Infinity : session.ttl_millis);
    events.listen((event) => {
      if (event.event !== "claim_lost" || event.token !== grant.token) return;
      // The server does not know of renewals through other nodes, so the coordinator decides.
      if (outlivesMembership && event.cause === "lost") void this.renew();
      else this.lose(event.text, event.cause);
    }, this.held);
    const ended = outlivesMembership ? closed : session.ended.signal;
    const unsubscribe = onAbort(ended, () => this.lose("the membership ended"));
    onAbort(this.held, unsubscribe);
    this.confirmed = new Promise((resolve) => {
      onAbort(this.lost, resolve);
      void this.renewRegularly(resolve);
    });
  }

  /** Ends the lease at a task's deadline, even if the server cannot say so. */
  async enforceDeadline(millis: number): Promise<void> {
    await pause(millis, this.held);
    if (!this.held.aborted) this.lose("its deadline passed", "deadline");
  }

  /** Takes a call with which the work may end the claim. */
  noteReport(reply: Promise<unknown>, outcome: Outcome): void {
    const reported = reply.then(() => (this.end(), outcome), ignore);
    this.ownReport = this.ownReport.then((earlier) => earlier ?? reported);
  }

  /** Stops renewing. */
  end(): void {
    this.held.abort(null);
    this.lost.stopTimer();
  }

  /** Each term counts from its request, because the answer may have been delayed. */
  private async renewRegularly(confirm: () => void): Promise<void> {
    const [{ duration }, { outlivesMembership }] = [this, this.context];
    const interval = Math.min(duration / 3, outlivesMembership ? TASK_RENEWAL_INTERVAL : Infinity);
    const expired = () => this.lose("it could not be renewed before it expired");
    const signal = this.held;
    let { requestedAt } = this.context;
    let oldest = Math.min(duration / 2, PROMPT_GRANT);
    let started = false;
    this.lost.abortAfter(duration, expired);
    for (; !signal.aborted; oldest = duration / 2) {
      const age = performance.now() - requestedAt;
      // After a late grant, the next holder may be at work already.
      started ||= age < oldest;
      if (started) {
        confirm();
        this.lost.abortAfter(duration - age, expired);
        await pause(interval - age, signal);
      }
      for (let failures = 1; !signal.aborted; failures++) {
        requestedAt = performance.now();
        if (await this.renew()) break;
        await backOff(failures, signal);
      }
    }
  }

  /** Returns false if it got no answer. */
  async renew(): Promise<boolean> {
    const [{ pattern, token }, { calls, outlivesMembership }] = [this.grant, this.context];
    try {
      await calls.renew(
        { pattern, token },
        this.duration / 6,
        outlivesMembership,
        this.held.signal,
      );
    } catch (error) {
      if (isTemporary(error)) return false;
      await this.ownReport;
      const cause = error instanceof WaggleError ? error.reply.cause : undefined;
      if (!this.held.aborted) this.lose((error as Error).message, cause);
    }
    return true;
  }

  private lose(why: string, given?: unknown): void {
    if (this.cause) return;
    const cause = given === "cancelled" || given === "deadline" ? given : "lost";
    this.cause = cause;
    // The refused renewals of a cancelled task keep its place in its group.
    if (cause !== "cancelled") this.held.abort(null);
    const text = `the claim on '${this.grant.pattern}' was lost: ${why}`;
    this.lost.abort(new Denied(text, { reason: "stale_token", cause }));
  }
}
