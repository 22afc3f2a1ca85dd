// The loop of work(): claims tasks while there is room for them.

import type { Outcome } from "./attempt.js";
import { backOff, ignore, pause } from "./cancellation.js";
import {
  Conflict,
  isTemporary,
  NotFound,
  Overloaded,
  Rejected,
  type WaggleError,
} from "./errors.js";

export type Outcomes = Partial<Record<Outcome, number>>;

/** work() has ended while a rate, a pause or throttling holds back tasks that it could run. */
export class HeldBack extends Overloaded {
  override readonly name = "HeldBack";

  /** `outcomes` is what work() would have returned. */
  constructor(
    refusal: WaggleError,
    readonly outcomes: Outcomes,
  ) {
    super(refusal.message, { ...refusal.reply, code: "overloaded" });
  }
}

export interface PoolLimits {
  workers: number;
  count: number;
  batch: number;
  /** The pool ends when no task has been ready for this many milliseconds. */
  wait: number;
}

const BUSY_WAIT = 250; // while running tasks may still make others ready
const FREE_ENDING_PAUSE = 1_000;
const LONGEST_WAIT = 3_600_000;

export interface PoolSource<Grant> {
  /** One call at a time. */
  next(wait: number, batch: number): Promise<Grant>;
  /** Does not wait. Any number of calls share a round trip. */
  extra(): Promise<Grant>;
}

export async function runPool<Grant extends { grant: { ready?: number } }>(
  source: PoolSource<Grant>,
  attempt: (grant: Grant, completing: () => void) => Promise<Outcome>,
  { workers, count, batch, wait: idleLimit }: PoolLimits,
  stop: AbortSignal,
): Promise<Outcomes> {
  for (const [name, number] of Object.entries({ workers, count, batch }))
    if (!(number >= 1 && Math.floor(number) === number))
      throw new Rejected(`${name} must be a whole number above 0, not ${number}`);
  const outcomes: Outcomes = {};
  const running = new Set<Promise<void>>();
  const working = new Set<Grant>(); // without those whose result is being reported
  let completedSinceClaim = false;
  let idleSince = performance.now();
  let claimAt = 0;
  let started = 0;
  let asking = 0;
  let extras = 0; // among those
  let ready = 0; // how many further tasks may be ready, and are not asked for
  let wake: (() => void) | undefined;
  const woken = () => new Promise<void>((resolve) => (wake = resolve));
  const ask = async (claim: Promise<Grant>) => {
    asking++;
    ready = Math.max(ready - 1, 0);
    let grant: Grant;
    try {
      grant = await claim;
    } catch (error) {
      ready = 0;
      throw error;
    } finally {
      asking--;
    }
    start(grant);
    fill();
  };
  // If such a request fails, the loop's own request meets the same error.
  const fill = () => {
    const hasRoom = () => running.size + asking < workers && started + asking < count;
    while (ready > 0 && hasRoom() && performance.now() >= claimAt && !stop.aborted) {
      extras++;
      void ask(source.extra())
        .catch(ignore)
        .then(() => (extras--, wake?.()));
    }
  };
  const start = (grant: Grant) => {
    started++;
    ready = Math.max((grant.grant.ready ?? 0) - asking, 0);
    working.add(grant);
    const completing = () => {
      working.delete(grant);
      completedSinceClaim = true;
      wake?.();
    };
    const ended: Promise<void> = attempt(grant, completing).then((outcome) => {
      outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
      idleSince = performance.now();
      if (outcome === "given back" || outcome === "lost") claimAt = idleSince + FREE_ENDING_PAUSE;
      working.delete(grant);
      running.delete(ended);
      if (asking > 0) fill();
      wake?.();
    });
    running.add(ended);
  };
  try {
    for (let failures = 0; started < count && !stop.aborted;) {
      if (extras > 0) {
        await woken();
        continue;
      }
      if (performance.now() < claimAt) {
        await pause(claimAt - performance.now(), stop);
        continue;
      }
      const full = running.size >= workers;
      // A request that follows an unanswered report shares its round trip.
      const hasRoom = working.size < workers && running.size < workers + Math.max(workers, batch);
      if (full && !(completedSinceClaim && hasRoom)) {
        await woken();
        continue;
      }
      completedSinceClaim = false;
      const idle = running.size === 0;
      const idleLeft = Math.max(idleSince + idleLimit - performance.now(), 0);
      const wait = idle ? idleLeft : Math.max(idleLimit, BUSY_WAIT);
      try {
        const most = Math.min(batch, count - started);
        await ask(source.next(full ? 0 : Math.min(wait, LONGEST_WAIT), most));
        failures = 0;
      } catch (error) {
        if (stop.aborted) break;
        if (isTemporary(error)) await backOff(++failures, stop);
        else if (!(error instanceof NotFound || error instanceof Conflict)) throw error;
        else if (idle && wait <= LONGEST_WAIT) {
          if (error.reply.held_back) throw new HeldBack(error, outcomes);
          break;
        }
      }
    }
  } finally {
    ready = 0;
    while (extras > 0) await woken();
    await Promise.all(running);
  }
  return outcomes;
}
