// What the parts of one client share.

import { Scope } from "./cancellation.js";
import { Rejected } from "./errors.js";
import { EventStreams } from "./event_stream.js";
import { failAtExit } from "./interrupts.js";
import { Link } from "./link.js";
import { LongRequests } from "./long_requests.js";
import { Servers } from "./servers.js";
import { Transport } from "./transport.js";
import { type Duration, millis } from "./values.js";

export interface ClientOptions {
  /** The address of `waggle serve --http`, or those of a cluster's nodes. */
  url: string | readonly string[];
  /** From `waggle token new`. */
  token?: string;
  /** By default the token's swarm, or else the server's. */
  swarm?: string;
  /**
   * How long a call may take with its retries, beyond its own `wait`. By default, it may take 10 s,
   * and longer while its data is moving.
   */
  timeout?: Duration;
  /** How many streams and waits stay open; others poll. The default is 4 in browsers. */
  longRequests?: number;
  /** Receives the errors of handlers and background work. The default is console.error. */
  onError?: (error: unknown) => void;
}

export const IN_BROWSER = "document" in globalThis || "importScripts" in globalThis;
const LONG_REQUESTS_IN_BROWSERS = 4;

export class Connection {
  private readonly lifetime = new Scope();
  readonly closed: AbortSignal = this.lifetime.signal;
  readonly timeout: number;
  /** Milliseconds that a call may go on after its time. Only the default timeout grants any. */
  readonly extension: () => number;
  readonly link = new Link();
  readonly servers: Servers;
  readonly longRequests: LongRequests;
  readonly streams: EventStreams;
  readonly report: (error: unknown) => void;
  /** For a lost write or offer. Without onError, the process then does not exit with 0. */
  readonly reportLoss: (error: unknown) => void;

  constructor(options: ClientOptions) {
    this.timeout = millis(options.timeout ?? "10s");
    if (this.timeout === 0) throw new Rejected("timeout must be above 0");
    if (!options.url) throw new Rejected("url is required, as in http://127.0.0.1:4680");
    const all = [options.url]
      .flat()
      .map((url) => new Transport(url, options.token, options.swarm, this.link));
    this.extension = () => (options.timeout ? 0 : this.link.timeLeft(this.timeout));
    this.servers = new Servers(all, this.timeout, this.closed);
    const limit = options.longRequests ?? (IN_BROWSER ? LONG_REQUESTS_IN_BROWSERS : Infinity);
    this.longRequests = new LongRequests(this.servers, limit);
    this.streams = new EventStreams(this.servers, this.longRequests);
    this.report = options.onError ?? ((error) => console.error("waggle:", error));
    this.reportLoss = options.onError ?? ((error) => (failAtExit(), this.report(error)));
  }

  /** Ends all requests. Later calls throw `reason`. */
  close(reason: unknown): void {
    this.lifetime.abort(reason);
  }
}
