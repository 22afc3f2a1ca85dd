// One write in an outbox, and its two moments: stored and settled.

import { ignore } from "./cancellation.js";
import type { Position } from "./cursors.js";
import { WaggleError } from "./errors.js";
import type { OperationName } from "./generated/types.js";
import { type JsonObject, sizeOf } from "./json.js";
import type { Membership, Session } from "./membership.js";
import type { Outbox } from "./outbox.js";

const BYTES_PER_WRITE = 200;

export interface StoredWrite {
  readonly number: number;
  /** By Date.now(). */
  readonly madeAt: number;
  readonly op: OperationName;
  readonly args: JsonObject;
  /** What its author had seen of each key; see docs/clients/http-members.md. */
  readonly bases: JsonObject[];
  /** The unsettled write that its positions depend on. */
  after?: number | undefined;
  /** Of an edit that can be rebuilt: the committed text or list that its positions count in. */
  readonly counted?: { version: number; length: number } | undefined;
  /** Where it had committed before a restore. */
  lostAt?: string | undefined;
}

/** Knows whether anyone waits for it. If nobody does, its rejection does not count as unhandled. */
export class TrackedPromise<T> extends Promise<T> {
  isAwaited = false;
  declare resolve: (value: T) => void;
  declare reject: (error: unknown) => void;

  static create<T>(): TrackedPromise<T> {
    const { promise, resolve, reject } = TrackedPromise.withResolvers<T>();
    const tracked = promise as TrackedPromise<T>;
    tracked.resolve = resolve;
    tracked.reject = (error) => {
      void Promise.prototype.then.call(tracked, undefined, ignore);
      reject(error);
    };
    return tracked;
  }

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    return super.then(onValue, onError);
  }
}

export interface Moments {
  stored: TrackedPromise<void>;
  settled: TrackedPromise<JsonObject>;
}

/** The calls of a group, or the call itself if it names a key. */
export function entriesOf(op: string, args: JsonObject): JsonObject[] {
  const entries = Array.isArray(args.entries) ? args.entries.map(Object) : [{ ...args, op }];
  return entries.filter(({ key }) => typeof key === "string");
}

export function hasPosition({ op }: JsonObject): boolean {
  return op === "insert" || op === "erase";
}

export class QueuedWrite implements StoredWrite {
  readonly number: number;
  readonly madeAt: number;
  readonly op: OperationName;
  readonly args: JsonObject;
  readonly bases: JsonObject[];
  after: number | undefined;
  readonly counted: StoredWrite["counted"];
  lostAt: string | undefined;
  readonly entries: JsonObject[];
  readonly keys: string[];
  readonly bytes: number;
  isStored = false;
  /** Set once it is settled. The revision is 0 if it was refused. */
  result: Position | undefined;
  settledAt = 0;
  /** This process has got its result. */
  isSettledHere = false;
  /** The membership that was online when it was made. */
  madeIn: Session | undefined;
  /** Local copies do not show it before it has committed. */
  isHidden: boolean;
  withdraw: () => void = ignore;
  onRefusal: ((error: WaggleError) => void) | undefined;
  private listeners: (() => void)[] | undefined;
  /** Only a write that the application has made in this process has these. */
  moments: Moments | undefined;

  constructor(
    readonly outbox: Outbox,
    { number, madeAt, op, args, bases, after, counted, lostAt }: StoredWrite,
  ) {
    [this.number, this.madeAt, this.op, this.args] = [number, madeAt, op, args];
    [this.bases, this.after, this.counted, this.lostAt] = [bases, after, counted, lostAt];
    this.entries = entriesOf(op, args);
    this.keys = this.entries.map(({ key }) => key as string);
    this.bytes = sizeOf(args) + BYTES_PER_WRITE;
    this.isHidden = [args, ...this.entries].some(
      (one) => (one.if_version ?? one.if_mine ?? one.depends_on) !== undefined || one.if_absent,
    );
  }

  /** The keys in which it names a position. */
  get positional(): string[] {
    return this.entries.filter(hasPosition).map(({ key }) => key as string);
  }

  /** Whether it replaces the whole value of one of its keys. */
  overwrites(key: string): boolean {
    const { op, field, beside } = this.entries[this.keys.indexOf(key)]!;
    return (op === "put" || op === "delete") && field === undefined && !beside;
  }

  /** True if the agent has been online since it was made. */
  wasAlwaysOnline({ latest, unreachableAt }: Membership): boolean {
    return this.madeIn !== undefined && this.madeIn === latest && unreachableAt < this.madeAt;
  }

  /** Resolves when it has a result. Unlike its moments, this does not count as waiting for it. */
  async ended(): Promise<void> {
    if (!this.result) await new Promise<void>((resolve) => (this.listeners ??= []).push(resolve));
  }

  toStored(): StoredWrite {
    const { number, madeAt, op, args, bases, after, counted, lostAt } = this;
    return { number, madeAt, op, args, bases, after, counted, lostAt };
  }

  /** The other write takes its place for whoever waits. */
  passOn(next: QueuedWrite): void {
    const { moments, listeners, onRefusal, madeIn } = this;
    Object.assign(next, { moments, listeners, onRefusal, madeIn });
    this.moments = this.listeners = this.onRefusal = undefined;
  }

  noteStored(): void {
    this.isStored = true;
    this.moments?.stored.resolve();
  }

  noteOutcome(outcome: JsonObject | WaggleError): void {
    const { moments, listeners = [], onRefusal } = this;
    this.moments = this.listeners = this.onRefusal = undefined;
    this.withdraw = ignore;
    if (outcome instanceof WaggleError) onRefusal?.(outcome);
    if (outcome instanceof WaggleError && !this.isStored) moments?.stored.reject(outcome);
    if (outcome instanceof WaggleError) moments?.settled.reject(outcome);
    else moments?.settled.resolve(outcome);
    for (const listener of listeners) listener();
  }
}
