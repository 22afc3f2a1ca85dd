// An agent's membership on a server. One loop sends its calls, which also shows that the program
// runs. When the membership is gone, as after a restart, that loop opens a new one.

import { AcknowledgedWrites } from "./acknowledged_writes.js";
import { type Call, CallLines } from "./call_lines.js";
import { abortable, backOff, ignore, pause, Scope } from "./cancellation.js";
import { type Connection, IN_BROWSER } from "./connection.js";
import { Denied, isTemporary, Rejected, Timeout, Unavailable, WaggleError } from "./errors.js";
import type { AgentEvent } from "./events.js";
import type {
  CallsAccepted,
  MemberReplyEvent,
  Membership as Welcome,
  OutboxReply,
} from "./generated/types.js";
import { sendHedged } from "./hedged.js";
import { type JsonObject, sizeOf } from "./json.js";
import { POLL_INTERVAL } from "./long_requests.js";
import { MemberStream } from "./member_stream.js";
import type { Quota } from "./page_end.js";
import { KnownOutcomes, type Numbered, outboxRequest } from "./recovery.js";
import { failureTimer } from "./retry.js";
import { outcomeOf, type Request, type Transport } from "./transport.js";
import { uniqueId } from "./unique_id.js";

const LEAVE_TIMEOUT = 5_000;
// A server that has been silent for about that long is not given the whole time again.
const SILENT_AFTER = 4_500;
const SILENT_LEAVE_TIMEOUT = 500;
const LEAVE_ATTEMPTS = 5;
const LONGEST_IDLE = 5_000;
const POLL_WAIT = "100ms";
const EMPTY_BATCH = '{"seq":1}';
const STALL_ROUND_TRIPS = 4; // a stream may be silent for that long while it has events to bring
const UNCONFIRMED_BYTES_MAX = 2 ** 20;
// A server that is short of memory pauses reads at twice that.
const UNCONFIRMED_BYTES_WHILE_WAITING = 2 ** 14;

/** One membership, from joining until it is gone. */
export interface Session extends Welcome {
  /** The last address that knew it. */
  server: Transport;
  readonly headers: Record<string, string>;
  readonly ended: Scope;
}

export type Ask = (request: Request) => Promise<JsonObject>;

export interface MembershipOwner {
  /** The body of a request to join. */
  settings(isFirst: boolean): JsonObject;
  /** The tokens of the tasks that the application has, by pattern. */
  tasks(): JsonObject;
  /** Throws if the agent must not use this membership. */
  onJoin(welcome: Welcome, ask: Ask): Promise<void>;
  onEvent(event: JsonObject, session: Session): void;
  /** Requests keep failing with `trouble`, or one has succeeded. */
  onReachability(trouble: WaggleError | undefined): void;
}

/** The agent that an instance such as "ada~2" acts for. */
export function ownerOf(id: string): string {
  return id.replace(/~\d+$/, "");
}

function isGone(error: unknown): error is WaggleError {
  return error instanceof WaggleError && error.reply.member_gone === true;
}

function batchOf({ headers }: Session, body: string): Request {
  return { method: "POST", path: "members/calls", headers, body, fields: ["accepted"] };
}

export class Membership {
  /** The current session, or else the last one. */
  latest: Session | undefined;
  /** Why the last request failed. Undefined if it succeeded. */
  trouble: WaggleError | undefined;
  /** Requests have been failing for longer than the timeout. */
  keepsFailing = false;
  /** The next request waits for this, to collect more calls. */
  heldUntil: Promise<void> | undefined;
  /** When the owner was last told of an outage, by Date.now(). */
  unreachableAt = -Infinity;
  private isUnreachable = false; // as the owner was told
  private unansweredSince = Infinity;
  private readonly lines = new CallLines();
  readonly writes = new AcknowledgedWrites();
  private server: Transport;
  private stream: MemberStream | undefined;
  private joinRequest: Request | undefined; // repeated unchanged until answered
  private streamBroke = false; // since the last request
  private hasProbed = false; // the last request held back calls because of that
  private expectsEvents = false;
  private lastEvent = 0; // that the server is known to have
  private lastStateRequest = 0;
  private busySince = Infinity; // the start of the batch in progress
  private unconfirmedBytes = 0;
  private wake: () => void = ignore;

  constructor(
    private readonly connection: Connection,
    private readonly owner: MembershipOwner,
  ) {
    this.server = connection.servers.current;
  }

  /** Joins, and then keeps a membership until the connection is closed. */
  async start(): Promise<void> {
    const { connection } = this;
    const limit = new Scope().abortAfter(connection.timeout, () => {
      const why = this.trouble ?? new Timeout("no answer");
      return why instanceof Timeout ? new Unavailable(`cannot join: ${why.message}`) : why;
    });
    try {
      await abortable(this.persist(), limit.signal);
    } catch (error) {
      connection.close(error);
      throw error;
    } finally {
      limit.detach();
    }
    void this.run();
  }

  /**
   * Like start(), but an outage only ends the wait. Resolves to whether it has joined. `unreachable`
   * resolves when the owner has been told of one.
   */
  async startOffline(unreachable: Promise<void>): Promise<boolean> {
    const { connection } = this;
    const [joined, limit] = [this.persist(), new Scope(connection.closed)];
    try {
      await Promise.race([joined, unreachable, pause(connection.servers.patience, limit)]);
    } catch (error) {
      connection.close(error);
      throw error;
    } finally {
      limit.abort(null);
    }
    void this.run(joined);
    return this.latest !== undefined;
  }

  /** `mayHaveRun`: an earlier agent may have sent this numbered write. */
  send(call: Call, mayHaveRun = false): void {
    this.lines.add(call, mayHaveRun);
    this.sendReady();
  }

  /** A call may have become ready. */
  sendReady(): void {
    if (!this.lines.hasUnsent) return;
    this.wake();
    if (this.busySince < Infinity && !this.trouble && this.lines.hasKeystroke) void this.overtake();
  }

  /** Sends a keystroke without waiting for the batch in progress, which it therefore repeats. */
  private async overtake(): Promise<void> {
    const session = this.latest!;
    const { body } = this.lines.sendAll({ bytes: Infinity });
    const request = { ...batchOf(session, body), patience: this.patience };
    await this.server.exchange(request, session.ended).catch(ignore);
  }

  get unanswered(): Numbered[] {
    return this.lines.unanswered;
  }

  /** Returns whether the call may take effect all the same. */
  withdraw(call: Call): boolean {
    const mayApply = this.lines.withdraw(call);
    this.sendReady();
    return mayApply;
  }

  /** Sends a request outside the sequence, which may outlive the page. False if it has no answer. */
  async sendLast(request: Request): Promise<boolean> {
    if (!this.latest) return true;
    const { server, headers } = this.latest;
    const time = this.isSilent ? SILENT_LEAVE_TIMEOUT : LEAVE_TIMEOUT;
    const limit = new Scope().abortAfter(Math.min(time, this.connection.timeout));
    const make = () => ({ headers, ...request, keepalive: true });
    const hedging = {
      repeatAfter: this.patience / 2,
      failAfter: LEAVE_TIMEOUT,
      signal: limit.signal,
    };
    let outcome: unknown;
    for (let attempt = 1; attempt <= LEAVE_ATTEMPTS; attempt++) {
      outcome = await sendHedged(server, make, hedging).catch((error) => error);
      if (!(outcome instanceof Timeout)) break;
    }
    limit.detach();
    return !isTemporary(outcome) && !limit.signal.aborted;
  }

  /** Sends the queued calls so that they outlive the page. Returns the writes among them. */
  sendAll(quota: Quota): string[] {
    const session = this.latest;
    if (!session || session.ended.aborted) return [];
    const { body, names } = this.lines.sendAll(quota);
    const request = { ...batchOf(session, body), keepalive: true };
    session.server.exchange(request, session.ended).catch(ignore);
    return this.isUnreachable ? [] : names;
  }

  /** If this fails, the server ends the membership after its time to live. */
  leave(): Promise<boolean> {
    return this.sendLast({ method: "DELETE", path: "members" });
  }

  get isSilent(): boolean {
    const isLate = performance.now() > this.unansweredSince + SILENT_AFTER;
    return isLate && this.connection.link.timeLeft(SILENT_AFTER) <= 0;
  }

  private get mustConfirm(): boolean {
    const most = this.lines.hasUnanswered ? UNCONFIRMED_BYTES_WHILE_WAITING : UNCONFIRMED_BYTES_MAX;
    return this.unconfirmedBytes > most;
  }

  private get patience(): number {
    const ttl = this.latest?.ttl_millis ?? Infinity;
    return Math.min(this.connection.servers.patience, ttl / 4);
  }

  private async run(joined?: Promise<void>): Promise<void> {
    const { connection } = this;
    try {
      await joined;
      for (;;) {
        await this.idle();
        await this.heldUntil;
        this.unansweredSince = performance.now();
        await this.persist();
        this.unansweredSince = Infinity;
      }
    } catch (error) {
      if (connection.closed.aborted) return;
      connection.close(error);
      connection.report(error);
    }
  }

  private async idle(): Promise<void> {
    const polls = !this.stream!.isOpen;
    if (this.lines.hasUnsent || this.streamBroke || (polls && this.expectsEvents)) return;
    if (this.mustConfirm) return;
    const heartbeat = Math.min(this.latest!.ttl_millis / 4, LONGEST_IDLE);
    const check = this.lines.hasUnanswered || this.expectsEvents ? this.patience : Infinity;
    const sleep = new Scope(this.connection.closed);
    this.wake = () => sleep.abort(null);
    await pause(Math.min(heartbeat, polls ? POLL_INTERVAL : check), sleep);
    sleep.detach();
  }

  /** Returns after one request has succeeded. */
  private async persist(): Promise<void> {
    const { closed, servers } = this.connection;
    const noteFailure = failureTimer(this.connection.timeout);
    for (let failures = 1, triedSince = performance.now(); ; failures++) {
      closed.throwIfAborted();
      try {
        await this.step();
        this.trouble = this.joinRequest = undefined;
        this.keepsFailing = this.isUnreachable = false;
        this.owner.onReachability(undefined);
        return;
      } catch (error) {
        if (closed.aborted || !isTemporary(error)) throw error;
        this.trouble = error;
      }
      this.keepsFailing = noteFailure();
      // A single quick failure may be no more than an idle connection that was closed.
      this.isUnreachable = failures > 1 || performance.now() - triedSince >= servers.patience;
      if (this.isUnreachable) {
        this.unreachableAt = Date.now();
        this.owner.onReachability(this.trouble);
      }
      // Only the server that may have got a request recognizes its repeat.
      const inDoubt = this.trouble instanceof Timeout || this.trouble.reply.in_progress;
      if (!inDoubt || performance.now() - triedSince >= 2 * servers.patience)
        [this.server, triedSince] = [servers.skip(this.server), performance.now()];
      await backOff(failures, closed);
    }
  }

  private async step(): Promise<void> {
    const session = this.latest;
    if (!session || session.ended.signal.aborted) return this.join();
    await this.recover(this.lines.doubts(false));
    try {
      await this.exchange(session);
    } catch (error) {
      if (!isGone(error)) throw error;
      // Another node cannot tell whether the membership lives, except by granting its name.
      if (this.server === session.server) {
        const limit = new Scope(this.connection.closed).abortAfter(this.patience);
        if (this.stream!.isOpen) await abortable(this.stream!.drained, limit.signal).catch(ignore);
        limit.detach();
        this.end(session, error.message.replace(/; open a new one.*/, ""));
      }
      await this.join();
    }
  }

  /** Settles the writes whose outcomes the coordinator has kept. */
  private async recover(calls: Call[]): Promise<void> {
    for (const some of Map.groupBy(calls, ({ numbered }) => numbered!.outbox).values()) {
      const request = outboxRequest(some[0]!.numbered!);
      const known = new KnownOutcomes((await this.request(() => request)) as OutboxReply);
      for (const call of some) {
        const outcome = known.of(call.numbered!);
        const reply = outcome instanceof WaggleError ? undefined : outcome;
        const epoch = known.epochOf(Number(reply?.revision));
        if (reply) this.writes.note(reply, epoch);
        this.lines.resolveDoubt(call, outcome, epoch);
      }
    }
  }

  private async exchange(session: Session): Promise<void> {
    const { lines } = this;
    const wait = lines.hasUnsent || (this.expectsEvents && lines.hasUnanswered) ? POLL_WAIT : "0s";
    // If the server may be down, no further call is sent, so that none is left in doubt.
    // A stream that keeps failing delays the calls by only one request.
    const probes = this.streamBroke && !this.hasProbed;
    if (!this.trouble && !probes) lines.fill();
    [this.streamBroke, this.hasProbed] = [false, probes && lines.hasUnsent];
    this.unconfirmedBytes = 0;
    const poll: JsonObject = this.stream!.isOpen ? {} : { events_after: lines.received, wait };
    const onData = (endsInMessage: boolean) => {
      if (endsInMessage && "events_after" in poll) this.stream!.suspend(answer);
    };
    const startedAt = (this.busySince = performance.now());
    const answer = this.request(() => ({ ...batchOf(session, lines.send(poll)), onData }));
    let reply: CallsAccepted;
    try {
      reply = (await answer.finally(() => (this.busySince = Infinity))) as CallsAccepted;
    } catch (error) {
      // A browser repeats a request whose connection breaks, so this may answer only the repeat.
      const inDoubt = error instanceof Timeout || (IN_BROWSER && !(error instanceof Rejected));
      // Only a proxy rejects a whole batch, for example for its size.
      if (!inDoubt) lines.refuse(error instanceof Rejected ? error : undefined);
      if (isTemporary(error) || isGone(error) || error instanceof Denied) throw error;
      throw new Unavailable((error as Error).message);
    }
    lines.accept(reply.accepted);
    session.server = this.server;
    for (const { id, data } of reply.events) this.receive(session, id, data as JsonObject);
    this.noteBacklog(session, reply);
    const moreMayFollow = reply.events.length > 0 && lines.hasUnanswered;
    this.expectsEvents = reply.last_event > lines.received || moreMayFollow;
    const roundTrips = STALL_ROUND_TRIPS * (performance.now() - startedAt);
    this.stream!.expect(reply.last_event, Math.max(this.patience / 2, roundTrips));
  }

  /** While a batch or its response takes long, empty batches show that the program runs. */
  private async keepAlive(session: Session): Promise<void> {
    const { signal } = session.ended;
    const request = { ...batchOf(session, EMPTY_BATCH), patience: this.connection.timeout };
    while (!signal.aborted) {
      await pause(this.patience, signal);
      if (performance.now() - this.busySince < this.patience) continue;
      const reply = await session.server.exchange(request, signal).catch(ignore);
      if (reply && !signal.aborted) this.noteBacklog(session, reply as CallsAccepted);
    }
  }

  /** A round cannot wait for the events before its request, so batches bring that too. */
  private noteBacklog(session: Session, reply: CallsAccepted): void {
    this.lastEvent = reply.last_event;
    for (const { id, data } of reply.state_requests ?? []) {
      if (id > this.lines.received) this.lines.asked = id;
      this.takeStateRequest(session, data as JsonObject);
    }
  }

  private takeStateRequest(session: Session, event: JsonObject): void {
    if (Number(event.request_id) <= this.lastStateRequest) return;
    this.lastStateRequest = Number(event.request_id);
    this.owner.onEvent(event, session);
  }

  private request(make: () => Request): Promise<JsonObject> {
    const { closed: signal, servers } = this.connection;
    const hedging = { repeatAfter: this.patience, failAfter: servers.silenceMax, signal };
    return sendHedged(this.server, make, hedging);
  }

  private async join(): Promise<void> {
    const earlier = this.latest;
    // The new membership starts from the versions that these outcomes leave.
    if (earlier && !this.joinRequest) await this.recover(this.lines.doubts(true));
    // The agent keeps its exact name, because counter shares and reserves belong to it.
    const name = earlier && { id: earlier.agent, exact_id: true };
    const writes = this.writes.argument(earlier?.body_bytes ?? 0);
    const body = { ...this.owner.settings(!earlier), sequenced: true, ...name, ...writes };
    const welcome = (await this.requestMembership(body).catch((error) => {
      if (earlier && error instanceof Unavailable && error.message.startsWith("id_in_use"))
        throw new Unavailable(
          `cannot rejoin yet: its earlier membership or another has the id '${earlier.agent}'`,
        );
      throw error;
    })) as Welcome;
    const headers = { "Waggle-Member": welcome.member };
    const ask: Ask = (request) => this.request(() => request);
    await this.owner.onJoin(welcome, ask).catch(async (error) => {
      if (!isTemporary(error))
        await ask({ method: "DELETE", path: "members", headers }).catch(ignore);
      throw error;
    });
    if (earlier) this.end(earlier, "its server stopped answering");
    const ended = new Scope(this.connection.closed);
    const session = (this.latest = { ...welcome, server: this.server, headers, ended });
    this.lines.limitBodies(welcome.body_bytes!);
    this.writes.begin(welcome.epoch);
    this.lastEvent = this.lastStateRequest = 0;
    this.stream = new MemberStream(this.connection, session, {
      position: () => this.lines.received,
      receive: (id, event) => this.receive(session, id, event),
      onBacklog: () => {
        if (!this.expectsEvents) this.wake();
        this.expectsEvents = true;
      },
      onBreak: () => {
        this.streamBroke = true;
        this.wake();
      },
    });
    void this.stream.run(ended.signal);
    void this.keepAlive(session);
    if (earlier) this.owner.onEvent({ event: "rejoined", agent: session.agent }, session);
  }

  private async requestMembership(settings: JsonObject): Promise<JsonObject> {
    const { resume, swarm } = this.latest ?? {};
    // The server may have another default swarm by now.
    const query = swarm === undefined ? undefined : { swarm };
    const tasks = this.owner.tasks();
    // The previous membership may have granted a task since the last attempt.
    const named = (this.joinRequest?.body as JsonObject | undefined)?.tasks as JsonObject;
    if (named && Object.keys(tasks).some((one) => named[one] !== tasks[one]))
      this.joinRequest = undefined;
    const request = (this.joinRequest ??= {
      method: "POST",
      path: "members",
      query,
      body: { ...settings, resumable: true, ...(resume && { resume, tasks }) },
      fields: ["member"],
      idempotencyKey: uniqueId(),
    });
    return this.request(() => request);
  }

  /** The stream and a poll may both bring an event. */
  private receive(session: Session, id: number, event: JsonObject): void {
    if (session.ended.signal.aborted || id <= this.lines.received) return;
    this.lines.received = id;
    if (id < this.lastEvent) this.connection.link.noteProgress();
    this.unconfirmedBytes += sizeOf(event);
    if (this.mustConfirm) this.wake();
    if (event.event === "state_request") return this.takeStateRequest(session, event);
    if (event.event !== "reply") {
      this.writes.onEvent(event as AgentEvent);
      return this.owner.onEvent(event, session);
    }
    const { seq, status, body, seen } = event as MemberReplyEvent;
    this.writes.note(body as JsonObject);
    this.lines.reply(seq, outcomeOf(status, body as JsonObject), seen as JsonObject[] | undefined);
    this.sendReady();
  }

  private end(session: Session, text: string): void {
    if (session.ended.signal.aborted) return;
    session.ended.abort(new Unavailable(text));
    this.lines.reset();
    this.owner.onEvent({ event: "membership_lost", text }, session);
  }
}
