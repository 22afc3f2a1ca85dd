// A text that several people edit at once. Each edit is a write in an outbox, and the change stream
// brings others' edits; TextDraft relates the two.
//
// The whole text is fetched only at the start, and if the server cannot give the edits since the
// last revision. It then replaces the draft once that has no edit which it may lack.

import { abortable, backOff, ignore, pause, Scope } from "./cancellation.js";
import { type Change, followBatches, FROM_START } from "./changes.js";
import type { Connection } from "./connection.js";
import { parseCursor, type Position } from "./cursors.js";
import { isTemporary, Rejected, Unavailable, type WaggleError } from "./errors.js";
import type { Journal } from "./journal.js";
import type { JsonObject } from "./json.js";
import type { Outbox } from "./outbox.js";
import { TrackedPromise, type QueuedWrite } from "./queued_write.js";
import { unknownOutcome } from "./retry.js";
import { type Span, type Step, TextDraft } from "./text_draft.js";
import { editBetween, editsBetween, moveIndex, splitsPair, type TextEdit } from "./text_edits.js";
import type { Value } from "./values.js";

export interface SharedTextOptions {
  /**
   * Called when others' edits or a refusal have changed the value, but not for own edits. `move`
   * returns the new place of an index of the previous value, such as a caret.
   */
  onChange?: (change: { value: string; move: (index: number) => number }) => void;
}

/** What a text needs of its agent. */
export interface TextOwner {
  readonly connection: Connection;
  readonly outbox: Outbox;
  /** Only with a storage. */
  readonly journal: Journal<TextEntry> | undefined;
  add(op: "insert" | "erase", args: JsonObject, base: JsonObject): QueuedWrite;
  /** Resolves when the agent's earlier calls on the key have taken effect. */
  afterWrites(): Promise<unknown>;
  isOnline(): boolean;
  warn(error: Error): void;
  /** The application has had the text as of this position. */
  onClose(at: Position): void;
}

interface Progress {
  /** Where the change stream continues. Undefined: it starts with the whole text. */
  cursor?: string | undefined;
  /** The cursor of the server's text that is shown. */
  base: string;
  /** That text is not empty. */
  hasUnits: boolean;
  /** The number of the last own edit. */
  last: number;
}

/** A snapshot, an own edit with its number, or a change from the stream. */
export type TextEntry =
  | { spans: Span[]; applied: number; progress: Progress }
  | { edit: TextEdit; number: number }
  | { steps?: Step[] | undefined; through: number; cursor: string };

/** Indexes and counts are those of a JavaScript string. */
export class SharedText {
  private draft = new TextDraft();
  private progress: Progress = { base: FROM_START, hasUnits: false, last: 0 };
  /** The own writes that the server's text may lack, in order. */
  private writes: QueuedWrite[] = [];
  private readonly lifetime: Scope;
  private readonly arrival = TrackedPromise.create<void>();
  private refusal: WaggleError | undefined; // of an edit since the text was last saved
  private opening: Promise<void> | undefined;
  private closing: Promise<void> | undefined;
  private isOpen = false;

  /** Use Agent.sharedText(). */
  constructor(
    readonly key: string,
    private readonly owner: TextOwner,
    private readonly options: SharedTextOptions,
  ) {
    this.lifetime = new Scope(owner.connection.closed);
  }

  /** The text with all own edits. */
  get value(): string {
    return this.draft.value;
  }

  /** True while an own edit is not settled. */
  get pending(): boolean {
    return this.writes.some(({ result }) => !result);
  }

  insert(index: number, text: string): void {
    this.edit({ index, count: 0, text });
  }

  erase(index: number, count = 1): void {
    this.edit({ index, count, text: "" });
  }

  /** Changes only what differs. `caret` tells which of several equal letters is new. */
  set(value: string, caret = value.length): void {
    if (typeof value !== "string") throw new Rejected("expected a string");
    const whole = editBetween(this.value, value, caret);
    this.check(whole);
    const { index, count, text } = whole;
    for (const edit of editsBetween(this.value.slice(index, index + count), text))
      this.edit({ ...edit, index: index + edit.index });
  }

  /** Waits until all edits are settled, however long an outage lasts. Throws if one is refused. */
  async saved(): Promise<void> {
    const { closed } = this.owner.connection;
    while (this.pending && !closed.aborted) await abortable(this.settled(), closed).catch(ignore);
    if (this.refusal) throw this.refusal;
    if (this.pending)
      throw unknownOutcome(`the agent closed before the edits of '${this.key}' were settled`);
  }

  /** Stops following. It waits like saved(), unless the edits are in a storage. */
  async close(): Promise<void> {
    if (this.closing) return this.closing;
    this.isOpen = false;
    const saving = this.owner.journal?.saved() ?? (this.pending ? this.saved() : Promise.resolve());
    this.closing = saving.finally(() => {
      this.lifetime.abort(new Unavailable(`the shared text '${this.key}' is closed`));
      this.owner.journal?.close();
      this.owner.onClose(parseCursor(this.progress.base));
    });
    await this.closing;
  }

  /** For Agent.sharedText(). Waits until it has closed, or returns false if it stays open. */
  async closes(): Promise<boolean> {
    await this.opening?.catch(ignore);
    await pause(0); // its opener may close it at once
    await this.closing?.catch(ignore);
    return this.closing !== undefined;
  }

  /** Use Agent.sharedText(). */
  async open(): Promise<void> {
    await (this.opening = this.load());
    this.isOpen = true;
  }

  private async load(): Promise<void> {
    const { connection, journal, isOnline, afterWrites } = this.owner;
    const isComplete = await this.restore();
    const limit = new Scope(this.lifetime);
    try {
      if (!journal) await afterWrites();
      void this.follow();
      if (journal && !isOnline())
        throw new Unavailable(
          `'${this.key}' was changed without its SharedText; open it when the agent is online`,
        );
      const { timeout, link } = connection;
      const silent = () =>
        new Unavailable(`the text did not arrive from the server in ${timeout} ms`);
      await abortable(
        this.arrival,
        limit.abortAfter(timeout, silent, () => link.timeLeft(timeout)),
      );
    } catch (error) {
      if (!journal || !isComplete || !isTemporary(error) || this.lifetime.aborted) throw error;
    } finally {
      limit.detach();
    }
  }

  /** Returns false unless the draft and the outbox have the same writes of the key. */
  private async restore(): Promise<boolean> {
    const { journal, outbox } = this.owner;
    const snapshot = () => ({
      spans: this.draft.spans,
      applied: this.draft.applied,
      progress: this.progress,
    });
    for (const entry of (await journal?.load(snapshot)) ?? []) this.take(entry);
    if (journal?.isBorrowed) this.replace(this.draft.stored, this.progress.cursor);
    // Its edits may have been refused while it was closed.
    const known = new Map(outbox.writesOf(this.key).map((write) => [write.number, write]));
    const refused = this.draft.ownEdits.find((number) => known.get(number)?.result?.revision === 0);
    if (refused) this.update(() => this.draft.undo(refused));
    const { revision } = parseCursor(this.progress.cursor ?? FROM_START);
    this.writes = outbox
      .writesOf(this.key)
      .filter(({ result }) => (result?.revision ?? Infinity) > revision);
    for (const write of this.writes) if (!write.result) this.watch(write);
    const isComplete =
      this.writes.every(({ number }) => number <= this.progress.last) &&
      this.draft.ownEdits.every((number) => known.has(number));
    if (!isComplete) this.progress.cursor = undefined;
    return isComplete;
  }

  private check({ index, count, text }: TextEdit): void {
    this.owner.connection.closed.throwIfAborted();
    if (!this.isOpen) throw new Rejected(`the shared text '${this.key}' is closed`);
    const { value } = this;
    const isIndex = (at: number) =>
      Number.isInteger(at) && at >= 0 && at <= value.length && !splitsPair(value, at);
    if (!isIndex(index) || !isIndex(index + count) || count < 0)
      throw new Rejected(`${index} to ${index + count} is outside the text, or splits a character`);
    if (typeof text !== "string" || !text.isWellFormed())
      throw new Rejected("expected a string without half of a surrogate pair");
  }

  /** The insertion goes first, so that the text it replaces stays if it is refused. */
  private edit(edit: TextEdit): void {
    this.check(edit);
    const { index, count, text } = edit;
    if (!this.pending) this.refusal = undefined;
    const [at, end] = [this.draft.positionOf(index), this.draft.positionOf(index + count)];
    if (text) this.send("insert", { at: end, text }, { index: index + count, count: 0, text });
    if (count > 0) this.send("erase", { at, count: end - at }, { index, count, text: "" });
  }

  private send(op: "insert" | "erase", args: JsonObject, edit: TextEdit): void {
    const { epoch, revision } = parseCursor(this.progress.base);
    const base: JsonObject = { [this.progress.hasUnits ? "counted" : "absent"]: true };
    if (revision > 0) base.cursor = `${epoch}@${revision}`;
    const write = this.owner.add(op, { key: this.key, ...args }, base);
    this.writes.push(write);
    this.watch(write);
    this.record({ edit, number: write.number });
  }

  /** All later edits are refused with it, so its refusal must be undone before the next one. */
  private watch(write: QueuedWrite): void {
    write.onRefusal = (error) => {
      if (!this.writes.includes(write) || this.lifetime.aborted) return;
      this.refusal ??= error;
      this.writes = this.writes.filter(({ number }) => number < write.number);
      this.update(() => this.draft.undo(write.number));
      this.owner.warn(error);
    };
  }

  private settled(): Promise<unknown> {
    return Promise.all(this.writes.map((write) => write.ended()));
  }

  private async follow(): Promise<void> {
    const { connection, outbox } = this.owner;
    try {
      for (let passes = 1; ; passes++) {
        if (!this.progress.cursor) {
          await abortable(this.settled(), this.lifetime);
          // The next text has all of them that the swarm has kept, whatever their revisions.
          this.writes = this.writes.filter(({ result }) => !result);
        }
        const stream = new Scope(this.lifetime);
        let [change, isReset]: [Change | undefined, boolean] = [undefined, !this.progress.cursor];
        const since = this.progress.cursor ?? FROM_START;
        const query = { edits: "true", outbox: outbox.state.id };
        for await (const batch of followBatches<Value>(
          connection.streams,
          this.key,
          since,
          stream.signal,
          { query },
        )) {
          for (const one of batch.changes)
            if (one.reset) [change, isReset] = [undefined, true];
            else if (one.key === this.key) change = one;
          if (!batch.consistent) continue;
          if (this.lifetime.aborted || !this.receive(change, isReset, batch.cursor)) break;
          [change, isReset, passes] = [undefined, false, 0];
          this.arrival.resolve();
        }
        stream.abort(null);
        this.lifetime.throwIfAborted();
        this.progress.cursor = undefined;
        await backOff(passes, this.lifetime);
      }
    } catch (error) {
      this.arrival.reject(error);
      if (this.isOpen && !this.lifetime.aborted) connection.report(error);
    }
  }

  /** Returns false if the draft cannot follow, so that it needs the whole text. */
  private receive(change: Change | undefined, isReset: boolean, cursor: string): boolean {
    const { revision } = parseCursor(cursor);
    const { type, value, edits, own_through = 0 } = change?.record ?? {};
    if (!this.isOpen && type && type !== "shared-text" && value !== "")
      throw new Rejected(`'${this.key}' is of type ${type}, not shared-text`, {
        reason: "type_mismatch",
      });
    this.writes = this.writes.filter(({ result }) => (result?.revision ?? Infinity) > revision);
    if (isReset || (change && !edits)) {
      if (this.writes.length > 0 || edits) return false;
      this.update(() => this.replace(type === "shared-text" ? String(value) : "", cursor));
      return true;
    }
    const fits = this.record({
      steps: edits as Step[] | undefined,
      through: Number(own_through),
      cursor,
    });
    // An insertion that is settled must have arrived, unless it was refused while the text was closed.
    return fits && this.draft.firstUncommitted >= (this.writes[0]?.number ?? Infinity);
  }

  private replace(text: string, cursor: string | undefined): void {
    this.draft = TextDraft.of(text);
    this.progress = { cursor, base: cursor ?? FROM_START, hasUnits: text !== "", last: 0 };
  }

  private record(entry: TextEntry): boolean {
    const shown = this.take(entry);
    if (!shown) return false;
    this.owner.journal?.append(entry);
    this.notify(shown);
    return true;
  }

  /** Returns others' edits that it has revealed, or undefined if it does not fit the draft. */
  private take(entry: TextEntry): TextEdit[] | undefined {
    const { draft, progress } = this;
    if ("spans" in entry) {
      [this.draft, this.progress] = [new TextDraft(entry.spans, entry.applied), entry.progress];
      return [];
    }
    if ("edit" in entry) {
      const { index, count, text } = entry.edit;
      if (text) draft.insert(index, text, entry.number);
      else draft.erase(index, count, entry.number);
      progress.last = entry.number;
      return [];
    }
    if (entry.steps && !draft.apply(entry.steps, entry.through)) return undefined;
    progress.cursor = entry.cursor;
    const edits = draft.reveal();
    if (edits) [progress.base, progress.hasUnits] = [entry.cursor, !draft.isStoredEmpty];
    return edits ?? [];
  }

  /** For a change whose edits can only be guessed from the two texts. */
  private update(action: () => void): void {
    const before = this.value;
    action();
    this.owner.journal?.append();
    if (this.isOpen) this.notify(editsBetween(before, this.value));
  }

  private notify(edits: TextEdit[]): void {
    if (!this.isOpen || edits.length === 0) return;
    const move = (index: number) => moveIndex(index, edits);
    const notify = async () => this.options.onChange?.({ value: this.value, move });
    notify().catch(this.owner.connection.report);
  }
}
