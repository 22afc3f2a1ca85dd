// Claims on threads. The asynchronous context brings the fencing token to the writes of a run.
//
// A client holds them, because an agent's claims would end with a restart of the server.

import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";

import { Client, type ClientOptions, Conflict, Denied, type Duration } from "waggle-swarm";
import { type GrantReply, NotFound } from "waggle-swarm";

const RETRY_PAUSE = 100;
const RENEWAL_INTERVAL_MAX = 3_600_000;

export interface ThreadHoldOptions {
  /** How long to wait for another run; not at all by default. */
  wait?: Duration;
  /** The thread is free this long after the last renewal; 30 s by default. */
  ttl?: Duration;
  /** Ends the wait. */
  signal?: AbortSignal;
}

export interface HeldThread {
  /** The fencing token. */
  readonly token: number;
  /** Aborted when the claim is lost. Pass it to the run, which then stops at once. */
  readonly signal: AbortSignal;
}

// By server, swarm and key.
const tokens = new AsyncLocalStorage<ReadonlyMap<string, { token: number; ended: AbortSignal }>>();

export class Holds {
  // Renewals must not queue behind the saver's writes.
  private readonly client: Client;
  private readonly held = new Map<GrantReply, AbortController>();

  constructor(private readonly options: ClientOptions) {
    this.client = new Client(options);
  }

  /** The token of the hold() that this code runs in, even if its claim has been lost. */
  token(key: string): number | undefined {
    return tokens.getStore()?.get(this.scope(key))?.token;
  }

  isHeldHere(key: string): boolean {
    return tokens.getStore()?.get(this.scope(key))?.ended.aborted === false;
  }

  async hold<T>(
    key: string,
    work: (held: HeldThread) => T | Promise<T>,
    { wait, ttl, signal }: ThreadHoldOptions = {},
  ): Promise<T> {
    if (this.isHeldHere(key))
      throw new Conflict(`this call is inside another that already holds '${key}'`);
    const grant = await this.client.claim(key, { wait, ttl, signal });
    const { token } = grant;
    const [ended, lost] = [new AbortController(), new AbortController()];
    this.held.set(grant, ended);
    // A grant from the queue lasts only seconds until its first renewal.
    this.renewRegularly(grant, wait ? 0 : undefined, ended.signal).catch((error) => {
      if (!ended.signal.aborted) lost.abort(error);
    });
    let result;
    try {
      const fenced = new Map([
        ...(tokens.getStore() ?? []),
        [this.scope(key), { token, ended: ended.signal }],
      ]);
      result = await tokens.run(fenced, work, { token, signal: lost.signal });
    } catch (error) {
      await this.release(grant).catch(() => undefined);
      throw lost.signal.aborted ? lost.signal.reason : error;
    }
    await this.release(grant); // the coordinator decides whether the claim has lasted
    return result;
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.held.keys()].map((grant) => this.release(grant)));
    await this.client.close();
  }

  private release(grant: GrantReply): Promise<unknown> {
    this.held.get(grant)?.abort();
    this.held.delete(grant);
    return this.client.claimRelease(grant.pattern, { token: grant.token });
  }

  /** Outlasts outages, and throws once the claim has ended. */
  private async renewRegularly(
    { pattern, token, ttl_ms: ttl }: GrantReply,
    firstPause: number | undefined,
    signal: AbortSignal,
  ): Promise<never> {
    const interval = Math.min(ttl / 3, RENEWAL_INTERVAL_MAX);
    for (let pause = firstPause ?? interval; ;) {
      await sleep(pause, undefined, { signal });
      try {
        await this.client.claimRenew(pattern, { token, signal });
        pause = interval;
      } catch (error) {
        if (error instanceof Denied || error instanceof NotFound) throw error;
        pause = RETRY_PAUSE;
      }
    }
  }

  private scope(key: string): string {
    return JSON.stringify([this.options.url, this.options.swarm, key]);
  }
}
