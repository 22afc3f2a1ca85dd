// One attempt at a task, following the life cycle in docs/features/workers.md.

import type { Agent } from "./agent.js";
import { abortable, backOff, ignore, Scope } from "./cancellation.js";
import { type Lease, refuseCheckpoint, type Task } from "./claims.js";
import {
  Denied,
  isTemporary,
  NotFound,
  PermanentFailure,
  Rejected,
  Throttled,
  Timeout,
  WaggleError,
} from "./errors.js";
import { type Fence, withFence } from "./fence.js";
import type { Replies } from "./generated/types.js";
import { maskSecrets } from "./secret_masking.js";
import type { Supervisor } from "./supervisor.js";
import { WorkCalls } from "./task_calls.js";
import { type Input, keyedValues, valueOf } from "./values.js";

export type Outcome =
  "done" | "failed" | "throttled" | "cancelled" | "timed out" | "lost" | "given back" | "unknown";

export type Ending<T> = { outcome: Outcome } & ({ result: T } | { error: unknown });

export interface AttemptOptions {
  /** Called when a success is being reported, unless it has writes that the next task must see. */
  completing?: () => void;
  /** Aborts the work, which counts as an attempt. */
  cancelled?: AbortSignal | undefined;
  /** That of work(). Until it stops the work, a report is retried without a limit. */
  supervisor?: Supervisor;
  /** Takes warnings. */
  report: (error: unknown) => void;
  /** Aborted when the agent has been closed. */
  closed: AbortSignal;
  /** The agent's connection. */
  source: object;
}

const STORED_LENGTH = 4096; // the server shortens a failure further, to its limits in bytes
const BRIEF_LENGTH = 200;
const CAUSES_MAX = 4;
const REPORTED: unknown[] = ["done", "failed", "throttled"];
const STOP_OUTCOMES = { cancelled: "cancelled", deadline: "timed out", lost: "lost" } as const;

/** The coordinator says in its refusal of a report how the attempt has ended. */
function endedAs(refusal: unknown): Outcome | undefined {
  return refusal instanceof WaggleError ? (refusal.reply.attempt_end as Outcome) : undefined;
}

/** The work can throw anything, including values that String() refuses. */
function describe(error: unknown): { why: string; output: string } {
  try {
    const stacks: unknown[] = [];
    for (let one = error; one instanceof Error && stacks.length <= CAUSES_MAX; one = one.cause)
      stacks.push(one.stack);
    const text = String(error) === "[object Object]" ? JSON.stringify(error) : String(error);
    const output = maskSecrets(stacks.join("\nCaused by: ") || text);
    return { why: maskSecrets(text).slice(0, STORED_LENGTH), output: output.slice(-STORED_LENGTH) };
  } catch {
    const why = "the work threw a value that cannot be converted to text";
    return { why, output: why };
  }
}

export class Attempt {
  constructor(
    private readonly agent: Agent,
    private readonly grant: Replies["task_claim"],
    private readonly lease: Lease,
    private readonly options: AttemptOptions,
  ) {}

  /** Never throws: the ending has the error of the work or of its report. */
  async run<Body, T extends Input | void>(
    work: (task: Task<Body>) => T | Promise<T>,
  ): Promise<Ending<T>> {
    const { cancelled, supervisor } = this.options;
    const interrupted = supervisor?.working;
    const scope = new Scope(this.lease.lost, cancelled, interrupted);
    const fence: Fence = { source: this.options.source, attempt: this.grant.fence };
    const calls = new WorkCalls(this.agent, this.grant, scope, this.options);
    let task: Task<Body> | undefined;
    try {
      const prepared = await this.taskFor<Body>(scope, fence, calls);
      await abortable(this.lease.confirmed, scope);
      scope.throwIfAborted();
      task = prepared;
      const running = Promise.resolve(withFence(fence, () => work(prepared)));
      const result =
        supervisor?.watch(running, task.id, scope, this.grant.task.deadline_ms) ?? running;
      const returned = await result;
      const unanswered = calls.settled();
      if (unanswered) await unanswered;
      const ending = await this.complete(returned, task);
      if (ending.outcome === "done") fence.attempt = undefined;
      return ending;
    } catch (error) {
      const retry = !(error instanceof PermanentFailure);
      const excused = task
        ? retry &&
          !(error instanceof Throttled) &&
          !scope.aborted &&
          (await supervisor?.excusesFailure())
        : scope.aborted || isTemporary(error);
      const counts = !excused && !this.lease.lost.aborted && !interrupted?.aborted;
      const ended = counts ? this.fail(error, retry, task?.retryAfter) : this.release();
      return { outcome: await ended, error };
    } finally {
      scope.detach();
      this.lease.end();
    }
  }

  private async taskFor<Body>(scope: Scope, fence: Fence, calls: WorkCalls): Promise<Task<Body>> {
    const { task_id: id, pattern, token, task } = this.grant;
    const results: Task["results"] = { ...this.grant.results };
    const resultsOmitted: string[] = [];
    for (const omitted of this.grant.results_omitted ?? []) {
      try {
        const { tasks } = await this.agent.taskWait(omitted, { wait: 0, signal: scope.signal });
        results[omitted] = tasks[0]?.result ?? null;
      } catch (error) {
        // Only a result that no attempt could fetch may be missing.
        if (scope.aborted || !(error instanceof Denied || error instanceof NotFound)) throw error;
        resultsOmitted.push(omitted);
        const text = `task '${id}' runs without the result of '${omitted}': ${error.message}`;
        this.options.report(new WaggleError(text, error.reply));
      }
    }
    const checkpoint = valueOf(this.grant.checkpoint ?? {});
    const { title, parent, traceparent } = task;
    const { agent } = this;
    const body = task.body as Body;
    return {
      pattern,
      token,
      get checkpoint() {
        return checkpoint;
      },
      set checkpoint(_) {
        refuseCheckpoint(pattern);
      },
      get signal() {
        return scope.signal;
      },
      get agent() {
        return new Proxy(agent, {
          get: (target, name, handle) =>
            name === "fence" ? fence : Reflect.get(target, name, handle),
        });
      },
      spawn: (...args) => calls.spawn(...args),
      charge: (amount) => calls.charge(amount),
      step: (...args) => calls.step(...args),
      id,
      fence: this.grant.fence,
      parent,
      title,
      body,
      results,
      resultsOmitted,
      outcomes: this.grant.outcomes ?? {},
      attempt: (task.attempts ?? 0) + 1,
      traceparent,
      writes: {},
    };
  }

  /** Also reports work that has outlasted its lease. The coordinator decides whether it counts. */
  private async complete<T extends Input | void>(
    result: T,
    task: Pick<Task, "writes" | "retryAfter">,
  ): Promise<Ending<T>> {
    const own = await this.lease.ownReport;
    if (own) return { outcome: own, result };
    const { task_id: id, token } = this.grant;
    try {
      const writes = keyedValues(task.writes);
      const report = {
        token,
        final: true,
        result: result ?? undefined,
        ...(writes.length > 0 && { writes }),
      };
      const reported = this.persist((signal) => this.agent.taskDone(id, { signal, ...report }));
      if (writes.length === 0) this.options.completing?.();
      await reported;
      return { outcome: "done", result };
    } catch (error) {
      if (isTemporary(error)) return { outcome: "unknown", error };
      const outcome = endedAs(error);
      if (outcome === "done") return { outcome, result }; // the answer to an earlier try was lost
      return { outcome: await (outcome ? this.end(outcome) : this.fail(error, false)), error };
    }
  }

  private end(outcome: Outcome): Outcome | Promise<Outcome> {
    return REPORTED.includes(outcome) ? outcome : this.release(outcome);
  }

  /** If the report is refused as invalid, it gives up as little of it as it must. */
  private async fail(error: unknown, retry: boolean, given?: Task["retryAfter"]): Promise<Outcome> {
    const own = await this.lease.ownReport;
    if (own) return own;
    const { task_id: id, token } = this.grant;
    const throttled = error instanceof Throttled || undefined;
    const asked = (error instanceof Throttled ? error.retryAfter : undefined) ?? given ?? undefined;
    const delay = retry ? asked : undefined;
    // The text may be too large, or the delay invalid.
    const fallbackDelays = [delay, undefined];
    let retry_after = delay;
    let text: { why: string; output?: string } = describe(error);
    const outcome = throttled ? "throttled" : "failed";
    try {
      for (;;) {
        try {
          await this.persist((signal) =>
            this.agent.taskFail(id, {
              token,
              final: true,
              retry,
              ...text,
              throttled,
              retry_after,
              signal,
            }),
          );
          return outcome;
        } catch (refusal) {
          if (!(refusal instanceof Rejected) || endedAs(refusal) || fallbackDelays.length === 0)
            throw refusal;
          retry_after = fallbackDelays.shift();
          if (!("output" in text)) continue;
          const reason = refusal.message.slice(0, BRIEF_LENGTH);
          text = { why: `${text.why.slice(0, BRIEF_LENGTH)} (${reason})` };
          this.options.report(new Rejected(`task '${id}': ${refusal.message}`, refusal.reply));
        }
      }
    } catch (refusal) {
      if (isTemporary(refusal)) return "unknown";
      if (refusal instanceof Denied && !endedAs(refusal)) {
        this.options.supervisor?.giveUp(refusal);
        await this.release();
        return "unknown";
      }
      return this.end(endedAs(refusal) ?? "lost");
    }
  }

  /** Also frees the group place of a cancelled task. */
  private async release(ended?: Outcome): Promise<Outcome> {
    const own = await this.lease.ownReport;
    if (own) return own;
    const outcome = ended ?? (this.lease.cause && STOP_OUTCOMES[this.lease.cause]);
    const { pattern, token } = this.grant;
    const signal = this.options.supervisor?.reportLimit();
    const released = this.agent.claimRelease(pattern, { token, signal }).catch(ignore);
    if (outcome !== "lost") await released; // otherwise the server may well be away
    if (outcome) return outcome;
    return (await released) ? "given back" : "unknown";
  }

  /** Repeats a call for as long as the claim can last, unless the worker is stopped. */
  private async persist<T>(call: (signal?: AbortSignal) => Promise<T>): Promise<T> {
    const { closed, supervisor } = this.options;
    const until = performance.now() + this.grant.ttl_ms;
    const limit = supervisor?.reportLimit();
    for (let failures = 1; ; failures++) {
      try {
        return await call(limit);
      } catch (error) {
        if (limit?.aborted) throw new Timeout("the worker stopped before its report was answered");
        const patient = performance.now() < until || supervisor?.working.signal.aborted === false;
        if (!isTemporary(error) || closed.aborted || !patient) throw error;
      }
      await backOff(failures, closed);
    }
  }
}
