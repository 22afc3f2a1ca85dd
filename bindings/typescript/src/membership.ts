// An agent's membership on the server. When it is gone, as after a restart, a new one is opened.

import { abortable, backOff, ignore, Scope } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { isTemporary, Timeout, Unavailable, WaggleError } from "./errors.js";
import type { Membership as Welcome } from "./generated/types.js";
import type { JsonObject } from "./json.js";
import type { Channel, Request } from "./transport.js";

export const LEAVE_TIMEOUT = 5_000;

/** One membership, from joining until it is gone. */
export interface Session extends Welcome {
  readonly headers: Record<string, string>;
  readonly ended: Scope;
}

/** The agent that an instance such as "ada~2" acts for. */
export function ownerOf(id: string): string {
  return id.replace(/~\d+$/, "");
}

function isGone(error: unknown): error is WaggleError {
  return error instanceof WaggleError && error.reply.member_gone === true;
}

export class Membership implements Channel {
  /** The current session, or else the last one. */
  latest: Session | undefined;
  // An idempotency key is recognized only by the session that it was first sent in.
  private readonly unanswered = new WeakMap<Request, Session>();
  private joining: Promise<Session> | undefined;

  /** `settings` is the body of the request to join. */
  constructor(
    private readonly connection: Connection,
    private readonly settings: JsonObject,
    private readonly onEvent: (event: JsonObject, session: Session) => void,
  ) {}

  async exchange(request: Request, signal: AbortSignal): Promise<JsonObject> {
    const session = await this.prepare(signal).catch((error) => {
      // The request itself has not been sent.
      throw error instanceof Timeout ? new Unavailable(error.message) : error;
    });
    if ((this.unanswered.get(request) ?? session) !== session) {
      const text = "the membership ended before the answer came; the call may have taken effect";
      throw new Timeout(text, { code: "unknown", member_gone: true });
    }
    try {
      return await this.exchangeIn(session, request, signal);
    } catch (error) {
      if (error instanceof Timeout && !request.renewable) this.unanswered.set(request, session);
      throw error;
    }
  }

  async exchangeIn(session: Session, request: Request, signal: AbortSignal): Promise<JsonObject> {
    try {
      const { headers } = session;
      return await this.connection.transport.exchange({ ...request, headers }, signal);
    } catch (error) {
      if (!isGone(error)) throw error;
      this.end(session, error);
      throw new Unavailable(error.message);
    }
  }

  /** Returns the current session, or makes one attempt to open a new one. */
  async join(): Promise<Session> {
    this.connection.closed.throwIfAborted();
    if (this.latest && !this.latest.ended.signal.aborted) return this.latest;
    return (this.joining ??= this.open().finally(() => (this.joining = undefined)));
  }

  /** Receives events until the connection is closed. The open stream keeps the session alive. */
  async listen(): Promise<void> {
    const { closed } = this.connection;
    for (let failures = 1; !closed.aborted; failures++) {
      try {
        const session = await this.join();
        failures = 1;
        await this.receive(session);
      } catch (error) {
        if (!closed.aborted && !isTemporary(error)) {
          this.connection.close(error);
          this.connection.report(error);
        }
      }
      await backOff(failures, closed);
    }
  }

  /** If this fails, the server ends the membership after its time to live. */
  async leave(): Promise<void> {
    await this.joining?.catch(ignore);
    if (!this.latest) return;
    const { headers } = this.latest;
    const limit = new Scope().abortAfter(Math.min(LEAVE_TIMEOUT, this.connection.timeout));
    const request: Request = { method: "DELETE", path: "members", headers, keepalive: true };
    await this.connection.transport.exchange(request, limit.signal).catch(ignore);
    limit.detach();
  }

  /** During an outage, a harmless request goes first, so that no write is left in doubt. */
  private async prepare(signal: AbortSignal): Promise<Session> {
    const session = await abortable(this.join(), signal);
    if (!this.connection.transport.reachable)
      await this.exchangeIn(session, { method: "POST", path: "members/renew" }, signal);
    return session;
  }

  private async open(): Promise<Session> {
    const { closed, timeout, transport } = this.connection;
    const limit = new Scope(closed).abortAfter(timeout, () => new Timeout("no answer to joining"));
    // The agent keeps its exact name, because counter shares and reserves belong to it.
    const body = {
      ...this.settings,
      ...(this.latest && { id: this.latest.agent, exact_id: true }),
    };
    const request: Request = { method: "POST", path: "members", body };
    try {
      const reply = await transport.exchange(request, limit.signal);
      const headers = { "Waggle-Member": String(reply.member) };
      const session = { ...(reply as Welcome), headers, ended: new Scope(closed) };
      const rejoined = this.latest !== undefined;
      this.latest = session;
      if (rejoined) this.onEvent({ event: "rejoined", agent: session.agent }, session);
      return session;
    } finally {
      limit.detach();
    }
  }

  private async receive(session: Session): Promise<void> {
    const request: Request = { method: "GET", path: "members/events", headers: session.headers };
    const options = { request, lastEventId: "0", caughtUp: "ready" };
    const events = this.connection.streams.follow(options, session.ended.signal);
    try {
      for await (const { name, data } of events)
        if (name !== "ready" && name !== "heartbeat")
          this.onEvent({ ...data, event: name }, session);
    } catch (error) {
      if (!isGone(error)) throw error;
      this.end(session, error);
    }
  }

  private end(session: Session, error: WaggleError): void {
    if (session.ended.signal.aborted) return;
    session.ended.abort(new Unavailable(error.message));
    this.onEvent({ event: "membership_lost", text: error.message }, session);
  }
}
