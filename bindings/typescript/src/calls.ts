// Runs operations in call order, with retries, fencing tokens and waits.

import { CallOrder, roundPatternsOf } from "./call_order.js";
import { abortable, backOff, ignore, onAbort, pause, Scope } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { Conflict, isTemporary, NotFound, Rejected, Timeout, Unavailable } from "./errors.js";
import type { Fences } from "./fences.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import type { Json, JsonObject } from "./json.js";
import { retry, type RetryPolicy } from "./retry.js";
import type { Channel, Request } from "./transport.js";
import { uniqueId } from "./unique_id.js";
import { type Duration, durationText, encodeArguments, millis } from "./values.js";

// A policy can make a round last ten minutes, and committing it takes a little longer.
const LONGEST_ROUND = 615_000;
const DEFAULT_TASK_WAIT = millis("24h");
// Node's fetch() gives up on a response after five minutes.
const LONGEST_WAIT = 240_000;
const POLL_INTERVAL = 250;
const WITHDRAWAL_TIMEOUT = 5_000;

const ACQUIRING = new Set<OperationName>(["claim", "presence_claim", "task_claim"]);
// A restart can make the server run them again despite their idempotency keys, which could do harm.
const NOT_REPEATABLE = new Set<OperationName>([
  "claim_handover",
  "clear",
  "conflict_resolve",
  "delete_prefix",
  "import",
  "purge",
  "realtime_input",
  "realtime_resolve",
  "realtime_set",
  "revert",
  "swarm_delete",
]);
// Running them again in a new membership does no harm.
const RENEWABLE = new Set<OperationName>([
  ...ACQUIRING,
  "agent_describe",
  "claim_release",
  "claim_renew",
  "message_ack",
  "offer",
  "presence_release",
  "presence_set",
  "sync",
  "vote",
  "withdraw",
]);

/** How long the server may take by design, in addition to the client's timeout. */
function allowance(name: OperationName, args: JsonObject): number {
  const time = typeof args.wait === "string" ? args.wait : args.timeout;
  if (typeof time === "string") return millis(time as Duration);
  if (name === "task_wait") return DEFAULT_TASK_WAIT;
  return name === "sync" ? LONGEST_ROUND : 0;
}

function asksIfUnchanged(args: JsonObject): boolean {
  return [args, args.entries].flat().some((write) => Object(write).if_unchanged);
}

function isTaken(error: unknown): boolean {
  return error instanceof Conflict || error instanceof NotFound;
}

/** Repeats a wait for messages or tasks that is longer than one request may take. */
async function waitInSlices(
  send: (args: JsonObject) => Promise<JsonObject>,
  args: JsonObject,
  time: number,
): Promise<JsonObject> {
  const until = performance.now() + time;
  for (;;) {
    const left = Math.max(until - performance.now(), 0);
    const isLast = left <= LONGEST_WAIT;
    try {
      const reply = await send({ ...args, wait: durationText(Math.min(left, LONGEST_WAIT)) });
      if (isLast || !Array.isArray(reply.messages) || reply.messages.length > 0) return reply;
    } catch (error) {
      if (isLast || !(error instanceof Timeout && "pending" in error.reply)) throw error;
    }
  }
}

export class Calls {
  readonly order = new CallOrder();
  /** Aborted claim requests, until they have ended and any grant has been given back. */
  readonly abandoned = new Set<Promise<void>>();
  private unreachable = false; // the last call gave up

  constructor(
    private readonly connection: Connection,
    private readonly channel: Channel,
    /** Only an agent has them. */
    private readonly fences?: Fences,
    private readonly hasHandler = false,
  ) {}

  async run(name: OperationName, given: object, signal?: AbortSignal): Promise<JsonObject> {
    if (!Object.hasOwn(OPERATIONS, name)) throw new Rejected(`unknown operation '${name}'`);
    this.connection.closed.throwIfAborted();
    signal?.throwIfAborted();
    const args = encodeArguments(given, OPERATIONS[name].durations);
    if (!this.fences && asksIfUnchanged(args))
      throw new Rejected("a client remembers no versions; use update() or if_version");
    if (ACQUIRING.has(name)) return this.acquire(name, args, signal);
    if (allowance(name, args) === 0 && args.at_least === undefined)
      return abortable(this.sendInOrder(name, args, signal), signal);
    const send = (sent: JsonObject) =>
      this.connection.longRequests.run(() => this.send(name, sent, signal));
    if (name === "sync" && !args.min_offers && !this.hasHandler) {
      const round = () => abortable(send(args), signal);
      return abortable(this.order.runRound(args, round), signal);
    }
    // Later calls must not wait for this one: it may wait for them, or for a handler's reads.
    const sliced = name === "task_wait" || name === "message_receive";
    const start = () => (sliced ? waitInSlices(send, args, allowance(name, args)) : send(args));
    const earlier = [this.order.after(), this.order.afterRounds(roundPatternsOf(name, args))];
    return abortable(Promise.all(earlier).then(start), signal);
  }

  private sendInOrder(
    name: OperationName,
    args: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    const deadline = performance.now() + this.connection.timeout;
    const call = async () => {
      // Otherwise each call in a long queue would wait out the same outage.
      if (this.unreachable && performance.now() > deadline)
        throw new Unavailable("the call was not sent, because earlier calls were not answered");
      return this.send(name, args, signal);
    };
    return this.order.run(name, args, call);
  }

  private async send(
    name: OperationName,
    args: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    const { reads, fenced } = OPERATIONS[name];
    const { closed, timeout } = this.connection;
    closed.throwIfAborted();
    signal?.throwIfAborted();
    const namesClaim = name.startsWith("claim_") || name === "presence_release";
    if (name === "claim_release" || name === "claim_handover") this.fences?.remove(args);
    const request: Request = {
      method: "POST",
      path: name,
      body: fenced && !namesClaim && this.fences ? this.fences.apply(args) : args,
      idempotencyKey: reads ? undefined : uniqueId(),
      renewable: reads || RENEWABLE.has(name),
    };
    const extra = allowance(name, args);
    // A membership notices a restart, and then refuses to repeat the request.
    const unsafe = NOT_REPEATABLE.has(name) && !this.fences;
    const policy: RetryPolicy = {
      timeout: timeout + extra,
      repeat: reads ? "harmless" : unsafe ? "never" : "deduplicated",
      isResult: ({ reply }) =>
        "checks" in reply || "member_gone" in reply || (extra > 0 && reply.code === "timeout"),
    };
    const scope = new Scope(closed, signal);
    const attempt = (limit: AbortSignal) => this.channel.exchange(request, limit);
    try {
      const reply = await retry(attempt, policy, scope.signal);
      this.unreachable = false;
      if (name === "claim") this.fences?.add(reply);
      return reply;
    } catch (error) {
      this.unreachable = isTemporary(error) && !policy.isResult?.(error);
      const leavesNothing = reads || (this.fences !== undefined && ACQUIRING.has(name));
      if (leavesNothing || !closed.aborted || error !== closed.reason) throw error;
      throw new Timeout("closed before the answer came; the call may have taken effect");
    } finally {
      scope.detach();
    }
  }

  /** A grant that arrives after an abort is given back. */
  private async acquire(
    name: OperationName,
    args: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    // Nothing identifies an async function, so each call counts as a caller of its own.
    if (this.fences) args.caller ??= `~caller-${uniqueId()}`;
    const granted = this.waitForGrant(name, args, signal);
    try {
      return await abortable(granted, signal);
    } catch (error) {
      const returned = granted.then((grant) => this.giveBack(grant)).catch(ignore);
      this.abandoned.add(returned);
      void returned.then(() => this.abandoned.delete(returned));
      throw error;
    }
  }

  private async waitForGrant(
    name: OperationName,
    args: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    const until = performance.now() + allowance(name, args);
    const left = () => Math.max(until - performance.now(), 0);
    let refusal: unknown;
    try {
      // Only this first attempt holds up later calls.
      return await this.sendInOrder(name, { ...args, wait: "0ms" });
    } catch (error) {
      if (!isTaken(error)) throw error;
      refusal = error;
    }
    while (left() >= 1 && !signal?.aborted) {
      const release = await this.connection.longRequests.tryAcquire();
      try {
        const wait = durationText(release ? Math.min(left(), LONGEST_WAIT) : 0);
        return await this.waitInQueue(name, { ...args, wait }, signal);
      } catch (error) {
        const ranOut = error instanceof Timeout && error.reply.code === "timeout";
        if (!ranOut && !isTaken(error)) throw error;
      } finally {
        release?.();
      }
      if (!signal?.aborted) await pause(Math.min(left(), POLL_INTERVAL), this.connection.closed);
    }
    throw refusal;
  }

  /** A client ends its wait by closing the request. An agent asks first, so it misses no grant. */
  private async waitInQueue(
    name: OperationName,
    args: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    if (!this.fences) return this.send(name, args, signal);
    const open = new Scope();
    const unsubscribe = onAbort(signal, () => void this.withdraw(args.caller!, open));
    try {
      return await this.send(name, args, open.signal);
    } finally {
      unsubscribe();
      open.abort();
    }
  }

  private async withdraw(caller: Json, open: Scope): Promise<void> {
    const { signal } = open.abortAfter(WITHDRAWAL_TIMEOUT);
    const request: Request = { method: "POST", path: "stop_waiting", body: { caller } };
    // It may overtake the request that it is meant to end.
    for (let attempts = 1; !signal.aborted; attempts++) {
      const reply = await this.channel.exchange(request, signal).catch(() => open.abort());
      if (reply?.stopped) return;
      await backOff(attempts, signal);
    }
  }

  private async giveBack({ pattern, token, checkpoint, granted }: JsonObject): Promise<void> {
    if (granted === false) return; // the caller held it before
    // A release without the checkpoint would discard it.
    await this.run("claim_release", { pattern, token, checkpoint: Object(checkpoint).value });
  }
}
