// Keeps the async functions that share an agent from passing each other's conditions. The agent has
// one received version of a key, which the coordinator checks. This refuses an `if_unchanged` if
// another caller has moved that version on since its own caller's read.
//
// A read stays with its caller's async context. Where a write has none, as in a browser, reads of
// its key that overlapped are taken for different callers, and any of them may be the writer's.

import { pause } from "./cancellation.js";
import { parseCursor, type Position } from "./cursors.js";
import { Conflict, Rejected, WaggleError } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import { type Json, type JsonObject, sameJson } from "./json.js";
import { writesOf } from "./received_versions.js";
import { RecentMap } from "./recent_map.js";
import { fieldOf } from "./replay.js";

const KEYS_MAX = 100_000;
const READS_OF_CALLER = 1_024;
const UNUSED_READ_TIME = 5_000;
const OUTDATED_POLL = 5;

interface Read {
  readonly of: CallerReads;
  readonly name: string;
  readonly isPattern: boolean;
  /** Of a pattern that was not read completely: the keys that it has delivered. */
  keys?: ReadonlySet<string>;
  /** If only this field was read. */
  field?: string[];
  /** It includes the agent's writes up to this one. */
  turn: number;
  /** Infinity until it has its reply. */
  revision: number;
  absent?: boolean;
  madeAt?: number;
  /** The number of reads that had begun when a write based on it was refused. */
  refusedAfter?: number;
}

/** A caller's reads, the latest first. */
interface Reads {
  readonly read: Read;
  readonly earlier: Reads | undefined;
  readonly count: number;
}

/** The reads of one key that no write has followed yet. */
interface Unused {
  readonly reads: Set<Read>;
  loading: number;
  overlap: boolean;
  refusedAt?: number;
  /** The reads since the last write, including those that a later one has replaced. */
  count: number;
  /** How many reads of any key had begun when a write may have meant any of several. */
  ambiguousAfter?: number;
}

/** The newest version that the agent has received of a key, unless that is its own write. */
export type NewestOf = (key: string) => { version: number; deleted: boolean } | undefined;

interface Context {
  getStore(): Reads | undefined;
  enterWith(reads: Reads): void;
}

const hooks = Object(globalThis).process?.getBuiltinModule?.("node:async_hooks");
const context: Context | undefined = hooks && new hooks.AsyncLocalStorage();

function* latestFirst(reads: Reads | undefined): Generator<Read> {
  for (; reads; reads = reads.earlier) yield reads.read;
}

function withRead(earlier: Reads | undefined, read: Read): Reads {
  return { read, earlier, count: (earlier?.count ?? 0) + 1 };
}

function isRecent(time = -Infinity): boolean {
  return performance.now() - time < UNUSED_READ_TIME;
}

function keysOf(records: Json | undefined): Set<string> {
  return new Set(((records ?? []) as JsonObject[]).map(({ key }) => String(key)));
}

function enter(read: Read): Read {
  let reads = context?.getStore();
  const isRepeated = reads?.read.of === read.of && reads.read.name === read.name;
  if (isRepeated && !read.keys && !read.field) reads = reads!.earlier;
  if (reads && reads.count >= 2 * READS_OF_CALLER)
    reads = [...latestFirst(reads)].slice(0, READS_OF_CALLER).reduceRight(withRead, undefined);
  context?.enterWith(withRead(reads, read));
  return read;
}

export class CallerReads {
  private turn = 0;
  private reads = 0;
  private readonly writtenAt = new RecentMap<number>(KEYS_MAX);
  private readonly unused = new RecentMap<Unused>(KEYS_MAX);

  constructor(private readonly newestOf: NewestOf) {}

  /** Call it from the application's own call, before anything is awaited. */
  run<T>(op: OperationName, args: JsonObject, call: () => Promise<T>): Promise<T> {
    if (!OPERATIONS[op]?.receives || args.at !== undefined || args.keys_only || args.ephemeral)
      return call();
    if (/^(tree|node)_/.test(op)) return call();
    if (OPERATIONS[op].reads) return this.read(args, call);
    const writes = writesOf(op, args).filter(({ key }) => typeof key === "string");
    for (const write of writes) {
      const isChecked = write.if_unchanged && write.base === undefined;
      const refusal = isChecked && this.refusalOf(write);
      if (refusal) return refusal;
    }
    for (const write of writes) this.noteWrite(write);
    return call();
  }

  /** The caller takes an event. Call the result with it. */
  follow(): (event: unknown) => void {
    const read = this.begin("*", true, { keys: new Set() });
    return (event) => Object.assign(read, { turn: this.turn, keys: keysOf(Object(event).changes) });
  }

  /** The caller has read this key from a local copy. */
  add(key: string, record: JsonObject | undefined, at: Position): void {
    const latest = context?.getStore()?.read;
    const isListed = latest?.isPattern && latest.revision === at.revision;
    if (isListed && latest.turn === this.turn && this.covers(latest, key)) return;
    Object.assign(this.begin(key, false), { revision: at.revision, absent: !record });
  }

  /** The same for all keys of a pattern. */
  addListing(pattern: string, at: Position): void {
    this.begin(pattern, true).revision = at.revision;
  }

  private begin(name: string, isPattern: boolean, extent?: Pick<Read, "keys" | "field">): Read {
    this.reads++;
    return enter({ of: this, name, isPattern, turn: this.turn, revision: Infinity, ...extent });
  }

  private covers({ of, name, isPattern, keys }: Read, key: string): boolean {
    return of === this && (keys?.has(key) ?? (isPattern ? matchesKey(name, key) : name === key));
  }

  /** The read of another field counts only if there is no better one. */
  private ownRead(write: JsonObject): Read | undefined {
    let other: Read | undefined;
    for (const read of latestFirst(context?.getStore())) {
      if (!this.covers(read, write.key as string)) continue;
      if (!read.field || sameJson(read.field, fieldOf(write))) return read;
      other = read;
    }
    return other;
  }

  private async read<T>(args: JsonObject, call: () => Promise<T>): Promise<T> {
    const { key, keys, glob, field, after, limit } = args;
    const names = [key ?? keys ?? []].flat().map(String);
    const reads = names.map((name) =>
      this.begin(name, false, field === undefined ? {} : { field: fieldOf(args) }),
    );
    const unused = reads.map((read) => this.addUnused(read));
    const isPage = after !== undefined || limit !== undefined;
    if (names.length === 0)
      reads.push(this.begin(String(glob || "*"), true, isPage ? { keys: new Set() } : {}));
    let reply: JsonObject | undefined;
    try {
      return (reply = Object(await call()));
    } catch (error) {
      if (error instanceof WaggleError) reply = error.reply as JsonObject;
      throw error;
    } finally {
      for (const [index, read] of reads.entries()) {
        if (reply?.cursor) read.revision = parseCursor(String(reply.cursor)).revision;
        else unused[index]?.reads.delete(read);
        read.absent = (Object(reply?.records)[index] ?? reply)?.exists === false;
        if (unused[index]) unused[index].loading--;
        else if (reply?.more || after !== undefined) read.keys = keysOf(reply?.records);
        else if (reply?.records) delete read.keys;
      }
    }
  }

  private unusedOf(key: string): Unused | undefined {
    const unused = this.unused.get(key);
    for (const read of unused?.reads ?? []) {
      if (isRecent(read.madeAt)) break;
      unused!.reads.delete(read);
    }
    // The refused callers are about to read again, perhaps one after the other.
    if (unused?.reads.size === 0 && !isRecent(unused.refusedAt)) unused.overlap = false;
    return unused;
  }

  private addUnused(read: Read): Unused {
    const unused = this.unusedOf(read.name) ?? {
      reads: new Set(),
      loading: 0,
      overlap: false,
      count: 0,
    };
    unused.overlap ||= unused.loading++ > 0;
    unused.count = unused.reads.size > 0 ? unused.count + 1 : 1;
    if (!unused.overlap) unused.reads.clear();
    unused.reads.add(Object.assign(read, { madeAt: performance.now() }));
    this.unused.set(read.name, unused);
    return unused;
  }

  private isOutdated(read: Read, key: string): boolean {
    const newest = this.newestOf(key);
    const stillAbsent = newest?.deleted && (read.absent || read.isPattern);
    return (
      (this.writtenAt.get(key) ?? 0) > read.turn ||
      (!!newest && newest.version > read.revision && !stillAbsent)
    );
  }

  private refusalOf(write: JsonObject): Promise<never> | undefined {
    const key = write.key as string;
    const error = () =>
      new Conflict(
        `this agent has written '${key}', or received a newer version, since this async function ` +
          "read it; read it and write again",
        { key, conflict: "version_mismatch" },
      );
    const [own, unused] = [this.ownRead(write), this.unusedOf(key)];
    // The caller may have read the key again in a function whose context does not return to it.
    if (own && this.reads <= (own.refusedAfter ?? Infinity)) {
      unused?.reads.delete(own);
      if (!this.isOutdated(own, key)) return undefined;
      own.refusedAfter = this.reads;
      return Promise.reject(error());
    }
    if (!unused?.overlap) return context && unused && this.refusalOfBorrowed(key, unused);
    const finished = () =>
      [...(this.unusedOf(key)?.reads ?? [])].filter(({ revision }) => revision < Infinity);
    const anyOutdated = () => finished().some((read) => this.isOutdated(read, key));
    const isRefused = anyOutdated();
    // It uses up the latest, so that the oldest still counts if that is another caller's.
    unused.reads.delete(finished().at(-1)!);
    if (!isRefused) return undefined;
    // If it read again before the others have written, it would be refused again.
    return (async () => {
      unused.refusedAt = performance.now();
      while (anyOutdated()) await pause(OUTDATED_POLL);
      throw error();
    })();
  }

  /** Several reads and then several writes, each in another context, may be of several callers. */
  private refusalOfBorrowed(key: string, unused: Unused): Promise<never> | undefined {
    if (unused.ambiguousAfter === this.reads)
      return Promise.reject(
        new Rejected(
          `several async functions have read '${key}', and others write it, so if_unchanged ` +
            "cannot tell which read is meant; read and write in the same one, or use if_version",
        ),
      );
    unused.ambiguousAfter = unused.reads.size > 0 && unused.count > 1 ? this.reads : undefined;
    return undefined;
  }

  private noteWrite(write: JsonObject): void {
    const [key, own] = [write.key as string, this.ownRead(write)];
    const overwrites = (write.op === "put" || write.op === "delete") && write.field === undefined;
    const isCurrent = own && (overwrites || !this.isOutdated(own, key));
    this.writtenAt.set(key, ++this.turn);
    const unused = this.unused.get(key);
    if (unused) unused.count = 0;
    if (!isCurrent) return;
    unused?.reads.delete(own);
    const read = own.isPattern
      ? enter({ ...own, name: key, isPattern: false, keys: undefined })
      : own;
    Object.assign(read, { turn: this.turn, refusedAfter: undefined });
    if (overwrites) read.revision = Math.max(read.revision, this.newestOf(key)?.version ?? 0);
  }
}
