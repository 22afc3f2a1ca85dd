// Single HTTP requests, and the errors that their failures stand for.

import { errorFrom, Rejected, Timeout, Unavailable, type WaggleError } from "./errors.js";
import { type JsonObject, parseObject, toJson } from "./json.js";

export interface Request {
  method: "GET" | "POST" | "DELETE";
  /** Relative to /v1/. */
  path: string;
  query?: Record<string, string>;
  headers?: Record<string, string>;
  body?: JsonObject;
  idempotencyKey?: string;
  /** A new membership may repeat it, even if it has taken effect in an earlier one. */
  renewable?: boolean;
  /** Lets the request outlive a browser page. */
  keepalive?: boolean;
}

/** Sends a request once. Throws Unavailable if it had no effect, and Timeout if it may have had. */
export interface Channel {
  exchange(request: Request, signal: AbortSignal): Promise<JsonObject>;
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

export class Transport implements Channel {
  private readonly servers: URL[];
  private current = 0;
  /** False from a network error until the next response. */
  reachable = true;

  constructor(
    addresses: readonly string[],
    private readonly token: string | undefined,
    readonly swarm: string | undefined,
  ) {
    if (addresses.length === 0) throw new Rejected("url must name at least one server");
    if (token !== undefined && !/^[!-~]+$/.test(token))
      throw new Rejected("the token is empty, or contains spaces or characters outside ASCII");
    this.servers = addresses.map(parseAddress);
  }

  get origin(): string {
    return this.servers[this.current]!.origin;
  }

  async exchange(request: Request, signal: AbortSignal): Promise<JsonObject> {
    const server = this.current;
    return this.readReply(await this.send(request, signal), server, signal);
  }

  /** Returns the body of an event stream. */
  async openStream(request: Request, signal: AbortSignal): Promise<ReadableStream<Uint8Array>> {
    const server = this.current;
    const response = await this.send(request, signal);
    if (response.headers.get("Content-Type")?.startsWith("text/event-stream") && response.body)
      return response.body;
    await this.readReply(response, server, signal);
    throw foreignResponse(response);
  }

  private async send(request: Request, signal: AbortSignal): Promise<Response> {
    const server = this.current;
    const url = new URL(request.path, this.servers[server]);
    const query = { ...request.query, ...(this.swarm !== undefined && { swarm: this.swarm }) };
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join("&");
    const headers = {
      ...request.headers,
      ...(this.token && { Authorization: `Bearer ${this.token}` }),
      ...(request.body && { "Content-Type": "application/json" }),
      ...(request.idempotencyKey && { "Idempotency-Key": request.idempotencyKey }),
    };
    const { method, keepalive } = request;
    const body = request.body && toJson(request.body);
    // Chromium's cache makes a GET wait for an unfinished one with the same URL.
    const cache = method === "GET" ? "no-store" : "default";
    try {
      const response = await fetch(url, {
        method,
        headers,
        body,
        signal,
        cache,
        keepalive,
        redirect: "manual",
      });
      this.reachable = true;
      return response;
    } catch (error) {
      throw this.networkError(error, server, signal);
    }
  }

  private async readReply(
    response: Response,
    server: number,
    signal: AbortSignal,
  ): Promise<JsonObject> {
    const text = await response.text().catch((error) => {
      throw this.networkError(error, server, signal);
    });
    const reply = parseObject(text);
    if (reply && response.ok && response.status !== 202) return reply;
    // Reading or deleting an absent key has status 404, but is not a failure.
    if (response.status === 404 && (reply?.exists === false || reply?.ok === true)) return reply;
    if (response.status >= 502 && response.status <= 503 && !reply?.outcome) this.skip(server);
    throw typeof reply?.code === "string" ? errorFrom(reply) : foreignResponse(response);
  }

  private networkError(error: unknown, server: number, signal: AbortSignal): unknown {
    if (signal.aborted) return signal.reason;
    this.reachable = false;
    this.skip(server);
    const { cause, message } = error as Error & { cause?: { code?: string; message?: string } };
    const why = cause?.message || cause?.code || message;
    const hint = globalThis.location ? "; is this page's origin in --http-allowed-origins?" : "";
    const text = `no connection to ${this.servers[server]!.origin}: ${why}${hint}`;
    return NOT_SENT.test(cause?.code ?? "")
      ? new Unavailable(text)
      : new Timeout(text, { code: "unknown" });
  }

  /** Moves on to the next address, unless another request has done so already. */
  private skip(server: number): void {
    if (this.current === server) this.current = (server + 1) % this.servers.length;
  }
}
