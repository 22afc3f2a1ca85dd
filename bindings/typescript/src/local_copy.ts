// A copy of some keys that follows the server.

import { abortable, ignore, Scope } from "./cancellation.js";
import { Change, followBatches, FROM_START } from "./changes.js";
import type { Connection } from "./connection.js";
import { parseCursor } from "./cursors.js";
import { isTemporary, Rejected, Unavailable } from "./errors.js";
import { matchesKey } from "./glob.js";
import { type JsonObject, parseObject, toJson } from "./json.js";
import type { ShownVersions } from "./shown_versions.js";
import { isOffline } from "./transport.js";
import { type Value, valueOf } from "./values.js";

export interface LocalCopyOptions<T = Value> {
  /**
   * What the copy shows counts as received, so the agent's writes refer to it. Use it if the program
   * edits what it reads here. Only for an Agent.
   */
  received?: boolean;
  /** The result of an earlier copy's save(). Only the changes since then are fetched. */
  saved?: string | null;
  /** Return a saved copy at once, and catch up later. The default is true in an offline browser. */
  offline?: boolean;
  /** Called after the copy has changed, also for its first contents. */
  onChange?: (changes: Change<T>[], copy: LocalCopy<T>) => void;
  /** Called when `caughtUp` has changed. */
  onCaughtUp?: (caughtUp: boolean) => void;
  /** Closes the copy. */
  signal?: AbortSignal;
}

export type CopiedRecord = JsonObject & { key: string; version: number };

/** Reads need no request. They may lag, but always show a state that the swarm has had. */
export class LocalCopy<T = Value> {
  private readonly records = new Map<string, JsonObject>();
  private position = FROM_START;
  private at = parseCursor(FROM_START); // the same, parsed
  private swarm = ""; // that the position belongs to; empty if unknown
  private hasCaughtUp = false;
  private readonly lifetime: Scope;
  private stream: Scope | undefined;
  private lastReconnect: Promise<void> = Promise.resolve();
  private nextReconnect: Promise<void> | undefined;
  private waiter: { limit: Scope; resolve: () => void } | undefined;

  /** Use Client.localCopy(). */
  constructor(
    private readonly connection: Connection,
    /** Resolves when the earlier calls on these keys have taken effect. */
    private readonly afterWrites: () => Promise<unknown>,
    readonly pattern: string,
    private readonly options: LocalCopyOptions<T>,
    private readonly shown?: ShownVersions,
  ) {
    if (options.saved) this.restore(options.saved);
    this.lifetime = new Scope(connection.closed, options.signal);
  }

  /** The position of this copy in the swarm's history. */
  get cursor(): string {
    return this.position;
  }

  /** False until a saved copy has caught up, and while the copy cannot reach the server. */
  get caughtUp(): boolean {
    return this.hasCaughtUp;
  }

  get size(): number {
    return this.records.size;
  }

  /** Throws Rejected for a large value, of which the copy has only the record. */
  get(key: string): T | undefined {
    return valueOf(this.getRecord(key) ?? {}) as T | undefined;
  }

  /** The key's record, with its version, type and writer. */
  getRecord(key: string): CopiedRecord | undefined {
    const record = this.records.get(key);
    if (record || matchesKey(this.pattern, key)) this.shown?.add(key, record, this.at);
    return record as CopiedRecord | undefined;
  }

  getAll(): Record<string, T> {
    const keys = this.keys();
    const values = keys.map((key) => [key, valueOf(this.records.get(key)!) as T]); // may throw
    this.shown?.addListing(this.pattern, this.at);
    for (const key of keys) this.getRecord(key);
    return Object.fromEntries(values);
  }

  keys(): string[] {
    return [...this.records.keys()].sort();
  }

  /** Use Client.localCopy(). */
  async open(): Promise<void> {
    const { saved, offline = isOffline() } = this.options;
    try {
      if (!saved || !offline) await this.catchUp();
    } catch (error) {
      if (!saved || !isTemporary(error) || this.lifetime.signal.aborted) {
        this.close();
        throw error;
      }
    }
    if (!this.stream) this.restartStream();
  }

  /** Waits until the copy has everything that was committed, or written by this client, before. */
  async catchUp(): Promise<void> {
    await this.afterWrites();
    // Calls that arrive during a reconnect share the next one.
    return (this.nextReconnect ??= this.lastReconnect.then(() => {
      this.nextReconnect = undefined;
      const done = this.reconnect();
      this.lastReconnect = done.catch(ignore);
      return done;
    }));
  }

  /** Returns text for the option `saved`. */
  save(): string {
    const { pattern, swarm } = this;
    return toJson({ pattern, swarm, cursor: this.position, records: [...this.records.values()] });
  }

  /** Stops following. The contents stay readable. */
  close(): void {
    this.lifetime.abort(new Unavailable("the local copy is closed"));
  }

  private restore(saved: string): void {
    const { pattern, swarm, cursor, records } = parseObject(saved) ?? {};
    const valid =
      Array.isArray(records) && records.every((one) => typeof Object(one).key === "string");
    if (!valid || typeof cursor !== "string")
      throw new Rejected("`saved` is not the result of save()");
    const wanted = this.connection.servers.current.swarm;
    if (pattern !== this.pattern || (swarm && wanted && swarm !== wanted))
      throw new Rejected("`saved` was made for another pattern or swarm");
    [this.position, this.at, this.swarm] = [cursor, parseCursor(cursor), String(swarm ?? "")];
    for (const record of records as JsonObject[]) this.records.set(String(record.key), record);
  }

  /** Only a new stream proves that nothing is on its way. */
  private async reconnect(): Promise<void> {
    const limit = new Scope(this.lifetime.signal);
    const done = new Promise<void>((resolve) => (this.waiter = { limit, resolve }));
    this.extendWait();
    this.restartStream();
    try {
      await abortable(done, limit.signal);
    } finally {
      limit.detach();
      this.waiter = undefined;
    }
  }

  private restartStream(): void {
    this.stream?.abort();
    this.stream = new Scope(this.lifetime.signal);
    void this.follow(this.stream.signal);
  }

  private async follow(signal: AbortSignal, since = this.position): Promise<void> {
    const { streams } = this.connection;
    const pending = new Map<string, Change<T>>();
    if (since !== this.position) pending.set("", new Change({}, since, true));
    let swarm = this.swarm;
    const onBreak = () => signal.aborted || this.setCaughtUp(false);
    try {
      for await (const batch of followBatches<T>(streams, this.pattern, since, signal, {
        onBreak,
      })) {
        if (signal.aborted) return;
        swarm = batch.swarm ?? swarm;
        // The token may have selected another swarm, in which the saved cursor means nothing.
        if (swarm !== this.swarm && since !== FROM_START)
          return void this.follow(signal, FROM_START);
        for (const change of batch.changes) {
          if (change.reset) pending.clear();
          pending.set(change.key, change);
        }
        if (batch.changes.length > 0) this.extendWait();
        if (!batch.consistent) continue;
        this.swarm = swarm;
        this.apply([...pending.values()], batch.cursor);
        pending.clear();
        this.waiter?.resolve();
      }
    } catch (error) {
      if (signal.aborted) return;
      if (!this.waiter) this.connection.report(error);
      this.setCaughtUp(false);
      this.lifetime.abort(error);
    }
  }

  private apply(changes: Change<T>[], cursor: string): void {
    for (const change of changes) {
      if (change.reset) this.records.clear();
      else if (change.deleted) this.records.delete(change.key);
      else this.records.set(change.key, change.record);
    }
    [this.position, this.at] = [cursor, parseCursor(cursor)];
    this.setCaughtUp(true);
    for (const { key, reset } of this.options.onChange ? changes : [])
      if (reset) this.shown?.addListing(this.pattern, this.at);
      else this.getRecord(key);
    const notify = async () => this.options.onChange?.(changes, this);
    if (changes.length > 0) notify().catch(this.connection.report);
  }

  private setCaughtUp(caughtUp: boolean): void {
    if (caughtUp === this.hasCaughtUp) return;
    this.hasCaughtUp = caughtUp;
    const notify = async () => this.options.onCaughtUp?.(caughtUp);
    notify().catch(this.connection.report);
  }

  /** A large state may take any time, as long as it keeps arriving. */
  private extendWait(): void {
    const { timeout, link } = this.connection;
    const silent = () => new Unavailable(`no changes arrived from the server in ${timeout} ms`);
    this.waiter?.limit.abortAfter(timeout, silent, () => link.timeLeft(timeout));
  }
}
