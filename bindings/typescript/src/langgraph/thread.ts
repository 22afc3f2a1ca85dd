// The keys of one thread. docs/internals/storage.md explains the layout and why it is safe.

import { randomUUID } from "node:crypto";

import { Conflict, Denied, type Duration, type JsonObject, type KeyRecord } from "waggle-swarm";

import { addUsedChunks, chunkHash, type Chunks, DamagedCheckpoint } from "./chunks.js";
import { type Fetch, join, split } from "./chunks.js";
import { type Connection, ignoreNotFound, type Keys, versionOf } from "./connection.js";
import { digest, ordered } from "./keys.js";
import type { CheckpointRecord, ThreadRecord } from "./records.js";

const FORMAT = 1;
const ATTEMPTS = 100;
const GROUP_BYTES = 384 * 1024; // a group holds 512 KiB, with its keys
const GROUP_KEYS = 250;
const RECORD_BYTES_MAX = 32 * 1024; // a larger record is itself split into chunks
const CACHED_THREADS_MAX = 1024;
const CACHED_CHUNKS_MAX = 200_000;
const THREADS_PER_SWEEP = 8; // so about one folder in eight is an expired thread's, at most
const OWN_KEY = /^(generation$|chunk\/[0-9a-f]{32}$|(checkpoint|writes)\/[0-9a-f]{32}\/)/;

/** How a thread ended. */
export type Loss = "expired" | "deleted" | "unknown";

/** What a thread needs from the run that writes it. */
interface WritingRun {
  failure: unknown;
  readonly isUpdate: boolean;
  readonly block?: { grant: { token: number } };
  readonly journal: {
    readonly writer: string;
    hasSaved: boolean;
    isOvertaken(version: number, writer: string | undefined): boolean;
    markLost(cause: () => Promise<Loss>): Promise<void>;
  };
}

/** What exists for as long as the thread's key and its generation key have these versions. */
export interface Known {
  /** 0 if nothing is known. */
  version: number;
  generation: number;
  /** Of that version. */
  writer?: string;
  chunks: Set<string>;
  lastCheckpoint?: { key: string; record: CheckpointRecord };
  lastWrite: Promise<void>;
}

/** A record to write, and the chunks that its references need. */
export interface Draft {
  key: string;
  record: ThreadRecord;
  chunks: Chunks;
  ifVersion?: number;
}

/** A bounded cache, so that a writer sends only the chunks that are new. */
export class KnownThreads {
  /** A marker key. */
  lastSwept: string | undefined;
  private readonly threads = new Map<string, Known>(); // the least recently used first

  use(name: string): Known {
    const unknown = { version: 0, generation: 0, lastWrite: Promise.resolve() };
    const known = this.threads.get(name) ?? { ...unknown, chunks: new Set() };
    this.threads.delete(name);
    let total = this.threads.values().reduce((sum, { chunks }) => sum + chunks.size, 0);
    for (const [oldest, { chunks }] of this.threads) {
      if (total <= CACHED_CHUNKS_MAX && this.threads.size < CACHED_THREADS_MAX) break;
      this.threads.delete(oldest);
      total -= chunks.size;
    }
    this.threads.set(name, known);
    return known;
  }
}

export class Thread {
  /** It exists while the thread does. */
  readonly key: string;
  readonly folder: string;
  readonly generationKey: string;
  /** A write has committed chunks, but not its record. */
  hasLooseChunks = false;
  /** It exists while the folder may have keys. */
  private readonly markerKey: string;

  constructor(
    readonly connection: Connection,
    private readonly cache: KnownThreads,
    readonly name: string,
    private readonly runOf: (key: string) => WritingRun,
    readonly ttl?: Duration,
  ) {
    this.key = `${connection.prefix}thread/${name}`;
    this.folder = `${connection.prefix}data/${name}/`;
    this.generationKey = `${this.folder}generation`;
    this.markerKey = `${this.folder}not_cleared`;
  }

  checkpointsFolder(namespace: string): string {
    return `${this.folder}checkpoint/${digest(namespace)}/`;
  }

  checkpointKey(namespace: string, id: string): string {
    return this.checkpointsFolder(namespace) + ordered(id);
  }

  writesFolder(namespace: string, id: string): string {
    return `${this.folder}writes/${digest(namespace, id)}/`;
  }

  chunkKey(hash: string): string {
    return `${this.folder}chunk/${hash}`;
  }

  async exists(): Promise<boolean> {
    return (await this.connection.versions(this.key))[0] !== 0;
  }

  readonly fetchChunks: Fetch = async (hashes) => {
    const records = await this.connection.read(hashes.map((hash) => this.chunkKey(hash)));
    const entries = records.map((stored, at): [string, Uint8Array] => {
      checkUnsealed(stored);
      const chunk = Buffer.from(stored.base64 ?? "", "base64");
      if (chunkHash(chunk) !== hashes[at])
        throw this.damaged(stored.key, stored.exists ? "has changed" : "is missing");
      return [hashes[at], chunk];
    });
    return new Map(entries);
  };

  /** Adds the chunks of the record itself, if it has any, to `used`. */
  async parse<Kind extends ThreadRecord>(stored: KeyRecord, used?: Set<string>): Promise<Kind> {
    checkUnsealed(stored);
    const text = String(stored.value).replace(/^[^:]*:[^:]*:/, "");
    if (stored.value !== withChecksum(stored.key, text))
      throw this.damaged(stored.key, "has changed");
    const record = JSON.parse(text);
    if (!record.packed) return record;
    if (used) await addUsedChunks(used, record.packed, this.fetchChunks);
    const [packed] = await join([record.packed], this.fetchChunks);
    return JSON.parse(new TextDecoder().decode(packed![1]));
  }

  /** Commits the new chunks first and the record last. Starts over after a change. */
  write(prepare: (known: Known) => Promise<Draft>): Promise<void> {
    const known = this.cache.use(this.name);
    const run = this.runOf(this.key);
    const write = async () => {
      for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
        if (run.failure) throw run.failure;
        try {
          if (!known.version || run.journal.isOvertaken(known.version, known.writer))
            await this.survey(known);
          await this.send(await prepare(known), known);
          run.journal.hasSaved = true;
          return;
        } catch (error) {
          known.version = 0; // also so that the next write frees expired threads
          if (error instanceof Conflict) continue;
          run.failure ??= error; // before the next write in the queue starts
          throw error;
        }
      }
      throw new Conflict(`thread '${this.name}' changes all the time; write it under hold()`);
    };
    return (known.lastWrite = known.lastWrite.then(write, write));
  }

  /** write() does not retry a run that has failed. */
  refuseOvertaken(run: WritingRun): never {
    const problem = `thread '${this.name}' was written by another run or an update meanwhile`;
    run.failure = hasSavedInput(run)
      ? overtaken(problem)
      : new Conflict(`${problem}; try again, and use hold() to make runs take turns`);
    throw run.failure;
  }

  /** The first commit ends the thread. The rest only frees its keys. */
  async delete(): Promise<void> {
    // A run would restore an expired thread, so an empty one is deleted in its place.
    if (!(await this.exists()) && (await this.whyAbsent()) === "expired")
      await this.survey({}).catch(ignoreConflict);
    // Even a deletion without a condition conflicts with a concurrent write.
    for (let attempt = 1; ; attempt++) {
      try {
        await this.deleteKeys([this.key, this.generationKey]);
        return await this.clear();
      } catch (error) {
        if (!(error instanceof Conflict) || attempt === ATTEMPTS) throw error;
      }
    }
  }

  /** Frees the keys of a deleted thread. A writer that creates it again does this first. */
  async clear(): Promise<void> {
    const [version, marker = 0] = await this.connection.versions(this.key, this.markerKey);
    if (version) return;
    const dependsOn = { [this.key]: 0, [this.markerKey]: marker };
    try {
      await this.deleteKeys(this.ownKeys("*"), dependsOn);
      if (marker) await this.deleteKeys([this.markerKey], dependsOn);
    } catch (error) {
      ignoreConflict(error);
    }
  }

  /** The keys in the folder that a saver has written, except for the marker. */
  async *ownKeys(glob: string): AsyncGenerator<string> {
    for await (const key of this.connection.keys(this.folder + glob))
      if (OWN_KEY.test(key.slice(this.folder.length))) yield key;
  }

  /** In order. These commits hold only deletions, which a full swarm still takes. */
  async deleteKeys(keys: Keys, dependsOn?: Record<string, number>): Promise<void> {
    const entries: JsonObject[] = [];
    const flush = () => this.commit(entries.splice(0), dependsOn).catch(ignoreNotFound);
    for await (const key of keys)
      if (entries.push({ op: "delete", key }) === GROUP_KEYS) await flush();
    if (entries.length > 0) await flush();
  }

  private damaged(key: string, problem: string): DamagedCheckpoint {
    const advice = "restore the key from its history, or delete the thread";
    return new DamagedCheckpoint(
      `thread '${this.name}' is damaged: '${key}' ${problem}; ${advice}`,
    );
  }

  /** Expiry deletes only a thread's key. This looks at the next few folders, in a circle. */
  private async freeExpired(): Promise<void> {
    const { connection, cache } = this;
    const [data, markers] = [`${connection.prefix}data/`, [] as string[]];
    for (const after of [cache.lastSwept ?? this.markerKey, undefined]) {
      const page = THREADS_PER_SWEEP - markers.length;
      if (page === 0) break;
      for await (const key of connection.keys(`${data}*/not_cleared`, { after, page }))
        if (markers.push(key) === THREADS_PER_SWEEP) break;
    }
    cache.lastSwept = markers.at(-1);
    const names = new Set(markers.map((key) => key.slice(data.length).split("/")[0]!));
    const threads = [...names].map((name) => new Thread(connection, cache, name, this.runOf));
    const versions = await connection.versions(...threads.map(({ key }) => key));
    for (const thread of threads.filter((_, at) => !versions[at]))
      await thread.clear().catch((error) => {
        if (!(error instanceof Denied)) throw error;
      });
  }

  private async whyAbsent(): Promise<Loss> {
    if ((await this.connection.versions(this.generationKey))[0]) return "expired";
    const writer = await this.connection.lastWriter(this.key);
    if (writer) return writer === "~coordinator" ? "expired" : "deleted";
    return "unknown";
  }

  /** Another writer, a prune, a revert or a restore may have changed any of it. */
  private async survey(known: Partial<Known>): Promise<void> {
    const stored = await this.connection.read([this.key, this.generationKey]);
    const run = this.runOf(this.key);
    let [version = 0, generation] = stored.map(versionOf);
    let [writer] = String(stored[0]!.value).split(":");
    if (version && run.journal.isOvertaken(version, writer)) this.refuseOvertaken(run);
    if (this.ttl) await this.freeExpired();
    if (!version || !generation) {
      const entries = [this.touch(version)];
      entries.push({ op: "put", key: this.generationKey, value: randomUUID() });
      if (!version) {
        await run.journal.markLost(() => this.whyAbsent());
        await this.clear();
        entries.push({ op: "put", key: this.markerKey, value: "", if_version: 0 });
      }
      version = generation = await this.commit(entries);
      writer = run.journal.writer;
    }
    const keys = await Array.fromAsync(this.ownKeys("chunk/*"));
    const chunks = new Set(keys.map((key) => key.slice(this.chunkKey("").length)));
    Object.assign(known, { version, generation, writer, chunks, lastCheckpoint: undefined });
  }

  private async send({ key, record, chunks, ifVersion }: Draft, known: Known): Promise<void> {
    let text = JSON.stringify(record);
    const isLarge = Buffer.byteLength(text) > RECORD_BYTES_MAX;
    if (isLarge) text = JSON.stringify({ packed: split(["json", Buffer.from(text)], chunks) });
    const entries: JsonObject[] = [];
    let size = 0;
    for (const [hash, chunk] of chunks) {
      if (known.chunks.has(hash)) continue;
      if (size >= GROUP_BYTES || entries.length >= GROUP_KEYS) {
        await this.advance(known, entries.splice(0));
        size = 0;
        this.hasLooseChunks = true;
      }
      const chunkKey = this.chunkKey(hash);
      entries.push({ op: "put", key: chunkKey, base64: chunk.toBase64() });
      size += chunk.length + chunkKey.length;
    }
    const condition: JsonObject = ifVersion === undefined ? {} : { if_version: ifVersion };
    entries.push({ op: "put", key, value: withChecksum(key, text), ...condition });
    await this.advance(known, entries);
    for (const hash of chunks.keys()) known.chunks.add(hash);
    if ("channels" in record) known.lastCheckpoint = isLarge ? undefined : { key, record };
  }

  private async advance(known: Known, entries: JsonObject[]): Promise<void> {
    const dependsOn = { [this.generationKey]: known.generation };
    known.version = await this.connection.detaching(entries, (puts) =>
      this.commit([this.touch(known.version), ...puts], dependsOn),
    );
    known.writer = this.runOf(this.key).journal.writer;
  }

  /** Each commit changes the thread's key, so a claim on that key fences them all. */
  private touch(version: number): JsonObject {
    const expiry: JsonObject = this.ttl ? { ttl: this.ttl } : {};
    const value = `${this.runOf(this.key).journal.writer}:${randomUUID()}`;
    return { op: "put", key: this.key, value, if_version: version, ...expiry };
  }

  private async commit(entries: JsonObject[], dependsOn?: Record<string, number>): Promise<number> {
    const run = this.runOf(this.key);
    const options = { depends_on: dependsOn, token: run.block?.grant.token };
    try {
      return (await this.connection.client.group(entries as never, options)).revision;
    } catch (error) {
      if (!(error instanceof Denied)) throw error;
      if (error.reason === "claimed" && hasSavedInput(run))
        throw overtaken(`another run now holds thread '${this.name}'`);
      const cause = {
        claimed: "another run holds it; use hold() to wait for it",
        stale_token: "this run no longer holds it",
      }[error.reason ?? ""];
      if (!cause) throw error;
      throw new Denied(`cannot write thread '${this.name}': ${cause}`, error.reply);
    }
  }
}

/** True if repeating the run would add its input to the thread twice. */
function hasSavedInput({ journal, isUpdate }: WritingRun): boolean {
  return journal.hasSaved && !isUpdate && journal.writer !== "fork";
}

function overtaken(problem: string): Denied {
  const advice = "this run's earlier steps are saved, so do not repeat its input";
  return new Denied(`${problem}; ${advice}`, { reason: "overtaken" });
}

/** It covers the end of the key, so a record cannot stand in for another. */
function withChecksum(key: string, text: string): string {
  return `${FORMAT}:${digest(key.slice(key.lastIndexOf("/") + 1), text)}:${text}`;
}

function checkUnsealed({ key, type }: KeyRecord): void {
  if (type === "sealed") throw new Denied(`cannot read '${key}': it is sealed with a group key`);
}

export function ignoreConflict(error: unknown): void {
  if (!(error instanceof Conflict)) throw error;
}
