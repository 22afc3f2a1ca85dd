// Stores a local copy or a text as a snapshot and the changes since then. Once those outweigh the
// snapshot, a new one replaces them all.

import type { WaggleError } from "./errors.js";
import { parseJson, stringify } from "./json.js";
import { padded, type Part, type RowChange, type Storage, storageFailure } from "./storage.js";

const CHANGES_LENGTH_MIN = 2 ** 16;
const ROWS_MAX = 1_000;

export interface JournalOwner {
  readonly storage: Storage;
  /** The prefix of its rows. Undefined if another copy or text of this agent writes them. */
  readonly prefix: string | undefined;
  /** The rows to start from, which may be those of another tab. */
  readonly source: string | undefined;
  readonly isCache: boolean;
  onSaving(): void;
  onClose(): void;
  report(error: WaggleError): void;
}

export class Journal<Entry> implements Part {
  readonly isCache: boolean;
  private snapshot: (() => Entry) | undefined;
  private unsaved: Entry[] = [];
  private rows = 0; // 0: the next row must be a snapshot
  private room = 0; // for changes
  private hasFailed = false;

  constructor(private readonly owner: JournalOwner) {
    this.isCache = owner.isCache;
  }

  /** True if load() returns what another tab has stored. */
  get isBorrowed(): boolean {
    return this.owner.source !== this.owner.prefix;
  }

  /** Returns the snapshot and the changes. `snapshot` must include all that was appended. */
  async load(snapshot: () => Entry): Promise<Entry[]> {
    const { storage, source } = this.owner;
    await storage.saved();
    const rows = source
      ? await storage.store.read(source).catch((error) => Promise.reject(storageFailure(error)))
      : [];
    // A page that has ended may have committed a row behind one that then failed.
    const whole = rows.filter(([key], at) => key === source + padded(at));
    this.snapshot = snapshot;
    if (!this.isBorrowed && whole.length === rows.length)
      for (const [, text] of whole) this.count(text);
    return whole.flatMap(([, text]) => parseJson(text) as Entry[]);
  }

  /** Without an entry, it stores a snapshot. */
  append(entry?: Entry): void {
    if (!this.owner.prefix || !this.snapshot) return;
    if (entry === undefined) this.rows = 0;
    else this.unsaved.push(entry);
    this.owner.onSaving();
    this.owner.storage.saveSoon(this);
  }

  async saved(): Promise<void> {
    await this.owner.storage.saved();
  }

  close(): void {
    this.owner.onClose();
  }

  take(changes: RowChange[]): (error?: WaggleError) => void {
    const prefix = this.owner.prefix!;
    if (this.room < 0 || this.rows >= ROWS_MAX) this.rows = 0;
    if (this.rows === 0) changes.push([prefix]);
    const text = stringify(this.rows === 0 ? [this.snapshot!()] : this.unsaved);
    this.unsaved = [];
    changes.push([prefix + padded(this.rows), text]);
    this.count(text);
    return (error) => {
      if (error) this.rows = 0;
      if (error && !this.hasFailed) this.owner.report(error);
      this.hasFailed = !!error;
    };
  }

  private count(row: string): void {
    this.room = this.rows++ === 0 ? row.length + CHANGES_LENGTH_MIN : this.room - row.length;
  }
}
