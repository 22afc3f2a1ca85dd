// Keeps the writes that were refused, or that a restore has lost, until they are dismissed or sent
// again. All tabs share the list.

import { NotFound, Rejected, Unavailable, type WaggleError } from "./errors.js";
import type { OperationName, Replies, ResendRange } from "./generated/types.js";
import { type JsonObject, parseJson, stringify } from "./json.js";
import type { Outboxes } from "./outboxes.js";
import { entriesOf, hasPosition, type QueuedWrite, type StoredWrite } from "./queued_write.js";
import { padded, type RowChange, type Storage } from "./storage.js";

const REFUSALS = "refused/";
const LOCK_WAIT = 10_000;

/** Each of `operations` is the call as it was made, with its value. */
export type RefusedWrite = Omit<Replies["refused_list"]["writes"][number], "operations"> & {
  operations: (JsonObject & { op: string; key: string })[];
};

interface Refusal {
  key: string;
  number: number;
  write: StoredWrite;
  reply: JsonObject;
}

function obstacleOf({ op, args }: StoredWrite): string | undefined {
  if (entriesOf(op, args).some(hasPosition))
    return "its positions depend on other writes; edit the current value instead";
  return op === "clear" || op === "purge"
    ? "it would also erase what was written since"
    : undefined;
}

function describe({ number, write, reply }: Refusal): RefusedWrite {
  const { op, args } = write;
  const operations = Array.isArray(args.entries) ? args.entries : [{ key: "", ...args, op }];
  const cannot_resend = obstacleOf(write);
  return { ...reply, number, operations, ...(cannot_resend && { cannot_resend }) } as RefusedWrite;
}

export class RefusedWrites {
  private lastNumber = 0;

  constructor(
    private readonly storage: Storage,
    private readonly outboxes: Outboxes,
  ) {}

  rowFor(write: QueuedWrite, { code, reason, message, reply }: WaggleError): RowChange {
    // Another tab is unlikely to choose the same number, and even then both rows are kept.
    const number = (this.lastNumber = Math.max(
      this.lastNumber + 1,
      100 * Date.now() + Math.floor(100 * Math.random()),
    ));
    const { conflict, parked } = reply;
    const kept = {
      number,
      write: write.toStored(),
      reply: { code, reason, conflict, parked, text: message },
    };
    return [`${REFUSALS}${padded(number)}/${write.outbox.state.id}`, stringify(kept)];
  }

  /** Undefined for an operation that is not about the refused writes. */
  run(
    op: OperationName,
    args: JsonObject,
    closed: AbortSignal,
  ): Promise<{ writes: RefusedWrite[] }> | undefined {
    const actions: Partial<Record<OperationName, () => Promise<RefusedWrite[]>>> = {
      refused_list: async () => (await this.read()).map(describe),
      refused_dismiss: () => this.dismiss(args.number),
      refused_resend: () => this.resend(args),
    };
    if (!Object.hasOwn(actions, op)) return undefined;
    return closed.aborted
      ? Promise.reject(closed.reason)
      : actions[op]!().then((writes) => ({ writes }));
  }

  private dismiss(number: unknown): Promise<RefusedWrite[]> {
    return this.change(async (all) => {
      const found = this.find(all, number);
      await this.storage.store.commit([[found.key]]);
      return [found];
    });
  }

  /** Sends that one again, or all that can be sent. */
  private resend({ number, all }: JsonObject): Promise<RefusedWrite[]> {
    return this.change((kept) => {
      if ((number === undefined) === !all)
        throw new Rejected("give either `number` or `all: true`");
      const chosen = all ? kept : [this.find(kept, number)];
      const obstacle = !all && obstacleOf(chosen[0]!.write);
      if (obstacle) throw new Rejected(`the write cannot be sent again: ${obstacle}`);
      return this.send(chosen);
    });
  }

  /** Sends the lost writes that an operator has asked for. Returns whether others remain. */
  async resendLost(ranges: ResendRange[]): Promise<boolean> {
    let remains = false;
    await this.change((kept) => {
      const lost = kept.filter(({ reply, write }) => reply.reason === "lost" && !obstacleOf(write));
      const chosen = lost.filter(({ write }) => {
        const revision = Number(write.lostAt!.split("@")[1]);
        return ranges.some(({ after, through }) => after < revision && revision <= through);
      });
      remains = chosen.length < lost.length;
      return this.send(chosen);
    });
    return remains;
  }

  private find(all: Refusal[], number: unknown): Refusal {
    const found = all.find((one) => one.number === number);
    if (!found) throw new NotFound(`there is no refused write ${number}`);
    return found;
  }

  /** A new outbox has not seen the agent's later writes, so the key's policy protects them. */
  private async send(refusals: Refusal[]): Promise<Refusal[]> {
    const chosen = refusals.filter(({ write }) => !obstacleOf(write));
    if (chosen.length === 0) return chosen;
    const outbox = await this.outboxes.create();
    outbox.state.resends = true;
    const writes = chosen.map(({ key, write }) => outbox.add(write, [key]));
    for (const write of writes) write.isHidden = true;
    const error = await this.storage.saved();
    if (!writes.every(({ isStored }) => isStored)) throw error;
    return chosen;
  }

  private async read(): Promise<Refusal[]> {
    await this.storage.saved();
    const rows = await this.storage.store.read(REFUSALS);
    return rows.map(([key, text]) => ({ key, ...(parseJson(text) as object) }) as Refusal);
  }

  private async change(action: (all: Refusal[]) => Promise<Refusal[]>): Promise<RefusedWrite[]> {
    const release = await this.storage.store.lock(REFUSALS, LOCK_WAIT);
    if (!release) throw new Unavailable("another tab is changing the refused writes");
    try {
      return (await action(await this.read())).map(describe);
    } finally {
      release();
    }
  }
}
