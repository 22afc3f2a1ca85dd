// Server-sent events over fetch(), which unlike EventSource can send a token.

import { backOff, ignore, onAbort, pause, Scope } from "./cancellation.js";
import { isTemporary, WaggleError } from "./errors.js";
import { type JsonObject, parseObject } from "./json.js";
import type { LongRequests } from "./long_requests.js";
import type { Servers } from "./servers.js";
import { noAnswer, type Request, type Transport } from "./transport.js";

// The server sends a heartbeat after 15 s without events.
const HEARTBEAT_OVERDUE = 18_000;
const SILENCE_MAX = 45_000;
const POLL_INTERVAL = 500;

export interface ServerEvent {
  name: string;
  id: string | undefined;
  data: JsonObject;
}

/** Takes text in pieces of any size. */
export class EventParser {
  private line = "";
  private fields = new Map<string, string>();

  *push(text: string): Generator<ServerEvent> {
    const [first = "", ...others] = text.split("\n");
    this.line += first;
    for (const next of others) {
      const line = this.line.endsWith("\r") ? this.line.slice(0, -1) : this.line;
      this.line = next;
      if (line) this.addField(line);
      else yield* this.finishEvent();
    }
  }

  private addField(line: string): void {
    const [, name, value = ""] = /^(event|id|data): ?(.*)$/s.exec(line) ?? [];
    const earlier = name === "data" && this.fields.has(name) ? `${this.fields.get(name)}\n` : "";
    if (name) this.fields.set(name, earlier + value);
  }

  private *finishEvent(): Generator<ServerEvent> {
    const { fields } = this;
    this.fields = new Map();
    const text = fields.get("data");
    if (text === undefined) return;
    const data = text === "null" ? {} : parseObject(text);
    if (!data) throw new WaggleError("the server sent an event that is not a JSON object");
    yield { name: fields.get("event") ?? "message", id: fields.get("id"), data };
  }
}

/** The events of one request. The caller aborts `signal` when it is done. */
export async function* readEvents(
  server: Transport,
  request: Request,
  signal: AbortSignal,
): AsyncGenerator<ServerEvent> {
  const watchdog = new Scope(signal).abortAfter(SILENCE_MAX, () => noAnswer(server));
  const response = await server.openStream(request, watchdog.signal);
  const pieces = server.textOf(response, request, watchdog.signal);
  const parser = new EventParser();
  for (let isIdle = false; ;) {
    // Between events, little is lost by a reconnect.
    watchdog.abortAfter(isIdle ? HEARTBEAT_OVERDUE : SILENCE_MAX, () => noAnswer(server));
    const piece = await pieces.next().catch(() => watchdog.signal.throwIfAborted());
    watchdog.stopTimer();
    if (!piece || piece.done) return;
    isIdle = piece.value.endsWith("\n\n");
    yield* parser.push(piece.value);
  }
}

/** One poll. Its connection is freed at once, however long the consumer takes. */
async function backlogOf(
  events: AsyncIterable<ServerEvent>,
  connection: Scope,
): Promise<ServerEvent[]> {
  const backlog = [];
  for await (const event of events) {
    backlog.push(event);
    if (event.name === "synced") break;
  }
  connection.abort();
  return backlog;
}

export class EventStreams {
  /** The requests that have caught up, and wait for new events. */
  private readonly idle = new Set<Scope>();

  constructor(
    private readonly servers: Servers,
    private readonly longRequests: LongRequests,
  ) {}

  /** The server seems unreachable. Reconnecting shows whether the streams are affected. */
  interrupt(): void {
    for (const connection of this.idle) connection.abort(noAnswer(this.servers.current));
  }

  /**
   * Yields the events of a change stream, and reconnects after the last one that had an id. Throws
   * the signal's reason, or an error that is not temporary. Nothing is read while the consumer is
   * busy. `onBreak` is called when a request has failed.
   */
  async *follow(
    request: Request,
    lastEventId: string | undefined,
    signal: AbortSignal,
    onBreak: () => void = ignore,
  ): AsyncGenerator<ServerEvent, never> {
    for (let failures = 1; ; failures++) {
      signal.throwIfAborted();
      const release = await this.longRequests.tryAcquire();
      const [server, connection] = [this.servers.current, new Scope(signal)];
      onAbort(connection.signal, release ?? ignore); // also if the consumer never returns
      onAbort(connection.signal, () => this.idle.delete(connection));
      this.servers.watch(server, connection);
      const resumed = lastEventId
        ? { ...request, headers: { "Last-Event-ID": lastEventId } }
        : request;
      const events = readEvents(server, resumed, connection.signal);
      try {
        for await (const event of release ? events : await backlogOf(events, connection)) {
          signal.throwIfAborted();
          if (event.name === "error") break; // a lasting cause also refuses the next request
          lastEventId = event.id ?? lastEventId;
          if (event.name === "synced") failures = 1;
          if (event.name === "synced" && !connection.signal.aborted) this.idle.add(connection);
          yield event;
        }
        if (release) onBreak();
      } catch (error) {
        if (signal.aborted || !isTemporary(error)) throw error;
        this.servers.noteFailure(server, error);
        onBreak();
      } finally {
        connection.abort();
      }
      await (release ? backOff(failures, signal) : pause(POLL_INTERVAL, signal));
    }
  }
}
