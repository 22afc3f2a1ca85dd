// The calls of a client without a membership. Each is a request of its own.

import {
  ACQUIRING,
  allowance,
  type Calls,
  isResult,
  returnOf,
  type RunOptions,
  Wait,
  WAITING,
  writeName,
} from "./calls.js";
import { abortable, ignore, pause, Scope, type Signal } from "./cancellation.js";
import { ClientQueue } from "./client_queue.js";
import type { Connection } from "./connection.js";
import { isTemporary, Rejected, Timeout, Unavailable } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { type JsonObject, toJson } from "./json.js";
import { POLL_INTERVAL } from "./long_requests.js";
import type { Quota } from "./page_end.js";
import { retry, type RetryPolicy, unknownOutcome } from "./retry.js";
import type { Request, Transport } from "./transport.js";
import { uniqueId } from "./unique_id.js";

// Node's fetch() gives up on a response after five minutes.
const LONGEST_WAIT = 240_000;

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

function asksIfUnchanged(args: JsonObject): boolean {
  return [args, args.entries].flat().some((write) => Object(write).if_unchanged);
}

export class ClientCalls implements Calls {
  private readonly queue = new ClientQueue();
  /** The names of the running writes that are safe to send again. */
  private readonly repeatable = new Map<Request, string>();
  /** The idempotency keys of writes that were sent and given up, and so may still arrive. */
  private readonly givenUp = new Set<string>();
  unreachable = false; // the last call gave up

  constructor(private readonly connection: Connection) {}

  async run(
    name: OperationName,
    args: JsonObject,
    { signal }: RunOptions = {},
  ): Promise<JsonObject> {
    if (asksIfUnchanged(args))
      throw new Rejected("a client remembers no versions; use update() or if_version");
    if (WAITING.has(name)) {
      const result = this.wait(name, args, signal);
      return abortable(result, signal).catch((error) => {
        if (ACQUIRING.has(name))
          result.then((grant) => this.run("claim_release", returnOf(grant))).catch(ignore);
        throw error;
      });
    }
    if (allowance(name, args) === 0 && args.at_least === undefined)
      return abortable(this.sendInOrder(name, args, signal), signal);
    // Later calls must not wait for this one, because it may wait for them.
    const { closed, longRequests } = this.connection;
    const send = () => longRequests.run(() => this.send(name, args, signal), closed);
    return abortable(this.queue.after().then(send), signal);
  }

  settled(): Promise<unknown> {
    return this.queue.after();
  }

  /** A write that waits for an earlier one is left out, because it could overtake that. */
  sendLast(quota: Quota): string[] {
    const { closed, servers } = this.connection;
    const sent = [];
    for (const [request, name] of this.repeatable) {
      const bytes = new Blob([toJson(request.body)]).size;
      if (bytes > quota.bytes) continue;
      quota.bytes -= bytes;
      servers.current.exchange({ ...request, keepalive: true }, closed).catch(ignore);
      sent.push(name);
    }
    return this.unreachable ? [] : sent;
  }

  /** The first attempt does not wait, and only it holds up later calls. */
  private wait(name: OperationName, args: JsonObject, signal?: AbortSignal): Promise<JsonObject> {
    const { closed, longRequests } = this.connection;
    const wait = new Wait(name, allowance(name, args));
    let attempts = 0;
    const attempt = async () => {
      if (++attempts === 1) return this.sendInOrder(name, { ...args, wait: "0ms" });
      if (attempts > 2) await pause(Math.min(wait.left, POLL_INTERVAL), closed);
      const release = await longRequests.tryAcquire();
      const sent = { ...args, wait: wait.slice(release ? LONGEST_WAIT : 0) };
      return this.send(name, sent, signal).finally(release);
    };
    return wait.repeat(attempt, () => wait.left < 1);
  }

  private sendInOrder(
    name: OperationName,
    args: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    const deadline = performance.now() + this.connection.timeout;
    return this.queue.run(args, async () => {
      // Otherwise each call in a long queue would wait out the same outage.
      if (this.unreachable && performance.now() > deadline)
        throw new Unavailable("the call was not sent, because earlier calls were not answered");
      return this.send(name, args, signal);
    });
  }

  private async send(
    name: OperationName,
    body: JsonObject,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    const { reads, fields } = OPERATIONS[name];
    const { closed, servers, timeout, extension } = this.connection;
    closed.throwIfAborted();
    signal?.throwIfAborted();
    const idempotencyKey = reads ? undefined : uniqueId();
    const request: Request = { method: "POST", path: name, body, idempotencyKey, fields };
    const allowed = allowance(name, body);
    const policy: RetryPolicy = {
      timeout: timeout + allowed,
      extension,
      repeat: reads ? "harmless" : NOT_REPEATABLE.has(name) ? "never" : "deduplicated",
      // Otherwise an interrupted round would be asked for until the longest round has passed.
      isResult: (error) =>
        isResult(error, allowed) || (name === "sync" && error.message.includes("not run again")),
    };
    const scope = new Scope(closed, signal);
    // Waits and rounds take long, and are not ordered with later calls.
    const isOrderedWrite = !reads && allowed === 0 && name !== "sync";
    let mayArrive = false;
    const attempt = (limit: AbortSignal) =>
      servers.use(async (server, stop) => {
        if (isOrderedWrite && this.givenUp.size > 0) await this.abandonGivenUp(server, stop);
        return server.exchange(request, stop).catch((error) => {
          mayArrive ||= error instanceof Timeout || stop.aborted;
          throw error;
        });
      }, limit);
    if (policy.repeat === "deduplicated" && allowed === 0 && !ACQUIRING.has(name))
      this.repeatable.set(request, writeName(name, body));
    try {
      const reply = await retry(attempt, policy, scope.signal);
      this.unreachable = false;
      return reply;
    } catch (error) {
      if (isOrderedWrite && mayArrive) this.givenUp.add(idempotencyKey!);
      this.unreachable = isTemporary(error) && !policy.isResult(error);
      if (reads || !closed.aborted || error !== closed.reason) throw error;
      throw unknownOutcome("closed before the answer came");
    } finally {
      this.repeatable.delete(request);
      scope.detach();
    }
  }

  /** Keeps those writes from replacing a later one. */
  private async abandonGivenUp(server: Transport, signal: Signal): Promise<void> {
    for (const idempotencyKey of this.givenUp) {
      const request: Request = { method: "DELETE", path: "requests", idempotencyKey };
      await server.exchange(request, signal).catch((error) => {
        if (!isTemporary(error) && !signal.aborted) this.givenUp.delete(idempotencyKey);
        if (!(error instanceof Timeout)) throw error;
        throw new Unavailable(`not sent, as an earlier write may still arrive: ${error.message}`);
      });
      this.givenUp.delete(idempotencyKey);
    }
  }
}
