// A copy of some keys that follows the server.

import { abortable, ignore, onAbort, Scope } from "./cancellation.js";
import { Change, followBatches, FROM_START } from "./changes.js";
import type { Connection } from "./connection.js";
import { parseCursor } from "./cursors.js";
import { isTemporary, Rejected, Unavailable } from "./errors.js";
import { matchesKey } from "./glob.js";
import type { Journal } from "./journal.js";
import { cloneJson, type JsonObject, parseObject, toJson } from "./json.js";
import type { PendingView } from "./pending_view.js";
import type { Shown, ShownVersions } from "./shown_versions.js";
import { applySteps, type Step } from "./text_draft.js";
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

/** With `pending`, it has a write of this agent that is not settled. */
export type CopiedRecord = JsonObject & { key: string; version: number; pending?: boolean };

/** A snapshot, or the records that have changed. */
export interface CopyEntry {
  cursor: string;
  swarm: string;
  records: JsonObject[];
}

export type OpenCopy = Pick<
  LocalCopy<unknown>,
  "pattern" | "cursor" | "get" | "getAll" | "confirmed"
>;

/** What an agent with a storage gives its copies. */
export interface CopyStorage {
  readonly journal: Journal<CopyEntry>;
  readonly view: PendingView;
  readonly seen: ShownVersions;
  readonly copies: Set<OpenCopy>;
  isOnline(): boolean;
}

/**
 * Reads need no request. They may lag, but always show a state that the swarm has had. With
 * `storage`, they show the agent's later writes on top of it.
 */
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
  /** The keys whose view may differ from their records. */
  private readonly overlaid = new Set<string>();
  /** Those of them that onChange is yet to be told of. */
  private readonly rewritten = new Set<string>();

  /** Use Client.localCopy(). */
  constructor(
    private readonly connection: Connection,
    /** Resolves when the earlier calls on these keys have taken effect. */
    private readonly afterWrites: () => Promise<unknown>,
    readonly pattern: string,
    private readonly options: LocalCopyOptions<T>,
    private readonly shown: Pick<ShownVersions, "add" | "addListing">[],
    private readonly storage?: CopyStorage,
  ) {
    if (storage && options.saved)
      throw new Rejected("an agent with `storage` keeps its copies itself; omit `saved`");
    if (storage) shown.push(storage.seen);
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
    return this.overlaid.size > 0 ? this.keys().length : this.records.size;
  }

  /** Throws Rejected for a large value, of which the copy has only the record. */
  get(key: string): T | undefined {
    return this.valueIn(this.getRecord(key));
  }

  /** The key's record, with its version, type and writer. */
  getRecord(key: string): CopiedRecord | undefined {
    const record = this.records.get(key);
    if (record || matchesKey(this.pattern, key))
      for (const one of this.shown) one.add(key, record, this.at);
    return this.viewOf(key) as CopiedRecord | undefined;
  }

  getAll(): Record<string, T> {
    const keys = this.keys();
    const values = keys.map((key) => [key, this.valueIn(this.viewOf(key))]); // may throw
    this.noteListing();
    for (const key of [...keys, ...this.overlaid]) this.getRecord(key);
    return Object.fromEntries(values);
  }

  keys(): string[] {
    const keys = [...this.records.keys()];
    if (this.overlaid.size === 0) return keys.sort();
    const own = [...this.overlaid];
    return [
      ...keys.filter((key) => !this.overlaid.has(key)),
      ...own.filter((key) => this.viewOf(key)),
    ].sort();
  }

  /** For the agent: what the copy has of a key, without its writes and without showing it. */
  confirmed(key: string): Shown {
    return { at: this.at, record: this.records.get(key) };
  }

  /** Use Client.localCopy(). */
  async open(): Promise<void> {
    const { storage } = this;
    const { saved, offline = storage ? !storage.isOnline() : isOffline() } = this.options;
    const mayLag = saved || storage;
    try {
      if (storage) await this.load(storage);
      // The view has the agent's earlier writes, which may take long to send.
      if (!mayLag || !offline) await (storage ? this.reconnect() : this.catchUp());
    } catch (error) {
      if (
        !mayLag ||
        !isTemporary(error) ||
        error.reason === "storage" ||
        this.lifetime.signal.aborted
      ) {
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

  private valueIn(record: JsonObject | undefined): T | undefined {
    const value = valueOf(record ?? {}) as T | undefined;
    // A change of the object must reach neither the storage nor a queued write.
    return this.storage ? cloneJson(value) : value;
  }

  private viewOf(key: string): JsonObject | undefined {
    const record = this.records.get(key);
    if (!this.overlaid.has(key)) return record;
    const view = this.storage!.view.of(key, record, this.at.revision);
    if (view && view === record) this.overlaid.delete(key);
    return view;
  }

  private noteListing(): void {
    for (const one of this.shown) one.addListing(this.pattern, this.at);
  }

  private async load({ journal, view, copies }: CopyStorage): Promise<void> {
    onAbort(this.lifetime, () => journal.close());
    const snapshot = () => ({
      cursor: this.position,
      swarm: this.swarm,
      records: [...this.records.values()],
    });
    for (const { cursor, swarm, records } of await journal.load(snapshot)) {
      [this.position, this.at, this.swarm] = [cursor, parseCursor(cursor), swarm];
      for (const record of records)
        if (record.deleted) this.records.delete(String(record.key));
        else this.records.set(String(record.key), record);
    }
    for (const key of view.keys()) if (matchesKey(this.pattern, key)) this.overlaid.add(key);
    copies.add(this);
    onAbort(this.lifetime, () => copies.delete(this));
    onAbort(this.lifetime, view.listen(this.onOwnWrite.bind(this)));
    this.notify(this.options.onChange ? this.keys().map((key) => this.changeOf(key)) : []);
  }

  private onOwnWrite(key: string): void {
    if (!matchesKey(this.pattern, key)) return;
    this.overlaid.add(key);
    if (!this.options.onChange || this.rewritten.has(key) || this.rewritten.add(key).size > 1)
      return;
    queueMicrotask(() => {
      const keys = [...this.rewritten];
      this.rewritten.clear();
      this.notify(keys.map((one) => this.changeOf(one)));
    });
  }

  private changeOf(key: string): Change<T> {
    return new Change(
      this.viewOf(key) ?? { key, version: this.at.revision, deleted: true },
      this.position,
    );
  }

  /** Puts the value into a change that has the edits of a text. False if they do not fit. */
  private completeText({ key, record }: Change<T>, isReset: boolean): boolean {
    if (!record.edits) return true;
    const value = applySteps(
      isReset ? "" : String(this.records.get(key)?.value ?? ""),
      record.edits as Step[],
    );
    delete record.edits;
    return (record.value = value!) !== undefined;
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
        query: { edits: "true" },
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
        // Until a write has its result, it is not known whether these changes include it.
        const view = this.storage?.view;
        const unsettled = view?.settled(pending.has("") ? this.overlaid : pending.keys());
        if (unsettled) await abortable(unsettled, signal);
        const changes = [...pending.values()];
        if (!changes.every((change) => this.completeText(change, pending.has(""))))
          return void this.follow(signal, FROM_START);
        this.swarm = swarm;
        this.apply(changes, batch.cursor);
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
    if (changes.length > 0 || (this.storage && !this.hasCaughtUp)) {
      const entry = () => ({
        cursor,
        swarm: this.swarm,
        records: changes.map(({ record }) => record),
      });
      this.storage?.journal.append(changes[0]?.reset ? undefined : entry());
    }
    this.setCaughtUp(true);
    const own = changes[0]?.reset
      ? [...this.overlaid].filter((key) => !this.records.has(key) && this.viewOf(key))
      : [];
    const shown = changes.map((change) =>
      this.overlaid.has(change.key) ? this.changeOf(change.key) : change,
    );
    this.notify(shown.concat(own.map((key) => this.changeOf(key))));
  }

  private notify(changes: Change<T>[]): void {
    for (const { key, reset } of this.options.onChange ? changes : [])
      if (reset) this.noteListing();
      else this.getRecord(key);
    const notify = async () => this.options.onChange?.(changes, this);
    if (changes.length > 0) notify().catch(this.connection.report);
  }

  private setCaughtUp(caughtUp: boolean): void {
    if (caughtUp === this.hasCaughtUp) return;
    this.hasCaughtUp = caughtUp;
    Promise.try(() => this.options.onCaughtUp?.(caughtUp)).catch(this.connection.report);
  }

  /** A large state may take any time, as long as it keeps arriving. */
  private extendWait(): void {
    const { timeout, link } = this.connection;
    const silent = () => new Unavailable(`no changes arrived from the server in ${timeout} ms`);
    this.waiter?.limit.abortAfter(timeout, silent, () => link.timeLeft(timeout));
  }
}
