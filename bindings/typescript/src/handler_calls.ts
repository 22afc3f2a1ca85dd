// Runs the calls of a handler so that one that hangs costs only its own answer.

import { abortable, ignore, Scope } from "./cancellation.js";

const PATIENCE = 500;
const RUNNING_MAX = 16;

/** Calls start in order. One that has run for PATIENCE no longer delays the next. */
export class HandlerCalls {
  private running = 0;
  private onReturn = ignore;

  constructor(private readonly closed: AbortSignal) {}

  /** Resolves when the next call may start, or the agent has closed. `call` must not reject. */
  async run(call: () => Promise<void>): Promise<void> {
    if (this.closed.aborted) return;
    this.running++;
    const returned = call().finally(() => {
      this.running--;
      this.onReturn();
    });
    const patience = new Scope(this.closed).abortAfter(PATIENCE);
    await abortable(returned, patience.signal).catch(ignore);
    patience.detach();
    if (this.running < RUNNING_MAX) return;
    const place = new Promise<void>((resolve) => (this.onReturn = resolve));
    await abortable(place, this.closed).catch(ignore);
  }
}
