// A key's record with the writes replayed on it that the record does not include yet.

import { type JsonObject } from "./json.js";
import type { Outboxes } from "./outboxes.js";
import type { QueuedWrite } from "./queued_write.js";
import { RecentMap } from "./recent_map.js";
import { replay, type Typed } from "./replay.js";
import { valueOf } from "./values.js";

const CACHED_MAX = 100_000;

interface Replayed {
  /** The record, or the revision at which the key was absent. */
  readonly from: JsonObject | number;
  held: Typed | undefined;
  /** The writes are settled in order. */
  last: QueuedWrite;
}

function isShown({ result, isHidden }: QueuedWrite): boolean {
  return result ? result.revision > 0 : !isHidden;
}

function typedOf(record: JsonObject | undefined): Typed | undefined {
  const isReadable = record?.stub === undefined && record?.type !== "sealed";
  return (
    record && {
      type: isReadable ? String(record.type) : "detached",
      value: isReadable ? valueOf(record)! : null,
    }
  );
}

export class PendingView {
  private readonly replayed = new RecentMap<Replayed>(CACHED_MAX);
  private readonly listeners = new Set<(key: string) => void>();

  constructor(private readonly outboxes: Outboxes) {}

  /** All that may differ from their records. */
  keys(): string[] {
    return this.outboxes.all.flatMap((outbox) => [...outbox.keys()]);
  }

  /** `revision` is where the record was read. Returns the same record if no write is missing. */
  of(key: string, record: JsonObject | undefined, revision: number): JsonObject | undefined {
    const from = record ?? revision;
    let view = this.replayed.get(key);
    if (view?.from !== from) {
      const writes = this.after(key, record ? Number(record.version) : revision).filter(isShown);
      if (writes.length === 0) return record;
      this.replayed.set(key, (view = { from, held: typedOf(record), last: writes[0]! }));
      for (const write of writes) this.apply(view, key, write);
    }
    const { held, last } = view;
    if (!held || held.type === "detached") return held && record;
    return {
      key,
      version: record?.version ?? 0,
      ...held,
      pending: !last.result,
      replayed: true,
    } as JsonObject;
  }

  /** Resolves when the writes of these keys so far are settled. Undefined if they all are. */
  settled(keys: Iterable<string>): Promise<unknown> | undefined {
    const outboxes = this.outboxes.all.filter(({ state }) => state.pending > 0);
    if (outboxes.length === 0) return undefined;
    const open = [...keys].flatMap((key) => this.after(key, Infinity));
    return open.length > 0 ? Promise.all(open.map((write) => write.ended())) : undefined;
  }

  /** Calls back when the view of a key may have changed. Returns a function that ends this. */
  listen(listener: (key: string) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  onChange(write: QueuedWrite): void {
    for (const key of write.keys) {
      const view = this.replayed.get(key);
      const changesPast = write.result && (write.isHidden || write.result.revision === 0);
      if (changesPast || write.outbox !== this.outboxes.own) this.replayed.delete(key);
      else if (view && !write.result && !write.isHidden) this.apply(view, key, write);
      for (const listener of this.listeners) listener(key);
    }
  }

  /** The writes of a key that are not settled, or were settled after that revision. */
  private after(key: string, revision: number): QueuedWrite[] {
    return this.outboxes.all.flatMap((outbox) => {
      const writes = outbox.writesOf(key);
      const included = writes.findLastIndex(
        ({ result }) => !!result?.revision && result.revision <= revision,
      );
      return writes.slice(included + 1).filter(({ result }) => result?.revision !== 0);
    });
  }

  private apply(view: Replayed, key: string, write: QueuedWrite): void {
    const entry = write.entries[write.keys.indexOf(key)]!;
    view.held = replay(view.held, String(entry.op), entry);
    view.last = write;
  }
}
