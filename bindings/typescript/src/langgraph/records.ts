// The JSON that a thread's keys hold. docs/internals/storage.md describes it.

import type { Reference } from "./chunks.js";

export type Version = string | number;

export interface CheckpointHead {
  thread: string;
  namespace: string;
  id: string;
  parent: string | null;
  run: string | null;
  /** The channels that are rebuilt from the pending writes of ancestors. */
  deltas: string[];
}

export interface CheckpointRecord extends CheckpointHead {
  checkpoint: Reference;
  metadata: Reference;
  channels: Record<string, { version: Version; value: Reference | null }>;
  /** The last `count` checkpoints up to this one have no value for the channels `empty`. */
  span?: { empty: string[]; count: number; digest: string };
}

export interface WritesRecord {
  namespace: string;
  id: string;
  task: string;
  writes: { index: number; path: string; channel: string; value: Reference }[];
}

export type ThreadRecord = CheckpointRecord | WritesRecord;

export function references(record: ThreadRecord): Reference[] {
  if ("writes" in record) return record.writes.map(({ value }) => value);
  const values = Object.values(record.channels).flatMap(({ value }) => value ?? []);
  return [record.checkpoint, record.metadata, ...values];
}
