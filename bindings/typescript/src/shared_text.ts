// A text that several people edit at once.
//
// With `as_of`, the server reads a position in that revision plus all edits of this membership. The
// draft is exactly that text, so the server places each edit. A batch of edits waits for the replies
// to the last one. Between batches the draft takes a newer revision, unless comparing the texts
// leaves the place of a queued edit in doubt. Only a lost view, as in a restart, forces a guess.

import { backOff, ignore, pause } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { parseCursor, type Position } from "./cursors.js";
import { Conflict, isTemporary, Rejected, Timeout, type WaggleError } from "./errors.js";
import type { Fence } from "./fence.js";
import { type JsonObject, wellFormed } from "./json.js";
import { LocalCopy } from "./local_copy.js";
import type { MemberCalls } from "./member_calls.js";
import { type Membership, ownerOf, type Session } from "./membership.js";
import type { OpenWrites } from "./open_writes.js";
import { type Step, TextDraft } from "./text_draft.js";
import { editBetween, editsBetween, moveIndex, splitsPair, type TextEdit } from "./text_edits.js";
import { uniqueId } from "./unique_id.js";
import { valueOf } from "./values.js";

const REREAD_INTERVAL = 500;

export interface SharedTextOptions {
  /**
   * Called when others' edits or a refusal have changed the value, but not for own edits. `move`
   * returns the new place of an index of the previous value, such as a caret.
   */
  onChange?: (change: { value: string; move: (index: number) => number }) => void;
}

/** What a text needs of its agent. */
interface TextOwner {
  connection: Connection;
  membership: Membership;
  calls: MemberCalls;
  openWrites: OpenWrites;
  /** Of the task whose work has opened the text. */
  fence: Fence | undefined;
  warn(error: Error): void;
  /** The agent's open texts, by key. */
  texts: Map<string, SharedText>;
}

/** A step without a final result. If it has applied, a version after `since` has its `tag`. */
interface Failure {
  step: Step;
  tag: string;
  since: number;
  error: WaggleError;
}

function textOf(record: JsonObject | undefined): string {
  return record?.type === "shared-text" ? String(valueOf(record)) : "";
}

/** The server cannot reconstruct the text that the position refers to. */
function hasLostBase(error: WaggleError): boolean {
  return error.reason === "base_lost" || /^as_of |^an earlier write to /.test(error.message);
}

/** Indexes and counts are those of a JavaScript string. */
export class SharedText {
  private readonly draft = new TextDraft();
  private readonly closed: AbortSignal;
  private readonly copy: LocalCopy;
  /** The revision that positions refer to. */
  private base: Position = { epoch: "", revision: 0 };
  /** The revision of the last confirmed edit, or else that of `base`. */
  private confirmed = 0;
  /** The membership that has sent the edits since `base`. */
  private author: Session | undefined;
  private readonly replies = new Set<Promise<void>>();
  private failures: Failure[] = [];
  private sending: Promise<void> | undefined;
  private opening: Promise<void> | undefined;
  private closing: Promise<void> | undefined;
  private refusal: unknown;
  private isOpen = false;
  private isRereading = false;

  /** Use Agent.sharedText(). */
  constructor(
    readonly key: string,
    private readonly owner: TextOwner,
    private readonly options: SharedTextOptions,
  ) {
    this.closed = owner.connection.closed;
    const onChange = () => this.takeCopy();
    this.copy = new LocalCopy(owner.connection, () => this.readCursor(), key, { onChange });
  }

  /** The text with all own edits. */
  get value(): string {
    return this.draft.value;
  }

  /** True while an own edit is not stored. */
  get pending(): boolean {
    return this.draft.hasEdits;
  }

  insert(index: number, text: string): void {
    this.edit({ index, count: 0, text });
  }

  erase(index: number, count = 1): void {
    this.edit({ index, count, text: "" });
  }

  /** Replaces the one range that differs. `caret` tells which of several equal letters is new. */
  set(value: string, caret = value.length): void {
    this.edit(editBetween(this.value, value, caret));
  }

  /** Waits until all edits are stored, however long an outage lasts. Throws if one is refused. */
  async saved(): Promise<void> {
    await this.sending;
  }

  /** Waits like saved(), and stops following. The value stays readable. */
  async close(): Promise<void> {
    this.isOpen = false;
    this.closing = this.saved().finally(() => {
      if (this.owner.texts.get(this.key) === this) this.owner.texts.delete(this.key);
      this.copy.close();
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
    await (this.opening = this.copy.open());
    const record = this.copy.getRecord(this.key);
    if (record && record.type !== "shared-text" && record.value !== "") {
      const text = `'${this.key}' is of type ${record.type}, not shared-text`;
      throw new Rejected(text, { reason: "type_mismatch" });
    }
    this.rebase(record, this.copy.cursor);
    this.isOpen = true;
  }

  /** The agent calls this with `isLast` when the page closes, because no reply can be awaited. */
  sendQueued(isLast = false): void {
    if (this.failures.length > 0 || !this.draft.hasEdits) return;
    // The server accepts only a revision that it has told this membership about.
    if (!this.author) this.readCursor().catch(ignore);
    this.author ??= this.owner.membership.latest!;
    for (const step of this.draft.takeSteps(isLast)) this.replies.add(this.send(step, this.author));
  }

  private edit({ index, count, text }: TextEdit): void {
    this.closed.throwIfAborted();
    if (!this.isOpen) throw new Rejected(`the shared text '${this.key}' is closed`);
    const { value } = this;
    const isIndex = (at: number) =>
      Number.isInteger(at) && at >= 0 && at <= value.length && !splitsPair(value, at);
    if (!isIndex(index) || !isIndex(index + count) || count < 0)
      throw new Rejected(`${index} to ${index + count} is outside the text, or splits a character`);
    if (typeof text !== "string" || wellFormed(text) !== text)
      throw new Rejected("expected a string without half of a surrogate pair");
    this.draft.edit({ index, count, text });
    if (this.draft.hasEdits) (this.sending ??= this.sendAll()).catch(ignore);
  }

  private async sendAll(): Promise<void> {
    this.refusal = undefined;
    for (let failures = 0; this.draft.hasEdits && !this.closed.aborted;) {
      this.sendQueued();
      for (const reply of this.replies) await reply;
      this.replies.clear();
      failures = this.failures.length > 0 ? failures + 1 : 0;
      if (failures > 0) await this.owner.openWrites.track(this.key, this.recover(failures));
      else if (this.draft.hasEdits) await this.reread(); // the copy may never catch up with a typist
    }
    this.sending = undefined;
    this.replies.clear(); // of a batch that a closing page has sent
    if (this.draft.hasEdits)
      this.refuse(new Timeout(`the agent closed, and edits of '${this.key}' may be lost`));
    const { refusal } = this;
    this.takeCopy();
    if (refusal) throw refusal;
  }

  private async send(step: Step, author: Session): Promise<void> {
    const { op, ...position } = step;
    const [tag, since] = [uniqueId(), this.confirmed];
    const as_of = `${this.base.epoch}@${this.base.revision}`;
    const args = { key: this.key, ...position, as_of, metadata: { edit: tag } };
    try {
      const attempt = this.owner.fence?.attempt;
      const write = this.owner.calls.run(op, attempt ? { ...args, attempt } : args, {
        until: author.ended,
      });
      const { revision } = await this.owner.openWrites.track(this.key, write);
      this.confirmed = Math.max(this.confirmed, Number(revision));
      this.draft.settle(step, "applied");
    } catch (thrown) {
      const error = thrown as WaggleError;
      if (isTemporary(thrown) || hasLostBase(error))
        this.failures.push({ step, tag, since, error });
      else this.undo([step], error);
    }
  }

  /** Finds out which failed steps were applied, and queues the others again. */
  private async recover(failures: number): Promise<void> {
    for (; !this.closed.aborted; failures++) {
      await backOff(failures, this.closed);
      try {
        // No earlier write applies after this read. After a refusal, the server also requires it.
        const record = await this.owner.calls.run("get", { key: this.key });
        const applied = await this.findApplied(record);
        const isExact = applied && !this.failures.some(({ error }) => hasLostBase(error));
        return this.resume(isExact ? await this.lastConfirmed(record) : record, applied);
      } catch (error) {
        if (isTemporary(error)) continue;
        const steps = this.failures.splice(0).map(({ step }) => step);
        return this.undo(steps, error);
      }
    }
  }

  /** The tags of this agent's unconfirmed edits up to that record, unless the history lacks them. */
  private async findApplied(record: JsonObject): Promise<Set<unknown> | undefined> {
    const tags = new Set();
    const [{ key }, { calls }] = [this, this.owner];
    const since = this.failures.find(({ error }) => error instanceof Timeout)?.since;
    if (since === undefined || Number(record.version ?? 0) <= since) return tags;
    try {
      const log = await calls.run("log", { key, since, by: ownerOf(this.author!.agent) });
      for (const { revision } of log.operations as JsonObject[]) {
        const { metadata } = await calls.run("get", { key, at: revision! });
        const { edit } = Object(metadata);
        if (!this.failures.some(({ tag }) => tag === edit)) continue;
        tags.add(edit);
        this.confirmed = Math.max(this.confirmed, Number(revision));
      }
      return log.more || Number(log.oldest) > since ? undefined : tags;
    } catch (error) {
      if (isTemporary(error)) throw error;
      return undefined;
    }
  }

  /** The oldest version with all own edits, if it is kept. The server accounts for later ones. */
  private async lastConfirmed(current: JsonObject): Promise<JsonObject> {
    const [{ epoch }, at] = [this.base, this.confirmed];
    if (parseCursor(String(current.cursor)).epoch !== epoch) return current;
    const old = await this.owner.calls.run("get", { key: this.key, at }).catch(ignore);
    return old ? { ...old, cursor: `${epoch}@${at}` } : current;
  }

  private resume(record: JsonObject, applied: Set<unknown> | undefined): void {
    const failures = this.failures.splice(0);
    const unknown = failures.filter(({ error }) => !applied && error instanceof Timeout);
    for (const failure of failures) {
      // An unknown step is not repeated. The record shows whether it has applied.
      const isDone = applied?.has(failure.tag) || unknown.includes(failure);
      this.draft.settle(failure.step, isDone ? "applied" : "queued");
    }
    this.author = undefined; // without own edits since `base`, any membership can go on from it
    const isEdited = this.confirmed > this.base.revision || !applied;
    if (!isEdited && !failures.some(({ error }) => hasLostBase(error))) return;
    if (!this.draft.canRebase(textOf(record)))
      this.owner.warn(new Conflict(`edits of '${this.key}' may be misplaced by a rejoin`));
    this.update(() => this.rebase(record, String(record.cursor)));
    if (unknown[0]) this.refuse(unknown[0].error);
  }

  private takeCopy(): void {
    if (!this.isOpen || this.closed.aborted || this.sending || this.isRereading) return;
    const { cursor } = this.copy;
    const { epoch, revision } = parseCursor(cursor);
    if (epoch !== this.base.epoch) void this.followNewEpoch();
    else if (revision >= this.confirmed)
      this.update(() => this.rebase(this.copy.getRecord(this.key), cursor));
  }

  /** The revisions of two epochs do not tell whether the copy has this agent's edits. A read has. */
  private async followNewEpoch(): Promise<void> {
    this.isRereading = true;
    await this.reread();
    await pause(REREAD_INTERVAL, this.closed);
    this.isRereading = false;
    this.takeCopy();
  }

  private async reread(): Promise<void> {
    const { confirmed } = this;
    const record = await this.owner.calls.run("get", { key: this.key }).catch(ignore);
    const isStale = confirmed !== this.confirmed || this.replies.size + this.failures.length > 0;
    if (record && !isStale && this.draft.canRebase(textOf(record)))
      this.update(() => this.rebase(record, String(record.cursor)));
  }

  private readCursor(): Promise<JsonObject> {
    const args = { glob: this.key, limit: 1, keys_only: true };
    return this.owner.calls.run("list", args, { internal: true });
  }

  private rebase(record: JsonObject | undefined, cursor: string): void {
    this.draft.rebase(textOf(record));
    this.base = parseCursor(cursor);
    this.confirmed = this.base.revision;
    this.author = undefined;
  }

  /** Tells the program what `action` does to the value. */
  private update(action: () => void): void {
    const before = this.value;
    action();
    const { value } = this;
    if (value === before) return;
    const edits = editsBetween(before, value);
    const move = (index: number) => moveIndex(index, edits);
    const notify = async () => this.options.onChange?.({ value, move });
    notify().catch(this.owner.connection.report);
  }

  private undo(steps: Step[], error: unknown): void {
    this.update(() => steps.forEach((step) => this.draft.settle(step, "refused")));
    this.refuse(error);
  }

  private refuse(error: unknown): void {
    this.refusal ??= error;
    this.owner.warn(error as Error);
  }
}
