// Single HTTP requests to one server, and the errors that their failures stand for.

import { abortable, ignore, Scope, type Signal } from "./cancellation.js";
import {
  errorFrom,
  isTemporary,
  Rejected,
  Timeout,
  Unavailable,
  Unsupported,
  WaggleError,
} from "./errors.js";
import { VERSION } from "./generated/operations.js";
import { type JsonObject, parseObject, toJson } from "./json.js";
import type { Link } from "./link.js";
import { type HttpRequest, type HttpResponse, type RequestBody, sendRequest } from "./node_http.js";

export interface Request {
  method: "GET" | "POST" | "PUT" | "DELETE";
  /** Relative to /v1/. */
  path: string;
  query?: Record<string, string>;
  headers?: Record<string, string>;
  /** An object, JSON lines, or a part of a value. */
  body?: JsonObject | string | Uint8Array<ArrayBuffer>;
  idempotencyKey?: string;
  /** Waggle's answer to a success has one of these fields. Any other answer is a proxy's. */
  fields?: readonly string[];
  /** The request fails if the server is silent for this many milliseconds. */
  patience?: number;
  /** Called for each uploaded part, and each piece of the response. */
  onData?: (endsInMessage: boolean) => void;
  /** Lets the request outlive a browser page. */
  keepalive?: boolean;
}

// How fetch() says that it had no connection. Browsers do not reveal the cause.
const NOT_SENT_CODE =
  /^(ECONNREFUSED|ConnectionRefused|ENOTFOUND|EAI_AGAIN)$|CONNECT_TIMEOUT|CERT|LEAF_SIGNATURE|HANDSHAKE/;
const NOT_SENT_TEXT =
  /^(connect|getaddrinfo) E|before secure TLS|wrong version number|client error \(Connect\)/;

const IDENTITY: Request = { method: "GET", path: "whoami", fields: ["version"] };
const PROBE_LIFETIME = 2_000;
const UPLOAD_ATTEMPTS = 2;
const SLOW_MESSAGE = 250; // milliseconds; a quicker one holds up no other request

const encoder = new TextEncoder();

function parseAddress(address: string): URL {
  try {
    const url = new URL(`${address.replace(/\/$/, "")}/v1/`, globalThis.location?.href);
    if (/^https?:$/.test(url.protocol) && !url.username && !url.search && !url.hash) return url;
  } catch {
    // Reported below.
  }
  throw new Rejected(`'${address}' is not an address such as http://127.0.0.1:4680`);
}

/** Orders versions by their major and minor numbers. */
function rankOf(version: string): number {
  const [major, minor] = version.split(".").map(Number);
  return 1000 * major! + minor!;
}

/** True if a browser knows that it has no network. */
export function isOffline(): boolean {
  return globalThis.navigator?.onLine === false;
}

export function noAnswer({ origin }: Transport): Timeout {
  return new Timeout(`${origin} does not answer`, { code: "unknown" });
}

/** The result of an operation, or its error. */
export function outcomeOf(status: number, reply: JsonObject): JsonObject | WaggleError {
  // Reading or deleting an absent key has status 404, but is not a failure.
  const isAbsent = status === 404 && (reply.exists === false || reply.ok === true);
  return status === 200 || isAbsent ? reply : errorFrom(reply);
}

export class Transport {
  /** When the server last sent anything, by performance.now(). */
  heardAt = -Infinity;
  private probedAt = -Infinity; // see isFiltered()
  private isVersionChecked = false;
  private readonly address: URL;

  constructor(
    address: string,
    private readonly token: string | undefined,
    readonly swarm: string | undefined,
    private readonly link: Link,
  ) {
    if (token !== undefined && !/^[!-~]+$/.test(token))
      throw new Rejected("the token is empty, or contains spaces or characters outside ASCII");
    this.address = parseAddress(address);
  }

  get origin(): string {
    return this.address.origin;
  }

  /** Sends a request once. Throws Unavailable if it had no effect, and Timeout if it may have had. */
  async exchange(request: Request, signal: Signal): Promise<JsonObject> {
    const scope = new Scope(signal); // fetch() never removes its listener
    const { patience } = request;
    const timeLeft = () => this.link.timeLeft(patience!);
    const extend = () => patience && scope.abortAfter(patience, () => noAnswer(this), timeLeft);
    const onData = (endsInMessage: boolean) => (extend(), request.onData?.(endsInMessage));
    try {
      extend();
      // A page that is ending cannot wait for the check.
      if (!this.isVersionChecked && request.path !== IDENTITY.path && !request.keepalive)
        await this.checkVersion(scope);
      return await this.transfer({ ...request, onData }, scope);
    } finally {
      scope.detach();
    }
  }

  /** Returns a response whose body is an event stream. */
  async openStream(request: Request, signal: Signal): Promise<HttpResponse> {
    if (!this.isVersionChecked) await this.checkVersion(signal);
    const response = await this.send(request, signal);
    if (!response.ok) await this.readReply(response, request, signal);
    if (!response.headers.get("Content-Type")?.startsWith("text/event-stream"))
      throw this.foreignResponse(response);
    this.link.hasAnswered = true;
    return response;
  }

  /** Returns the start of the requested range: at least one piece, and all until a cut. */
  async download(request: Request, signal: Signal): Promise<Uint8Array<ArrayBuffer>[]> {
    const response = await this.send(request, signal);
    if (!response.ok) await this.readReply(response, request, signal);
    const reader = response.status === 206 ? response.body?.getReader() : undefined;
    if (!reader) response.body?.cancel().catch(ignore);
    const pieces = [];
    try {
      while (reader) {
        const piece = await abortable(reader.read(), signal);
        if (piece.done) break;
        pieces.push(piece.value);
        this.heardAt = performance.now();
        this.link.noteProgress();
      }
    } catch (error) {
      if (pieces.length === 0) throw this.networkError(error, signal);
    }
    if (pieces.length === 0) throw this.foreignResponse(response);
    return pieces;
  }

  /** The pieces of a response's body. */
  async *textOf(
    response: HttpResponse,
    { onData }: Request,
    signal: Signal,
  ): AsyncGenerator<string> {
    const [reader, decoder] = [response.body?.getReader(), new TextDecoder()];
    let messageSince = Infinity; // when the first piece of an unfinished message arrived
    while (reader) {
      const piece = await abortable(reader.read(), signal);
      if (piece.done) return;
      const text = decoder.decode(piece.value, { stream: true });
      // Each reply and event ends with a line break, so this one is too large to arrive at once.
      const endsInMessage = response.ok && !text.endsWith("\n");
      this.heardAt = performance.now();
      messageSince = endsInMessage ? Math.min(messageSince, this.heardAt) : Infinity;
      if (this.heardAt - messageSince >= SLOW_MESSAGE) this.link.noteProgress();
      onData?.(endsInMessage);
      yield text;
    }
  }

  /** Refuses a server whose minor version is below this package's, before sending it any call. */
  private async checkVersion(signal: Signal): Promise<void> {
    const identity = await this.transfer(IDENTITY, signal).catch((error) => {
      // After any other refusal, such as of the token, the call gets its own answer.
      if (isTemporary(error) || signal.aborted) throw error;
    });
    const version = identity?.version;
    if (typeof version === "string" && rankOf(version) < rankOf(VERSION))
      throw new Unsupported(
        `${this.origin} runs Waggle ${version}, and this package is ${VERSION}; upgrade the server`,
      );
    this.isVersionChecked = true;
  }

  /** Sends the body ahead in parts, unless the link can take it at once. */
  private async transfer(request: Request, signal: Signal): Promise<JsonObject> {
    const ask = async (one: Request, body?: RequestBody) => {
      const sentAt = performance.now();
      return this.readReply(await this.send(one, signal, body), one, signal, sentAt);
    };
    if (request.body === undefined) return ask(request);
    const { link } = this;
    const { body: data, onData } = request;
    const whole = typeof data === "string" || data instanceof Uint8Array ? data : toJson(data);
    if (request.keepalive) return ask(request, whole); // there is no time for parts
    const body = typeof whole === "string" ? encoder.encode(whole) : whole;
    const part: Request = { method: "POST", path: "parts", fields: ["ok"], onData };
    for (let attempt = 0; attempt < UPLOAD_ATTEMPTS && !link.hasRoomFor(body.length); attempt++) {
      const upload = await link.upload(body, (bytes) => ask(part, bytes), signal);
      if (!upload) break;
      try {
        const headers = { ...request.headers, "Waggle-Upload": upload };
        return await ask({ ...request, headers });
      } catch (error) {
        // The server has restarted, or a load balancer spreads the requests over several.
        if (!(error instanceof WaggleError && error.message.startsWith("upload_incomplete")))
          throw error;
      }
    }
    return link.measure(body.length, () => ask(request, whole));
  }

  private async send(request: Request, signal: Signal, body?: RequestBody): Promise<HttpResponse> {
    const url = new URL(request.path, this.address);
    const query = { ...request.query, ...(this.swarm !== undefined && { swarm: this.swarm }) };
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join("&");
    const { method, keepalive } = request;
    const type = typeof request.body === "object" ? "json" : "x-ndjson";
    const headers = {
      ...request.headers,
      ...(this.token && { Authorization: `Bearer ${this.token}` }),
      ...(body && {
        "Content-Type": `application/${typeof body === "string" ? type : "octet-stream"}`,
      }),
      ...(request.idempotencyKey && { "Idempotency-Key": request.idempotencyKey }),
    };
    // Chromium's cache makes a GET wait for an unfinished one with the same URL.
    const cache = method === "GET" ? "no-store" : "default";
    let isConnecting = false;
    const onConnecting = (state: boolean) => (isConnecting = state);
    const options: HttpRequest = { method, headers, body, signal, cache, keepalive, onConnecting };
    try {
      return await sendRequest(url, options);
    } catch (error) {
      throw this.networkError(error, signal, isConnecting);
    }
  }

  private async readReply(
    response: HttpResponse,
    request: Request,
    signal: Signal,
    sentAt = 0,
  ): Promise<JsonObject> {
    let text = "";
    try {
      for await (const piece of this.textOf(response, request, signal)) text += piece;
    } catch (error) {
      throw this.networkError(error, signal);
    }
    const [reply, { fields = [] }] = [parseObject(text), request];
    const isOwn =
      response.status === 200
        ? reply && (fields.length === 0 || fields.some((name) => name in reply))
        : typeof reply?.code === "string" && typeof reply.text === "string";
    if (!reply || !isOwn) {
      const mayFilter = request.method === "POST" && [400, 403].includes(response.status);
      throw this.foreignResponse(response, mayFilter && (await this.isFiltered(sentAt, signal)));
    }
    // Its code is not_found, which must not be taken for an absent key or swarm.
    if (response.status === 404 && String(reply.text).startsWith("unknown path"))
      throw new Rejected(`${response.url}: ${reply.text}`);
    this.link.hasAnswered = true;
    const outcome = outcomeOf(response.status, reply);
    if (outcome instanceof WaggleError) throw outcome;
    return outcome;
  }

  /** A proxy has refused a request. True if Waggle answered both just before it and after it. */
  private async isFiltered(sentAt: number, signal: Signal): Promise<boolean> {
    const wasUp = this.probedAt < sentAt && sentAt - this.probedAt < PROBE_LIFETIME;
    const probe = this.exchange(IDENTITY, signal);
    const isUp = await probe.then(Boolean, () => false);
    this.probedAt = isUp ? performance.now() : -Infinity;
    return wasUp && isUp;
  }

  /**
   * For a response that did not come from Waggle. At an address that has worked, it is an outage,
   * unless the proxy has `filtered` only this request.
   */
  private foreignResponse({ status, url, ok }: HttpResponse, filtered = false): WaggleError {
    const text = `${url} answered with status ${status}, and not as Waggle does`;
    if (status === 429 || status === 503) return new Unavailable(text);
    if (filtered || status === 413 || (status < 500 && !this.link.hasAnswered))
      return new Rejected(text);
    return ok || status >= 500 ? new Timeout(text, { code: "unknown" }) : new Unavailable(text);
  }

  private networkError(error: unknown, signal: Signal, isConnecting = false): unknown {
    if (signal.aborted && isConnecting && signal.reason instanceof Timeout)
      return new Unavailable(`no connection to ${this.origin}: ${signal.reason.message}`);
    if (signal.aborted) return signal.reason;
    const { cause, message } = error as Error;
    const { code = "", message: detail } = (cause ?? error) as Error & { code?: string };
    const why = detail || code || message;
    const text = `no connection to ${this.origin}: ${why}${this.browserHint()}`;
    return isConnecting || NOT_SENT_CODE.test(code) || NOT_SENT_TEXT.test(why)
      ? new Unavailable(text)
      : new Timeout(text, { code: "unknown" });
  }

  /** A browser reports a refused origin like any other failure. */
  private browserHint(): string {
    if (isOffline()) return "; this device is offline";
    const page = globalThis.location;
    if (!page || page.origin === this.origin || this.link.hasAnswered) return "";
    return "; the server is unreachable, or this page's origin is not in --http-allowed-origins";
  }
}
