// Finds out what became of the numbered writes whose replies were lost with a membership or a page.

import { pause } from "./cancellation.js";
import { type Connection, IN_BROWSER } from "./connection.js";
import { errorFrom, listOf, WaggleError } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName, OutboxReply } from "./generated/types.js";
import type { JsonObject } from "./json.js";
import { unknownOutcome } from "./retry.js";
import type { Request } from "./transport.js";

// The last request of a page that has ended gets this long to arrive.
const LAST_REQUEST_TIME = 2_000;

/** A write that the coordinator applies once, however often it is sent. */
export interface Numbered {
  readonly outbox: string;
  readonly stored: boolean;
  readonly number: number;
  readonly madeAt: number;
  readonly op: OperationName;
  readonly key: string | undefined;
}

export function newOutboxId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(8));
  return bytes.map((byte) => byte || 1).toHex();
}

export function outboxRequest({ outbox, stored }: Pick<Numbered, "outbox" | "stored">): Request {
  return {
    method: "GET",
    path: "outbox",
    query: { id: outbox, stored: `${stored}` },
    fields: ["history"],
  };
}

export class KnownOutcomes {
  private readonly outcomes: Map<number, JsonObject>;

  constructor(private readonly reply: OutboxReply) {
    this.outcomes = new Map(reply.outcomes?.map((one) => [one.number, one as JsonObject]));
  }

  /** Undefined if the write is to be sent again: it has not run, or its reply needs the call. */
  of({ number, madeAt, op, key }: Numbered): JsonObject | WaggleError | undefined {
    const { confirmed = 0, forgotten = 0, complete_for_ms = Infinity } = this.reply;
    const found = this.outcomes.get(number);
    if (!found)
      return number <= Math.max(confirmed, forgotten) || Date.now() - madeAt >= complete_for_ms
        ? unknownOutcome("the coordinator no longer knows whether it has applied this write")
        : undefined;
    const { number: _, ...outcome } = found;
    const reply: JsonObject = { ...(key && { key }), ...outcome, ok: outcome.code === "committed" };
    const why = outcome.reason ?? outcome.conflict ?? outcome.code;
    if (!reply.ok)
      return errorFrom({
        ...reply,
        text: `the ${op} was refused (${why}), and the details were lost with the connection`,
      });
    // It is not known whether the application has seen all that a partial write has changed.
    if (op !== "put" && op !== "delete") reply.merged = true;
    return OPERATIONS[op].fields.every((name) => name in reply) ? reply : undefined;
  }

  /** The epoch in which a write was settled at that revision. */
  epochOf(revision: number): string {
    const { history } = this.reply;
    return (history.find(({ last }) => last >= revision) ?? history.at(-1)!).epoch;
  }

  hasCommitted({ number }: Numbered): boolean {
    return number <= (this.reply.confirmed ?? 0) || this.outcomes.get(number)?.code === "committed";
  }
}

/** A page cannot see whether its last request arrives, so it leaves a note for the next one. */
export class PageNotes {
  private readonly prefix: string;

  /** `place` names the server, the swarm and the owner of the writes. */
  constructor(place: string) {
    this.prefix = `waggle unanswered ${JSON.stringify(place)} `;
  }

  leave(writes: Numbered[]): void {
    try {
      for (const [outbox, some] of Map.groupBy(writes, (write) => write.outbox))
        localStorage.setItem(this.prefix + outbox, JSON.stringify(some));
    } catch {
      // The page may have no storage.
    }
  }

  /** Reports the writes in the notes that have not committed. After a failure, a note stays. */
  async check({ servers, closed, reportLoss }: Connection): Promise<void> {
    const keys = IN_BROWSER
      ? Object.keys(localStorage).filter((key) => key.startsWith(this.prefix))
      : [];
    if (keys.length > 0) await pause(LAST_REQUEST_TIME, closed);
    for (const key of keys) {
      const writes: Numbered[] = JSON.parse(localStorage.getItem(key) ?? "[]");
      if (!writes[0]) continue;
      const known = new KnownOutcomes(
        (await servers.current.exchange(outboxRequest(writes[0]), closed)) as OutboxReply,
      );
      localStorage.removeItem(key);
      const names = writes
        .filter((one) => !known.hasCommitted(one))
        .map((one) => one.key ?? one.op);
      if (names.length > 0)
        reportLoss(new WaggleError(`an earlier page closed with ${listOf(names, "lost write")}`));
    }
  }
}
