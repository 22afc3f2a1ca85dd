// Server-sent events over fetch(), which unlike EventSource can send a token.

import { abortable, backOff, ignore, onAbort, pause, Scope } from "./cancellation.js";
import { isTemporary, Timeout, WaggleError } from "./errors.js";
import { type JsonObject, parseObject } from "./json.js";
import type { LongRequests } from "./long_requests.js";
import type { Request, Transport } from "./transport.js";

// The server sends a heartbeat after 15 s without events.
const SILENCE_MAX = 45_000;
const POLL_LINGER = 100;
const POLL_INTERVAL = 400;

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

export interface StreamOptions {
  request: Request;
  lastEventId: string | undefined;
  /** The event after which the backlog has arrived, so that a poll may end. */
  caughtUp: string;
}

export class EventStreams {
  constructor(
    private readonly transport: Transport,
    private readonly longRequests: LongRequests,
  ) {}

  /**
   * Yields events, and reconnects after the last one that had an id. Throws the signal's reason, or
   * an error that is not temporary. Nothing is read while the consumer is busy.
   */
  async *follow(options: StreamOptions, signal: AbortSignal): AsyncGenerator<ServerEvent, never> {
    let { lastEventId } = options;
    for (let failures = 1; ; failures++) {
      signal.throwIfAborted();
      const release = await this.longRequests.tryAcquire();
      const connection = new Scope(signal);
      onAbort(connection.signal, release ?? ignore); // also if the consumer never returns
      const poll = new Scope(connection.signal);
      const headers = { ...options.request.headers };
      if (lastEventId !== undefined) headers["Last-Event-ID"] = lastEventId;
      try {
        for await (const event of this.read({ ...options.request, headers }, poll.signal)) {
          signal.throwIfAborted();
          if (event.name === "error") break; // a lasting cause also refuses the next request
          lastEventId = event.id ?? lastEventId;
          if (event.name === options.caughtUp) failures = 1;
          if (event.name === options.caughtUp && !release) poll.abortAfter(POLL_LINGER);
          yield event;
        }
      } catch (error) {
        if (!poll.signal.aborted && !isTemporary(error)) throw error;
      } finally {
        connection.abort();
      }
      await (release ? backOff(failures, signal) : pause(POLL_INTERVAL, signal));
    }
  }

  private async *read(request: Request, signal: AbortSignal): AsyncGenerator<ServerEvent> {
    const watchdog = new Scope(signal);
    const broken = () => new Timeout("the event stream broke");
    watchdog.abortAfter(SILENCE_MAX, broken);
    const reader = (await this.transport.openStream(request, watchdog.signal)).getReader();
    const [decoder, parser] = [new TextDecoder(), new EventParser()];
    while (true) {
      watchdog.abortAfter(SILENCE_MAX, broken);
      const piece = await abortable(reader.read(), watchdog.signal).catch(ignore);
      watchdog.stopTimer();
      if (!piece || piece.done) return;
      yield* parser.push(decoder.decode(piece.value, { stream: true }));
    }
  }
}
