// An agent's durable rows. Concurrent changes share one commit.

import { backOff } from "./cancellation.js";
import { Unavailable, type WaggleError } from "./errors.js";
import type { Release } from "./long_requests.js";

const SAVE_DELAY = 20;

/** Writes a row, or without a value deletes all rows whose keys have that prefix. */
export type RowChange = readonly [key: string, value?: string];

/** Keys are ASCII. */
export interface Store {
  /** The rows with that prefix, in the order of their keys. */
  read(prefix: string): Promise<[key: string, value: string][]>;
  /** Applies all changes or none, and resolves once they would survive a power failure. */
  commit(changes: readonly RowChange[]): Promise<void>;
  /** Excludes all other agents that use the store. Undefined if it is still held after `wait`. */
  lock(name: string, wait?: number): Promise<Release | undefined>;
  close(): void;
}

export interface Part {
  /** A commit of its own follows, so that a large one that fails takes no write with it. */
  readonly isCache?: boolean;
  /** Adds its changes, and returns what to call with the result of their commit. */
  take(changes: RowChange[]): (error?: WaggleError) => void;
}

/** Makes a number sort as part of a key. */
export function padded(number: number): string {
  return String(number).padStart(16, "0");
}

export function storageFailure(cause: unknown): Unavailable {
  const text = `the storage has failed: ${(cause as Error | null)?.message ?? cause}`;
  return new Unavailable(text, { reason: "storage" });
}

export class Storage {
  private readonly changed = new Set<Part>();
  private saving: Promise<void> | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private isClosed = false;

  constructor(readonly store: Store) {}

  save(part: Part): void {
    this.changed.add(part);
    this.saving ??= this.saveAll();
  }

  /** For changes that nobody waits for. They share a commit with those that follow shortly. */
  saveSoon(part: Part): void {
    this.changed.add(part);
    if (this.isClosed) return;
    this.timer ??= setTimeout(() => {
      this.timer = undefined;
      this.saving ??= this.saveAll();
    }, SAVE_DELAY);
  }

  /** Resolves when the changes so far have been committed, or have failed. */
  saved(withCaches = true): Promise<unknown> {
    return new Promise((resolve) => this.save({ isCache: withCaches, take: () => resolve }));
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await (this.saving ??= this.saveAll());
    clearTimeout(this.timer);
    this.store.close();
  }

  /** Starts at once, even during another commit, because a page that ends cannot wait for that. */
  async commit(): Promise<boolean> {
    const parts = [...this.changed];
    this.changed.clear();
    const commits = [false, true].map((isCache) => {
      const changes: RowChange[] = [];
      const some = parts.filter((part) => !!part.isCache === isCache);
      return { changes, callbacks: some.map((part) => part.take(changes)) };
    });
    let error: WaggleError | undefined;
    for (const { changes, callbacks } of commits) {
      // A cache may show the effect of a write, so it must not be stored before the write's result.
      if (!error && changes.length > 0)
        await this.store.commit(changes).catch((cause) => (error = storageFailure(cause)));
      for (const callback of callbacks) callback(error);
    }
    return !error;
  }

  private async saveAll(): Promise<void> {
    await undefined; // collects the other changes of this turn
    for (let failures = 0; this.changed.size > 0;) {
      failures = (await this.commit()) ? 0 : failures + 1;
      if (failures > 0 && this.isClosed) this.changed.clear();
      else if (failures > 0) await backOff(failures);
    }
    this.saving = undefined;
  }
}
