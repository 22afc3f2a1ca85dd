// Single HTTP requests to one server, and the errors that their failures stand for.

import { abortable, Scope } from "./cancellation.js";
import { errorFrom, Rejected, Timeout, Unavailable, WaggleError } from "./errors.js";
import { type JsonObject, parseObject, toJson } from "./json.js";

export interface Request {
  method: "GET" | "POST" | "DELETE";
  /** Relative to /v1/. */
  path: string;
  query?: Record<string, string>;
  headers?: Record<string, string>;
  /** An object, or JSON lines. */
  body?: JsonObject | string;
  idempotencyKey?: string;
  /** The request fails if the server is silent for this many milliseconds. */
  patience?: number;
  /** Called for each piece of the response. */
  onData?: () => void;
  /** Lets the request outlive a browser page. */
  keepalive?: boolean;
}

// Node's errors that occur before anything is sent. Browsers do not reveal the cause.
const NOT_SENT = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$|CERT/;

function parseAddress(address: string): URL {
  try {
    const url = new URL(`${address.replace(/\/$/, "")}/v1/`, globalThis.location?.href);
    if (/^https?:$/.test(url.protocol) && !url.username && !url.search && !url.hash) return url;
  } catch {
    // Reported below.
  }
  throw new Rejected(`'${address}' is not an address such as http://127.0.0.1:4680`);
}

/** The error for a response that did not come from Waggle, such as a proxy's error page. */
function foreignResponse({ status, url }: Response): WaggleError {
  const text = `${url} answered with status ${status}, and not as Waggle does`;
  if (status === 429 || status === 503) return new Unavailable(text);
  return status >= 500 ? new Timeout(text, { code: "unknown" }) : new Rejected(text);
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

/** The pieces of a response's body. */
export async function* textOf(response: Response, signal: AbortSignal): AsyncGenerator<string> {
  const [reader, decoder] = [response.body?.getReader(), new TextDecoder()];
  while (reader) {
    const piece = await abortable(reader.read(), signal);
    if (piece.done) return;
    yield decoder.decode(piece.value, { stream: true });
  }
}

export class Transport {
  private readonly address: URL;

  constructor(
    address: string,
    private readonly token: string | undefined,
    readonly swarm: string | undefined,
  ) {
    if (token !== undefined && !/^[!-~]+$/.test(token))
      throw new Rejected("the token is empty, or contains spaces or characters outside ASCII");
    this.address = parseAddress(address);
  }

  get origin(): string {
    return this.address.origin;
  }

  /** Sends a request once. Throws Unavailable if it had no effect, and Timeout if it may have had. */
  async exchange(request: Request, signal: AbortSignal): Promise<JsonObject> {
    const scope = new Scope(signal); // fetch() never removes its listener
    const extend = () =>
      request.patience && scope.abortAfter(request.patience, () => noAnswer(this));
    try {
      extend();
      const onData = () => (extend(), request.onData?.());
      return await this.readReply(await this.send(request, scope.signal), scope.signal, onData);
    } finally {
      scope.detach();
    }
  }

  /** Returns a response whose body is an event stream. */
  async openStream(request: Request, signal: AbortSignal): Promise<Response> {
    const response = await this.send(request, signal);
    if (response.headers.get("Content-Type")?.startsWith("text/event-stream")) return response;
    await this.readReply(response, signal);
    throw foreignResponse(response);
  }

  private async send(request: Request, signal: AbortSignal): Promise<Response> {
    const url = new URL(request.path, this.address);
    const query = { ...request.query, ...(this.swarm !== undefined && { swarm: this.swarm }) };
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join("&");
    const { method, keepalive, body: data } = request;
    const [type, body] = typeof data === "object" ? ["json", toJson(data)] : ["x-ndjson", data];
    const headers = {
      ...request.headers,
      ...(this.token && { Authorization: `Bearer ${this.token}` }),
      ...(body && { "Content-Type": `application/${type}` }),
      ...(request.idempotencyKey && { "Idempotency-Key": request.idempotencyKey }),
    };
    // Chromium's cache makes a GET wait for an unfinished one with the same URL.
    const cache = method === "GET" ? "no-store" : "default";
    const options: RequestInit = { method, headers, body, signal, cache, keepalive };
    try {
      // Node 18 ignores the signal after a garbage collection.
      return await abortable(fetch(url, { ...options, redirect: "manual" }), signal);
    } catch (error) {
      throw this.networkError(error, signal);
    }
  }

  private async readReply(
    response: Response,
    signal: AbortSignal,
    onData?: () => void,
  ): Promise<JsonObject> {
    let text = "";
    try {
      for await (const piece of textOf(response, signal)) {
        text += piece;
        onData?.();
      }
    } catch (error) {
      throw this.networkError(error, signal);
    }
    const reply = parseObject(text);
    const outcome = reply && outcomeOf(response.status, reply);
    if (outcome && !(outcome instanceof WaggleError)) return outcome;
    throw typeof reply?.code === "string" ? outcome : foreignResponse(response);
  }

  private networkError(error: unknown, signal: AbortSignal): unknown {
    if (signal.aborted) return signal.reason;
    const { cause, message } = error as Error & { cause?: { code?: string; message?: string } };
    const why = cause?.message || cause?.code || message;
    const hint = globalThis.location ? "; is this page's origin in --http-allowed-origins?" : "";
    const text = `no connection to ${this.origin}: ${why}${hint}`;
    return NOT_SENT.test(cause?.code ?? "")
      ? new Unavailable(text)
      : new Timeout(text, { code: "unknown" });
  }
}
