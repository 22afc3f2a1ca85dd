// The outboxes in an agent's storage. Each tab writes to one of its own, whose lock it holds. It
// also takes over those that closed tabs have left, until it has sent their writes.

import { ignore } from "./cancellation.js";
import { IN_BROWSER } from "./connection.js";
import type { Position } from "./cursors.js";
import type { EpochRange, OutboxReply } from "./generated/types.js";
import { Journal } from "./journal.js";
import type { Release } from "./long_requests.js";
import { Outbox, type OutboxOwner, type OutboxState, STATES } from "./outbox.js";
import { outboxRequest } from "./recovery.js";
import type { Storage } from "./storage.js";

const OWN_LOCK_WAIT = 5_000;
const RELOAD_TIME = 5_000; // that a tab has to come back for its outbox
const UNUSED_TIME = 30 * 86_400_000; // after which a copy, a text or an empty outbox is deleted

function contains(history: EpochRange[], { epoch, revision }: Position): boolean {
  // A reply can arrive before the client learns of its new epoch, but a restore skips revisions.
  return history.some(
    (one) =>
      revision <= one.last && (one.epoch === epoch || (one.first > 0 && revision >= one.first)),
  );
}

/** Survives a reload, but is not shared with other tabs. */
function tabStorage(): globalThis.Storage | undefined {
  return IN_BROWSER ? globalThis.sessionStorage : undefined;
}

export class Outboxes {
  declare own: Outbox;
  private readonly held = new Map<Outbox, Release>();
  /** Of all outboxes, as last read. */
  private states: OutboxState[] = [];
  /** By id and time of last use: when this tab first found an outbox's lock free. */
  private unattended = new Map<string, number>();
  private readonly openJournals = new Set<string>();
  private readonly storage: Storage;
  private readonly tabKey: string;
  private closing: Promise<void> | undefined;

  constructor(
    private readonly owner: OutboxOwner & { storage: Storage },
    name: string,
  ) {
    this.storage = owner.storage;
    this.tabKey = `waggle outbox ${name}`;
  }

  /** The own outbox is last. */
  get all(): Outbox[] {
    return [...this.held.keys()].filter((one) => one !== this.own).concat(this.own);
  }

  /** A reloaded page continues its outbox, and a new one any that is free. Both take the closed tabs'. */
  async open(): Promise<void> {
    const [earlier, ...adopted] = tabStorage()?.getItem(this.tabKey)?.split(" ") ?? [];
    tabStorage()?.removeItem(this.tabKey); // a duplicate of this tab must not wait for it
    await this.readStates();
    let own = earlier ? await this.take(earlier, OWN_LOCK_WAIT) : undefined;
    const states = this.states
      .filter(({ id, usedAt }) => !own || adopted.includes(id) || usedAt + RELOAD_TIME < Date.now())
      .sort((a, b) => Math.sign(b.pending) - Math.sign(a.pending) || b.usedAt - a.usedAt);
    for (const { id, pending, resends } of states) {
      const taken = pending > 0 || (!own && !resends) ? await this.take(id) : undefined;
      if (!resends) own ??= taken;
    }
    this.own = own ?? (await this.create());
    this.own.isOwn = true;
    this.own.save(); // shows that it is in use
    // The copies may include another outbox's write, unless they were stored before it was made.
    const syncedAt = Math.max(0, ...Object.values(this.own.state.journals));
    for (const other of this.all.slice(0, -1))
      for (const write of other.writes)
        write.isHidden ||= write.madeAt <= syncedAt || !!other.state.resends;
    const { journals } = this.own.state;
    for (const [name, savedAt] of Object.entries(journals))
      if (savedAt + UNUSED_TIME < this.own.state.usedAt && delete journals[name])
        this.own.save([`${this.own.state.id}/${name}/`]);
  }

  async create(): Promise<Outbox> {
    const outbox = new Outbox(this.owner);
    this.held.set(outbox, (await this.storage.store.lock(outbox.state.id))!);
    return outbox;
  }

  /** Call it when the page ends. */
  leavePage(): void {
    tabStorage()?.setItem(
      this.tabKey,
      this.all
        .map(({ state }) => state.id)
        .reverse()
        .join(" "),
    );
    this.own.save();
    void this.storage.commit();
  }

  close(): Promise<void> {
    return (this.closing ??= this.storage.close().then(() => {
      for (const [outbox, release] of this.held) {
        outbox.close();
        release();
      }
    }));
  }

  /** The journals of an outbox are its own, because they must not be ahead of its results. */
  journal<Entry>(kind: "copy" | "text", key: string): Journal<Entry> {
    const { own, storage, openJournals } = this;
    const name = `${kind}/${encodeURIComponent(key)}`;
    const prefixIn = ({ id }: OutboxState) => `${id}/${name}/`;
    const others = this.states.filter(({ journals }) => name in journals);
    const source =
      name in own.state.journals
        ? own.state
        : others.sort((a, b) => b.journals[name]! - a.journals[name]!)[0];
    const isFirst = !openJournals.has(name);
    openJournals.add(name);
    return new Journal({
      storage,
      prefix: isFirst ? prefixIn(own.state) : undefined,
      source: source && prefixIn(source),
      isCache: kind === "copy",
      onSaving: () => {
        own.state.journals[name] = Date.now();
        own.save();
      },
      onClose: () => isFirst && openJournals.delete(name),
      report: this.owner.connection.report,
    });
  }

  /** Asks for the swarm's history, and refuses the settled writes that it lacks. */
  async checkHistory(outbox: Outbox): Promise<OutboxReply> {
    const { servers, closed } = this.owner.connection;
    const settled = outbox.writes.filter(({ result }) => result?.revision);
    const request = outboxRequest({ outbox: outbox.state.id, stored: true });
    const reply = (await servers.use(
      (server, stop) => server.exchange(request, stop),
      closed,
    )) as OutboxReply;
    outbox.markLost(
      settled.filter(({ result }) => result!.revision && !contains(reply.history, result!)),
    );
    const { epoch, last } = reply.history.at(-1)!;
    if (outbox.state.checkedIn !== epoch) outbox.save();
    outbox.state.checkedIn = epoch;
    outbox.state.latest = { epoch, revision: last };
    outbox.isChecked = true;
    return reply;
  }

  /** Call it regularly while the agent is online. */
  async maintainOthers(epoch: string): Promise<void> {
    for (const other of this.all.slice(0, -1)) {
      if (other.state.checkedIn !== epoch) await this.checkHistory(other);
      await this.storage.saved();
      // The copies need a moment to get the writes that it has shown.
      const isQuiet = other.isDrained && Date.now() - other.state.usedAt > 1_000;
      if (!isQuiet) continue;
      this.held.get(other)!();
      this.held.delete(other);
    }
    await this.readStates();
    const [before, own] = [this.unattended, this.all.map(({ state }) => state.id)];
    this.unattended = new Map();
    for (const { id, pending, checkedIn, usedAt } of this.states) {
      const isUnused = pending === 0 && usedAt + UNUSED_TIME < Date.now();
      if (own.includes(id) || (pending === 0 && checkedIn === epoch && !isUnused)) continue;
      const release = await this.storage.store.lock(id);
      if (!release) continue;
      if (isUnused) await this.storage.store.commit([[STATES + id], [`${id}/`]]).catch(ignore);
      const since = before.get(`${id} ${usedAt}`) ?? performance.now();
      this.unattended.set(`${id} ${usedAt}`, since);
      if (isUnused || performance.now() - since < RELOAD_TIME) release();
      else for (const write of (await this.load(id, release))?.writes ?? []) write.isHidden = true;
    }
  }

  private async readStates(): Promise<void> {
    this.states = (await this.storage.store.read(STATES)).map(([, text]) => JSON.parse(text));
  }

  private async take(id: string, wait = 0): Promise<Outbox | undefined> {
    const release = await this.storage.store.lock(id, wait);
    return release && this.load(id, release);
  }

  private async load(id: string, release: Release): Promise<Outbox | undefined> {
    try {
      const [row] = await this.storage.store.read(STATES + id);
      if (!row) return void release();
      const outbox = new Outbox(this.owner, JSON.parse(row[1]));
      await outbox.load();
      this.held.set(outbox, release);
      return outbox;
    } catch (error) {
      release();
      throw error;
    }
  }
}
