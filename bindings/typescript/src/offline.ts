// What an agent with a storage does differently: it queues its writes, each with the versions that
// the application had seen, and keeps its copies and refused writes.

import { onAbort, pause } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { Rejected, Stale, WaggleError } from "./errors.js";
import type { AgentEvent } from "./events.js";
import { OPERATIONS, type Write } from "./generated/operations.js";
import type { Membership as Welcome, OperationName, OutboxReply } from "./generated/types.js";
import { IndexedDbStore } from "./indexed_db.js";
import type { JsonObject } from "./json.js";
import { type Ask, type Membership, ownerOf, type Session } from "./membership.js";
import type { OpenWrites } from "./open_writes.js";
import type { Outbox } from "./outbox.js";
import { Outboxes } from "./outboxes.js";
import { PendingView } from "./pending_view.js";
import { entriesOf, TrackedPromise, type Moments, type QueuedWrite } from "./queued_write.js";
import { outboxRequest } from "./recovery.js";
import { RefusedWrites } from "./refused_writes.js";
import { SqliteStore } from "./sqlite_store.js";
import { type RowChange, Storage, storageFailure } from "./storage.js";
import type { Uploads } from "./uploads.js";
import { WriteBases } from "./write_bases.js";

const FORMAT = 1;
const IDENTITY = "identity";
const MAINTENANCE_INTERVAL = 2_000;
// Not queued, because a running task needs their results at once.
const OF_RUNNING_TASKS = new Set<OperationName>(["task_charge", "task_set_step", "task_spawn"]);

/** Whose storage it is. */
interface Identity {
  format: number;
  owner?: string;
  swarm?: string;
  /** A hash of the token that it last joined with. */
  token?: string;
  /** The epoch families in the swarm's history. */
  families?: string[];
}

export interface OfflineOwner {
  readonly connection: Connection;
  readonly membership: Membership;
  readonly uploads: Uploads;
  readonly openWrites: OpenWrites;
  onCommit(write: QueuedWrite, reply: JsonObject, seen?: JsonObject[]): void;
  isOnline(): boolean;
  /** Whether an unanswered call that is not queued, such as a restore, replaces the key's value. */
  isReplacing(key: string, wasRead: boolean): boolean;
  emit(event: AgentEvent): void;
}

async function hashOf(text: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text));
  return new Uint32Array(digest).join();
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

export class Offline {
  readonly outboxes: Outboxes;
  readonly view: PendingView;
  readonly refused: RefusedWrites;
  readonly bases: WriteBases;
  private readonly storage: Storage;
  private identity: Identity = { format: FORMAT };
  private token: string | undefined; // its hash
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
      if (write.result?.revision) this.bases.notePosition(write.result);
      this.view.onChange(write);
      this.announce();
    };
    this.outboxes = new Outboxes(
      { ...owner, storage, onChange, onRefusal: this.onRefusal.bind(this) },
      name,
    );
    this.view = new PendingView(this.outboxes);
    this.refused = new RefusedWrites(storage, this.outboxes);
    this.bases = new WriteBases(owner, this.outboxes, this.view);
  }

  static async open(
    owner: OfflineOwner,
    name: string,
    { id, swarm, token }: { id?: string; swarm?: string; token?: string },
  ): Promise<Offline> {
    let offline: Offline | undefined;
    try {
      offline = new Offline(owner, name);
      const [row] = await offline.storage.store.read(IDENTITY);
      if (row) offline.identity = JSON.parse(row[1]);
      if (offline.identity.format > FORMAT)
        throw new Rejected(`the storage '${name}' is of a later release; upgrade this package`);
      offline.checkIdentity(id, swarm);
      offline.token = token && (await hashOf(token));
      await offline.outboxes.open();
      if (!row) offline.saveIdentity({ owner: id && !token ? ownerOf(id) : undefined, swarm });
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

  /** Only a server can tell whether another token stands for the same agent. */
  get hasOtherToken(): boolean {
    return this.token !== this.identity.token;
  }

  get pending(): number {
    return this.outboxes.all.reduce((count, { state }) => count + state.pending, 0);
  }

  static queues(op: OperationName, { ephemeral, final }: JsonObject): boolean {
    return OPERATIONS[op]?.queued && !ephemeral && !final && !OF_RUNNING_TASKS.has(op);
  }

  /** Throws if the stored writes are not meant for this membership. */
  async onJoin({ agent, swarm, epoch }: Welcome, ask: Ask, acceptsNewStore = false): Promise<void> {
    const known = this.identity.families ?? [];
    this.checkIdentity(agent, swarm);
    if (known.at(-1) === familyOf(epoch!) && !this.hasOtherToken) return;
    const request = outboxRequest({ outbox: this.outboxes.own.state.id, stored: true });
    const { history } = (await ask(request)) as OutboxReply;
    const families = history
      .filter((one) => /[^0]/.test(one.epoch))
      .map((one) => familyOf(one.epoch));
    if (known.length > 0 && !known.some((one) => families.includes(one)) && !acceptsNewStore)
      throw new Stale(
        `the storage '${this.name}' belongs to another coordinator's store; to continue with this one, pass acceptNewStore`,
      );
    this.saveIdentity({ owner: ownerOf(agent), swarm, families });
  }

  /** Until the agent is closed, it looks for lost writes and for those of closed tabs. */
  async maintain(): Promise<void> {
    const { connection, membership, isOnline } = this.owner;
    const { outboxes } = this;
    for (const outbox of outboxes.all)
      if (outbox.state.unreported) void this.reportRefusals(outbox);
    let checked: Session | undefined;
    for (
      ;
      !connection.closed.aborted;
      await pause(checked ? MAINTENANCE_INTERVAL : 50, connection.closed)
    ) {
      const [session, { epoch }] = [membership.latest, membership.writes];
      if (!session || !epoch || !isOnline()) continue;
      try {
        if (session !== checked || outboxes.own.state.checkedIn !== epoch || this.mayHaveLost) {
          const { resend } = await outboxes.checkHistory(outboxes.own);
          this.mayHaveLost = await this.refused.resendLost(resend);
        }
        await outboxes.maintainOthers(epoch);
      } catch {
        this.mayHaveLost = true; // tried again next time
      }
      checked = session;
    }
  }

  /** `bases` are found from what the application has seen, unless they are given. */
  add(op: OperationName, args: JsonObject, bases?: JsonObject[]): QueuedWrite {
    const { membership, openWrites, isOnline } = this.owner;
    if (Object.hasOwn(args, "key") && (typeof args.key !== "string" || !args.key))
      throw new Rejected(`${op} needs a key`);
    const entries = entriesOf(op, args);
    const counted = bases || entries.length !== 1 ? undefined : this.bases.countedIn(entries[0]!);
    bases ??= entries.map((entry) => this.bases.of(entry));
    const write = this.outboxes.own.add({ op, args, bases, counted, madeAt: Date.now() });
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
    const moments: Moments = (write.moments = {
      stored: TrackedPromise.create(),
      settled: TrackedPromise.create(),
    });
    const { stored, settled } = moments;
    const unsubscribe = onAbort(signal, () => {
      moments.settled = TrackedPromise.create(); // the write stays queued, and nobody awaits it
      settled.reject(signal!.reason);
    });
    if (signal) void write.ended().then(unsubscribe);
    return Object.assign(settled, { stored });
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

  private saveIdentity(identity: Omit<Identity, "format">): void {
    this.identity = { format: FORMAT, token: this.token, ...identity };
    this.outboxes.own.save([IDENTITY, JSON.stringify(this.identity)]);
  }

  private checkIdentity(agent: string | undefined, swarm: string | undefined): void {
    const { owner, swarm: own } = this.identity;
    if ((agent && owner && ownerOf(agent) !== owner) || (swarm && own && swarm !== own))
      throw new Rejected(
        `the storage '${this.name}' belongs to agent '${owner}' of swarm '${own}'; give each its own`,
      );
  }

  /** Keeps a refusal, unless the caller awaits it and the agent has stayed online. */
  private onRefusal(write: QueuedWrite, error: WaggleError): RowChange | undefined {
    const { moments } = write;
    this.bases.noteRefusal(write);
    if (!write.isStored) {
      if (!moments || moments.stored.isAwaited || moments.settled.isAwaited) return undefined;
      if (!this.unstored) this.owner.connection.reportLoss(error);
      return void (this.unstored ??= error);
    }
    if (moments?.settled.isAwaited && write.wasAlwaysOnline(this.owner.membership))
      return undefined;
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
