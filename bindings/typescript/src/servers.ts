// Chooses among the addresses of a cluster's nodes.

import { ignore, pause, Scope } from "./cancellation.js";
import { isTemporary, Rejected } from "./errors.js";
import { noAnswer, type Transport } from "./transport.js";

const LONGEST_PATIENCE = 2_000;
const LONGEST_PROBE_INTERVAL = 10_000;

export class Servers {
  current: Transport;
  /** How long a server may take for what it answers at once. All are tried within the timeout. */
  readonly patience: number;
  /** After this much silence, a server counts as down. */
  readonly silenceMax: number;
  private readonly probes = new Map<Transport, Promise<boolean>>();

  constructor(
    private readonly all: readonly Transport[],
    timeout: number,
    private readonly closed: AbortSignal,
  ) {
    if (all.length === 0) throw new Rejected("url must name at least one server");
    this.current = all[0]!;
    this.patience = Math.min(timeout / (3 * all.length + 2), LONGEST_PATIENCE);
    this.silenceMax = all.length > 1 ? 3 * this.patience : timeout;
  }

  get origin(): string {
    return this.current.origin;
  }

  /** Returns the next address. Other requests move there too, unless they have moved already. */
  skip(server: Transport): Transport {
    const next = this.all[(this.all.indexOf(server) + 1) % this.all.length]!;
    if (this.current === server) this.current = next;
    return next;
  }

  /** Makes one attempt at the current server, and skips that if it turns out to be down. */
  async use<T>(
    attempt: (server: Transport, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const server = this.current;
    const request = new Scope(signal);
    this.watch(server, request);
    try {
      return await attempt(server, request.signal);
    } catch (error) {
      if (!signal.aborted) this.noteFailure(server, error);
      throw error;
    } finally {
      request.abort(null);
    }
  }

  noteFailure(server: Transport, error: unknown): void {
    if (!isTemporary(error) || error.reply.in_progress) return;
    if (error.code === "unavailable" || error.code === "unknown") this.skip(server);
  }

  /** Aborts a request if its server stops answering. Only a probe tells that from a slow request. */
  watch(server: Transport, request: Scope): void {
    const probeRegularly = async () => {
      for (let wait = this.patience; ; wait = Math.min(2 * wait, LONGEST_PROBE_INTERVAL)) {
        await pause(wait, request.signal);
        if (request.signal.aborted) return;
        if (await this.isSilent(server)) return request.abort(noAnswer(server));
      }
    };
    if (this.all.length > 1) void probeRegularly();
  }

  private isSilent(server: Transport): Promise<boolean> {
    return this.probes.getOrInsertComputed(server, () => this.probe(server));
  }

  /** The link may be what is slow, so a server is silent only if another can answer before it. */
  private async probe(server: Transport): Promise<boolean> {
    const [scope, start] = [new Scope(this.closed), performance.now()];
    const ask = (one: Transport, patience?: number) =>
      one.exchange({ method: "GET", path: "whoami", patience }, scope.signal);
    const isOvertaken = async () => {
      await pause(this.silenceMax - this.patience, scope.signal);
      if (scope.signal.aborted) return false;
      const others = this.all.filter((one) => one !== server);
      const answer = Promise.any(others.map((one) => ask(one, LONGEST_PROBE_INTERVAL)));
      return (await answer.then(Boolean, () => false)) && server.heardAt < start;
    };
    const isSilent = await Promise.race([ask(server).then(ignore, ignore), isOvertaken()]);
    scope.abort(null);
    this.probes.delete(server);
    return isSilent === true;
  }
}
