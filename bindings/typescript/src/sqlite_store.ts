// The store of Node, Deno and Bun: a directory with a SQLite database, which one agent holds.

import { pause } from "./cancellation.js";
import { Rejected } from "./errors.js";
import type { Release } from "./long_requests.js";
import type { RowChange, Store } from "./storage.js";

const LOCK_INTERVAL = 10;

interface Statement {
  run(...values: string[]): unknown;
  all(...values: string[]): { key: string; value: string }[];
}

interface Database {
  exec(sql: string): void;
  prepare(sql: string): Statement;
  close(): void;
}

interface Builtins {
  "node:fs": { mkdirSync(path: string, options: object): void };
  "node:sqlite": { DatabaseSync: new (path: string) => Database } | undefined;
  "bun:sqlite": { Database: new (path: string) => Database };
}

function builtin<Name extends keyof Builtins>(name: Name): Builtins[Name] {
  return Object(globalThis).process.getBuiltinModule(name);
}

export class SqliteStore implements Store {
  private readonly database: Database;
  private readonly select: Statement;
  private readonly put: Statement;
  private readonly remove: Statement;
  private readonly locks = new Set<string>();

  constructor(directory: string) {
    builtin("node:fs").mkdirSync(directory, { recursive: true, mode: 0o700 });
    const Opened = builtin("node:sqlite")?.DatabaseSync ?? builtin("bun:sqlite").Database;
    const database = (this.database = new Opened(`${directory}/waggle.sqlite`));
    try {
      database.exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL;
        PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; BEGIN EXCLUSIVE;
        CREATE TABLE IF NOT EXISTS rows (key TEXT PRIMARY KEY, value TEXT NOT NULL); COMMIT`);
    } catch (error) {
      database.close();
      if (!String(error).includes("locked")) throw error;
      throw new Rejected(`another agent uses the storage '${directory}'; give each its own`);
    }
    const range = "FROM rows WHERE key >= ? AND key < ?";
    this.select = database.prepare(`SELECT key, value ${range} ORDER BY key`);
    this.remove = database.prepare(`DELETE ${range}`);
    this.put = database.prepare("REPLACE INTO rows VALUES (?, ?)");
  }

  async read(prefix: string): Promise<[string, string][]> {
    return this.select.all(prefix, `${prefix}\x7f`).map(({ key, value }) => [key, value]);
  }

  async commit(changes: readonly RowChange[]): Promise<void> {
    this.database.exec("BEGIN");
    try {
      for (const [key, value] of changes)
        if (value === undefined) this.remove.run(key, `${key}\x7f`);
        else this.put.run(key, value);
      this.database.exec("COMMIT");
    } catch (error) {
      try {
        this.database.exec("ROLLBACK");
      } catch {
        // After some errors, such as a full disk, SQLite has rolled back already.
      }
      throw error;
    }
  }

  async lock(name: string, wait = 0): Promise<Release | undefined> {
    for (let left = wait; this.locks.has(name); left -= LOCK_INTERVAL) {
      if (left <= 0) return undefined;
      await pause(LOCK_INTERVAL);
    }
    this.locks.add(name);
    return () => void this.locks.delete(name);
  }

  close(): void {
    this.database.close();
  }
}
