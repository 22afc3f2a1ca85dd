// Numbers writes, stores them, and has the membership send them until they are settled. Each names
// what its author had seen and when, so it means the same whichever membership sends it.
//
// A stored outbox is a log of rows with new writes and results. Invariants:
// 1. A write is sent only once it is stored, so that no number is used twice.
// 2. A result is confirmed only once it is stored, so that the coordinator has it until then.
// Settled writes stay in the log for a while, for copies that lag and in case of a restore.

import type { Call } from "./call_lines.js";
import { backOff } from "./cancellation.js";
import type { Connection } from "./connection.js";
import type { Position } from "./cursors.js";
import { isTemporary, Overloaded, Rejected, Timeout, WaggleError } from "./errors.js";
import { type JsonObject, parseJson, stringify } from "./json.js";
import type { Membership } from "./membership.js";
import { QueuedWrite, type StoredWrite } from "./queued_write.js";
import { rebuildEdits, type Rebuilt } from "./rebuilt_edits.js";
import { newOutboxId } from "./recovery.js";
import { padded, type Part, type RowChange, type Storage } from "./storage.js";
import { mayBeLarge, type Uploads } from "./uploads.js";
import { valueOf } from "./values.js";

export const STATES = "outbox/";
const PENDING_MAX = 100_000;
const PENDING_BYTES_MAX = 256 * 2 ** 20;
const SETTLED_BYTES_MAX = 16 * 2 ** 20;
const SETTLED_TIME = 2 * 86_400_000;
// Each refusal rebuilds all edits behind it, so a long queue with many refusals is given up.
const REBUILDS_MAX = 100_000;
const REFUSED: Position = { epoch: "", revision: 0 };

/** What other tabs need to know of an outbox. Times are by Date.now(). */
export interface OutboxState {
  readonly id: string;
  next: number;
  pending: number;
  usedAt: number;
  /** The latest position in the swarm's history that it has heard of. */
  latest?: Position;
  /** The epoch whose history has all of its settled writes. */
  checkedIn?: string;
  /** The refusals that the application has not been told of, and the message of the first. */
  unreported?: { count: number; first: string };
  /** It only sends refused writes again, and is never a tab's own. */
  resends?: boolean;
  /** When each of its copies and texts was last stored. */
  journals: Record<string, number>;
}

interface LogRow {
  writes: StoredWrite[];
  results: [number: number, epoch: string, revision: number, settledAt: number][];
}

export interface OutboxOwner {
  readonly connection: Connection;
  readonly membership: Membership;
  readonly uploads: Uploads;
  readonly storage?: Storage;
  /** A write was added or settled, or has failed. */
  onChange?(write: QueuedWrite): void;
  onCommit?(write: QueuedWrite, reply: JsonObject, seen?: JsonObject[]): void;
  /** Returns the row that keeps a refused write, if any. */
  onRefusal?(write: QueuedWrite, error: WaggleError): RowChange | undefined;
}

export class Outbox implements Part {
  /** It is the one that this tab writes to. */
  isOwn = false;
  /** This process has looked for its lost writes, so the old ones may go. */
  isChecked = false;
  /** The writes whose results are not stored, in order. */
  private readonly open = new Set<QueuedWrite>();
  private readonly byKey = new Map<string, QueuedWrite[]>();
  private readonly overwritesByKey = new Map<string, QueuedWrite[]>();
  private readonly log: { key: string; writes: QueuedWrite[] }[] = [];
  private nextRow = 0;
  private pendingBytes = 0;
  private settledBytes = 0;
  private unsaved = {
    writes: [] as QueuedWrite[],
    results: [] as QueuedWrite[],
    rows: [] as RowChange[],
  };
  private lacksRoom = false;
  private rebuilds = 0; // since it was last empty

  constructor(
    private readonly owner: OutboxOwner,
    readonly state: OutboxState = {
      id: newOutboxId(),
      next: 0,
      pending: 0,
      usedAt: 0,
      journals: {},
    },
  ) {
    // A storage that was restored from a backup then does not use its later numbers again.
    state.next = Math.max(state.next, Date.now());
    state.pending = 0;
  }

  get isDrained(): boolean {
    return this.open.size === 0;
  }

  /** The pending and the retained writes, in order. */
  get writes(): QueuedWrite[] {
    return [...new Set([...this.log.flatMap((row) => row.writes), ...this.open])];
  }

  keys(): Iterable<string> {
    return this.byKey.keys();
  }

  writesOf(key: string): readonly QueuedWrite[] {
    return this.byKey.get(key) ?? [];
  }

  lastOverwriteOf(key: string): QueuedWrite | undefined {
    return this.overwritesByKey.get(key)?.findLast(({ result }) => result?.revision !== 0);
  }

  /** The caller must hold the outbox's lock. */
  async load(): Promise<void> {
    const all = new Map<number, QueuedWrite>();
    for (const [key, text] of await this.owner.storage!.store.read(`${this.state.id}/log/`)) {
      const row = parseJson(text) as unknown as LogRow;
      const writes = row.writes.map((stored) => new QueuedWrite(this, stored));
      for (const write of writes) all.set(write.number, write);
      for (const [number, epoch, revision, settledAt] of row.results)
        Object.assign(all.get(number) ?? {}, { result: { epoch, revision }, settledAt });
      this.log.push({ key, writes });
      this.nextRow = Number(key.slice(key.lastIndexOf("/") + 1)) + 1;
    }
    for (const write of all.values()) {
      write.noteStored();
      this.index(write);
      if (write.result) this.settledBytes += write.bytes;
      else this.send(write, true);
    }
  }

  /** `rows` are changed in the commit that stores the write. */
  add(made: Omit<StoredWrite, "number" | "after">, ...rows: RowChange[]): QueuedWrite {
    const { state, owner } = this;
    if (state.pending >= PENDING_MAX || this.pendingBytes >= PENDING_BYTES_MAX)
      throw new Overloaded(`the outbox is full: ${state.pending} writes are pending`);
    if (this.open.size === 0) this.rebuilds = 0;
    const write = new QueuedWrite(this, { ...made, number: state.next++, after: undefined });
    for (const key of write.positional) {
      const [earlier] = this.lastOpen(key, 1);
      if (earlier) write.after = Math.max(write.after ?? 0, earlier.number);
    }
    this.index(write);
    if (owner.storage) {
      this.unsaved.writes.push(write);
      this.unsaved.rows.push(...rows);
      owner.storage.save(this);
    } else {
      write.noteStored();
    }
    this.send(write, false);
    owner.onChange?.(write);
    return write;
  }

  /** Refuses the settled writes that a restore has undone. */
  markLost(writes: QueuedWrite[]): void {
    const error = new WaggleError("a restore has undone this write", {
      code: "stale",
      reason: "lost",
    });
    for (const write of writes) {
      write.lostAt = `${write.result!.epoch}@${write.result!.revision}`;
      this.noteResult(write, REFUSED, error);
    }
  }

  /** Stores its state, with these rows. */
  save(...rows: RowChange[]): void {
    this.unsaved.rows.push(...rows);
    this.owner.storage!.saveSoon(this);
  }

  /** Ends the waits for the writes that are not settled. */
  close(): void {
    const fate = this.owner.storage ? "stays in the storage" : "may be lost";
    const error = new Timeout(`the agent closed, and the write ${fate}`, { code: "unknown" });
    for (const write of this.open) if (!write.result) write.noteOutcome(error);
  }

  take(changes: RowChange[]): (error?: WaggleError) => void {
    const { state, unsaved } = this;
    this.unsaved = { writes: [], results: [], rows: [] };
    const [writes, { results }] = [unsaved.writes.filter((write) => this.open.has(write)), unsaved];
    const key = `${state.id}/log/${padded(this.nextRow++)}`;
    const row: LogRow = {
      writes: writes.map((write) => write.toStored()),
      results: results.map(({ number, result, settledAt }) => [
        number,
        result!.epoch,
        result!.revision,
        settledAt,
      ]),
    };
    const addsRow = writes.length + results.length > 0;
    const pruned = this.log.slice(0, this.prunableRows());
    if (addsRow || this.isOwn) state.usedAt = Date.now();
    for (const old of pruned) changes.push([old.key]);
    for (const other of unsaved.rows) changes.push(other);
    if (addsRow) changes.push([key, stringify(row)]);
    changes.push([STATES + state.id, stringify(state)]);
    return (error) => {
      this.lacksRoom = !!error;
      if (error) return this.onFailure(unsaved, error);
      // The last commit of a page may have overlapped this one.
      const count = pruned.length > 0 ? this.log.indexOf(pruned.at(-1)!) + 1 : 0;
      this.forget(this.log.splice(0, count).flatMap((old) => old.writes));
      if (addsRow) this.log.push({ key, writes });
      for (const write of results) this.open.delete(write);
      for (const write of writes) write.noteStored();
      this.owner.membership.sendReady();
    };
  }

  private onFailure({ writes, results, rows }: Outbox["unsaved"], error: WaggleError): void {
    for (const write of writes) if (!write.result) this.settle(write, error);
    // Without its write, a refusal that is being sent again must stay where it is.
    const kept = rows.filter(([, value]) => value !== undefined);
    this.unsaved.results = [...results, ...this.unsaved.results];
    this.unsaved.rows = [...kept, ...this.unsaved.rows];
    if (results.length + kept.length > 0) this.save();
  }

  private prunableRows(): number {
    let [count, bytes] = [0, this.settledBytes];
    for (const { writes } of this.log) {
      const isOld =
        this.isChecked && writes.every(({ settledAt }) => settledAt + SETTLED_TIME < Date.now());
      const mustGo = isOld || bytes > SETTLED_BYTES_MAX || this.lacksRoom;
      if (!mustGo || writes.some((write) => this.open.has(write))) break;
      for (const write of writes) bytes -= write.bytes;
      count++;
    }
    return count;
  }

  private index(write: QueuedWrite): void {
    for (const key of write.keys)
      for (const lists of write.overwrites(key) ? [this.byKey, this.overwritesByKey] : [this.byKey])
        if (!lists.get(key)?.push(write)) lists.set(key, [write]);
  }

  /** The last writes of a key that have no result, the latest first. */
  private lastOpen(key: string, count: number): QueuedWrite[] {
    const [writes, open] = [this.writesOf(key), [] as QueuedWrite[]];
    for (let at = writes.length - 1; at >= 0 && open.length < count; at--) {
      if (writes[at]!.result?.revision) break;
      if (!writes[at]!.result) open.push(writes[at]!);
    }
    return open;
  }

  private forget(writes: QueuedWrite[]): void {
    const gone = new Set(writes);
    for (const write of writes) this.settledBytes -= write.bytes;
    for (const key of new Set(writes.flatMap((write) => write.keys)))
      for (const lists of [this.byKey, this.overwritesByKey]) {
        const rest = lists.get(key)?.filter((write) => !gone.has(write));
        if (rest?.length) lists.set(key, rest);
        else lists.delete(key);
      }
  }

  private send(write: QueuedWrite, mayHaveRun: boolean): void {
    const { membership, storage } = this.owner;
    const { number, madeAt, op, bases, after } = write;
    const [id, stored] = [this.state.id, !!storage];
    let args = mayBeLarge(op, write.args) ? undefined : write.args;
    let upload: Promise<void> | undefined;
    // The coordinator refuses an edit only along a chain of `after`, so it waits for other writes.
    const awaited = write.keys.flatMap((key) => {
      const [, previous, earlier] = this.lastOpen(key, 3);
      if (write.positional.includes(key))
        return earlier && previous!.after !== earlier.number ? [earlier] : [];
      // An edit that is rebuilt is sent again, and no later write of its key may have passed it.
      return previous?.counted && previous.after ? [previous] : [];
    });
    const call: Call = {
      line: () => {
        const confirmed = this.open.values().next().value!.number - 1;
        const isAged = !write.wasAlwaysOnline(membership) || write.args.expires !== undefined;
        const age_ms = isAged ? Math.max(Date.now() - madeAt, 0) : undefined;
        const outbox = {
          id,
          number,
          confirmed,
          after,
          stored,
          age_ms,
          lost_at: write.lostAt,
          bases,
        };
        return { ...args, op, outbox } as JsonObject;
      },
      isReady: () => {
        if (awaited.some(({ result }) => !result)) return false;
        if (write.isStored && !args)
          upload ??= this.upload(write).then((small) => ((args = small), membership.sendReady()));
        return write.isStored && !!args;
      },
      settle: (outcome, seen, epoch) => {
        if (!(outcome instanceof WaggleError)) this.owner.onCommit?.(write, outcome, seen);
        this.settle(write, outcome, epoch);
      },
      numbered: {
        outbox: id,
        stored,
        number,
        madeAt,
        op,
        key: write.args.key as string | undefined,
      },
      repeatable: true,
      name: write.keys[0] ?? op,
    };
    write.withdraw = () => void membership.withdraw(call);
    this.open.add(write);
    this.state.pending++;
    this.pendingBytes += write.bytes;
    membership.send(call, mayHaveRun);
  }

  /** Returns the arguments of a put with a stub in place of a large value. */
  private async upload(write: QueuedWrite): Promise<JsonObject | undefined> {
    const { uploads, connection } = this.owner;
    const { base64, ...args } = write.args;
    const whole = {
      ...args,
      key: write.keys[0]!,
      value: valueOf({ type: "", base64, value: args.value }),
    };
    for (let failures = 1; !connection.closed.aborted && !write.result; failures++) {
      try {
        return await uploads.put(whole, undefined, async (small) => small);
      } catch (error) {
        if (!isTemporary(error) && !write.result)
          return void this.settle(write, error as WaggleError);
      }
      await backOff(failures, connection.closed);
    }
    return undefined;
  }

  private settle(write: QueuedWrite, outcome: JsonObject | WaggleError, epoch?: string): void {
    if (!(outcome instanceof WaggleError)) {
      // A condition `if_mine` names this number.
      const reply = { ...outcome, incarnation: this.state.id, seq: write.number };
      const result = {
        epoch: epoch ?? this.owner.membership.writes.epoch!,
        revision: Number(outcome.revision),
      };
      return this.end(write, result, reply);
    }
    // The positions of the edits behind it depend on its effect.
    const dependents = new Set<QueuedWrite>();
    const keys = new Set(write.keys);
    for (const key of keys)
      for (const later of this.writesOf(key)) {
        if (later.result || (later.after ?? 0) < write.number) continue;
        dependents.add(later);
        for (const other of later.keys) keys.add(other);
      }
    const isKnown = !(outcome instanceof Timeout) && write.isStored;
    // If the text or list is gone, so are the positions of the later edits.
    const isGone = outcome.reply.conflict === "delete_update" && write.positional.length > 0;
    const sharesFate = (one: QueuedWrite) => !isKnown || (isGone && !!one.bases[0]?.counted);
    const lost = new Set([write, ...dependents.values().filter(sharesFate)]);
    const edits = keys.size === 1 ? dependents.difference(lost) : new Set<QueuedWrite>();
    const rebuilt = this.rebuild(write.keys[0]!, lost, edits);
    const text = `an earlier write that this edit builds on has failed: ${outcome.message}`;
    const consequence = new Rejected(text, { reason: "base_lost" });
    const refused = [write, ...dependents].filter((one) => !rebuilt.has(one));
    // A listener of the first may write again, and must find none of them pending.
    for (const one of [...refused, ...rebuilt.keys()]) one.result = REFUSED;
    for (const [old, changes] of rebuilt) {
      this.remove(old);
      this.noteResult(old, REFUSED, {});
      old.passOn(this.add({ ...old.toStored(), ...changes }));
    }
    for (const one of refused) this.end(one, REFUSED, lost.has(one) ? outcome : consequence);
  }

  /** The changes of the edits, and none for the writes that have waited for them. */
  private rebuild(
    key: string,
    lost: Set<QueuedWrite>,
    edits: Set<QueuedWrite>,
  ): Map<QueuedWrite, Partial<Rebuilt>> {
    if (edits.size === 0) return new Map();
    const writes = this.writesOf(key);
    const rebuilt = rebuildEdits(key, writes, lost, edits);
    const [first] = rebuilt.keys();
    const again = writes
      .slice(first ? writes.indexOf(first) : writes.length)
      .filter((one) => !one.result && (rebuilt.has(one) || !(edits.has(one) || lost.has(one))));
    this.rebuilds += again.length;
    // A group would fall behind the later writes of its other keys.
    if (this.rebuilds > REBUILDS_MAX || again.some(({ keys }) => keys.length > 1)) return new Map();
    return new Map(again.map((one) => [one, rebuilt.get(one) ?? {}]));
  }

  private end(write: QueuedWrite, result: Position, outcome: JsonObject | WaggleError): void {
    this.remove(write);
    this.noteResult(write, result, outcome);
    write.noteOutcome(outcome);
  }

  private remove(write: QueuedWrite): void {
    write.withdraw();
    this.state.pending--;
    this.pendingBytes -= write.bytes;
    this.settledBytes += write.bytes;
    if (!write.isStored || !this.owner.storage) {
      this.open.delete(write);
      this.forget([write]);
    }
  }

  private noteResult(
    write: QueuedWrite,
    result: Position,
    outcome: JsonObject | WaggleError,
  ): void {
    write.result = result;
    write.settledAt = Date.now();
    write.isSettledHere = true;
    const row = outcome instanceof WaggleError ? this.owner.onRefusal?.(write, outcome) : undefined;
    if (this.owner.storage && write.isStored) {
      this.unsaved.results.push(write);
      this.save(...(row ? [row] : []));
    }
    this.owner.onChange?.(write);
  }
}
