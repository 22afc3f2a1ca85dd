// What an agent with a storage does differently: it queues its writes, each with the versions that
// the application had seen, and keeps its copies and refused writes.

import { abortable, pause } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { isBefore, parseCursor, type Position } from "./cursors.js";
import { Rejected, Stale, WaggleError } from "./errors.js";
import type { AgentEvent } from "./events.js";
import { OPERATIONS, type Write } from "./generated/operations.js";
import type { Membership as Welcome, OperationName, OutboxReply } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import { IndexedDbStore } from "./indexed_db.js";
import { cloneJson, type JsonObject, sameJson, sizeOf } from "./json.js";
import type { OpenCopy } from "./local_copy.js";
import { type Ask, type Membership, ownerOf, type Session } from "./membership.js";
import type { OpenWrites } from "./open_writes.js";
import type { Outbox } from "./outbox.js";
import { Outboxes } from "./outboxes.js";
import { PendingView } from "./pending_view.js";
import { entriesOf, hasPosition, Moment, type QueuedWrite } from "./queued_write.js";
import { outboxRequest } from "./recovery.js";
import { RefusedWrites } from "./refused_writes.js";
import { fieldOf, membersReplaced, replay } from "./replay.js";
import { type Shown, ShownVersions } from "./shown_versions.js";
import { SqliteStore } from "./sqlite_store.js";
import { type RowChange, Storage, storageFailure } from "./storage.js";
import type { Uploads } from "./uploads.js";
import { valueOf } from "./values.js";

const FORMAT = 1;
const IDENTITY = "identity";
const TEND_INTERVAL = 2_000;
const READ_DOCUMENT_MAX = 2 ** 16;
// A task's work repeats these itself, and must learn when it has to stop.
const OF_RUNNING_TASKS = new Set<OperationName>(["task_charge", "task_set_step", "task_spawn"]);

/** Whose storage it is. */
interface Identity {
  format: number;
  owner?: string;
  swarm?: string;
  /** Of the epochs in the swarm's history. */
  families?: string[];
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

/** Only restoring a snapshot changes the end of an epoch. */
function familyOf(epoch: string): string {
  return epoch.slice(-6);
}

function fieldKey(key: string, args: JsonObject): string {
  return `${key}\0${JSON.stringify(fieldOf(args))}`;
}

/** Whether the write removes a part of a set, map or flag that this version lacks. */
function removesNothing(entry: JsonObject, record: JsonObject | undefined): boolean {
  const op = String(entry.op);
  if (!/^(remove|rmfield|off)$/.test(op) && !(op === "delete" && entry.field !== undefined))
    return false;
  if (!record) return true;
  if (record.type === "json" || (record.value ?? record.fields) === undefined) return false;
  const held = { type: String(record.type), value: valueOf(record)! };
  return sameJson(replay(held, op, entry)?.value, held.value);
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
  async onJoin({ agent, swarm, epoch }: Welcome, ask: Ask, acceptsNewStore = false): Promise<void> {
    const known = this.identity.families ?? [];
    this.checkIdentity(agent, swarm);
    if (known.at(-1) === familyOf(epoch!)) return;
    const request = outboxRequest({ outbox: this.outboxes.own.state.id, stored: true });
    const { history } = (await ask(request)) as OutboxReply;
    const families = history
      .filter((one) => /[^0]/.test(one.epoch))
      .map((one) => familyOf(one.epoch));
    if (known.length > 0 && !known.some((one) => families.includes(one)) && !acceptsNewStore)
      throw new Stale(
        `the storage '${this.name}' belongs to another coordinator's store; to continue with this one, pass acceptNewStore`,
      );
    this.identity = { format: FORMAT, owner: ownerOf(agent), swarm, families };
    this.outboxes.own.save([IDENTITY, JSON.stringify(this.identity)]);
  }

  /** Until the agent is closed, it looks for lost writes and for those of closed tabs. */
  async tend(): Promise<void> {
    const { connection, membership, isOnline } = this.owner;
    const { outboxes } = this;
    for (const outbox of outboxes.all)
      if (outbox.state.unreported) void this.reportRefusals(outbox);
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
      this.storing = openWrites.track(write.keys[0] ?? op, this.storage.saved(false));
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
    await this.storage.saved(false);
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

  /** Takes the reply to a call that was not queued. `written` are the versions that it has made. */
  noteRead(
    op: OperationName,
    args: JsonObject,
    reply: JsonObject,
    written: JsonObject[] = [],
  ): void {
    const { receives, reads } = OPERATIONS[op];
    const epoch = this.owner.membership.writes.epoch ?? "";
    if (op === "put" && reply.revision && !reply.merged && !args.ephemeral)
      written = [{ key: args.key!, version: reply.revision, own: true }];
    for (const one of written)
      if (one.own) this.noteRecord(one, { epoch, revision: Number(one.version) });
    if (!receives || !reads || args.at !== undefined || args.keys_only || !reply.cursor) return;
    const at = parseCursor(String(reply.cursor));
    const isWhole = reply.records && !reply.more && !args.after;
    if (isWhole && op === "list") this.seen.addListing(String(args.glob ?? "*"), at);
    for (const record of (reply.records as JsonObject[] | undefined) ?? [reply])
      this.noteRecord(record, at);
  }

  noteRecord(record: JsonObject, at: Position): void {
    const { key, version, type, value, fields, field, ephemeral, deleted } = record;
    if (ephemeral || typeof key !== "string") return;
    // The application may change the value that it has got.
    const parts: JsonObject = fields ? { fields } : value === undefined ? {} : { value };
    const isKept =
      /^(json|map)$|(set|flag)$/.test(String(type)) && sizeOf(parts) <= READ_DOCUMENT_MAX;
    const document = isKept ? cloneJson(parts) : {};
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
    const [read, copied] = [this.seen.lookUp(key), this.copyOf(key)?.confirmed(key)];
    let whole = read ?? copied;
    // An own put or deletion keeps its base, until a read has followed its commit.
    const own = this.outboxes.own.writesOf(key).findLast(({ result, entries, keys }) => {
      const { op, field, beside } = entries[keys.indexOf(key)]!;
      const overwrites = (op === "put" || op === "delete") && field === undefined && !beside;
      return overwrites && result?.revision !== 0;
    });
    const committed = own?.result?.revision;
    const isOwn = own && (!committed || (own.settledAt && committed > (read?.at.revision ?? 0)));
    if (isOwn) {
      const { cursor = "", absent } = own.bases[own.keys.indexOf(key)]!;
      const at = parseCursor(String(cursor));
      // The write replaces the value, so any will do.
      const unknown = absent ? undefined : { version: at.revision, type: "json", value: null };
      whole = {
        at,
        record: Number(whole?.record?.version) <= at.revision ? whole!.record : unknown,
      };
    }
    // As in a replica, a write acts on the newest version if it undoes nobody's work there.
    if (copied && !entry.if_unchanged && isBefore(whole!.at, copied.at)) {
      const { op } = entry;
      const needsRead = /^(put|setfield|delete|insert|erase)$/.test(String(op));
      const knowsOnlyOwn = isOwn && (committed ? copied.at.revision >= committed : !read);
      const takesNewest = copied.record
        ? op === "append" ||
          (op === "add" && copied.record.type === "remove-wins-set") ||
          (op === "patch" && knowsOnlyOwn && committed) ||
          removesNothing(entry, whole!.record)
        : !needsRead || (knowsOnlyOwn && !hasPosition(entry));
      if (takesNewest) return copied;
    }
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
            !/^(insert|erase|append)$/.test(one.op),
        );
      if (/^(shared-text|list)$/.test(String(record?.type)) && !isReplaced) base.counted = true;
    }
    if (op === "put" && entry.field === undefined) return base;
    let shown =
      !record || (record.type === "json" && "value" in record)
        ? this.view.of(key, record, at!.revision)
        : undefined;
    // A copy that is further tells whether the key holds a document.
    const copied = this.copyOf(key)?.confirmed(key);
    if (copied && isBefore(at!, copied.at) && copied.record?.version !== record?.version) {
      const current = this.view.of(key, copied.record, copied.at.revision);
      if (current?.type !== "json") return base;
      if (shown?.type !== "json") shown = op === "patch" ? { type: "json", value: {} } : current;
    }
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
    const { outbox } = write;
    if (!outbox.state.unreported) void this.reportRefusals(outbox);
    (outbox.state.unreported ??= { count: 0, first: error.message }).count++;
    return this.refused.rowFor(write, error);
  }

  private async reportRefusals(outbox: Outbox): Promise<void> {
    await pause(0); // collects the other refusals
    await this.storage.saved();
    if (!outbox.state.unreported) return;
    const { count, first } = outbox.state.unreported;
    delete outbox.state.unreported;
    outbox.save();
    const text = `${count} of the queued writes failed, and refusedList() has them; the first: ${first}`;
    this.owner.emit({ event: "refused", count, text });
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
