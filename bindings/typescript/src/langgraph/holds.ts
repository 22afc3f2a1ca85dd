// Claims on threads, and the runs that write under them. The asynchronous context brings the
// fencing token to a run, and the run's config to its writes.
//
// A client holds the claims, because an agent's claims would end with a restart of the server.

import { AsyncLocalStorage } from "node:async_hooks";
import { getEventListeners } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

import type { RunnableConfig } from "@langchain/core/runnables";
import { type Client, type ClientOptions, Conflict, Denied, type Duration } from "waggle-swarm";
import { type GrantReply, NotFound, Timeout } from "waggle-swarm";

import { RepeatingClient } from "./connection.js";
import { Journal } from "./journal.js";

const RETRY_PAUSE = 100;
const POLL_PAUSE = 5;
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

/** The function of one hold(). */
class Block {
  readonly ended = new AbortController();
  readonly saves = new Set<Promise<unknown>>(); // in progress
  /** Of the latest run, by namespace. An abandoned stream does not report them. */
  readonly failures = new Map<string, unknown>();
  /** The signals of the runs that save only at their end, and have not begun to. */
  readonly unsaved = new Set<AbortSignal | undefined>();

  constructor(readonly grant: GrantReply) {}

  /** A stream delivers a step before it is saved, and each save begins after the one before. */
  async finishSaves(): Promise<void> {
    const { pattern, ttl_ms: ttl } = this.grant;
    const deadline = performance.now() + ttl;
    for (await nextTurn(); this.saves.size > 0 || this.expectsSave(); await nextTurn()) {
      if (performance.now() > deadline) {
        const text = `a run had not saved '${pattern}' ${ttl} ms after its function had ended`;
        this.failures.set("", new Timeout(`${text}; let the run finish inside the function`));
        return;
      }
      await (this.saves.size > 0 ? Promise.allSettled(this.saves) : sleep(POLL_PAUSE));
    }
  }

  /** A run can end with nothing to save. LangGraph listens to its signal only until it ends. */
  private expectsSave(): boolean {
    if (this.ended.signal.aborted) return false;
    return [...this.unsaved].some((one) => one && getEventListeners(one, "abort").length > 0);
  }
}

/** What the writes of one run of a graph, or of one update, share. Any other call is a run of its own. */
export class Run {
  /** For a fork, the key of the thread's latest checkpoint when it started. */
  newest = "";
  /** The id of its latest checkpoint. */
  saved = "";
  /** Later ids, whose pending writes came first. */
  early = new Set<string>();
  /** Of its first failed save. */
  failure: unknown;
  /** Of updateState() or bulkUpdateState(). */
  isUpdate = false;

  constructor(
    readonly scope: string,
    readonly block?: Block,
    /** Undefined if it is not a graph's run. */
    readonly namespace?: string,
    private readonly signal?: AbortSignal,
    /** Shared with its subgraphs. */
    readonly journal = new Journal(),
  ) {}

  /** LangGraph may go on saving after a failed save, which would leave a gap in the thread. */
  check(): void {
    if (this.failure) throw this.failure;
  }

  /** The hold does not end before `write` does. */
  async save(write: () => Promise<void>): Promise<void> {
    const { block, namespace } = this;
    const saving = write();
    block?.saves.add(saving);
    if (!namespace) block?.unsaved.delete(this.signal);
    try {
      await saving;
    } catch (error) {
      this.failure ??= error;
      if (namespace !== undefined && !block?.failures.has(namespace))
        block?.failures.set(namespace, error);
      throw error;
    } finally {
      block?.saves.delete(saving);
    }
  }
}

// By server, swarm and key.
const blocks = new AsyncLocalStorage<ReadonlyMap<string, Block>>();
// LangGraph copies a symbol from config to config, and JSON leaves it out.
const RUN = Symbol("waggle run");
const UPDATE = Symbol("waggle update");

/** The `configurable` of a run's private copy of a config, which alone has a stream writer. */
function runSettings(config?: RunnableConfig): { [RUN]?: Run } | undefined {
  return typeof Object(config).writer === "function" ? config!.configurable : undefined;
}

/** An update reads with its caller's own config, so only the stack tells it apart. */
export function isUpdating(): boolean {
  return /\bbulkUpdateState\b/.test(`${new Error().stack}`); // minifiers keep a method's name
}

/** A copy of the config that brings the run to an update's writes. */
export function withUpdate(config: RunnableConfig, run: Run): RunnableConfig {
  return { ...config, configurable: { ...config.configurable, [UPDATE]: run } };
}

export class Holds {
  // Renewals must not queue behind the saver's writes.
  private readonly client: Client;
  private readonly lastSteps = new Map<string, Run>(); // by checkpoint id
  private readonly held = new Set<Block>();

  constructor(private readonly options: ClientOptions) {
    this.client = new RepeatingClient(options);
  }

  /** The run with that config, or else one in the hold() that this code runs in. */
  runOf(key: string, config?: RunnableConfig): Run {
    const scope = this.scope(key);
    const { [UPDATE]: update, checkpoint_id: id } = Object(config?.configurable);
    const run: Run | undefined = runSettings(config)?.[RUN] ?? update ?? this.lastSteps.get(id);
    if (run?.scope === scope) return run;
    const block = blocks.getStore()?.get(scope);
    return new Run(scope, block?.ended.signal.aborted ? undefined : block);
  }

  /**
   * Lets an update's next call find its run by the checkpoint that it has saved. That call comes in
   * the same turn of the event loop. A later one is the application's, and a fork.
   */
  passOn(run: Run, id: string): void {
    this.lastSteps.set(id, run);
    void nextTurn().then(() => this.lastSteps.delete(id));
  }

  /**
   * Puts a new Run into the config of a run that is starting. A subgraph keeps the token. A run
   * first reads its checkpoint, and derives the config of all its writes from the one that it passes.
   */
  bindRun(key: string, config: RunnableConfig): void {
    const settings = runSettings(config);
    if (!settings) return;
    const namespace: string = config.configurable!.checkpoint_ns ?? "";
    const block = (namespace && this.runOf(key, config).block) || this.runOf(key).block;
    const journal = namespace ? this.runOf(key, config).journal : undefined;
    settings[RUN] = new Run(this.scope(key), block, namespace, config.signal, journal);
    const { durability, checkpointDuring } = Object(config);
    if (!namespace && (durability === "exit" || checkpointDuring === false))
      block?.unsaved.add(config.signal);
    for (const failed of block?.failures.keys() ?? [])
      if (failed.startsWith(namespace)) block!.failures.delete(failed);
  }

  async hold<T>(
    key: string,
    work: (held: HeldThread) => T | Promise<T>,
    { wait, ttl, signal }: ThreadHoldOptions = {},
  ): Promise<T> {
    // A call that a block has started in the background is in its context too, and may wait for it.
    const grant = await this.client.claim(key, { wait, ttl, signal }).catch((error) => {
      if (!this.runOf(key).block || !(error instanceof Conflict || error instanceof Timeout))
        throw error;
      throw new Conflict(`this call is inside another that already holds '${key}'`);
    });
    const [block, lost] = [new Block(grant), new AbortController()];
    this.held.add(block);
    // A grant from the queue lasts only seconds until its first renewal.
    this.renewRegularly(grant, wait ? 0 : undefined, block.ended.signal).catch((error) => {
      if (!block.ended.signal.aborted) lost.abort(error);
    });
    let result;
    try {
      const fenced = new Map([...(blocks.getStore() ?? []), [this.scope(key), block]]);
      result = await blocks.run(fenced, work, { token: grant.token, signal: lost.signal });
    } catch (error) {
      await block.finishSaves();
      await this.release(block).catch(() => undefined);
      throw lost.signal.aborted ? lost.signal.reason : error;
    }
    await block.finishSaves();
    await this.release(block); // the coordinator decides whether the claim has lasted
    for (const failure of block.failures.values()) throw failure;
    return result;
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.held].map((block) => this.release(block)));
    await this.client.close();
  }

  private release(block: Block): Promise<unknown> {
    block.ended.abort();
    this.held.delete(block);
    return this.client.claimRelease(block.grant.pattern, { token: block.grant.token });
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
