// Reads and writes a thread's checkpoints and pending writes, as serialized values.

import { isDeepStrictEqual } from "node:util";

import { type KeyRecord, NotFound } from "waggle-swarm";

import type { Chunks, Reference, Typed } from "./chunks.js";
import { DamagedCheckpoint, join, split } from "./chunks.js";
import { type Connection, type Keys, versionOf } from "./connection.js";
import { compareText, digest, ordered, SHORTENED } from "./keys.js";
import type { CheckpointHead, CheckpointRecord, Version, WritesRecord } from "./records.js";
import { references } from "./records.js";
import type { Known, Thread } from "./thread.js";

const PAGE_MIN = 4;
const PAGE_MAX = 1024;

export interface Write<Value = Typed> {
  task: string;
  path: string;
  /** Below 0 for the writes that replace an earlier one, such as an error. */
  index: number;
  channel: string;
  value: Value;
}

export interface Loaded {
  checkpoint: Typed;
  metadata: Typed;
  channels: [string, Typed][];
  writes: Write[];
}

/** What rebuilds delta channels: the last full value of each, if any, and the writes since. */
export interface History {
  seeds: [string, Typed][];
  /** Oldest first. */
  writes: Write[];
}

/** Its reads return undefined if the checkpoint has been deleted or replaced meanwhile. */
export class Found {
  record!: CheckpointRecord;

  private constructor(
    readonly thread: Thread,
    private readonly key: string,
    private readonly version: number,
  ) {}

  static async at(thread: Thread, key: string): Promise<Found | undefined> {
    const records = await thread.connection.read([thread.key, key]);
    const [exists, version] = records.map(versionOf);
    if (!exists || !version) return undefined;
    const found = new Found(thread, key, version);
    const record = await found.unlessDeleted(thread.parse<CheckpointRecord>(records[1]!));
    return record && Object.assign(found, { record });
  }

  async metadata(): Promise<Typed | undefined> {
    return (await this.unlessDeleted(join([this.record.metadata], this.thread.fetchChunks)))?.[0];
  }

  load(): Promise<Loaded | undefined> {
    return this.ifCurrent(this.read());
  }

  history(channels: string[]): Promise<History | undefined> {
    return this.ifCurrent(this.readHistory(channels));
  }

  private async ifCurrent<T>(reading: Promise<T>): Promise<T | undefined> {
    const result = await this.unlessDeleted(reading);
    // A record is deleted before its pending writes and its ancestors, so they were complete if it
    // still exists.
    return result && (await this.isCurrent()) ? result : undefined;
  }

  private async isCurrent(): Promise<boolean> {
    const [exists, version] = await this.thread.connection.versions(this.thread.key, this.key);
    return exists !== 0 && version === this.version;
  }

  private unlessDeleted<T>(reading: Promise<T>): Promise<T | undefined> {
    return reading.catch(async (error) => {
      if (!(error instanceof DamagedCheckpoint) || (await this.isCurrent())) throw error;
      return undefined;
    });
  }

  private async read(): Promise<Loaded> {
    const { thread, record } = this;
    const pending = await pendingWrites(thread, record.namespace, record.id);
    const [own, writes] = await resolve(thread, references(record), pending);
    const [checkpoint, metadata, ...values] = own;
    const channels = Object.entries(record.channels)
      .filter(([, { value }]) => value)
      .map(([name], at): [string, Typed] => [name, values[at]!]);
    return { checkpoint: checkpoint!, metadata: metadata!, channels, writes };
  }

  private async readHistory(unseeded: string[]): Promise<History> {
    const { thread, record } = this;
    const seeds = new Map<string, Reference>();
    const { namespace } = record;
    const skipped = (await spanOf(thread, record, unseeded)).slice(1);
    const nextId = skipped.pop() ?? record.parent;
    // The channels for each folder of pending writes, newest first.
    const wanted = new Map(skipped.map((id) => [thread.writesFolder(namespace, id), unseeded]));
    for await (const { id, channels } of lineage(thread, namespace, nextId)) {
      wanted.set(thread.writesFolder(namespace, id), unseeded);
      for (const name of unseeded) if (channels[name]?.value) seeds.set(name, channels[name].value);
      unseeded = unseeded.filter((name) => !seeds.has(name));
      if (unseeded.length === 0) break;
    }
    const tasks = await tasksIn(thread, [...wanted.keys()]);
    const pending = [...wanted]
      .reverse()
      .flatMap(([folder, names]) =>
        inOrderOfRun(tasks.get(folder)!).filter(({ channel }) => names.includes(channel)),
      );
    const [values, writes] = await resolve(thread, [...seeds.values()], pending);
    return { seeds: [...seeds.keys()].map((name, at) => [name, values[at]!]), writes };
  }
}

async function pendingWrites(thread: Thread, namespace: string, id: string) {
  const stored = thread.connection.scan(`${thread.writesFolder(namespace, id)}*`);
  return inOrderOfRun(await Array.fromAsync(stored, (one) => thread.parse<WritesRecord>(one)));
}

function inOrderOfRun(tasks: WritesRecord[]): Write<Reference>[] {
  return tasks
    .flatMap(({ task, writes }) => writes.map((write) => ({ ...write, task })))
    .sort(
      (a, b) => compareText(a.path, b.path) || compareText(a.task, b.task) || a.index - b.index,
    );
}

/** Reads the values of references and of writes together. */
async function resolve(
  thread: Thread,
  others: Reference[],
  writes: Write<Reference>[],
): Promise<[Typed[], Write[]]> {
  const values = await join([...others, ...writes.map(({ value }) => value)], thread.fetchChunks);
  const first = values.splice(0, others.length);
  return [first, writes.map((write, at) => ({ ...write, value: values[at]! }))];
}

export async function readWrites(thread: Thread, namespace: string, id: string): Promise<Write[]> {
  return (await resolve(thread, [], await pendingWrites(thread, namespace, id)))[1];
}

/** A checkpoint and its ancestors. They are mostly neighbours, so requests read ahead. */
async function* lineage(thread: Thread, namespace: string, id: string | null) {
  const folder = thread.checkpointsFolder(namespace);
  let [page, size] = [new Map<string, KeyRecord>(), PAGE_MIN];
  for (const seen = new Set<string>(); id && !seen.has(id);) {
    seen.add(id);
    const key = folder + ordered(id);
    if (!page.has(key)) {
      const options = { reverse: true, after: `${key}!`, page: size };
      const { records } = await thread.connection.page(`${folder}*`, options);
      page = new Map(records.map((stored) => [stored.key, stored]));
      size = Math.min(4 * size, PAGE_MAX);
    }
    if (!page.has(key)) return;
    const record: CheckpointRecord = await thread.parse(page.get(key)!);
    yield record;
    id = record.parent;
  }
}

/**
 * The ids of the checkpoint and of its ancestors without those channels, from the keys alone. Empty
 * if a fork or a deletion lies in between, so that the records have to be read.
 */
async function spanOf(thread: Thread, record: CheckpointRecord, channels: string[]) {
  const { namespace, id, span } = record;
  if (!span || span.count < PAGE_MIN || channels.some((name) => !span.empty.includes(name)))
    return [];
  const [folder, ids] = [thread.checkpointsFolder(namespace), [] as string[]];
  const [after, page] = [`${folder}${ordered(id)}!`, Math.min(span.count, PAGE_MAX)];
  for await (const key of thread.connection.keys(`${folder}*`, { reverse: true, after, page }))
    if (ids.push(key.slice(folder.length)) === span.count) break;
  return ids.reduceRight((chain, one) => digest(chain, one), "") === span.digest ? ids : [];
}

/** The folders are scattered among the thread's others, so a page grows only while it pays. */
async function tasksIn(thread: Thread, folders: string[]): Promise<Map<string, WritesRecord[]>> {
  const tasks = new Map(folders.map((folder) => [folder, [] as WritesRecord[]]));
  const folderOf = (key: string) => key.slice(0, key.lastIndexOf("/") + 1);
  const ahead = [...folders].sort().reverse();
  for (let after = "", size = 2 * folders.length; ahead.length > 0;) {
    const { records, more } = await thread.connection.page(`${thread.folder}writes/*`, {
      after: after > ahead.at(-1)! ? after : ahead.at(-1),
      page: Math.min(Math.max(size, PAGE_MIN), PAGE_MAX),
    });
    const useful = records.filter(({ key }) => tasks.has(folderOf(key)));
    for (const stored of useful)
      tasks.get(folderOf(stored.key))!.push(await thread.parse<WritesRecord>(stored));
    if (!more) break;
    [after, size] = [records.at(-1)!.key, 4 * useful.length];
    while (ahead.length > 0 && ahead.at(-1)! < folderOf(after)) ahead.pop();
  }
  return tasks;
}

function withoutDigest(orderedId: string): string {
  const at = orderedId.indexOf(SHORTENED);
  return at < 0 ? orderedId : orderedId.slice(0, at + SHORTENED.length);
}

function rank({ prefix }: Connection, key: string): string {
  return withoutDigest(key.slice(prefix.length).split("/").slice(4).join("/"));
}

/** The keys of one namespace's checkpoints, for inOrder(). */
export function newestKeys(thread: Thread, namespace: string, page: number, before?: string) {
  const folder = thread.checkpointsFolder(namespace);
  const bound = before && withoutDigest(ordered(before));
  const after = bound && folder + bound + (bound.endsWith(SHORTENED) ? "~" : "");
  return thread.connection.keys(`${folder}*`, { reverse: true, after, page });
}

/** The keys of all checkpoints of the threads whose folders match, for inOrder(). */
export async function sortedKeys(connection: Connection, folders: string): Promise<string[]> {
  const keys = connection.keys(`${folders}checkpoint/*`);
  const ranked = await Array.fromAsync(keys, (key) => ({ key, rank: rank(connection, key) }));
  return ranked.sort((a, b) => +(a.rank < b.rank) - +(a.rank > b.rank)).map(({ key }) => key);
}

/** Newest first. Undefined stands for a checkpoint that was deleted after it had been listed. */
export async function* inOrder(
  connection: Connection,
  keys: Keys,
  named: (name: string) => Thread,
) {
  const tied: string[] = [];
  const threadOf = (key: string) => named(key.slice(connection.prefix.length).split("/")[1]!);
  async function takeTied(): Promise<(Found | undefined)[]> {
    const found = await Array.fromAsync(tied.splice(0), (key) => Found.at(threadOf(key), key));
    return found.sort((a, b) => compareText(b!.record.id, a!.record.id)); // undefined goes last
  }
  for await (const key of keys) {
    if (tied[0] && rank(connection, tied[0]) !== rank(connection, key)) yield* await takeTied();
    tied.push(key);
  }
  yield* await takeTied();
}

export interface NewCheckpoint {
  head: CheckpointHead;
  checkpoint: Typed;
  metadata: Typed;
  versions: Record<string, Version>;
  /** A channel that has not changed shares its value with the parent. */
  changed: Record<string, Version>;
  serialize(channel: string): Promise<Typed | undefined>;
  /** It must have the ancestors that it needs. A copy may be of a pruned thread. */
  isNew: boolean;
}

/** `check` runs before each attempt, once a loss of the thread has been noticed. */
export function putCheckpoint(thread: Thread, given: NewCheckpoint, check?: () => void) {
  const { head, changed } = given;
  const versions = Object.entries(given.versions);
  const unchanged = new Map(versions.filter(([name]) => !Object.hasOwn(changed, name)));
  return thread.write(async (known) => {
    check?.();
    const chunks: Chunks = new Map();
    const needsParent = unchanged.size > 0 || head.deltas.length > 0;
    const parent = needsParent ? await parentOf(thread, head, known) : undefined;
    const inherited = parent?.channels ?? {};
    // Like LangGraph's own savers, a first checkpoint has only the values that were ever put.
    const omitted = head.parent ? new Map() : await neverPut(thread, head.namespace, unchanged);
    const channels: [string, CheckpointRecord["channels"][string]][] = [];
    for (const [name, version] of versions) {
      if (unchanged.has(name) && inherited[name]?.version === version) {
        channels.push([name, inherited[name]]);
      } else if (!omitted.has(name)) {
        const value = await given.serialize(name);
        channels.push([name, { version, value: value ? split(value, chunks) : null }]);
      }
    }
    const record: CheckpointRecord = {
      ...head,
      checkpoint: split(given.checkpoint, chunks),
      metadata: split(given.metadata, chunks),
      channels: Object.fromEntries(channels),
    };
    const empty = head.deltas.filter((name) => !record.channels[name]?.value).sort();
    if (empty.length > 0) {
      if (given.isNew && head.parent && !parent)
        throw new NotFound(
          `thread '${thread.name}' has expired or lost checkpoint '${head.parent}', which the delta ` +
            `channel '${empty[0]}' needs; start a new run, and use hold() to keep the thread during a run`,
        );
      const span = isDeepStrictEqual(parent?.span?.empty, empty) ? parent?.span : undefined;
      const count = (span?.count ?? 0) + 1;
      record.span = { empty, count, digest: digest(span?.digest ?? "", head.id) };
    }
    return { key: thread.checkpointKey(head.namespace, head.id), record, chunks };
  });
}

/** An ordinary write keeps its first value. So does any other, unless it may `replace` it. */
export function putWrites(
  thread: Thread,
  { namespace, id, task }: Omit<WritesRecord, "writes">,
  writes: Write[],
  replace = true,
): Promise<void> {
  const key = thread.writesFolder(namespace, id) + digest(task);
  let attempts = 0;
  return thread.write(async () => {
    // Most tasks write once, so the first attempt saves the read.
    const [stored] = attempts++ > 0 ? await thread.connection.read([key]) : [];
    const earlier = stored?.exists ? (await thread.parse<WritesRecord>(stored)).writes : [];
    const byIndex = new Map(earlier.map((write) => [write.index, write]));
    const chunks: Chunks = new Map();
    for (const { index, path, channel, value } of writes)
      if ((replace && index < 0) || !byIndex.has(index))
        byIndex.set(index, { index, path, channel, value: split(value, chunks) });
    const record = { namespace, id, task, writes: [...byIndex.values()] };
    return { key, record, chunks, ifVersion: stored ? versionOf(stored) : 0 };
  });
}

async function parentOf(thread: Thread, { namespace, parent }: CheckpointHead, known: Known) {
  if (!parent) return undefined;
  const key = thread.checkpointKey(namespace, parent);
  const last = known.lastCheckpoint;
  return (last?.key === key ? last : await Found.at(thread, key))?.record;
}

async function neverPut(thread: Thread, namespace: string, versions: Map<string, Version>) {
  const missing = new Map(versions);
  if (missing.size === 0) return missing;
  for await (const stored of thread.connection.scan(`${thread.checkpointsFolder(namespace)}*`)) {
    const { channels } = await thread.parse<CheckpointRecord>(stored);
    for (const [name, version] of missing)
      if (channels[name]?.version === version) missing.delete(name);
    if (missing.size === 0) break;
  }
  return missing;
}
