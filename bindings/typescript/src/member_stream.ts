// The one long request of a membership, which brings its replies and events. While it is not open,
// the membership polls for them.

import { backOff, ignore, Scope } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { readEvents } from "./event_stream.js";
import type { JsonObject } from "./json.js";
import type { Request, Transport } from "./transport.js";

export interface StreamReceiver {
  /** The id of the last event that has arrived, in any way. */
  position(): number;
  receive(id: number, event: JsonObject): void;
  /** A large event is arriving, and later ones wait behind it. */
  onBacklog(): void;
  onBreak(): void;
}

export class MemberStream {
  isOpen = false;
  /** Resolves when the current request has ended. */
  drained: Promise<void> = Promise.resolve();
  private request = new Scope();
  private suspension: Promise<unknown> = Promise.resolve();
  private missing: { id: number; since: number } | undefined;

  constructor(
    private readonly connection: Connection,
    private readonly session: { server: Transport; readonly headers: Record<string, string> },
    private readonly receiver: StreamReceiver,
  ) {}

  async run(until: AbortSignal): Promise<void> {
    for (let failures = 1; !until.aborted; failures++) {
      await this.suspension;
      const release = await this.connection.longRequests.tryAcquire();
      if (release) {
        // The membership's next request reveals the cause of a failure.
        await (this.drained = this.read(until).catch(ignore).finally(release));
        if (this.isOpen) [this.isOpen, failures] = [false, 1];
        this.receiver.onBreak();
      }
      await backOff(failures, until);
    }
  }

  /** Takes the server's newest event. A stream that brings nothing for `patience` is replaced. */
  expect(id: number, patience: number): void {
    const [position, now] = [this.receiver.position(), performance.now()];
    if (!this.isOpen || position >= id) this.missing = undefined;
    else if (!this.missing || position >= this.missing.id) this.missing = { id, since: now };
    else if (now - this.missing.since >= patience) this.request.abort();
  }

  /** Closes the stream until `poll` has ended, so that a large event is not sent on both. */
  suspend(poll: Promise<unknown>): void {
    this.suspension = poll.catch(ignore);
    this.request.abort();
  }

  private async read(until: AbortSignal): Promise<void> {
    this.request = new Scope(until);
    const headers = { ...this.session.headers, "Last-Event-ID": `${this.receiver.position()}` };
    const onData = (endsInMessage: boolean) => {
      this.missing = undefined;
      if (endsInMessage) this.receiver.onBacklog();
    };
    const request: Request = { method: "GET", path: "members/events", headers, onData };
    const events = readEvents(this.session.server, request, this.request.signal);
    try {
      for await (const { name, id, data } of events) {
        if (name === "error") return;
        this.isOpen = true;
        if (id !== undefined) this.receiver.receive(Number(id), data);
      }
    } finally {
      this.request.abort();
    }
  }
}
