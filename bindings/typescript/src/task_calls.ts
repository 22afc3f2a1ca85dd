// The calls that a task's work makes on its own task. Each is safe to repeat after an outage.

import { abortable, backOff, ignore, pause, Scope, type Signal } from "./cancellation.js";
import {
  Conflict,
  isTemporary,
  MayHaveHappened,
  PermanentFailure,
  Rejected,
  Throttled,
} from "./errors.js";
import type { Operations } from "./generated/operations.js";
import type { Arguments, Replies } from "./generated/types.js";
import { uniqueId } from "./unique_id.js";
import { encodeArguments, type Input } from "./values.js";

export type SpawnOptions = Omit<Arguments["task_spawn"], "parent" | "title" | "token">;

export interface TaskCalls {
  /** Adds a child, and returns its id. A retry that uses the name again gets the same child. */
  spawn(title: string, options: SpawnOptions): Promise<string>;
  /** Adds to what the task has spent. That counts however the attempt ends. */
  charge(amount: Arguments["task_charge"]["amount"]): Promise<void>;
  /**
   * Returns the result of `run` as JSON data, which a retry gets without running it. With `once`,
   * a step that has begun before and has no result throws MayHaveHappened.
   */
  step<T extends Input | void>(
    name: string,
    run: () => T | Promise<T>,
    options?: { once?: boolean },
  ): Promise<T>;
}

export class WorkCalls implements TaskCalls {
  private charges = 0;
  private lastCharge: Promise<unknown> = Promise.resolve();
  /** The steps that are running or have returned. */
  private readonly steps = new Set<string>();
  private readonly pending = new Set<Promise<unknown>>();
  /** Aborted when the work has been stopped during an outage. Its charges are still sent. */
  private readonly abandoned = new Scope();

  /** `stopped` ends the retries. */
  constructor(
    private readonly agent: Operations,
    private readonly grant: Replies["task_claim"],
    private readonly stopped: Signal,
    private readonly connection: { closed: Signal; report: (error: unknown) => void },
  ) {}

  /** Waits for the calls that are still pending, and fails if one of them does. */
  settled(): Promise<unknown> | undefined {
    if (this.pending.size === 0) return undefined;
    // What awaits one call may go on to make another.
    return Promise.all(this.pending).then(() => pause(0).then(() => this.settled()));
  }

  async spawn(title: string, options: SpawnOptions): Promise<string> {
    const { task_id: parent, token } = this.grant;
    const args = { ...options, parent, title, token };
    return (await this.persist(() => this.agent.call("task_spawn", args))).task_id;
  }

  // The coordinator ignores a charge whose number does not rise, so they are sent in order.
  async charge(amount: Arguments["task_charge"]["amount"]): Promise<void> {
    const { task_id, token } = this.grant;
    const args = { task_id, amount, token, number: ++this.charges };
    const { closed, report } = this.connection;
    const charged = this.lastCharge.then(() =>
      this.repeat(() => this.agent.call("task_charge", args), closed),
    );
    this.lastCharge = charged.catch((error) => this.abandoned.aborted && report(error));
    await this.track(abortable(charged, this.abandoned));
  }

  async step<T extends Input | void>(
    name: string,
    run: () => T | Promise<T>,
    { once = false } = {},
  ): Promise<T> {
    if (this.steps.has(name))
      throw new PermanentFailure(`the step '${name}' is used twice; give each step its own name`);
    this.steps.add(name);
    const result = this.runStep(name, run, once);
    // After a failure, the work may try the step again.
    const ended = result.catch(() => this.steps.delete(name));
    void this.track(abortable(ended, this.stopped)).catch(ignore);
    return result;
  }

  private async runStep<T extends Input | void>(
    name: string,
    run: () => T | Promise<T>,
    once: boolean,
  ): Promise<T> {
    const stored = this.grant.task.steps?.[name];
    if (stored && "result" in stored) return stored.result as T;
    this.stopped.throwIfAborted();
    // Either write also verifies that the attempt has not ended.
    await this.setStep(once ? { name, started: uniqueId() } : { name, forget: true }).catch(
      (error) => {
        throw error instanceof Conflict ? new MayHaveHappened(error.message) : error;
      },
    );
    let returned: T;
    try {
      returned = await run();
    } catch (error) {
      if (once && error instanceof Throttled) await this.setStep({ name, forget: true });
      throw error;
    }
    try {
      const { result } = encodeArguments({ result: returned ?? null });
      await this.setStep({ name, result });
      return (result ?? null) as T;
    } catch (cause) {
      // A retry would only run the step again, and be refused again.
      if (!(cause instanceof Conflict || cause instanceof Rejected)) throw cause;
      throw new PermanentFailure(`cannot store the step '${name}': ${cause.message}`, { cause });
    }
  }

  private setStep(step: Omit<Arguments["task_set_step"], "task_id">): Promise<unknown> {
    const { task_id, token } = this.grant;
    return this.persist(() => this.agent.call("task_set_step", { ...step, task_id, token }));
  }

  private persist<T>(call: () => Promise<T>): Promise<T> {
    return this.track(this.repeat(call, this.stopped));
  }

  private async repeat<T>(call: () => Promise<T>, until: Signal): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        return await call();
      } catch (error) {
        if (!isTemporary(error) || until.aborted) throw error;
        if (this.stopped.aborted) this.abandoned.abort(error);
      }
      await backOff(failures, until);
    }
  }

  private track<T>(call: Promise<T>): Promise<T> {
    const answered: Promise<T> = call.finally(() => this.pending.delete(answered));
    this.pending.add(answered);
    return answered;
  }
}
