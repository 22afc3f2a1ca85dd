// What the functions of hold() and nextTask() work on.

import type { Outcome } from "./attempt.js";
import { backOff, ignore, onAbort, pause, Scope } from "./cancellation.js";
import { Denied, isTemporary, Timeout, WaggleError } from "./errors.js";
import type { EventHub } from "./events.js";
import type { GrantReply } from "./generated/types.js";
import type { Json } from "./json.js";
import type { Membership, Session } from "./membership.js";
import type { Request } from "./transport.js";
import type { Input, Value } from "./values.js";

export interface Claim {
  readonly pattern: string;
  /** The fencing token. */
  readonly token: number;
  /** What the previous holder stored, if it lost the claim. */
  readonly checkpoint: Value | undefined;
  /** Aborted when the claim has ended or cannot be renewed in time. Stop the work then. */
  readonly signal: AbortSignal;
}

export interface Task<Body = Json> extends Claim {
  readonly id: string;
  readonly title: string;
  readonly body: Body;
  /** The results of the tasks that it waited for, by id. */
  readonly results: Record<string, Json>;
  /** The W3C trace context of whoever added it. */
  readonly traceparent: string | undefined;
  /** JSON values by key. They are committed together with the result. */
  writes: Record<string, Input>;
}

type Cause = "cancelled" | "deadline" | "lost";

// A new membership is not told about earlier claims, so only a renewal reveals their end.
const TASK_RENEWAL_INTERVAL = 2_000;

/**
 * Renews a claim from here and not on the server. Each answer then proves how long the claim lasts,
 * and a claim whose grant or release was lost on the network expires by itself.
 */
export class Lease {
  private readonly lost = new Scope();
  readonly signal: AbortSignal = this.lost.signal;
  /** Why the claim ended before the work did. */
  cause: Cause | undefined;
  /** The outcome, if the work has ended the claim itself. */
  ownReport: Promise<Outcome | void> = Promise.resolve();
  private readonly session: Session;
  private readonly held = new Scope();

  constructor(
    readonly grant: GrantReply,
    private readonly membership: Membership,
    events: EventHub,
    closed: AbortSignal,
    private readonly outlivesMembership = false,
  ) {
    this.session = membership.latest!;
    events.listen((event) => {
      if (event.event === "claim_lost" && event.token === grant.token)
        this.lose(event.text, event.cause);
    }, this.held.signal);
    const ended = outlivesMembership ? closed : this.session.ended.signal;
    const unsubscribe = onAbort(ended, () => this.lose("the membership ended"));
    onAbort(this.held.signal, unsubscribe);
    void this.renewRegularly();
  }

  /** Ends the lease at a task's deadline, even if the server cannot say so. */
  async enforceDeadline(millis: number): Promise<void> {
    await pause(millis, this.held.signal);
    if (!this.held.signal.aborted) this.lose("its deadline passed", "deadline");
  }

  /** Takes a call with which the work may end the claim. */
  noteReport(reply: Promise<unknown>, outcome: Outcome): void {
    const reported = reply.then(() => (this.end(), outcome), ignore);
    this.ownReport = this.ownReport.then((earlier) => earlier ?? reported);
  }

  /** Stops renewing. */
  end(): void {
    this.held.abort();
    this.lost.stopTimer();
  }

  private async renewRegularly(): Promise<void> {
    const duration = Math.min(
      this.grant.ttl_ms,
      this.outlivesMembership ? Infinity : this.session.ttl_millis,
    );
    const interval = Math.min(
      duration / 3,
      this.outlivesMembership ? TASK_RENEWAL_INTERVAL : Infinity,
    );
    const expired = () => this.lose("it could not be renewed before it expired");
    const { signal } = this.held;
    let confirmedAt = performance.now();
    while (!signal.aborted) {
      this.lost.abortAfter(confirmedAt + duration - performance.now(), expired);
      await pause(confirmedAt + interval - performance.now(), signal);
      for (let failures = 1; !signal.aborted; failures++) {
        confirmedAt = performance.now();
        if (await this.renew(Math.min(duration, this.session.ttl_millis) / 3)) break;
        await backOff(failures, signal);
      }
    }
  }

  /** Returns false if it got no answer. */
  private async renew(timeout: number): Promise<boolean> {
    const { pattern, token } = this.grant;
    const body = { pattern, token };
    const request: Request = { method: "POST", path: "claim_renew", body, renewable: true };
    const limit = new Scope(this.held.signal).abortAfter(timeout, () => new Timeout("no answer"));
    try {
      if (this.outlivesMembership) await this.membership.exchange(request, limit.signal);
      else await this.membership.exchangeIn(this.session, request, limit.signal);
    } catch (error) {
      if (isTemporary(error)) return false;
      await this.ownReport;
      const cause = error instanceof WaggleError ? error.reply.cause : undefined;
      if (!this.held.signal.aborted) this.lose((error as Error).message, cause);
    } finally {
      limit.detach();
    }
    return true;
  }

  private lose(why: string, given?: unknown): void {
    if (this.cause) return;
    const cause = given === "cancelled" || given === "deadline" ? given : "lost";
    this.cause = cause;
    // The refused renewals of a cancelled task keep its place in its group.
    if (cause !== "cancelled") this.held.abort();
    const text = `the claim on '${this.grant.pattern}' was lost: ${why}`;
    this.lost.abort(new Denied(text, { reason: "stale_token", cause }));
  }
}
