// A server forgets an agent's writes when its membership ends. The next membership is told the
// latest ones, so that it can report those that a restore has undone.

import type { AgentEvent } from "./events.js";
import type { LostWrites, WriteReply } from "./generated/types.js";

const WRITES_MAX = 1_024;
const BYTES_PER_WRITE = 128; // at most, as JSON

type AcknowledgedWrite = Partial<LostWrites> & { epoch: string };

function identityOf({ incarnation, seq, revision }: Partial<LostWrites>): string {
  return seq ? `${incarnation}/${seq}` : `${revision}`;
}

export class AcknowledgedWrites {
  private writes: AcknowledgedWrite[] = [];
  epoch: string | undefined;
  /** Replies can precede the event that names the epoch of a new connection. */
  private sinceConnecting = new WeakSet<AcknowledgedWrite>();

  /** A new membership has begun. */
  begin(epoch: string | undefined): void {
    this.epoch = epoch;
    this.sinceConnecting = new WeakSet();
  }

  /** Takes the reply to any call. */
  note(
    { code, level, changed, revision, incarnation, seq }: Partial<WriteReply>,
    epoch = this.epoch,
  ): void {
    // An import or revert has no level, and says what it has changed whatever its code is.
    if (!epoch || (level && code !== "committed") || !changed || !revision) return;
    const write = { epoch, revision, ...(seq ? { incarnation, seq } : {}) };
    this.sinceConnecting.add(write);
    if (this.writes.push(write) > WRITES_MAX) this.writes.shift();
  }

  onEvent(event: AgentEvent): void {
    if (event.event === "writes_lost") {
      // A membership that outlives a rollback names its writes without their revisions.
      const revisions = new Map(this.writes.map((write) => [identityOf(write), write.revision]));
      for (const write of event.writes) {
        const revision = revisions.get(identityOf(write));
        if (revision) Object.assign(write, { revision });
      }
      const lost = new Set(event.writes.map(identityOf));
      this.writes = this.writes.filter((write) => !lost.has(identityOf(write)));
    } else if (event.event === "link" && event.state === "lost") {
      this.begin(this.epoch);
    } else if (event.event === "caught_up" && event.to && this.epoch) {
      this.epoch = event.to.replace(/@.*/, "");
      for (const write of this.writes)
        if (this.sinceConnecting.has(write)) write.epoch = this.epoch;
    }
  }

  /** The argument of a request to join. It leaves half of the body to the other arguments. */
  argument(bodyBytes: number): { acknowledged?: AcknowledgedWrite[] } {
    const count = Math.min(this.writes.length, Math.floor(bodyBytes / 2 / BYTES_PER_WRITE));
    return count > 0 ? { acknowledged: this.writes.slice(-count) } : {};
  }
}
