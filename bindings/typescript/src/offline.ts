// What an agent with a storage does differently: it queues its writes, each with the versions that
// the application had seen, and keeps its copies and refused writes.

import { abortable, pause } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { parseCursor, type Position } from "./cursors.js";
import { Rejected, Stale, WaggleError } from "./errors.js";
import type { AgentEvent } from "./events.js";
import { OPERATIONS, type Write } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import { IndexedDbStore } from "./indexed_db.js";
import { cloneJson, type JsonObject, sizeOf } from "./json.js";
import type { OpenCopy } from "./local_copy.js";
import { type Membership, ownerOf, type Session } from "./membership.js";
import type { OpenWrites } from "./open_writes.js";
import { Outboxes } from "./outboxes.js";
import { PendingView } from "./pending_view.js";
import { entriesOf, hasPosition, Moment, type QueuedWrite } from "./queued_write.js";
import { RefusedWrites } from "./refused_writes.js";
import { fieldOf, membersReplaced } from "./replay.js";
import { type Shown, ShownVersions } from "./shown_versions.js";
import { SqliteStore } from "./sqlite_store.js";
import { type RowChange, Storage, storageFailure } from "./storage.js";
import type { Uploads } from "./uploads.js";

const FORMAT = 1;
const IDENTITY = "identity";
const TEND_INTERVAL = 2_000;
const FAMILY_DIGITS = 6; // the end of an epoch, which restores keep
const READ_DOCUMENT_MAX = 2 ** 16;
// A task's work repeats these itself, and must learn when it has to stop.
const OF_RUNNING_TASKS = new Set<OperationName>(["task_charge", "task_set_step", "task_spawn"]);

/** Whose storage it is. */
interface Identity {
  format: number;
  owner?: string;
  swarm?: string;
  family?: string;
}

export interface OfflineOwner {
  readonly connection: Connection;
  readonly membership: Membership;
  readonly uploads: Uploads;
  readonly openWrites: OpenWrites;
  isOnline(): boolean;
  emit(event: AgentEvent): void;
}

function openStorage(name: string): Storage {
  if (typeof name !== "string" || !name)
    throw new Rejected("`storage` must be a name or a directory");
  const hasFiles = Object(globalThis).process?.getBuiltinModule;
  return new Storage(hasFiles ? new SqliteStore(name) : new IndexedDbStore(name));
}

function fieldKey(key: string, args: JsonObject): string {
  return `${key}\0${JSON.stringify(fieldOf(args))}`;
}

export class Offline {
  readonly outboxes: Outboxes;
  readonly view: PendingView;
  readonly refused: RefusedWrites;
  /** What the application has last seen of each key. Its own writes count without being noted. */
  readonly seen = new ShownVersions();
  readonly copies = new Set<OpenCopy>();
  private readonly storage: Storage;
  private identity: Identity = { format: FORMAT };
  private unstored: WaggleError | undefined; // of a write that nobody has waited for
  private storing: Promise<unknown> | undefined;
  private unreported = 0; // refusals
  private mayHaveLost = true;
  private announced: number | undefined; // the count in the last event "pending"
  private isAnnouncing = false;

  private constructor(
    private readonly owner: OfflineOwner,
    private readonly name: string,
  ) {
    const storage = (this.storage = openStorage(name));
    const onChange = (write: QueuedWrite) => {
      if (write.result?.revision) this.notePosition(write.result);
      this.view.onChange(write);
      this.announce();
    };
    this.outboxes = new Outboxes(
      { ...owner, storage, onChange, onRefusal: this.onRefusal.bind(this) },
      name,
    );
    this.view = new PendingView(this.outboxes);
    this.refused = new RefusedWrites(storage, this.outboxes);
  }

  static async open(
    owner: OfflineOwner,
    name: string,
    wanted: { id?: string; swarm?: string },
  ): Promise<Offline> {
    let offline: Offline | undefined;
    try {
      offline = new Offline(owner, name);
      const [row] = await offline.storage.store.read(IDENTITY);
      if (row) offline.identity = JSON.parse(row[1]);
      if (offline.identity.format > FORMAT)
        throw new Rejected(`the storage '${name}' is of a later release; upgrade this package`);
      offline.checkIdentity(wanted.id, wanted.swarm);
      await offline.outboxes.open();
      return offline;
    } catch (error) {
      await offline?.outboxes.close();
      throw error instanceof WaggleError ? error : storageFailure(error);
    }
  }

  /** The names from the last time that the agent was connected. */
  get known(): Pick<Identity, "owner" | "swarm"> {
    return this.identity;
  }

  get pending(): number {
    return this.outboxes.all.reduce((count, { state }) => count + state.pending, 0);
  }

  static queues(op: OperationName, { ephemeral, final, value }: JsonObject): boolean {
    const isStream =
      value instanceof Blob ||
      Symbol.asyncIterator in Object(value) ||
      value instanceof ReadableStream;
    return OPERATIONS[op]?.queued && !ephemeral && !final && !isStream && !OF_RUNNING_TASKS.has(op);
  }

  /** Throws if the stored writes are not meant for this membership. */
  onJoin({ agent, swarm, epoch }: Session, acceptsNewStore = false): void {
    const family = epoch!.slice(-FAMILY_DIGITS);
    this.checkIdentity(agent, swarm);
    if (family !== (this.identity.family ?? family) && !acceptsNewStore)
      throw new Stale(
        `the storage '${this.name}' belongs to another coordinator's store; to continue with this one, pass acceptNewStore`,
      );
    this.identity = { format: FORMAT, owner: ownerOf(agent), swarm, family };
    this.outboxes.own.save([IDENTITY, JSON.stringify(this.identity)]);
  }

  /** Until the agent is closed, it looks for lost writes and for those of closed tabs. */
  async tend(): Promise<void> {
    const { connection, membership, isOnline } = this.owner;
    const { outboxes } = this;
    let checked: Session | undefined;
    for (
      ;
      !connection.closed.aborted;
      await pause(checked ? TEND_INTERVAL : 50, connection.closed)
    ) {
      const [session, { epoch }] = [membership.latest, membership.writes];
      if (!session || !epoch || !isOnline()) continue;
      try {
        if (session !== checked || outboxes.own.state.checkedIn !== epoch || this.mayHaveLost) {
          const { resend } = await outboxes.checkHistory(outboxes.own);
          this.mayHaveLost = await this.refused.resendLost(resend);
        }
        await outboxes.tendOthers(epoch);
      } catch {
        this.mayHaveLost = true; // tried again next time
      }
      checked = session;
    }
  }

  /** `bases` are found from what the application has seen, unless they are given. */
  add(op: OperationName, args: JsonObject, bases?: JsonObject[]): QueuedWrite {
    const { membership, openWrites, isOnline } = this.owner;
    const entries = entriesOf(op, args);
    bases ??= entries.map((entry) => this.baseOf(entry));
    const write = this.outboxes.own.add({ op, args, bases, madeAt: Date.now() });
    if (isOnline()) write.madeIn = membership.latest;
    // One wait covers all writes of this turn.
    if (!this.storing) {
      this.storing = openWrites.track(write.keys[0] ?? op, this.storage.saved());
      queueMicrotask(() => (this.storing = undefined));
    }
    return write;
  }

  write(op: OperationName, args: JsonObject, signal?: AbortSignal): Write<JsonObject> {
    const write = this.add(op, args);
    const { stored, settled } = (write.moments = {
      stored: Moment.create(),
      settled: Moment.create(),
    });
    return Object.assign(signal ? abortable(settled, signal) : settled, { stored });
  }

  async waitStored(): Promise<void> {
    await this.storage.saved();
    const { unstored } = this;
    this.unstored = undefined;
    if (unstored) throw unstored;
  }

  /** Resolves when the writes so far are settled. */
  async settled(): Promise<void> {
    await Promise.all(
      this.outboxes.all.flatMap(({ writes }) => writes.map((write) => write.ended())),
    );
  }

  copyOf(key: string): OpenCopy | undefined {
    return [...this.copies].find(({ pattern }) => matchesKey(pattern, key));
  }

  /** Takes the reply to a read that the application gets. */
  noteRead(op: OperationName, args: JsonObject, reply: JsonObject): void {
    if (!OPERATIONS[op].receives || args.at !== undefined || args.keys_only || !reply.cursor)
      return;
    const at = parseCursor(String(reply.cursor));
    const isWhole = reply.records && !reply.more && !args.after;
    if (isWhole && op === "list") this.seen.addListing(String(args.glob ?? "*"), at);
    for (const record of (reply.records as JsonObject[] | undefined) ?? [reply])
      this.noteRecord(record, at);
  }

  noteRecord(record: JsonObject, at: Position): void {
    const { key, version, type, value, field, ephemeral, deleted } = record;
    if (ephemeral || typeof key !== "string") return;
    // The application may change the value that it has got.
    const document =
      type === "json" && sizeOf(value) <= READ_DOCUMENT_MAX ? { value: cloneJson(value!) } : {};
    const kept =
      version === undefined || deleted ? undefined : ({ version, type, ...document } as JsonObject);
    this.seen.add(field === undefined ? key : fieldKey(key, record), kept, at);
    this.notePosition(at);
  }

  private notePosition(at: Position): void {
    const { state } = this.outboxes.own;
    if (at.epoch === state.latest?.epoch && at.revision > state.latest.revision) state.latest = at;
  }

  private checkIdentity(agent: string | undefined, swarm: string | undefined): void {
    const { owner, swarm: own } = this.identity;
    if ((agent && owner && ownerOf(agent) !== owner) || (swarm && own && swarm !== own))
      throw new Rejected(
        `the storage '${this.name}' belongs to agent '${owner}' of swarm '${own}'; give each its own`,
      );
  }

  private lastSeen(entry: JsonObject): Shown | undefined {
    const key = entry.key as string;
    const whole = this.seen.lookUp(key) ?? this.copyOf(key)?.confirmed(key);
    const field =
      entry.field === undefined ? undefined : this.seen.lookUp(fieldKey(key, entry), false);
    return field && field.at.revision > (whole?.at.revision ?? -1) ? field : whole;
  }

  private baseOf(entry: JsonObject): JsonObject {
    const [key, { op }, { own }] = [entry.key as string, entry, this.outboxes];
    const seen = this.lastSeen(entry);
    const at = seen?.at ?? own.state.latest;
    const base: JsonObject = at?.revision ? { cursor: `${at.epoch}@${at.revision}` } : {};
    if (!seen) {
      const namesVersion = (entry.base ?? entry.as_of) !== undefined;
      const needsRead = entry.if_unchanged || (hasPosition(entry) && !this.owner.isOnline());
      if (needsRead && !namesVersion)
        throw new Rejected(`this ${op} needs a local copy or an earlier read of '${key}'`);
      // From now on the application knows the value.
      if ((op === "put" || op === "delete") && entry.field === undefined)
        this.seen.add(key, undefined, at ?? parseCursor(""));
      return { ...base, unread: true };
    }
    const { record } = seen;
    if (!record) base.absent = true;
    if (hasPosition(entry)) {
      const isReplaced = own
        .writesOf(key)
        .some(
          (one) =>
            (one.result?.revision ?? Infinity) > at!.revision &&
            one.op !== "insert" &&
            one.op !== "erase",
        );
      if (/^(shared-text|list)$/.test(String(record?.type)) && !isReplaced) base.counted = true;
    }
    if (op === "put" && entry.field === undefined) return base;
    const shown =
      !record || (record.type === "json" && "value" in record)
        ? this.view.of(key, record, at!.revision)
        : undefined;
    if (shown?.type !== "json") return base;
    const [document, names] = [shown.value!, membersReplaced(entry)];
    const isObject = Object(document) === document && !Array.isArray(document);
    const members =
      isObject &&
      names?.flatMap((name) =>
        Object.hasOwn(document as object, name) ? [[name, Object(document)[name]]] : [],
      );
    return { ...base, document: cloneJson(members ? Object.fromEntries(members) : document) };
  }

  /** A refusal is kept, unless its caller is there to get it and has had no outage to outlast. */
  private onRefusal(write: QueuedWrite, error: WaggleError): RowChange | undefined {
    const { moments } = write;
    if (!write.isStored) {
      if (!moments || moments.stored.isAwaited || moments.settled.isAwaited) return undefined;
      if (!this.unstored) this.owner.connection.reportLoss(error);
      return void (this.unstored ??= error);
    }
    if (moments?.settled.isAwaited && write.isPrompt(this.owner.membership)) return undefined;
    this.mayHaveLost ||= error.reason === "lost";
    if (this.unreported++ === 0)
      void this.storage.saved().then(() => {
        const count = this.unreported;
        this.unreported = 0;
        const text = `${count} of the queued writes failed, and refusedList() has them; the first: ${error.message}`;
        this.owner.emit({ event: "refused", count, text });
      });
    return this.refused.rowFor(write, error);
  }

  private announce(): void {
    if (this.isAnnouncing) return;
    this.isAnnouncing = true;
    void pause(0).then(() => {
      this.isAnnouncing = false;
      const { pending } = this;
      if (pending !== this.announced)
        this.owner.emit({ event: "pending", count: (this.announced = pending) });
    });
  }
}
