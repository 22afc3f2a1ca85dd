// Keeps the async functions that share an agent from passing each other's conditions. The agent has
// one received version of a key, which the coordinator checks. This refuses an `if_unchanged` if
// another caller has moved that version on since its own caller's read.
//
// A read stays with its caller's async context. Where a write has none, as in a browser, reads of
// its key that overlapped are taken for different callers, and any of them may be the writer's.

import { pause } from "./cancellation.js";
import { parseCursor, type Position } from "./cursors.js";
import { Conflict, WaggleError } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import type { JsonObject } from "./json.js";
import { writesOf } from "./received_versions.js";
import { RecentMap } from "./recent_map.js";

const KEYS_MAX = 100_000;
const READS_OF_CALLER = 1_024;
const UNUSED_READ_TIME = 5_000;
const OUTDATED_POLL = 5;

interface Read {
  readonly of: CallerReads;
  readonly name: string;
  readonly isPattern: boolean;
  /** It includes the agent's writes up to this one. */
  turn: number;
  /** Infinity until it has its reply. */
  revision: number;
  absent?: boolean;
  madeAt?: number;
  wasRefused?: boolean;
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

function enter(read: Read): Read {
  let reads = context?.getStore();
  if (reads?.read.of === read.of && reads.read.name === read.name) reads = reads.earlier;
  if (reads && reads.count >= 2 * READS_OF_CALLER)
    reads = [...latestFirst(reads)].slice(0, READS_OF_CALLER).reduceRight(withRead, undefined);
  context?.enterWith(withRead(reads, read));
  return read;
}

export class CallerReads {
  private turn = 0;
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
    for (const { key, if_unchanged, base } of writes) {
      const refusal = if_unchanged && base === undefined && this.refusalOf(key as string);
      if (refusal) return refusal;
    }
    for (const write of writes) this.noteWrite(write);
    // It may receive any key.
    if (writes.length === 0 && op !== "task_done") this.begin("*", true);
    return call();
  }

  /** The caller takes a change, which may be of any key. Call the result when it has it. */
  follow(): () => void {
    const read = this.begin("*", true);
    return () => (read.turn = this.turn);
  }

  /** The caller has read this key from a local copy. */
  add(key: string, record: JsonObject | undefined, at: Position): void {
    const latest = context?.getStore()?.read;
    if (latest?.revision === at.revision && latest.turn === this.turn && this.covers(latest, key))
      return;
    Object.assign(this.begin(key, false), { revision: at.revision, absent: !record });
  }

  /** The same for all keys of a pattern. */
  addListing(pattern: string, at: Position): void {
    this.begin(pattern, true).revision = at.revision;
  }

  private begin(name: string, isPattern: boolean): Read {
    return enter({ of: this, name, isPattern, turn: this.turn, revision: Infinity });
  }

  private covers({ of, name, isPattern }: Read, key: string): boolean {
    return of === this && (isPattern ? matchesKey(name, key) : name === key);
  }

  private ownRead(key: string): Read | undefined {
    return latestFirst(context?.getStore()).find((read) => this.covers(read, key));
  }

  private async read<T>({ key, keys, glob }: JsonObject, call: () => Promise<T>): Promise<T> {
    const names = [key ?? keys ?? []].flat().map(String);
    const reads = names.map((name) => this.begin(name, false));
    const unused = reads.map((read) => this.addUnused(read));
    if (names.length === 0) reads.push(this.begin(String(glob || "*"), true));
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
      }
    }
  }

  private unusedOf(key: string): Unused | undefined {
    const unused = this.unused.get(key);
    for (const read of unused?.reads ?? []) {
      if (performance.now() - read.madeAt! < UNUSED_READ_TIME) break;
      unused!.reads.delete(read);
    }
    if (unused?.reads.size === 0) unused.overlap = false;
    return unused;
  }

  private addUnused(read: Read): Unused {
    const unused = this.unusedOf(read.name) ?? { reads: new Set(), loading: 0, overlap: false };
    unused.overlap ||= unused.loading++ > 0;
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

  private refusalOf(key: string): Promise<never> | undefined {
    const error = () =>
      new Conflict(
        `another async function of this agent has written '${key}', or read a newer version, ` +
          "since this one read it; read it and write again",
      );
    const [own, unused] = [this.ownRead(key), this.unusedOf(key)];
    // The caller may have read the key again in a function whose context does not return to it.
    const wasRepeated =
      own?.wasRefused && unused?.reads.values().some(({ madeAt }) => madeAt! > own.madeAt!);
    if (own && !wasRepeated) {
      unused?.reads.delete(own);
      if (!this.isOutdated(own, key)) return undefined;
      Object.assign(own, { wasRefused: true, madeAt: performance.now() });
      return Promise.reject(error());
    }
    if (!unused?.overlap) return undefined;
    const finished = () =>
      [...(this.unusedOf(key)?.reads ?? [])].filter(({ revision }) => revision < Infinity);
    const anyOutdated = () => finished().some((read) => this.isOutdated(read, key));
    const isRefused = anyOutdated();
    // It uses up the latest, so that the oldest still counts if that is another caller's.
    unused.reads.delete(finished().at(-1)!);
    if (!isRefused) return undefined;
    // If it read again before the others have written, it would be refused again.
    return (async () => {
      while (anyOutdated()) await pause(OUTDATED_POLL);
      throw error();
    })();
  }

  private noteWrite({ op, key: name, field }: JsonObject): void {
    const key = name as string;
    const own = this.ownRead(key);
    const overwrites = (op === "put" || op === "delete") && field === undefined;
    const isCurrent = own && (overwrites || !this.isOutdated(own, key));
    this.writtenAt.set(key, ++this.turn);
    if (!isCurrent) return;
    this.unused.get(key)?.reads.delete(own);
    const read = own.isPattern ? enter({ ...own, name: key, isPattern: false }) : own;
    Object.assign(read, { turn: this.turn, wasRefused: false });
    if (overwrites) read.revision = Math.max(read.revision, this.newestOf(key)?.version ?? 0);
  }
}
