// The store of a browser, which all tabs of an origin share.

import { ignore } from "./cancellation.js";
import { Rejected } from "./errors.js";
import type { Release } from "./long_requests.js";
import type { RowChange, Store } from "./storage.js";

const ROWS = "rows";

function rangeOf(prefix: string): IDBKeyRange {
  return IDBKeyRange.bound(prefix, `${prefix}\uffff`);
}

export class IndexedDbStore implements Store {
  private readonly name: string;
  private database: IDBDatabase | undefined;
  private isClosed = false;

  constructor(name: string) {
    if (!navigator.locks)
      throw new Rejected("`storage` needs Web Locks; serve the page over HTTPS or from localhost");
    this.name = `waggle ${name}`;
    navigator.storage.persist?.().catch(ignore); // or a browser that lacks room may delete it
  }

  async read(prefix: string): Promise<[string, string][]> {
    const range = rangeOf(prefix);
    const [keys, values] = await this.transact(
      "readonly",
      (rows) => [rows.getAllKeys(range), rows.getAll(range)] as const,
    );
    return keys.result.map((key, at) => [key as string, values.result[at]]);
  }

  commit(changes: readonly RowChange[]): Promise<void> {
    return this.transact("readwrite", (rows) => {
      for (const [key, value] of changes)
        if (value === undefined) rows.delete(rangeOf(key));
        else rows.put(value, key);
    });
  }

  lock(name: string, wait = 0): Promise<Release | undefined> {
    const options = wait > 0 ? { signal: AbortSignal.timeout(wait) } : { ifAvailable: true };
    return new Promise((resolve) => {
      const hold = (lock: Lock | null) =>
        lock ? new Promise<void>((release) => resolve(release)) : resolve(undefined);
      navigator.locks
        .request(`${this.name} ${name}`, options, hold)
        .catch(() => resolve(undefined));
    });
  }

  close(): void {
    this.isClosed = true;
    this.database?.close();
  }

  /** Safari drops connections, so a failed transaction is repeated once on a new one. */
  private async transact<T>(
    mode: IDBTransactionMode,
    run: (rows: IDBObjectStore) => T,
  ): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        const database = this.database ?? (await this.open());
        const transaction = database.transaction(ROWS, mode, { durability: "strict" });
        return await new Promise<T>((resolve, reject) => {
          transaction.onabort = () => reject(transaction.error);
          const result = run(transaction.objectStore(ROWS));
          transaction.oncomplete = () => resolve(result);
          // Chromium would end a read before it has loaded the large values.
          if (mode === "readwrite") transaction.commit();
        }).catch((error) => {
          if (!transaction.error) transaction.abort(); // `run` has thrown, perhaps halfway
          throw error;
        });
      } catch (error) {
        if (attempt > 1 || this.isClosed) throw error;
        this.database?.close();
        this.database = undefined;
      }
    }
  }

  private open(): Promise<IDBDatabase> {
    return new Promise((resolve, reject) => {
      const request = indexedDB.open(this.name);
      request.onupgradeneeded = () => request.result.createObjectStore(ROWS);
      request.onerror = () => reject(request.error);
      request.onsuccess = () => {
        if (this.database) request.result.close();
        resolve((this.database ??= request.result));
      };
    });
  }
}
