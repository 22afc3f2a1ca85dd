// The calls of an agent. The server orders them and adds fencing tokens; this limits their time.

import type { Call } from "./call_lines.js";
import {
  ACQUIRING,
  allowance,
  type Calls,
  checkRoom,
  isResult,
  type RunOptions,
  Wait,
  WAITING,
  writeName,
} from "./calls.js";
import {
  backOff,
  ignore,
  LONGEST_TIMER,
  onAbort,
  pause,
  Scope,
  type Signal,
} from "./cancellation.js";
import { keysOf } from "./client_queue.js";
import type { Connection } from "./connection.js";
import { isTemporary, NotFound, Timeout, Unavailable, WaggleError } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import type { HeldClaims } from "./held_claims.js";
import type { Holdings } from "./holdings.js";
import { type JsonObject, sizeOf } from "./json.js";
import { FIRST_WINDOW } from "./link.js";
import type { Membership } from "./membership.js";
import type { Quota } from "./page_end.js";
import { ReceivedVersions } from "./received_versions.js";
import { newOutboxId } from "./recovery.js";
import { failureTimer, unknownOutcome } from "./retry.js";
import type { Request } from "./transport.js";
import { uniqueId } from "./unique_id.js";
import { millis } from "./values.js";

const LONGEST_WAIT = millis("7d"); // that a server accepts
const ANSWER_OVERDUE = 1_000;
const TIMED_OUT = Symbol();

// Running them again does no harm.
const REPEATABLE = new Set<OperationName>([
  ...ACQUIRING,
  "agent_describe",
  "claim_release",
  "claim_renew",
  "message_ack",
  "presence_release",
  "presence_set",
  "subscribe",
  "vote",
  "withdraw",
]);

interface Pending {
  readonly name: OperationName;
  readonly number: number;
  /** Aborted by the caller, by close() or with TIMED_OUT. */
  readonly limit: Scope;
  /** See allowance(). */
  readonly allowed: number;
  /** The keys that it may change. Undefined if its arguments do not list them. */
  readonly changes: string[] | undefined;
  /** Of a deletion of all keys that start with it. */
  readonly prefix: string | undefined;
  /** For a claim, task or message. */
  readonly waits: boolean;
  timer?: ReturnType<typeof setTimeout>;
  /** An attempt without a definite result may have taken effect. */
  inDoubt?: boolean;
  lastError?: WaggleError;
  /** Its attempts have been failing for longer than the timeout. */
  keepsFailing?: boolean;
}

export class MemberCalls implements Calls {
  readonly received = new ReceivedVersions(
    () => this.membership.writes.epoch,
    (key) => this.holdings.noteRead(key),
  );
  /** The calls that can hold up later ones, in the order made, and their results. */
  private readonly blocking = new Map<Pending, Promise<unknown>>();
  private advancedAt = -Infinity; // when the first of them last stopped holding up others
  private count = 0;
  private bytes = 0;
  private lastNumber = 0;
  private readonly callerPrefix = `~caller-${uniqueId()}`;
  /** The durable writes are numbered like those of an Outbox, so that they can be repeated. */
  private readonly outboxId = newOutboxId();
  private readonly openNumbers = new Set<number>(); // in rising order
  /** Is told the replies that the application gets, with the versions that those calls wrote. */
  onRead:
    | ((name: OperationName, args: JsonObject, reply: JsonObject, seen?: JsonObject[]) => void)
    | undefined;

  constructor(
    private readonly connection: Connection,
    private readonly membership: Membership,
    readonly claims: HeldClaims,
    private readonly holdings: Holdings,
  ) {}

  get unreachable(): boolean {
    return this.membership.trouble !== undefined;
  }

  async run(name: OperationName, args: JsonObject, options: RunOptions = {}): Promise<JsonObject> {
    checkRoom(this.count, this.bytes);
    if (options.held && options.basis) this.received.checkAfterUpload(options.basis);
    // Nothing identifies an async function, so each call counts as a caller of its own.
    if (ACQUIRING.has(name)) args.caller ??= `${this.callerPrefix}-${this.lastNumber}`;
    const [allowed, bytes] = [allowance(name, args), sizeOf(args)];
    const limit = new Scope(this.connection.closed, options.signal, options.until);
    const waits = WAITING.has(name) && allowed > 0;
    const changes = OPERATIONS[name].reads || name === "sync" ? [] : keysOf(args);
    const prefix = name === "delete_prefix" ? String(args.prefix) : undefined;
    const number = ++this.lastNumber;
    const pending: Pending = { name, number, limit, allowed, changes, prefix, waits };
    if (OPERATIONS[name].queued && !args.ephemeral) this.openNumbers.add(pending.number);
    const result = waits ? this.wait(pending, args) : this.retry(pending, args, options);
    if (!waits) this.blocking.set(pending, result);
    this.expireAfter(pending, this.connection.timeout + allowed);
    this.count++;
    this.bytes += bytes;
    try {
      return await result;
    } catch (error) {
      throw limit.aborted && !options.signal?.aborted ? this.gaveUp(pending) : error;
    } finally {
      if (this.first === pending && limit.reason !== TIMED_OUT) this.advancedAt = performance.now();
      this.blocking.delete(pending);
      this.openNumbers.delete(pending.number);
      this.count--;
      this.bytes -= bytes;
      clearTimeout(pending.timer);
      limit.detach();
    }
  }

  isReplacing(key: string, wasRead: boolean): boolean {
    // A call that may change any key must not make a write forget what was read.
    const covers = ({ changes, prefix }: Pending) =>
      prefix === undefined ? (changes?.includes(key) ?? !wasRead) : key.startsWith(prefix);
    return this.blocking.keys().some((one) => OPERATIONS[one.name].receives && covers(one));
  }

  settled(): Promise<unknown> {
    const short = [...this.blocking].filter(([{ allowed }]) => allowed === 0);
    return Promise.allSettled(short.map(([, result]) => result));
  }

  sendLast(quota: Quota): string[] {
    return this.membership.sendAll(quota);
  }

  /** Sends a line that is harmless to repeat, and waits for its reply until `signal` is aborted. */
  send(
    line: JsonObject,
    signal: AbortSignal,
    options?: Pick<Call, "urgent" | "preface">,
  ): Promise<JsonObject> {
    const call = { line: () => line, settle: ignore, repeatable: true, ...options };
    return this.attempt(call, signal, (sent) => this.membership.withdraw(sent));
  }

  /**
   * Renews a claim. After `overdue` milliseconds it also uses requests of their own, because the
   * batches may be behind a slow upload. With `anyNode`, those can avoid a frozen node too.
   */
  renew(
    body: JsonObject,
    overdue: number,
    anyNode: boolean,
    signal: AbortSignal,
  ): Promise<JsonObject> {
    const { servers } = this.connection;
    const { fields } = OPERATIONS.claim_renew;
    const request: Request = { method: "POST", path: "claim_renew", body, fields };
    const sendAlone = (stop: AbortSignal) =>
      anyNode && this.membership.trouble
        ? servers.use((node, limit) => node.exchange(request, limit), stop)
        : this.sendUnnumbered(request, stop);
    const numbered = (stop: AbortSignal) =>
      this.send({ ...body, op: "claim_renew" }, stop, { urgent: true });
    return this.race(numbered, sendAlone, Math.min(overdue, servers.patience), signal);
  }

  /**
   * Answers a state request. A small answer that is overdue passes the calls before it, unless they
   * change one of its `keys`.
   */
  answer(body: JsonObject, signal: AbortSignal, keys: readonly string[] = []): Promise<JsonObject> {
    const request: Request = { method: "POST", path: "members/answer", body, fields: ["ok"] };
    const basis = this.received.basisOf(keys);
    const preface = () => this.received.preface(basis);
    const numbered = (stop: AbortSignal) => this.send({ answer: body }, stop, { preface });
    if (sizeOf(body) > FIRST_WINDOW || preface()) return numbered(signal);
    const own = new Set(keys);
    const earlier = [...this.blocking]
      .filter(([{ changes }]) => changes?.some((key) => own.has(key)) ?? own.size > 0)
      .map(([, result]) => result);
    const sendAlone = async (stop: AbortSignal) => {
      await Promise.allSettled(earlier);
      return this.sendUnnumbered(request, stop).catch((error) => {
        if (error instanceof NotFound) return {}; // the numbered answer has arrived
        throw error;
      });
    };
    return this.race(numbered, sendAlone, ANSWER_OVERDUE, signal);
  }

  private sendUnnumbered(request: Request, signal: AbortSignal): Promise<JsonObject> {
    const { server, headers } = this.membership.latest!;
    const patience = this.connection.servers.silenceMax;
    return server.exchange({ ...request, headers, patience }, signal);
  }

  /** Tries `sendAlone` every `interval` milliseconds, until it or `numbered` has a reply. */
  private race(
    numbered: (signal: AbortSignal) => Promise<JsonObject>,
    sendAlone: (signal: AbortSignal) => Promise<JsonObject>,
    interval: number,
    signal: AbortSignal,
  ): Promise<JsonObject> {
    const scope = new Scope(signal);
    const repeatAlone = async () => {
      for (;;) {
        await pause(interval, scope.signal);
        scope.signal.throwIfAborted();
        const reply = await sendAlone(scope.signal).catch(ignore);
        if (reply) return reply;
      }
    };
    return Promise.race([numbered(scope.signal), repeatAlone()]).finally(() => scope.abort(null));
  }

  private get first(): Pending | undefined {
    return this.blocking.keys().next().value;
  }

  /** While the server answers, the time behind earlier calls does not count. */
  private expireAfter(pending: Pending, time: number): void {
    const check = () => {
      const { timeout } = this.connection;
      const isBehind = (this.first?.number ?? Infinity) < pending.number;
      const since = isBehind ? performance.now() : this.advancedAt + pending.allowed;
      const extension = this.membership.trouble ? 0 : since + timeout - performance.now();
      const keepsFailing = pending.keepsFailing || this.membership.keepsFailing;
      const transfer = keepsFailing ? 0 : this.connection.extension();
      const left = Math.max(time - LONGEST_TIMER, extension, transfer);
      if (left >= 1) this.expireAfter(pending, left);
      else pending.limit.abort(TIMED_OUT);
    };
    pending.timer = setTimeout(check, Math.min(time, LONGEST_TIMER));
  }

  private wait(pending: Pending, args: JsonObject): Promise<JsonObject> {
    const wait = new Wait(pending.name, pending.allowed);
    let isLast = false;
    const current = () => {
      isLast = wait.left <= LONGEST_WAIT;
      return { wait: wait.slice(LONGEST_WAIT) };
    };
    const send = () =>
      this.retry(pending, args, { current }).catch((error) => {
        isLast ||= !(error instanceof Timeout);
        throw error;
      });
    return wait.repeat(send, () => isLast);
  }

  /** Repeats a call that the server could not run, unless that would put a write behind later calls. */
  private async retry(
    pending: Pending,
    args: JsonObject,
    { internal, basis, held, current }: RunOptions & { current?: () => JsonObject },
  ): Promise<JsonObject> {
    const { name, limit, waits } = pending;
    const { reads } = OPERATIONS[name];
    // A second round would find the offers spent, and report that nothing has changed.
    const spendsOffers = name === "sync" && !args.dry_run;
    const [{ number }, id] = [pending, this.outboxId];
    const numbered = this.openNumbers.has(number)
      ? {
          outbox: id,
          stored: false,
          number,
          madeAt: Date.now(),
          op: name,
          key: args.key as string | undefined,
        }
      : undefined;
    const outbox = () => {
      const [first = number] = this.openNumbers;
      return { outbox: { id, number, confirmed: Math.min(first, number) - 1 } };
    };
    const call: Call = {
      line: () => Object.assign({}, args, current?.(), { op: name }, numbered && outbox()),
      numbered,
      preface: basis && (() => this.received.preface(basis, held)),
      settle: (outcome, seen) => {
        this.claims.note(name, args, outcome);
        const reply = outcome instanceof WaggleError ? (outcome.reply as JsonObject) : outcome;
        if (reply === outcome) this.holdings.note(name, args, reply);
        if (outcome instanceof Timeout) this.holdings.noteDoubt(name, args);
        if (internal || (reply !== outcome && reply.exists !== false)) return;
        this.received.note(name, args, reply, seen, basis);
        this.onRead?.(name, args, reply, seen);
      },
      repeatable: reads || REPEATABLE.has(name) || (name === "sync" && !spendsOffers),
      internal,
      name: reads ? undefined : writeName(name, args),
    };
    const giveUp = (sent: Call) => {
      // A release is still delivered, because until then writes are refused or others wait.
      const stays = name === "claim_release" && this.claims.beginRelease(args);
      if (stays || this.membership.withdraw(sent)) pending.inDoubt = true;
      if (pending.inDoubt) this.holdings.noteDoubt(name, args);
    };
    const noteFailure = failureTimer(this.connection.timeout);
    for (let failures = 1; ; failures++) {
      try {
        return await this.attempt(call, limit, giveUp);
      } catch (error) {
        if (limit.aborted || !isTemporary(error) || isResult(error, pending.allowed)) throw error;
        if (error instanceof Timeout && !call.repeatable) throw error;
        if (
          spendsOffers &&
          error.code === "unavailable" &&
          !error.message.includes("nothing was done")
        )
          throw unknownOutcome(error.message);
        if (name.startsWith("realtime_")) throw error; // a retry would come too late
        pending.inDoubt ||= error instanceof Timeout;
        pending.lastError = error;
        pending.keepsFailing = noteFailure();
        await backOff(failures, limit);
        limit.throwIfAborted();
        if (!reads && !waits && this.lastNumber !== pending.number)
          throw pending.inDoubt ? unknownOutcome(error.message) : error;
      }
    }
  }

  private attempt(call: Call, signal: Signal, giveUp: (sent: Call) => void): Promise<JsonObject> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const settle: Call["settle"] = (outcome, seen) => {
        unsubscribe();
        call.settle(outcome, seen);
        if (outcome instanceof WaggleError) reject(outcome);
        else resolve(outcome);
      };
      const sent = { ...call, settle };
      const unsubscribe = onAbort(signal, () => (giveUp(sent), reject(signal.reason)));
      this.membership.send(sent);
    });
  }

  /** The error for a call that has timed out, or whose agent was closed. */
  private gaveUp({ name, limit, allowed, inDoubt, lastError }: Pending): unknown {
    const { reason } = limit;
    const mayApply = inDoubt && !OPERATIONS[name].reads && !ACQUIRING.has(name);
    if (reason !== TIMED_OUT) return mayApply ? unknownOutcome((reason as Error).message) : reason;
    const cause = this.membership.trouble ?? lastError;
    const text = cause?.message ?? `no answer within ${this.connection.timeout + allowed} ms`;
    if (mayApply) return unknownOutcome(text);
    if (cause instanceof Unavailable) return cause;
    return inDoubt && !cause ? new Timeout(text) : new Unavailable(text);
  }
}
