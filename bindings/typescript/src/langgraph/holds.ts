// Claims on threads, and the runs that write under them. The asynchronous context brings the
// fencing token to a run, and the run's config to its writes.
//
// A client holds the claims, because an agent's claims would end with a restart of the server.

import { AsyncLocalStorage } from "node:async_hooks";
import { getEventListeners } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

import type { RunnableConfig } from "@langchain/core/runnables";
import { type Client, type ClientOptions, Conflict, Denied, type Duration } from "waggle-swarm";
import { type GrantReply, millis, NotFound, Overloaded, Timeout } from "waggle-swarm";

import { RepeatingClient } from "./connection.js";
import { Journal } from "./journal.js";

const RETRY_PAUSE = 100;
const POLL_PAUSE = 5;
const RENEWAL_INTERVAL_MAX = 3_600_000;
const TURN_TTL = 5_000;
const TURN_WAIT = 10_000; // it outlasts the turn of a process that was killed

export interface ThreadHoldOptions {
  /** How long to wait in all; 0 by default. The wait for a run in progress is at least 10 s. */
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

/** A claim, which renews itself until it is released. It serves one hold(), or is a run's turn. */
class Block {
  readonly ended = new AbortController();
  readonly lost = new AbortController();
  /** The number in progress. */
  saves = 0;
  /** Of the latest run, by namespace. An abandoned stream does not report them. */
  readonly failures = new Map<string, unknown>();
  /** The signals of the runs that save only at their end, and have not begun to. */
  readonly unsaved = new Set<AbortSignal | undefined>();
  private released?: Promise<unknown>;

  constructor(
    readonly grant: GrantReply,
    private readonly client: Client,
    private readonly unreleased: Set<Block>,
  ) {
    unreleased.add(this);
  }

  /** Outlasts outages. A grant from the queue needs its first renewal within TURN_TTL. */
  async renewRegularly(hasWaited: boolean): Promise<void> {
    const [{ pattern, token, ttl_ms: ttl }, { signal }] = [this.grant, this.ended];
    const interval = Math.min(ttl / 3, RENEWAL_INTERVAL_MAX);
    for (let pause = hasWaited && ttl > TURN_TTL ? 0 : interval; !signal.aborted;)
      try {
        await sleep(pause, undefined, { signal });
        await this.client.claimRenew(pattern, { token, signal });
        pause = interval;
      } catch (error) {
        if (error instanceof Denied || error instanceof NotFound) return this.lost.abort(error);
        pause = RETRY_PAUSE;
      }
  }

  /** Nobody has to wait for the result. */
  release(): Promise<unknown> {
    this.ended.abort();
    this.released ??= this.client.claimRelease(this.grant.pattern, { token: this.grant.token });
    void Promise.allSettled([this.released]).then(() => this.unreleased.delete(this));
    return this.released;
  }

  /** A stream delivers a step before it is saved, and each save begins after the one before. */
  async finishSaves(): Promise<void> {
    const { pattern, ttl_ms: ttl } = this.grant;
    const deadline = performance.now() + ttl;
    // A run can end with nothing to save. LangGraph listens to its signal only until it ends.
    const maySave = (run?: AbortSignal) => !this.ended.signal.aborted && listenersOf(run).length;
    for (await nextTurn(); this.saves || [...this.unsaved].some(maySave); await sleep(POLL_PAUSE))
      if (performance.now() > deadline) {
        const text = `a run had not saved '${pattern}' ${ttl} ms after its function had ended`;
        this.failures.set("", new Timeout(`${text}; let the run finish inside the function`));
        return;
      }
  }
}

const listenersOf = (signal?: AbortSignal) => (signal ? getEventListeners(signal, "abort") : []);

/**
 * Returns whether a run is in a step. LangGraph announces that only by listening to the run's signal,
 * so the run gets one that nobody else knows. A step always removes its first listener, but no other.
 */
function watchSteps(config: RunnableConfig): () => boolean {
  const signal = (config.signal = AbortSignal.any(config.signal ? [config.signal] : []));
  const listen = signal.addEventListener.bind(signal);
  const isInStep = () => listenersOf(signal).some((one) => one === first);
  let first: unknown;
  signal.addEventListener = (...args: Parameters<typeof listen>) => {
    if (!isInStep()) first = args[1];
    listen(...args);
  };
  return isInStep;
}

// Whether more than one run has had a signal. invoke() and stream() make one for each run, but a
// graph that is streamed as part of a sequence gets its caller's.
const isShared = new WeakMap<AbortSignal, boolean>();

/**
 * Returns where a run is. Until it ends, LangGraph waits for its next event with a listener on the
 * given signal, which all copies of the config have. That listener is new for each event, so only
 * its code identifies it.
 */
function watchRun(config: RunnableConfig): () => "in a step" | "between steps" | "ended" {
  const given = config.signal;
  if (given) isShared.set(given, isShared.has(given));
  const readerCode = String(listenersOf(given)[0]);
  const isInStep = watchSteps(config);
  return () => {
    if (isInStep()) return "in a step";
    const listeners = given && !isShared.get(given) ? listenersOf(given) : [];
    if (!listeners.some((one) => String(one) === readerCode)) return "ended";
    // If this config is a copy, the steps listen to the given signal too.
    return listeners.length > 1 ? "in a step" : "between steps";
  };
}

/** What the writes of one run of a graph, or of one update, share. Any other call is a run of its own. */
export class Run {
  /** For a fork, the key of the thread's latest checkpoint when it started. */
  newest = "";
  /** The id of its latest checkpoint. */
  saved = "";
  /** Later ids, whose pending writes came first. */
  early = new Set<string>();
  /** Of its first failed save. LangGraph may go on saving, which would leave a gap. */
  failure: unknown;
  /** Of updateState() or bulkUpdateState(). */
  isUpdate = false;
  /** The claim that makes other writers wait, so that none builds on a part of this run. */
  turn?: Block;
  /** Set once it has asked for its turn. The run calls it whenever it may have ended. */
  onIdle?: () => void;
  /** Its reads and writes in progress. */
  calls = 0;

  constructor(
    readonly scope: string,
    readonly block?: Block,
    /** Undefined if it is not a graph's run. */
    readonly namespace?: string,
    readonly signal?: AbortSignal,
    /** Shared with its subgraphs. */
    readonly journal = new Journal(),
  ) {}

  /** The turn does not end before `call` does. */
  track<T>(call: Promise<T>): Promise<T> {
    this.calls++;
    return call.finally(() => {
      this.calls--;
      if (this.calls === 0) this.onIdle?.();
    });
  }

  /** Nor does the hold. */
  async save(write: () => Promise<void>): Promise<void> {
    const { block, namespace } = this;
    if (block) block.saves++;
    if (!namespace) block?.unsaved.delete(this.signal);
    try {
      await this.track(write());
    } catch (error) {
      this.failure ??= error;
      if (namespace !== undefined) block?.failures.getOrInsert(namespace, error);
      throw error;
    } finally {
      if (block) block.saves--;
    }
  }
}

// By server, swarm and key.
const blocks = new AsyncLocalStorage<ReadonlyMap<string, Block>>();
// The run whose loop or node this code is in. Its config may have been copied before it got RUN.
const running = new AsyncLocalStorage<Run>();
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
  private readonly steps = new Map<string, Run>(); // of updates, by checkpoint id
  private readonly held = new Set<Block>();

  constructor(private readonly options: ClientOptions) {
    this.client = new RepeatingClient(options);
  }

  /** The run with that config, or else one in the hold() that this code runs in. */
  runOf(key: string, config?: RunnableConfig): Run {
    const scope = this.scope(key);
    const { [UPDATE]: update, checkpoint_id: id } = Object(config?.configurable);
    const settings = runSettings(config);
    const graphRun = settings && (settings[RUN] ?? running.getStore());
    const run = graphRun ?? update ?? this.steps.get(id);
    if (run?.scope === scope) return run;
    const block = blocks.getStore()?.get(scope);
    return new Run(scope, block?.ended.signal.aborted ? undefined : block);
  }

  /**
   * Lets an update's next call find its run by the checkpoint that it has saved. That call comes in
   * the same turn of the event loop. A later one is the application's, and a fork.
   */
  passOn(run: Run, id: string): void {
    this.steps.set(id, run);
    void nextTurn().then(() => this.steps.delete(id));
  }

  /** Returns the run of a read, which is new if it is starting. A subgraph keeps the token. */
  bindRun(key: string, config: RunnableConfig): Run {
    const [settings, outer] = [runSettings(config), this.runOf(key, config)];
    const namespace: string = config.configurable!.checkpoint_ns ?? "";
    const readsAgain = outer === running.getStore() && outer.signal === config.signal;
    if (!settings || (!namespace && readsAgain)) return outer;
    const block = (namespace && outer.block) || this.runOf(key).block;
    const journal = namespace ? outer.journal : undefined;
    const run = (settings[RUN] = new Run(outer.scope, block, namespace, config.signal, journal));
    run.turn = outer.turn;
    if (!namespace) running.enterWith(run);
    const { durability, checkpointDuring } = Object(config);
    if (!namespace && (durability === "exit" || checkpointDuring === false))
      block?.unsaved.add(config.signal);
    for (const failed of block?.failures.keys() ?? [])
      if (failed.startsWith(namespace)) block!.failures.delete(failed);
    return run;
  }

  /** A run keeps its turn until it ends, or has been idle for TURN_TTL. */
  async awaitTurn(key: string, config: RunnableConfig, run: Run): Promise<void> {
    if (run.block || run.onIdle) return;
    const signal = config.signal && AbortSignal.any([config.signal]); // a client leaves a listener
    // An update needs its turn only for its read, and forks run side by side.
    const keeps = !run.isUpdate && !config.configurable!.checkpoint_id;
    const phaseOf = keeps ? watchRun(config) : () => "ended";
    const turn = await this.takeTurn(key, TURN_WAIT, signal);
    run.turn = turn ?? run.turn;
    let busyAt = performance.now();
    const endIfIdle = () => {
      const phase = phaseOf();
      if (run.calls > 0 || phase === "in a step") busyAt = performance.now();
      else if (phase === "ended" || performance.now() - busyAt > TURN_TTL) {
        clearInterval(timer);
        void turn?.release();
      }
    };
    const timer = setInterval(endIfIdle, RETRY_PAUSE); // a run can end with nothing to save
    run.onIdle = () => {
      busyAt = performance.now();
      if (keeps) setImmediate(endIfIdle);
      else endIfIdle();
    };
  }

  async hold<T>(
    key: string,
    work: (held: HeldThread) => T | Promise<T>,
    options: ThreadHoldOptions = {},
  ): Promise<T> {
    // A call that a block has started in the background is in its context too, and may wait for it.
    const block = await this.claimInTurn(key, options).catch((error) => {
      if (!this.runOf(key).block || !(error instanceof Conflict || error instanceof Timeout))
        throw error;
      throw new Conflict(`this call is inside another that already holds '${key}'`);
    });
    const { signal } = block.lost;
    let result;
    try {
      const fenced = new Map([...(blocks.getStore() ?? []), [this.scope(key), block]]);
      result = await blocks.run(fenced, work, { token: block.grant.token, signal });
    } catch (error) {
      await block.finishSaves();
      await block.release().catch(() => undefined);
      throw signal.aborted ? signal.reason : error;
    }
    await block.finishSaves();
    await block.release(); // the coordinator decides whether the claim has lasted
    for (const failure of block.failures.values()) throw failure;
    return result;
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.held].map((block) => block.release()));
    await this.client.close();
  }

  /** The turn lasts until the claim is decided, so that no run starts in between. */
  private async claimInTurn(key: string, options: ThreadHoldOptions): Promise<Block> {
    const wait = millis(options.wait ?? 0);
    const deadline = performance.now() + wait;
    // A held thread has no other run.
    const turnWait = this.runOf(key).block ? wait : Math.max(wait, TURN_WAIT);
    const turn = await this.takeTurn(key, turnWait, options.signal);
    try {
      return await this.claim(key, { ...options, wait: Math.max(deadline - performance.now(), 0) });
    } finally {
      void turn?.release();
    }
  }

  /** Nobody writes its key, so a run that loses its turn fails only if another overtakes it. */
  private async takeTurn(thread: string, wait: number, signal?: AbortSignal) {
    const [key, own] = [`${thread}/turn`, running.getStore()?.turn];
    if (own?.grant.pattern === key && !own.ended.signal.aborted) return; // this is one of its nodes
    // A call that does not wait notices a stalled connection sooner.
    for (const patience of [0, wait])
      try {
        return await this.claim(key, { wait: patience, ttl: TURN_TTL, signal });
      } catch (error) {
        if (error instanceof Denied || error instanceof Overloaded) return; // it may still write
        if (!(error instanceof Conflict)) throw error;
      }
    const advice = "so nothing was saved; try again, or use hold() to wait longer";
    throw new Conflict(`another run has not released '${key}', ${advice}`);
  }

  private async claim(key: string, { wait, ttl, signal }: ThreadHoldOptions): Promise<Block> {
    const grant = await this.client.claim(key, { wait, ttl, signal });
    const block = new Block(grant, this.client, this.held);
    void block.renewRegularly(!!wait);
    return block;
  }

  private scope(key: string): string {
    return JSON.stringify([this.options.url, this.options.swarm, key]);
  }
}
