// Deletes some of a thread's checkpoints, and then everything that only they used.

import { Conflict } from "waggle-swarm";

import { addUsedChunks, DamagedCheckpoint } from "./chunks.js";
import { compareText } from "./keys.js";
import { type CheckpointRecord, references, type ThreadRecord } from "./records.js";
import type { Thread } from "./thread.js";

const ATTEMPTS = 5;

/** Takes the checkpoints of one namespace, newest first, and returns those that stay. */
export type Selector = (records: CheckpointRecord[]) => CheckpointRecord[];

export const keepAll: Selector = (records) => records;

/** A delta channel is rebuilt from the writes of the ancestors since its last full value. */
export const keepLatest: Selector = (records) => {
  const byId = new Map(records.map((record) => [record.id, record]));
  let incomplete = [...new Set(records.flatMap(({ deltas }) => deltas))];
  const kept = new Set<CheckpointRecord>();
  for (let record = records[0]; record && !kept.has(record);) {
    const { channels, parent } = record;
    kept.add(record);
    incomplete = incomplete.filter((name) => channels[name]?.value === null);
    record = incomplete.length > 0 && parent ? byId.get(parent) : undefined;
  }
  return [...kept];
};

/**
 * Starts over if the thread is written meanwhile, and throws Conflict if that goes on. `abandoned`
 * has the ids of checkpoints that will not arrive if they have not yet.
 */
export async function prune(thread: Thread, keep: Selector, abandoned?: Set<string>) {
  for (let attempt = 1; ; attempt++) {
    try {
      const [version] = await thread.connection.versions(thread.key);
      if (!version) return await thread.clear();
      const unused = await unusedKeys(thread, keep, abandoned);
      // Without the generation key, no writer counts on a chunk that it has seen.
      if (unused.length > 0)
        await thread.deleteKeys([thread.generationKey, ...unused], { [thread.key]: version });
      return;
    } catch (error) {
      // A concurrent prune looks like damage.
      const mayPass = error instanceof Conflict || error instanceof DamagedCheckpoint;
      if (!mayPass || attempt === ATTEMPTS) throw error;
    }
  }
}

/** Checkpoints come first and the newest of them first, so all that remain are whole. */
async function unusedKeys(thread: Thread, keep: Selector, abandoned?: Set<string>) {
  async function* readAll<Kind extends ThreadRecord>(glob: string) {
    for await (const stored of thread.connection.scan(thread.folder + glob)) {
      const own = new Set<string>(); // the chunks of the record itself
      yield { ...(await thread.parse<Kind>(stored, own)), own, key: stored.key };
    }
  }
  const [used, unused] = [new Set<string>(), [] as string[]];
  async function use(record: ThreadRecord & { own: Set<string> }): Promise<void> {
    for (const hash of record.own) used.add(hash);
    for (const one of references(record)) await addUsedChunks(used, one, thread.fetchChunks);
  }

  const checkpoints = await Array.fromAsync(readAll<CheckpointRecord>("checkpoint/*"));
  const namespaces = Map.groupBy(checkpoints, ({ namespace }) => namespace);
  const keptIds = new Map<string, Set<string>>();
  for (const [namespace, records] of namespaces) {
    records.sort((a, b) => compareText(b.id, a.id));
    const kept = new Set(keep(records).map(({ id }) => id));
    keptIds.set(namespace, kept);
    for (const record of records)
      if (kept.has(record.id)) await use(record);
      else unused.push(record.key);
  }
  for await (const record of readAll("writes/*")) {
    // A task's writes can arrive before their checkpoint.
    const isEarly = compareText(record.id, namespaces.get(record.namespace)?.[0]?.id ?? "") > 0;
    if ((isEarly && !abandoned?.has(record.id)) || keptIds.get(record.namespace)?.has(record.id))
      await use(record);
    else unused.push(record.key);
  }
  for await (const key of thread.ownKeys("chunk/*"))
    if (!used.has(key.slice(key.lastIndexOf("/") + 1))) unused.push(key);
  return unused;
}
