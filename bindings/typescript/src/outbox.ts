// An agent's unanswered calls, and the numbered lines that carry them. It does no I/O.
// docs/clients/http-members.md describes the protocol.

import { Rejected, WaggleError } from "./errors.js";
import { type JsonObject, toJson } from "./json.js";
import type { Quota } from "./page_end.js";
import { unknownOutcome } from "./retry.js";

const BATCH_LINES_MAX = 512;
const BATCH_BYTES_MAX = 256 * 2 ** 10;
const HEADER_BYTES = 100;
// Replaces the line of a call that was given up. Its number must still reach the server.
const NO_CALL = '{"received":0}';

const encoder = new TextEncoder();

/** A line that must directly precede a call. */
export interface Preface {
  line: JsonObject;
  onSent(): void;
}

export interface Call {
  /** Called once for each membership that the call is sent in. */
  line(): JsonObject;
  preface?(): Preface | undefined;
  /** Called at most once, and not after withdraw(). `seen` is that of the reply event. */
  settle(outcome: JsonObject | WaggleError, seen?: JsonObject[]): void;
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
}

interface Line {
  text: string;
  entry?: Entry;
}

export class Outbox {
  /** The id of the last event that has arrived in this membership. */
  received = 0;
  /** The id of a state request that has arrived ahead of that, until the server is told. */
  asked = 0;
  private confirmed = 0;
  private onlyUrgent = true; // no other call has been sent in this membership
  private nextSeq = 1; // of the first line of the batch
  private batch: Line[] = [];
  private batchBytes = 0;
  private bodyBytesMax = Infinity;
  private readonly entries = new Map<Call, Entry>(); // in the order made
  private readonly numbered = new Map<number, Entry>();
  private readonly unsent = new Set<Entry>();
  private readonly urgent = new Set<Entry>();
  private readonly abandoned = new Set<number>();

  get hasUnsent(): boolean {
    return this.batch.length + this.unsent.size + this.urgent.size + this.abandoned.size > 0;
  }

  get hasUnanswered(): boolean {
    return this.numbered.size > 0;
  }

  add(call: Call): void {
    const entry = { call, received: this.received, deliveries: 0 };
    this.entries.set(call, entry);
    (call.urgent ? this.urgent : this.unsent).add(entry);
  }

  /** Tells the server that nobody gets the reply. Returns whether the call may take effect. */
  withdraw(call: Call): boolean {
    const entry = this.entries.get(call);
    if (!entry) return false;
    this.remove(entry);
    if (entry.seq !== undefined) this.abandoned.add(entry.seq);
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
    const names = [...this.numbered].flatMap(([seq, { call }]) => (seq < end && call.name) || []);
    return { body: lines.join("\n"), names };
  }

  /** The body of a request. Until refuse() says otherwise, its calls may have been delivered. */
  send(header: JsonObject): string {
    for (const { entry } of this.batch) if (entry) entry.deliveries++;
    const lines = this.batch.map(({ text }) => text);
    return [toJson({ seq: this.nextSeq, ...header }), ...lines].join("\n");
  }

  /** The server has the lines up to this number. sendAll() may have added later ones. */
  accept(last = Infinity): void {
    this.nextSeq += this.batch.splice(0, last + 1 - this.nextSeq).length;
    if (this.batch.length === 0) this.batchBytes = 0;
  }

  /** The last request had no effect. With `error`, its calls fail instead of being repeated. */
  refuse(error?: WaggleError): void {
    for (const { entry } of this.batch)
      if (entry && --entry.deliveries === 0 && error) this.finish(entry, error);
  }

  /** Takes the reply to a line. */
  reply(seq: number, outcome: JsonObject | WaggleError, seen?: JsonObject[]): void {
    const entry = this.numbered.get(seq);
    if (!entry) return;
    if (entry.call.internal || (outcome instanceof WaggleError && outcome.reply.erased))
      this.abandoned.add(seq);
    this.finish(entry, outcome, seen);
  }

  /** The membership has ended. Calls that cannot apply twice are kept for the next one. */
  reset(): void {
    this.accept();
    [this.nextSeq, this.received, this.confirmed, this.asked] = [1, 0, 0, 0];
    this.onlyUrgent = true;
    for (const one of [this.numbered, this.unsent, this.urgent, this.abandoned]) one.clear();
    const cause = "the membership ended before the answer came";
    for (const entry of this.entries.values()) {
      [entry.seq, entry.received] = [undefined, 0];
      if (entry.call.repeatable || entry.deliveries === 0)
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
      if (!this.confirm(entry.received)) return;
      const preface = entry.call.preface?.();
      if (preface && !this.append(preface.line)) return;
      preface?.onSent();
      if (!this.append(entry.call.line(), entry)) return;
    }
    this.confirm(this.received);
  }

  private confirm(event: number): boolean {
    if (event > this.confirmed && this.append({ received: event })) this.confirmed = event;
    return event <= this.confirmed;
  }

  /** Returns false if the batch is full. */
  private append(line: JsonObject, entry?: Entry): boolean {
    const text = toJson(line);
    const bytes = encoder.encode(text).length + 1;
    if (entry && bytes > this.bodyBytesMax) {
      const limit = `the limit is ${this.bodyBytesMax} (http.body_bytes)`;
      this.finish(entry, new Rejected(`the call has ${bytes} bytes; ${limit}`));
      return true;
    }
    const fits = this.batchBytes + bytes <= Math.min(BATCH_BYTES_MAX, this.bodyBytesMax);
    if (this.batch.length >= (fits ? BATCH_LINES_MAX : 1)) return false;
    if (entry) {
      entry.seq = this.nextSeq + this.batch.length;
      this.numbered.set(entry.seq, entry);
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
    if (entry.seq === undefined) return;
    this.numbered.delete(entry.seq);
    if (entry.seq >= this.nextSeq) this.batch[entry.seq - this.nextSeq] = { text: NO_CALL };
  }
}
