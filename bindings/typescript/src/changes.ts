// Changes of keys, without gaps across reconnects.

import { Rejected } from "./errors.js";
import type { EventStreams } from "./event_stream.js";
import { matchesKey, prefixOf } from "./glob.js";
import type { JsonObject } from "./json.js";
import { type Value, valueOf } from "./values.js";

/** A key's new state. If `reset` is true, forget all keys; those that exist follow. */
export class Change<T = Value> {
  readonly key: string;
  readonly version: number;
  readonly deleted: boolean;

  constructor(
    /** The record as the server sent it, with its type, writer and metadata. */
    readonly record: JsonObject,
    /** Pass it as `since` to resume after this change. */
    readonly cursor: string,
    readonly reset = false,
  ) {
    this.key = String(record.key ?? "");
    this.version = Number(record.version ?? 0);
    this.deleted = reset || record.deleted === true;
  }

  /** The value is above 1 MiB, so the record has only its size and hash. */
  get large(): boolean {
    return this.record.stub !== undefined;
  }

  /** Undefined for a deletion. Throws Denied if the value is sealed, and Rejected if it is large. */
  get value(): T | undefined {
    return valueOf(this.record) as T | undefined;
  }
}

/** The matching changes of one commit, or a reset, or only progress. */
export interface Batch<T> {
  changes: Change<T>[];
  cursor: string;
  /** The changes so far add up to a state that the swarm has had. */
  consistent: boolean;
  /** The swarm that a stream follows. Only its first batch has it. */
  swarm?: string;
}

interface FollowOptions {
  /** `since` was just read. Unlike an event id, it does not name the read rules that applied. */
  isCurrent?: boolean;
  /** Called when a request has failed. */
  onBreak?: () => void;
  /** Further parameters of the stream. */
  query?: Record<string, string>;
}

export const FROM_START = "0";

export async function* followBatches<T>(
  streams: EventStreams,
  pattern: string,
  since: string,
  signal: AbortSignal,
  { isCurrent, onBreak, query: given }: FollowOptions,
): AsyncGenerator<Batch<T>> {
  if (!/^[\w@.]+$/.test(since)) throw new Rejected(`'${since}' is not a cursor`);
  const prefix = prefixOf(pattern);
  const query = { ...given, ...(prefix && { prefix }), ...(isCurrent && { since }) };
  const events = streams.follow(
    { method: "GET", path: "events", query },
    isCurrent ? undefined : since,
    signal,
    onBreak,
  );
  let cursor = since;
  let commit: JsonObject[] = []; // only a commit's last change has an id
  for await (const { name, id, data } of events) {
    // The server repeats a commit that was cut off.
    if (name === "ready" || name === "reset") commit = [];
    const { consistent, cursor: _, ...record } = data;
    if (name === "change" && matchesKey(pattern, String(record.key))) commit.push(record);
    if (id === undefined && name !== "synced") continue;
    const [before, after] = [cursor, id ?? cursor];
    // Resuming within a commit repeats the commit instead of skipping its rest.
    const changes = commit.map(
      (one, index, all) => new Change<T>(one, index === all.length - 1 ? after : before),
    );
    if (name === "reset") changes.push(new Change({}, after, true));
    [cursor, commit] = [after, []];
    const swarm = name === "ready" ? String(data.swarm ?? "") : undefined;
    yield { changes, cursor, swarm, consistent: name === "synced" || consistent === true };
  }
}
