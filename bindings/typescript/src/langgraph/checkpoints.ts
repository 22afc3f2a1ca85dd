// Reads and writes a thread's checkpoints and pending writes, as serialized values.

import { type Chunks, DamagedCheckpoint, join, split, type Typed } from "./chunks.js";
import { type Connection, versionOf } from "./connection.js";
import { compareText, digest, ordered, SHORTENED } from "./keys.js";
import type { CheckpointHead, CheckpointRecord, Version, WritesRecord } from "./records.js";
import { references } from "./records.js";
import type { Known, Thread } from "./thread.js";

export interface Write {
  task: string;
  path: string;
  /** Below 0 for the writes that replace an earlier one, such as an error. */
  index: number;
  channel: string;
  value: Typed;
}

export interface Loaded {
  checkpoint: Typed;
  metadata: Typed;
  channels: [string, Typed][];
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

  async load(): Promise<Loaded | undefined> {
    const loaded = await this.unlessDeleted(this.read());
    // A record is deleted before its pending writes, so they were complete if it still exists.
    return loaded && (await this.isCurrent()) ? loaded : undefined;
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
    const tasks = await readTasks(thread, record.namespace, record.id);
    const joined = await join([record, ...tasks].flatMap(references), thread.fetchChunks);
    const values = joined.values();
    const next = () => values.next().value as Typed;
    const [checkpoint, metadata] = [next(), next()];
    const channels = Object.entries(record.channels)
      .filter(([, { value }]) => value)
      .map(([name]): [string, Typed] => [name, next()]);
    return { checkpoint, metadata, channels, writes: orderedWrites(tasks, next) };
  }
}

async function readTasks(thread: Thread, namespace: string, id: string): Promise<WritesRecord[]> {
  const tasks = [];
  for await (const stored of thread.connection.scan(`${thread.writesFolder(namespace, id)}*`))
    tasks.push(await thread.parse<WritesRecord>(stored));
  return tasks;
}

/** In the order in which a run applies them. */
function orderedWrites(tasks: WritesRecord[], nextValue: () => Typed): Write[] {
  return tasks
    .flatMap(({ task, writes }) => writes.map((write) => ({ ...write, task, value: nextValue() })))
    .sort(
      (a, b) => compareText(a.path, b.path) || compareText(a.task, b.task) || a.index - b.index,
    );
}

export async function readWrites(thread: Thread, namespace: string, id: string): Promise<Write[]> {
  const tasks = await readTasks(thread, namespace, id);
  const values = (await join(tasks.flatMap(references), thread.fetchChunks)).values();
  return orderedWrites(tasks, () => values.next().value as Typed);
}

function withoutDigest(orderedId: string): string {
  const at = orderedId.indexOf(SHORTENED);
  return at < 0 ? orderedId : orderedId.slice(0, at + SHORTENED.length);
}

function rank({ prefix }: Connection, key: string): string {
  return withoutDigest(key.slice(prefix.length).split("/").slice(4).join("/"));
}

/** The keys of one namespace's checkpoints, for inOrder(). */
export function newestKeys(
  thread: Thread,
  namespace: string,
  before: string | undefined,
  page: number,
): AsyncIterable<string> {
  const folder = thread.checkpointsFolder(namespace);
  const bound = before && withoutDigest(ordered(before));
  const after = bound && folder + bound + (bound.endsWith(SHORTENED) ? "~" : "");
  return thread.connection.keys(`${folder}*`, { reverse: true, after, page });
}

/** The keys of all checkpoints of the threads whose folders match, for inOrder(). */
export async function sortedKeys(connection: Connection, folders: string): Promise<string[]> {
  const ranked = [];
  for await (const key of connection.keys(`${folders}checkpoint/*`))
    ranked.push({ key, rank: rank(connection, key) });
  return ranked.sort((a, b) => +(a.rank < b.rank) - +(a.rank > b.rank)).map(({ key }) => key);
}

/** Newest first. Undefined stands for a checkpoint that was deleted after it had been listed. */
export async function* inOrder(
  connection: Connection,
  keys: Iterable<string> | AsyncIterable<string>,
  threadNamed: (name: string) => Thread,
): AsyncGenerator<Found | undefined> {
  const tied: string[] = [];
  async function takeTied(): Promise<(Found | undefined)[]> {
    const found = [];
    for (const key of tied.splice(0))
      found.push(
        await Found.at(threadNamed(key.slice(connection.prefix.length).split("/")[1]!), key),
      );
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
}

export function putCheckpoint(thread: Thread, given: NewCheckpoint): Promise<void> {
  const { head, changed } = given;
  const versions = Object.entries(given.versions);
  const unchanged = new Map(versions.filter(([name]) => !Object.hasOwn(changed, name)));
  return thread.write(async (known) => {
    const chunks: Chunks = new Map();
    const inherited = unchanged.size ? await parentChannels(thread, head, known) : {};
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
    const record = {
      ...head,
      checkpoint: split(given.checkpoint, chunks),
      metadata: split(given.metadata, chunks),
      channels: Object.fromEntries(channels),
    };
    return { key: thread.checkpointKey(head.namespace, head.id), record, chunks };
  });
}

/** An ordinary write keeps its first value. */
export function putWrites(
  thread: Thread,
  { namespace, id, task }: Omit<WritesRecord, "writes">,
  writes: Write[],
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
      if (index < 0 || !byIndex.has(index))
        byIndex.set(index, { index, path, channel, value: split(value, chunks) });
    const record = { namespace, id, task, writes: [...byIndex.values()] };
    return { key, record, chunks, ifVersion: stored ? versionOf(stored) : 0 };
  });
}

async function parentChannels(
  thread: Thread,
  { namespace, parent }: CheckpointHead,
  { lastCheckpoint }: Known,
): Promise<CheckpointRecord["channels"]> {
  if (!parent) return {};
  const key = thread.checkpointKey(namespace, parent);
  const found = lastCheckpoint?.key === key ? lastCheckpoint : await Found.at(thread, key);
  return found?.record.channels ?? {};
}

async function neverPut(
  thread: Thread,
  namespace: string,
  versions: Map<string, Version>,
): Promise<Map<string, Version>> {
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
