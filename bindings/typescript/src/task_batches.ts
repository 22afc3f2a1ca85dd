// Lets work() take short tasks ahead, so that their claims and reports share requests.

import { ignore, onAbort, pause } from "./cancellation.js";
import type { Lease, Task } from "./claims.js";
import type { Replies } from "./generated/types.js";

export type TaskLease = Lease<Replies["task_claim"]>;

export interface TaskSource {
  claim(wait: number, batch: number, ahead?: true): Promise<TaskLease>;
  /** Never rejects. */
  giveBack(lease: TaskLease): Promise<void>;
  /** Sends no call before `until`. */
  holdCalls(until: Promise<void>): void;
}

// In milliseconds. The last two are those of the agent's own prefetching.
const SHORT_WORK = 2;
const REPORT_DELAY = 5;
const ANNOUNCE_AFTER = 10;
const RETURN_AFTER = 100;
// Work that blocks the event loop would hold up a batch, so it suspends batching this much longer.
const SUSPENSION_FACTOR = 100;

// Browsers have none, and their timers can be a second late.
const { setImmediate } = globalThis as { setImmediate?: (callback: () => void) => void };

export class TaskBatches {
  private waiting: Promise<TaskLease | void>[] = [];
  private readonly takenAhead = new WeakSet<TaskLease>();
  private returnAt = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private returned: Promise<unknown> = Promise.resolve();
  private heldSince = Infinity;
  private isShort = false;
  private lastPrefetched = 0;
  private suspendedUntil = 0;

  constructor(
    private readonly source: TaskSource,
    stop: AbortSignal,
  ) {
    onAbort(stop, () => void this.returnWaiting());
  }

  async next(wait: number, batch: number): Promise<TaskLease> {
    if (performance.now() > this.heldSince + REPORT_DELAY) await pause(0);
    while (this.waiting.length > 0) {
      const lease = await this.waiting.shift();
      if (!lease) continue;
      if (lease.cause || performance.now() > this.returnAt) {
        this.waiting.unshift(Promise.resolve(lease));
        break;
      }
      this.takenAhead.add(lease);
      this.holdCalls();
      return lease;
    }
    await this.returnWaiting();
    const first = this.source.claim(wait, batch);
    // Asking now for as many as last time saves a request.
    const expected = this.isShort && wait === 0 ? Math.min(this.lastPrefetched, batch - 1) : 0;
    this.lastPrefetched = 0;
    this.takeAhead(expected);
    const lease = await first.catch((error) => {
      void this.returnWaiting();
      throw error;
    });
    this.lastPrefetched = lease.grant.prefetched ?? 0;
    if (this.isShort) this.takeAhead(this.lastPrefetched - expected);
    if (this.waiting.length > 0) await this.awaitGrants();
    return lease;
  }

  extra(): Promise<TaskLease> {
    return this.source.claim(0, 1);
  }

  /** Runs the work on a task. A crash costs no attempt until a renewal has announced its start. */
  async run<Body, T>(lease: TaskLease, task: Task<Body>, work: (task: Task<Body>) => T) {
    const start = performance.now();
    const announce = () => void lease.renew();
    const timer = this.takenAhead.has(lease) ? setTimeout(announce, ANNOUNCE_AFTER) : undefined;
    try {
      const result = work(task);
      this.noteBlocking(start);
      return await result;
    } finally {
      clearTimeout(timer);
      if (this.heldSince <= start) this.noteBlocking(start); // the turn has not ended
      const mayBatch = start >= this.suspendedUntil && Object.keys(task.writes ?? {}).length === 0;
      this.isShort = mayBatch && performance.now() - start < SHORT_WORK;
    }
  }

  /** Gives back the tasks that have not started. */
  async returnWaiting(): Promise<void> {
    clearTimeout(this.timer);
    const giveBack = (lease: TaskLease | void) => lease && this.source.giveBack(lease);
    const returns = this.waiting.splice(0).map((one) => one.then(giveBack));
    await (this.returned = Promise.all([this.returned, ...returns]).then(ignore));
  }

  private noteBlocking(start: number): void {
    const time = performance.now() - start;
    if (time < 2 * REPORT_DELAY) return;
    this.suspendedUntil = Math.max(this.suspendedUntil, start + SUSPENSION_FACTOR * time);
    this.returnAt = 0;
  }

  private takeAhead(count: number): void {
    for (; count > 0; count--) this.waiting.push(this.source.claim(0, 1, true).catch(ignore));
  }

  /** Waits briefly for the grants, so that the whole batch is reported in one commit. */
  private async awaitGrants(): Promise<void> {
    this.returnAt = performance.now() + RETURN_AFTER;
    await new Promise((resolve) => {
      this.timer = setTimeout(() => resolve(void this.returnWaiting()), RETURN_AFTER);
      void Promise.all(this.waiting).then(resolve);
    });
    this.holdCalls();
  }

  /** The calls of this turn of the event loop leave together at its end. */
  private holdCalls(): void {
    if (!setImmediate || this.heldSince < Infinity) return;
    this.heldSince = performance.now();
    const turn = new Promise<void>((resolve) => setImmediate(resolve));
    this.source.holdCalls(turn.then(() => void (this.heldSince = Infinity)));
  }
}
