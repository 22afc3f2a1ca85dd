// The writes whose promises are pending. If the process exits first, nothing else would report them.

import { listOf, WaggleError } from "./errors.js";
import { runAtExit } from "./interrupts.js";

export class OpenWrites {
  private readonly names = new Map<Promise<unknown>, string>();
  private cancelWarning: (() => void) | undefined;

  constructor(private readonly report: (error: unknown) => void) {}

  async track<T>(name: string, result: Promise<T>): Promise<T> {
    if (this.names.set(result, name).size === 1) this.cancelWarning = runAtExit(() => this.warn());
    try {
      return await result;
    } finally {
      this.names.delete(result);
      if (this.names.size === 0) this.cancelWarning?.();
    }
  }

  private warn(): void {
    const writes = listOf([...this.names.values()], "unanswered write");
    this.report(new WaggleError(`the program exited with ${writes}; await close() first`));
  }
}
