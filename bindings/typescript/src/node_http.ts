// The part of fetch() that Transport uses. In Node it runs on node:http, which takes much less CPU.

import { ignore, onAbort, Scope, type Signal } from "./cancellation.js";
import { Timeout } from "./errors.js";

export type RequestBody = string | Uint8Array<ArrayBuffer> | Blob;
type Piece = ReadableStreamReadResult<Uint8Array<ArrayBuffer>>;

export interface HttpRequest extends Omit<RequestInit, "signal"> {
  headers: Record<string, string>;
  body: RequestBody | undefined;
  signal: Signal;
  /** Learns whether the request still lacks a connection. fetch() does not reveal that. */
  onConnecting(isConnecting: boolean): void;
}

export interface HttpResponse extends Pick<Response, "ok" | "status" | "url"> {
  headers: Pick<Headers, "get">;
  body: { getReader(): { read(): Promise<Piece> }; cancel(): Promise<void> } | null;
}

// As in Node's fetch().
const IDLE_TIMEOUT = 4_000;
const CONNECT_TIMEOUT = 10_000;
const DEFAULT_HEADERS = { Accept: "*/*", "Accept-Encoding": "gzip", "User-Agent": "node" };
const DISPATCHERS = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

// The package compiles without Node's types. A bundler would try to resolve an import.
const host = Object(globalThis);
const builtIn = (name: string) => host.process?.getBuiltinModule?.(name);
const pools = new Map<string, unknown>(); // by scheme

/** Whether it is the one that fetch() creates at its first use. */
function isDefaultDispatcher(dispatcher: Record<symbol, { name?: string }>): boolean {
  // Node 26 offers the dispatcher of version 2 under the key of version 1 too.
  if (dispatcher.constructor.name === "Dispatcher1Wrapper") return true;
  const keys = Object.getOwnPropertySymbols(dispatcher);
  const field = (name: string) => dispatcher[keys.find((key) => key.description === name)!];
  return (
    dispatcher.constructor.name === "Agent" &&
    field("factory")?.name === "defaultFactory" &&
    Object.values(field("options") ?? [true]).every((one) => one === undefined || one === Infinity)
  );
}

/** False if in doubt, because a program's own fetch() or dispatcher may add a proxy or a mock. */
function hasPlainNodeFetch(): boolean {
  return (
    String(host.fetch).includes("internal/deps/undici") &&
    DISPATCHERS.every((key) => !host[key] || isDefaultDispatcher(host[key]))
  );
}

function responseOf(url: URL, incoming: typeof host): HttpResponse {
  const { statusCode: status, headers } = incoming;
  const body =
    headers["content-encoding"] === "gzip"
      ? builtIn("stream").pipeline(incoming, builtIn("zlib").createGunzip(), ignore)
      : incoming;
  const pieces = body[Symbol.asyncIterator]();
  const read = async (): Promise<Piece> => {
    const { done, value } = await pieces.next();
    return done ? { done, value } : { done, value: new Uint8Array(value) }; // not a shared Buffer
  };
  return {
    ok: status >= 200 && status < 300,
    status,
    url: url.href,
    headers: { get: (name) => headers[name.toLowerCase()] ?? null },
    body: { getReader: () => ({ read }), cancel: async () => void incoming.destroy() },
  };
}

/** A proxy that has stalled one connection has probably stalled these too. */
function closeIdleConnections(pool: typeof host): void {
  for (const socket of Object.values<typeof host>(pool.freeSockets).flat()) socket.destroy();
}

/** Follows no redirect. A failure has the system's error as its `cause`. */
export async function sendRequest(url: URL, options: HttpRequest): Promise<HttpResponse> {
  const scheme = url.protocol.slice(0, -1);
  const http = hasPlainNodeFetch() && builtIn(scheme);
  const { method, body, signal, onConnecting } = options;
  if (!http)
    return fetch(url, {
      ...options,
      signal: signal instanceof Scope ? signal.signal : signal,
      redirect: "manual",
    });
  onConnecting(true);
  const bytes = body instanceof Blob ? new Uint8Array(await body.arrayBuffer()) : body;
  signal.throwIfAborted();
  if (!pools.has(scheme))
    pools.set(scheme, new http.Agent({ keepAlive: true, timeout: IDLE_TIMEOUT }));
  const headers = { ...DEFAULT_HEADERS, ...options.headers };
  const request = http.request(url, { method, headers, agent: pools.get(scheme) });
  onConnecting(!request.reusedSocket);
  if (!request.reusedSocket) {
    const timeOut = () => request.destroy(new Error("connecting timed out"));
    const timer = setTimeout(timeOut, CONNECT_TIMEOUT);
    const onConnected = () => {
      clearTimeout(timer);
      onConnecting(false);
    };
    const connected = scheme === "http" ? "connect" : "secureConnect";
    request.on("socket", (socket: typeof host) => socket.once(connected, onConnected));
    request.on("response", onConnected).on("close", () => clearTimeout(timer));
  }
  const unsubscribe = onAbort(signal, () => {
    request.destroy();
    if (signal.reason instanceof Timeout) closeIdleConnections(pools.get(scheme));
  });
  return new Promise((resolve, reject) => {
    request.on("response", (incoming: unknown) => resolve(responseOf(url, incoming)));
    request.on("error", (cause: Error) => reject(new Error("the request failed", { cause })));
    request.on("close", unsubscribe).end(bytes);
  });
}
