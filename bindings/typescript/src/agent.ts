import { Calls } from "./calls.js";
import { abortable, ignore, onAbort, Scope } from "./cancellation.js";
import { type Claim, Lease, type Task } from "./claims.js";
import { Client } from "./client.js";
import type { ClientOptions } from "./connection.js";
import { isTemporary, NotFound, Timeout, Unavailable } from "./errors.js";
import { type AgentEvent, EventHub } from "./events.js";
import { Feed } from "./feed.js";
import { Fences } from "./fences.js";
import type { CallOptions } from "./generated/operations.js";
import type { Arguments, GrantReply, StateRequestEvent } from "./generated/types.js";
import type { Json, JsonObject } from "./json.js";
import { Membership, type Session } from "./membership.js";
import { encodeOffers, type Offers, type StateRequest } from "./offers.js";
import { retry } from "./retry.js";
import type { Request } from "./transport.js";
import { uniqueId } from "./unique_id.js";
import { type Duration, encodeArguments, type Input, valueOf } from "./values.js";
import { type ProposalHandler, Voter } from "./voter.js";

export interface AgentOptions extends ClientOptions {
  /** The agent's name on a server without tokens. By default the server makes one up. */
  id?: string;
  /** Only read. */
  observer?: boolean;
  /** The membership ends after this time without contact. The default is 30 s. */
  ttl?: Duration;
  /** Answers sync rounds. */
  onStateRequest?: (request: StateRequest, agent: Agent) => Offers | Promise<Offers>;
  /** Votes on each open proposal whose electorate includes this agent. Slow calls overlap. */
  onProposal?: ProposalHandler;
}

/** Aborting `signal` ends the wait, or aborts the signal of the claim. */
export type HoldOptions = Pick<Arguments["claim"], "ttl" | "wait"> & CallOptions;
export type TaskOptions = Pick<Arguments["task_claim"], "can" | "of"> & HoldOptions;

export type WatchEvent = AgentEvent & {
  event: "enter" | "move" | "leave" | "watch_ready" | "watch_ended";
};

/** A member of a swarm. It can also vote, answer rounds, and keep claims and tasks. */
export class Agent extends Client {
  private readonly membership: Membership;
  private readonly hub = new EventHub();
  private readonly fences = new Fences();
  private closing: Promise<void> | undefined;

  private constructor(private readonly options: AgentOptions) {
    super(options);
    const { id, ttl, observer, onStateRequest } = options;
    const settings = { id, ttl, observer, answers_state_requests: onStateRequest !== undefined };
    this.membership = new Membership(
      this.connection,
      encodeArguments(settings, ["ttl"]),
      (event, session) => this.onEvent(event as AgentEvent, session),
    );
    const hasHandler = options.onStateRequest !== undefined;
    this.calls = new Calls(this.connection, this.membership, this.fences, hasHandler);
  }

  /** Joins a swarm. Throws Unavailable if no server answers within the timeout. */
  static async connect(options: AgentOptions): Promise<Agent> {
    const agent = new Agent(options);
    await agent.start();
    return agent;
  }

  /** The agent's name. A further membership with the same name is `NAME~2`, and so on. */
  get id(): string {
    return this.membership.latest!.agent;
  }

  get swarm(): string {
    return this.membership.latest!.swarm;
  }

  /**
   * Runs `work` under a claim, and returns its result. Throws Conflict if the claim is still taken
   * after `wait`, and Denied if it was lost before `work` ended.
   */
  async hold<T>(
    pattern: string,
    work: (claim: Claim) => T | Promise<T>,
    options: HoldOptions = {},
  ): Promise<T> {
    const grant = await this.claim(pattern, { ...options, renew: false });
    const release = () => this.claimRelease(grant.pattern, { token: grant.token });
    return this.runHolding(grant, options.signal, work, release, release);
  }

  /**
   * Claims a task and runs `work`, whose result completes the task. An exception fails the attempt
   * and is thrown again. Throws NotFound if no task is ready after `wait`.
   */
  async nextTask<Body = Json, T extends Input | void = Input | void>(
    work: (task: Task<Body>) => T | Promise<T>,
    options: TaskOptions = {},
  ): Promise<T> {
    const grant = await this.taskClaim({ ...options, renew: false });
    const { task_id: id, pattern, token } = grant;
    const { title, body, traceparent } = grant.task;
    const results: Task["results"] = { ...grant.results };
    const details = { id, title, body: body as Body, results, traceparent, writes: {} };
    let task: Task<Body>;
    const complete = (result: T) => {
      const writes = Object.entries(task.writes).map(([key, value]) => ({ key, value }));
      return this.taskDone(id, {
        token,
        result: result ?? undefined,
        ...(writes.length > 0 && { writes }),
      });
    };
    // Work that the caller cancels counts as an attempt. Losing the claim or closing does not.
    const abandon = (error: unknown) =>
      task.signal.aborted && !options.signal?.aborted
        ? this.claimRelease(pattern, { token })
        : this.taskFail(id, { token, why: [...String(error)].slice(0, 200).join("") });
    const run = async (claim: Claim) => {
      task = { ...claim, ...details };
      for (const omitted of grant.results_omitted ?? []) {
        const result = (await this.taskShow(omitted).catch(() => undefined))?.result;
        if (result !== undefined) results[omitted] = result;
      }
      return work(task);
    };
    return this.runHolding(grant, options.signal, run, complete, abandon);
  }

  /** Follows events such as "claim_lost" or "rejoined", or all of them. */
  events<Name extends AgentEvent["event"]>(...names: Name[]): Feed<AgentEvent & { event: Name }> {
    const wanted = ({ event }: AgentEvent) => names.length === 0 || names.includes(event as Name);
    const feed = new Feed((stop) => this.hub.subscribe(wanted, stop), this.connection.closed);
    return feed as Feed<AgentEvent & { event: Name }>;
  }

  /** Follows entities until "watch_ended", which also comes if the membership or events are lost. */
  watchArea(
    space: string,
    { signal, ...options }: Omit<Arguments["presence_watch"], "space"> & CallOptions = {},
  ): Feed<WatchEvent> {
    const { watch = `typescript-${uniqueId()}` } = options;
    const started = this.presenceWatch(space, { ...options, watch });
    started.catch(ignore);
    const isGap = ({ event }: AgentEvent) => event === "membership_lost" || event === "lagged";
    const wanted = (event: AgentEvent) => isGap(event) || (event as JsonObject).watch === watch;
    async function* relay(events: AsyncIterable<AgentEvent>, stop: AbortSignal) {
      await abortable(started, stop);
      for await (const event of events) {
        const ended = { event: "watch_ended", watch, space, text: (event as JsonObject).text };
        yield (isGap(event) ? ended : event) as WatchEvent;
        if (isGap(event) || event.event === "watch_ended") return;
      }
    }
    const produce = (stop: AbortSignal) => {
      onAbort(stop, () => this.presenceUnwatch(watch).catch(ignore));
      return relay(this.hub.subscribe(wanted, stop), stop);
    };
    return new Feed(produce, this.connection.closed, signal);
  }

  /** Waits up to 5 s for pending calls, releases all claims and leaves the swarm. */
  override close(): Promise<void> {
    return (this.closing ??= super.close().then(() => this.membership.leave()));
  }

  private async start(): Promise<void> {
    const { closed, report, timeout } = this.connection;
    try {
      const join = (limit: AbortSignal) => abortable(this.membership.join(), limit);
      await retry(join, { timeout, repeat: "harmless" }, closed);
    } catch (error) {
      this.connection.close(error);
      throw error instanceof Timeout ? new Unavailable(`cannot join: ${error.message}`) : error;
    }
    void this.membership.listen();
    const { onProposal } = this.options;
    if (onProposal) new Voter(this, onProposal, this.connection).run().catch(report);
    // A page that is closed or reloaded frees its name and claims at once.
    const leave = () => void this.membership.leave();
    globalThis.addEventListener?.("pagehide", leave);
    onAbort(closed, () => globalThis.removeEventListener?.("pagehide", leave));
  }

  private async runHolding<T>(
    grant: GrantReply,
    cancelled: AbortSignal | undefined,
    work: (claim: Claim) => T | Promise<T>,
    complete: (result: T) => Promise<unknown>,
    abandon: (error: unknown) => Promise<unknown>,
  ): Promise<T> {
    const lease = new Lease(grant, this.membership, this.hub);
    const scope = new Scope(lease.signal, cancelled);
    const { pattern, token } = grant;
    try {
      const checkpoint = valueOf(grant.checkpoint ?? {});
      const result = await work({ pattern, token, checkpoint, signal: scope.signal });
      scope.detach();
      await complete(result); // the coordinator decides whether the claim has lasted
      return result;
    } catch (error) {
      const abandoned = abandon(error).catch(ignore);
      if (!isTemporary(error) && !lease.signal.aborted) await abandoned;
      throw error;
    } finally {
      scope.detach();
      lease.end();
    }
  }

  private onEvent(event: AgentEvent, session: Session): void {
    if (event.event === "membership_lost") this.fences.loseAll();
    if (event.event === "claim_gained") this.fences.add(event);
    if (event.event === "state_request") void this.answerRound(event, session);
    this.hub.emit(event);
  }

  private async answerRound(event: StateRequestEvent, session: Session): Promise<void> {
    const { keys, deadline_millis: remaining } = event;
    const round = new Scope(session.ended.signal).abortAfter(remaining);
    const { signal } = round;
    let sent = false;
    try {
      const answer = this.options.onStateRequest?.({ keys, remaining, signal }, this);
      const offers = await abortable(Promise.resolve(answer), signal);
      const body = { request_id: event.request_id, offers: encodeOffers(offers) };
      const request: Request = { method: "POST", path: "members/answer", body };
      const send = (limit: AbortSignal) => this.membership.exchangeIn(session, request, limit);
      sent = true;
      await retry(send, { timeout: remaining, repeat: "harmless" }, signal);
    } catch (error) {
      // NotFound: the round has stopped waiting.
      if (!signal.aborted && !(sent && error instanceof NotFound)) this.connection.report(error);
    } finally {
      round.detach();
    }
  }
}
