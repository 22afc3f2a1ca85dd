// The writes whose promises are pending. If the process or page ends first, nothing else would
// report them.

import { listOf, WaggleError } from "./errors.js";
import { runAtExit } from "./interrupts.js";
import { askBeforeLeaving, hasPageEnded, type Quota, runAtPageEnd, watchPage } from "./page_end.js";
import { isOffline } from "./transport.js";

const OVERDUE = 1_000;

export class OpenWrites {
  private readonly names = new Map<Promise<unknown>, string>();
  private progressAt = 0; // when the first write began, or the last one ended
  private cancellations: (() => void)[] = [];

  constructor(
    private readonly report: (error: unknown) => void,
    /** Sends what it can when the page ends, and returns the names of those writes. */
    private readonly sendLast: (quota: Quota) => string[],
    private readonly isUnreachable: () => boolean,
  ) {
    watchPage();
  }

  get isEmpty(): boolean {
    return this.names.size === 0;
  }

  async track<T>(name: string, result: Promise<T>): Promise<T> {
    if (hasPageEnded()) this.warnOfUnsent([name]);
    if (this.names.set(result, name).size === 1) {
      this.progressAt = performance.now();
      const isStuck = () =>
        isOffline() || this.isUnreachable() || performance.now() - this.progressAt > OVERDUE;
      this.cancellations = [
        runAtExit(() => this.warn()),
        runAtPageEnd((quota) => this.flush(quota)),
        askBeforeLeaving(isStuck),
      ];
    }
    try {
      return await result;
    } finally {
      this.names.delete(result);
      this.progressAt = performance.now();
      if (this.isEmpty) for (const cancel of this.cancellations) cancel();
    }
  }

  private flush(quota: Quota): void {
    const sent = this.sendLast(quota);
    if (isOffline()) sent.length = 0;
    const unsent = [...this.names.values()].filter((name) => {
      const at = sent.indexOf(name);
      if (at >= 0) sent.splice(at, 1);
      return at < 0;
    });
    if (unsent.length > 0) this.warnOfUnsent(unsent);
  }

  private warnOfUnsent(names: string[]): void {
    this.report(new WaggleError(`the page closed with ${listOf(names, "unsent write")}`));
  }

  private warn(): void {
    const writes = listOf([...this.names.values()], "unanswered write");
    this.report(new WaggleError(`the program exited with ${writes}; await close() first`));
  }
}
