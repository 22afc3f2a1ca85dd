// What a run needs to be resumed, kept in memory because its thread can expire during a node.

import { randomUUID } from "node:crypto";

import { NotFound } from "waggle-swarm";

import { type Loaded, putCheckpoint, putWrites } from "./checkpoints.js";
import type { Typed } from "./chunks.js";
import type { CheckpointRecord, Version } from "./records.js";
import type { Loss, Thread } from "./thread.js";

type Value = Typed | Promise<Typed>;

/** A checkpoint, or pending writes of it. */
interface Entry {
  namespace: string;
  id: string;
  writeAgain(thread: Thread): Promise<void>;
  /** The run may end after it without another checkpoint. */
  mayPause?: boolean;
  versions?: Record<string, Version>;
  /** A node may change the objects themselves. */
  serialized?: Map<string, Value>;
}

/** The latest checkpoints of a run and its subgraphs, with their pending writes. */
export class Journal {
  /** Each commit names it in the thread's key. */
  writer: string = randomUUID();
  hasSaved = false;
  /** That key's version; undefined outside a run or an update. */
  private start: number | undefined;
  private entries: Entry[] = []; // oldest first
  private lost: Entry[] = [];
  private loss: Loss | undefined;
  private hasLoaded = false;
  private wasLost = false;

  /** Call it before the first read. Forks are meant to diverge, so they are one writer. */
  async begin(thread: Thread, isFork: boolean): Promise<void> {
    if (this.start !== undefined) return;
    [this.start] = await thread.connection.versions(thread.key);
    if (isFork) this.writer = "fork";
  }

  /** True if the thread's last commit is another writer's, and this run has not read it. */
  isOvertaken(version: number, writer: string | undefined): boolean {
    return this.start !== undefined && this.start !== version && writer !== this.writer;
  }

  add(entry: Entry): void {
    const prefix = entry.namespace && `${entry.namespace}|`;
    const isNeeded = (old: Entry) => old.id >= entry.id || !`${old.namespace}|`.startsWith(prefix);
    if (entry.versions) this.entries = this.entries.filter(isNeeded);
    this.entries.push(entry);
  }

  /** Adds the checkpoint that a run starts from. */
  addLoaded(head: CheckpointRecord, loaded: Loaded): void {
    const [{ namespace, id }, serialized] = [head, new Map(loaded.channels)];
    const channels = Object.entries(head.channels);
    const versions = Object.fromEntries(channels.map(([name, one]) => [name, one.version]));
    const serialize = async (name: string) => serialized.get(name);
    const given = { ...loaded, head, versions, changed: versions, serialize, isNew: true };
    async function writeAgain(thread: Thread): Promise<void> {
      for (const write of loaded.writes)
        await putWrites(thread, { namespace, id, task: write.task }, [write], false);
      await putCheckpoint(thread, given);
    }
    this.hasLoaded = true;
    this.entries.push({ namespace, id, writeAgain, versions, serialized });
  }

  /** The values of that checkpoint which still have these versions. */
  unchanged(id: string | null, versions: Record<string, Version>): [string, Value][] {
    const old = this.entries.find((one) => one.id === id && one.versions);
    return [...(old?.serialized ?? [])].filter(([name]) => old!.versions![name] === versions[name]);
  }

  async markLost(cause: () => Promise<Loss>): Promise<void> {
    this.loss = this.entries.length > 0 ? await cause() : undefined;
    this.lost = [...this.entries];
    this.wasLost = this.hasLoaded;
  }

  async checkNeverLost(thread: Thread): Promise<void> {
    if (this.hasLoaded && (!(await thread.exists()) || this.wasLost)) throw lostError(thread);
  }

  checkResumable(thread: Thread, id: string): void {
    if (this.loss !== "expired" && this.lost.some((one) => one.id === id)) throw lostError(thread);
  }

  checkRootResumable(thread: Thread): void {
    if (this.loss === "deleted" && !thread.ttl) return; // the run may still finish and be saved
    for (const { namespace, id } of this.entries) if (!namespace) this.checkResumable(thread, id);
  }

  /** Newest first, so that a checkpoint appears with its writes and its subgraphs. */
  async restore(thread: Thread): Promise<void> {
    if (this.loss !== "expired") return;
    if (this.lost.length === 0 || !this.entries.some((one) => one.mayPause)) return;
    for (const entry of this.lost.splice(0).reverse())
      if (this.entries.includes(entry)) await entry.writeAgain(thread);
  }
}

function lostError({ name }: Thread): NotFound {
  return new NotFound(
    `thread '${name}' has expired or was deleted during this run; start a new run, and use ` +
      "hold() to keep the thread during a run",
  );
}
