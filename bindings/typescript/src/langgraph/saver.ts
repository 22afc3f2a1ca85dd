// LangGraph's checkpointer interface.

import { isDeepStrictEqual } from "node:util";

import type { RunnableConfig } from "@langchain/core/runnables";
import {
  BaseCheckpointSaver,
  type ChannelVersions,
  type Checkpoint,
  type CheckpointListOptions,
  type CheckpointMetadata,
  type CheckpointPendingWrite,
  type CheckpointTuple,
  ERROR,
  getCheckpointId,
  INTERRUPT,
  maxChannelVersion,
  type PendingWrite,
  type SerializerProtocol,
  TASKS,
  WRITES_IDX_MAP,
} from "@langchain/langgraph-checkpoint";
import { type ClientOptions, Denied, type Duration, Rejected, WaggleError } from "waggle-swarm";

import { Found, inOrder, type Loaded, newestKeys, putCheckpoint } from "./checkpoints.js";
import { putWrites, readWrites, sortedKeys, type Write } from "./checkpoints.js";
import { DamagedCheckpoint, type Typed } from "./chunks.js";
import { Connection, type Keys } from "./connection.js";
import type { HeldThread, Run, ThreadHoldOptions } from "./holds.js";
import { Holds, isUpdating, withUpdate } from "./holds.js";
import { compareText, keyName, textOf } from "./keys.js";
import { keepAll, keepLatest, prune } from "./pruning.js";
import type { CheckpointHead, Version } from "./records.js";
import { ignoreConflict, KnownThreads, Thread } from "./thread.js";

export interface SaverOptions extends ClientOptions {
  /** The prefix of all keys; "langgraph/" by default. */
  prefix?: string;
  serde?: SerializerProtocol;
  /** A thread that this saver wrote last expires after this time without writes. */
  threadTtl?: Duration;
}

export interface ThreadInfo {
  threadId: string;
  /** The time of its last write. */
  updatedAt: Date;
}

/** A thread's id, or the config of a run. */
export type ThreadOrConfig = string | RunnableConfig;

// LangGraph exports this type only in its later versions.
interface ChannelHistory {
  writes: CheckpointPendingWrite[];
  seed?: unknown;
}

function threadId(thread: ThreadOrConfig): string {
  if (Array.isArray(thread)) throw new Rejected("expected one thread id, not a list");
  const id = typeof thread === "object" ? thread?.configurable?.thread_id : thread;
  if (id === undefined || id === null)
    throw new Rejected("the config needs a thread: { configurable: { thread_id: ... } }");
  return String(id);
}

function namespaceOf(config: RunnableConfig): string {
  return config.configurable?.checkpoint_ns ?? "";
}

function configOf({ thread, namespace }: CheckpointHead, id: string): RunnableConfig {
  return { configurable: { thread_id: thread, checkpoint_ns: namespace, checkpoint_id: id } };
}

/** Keeps checkpoints in a swarm. It connects at the first call. */
export class WaggleSaver extends BaseCheckpointSaver {
  private readonly connection: Connection;
  private readonly holds: Holds;
  private readonly cache = new KnownThreads();
  /** LangGraph asks for the history of the checkpoint that it has just read. */
  private readonly returned = new WeakMap<RunnableConfig, Found>();
  private readonly threadTtl: Duration | undefined;

  constructor({ prefix, serde, threadTtl, ...options }: SaverOptions) {
    super(serde);
    this.threadTtl = threadTtl ?? undefined;
    if (this.threadTtl !== undefined && !(parseFloat(`${threadTtl}`) > 0))
      throw new Rejected(`threadTtl must be a duration above 0; got ${JSON.stringify(threadTtl)}`);
    this.connection = new Connection(options, prefix);
    this.holds = new Holds(options);
  }

  /** Releases the threads that are held. */
  async close(): Promise<void> {
    await this.connection.client.close();
    await this.holds.close();
  }

  /**
   * Makes `work` the only writer of a thread. Waits up to `wait` for another hold. For a run in
   * progress, or a hold that is waiting, it waits up to 10 s in all if `wait` is shorter. Then it
   * throws Conflict.
   *
   * If this process dies or is paused, the thread is free after `ttl`, and later writes of `work`
   * throw Denied. It ends once its runs' saves are done, and throws if the latest run failed to save.
   */
  async hold<T>(
    thread: ThreadOrConfig,
    work: (held: HeldThread) => T | Promise<T>,
    options?: ThreadHoldOptions,
  ): Promise<T> {
    if (typeof work !== "function")
      throw new Rejected("hold() takes a thread, a function and then options");
    return this.holds.hold(this.thread(thread).key, work, options);
  }

  async getTuple(config: RunnableConfig): Promise<CheckpointTuple | undefined> {
    if (config.configurable?.thread_id === undefined) return undefined;
    const run = this.holds.bindRun(this.thread(config).key, config);
    const isUpdate = run.namespace === undefined && isUpdating();
    run.isUpdate ||= isUpdate;
    return run.track(this.readTuple(config, run, isUpdate));
  }

  private async readTuple(config: RunnableConfig, run: Run, isUpdate: boolean) {
    const [{ journal, namespace }, thread] = [run, this.thread(config)];
    if (namespace === "" || isUpdate) {
      const isFork = !!getCheckpointId(config);
      await this.holds.awaitTurn(thread.key, config, run);
      await journal.begin(thread, isFork);
      if (isFork)
        run.newest = (await newestKeys(thread, namespaceOf(config), 1).next()).value ?? "";
    }
    const result = await this.read(config, async (found) => {
      const loaded = await found.load();
      if (loaded) journal.addLoaded(found.record, loaded);
      const tuple = loaded && (await this.tuple(found, loaded));
      if (tuple && isUpdate) {
        tuple.config = withUpdate(tuple.config, run);
        tuple.parentConfig &&= withUpdate(tuple.parentConfig, run); // a copy is saved under it
      }
      if (tuple) this.returned.set(tuple.config, found);
      return tuple;
    });
    // A subgraph may have had checkpoints if it resumes, or if its namespace names no task.
    if (
      !result &&
      namespace &&
      (config.configurable!.__pregel_resuming || !namespace.includes(":"))
    )
      await journal.checkNeverLost(thread);
    return result;
  }

  /** Like LangGraph's own walk along the ancestors, but with a few requests for all. */
  override async getDeltaChannelHistory(options: { config: RunnableConfig; channels: string[] }) {
    const { config, channels } = options;
    const result = new Map<string, ChannelHistory>(channels.map((name) => [name, { writes: [] }]));
    if (channels.length > 0 && config.configurable?.thread_id !== undefined) {
      const read = (found: Found) => found.history(channels);
      const known = this.returned.get(config);
      const isSame = known && isDeepStrictEqual(config, configOf(known.record, known.record.id));
      const reading = async () => (isSame && (await read(known))) || this.read(config, read);
      const history = await this.holds.runOf(this.thread(config).key, config).track(reading());
      for (const [name, seed] of history?.seeds ?? [])
        result.get(name)!.seed = await this.serde.loadsTyped(...seed);
      for (const write of await this.pending(history?.writes ?? []))
        result.get(write[1])!.writes.push(write);
    }
    return Object.fromEntries(result);
  }

  async *list(
    config: RunnableConfig,
    { before, filter, limit = Infinity }: CheckpointListOptions = {},
  ): AsyncGenerator<CheckpointTuple> {
    const { checkpoint_id: id, checkpoint_ns: namespace } = config?.configurable ?? {};
    const bound = before && getCheckpointId(before);
    if (limit <= 0) return;
    const keys = await this.candidates(config, bound || undefined);
    for await (const found of inOrder(this.connection, keys, this.named)) {
      if (!found || (id && found.record.id !== id)) continue;
      if (namespace !== undefined && found.record.namespace !== namespace) continue;
      if (bound && compareText(found.record.id, bound) >= 0) continue;
      const loaded = (await this.matches(found, filter)) && (await found.load());
      if (!loaded) continue;
      yield await this.tuple(found, loaded);
      if (--limit <= 0) return;
    }
  }

  /** Lists threads in a fixed order. To continue a listing, pass its last id as `after`. */
  async *listThreads({ after, limit = Infinity }: { after?: string; limit?: number } = {}) {
    const { connection } = this;
    const folder = `${connection.prefix}thread/`;
    const start = after === undefined ? undefined : this.thread(after).key;
    if (limit <= 0) return;
    for await (const stored of connection.scan(`${folder}*`, { after: start, page: 256 })) {
      const name = stored.key.slice(folder.length);
      if (name.includes("/")) continue; // it belongs to another prefix
      const id = textOf(name) ?? (await this.storedId(this.named(name)));
      if (id === undefined) continue;
      yield { threadId: id, updatedAt: new Date(stored.committed_at!) } as ThreadInfo;
      if (--limit <= 0) return;
    }
  }

  async put(
    config: RunnableConfig,
    checkpoint: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions: ChannelVersions,
  ): Promise<RunnableConfig> {
    const { channel_values: values = {}, ...rest } = checkpoint;
    const { run_id: runId, counters_since_delta_snapshot: deltas } = Object(metadata);
    const head = {
      thread: threadId(config),
      namespace: namespaceOf(config),
      id: checkpoint.id,
      parent: config.configurable?.checkpoint_id || null,
      run: runId ? String(runId) : null,
      deltas: Object.keys(deltas ?? {}),
    };
    // An update that found no checkpoint got no config to carry its run, so it begins again here.
    if (!head.parent && metadata?.source !== "fork" && isUpdating()) {
      const thread = this.thread(config);
      const run = this.holds.runOf(thread.key, config);
      run.isUpdate = true;
      await run.journal.begin(thread, false);
      if (await this.read(config, async () => true)) thread.refuseOvertaken(run);
      config = withUpdate(config, run);
    }
    const versions = { ...checkpoint.channel_versions };
    const serialized = new Map<string, Typed | Promise<Typed>>();
    const serialize = async (channel: string) => {
      if (Object.hasOwn(values, channel) && !serialized.has(channel))
        serialized.set(channel, this.serde.dumpsTyped(values[channel]));
      return serialized.get(channel);
    };
    await this.save(config, head.id, async (thread, run) => {
      const keyOf = (id: string | null) => thread.checkpointKey(head.namespace, id ?? "");
      const isBehind = keyOf(head.id) < keyOf(head.parent) || keyOf(head.id) < run.newest;
      if (isBehind && (run.namespace === head.namespace || run.isUpdate))
        throw new Rejected(
          `thread '${thread.name}' has a checkpoint from a later time than this machine's clock; ` +
            "synchronize the clocks of its writers",
        );
      // The run goes on while this call waits, and may change the objects.
      const [dumped, dumpedMetadata] = await Promise.all([
        this.serde.dumpsTyped(rest),
        this.serde.dumpsTyped(metadata),
        ...Object.keys(newVersions ?? versions).map(serialize),
      ]);
      for (const [name, value] of run.journal.unchanged(head.parent, versions))
        if (name in values && !serialized.has(name)) serialized.set(name, value);
      const given = {
        head,
        checkpoint: dumped,
        metadata: dumpedMetadata,
        versions,
        changed: newVersions ?? versions,
        serialize,
        isNew: run.namespace !== undefined || metadata?.source === "update",
      };
      await putCheckpoint(thread, given, () => {
        if (head.namespace) run.journal.checkRootResumable(thread);
      });
      run.saved = head.id;
      run.early.delete(head.id);
      const writeAgain = (into: Thread) => putCheckpoint(into, given);
      // At a subgraph's breakpoint, its parents write nothing.
      run.journal.add({ ...head, writeAgain, mayPause: !!head.namespace, versions, serialized });
      await run.journal.restore(thread);
    });
    return configOf(head, head.id);
  }

  async putWrites(config: RunnableConfig, writes: PendingWrite[], task: string, path = "") {
    const id = getCheckpointId(config);
    if (!id) throw new Rejected("putWrites() needs a checkpoint_id in config.configurable");
    await this.save(config, id, async (thread, run) => {
      const serialized = await Promise.all(
        writes.map(async ([channel, value], at): Promise<Write> => {
          const index = Object.hasOwn(WRITES_IDX_MAP, channel) ? WRITES_IDX_MAP[channel]! : at;
          return { task, path, index, channel, value: await this.serde.dumpsTyped(value) };
        }),
      );
      const head = { namespace: namespaceOf(config), id, task };
      if (serialized.length > 0) await putWrites(thread, head, serialized);
      if (id > run.saved) run.early.add(id);
      const channels = serialized.map(({ channel }) => channel);
      const writeAgain = (into: Thread) => putWrites(into, head, serialized, false);
      run.journal.add({ ...head, writeAgain, mayPause: channels.includes(INTERRUPT) });
      if (channels.includes(INTERRUPT)) run.journal.checkResumable(thread, id);
      // Cancelling a run does not bring its thread back.
      if (!channels.includes(ERROR)) await run.journal.restore(thread);
    });
  }

  /** Versions are numbers, except in a thread that was copied from a saver that uses text. */
  override getNextVersion(current: string): string;
  override getNextVersion(current: number | undefined): number;
  override getNextVersion(current: Version | undefined): Version {
    if (typeof current !== "string") return (current ?? 0) + 1;
    const later = current.replace(/^\d+/, (n) => `${BigInt(n) + 1n}`.padStart(n.length, "0"));
    if (later > current) return later;
    throw new Rejected(
      `cannot continue the channel version ${JSON.stringify(current)}; expected a number, or ` +
        "text that starts with a zero-padded one",
    );
  }

  /** Throws Denied while another run holds the thread. */
  async deleteThread(id: string): Promise<void> {
    await this.thread(id).delete();
  }

  /**
   * Keeps the latest checkpoint of each namespace. Throws Conflict at a thread that is held, or
   * whose run does not end within 10 s.
   */
  async prune(ids: string | readonly string[]): Promise<void> {
    for (const thread of [ids].flat().map((id) => this.thread(id))) {
      // The claim protects a run that has started from an old checkpoint.
      const run = () => prune(thread, keepLatest);
      await (this.holds.runOf(thread.key).block ? run() : this.holds.hold(thread.key, run));
    }
  }

  /**
   * Frees expired threads, and what interrupted writes, deletions and prunes have left. It disturbs
   * no run, and skips a thread that is being written. If it cannot read a thread, it throws after
   * the others.
   */
  async sweep(): Promise<void> {
    const folder = `${this.connection.prefix}data/`;
    let failure: Error | undefined;
    for (let after: string | undefined; ;) {
      const next = await this.connection.keys(`${folder}*`, { after, page: 1 }).next();
      if (next.done) break;
      const thread = this.named(next.value.slice(folder.length).split("/")[0]!);
      await prune(thread, keepAll).catch((error) => {
        if (error instanceof DamagedCheckpoint || error instanceof Denied) failure ??= error;
        else ignoreConflict(error);
      });
      after = [next.value, `${thread.folder}~`].sort(compareText)[1];
    }
    if (failure) throw failure;
  }

  private thread(thread: ThreadOrConfig): Thread {
    return this.named(keyName(threadId(thread)), typeof thread === "object" ? thread : undefined);
  }

  private readonly named = (name: string, config?: RunnableConfig): Thread =>
    new Thread(
      this.connection,
      this.cache,
      name,
      (key) => this.holds.runOf(key, config),
      this.threadTtl,
    );

  /** Frees what a refused write has left, because that may be what fills the swarm. */
  private async save(
    config: RunnableConfig,
    id: string,
    write: (thread: Thread, run: Run) => Promise<void>,
  ): Promise<void> {
    const thread = this.thread(config);
    const run = this.holds.runOf(thread.key, config);
    try {
      await run.save(() => write(thread, run));
      if (run.isUpdate && id === run.saved) this.holds.passOn(run, id);
    } catch (error) {
      if (!(error instanceof WaggleError)) throw error;
      const abandoned = run.early;
      run.early = new Set();
      if ((thread.hasLooseChunks || abandoned.size > 0) && error.code !== "unavailable")
        await prune(this.named(thread.name), keepAll, abandoned).catch(() => undefined);
      throw error;
    }
  }

  /** Reads from the config's checkpoint, or from the latest if it names none. */
  private async read<T>(config: RunnableConfig, read: (found: Found) => Promise<T | undefined>) {
    const [thread, namespace] = [this.thread(config), namespaceOf(config)];
    const id = getCheckpointId(config);
    // Repeats until no deletion or replacement comes between the reads.
    while (true) {
      let found;
      if (id) {
        found = await Found.at(thread, thread.checkpointKey(namespace, id));
        if (!found) return undefined;
      } else {
        const keys = newestKeys(thread, namespace, 2);
        const newest = await inOrder(this.connection, keys, this.named).next();
        found = newest.done ? undefined : newest.value;
        // Unlike a listing, exists() fails without the permission.
        if (!found && (!(await thread.exists()) || newest.done)) return undefined;
      }
      const result = found && (await read(found));
      if (result) return result;
    }
  }

  private async storedId({ folder }: Thread): Promise<string | undefined> {
    const keys = this.connection.keys(`${folder}checkpoint/*`, { page: 2 });
    for await (const found of inOrder(this.connection, keys, this.named))
      if (found) return found.record.thread;
    return undefined;
  }

  private async candidates(config: RunnableConfig, before?: string): Promise<Keys> {
    const { thread_id: id, checkpoint_ns: namespace, checkpoint_id } = config?.configurable ?? {};
    if (id === undefined) return sortedKeys(this.connection, `${this.connection.prefix}data/*/`);
    const thread = this.thread(config);
    if (!(await thread.exists())) return [];
    if (namespace === undefined) return sortedKeys(this.connection, thread.folder);
    if (checkpoint_id) return [thread.checkpointKey(namespace, checkpoint_id)];
    return newestKeys(thread, namespace, 256, before);
  }

  private async matches(found: Found, filter: Record<string, unknown> = {}): Promise<boolean> {
    const wanted = Object.entries(filter ?? {});
    if (wanted.length === 0) return true;
    const serialized = await found.metadata();
    const metadata = serialized && (await this.serde.loadsTyped(...serialized));
    return !!metadata && wanted.every(([name, value]) => isDeepStrictEqual(metadata[name], value));
  }

  private async tuple({ thread, record }: Found, loaded: Loaded): Promise<CheckpointTuple> {
    const checkpoint: Checkpoint = await this.serde.loadsTyped(...loaded.checkpoint);
    const values = [];
    for (const [name, value] of loaded.channels)
      values.push([name, await this.serde.loadsTyped(...value)]);
    checkpoint.channel_values = Object.fromEntries(values);
    if (checkpoint.v < 4 && record.parent) {
      // Checkpoints before version 4 leave their pending sends in the parent's writes.
      const writes = await this.pending(await readWrites(thread, record.namespace, record.parent));
      const versions = Object.values(checkpoint.channel_versions);
      checkpoint.channel_values[TASKS] = writes.flatMap(([, channel, value]) =>
        channel === TASKS ? [value] : [],
      );
      checkpoint.channel_versions[TASKS] = versions.length ? maxChannelVersion(...versions) : 1;
    }
    return {
      config: configOf(record, record.id),
      checkpoint,
      metadata: await this.serde.loadsTyped(...loaded.metadata),
      ...(record.parent && { parentConfig: configOf(record, record.parent) }),
      pendingWrites: await this.pending(loaded.writes),
    };
  }

  private pending(writes: Write[]): Promise<CheckpointPendingWrite[]> {
    return Array.fromAsync(writes, async ({ task, channel, value }) => {
      return [task, channel, await this.serde.loadsTyped(...value)];
    });
  }
}
