// An agent's unanswered calls, and the numbered lines that carry them. It does no I/O.
// docs/clients/http-members.md describes the protocol.

import { isTemporary, Rejected, Timeout, WaggleError } from "./errors.js";
import { type JsonObject, stringify, toJson } from "./json.js";
import type { Quota } from "./page_end.js";
import { hasPosition } from "./queued_write.js";
import type { Numbered } from "./recovery.js";
import { unknownOutcome } from "./retry.js";

const BATCH_LINES_MAX = 512;
const BATCH_BYTES_MAX = 256 * 2 ** 10;
// The writes of an outbox stay well within the server's limits, so that it never defers one.
const UNANSWERED_MAX = 2_048;
const UNANSWERED_BYTES_MAX = 16 * 2 ** 20;
const KEYSTROKE_CALLS = 2;
const REPEATED_BYTES_MAX = 2_048;
const HEADER_BYTES = 100;
const AGE_BYTES = 40; // by which the line of such a write can grow
// Replaces the line of a call that was given up. Its number must still reach the server.
const NO_CALL = '{"received":0}';

const encoder = new TextEncoder();

/** A line that must directly precede a call. */
export interface Preface {
  line: JsonObject;
  onSent(): void;
}

export interface Call {
  /** Called once for each membership that the call is sent in, and with `isReady` for each request. */
  line(): JsonObject;
  preface?(): Preface | undefined;
  /**
   * Called at most once, and not after withdraw(). `seen` is that of the reply event, and `epoch`
   * that of an outcome from an earlier membership.
   */
  settle(outcome: JsonObject | WaggleError, seen?: JsonObject[], epoch?: string): void;
  readonly numbered?: Numbered | undefined;
  /**
   * Only the write of an Outbox has this. Later calls wait behind it while it is false. Such a write
   * is sent again after any temporary failure.
   */
  isReady?(): boolean;
  /** A new membership may repeat it, even if it has taken effect in an earlier one. */
  readonly repeatable: boolean;
  /** It passes the calls that have not been sent. */
  readonly urgent?: boolean;
  /** See RunOptions. */
  readonly internal?: boolean;
  /** Of a write; see writeName(). */
  readonly name?: string | undefined;
}

interface Entry {
  readonly call: Call;
  /** The last event that had arrived when the call was made. */
  received: number;
  seq?: number;
  /** How many requests may have delivered it. */
  deliveries: number;
  bytes?: number;
}

interface Line {
  text: string;
  entry?: Entry;
}

export class CallLines {
  /** The id of the last event that has arrived in this membership. */
  received = 0;
  /** The id of a state request that has arrived ahead of that, until the server is told. */
  asked = 0;
  private confirmed = 0;
  private onlyUrgent = true; // no other call has been sent in this membership
  private nextSeq = 1; // of the first line of the batch
  private batch: Line[] = [];
  private batchBytes = 0;
  private isRepeat = false; // the batch has been sent
  private bodyBytesMax = Infinity;
  private readonly entries = new Map<Call, Entry>(); // in the order made
  private readonly sent = new Map<number, Entry>();
  private readonly unsent = new Set<Entry>();
  private readonly urgent = new Set<Entry>();
  private readonly abandoned = new Set<number>();
  /** The numbered writes that may have an outcome which no reply will bring. */
  private readonly inDoubt = new Set<Entry>();
  private unansweredBytes = 0;

  get hasUnsent(): boolean {
    const [next] = this.unsent;
    const others = this.batch.length + this.urgent.size + this.abandoned.size + this.inDoubt.size;
    return others > 0 || (next !== undefined && this.maySend(next.call));
  }

  /** The unsent calls are those of a keystroke, and the batch is small enough to be repeated. */
  get hasKeystroke(): boolean {
    const [next] = this.unsent;
    const isEdit = !!next?.call.isReady && hasPosition({ op: next.call.numbered!.op });
    return (
      isEdit &&
      this.unsent.size <= KEYSTROKE_CALLS &&
      this.batchBytes < REPEATED_BYTES_MAX &&
      this.maySend(next.call)
    );
  }

  get hasUnanswered(): boolean {
    return this.sent.size > 0;
  }

  /** The numbered writes that have no reply. */
  get unanswered(): Numbered[] {
    return [...this.entries.keys()].flatMap(({ numbered }) => numbered ?? []);
  }

  add(call: Call, mayHaveRun = false): void {
    const entry = { call, received: this.received, deliveries: mayHaveRun ? Infinity : 0 };
    if (mayHaveRun) this.inDoubt.add(entry);
    this.entries.set(call, entry);
    (call.urgent ? this.urgent : this.unsent).add(entry);
  }

  /** Tells the server that nobody gets the reply. Returns whether the call may take effect. */
  withdraw(call: Call): boolean {
    const entry = this.entries.get(call);
    if (!entry) return false;
    if (entry.seq !== undefined) this.abandoned.add(entry.seq);
    this.remove(entry);
    return entry.deliveries > 0;
  }

  /** Numbers the next calls, once the server has accepted the earlier ones. */
  fill(): void {
    if (this.batch.length === 0) this.extend();
  }

  /**
   * The body of a last request, and the names of the writes that the server then has. It repeats
   * the batch in progress, which may not have arrived, and adds as many further calls as fit.
   */
  sendAll(quota: Quota): { body: string; names: string[] } {
    this.extend();
    const lines = [toJson({ seq: this.nextSeq })];
    for (const { text, entry } of this.batch) {
      // No refusal of another request shows that this one had no effect.
      if (entry) entry.deliveries = Infinity;
      quota.bytes -= encoder.encode(text).length + 1;
      if (quota.bytes >= 0) lines.push(text);
    }
    const end = this.nextSeq + lines.length - 1;
    const names = [...this.sent].flatMap(([seq, { call }]) => (seq < end && call.name) || []);
    return { body: lines.join("\n"), names };
  }

  /** The body of a request. Until refuse() says otherwise, its calls may have been delivered. */
  send(header: JsonObject): string {
    // A repeated write of an outbox must name its age as of now.
    const lines = this.batch.map(({ text, entry }) =>
      this.isRepeat && entry?.call.isReady ? stringify(entry.call.line()) : text,
    );
    for (const { entry } of this.batch) if (entry) entry.deliveries++;
    this.isRepeat = true;
    return [toJson({ seq: this.nextSeq, ...header }), ...lines].join("\n");
  }

  /** The server has the lines up to this number. sendAll() may have added later ones. */
  accept(last = Infinity): void {
    this.nextSeq += this.batch.splice(0, last + 1 - this.nextSeq).length;
    if (this.batch.length === 0) [this.batchBytes, this.isRepeat] = [0, false];
  }

  /** The last request had no effect. With `error`, its calls fail instead of being repeated. */
  refuse(error?: WaggleError): void {
    for (const { entry } of this.batch)
      if (entry && --entry.deliveries === 0 && error) this.finish(entry, error);
  }

  /** Takes the reply to a line. */
  reply(seq: number, outcome: JsonObject | WaggleError, seen?: JsonObject[]): void {
    const entry = this.sent.get(seq);
    if (!entry) return;
    if (entry.call.internal || (outcome instanceof WaggleError && outcome.reply.erased))
      this.abandoned.add(seq);
    const { numbered, isReady } = entry.call;
    if (!numbered || !(isReady ? isTemporary(outcome) : outcome instanceof Timeout))
      return this.finish(entry, outcome, seen);
    // Any other write must not follow later calls, so it waits for its outcome or a new membership.
    this.unnumber(entry);
    if (outcome instanceof Timeout) this.inDoubt.add(entry);
    if (isReady) this.urgent.add(entry);
  }

  /** With `all`, the membership may have ended, so that no further reply will come. */
  doubts(all: boolean): Call[] {
    for (const entry of all ? this.entries.values() : [])
      if (entry.call.numbered && entry.deliveries > 0) this.inDoubt.add(entry);
    return [...this.inDoubt].map(({ call }) => call);
  }

  /** Without an outcome, the call is sent again. */
  resolveDoubt(call: Call, outcome: JsonObject | WaggleError | undefined, epoch: string): void {
    const entry = this.entries.get(call);
    if (!entry) return;
    this.inDoubt.delete(entry);
    if (!outcome) return;
    this.remove(entry);
    call.settle(outcome, undefined, epoch);
  }

  /** The membership has ended. Calls that cannot apply twice are kept for the next one. */
  reset(): void {
    this.accept();
    [this.nextSeq, this.received, this.confirmed, this.asked] = [1, 0, 0, 0];
    this.onlyUrgent = true;
    this.unansweredBytes = 0;
    for (const one of [this.sent, this.unsent, this.urgent, this.abandoned]) one.clear();
    const cause = "the membership ended before the answer came";
    for (const entry of this.entries.values()) {
      [entry.seq, entry.received] = [undefined, 0];
      if (entry.call.repeatable || entry.call.numbered || entry.deliveries === 0)
        (entry.call.urgent ? this.urgent : this.unsent).add(entry);
      else this.finish(entry, unknownOutcome(cause, { member_gone: true }));
    }
  }

  limitBodies(bytes: number): void {
    this.bodyBytesMax = bytes - HEADER_BYTES;
  }

  private extend(): void {
    if (this.asked) this.append({ asked: this.asked });
    this.asked = 0;
    // The server must learn of an abandoned reply before that is confirmed.
    for (const seq of this.abandoned) {
      if (!this.append({ abandon: seq })) return;
      this.abandoned.delete(seq);
    }
    // Restoring a membership can take more lines than may be unconfirmed.
    if (this.onlyUrgent && this.urgent.size > 0) this.confirm(this.received);
    for (const entry of this.urgent) if (!this.append(entry.call.line(), entry)) return;
    for (const entry of this.unsent) {
      this.onlyUrgent = false;
      // With a storage, all writes name what they have seen, and a backlog must not hold up this line.
      if (!this.confirm(entry.call.numbered?.stored ? this.received : entry.received)) return;
      if (this.inDoubt.has(entry) || !this.maySend(entry.call)) return;
      const preface = entry.call.preface?.();
      if (preface && !this.append(preface.line)) return;
      preface?.onSent();
      if (!this.append(entry.call.line(), entry)) return;
    }
    this.confirm(this.received);
  }

  private maySend({ isReady }: Call): boolean {
    const hasRoom = this.sent.size < UNANSWERED_MAX && this.unansweredBytes < UNANSWERED_BYTES_MAX;
    return !isReady || (hasRoom && isReady());
  }

  private confirm(event: number): boolean {
    if (event > this.confirmed && this.append({ received: event })) this.confirmed = event;
    return event <= this.confirmed;
  }

  /** Returns false if the batch is full. */
  private append(line: JsonObject, entry?: Entry): boolean {
    const text = entry?.call.numbered ? stringify(line) : toJson(line);
    const bytes = encoder.encode(text).length + 1 + (entry?.call.isReady ? AGE_BYTES : 0);
    if (entry && bytes > this.bodyBytesMax) {
      const limit = `the limit is ${this.bodyBytesMax} (http.body_bytes)`;
      this.finish(entry, new Rejected(`the call has ${bytes} bytes; ${limit}`));
      return true;
    }
    const fits = this.batchBytes + bytes <= Math.min(BATCH_BYTES_MAX, this.bodyBytesMax);
    if (this.batch.length >= (fits ? BATCH_LINES_MAX : 1)) return false;
    if (entry) {
      entry.seq = this.nextSeq + this.batch.length;
      this.sent.set(entry.seq, entry);
      if (entry.call.isReady) this.unansweredBytes += entry.bytes = bytes;
      this.unsent.delete(entry);
      this.urgent.delete(entry);
    }
    this.batch.push({ text, entry });
    this.batchBytes += bytes;
    return true;
  }

  private finish(entry: Entry, outcome: JsonObject | WaggleError, seen?: JsonObject[]): void {
    this.remove(entry);
    entry.call.settle(outcome, seen);
  }

  private remove(entry: Entry): void {
    this.entries.delete(entry.call);
    this.unsent.delete(entry);
    this.urgent.delete(entry);
    this.inDoubt.delete(entry);
    this.unnumber(entry);
  }

  private unnumber(entry: Entry): void {
    if (entry.seq === undefined) return;
    this.sent.delete(entry.seq);
    this.unansweredBytes -= entry.bytes ?? 0;
    if (entry.seq >= this.nextSeq) this.batch[entry.seq - this.nextSeq] = { text: NO_CALL };
    entry.seq = undefined;
  }
}
