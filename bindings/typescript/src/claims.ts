// What the functions of hold() and nextTask() work on.

import { backOff, onAbort, pause, Scope } from "./cancellation.js";
import { Denied, isTemporary, Timeout } from "./errors.js";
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
  /** Aborted when the claim is lost or cannot be renewed in time. Stop the work then. */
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

/**
 * Renews a claim from here and not on the server. Each answer then proves how long the claim lasts,
 * and a claim whose grant or release was lost on the network expires by itself.
 */
export class Lease {
  private readonly lost = new Scope();
  readonly signal: AbortSignal = this.lost.signal;
  private readonly held: Scope;
  private readonly session: Session;

  constructor(
    private readonly grant: GrantReply,
    private readonly membership: Membership,
    events: EventHub,
  ) {
    this.session = membership.latest!;
    this.held = new Scope(this.signal);
    events.listen((event) => {
      if (event.event === "claim_lost" && event.token === grant.token) this.lose(event.text);
    }, this.held.signal);
    const unsubscribe = onAbort(this.session.ended.signal, () => this.lose("the membership ended"));
    onAbort(this.held.signal, unsubscribe);
    void this.renewRegularly();
  }

  /** Stops renewing. */
  end(): void {
    this.held.abort();
    this.lost.stopTimer();
  }

  private async renewRegularly(): Promise<void> {
    const duration = Math.min(this.grant.ttl_ms, this.session.ttl_millis);
    const expired = () => this.lossError("it could not be renewed before it expired");
    const { signal } = this.held;
    let confirmedAt = performance.now();
    while (!signal.aborted) {
      this.lost.abortAfter(confirmedAt + duration - performance.now(), expired);
      await pause(confirmedAt + duration / 3 - performance.now(), signal);
      for (let failures = 1; !signal.aborted; failures++) {
        confirmedAt = performance.now();
        if (await this.renew(duration / 3)) break;
        await backOff(failures, signal);
      }
    }
  }

  private async renew(timeout: number): Promise<boolean> {
    const { pattern, token } = this.grant;
    const request: Request = { method: "POST", path: "claim_renew", body: { pattern, token } };
    const limit = new Scope(this.held.signal).abortAfter(timeout, () => new Timeout("no answer"));
    try {
      await this.membership.exchangeIn(this.session, request, limit.signal);
      return true;
    } catch (error) {
      if (!isTemporary(error) && !this.held.signal.aborted) this.lose((error as Error).message);
      return false;
    } finally {
      limit.detach();
    }
  }

  private lose(why: string): void {
    this.lost.abort(this.lossError(why));
  }

  private lossError(why: string): Denied {
    const text = `the claim on '${this.grant.pattern}' was lost: ${why}`;
    return new Denied(text, { reason: "stale_token" });
  }
}
