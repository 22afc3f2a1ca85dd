import { Attempt, type AttemptOptions, type Ending, type Outcome } from "./attempt.js";
import { CallerReads } from "./caller_reads.js";
import { returnOf, Wait } from "./calls.js";
import { abortable, backOff, ignore, onAbort, pause, Scope } from "./cancellation.js";
import { FROM_START } from "./changes.js";
import { type Claim, Lease, type Task, refuseCheckpoint } from "./claims.js";
import { Client } from "./client.js";
import type { ClientOptions } from "./connection.js";
import { parseCursor } from "./cursors.js";
import { Closed, isTemporary, listOf, NotFound, Rejected, WaggleError } from "./errors.js";
import { type AgentEvent, EventHub } from "./events.js";
import { Feed } from "./feed.js";
import { type CallOptions, OPERATIONS } from "./generated/operations.js";
import type {
  Arguments,
  GrantReply,
  MemberResumeEvent,
  OperationName,
  Replies,
  StateRequestEvent,
} from "./generated/types.js";
import { HeldClaims } from "./held_claims.js";
import { Holdings, type Restoration } from "./holdings.js";
import { runAtExit, stoppingOnSignals } from "./interrupts.js";
import type { Json, JsonObject } from "./json.js";
import type { CopyStorage, OpenCopy } from "./local_copy.js";
import { MemberCalls } from "./member_calls.js";
import { Membership, ownerOf, type Session } from "./membership.js";
import { answerStateRequest, INVALID_OFFER, type Offers, type StateRequest } from "./offers.js";
import { Offline } from "./offline.js";
import { OpenTexts, type TextsOwner } from "./open_texts.js";
import { type Quota, runAtPageEnd } from "./page_end.js";
import { entriesOf } from "./queued_write.js";
import { PageNotes } from "./recovery.js";
import type { RefusedWrite } from "./refused_writes.js";
import type { SharedText, SharedTextOptions } from "./shared_text.js";
import { Supervisor } from "./supervisor.js";
import { TaskBatches, type TaskLease, type TaskSource } from "./task_batches.js";
import type { Request } from "./transport.js";
import { uniqueId } from "./unique_id.js";
import { isByteSource } from "./uploads.js";
import {
  type Duration,
  encodeArguments,
  type Input,
  millis,
  type Value,
  valueOf,
} from "./values.js";
import { type ProposalHandler, Voter } from "./voter.js";
import { WatchGaps } from "./watch_gaps.js";
import { type Outcomes, runPool } from "./worker_pool.js";

export interface AgentOptions extends ClientOptions {
  /** The agent's name on a server without tokens. By default the server makes one up. */
  id?: string;
  /** Wait for this id while another member has it, instead of becoming an instance of it. */
  exactId?: boolean;
  /** Only read. */
  observer?: boolean;
  /** The membership ends if the program is frozen or cut off for this long; 30 s by default. */
  ttl?: Duration;
  /**
   * Keeps pending writes, local copies and shared texts, so that the agent works offline. It names an
   * IndexedDB database in a browser, and a directory elsewhere.
   */
  storage?: string;
  /** Use the storage although the coordinator has an unrelated store, and send its writes there. */
  acceptNewStore?: boolean;
  /** Answers sync rounds. */
  onStateRequest?: (request: StateRequest, agent: Agent) => Offers | Promise<Offers>;
  /** Votes on each open proposal whose electorate includes this agent. Slow calls overlap. */
  onProposal?: ProposalHandler;
}

/** A pattern of keys, or files of a repository. */
export type Claimed = string | Required<Pick<Arguments["claim"], "path">>;
/** Aborting `signal` ends the wait, or aborts the signal of the claim. */
export type HoldOptions = Pick<Arguments["claim"], "ttl" | "wait"> & CallOptions;
export type TaskOptions = Pick<Arguments["task_claim"], "can" | "of"> & HoldOptions;

export interface WorkOptions extends Pick<TaskOptions, "can" | "of" | "ttl"> {
  /** How many tasks run at once. The default is 1. */
  workers?: number;
  /** End when no task has been ready for this long. The default is 0; Infinity never ends. */
  wait?: Duration;
  /** End after this many tasks. */
  count?: number;
  /** Fetches and reports up to this many short tasks at once, which a crash can repeat. Default: 1. */
  batch?: number;
  /** Stops the work, and returns its tasks without counting an attempt. */
  signal?: AbortSignal;
  /** After SIGTERM or `signal`, running tasks may take this long to finish. The default is 0. */
  grace?: Duration;
}

const OWN_REPORTS: Partial<Record<OperationName, Outcome>> = {
  task_done: "done",
  task_fail: "failed",
  claim_release: "given back",
  claim_handover: "given back",
};

const LOSSES = new Set(["entity_lost", "ephemeral_lost", "writes_lost", "refused"]);

export type WatchEvent = AgentEvent & {
  event: "enter" | "move" | "leave" | "watch_ready" | "watch_ended";
};

function hasState(copy: OpenCopy | undefined): boolean {
  return copy !== undefined && copy.cursor !== FROM_START;
}

/** A member of a swarm. It can also vote, answer rounds, and keep claims and tasks. */
export class Agent extends Client {
  protected override calls: MemberCalls;
  protected override callerReads = new CallerReads((key) =>
    this.calls.received.newestOf(key, this.offline?.bases.seen),
  );
  private readonly membership: Membership;
  private readonly hub = new EventHub();
  private readonly claims = new HeldClaims();
  private readonly holdings: Holdings = new Holdings((event, loss) => this.emit(event, loss));
  private readonly gaps = new WatchGaps(this.holdings);
  /** Why the agent cannot reach its server, or the server its coordinator. */
  private outages: { server?: string; coordinator?: string } = {};
  private readonly unseenChanges = new WeakMap<AgentEvent, Session>();
  private readonly openTasks = new Map<string, Lease>(); // by claim pattern
  private readonly claiming = new Scope(this.connection.closed); // until close() is called
  /** Only with a storage. */
  private offline: Offline | undefined;
  declare private texts: OpenTexts;
  private claimLostAt = -Infinity;
  private mayHaveMissedTask = false;
  private hasSettledOffer = false;
  private closing: Promise<void> | undefined;

  private constructor(private readonly options: AgentOptions) {
    super(options);
    const { id, exactId: exact_id, ttl, observer, onStateRequest } = options;
    const answers_state_requests = onStateRequest !== undefined;
    const settings = { id, exact_id, ttl, observer, answers_state_requests };
    const encoded = encodeArguments(settings, ["ttl"]);
    this.membership = new Membership(this.connection, {
      settings: (isFirst) =>
        isFirst
          ? { ...encoded, ...this.storedName() }
          : { ...encoded, lost_claims: this.claims.tokens() },
      tasks: () => this.holdings.tasks(),
      onJoin: async (welcome, ask) => this.offline?.onJoin(welcome, ask, options.acceptNewStore),
      onEvent: (event, session) => {
        if (event.event === "resume") this.holdings.save((event as MemberResumeEvent).entries);
        else if (event.event === "rejoined") void this.restoreSession(session);
        else this.onEvent(event as AgentEvent, session);
      },
      onReachability: (trouble) => this.setOutage("server", trouble?.message),
    });
    this.calls = new MemberCalls(this.connection, this.membership, this.claims, this.holdings);
  }

  /** Joins a swarm. Without `storage`, it throws Unavailable if no server answers in time. */
  static async connect(options: AgentOptions): Promise<Agent> {
    const agent = new Agent(options);
    await agent.start();
    const { closed, report, reportLoss } = agent.connection;
    onAbort(
      closed,
      runAtExit(() => {
        agent.reportLeft("offer", reportLoss);
        agent.reportLeft("claim", report);
        for (const { key } of agent.texts.unsaved)
          reportLoss(new WaggleError(`the program exited with unsaved edits of '${key}'`));
      }),
    );
    return agent;
  }

  /** The agent's name. A further membership with the same name is `NAME~2`, and so on. */
  get id(): string {
    return this.membership.latest?.agent ?? this.options.id ?? this.offline?.known.owner ?? "";
  }

  get swarm(): string {
    return this.membership.latest?.swarm ?? this.options.swarm ?? this.offline?.known.swarm ?? "";
  }

  /** How many writes are not settled. With `storage`, the event "pending" follows this number. */
  get pending(): number {
    return this.offline?.pending ?? this.membership.unanswered.length;
  }

  /** False from the event "offline" until "online", and after close(). */
  get online(): boolean {
    return !this.outages.server && !this.outages.coordinator && !this.connection.closed.aborted;
  }

  override call<Name extends OperationName>(
    name: Name,
    args: Arguments[Name] & CallOptions,
  ): Promise<Replies[Name]> {
    const refusal = this.texts.refusalOf(name, Object(args));
    if (refusal) return Promise.reject(refusal);
    const { pattern, task_id, token, throttled } = (args ?? {}) as Partial<
      Arguments["claim_release"] & Arguments["task_fail"]
    >;
    const outcome = throttled ? "throttled" : OWN_REPORTS[name];
    // A new membership does not know the token of an earlier task.
    const lease =
      (outcome || name === "claim_renew") && this.openTasks.get(pattern ?? `~task/${task_id}`);
    if (!lease) return this.callerReads.run(name, Object(args), () => this.dispatch(name, args));
    const reply = this.dispatch(name, {
      ...args,
      token: token ?? lease.grant.token,
    } as typeof args);
    if (outcome) lease.noteReport(reply, outcome);
    return reply;
  }

  /** Waits until the writes so far are in the storage. Throws if one has failed unnoticed. */
  async waitStored(): Promise<void> {
    if (!this.offline) throw new Rejected("waitStored() needs the option `storage`");
    await this.offline.waitStored();
  }

  override refusedList(options?: CallOptions): Promise<{ writes: RefusedWrite[] }> {
    return super.refusedList(options) as Promise<{ writes: RefusedWrite[] }>;
  }

  /** Offline, an agent with `storage` reads the key from an open local copy. */
  override async get<T = Value>(key: string, options?: CallOptions): Promise<T | undefined> {
    const copy = this.online ? undefined : this.offline?.bases.copyOf(key);
    const value = copy?.get(key) as T | undefined;
    return value !== undefined || hasState(copy) ? value : super.get(key, options);
  }

  override async getAll<T = Value>(
    pattern = "*",
    options?: CallOptions,
  ): Promise<Record<string, T>> {
    const copy = [...(this.online ? [] : (this.offline?.bases.copies ?? []))].find(
      (one) => one.pattern === pattern && hasState(one),
    );
    return copy ? (copy.getAll() as Record<string, T>) : super.getAll(pattern, options);
  }

  /**
   * Runs `work` under a claim, and returns its result. Throws Conflict if the claim is still taken
   * after `wait`, and Denied if it was lost before `work` ended.
   */
  async hold<T>(
    claimed: Claimed,
    work: (claim: Claim) => T | Promise<T>,
    options: HoldOptions = {},
  ): Promise<T> {
    const lease = await this.acquire(claimed, options);
    const { grant } = lease;
    const { token } = grant;
    const release = () => this.claimRelease(grant.pattern, { token });
    const scope = new Scope(lease.lost, options.signal);
    try {
      const checkpoint = valueOf(grant.checkpoint ?? {});
      const result = await work({
        pattern: grant.pattern,
        token,
        get checkpoint() {
          return checkpoint;
        },
        set checkpoint(_) {
          refuseCheckpoint(grant.pattern);
        },
        signal: scope.signal,
      });
      scope.detach();
      // The coordinator decides whether the claim has lasted, if it can be reached.
      await release().catch((error) => {
        throw isTemporary(error) && lease.lost.aborted ? lease.lost.reason : error;
      });
      return result;
    } catch (error) {
      const released = release().catch(ignore);
      if (!isTemporary(error) && !lease.lost.aborted) await released;
      throw error;
    } finally {
      scope.detach();
      lease.end();
    }
  }

  /**
   * Claims a task and runs `work`, whose result completes the task. An exception fails the attempt
   * and is thrown again. Throws NotFound if no task is ready after `wait`.
   */
  async nextTask<Body = Json, T extends Input | void = Input | void>(
    work: (task: Task<Body>) => T | Promise<T>,
    options: TaskOptions = {},
  ): Promise<T> {
    const scope = new Scope(options.signal, this.claiming);
    const lease = await this.claimTask({ ...options, signal: scope.signal }).finally(() =>
      scope.detach(),
    );
    const ending = await this.attempt(lease, work, { cancelled: options.signal });
    if ("error" in ending) throw ending.error;
    return ending.result;
  }

  /**
   * Runs `work` on tasks as nextTask() does, up to `workers` at once, and returns a count of each
   * outcome. Exceptions go to onError. It outlasts outages, and stops on SIGINT or SIGTERM.
   * Throws HeldBack if `wait` ends while a limit, a pause or a budget holds back its tasks.
   */
  async work<Body = Json>(
    work: (task: Task<Body>) => Input | void | Promise<Input | void>,
    { signal, ...options }: WorkOptions = {},
  ): Promise<Outcomes> {
    const { workers = 1, count = Infinity, batch = 1, wait = 0, grace = 0, ...wanted } = options;
    if (typeof work !== "function") throw new Rejected("work() needs a function");
    const { closed, report } = this.connection;
    closed.throwIfAborted();
    const limits = { workers, count, batch, wait: wait === Infinity ? wait : millis(wait) };
    const supervisor = new Supervisor(
      { workers, grace: grace === Infinity ? grace : millis(grace) },
      this.claiming.signal,
      report,
    );
    const unsubscribe = onAbort(signal, () => supervisor.drain(signal?.reason));
    const stop = supervisor.claiming;
    const batches = new TaskBatches(this.taskSource(wanted, supervisor), stop.signal);
    const attempt = async (lease: TaskLease, completing: () => void) => {
      const timed = (task: Task<Body>) => batches.run(lease, task, work);
      const { pattern, token } = lease.grant;
      const announce = () => {
        // It only informs `why`.
        if (!supervisor.working.signal.aborted)
          this.claimRenew(pattern, { token, draining: true }).catch(ignore);
      };
      const unwatch = onAbort(stop, announce);
      const ending = await this.attempt(lease, timed, { supervisor, completing }).finally(unwatch);
      if ("error" in ending && ["failed", "unknown"].includes(ending.outcome)) report(ending.error);
      return ending.outcome;
    };
    const worker = { stop: (name: string) => supervisor.onSignal(name), close: () => this.close() };
    try {
      const run = () =>
        runPool(batches, attempt, limits, stop.signal).finally(() => batches.returnWaiting());
      const outcomes = await stoppingOnSignals(worker, run);
      if (closed.aborted && !(closed.reason instanceof Closed)) throw closed.reason;
      if (supervisor.failure) throw supervisor.failure;
      return outcomes;
    } finally {
      unsubscribe();
      supervisor.close();
    }
  }

  /**
   * Opens a text for typing, once it has arrived. An absent key is an empty text. Throws Rejected if
   * the key has another type, or this agent has it open and is not closing it.
   */
  sharedText(key: string, options: SharedTextOptions = {}): Promise<SharedText> {
    const { fence } = this;
    return this.texts.open(key, options, () =>
      fence?.attempt ? { attempt: fence.attempt } : undefined,
    );
  }

  /** Follows events such as "claim_lost" or "rejoined", or all of them. */
  events<Name extends AgentEvent["event"]>(...names: Name[]): Feed<AgentEvent & { event: Name }> {
    const wanted = ({ event }: AgentEvent) => names.length === 0 || names.includes(event as Name);
    const produce = (stop: AbortSignal) => this.handOver(this.hub.subscribe(wanted, stop));
    const feed = new Feed(produce, this.connection.closed, undefined, () =>
      this.callerReads.follow(),
    );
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
    return (this.closing ??= this.leave());
  }

  /**
   * A page that is closed or reloaded frees its name and claims. A request to leave could overtake
   * pending writes, so the claims are then released behind them, and OpenWrites sends them all.
   */
  private leavePage(quota: Quota): void {
    this.offline?.outboxes.leavePage();
    this.pageNotes()?.leave(this.membership.unanswered.filter(({ stored }) => !stored));
    const tasks = [...this.openTasks.values()];
    if (this.openWrites.isEmpty && this.pending === 0) {
      void this.returnTasks(tasks, {}); // may arrive after the membership ends
      return void this.membership.leave();
    }
    const claims = this.claims.tokens();
    for (const { grant } of tasks) claims[grant.pattern] = grant.token;
    for (const [pattern, token] of Object.entries(claims))
      this.calls.run("claim_release", { pattern, token }).catch(ignore);
    if (this.openWrites.isEmpty) this.membership.sendAll(quota);
    void Promise.all([this.calls.settled(), this.offline?.settled()]).then(() =>
      this.membership.leave(),
    );
  }

  private async leave(): Promise<void> {
    this.claiming.abort(new Closed("the client is closed"));
    await pause(0); // lets the tasks that were just granted register
    // Its reply shows that the server has learned of the aborted requests, and follows the
    // outcomes of offers that are still on their way. It also lets the coordinator forget the others.
    const hasOffered = this.hasSettledOffer || this.holdings.names("offer").length > 0;
    const { trouble, isSilent } = this.membership;
    if (!isSilent && (this.mayHaveMissedTask || (hasOffered && !trouble)))
      this.status().catch(ignore);
    const tasks = [...this.openTasks.values()];
    const { offline } = this;
    for (const text of this.texts.unsaved) this.longWrites.add(text.saved());
    if (offline && this.online) this.longWrites.add(offline.settled());
    await super.close();
    this.texts.close();
    await offline?.outboxes.close();
    this.reportLeft("offer", (error) => this.warn(error, this.connection.reportLoss));
    await this.returnTasks(tasks, this.membership.latest?.headers ?? {});
    if (!(await this.membership.leave())) this.reportLeft("claim", (error) => this.warn(error));
  }

  /** Leaving does not return them, because their claims outlive the membership. */
  private async returnTasks(leases: Lease[], headers: Record<string, string>): Promise<void> {
    const request: Request = { method: "POST", path: "claim_release", headers };
    const release = ({ grant: { pattern, token } }: Lease) =>
      this.membership.sendLast({ ...request, body: { pattern, token } });
    await Promise.all(leases.map(release));
  }

  private async start(): Promise<void> {
    const { connection, membership, uploads, openWrites, options } = this;
    const { closed, report } = connection;
    const owner: TextsOwner = {
      connection,
      membership,
      uploads,
      openWrites,
      received: this.calls.received,
      onCommit: ({ op, args }, reply, seen) => {
        this.holdings.note(op, args, reply);
        this.calls.received.note(op, args, reply, seen); // for offers
      },
      isOnline: () => this.online,
      isReplacing: (key, wasRead) => this.calls.isReplacing(key, wasRead),
      emit: (event) => this.emit(event),
      withToken: (op, args) => this.withToken(op, args),
      afterWrites: (key) => this.currentCursor(key),
      warn: (error) => this.warn(error),
    };
    if (options.storage !== undefined)
      this.offline = await Offline.open(owner, options.storage, options);
    this.texts = new OpenTexts(owner, this.offline);
    await (this.offline ? this.startOffline(this.offline) : membership.start());
    this.pageNotes()?.check(connection).catch(ignore);
    const { onProposal } = this.options;
    if (onProposal) new Voter(this, onProposal, this.connection).run().catch(report);
    onAbort(closed, runAtPageEnd(this.leavePage.bind(this)));
  }

  private async startOffline(offline: Offline): Promise<void> {
    this.calls.onRead = offline.bases.noteRead.bind(offline.bases);
    const { closed } = this.connection;
    onAbort(closed, () => void offline.outboxes.close());
    const unreachable = new Promise<void>((resolve) =>
      this.hub.listen(({ event }) => void (event === "offline" && resolve()), closed),
    );
    try {
      if (offline.hasOtherToken) await this.membership.start();
      else if (!(await this.membership.startOffline(unreachable)))
        this.setOutage("server", this.outages.server ?? "no server has answered yet");
    } catch (error) {
      await offline.outboxes.close();
      throw error;
    }
    void offline.maintain();
  }

  /** The writes of a storage belong to one name, even if a server has made that up. */
  private storedName(): { id?: string } {
    const id = this.offline?.known.owner;
    return id && !this.options.id && !this.options.token ? { id } : {};
  }

  private pageNotes(): PageNotes | undefined {
    const { url, token } = this.options;
    return (
      this.membership.latest &&
      new PageNotes(`${url} ${this.swarm} ${token ? ownerOf(this.id) : ""}`)
    );
  }

  /** With a storage, a durable write goes into the outbox, and the refused writes are kept there. */
  private dispatch<Name extends OperationName>(
    name: Name,
    args: Arguments[Name] & CallOptions,
  ): Promise<Replies[Name]> {
    const { offline } = this;
    if (!offline) return super.call(name, args);
    const { signal, ...others } = (args ?? {}) as JsonObject & CallOptions;
    const refused = offline.refused.run(name, others as JsonObject, this.connection.closed);
    if (refused) return refused as Promise<Replies[Name]>;
    if (!Offline.queues(name, others as JsonObject)) return super.call(name, args);
    try {
      signal?.throwIfAborted();
      if (isByteSource(Object(others).value))
        throw new Rejected(
          "a Blob or stream cannot be queued; pass its bytes as a Uint8Array, or use putStream()",
        );
      this.prepare(name, others);
      const encoded = encodeArguments(others, OPERATIONS[name].durations);
      const write: Promise<unknown> = offline.write(name, this.withToken(name, encoded), signal);
      return write as Promise<Replies[Name]>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** A later membership would not know the claim that a queued write was made under. */
  private withToken(name: OperationName, args: JsonObject): JsonObject {
    const tokens = entriesOf(name, args).map(({ key }) => this.claims.tokenFor(String(key)));
    if (OWN_REPORTS[name]) tokens.push(this.holdings.tokenOf(`~task/${args.task_id}`));
    const token = args.token ?? tokens.find(Boolean);
    return token ? { ...args, token } : args;
  }

  protected override storageOfCopy(pattern: string): CopyStorage | undefined {
    if (!this.offline) return undefined;
    const { outboxes, view } = this.offline;
    const { seen, copies } = this.offline.bases;
    return {
      journal: outboxes.journal("copy", pattern),
      view,
      seen,
      copies,
      isOnline: () => this.online,
    };
  }

  private lease<Grant extends GrantReply>(
    grant: Grant,
    requestedAt: number,
    outlivesMembership: boolean,
  ): Lease<Grant> {
    const [session, { closed }] = [this.membership.latest!, this.connection];
    const context = { calls: this.calls, events: this.hub, session, closed };
    // Its loss may have arrived with it, so it counts as too old to be trusted.
    if (this.claimLostAt >= requestedAt) requestedAt = -Infinity;
    return new Lease(grant, { requestedAt, outlivesMembership, ...context });
  }

  /** If a grant has ended before it arrives, this goes on waiting. */
  private async acquire(claimed: Claimed, options: HoldOptions): Promise<Lease> {
    const wait = new Wait("claim", millis(options.wait ?? 0));
    const [pattern, files] = typeof claimed === "string" ? [claimed] : [undefined, claimed];
    for (;;) {
      const requestedAt = performance.now();
      const grant = await this.claim(pattern, {
        ...options,
        ...files,
        wait: wait.left,
        renew: false,
      });
      const lease = this.lease(grant, requestedAt, false);
      await abortable(lease.confirmed, options.signal).catch(ignore);
      if (!lease.lost.aborted && !options.signal?.aborted) return lease;
      lease.end();
      this.calls.run("claim_release", returnOf(grant)).catch(ignore);
      options.signal?.throwIfAborted();
      if (wait.left === 0) throw lease.lost.reason;
    }
  }

  private taskSource(wanted: TaskOptions, supervisor: Supervisor): TaskSource {
    const { signal } = supervisor.claiming;
    return {
      claim: (wait, batch, ahead) => this.claimTask({ wait, signal, ...wanted }, batch, ahead),
      giveBack: async (lease) => {
        const { pattern, token } = lease.grant;
        lease.end();
        await this.claimRelease(pattern, { token, signal: supervisor.reportLimit() }).catch(ignore);
        this.holdings.forget("claim", pattern, token);
      },
      holdCalls: (until) => void (this.membership.heldUntil = until),
    };
  }

  /** close() must abort the signal in `options`. */
  private async claimTask(options: TaskOptions, batch?: number, ahead?: true): Promise<TaskLease> {
    const requestedAt = performance.now();
    const wanted = { batch, ahead, ...options, renew: false, survive_rejoin: true };
    try {
      return this.lease(await this.taskClaim(wanted), requestedAt, true);
    } catch (error) {
      this.mayHaveMissedTask ||= !(error instanceof NotFound);
      throw error;
    }
  }

  private async attempt<Body, T extends Input | void>(
    lease: TaskLease,
    work: (task: Task<Body>) => T | Promise<T>,
    options: Omit<AttemptOptions, "closed" | "report" | "source">,
  ): Promise<Ending<T>> {
    const [{ grant }, source] = [lease, this.connection];
    const { closed, report } = source;
    if (grant.task.deadline_ms) void lease.enforceDeadline(grant.task.deadline_ms);
    this.openTasks.set(grant.pattern, lease);
    const ending = await new Attempt(this, grant, lease, {
      closed,
      report,
      source,
      ...options,
    }).run(work);
    if (this.openTasks.get(grant.pattern) === lease) this.openTasks.delete(grant.pattern);
    // After close(), it may still have to be reported.
    if (!closed.aborted) this.holdings.forget("claim", grant.pattern, grant.token);
    return ending;
  }

  private onEvent(event: AgentEvent, session: Session): void {
    if (event.event === "claim_lost") this.claimLostAt = performance.now();
    if (event.event === "offer_settled") this.hasSettledOffer = true;
    if (event.event === "claim_gained") this.claims.add(event);
    if (event.event === "state_request") void this.answerRound(event, session);
    const { event: name, text } = event as JsonObject;
    if (name === "warning" && INVALID_OFFER.test(String(text)))
      this.warn(new Rejected(String(text)));
    if (event.event === "change") this.unseenChanges.set(event, session);
    this.gaps.amend(event);
    this.emit(event);
    this.holdings.onEvent(event);
    if (event.event === "membership_lost") this.holdings.onMembershipLost(event.text);
    if (event.event === "link")
      this.setOutage(
        "coordinator",
        event.state === "lost" ? event.text || "no coordinator answers" : undefined,
      );
  }

  private setOutage(of: keyof Agent["outages"], text: string | undefined): void {
    const wasOnline = this.online;
    this.outages[of] = text;
    if (this.online === wasOnline) return;
    if (text && of === "server") this.connection.streams.interrupt();
    this.hub.emit(text ? { event: "offline", text } : { event: "online" });
  }

  private emit(event: AgentEvent, loss?: WaggleError): void {
    const isTaken = this.hub.emit(event);
    const isLoss =
      event.event === "claim_lost"
        ? this.holdings.isRenewedByServer(event.pattern) && !this.claims.isReleasing(event.pattern)
        : LOSSES.has(event.event);
    if (loss) return this.warn(loss);
    if (isTaken || !isLoss) return;
    const { pattern, key, entity, text } = event as JsonObject;
    const name = pattern ?? key ?? entity;
    this.warn(
      new WaggleError(`${event.event}: ${name ? `'${name}': ` : ""}${text}`, event as JsonObject),
    );
  }

  private reportLeft(kind: "offer" | "claim", report: (error: Error) => void): void {
    const names = this.holdings.names(kind).sort();
    const left = listOf(names, kind === "offer" ? "unsettled offer" : "unreleased claim");
    if (names.length > 0) report(new WaggleError(`${this.id} closed with ${left}`));
  }

  /** An exception from onError must not interrupt the caller. */
  private warn(error: Error, report = this.connection.report): void {
    Promise.resolve(error).then(report).catch(ignore);
  }

  /** A change counts as received only when the application takes it. */
  private async *handOver(events: AsyncIterable<AgentEvent>): AsyncGenerator<AgentEvent> {
    for await (const event of events) {
      const session = this.unseenChanges.get(event);
      if (session && event.event === "change") {
        this.unseenChanges.delete(event);
        const seen = (event.changes as JsonObject[])
          .filter(({ ephemeral }) => !ephemeral)
          .map(
            ({ key, version, deleted, type }) => ({ key, version, deleted, type }) as JsonObject,
          );
        const { epoch } = parseCursor(event.to);
        for (const change of event.changes)
          this.offline?.bases.noteRecord(change as JsonObject, parseCursor(event.to));
        for (const change of seen)
          this.calls.received.noteChange({ ...change, epoch }, session.ended.signal.aborted);
        this.calls.send({ seen }, session.ended.signal).catch(ignore);
      }
      yield event;
    }
  }

  /** Its lines precede all calls in the new membership. */
  private async restoreSession(session: Session): Promise<void> {
    const ended = session.ended.signal;
    this.setOutage("coordinator", undefined);
    this.gaps.begin();
    const lines = [...this.holdings.restore(this.calls.received.restore())];
    await Promise.all(lines.map((one) => this.sendRestoration(one, ended)));
    if (ended.aborted) return;
    const emptied = this.gaps.end();
    if (emptied) this.onEvent(emptied, session);
    this.hub.emit({ event: "rejoined", agent: session.agent });
  }

  private async sendRestoration(
    { line, required, onRefusal }: Restoration,
    ended: AbortSignal,
  ): Promise<void> {
    for (let failures = 1; ; failures++) {
      const refusal = await this.calls
        .send(line, ended, { urgent: true })
        .then(ignore, (error: Error) => error);
      if (!refusal || ended.aborted) return;
      if (onRefusal) return onRefusal(refusal.message);
      if (line.seen) this.calls.received.noteUnsent(line.seen as JsonObject[]);
      if (failures === 1) this.warn(refusal);
      if (!required) return;
      await backOff(failures, ended);
    }
  }

  private async answerRound(event: StateRequestEvent, session: Session): Promise<void> {
    const handler = (request: StateRequest) => this.options.onStateRequest?.(request, this);
    this.runningHandlers++;
    try {
      await answerStateRequest(
        event,
        handler,
        this.calls,
        session.ended.signal,
        session.body_bytes ?? Infinity,
      );
    } catch (error) {
      this.connection.report(error);
    } finally {
      this.runningHandlers--;
    }
  }
}
