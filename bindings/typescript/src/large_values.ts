// Downloads of values that are too large for a call. Each part is a request of its own, so a cut
// connection costs at most that part, and the application sets the pace.

import { Scope } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { Rejected } from "./errors.js";
import { type JsonObject, parseJson, toJson } from "./json.js";
import { retry } from "./retry.js";
import type { Request, Transport } from "./transport.js";
import { type Value, valueOf } from "./values.js";

export type Bytes = Uint8Array<ArrayBuffer>;

const DOWNLOAD_PART_BYTES = 8 * 2 ** 20;

export async function send<T>(
  { closed, servers, timeout, extension }: Connection,
  request: (server: Transport, signal: AbortSignal) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const scope = new Scope(closed, signal);
  const policy = { timeout, extension, repeat: "harmless", isResult: () => false } as const;
  try {
    return await retry((limit) => servers.use(request, limit), policy, scope.signal);
  } finally {
    scope.detach();
  }
}

/** The bytes of a register. A large one is read by its stub, so all parts are of one version. */
export async function* bytesOf(
  connection: Connection,
  record: JsonObject,
  signal?: AbortSignal,
): AsyncGenerator<Bytes> {
  const { key, type, stub, size } = record;
  if (typeof stub !== "string" || type === "sealed") {
    const value = valueOf(record);
    if (value instanceof Uint8Array) return yield value as Bytes;
    if (type !== "text" && type !== "json")
      throw new Rejected(`'${key}' holds a ${type}; use get()`);
    return yield new TextEncoder().encode(type === "text" ? String(value) : toJson(value));
  }
  const query = { key: String(key), stub };
  for (let offset = 0; offset < Number(size);) {
    const headers = { Range: `bytes=${offset}-${offset + DOWNLOAD_PART_BYTES - 1}` };
    const request: Request = { method: "GET", path: "value", query, headers };
    const pieces = await send(connection, (server, stop) => server.download(request, stop), signal);
    for (const piece of pieces) offset += piece.length;
    yield* pieces;
  }
}

export function streamOf(
  first: IteratorResult<Bytes>,
  rest: AsyncGenerator<Bytes>,
  onFailure: () => void,
): ReadableStream<Bytes> {
  return new ReadableStream({
    start: (controller) => (first.done ? controller.close() : controller.enqueue(first.value)),
    async pull(controller) {
      const { done, value } = await rest.next().catch((error) => {
        onFailure();
        throw error;
      });
      if (done) controller.close();
      else controller.enqueue(value);
    },
  });
}

export async function blobOf(pieces: AsyncGenerator<Bytes>): Promise<Blob> {
  const all = [];
  for await (const piece of pieces) all.push(piece);
  return new Blob(all);
}

/** Like valueOf(), but it downloads a large value. */
export async function loadValue(
  connection: Connection,
  record: JsonObject = {},
  signal?: AbortSignal,
): Promise<Value | undefined> {
  if (record.stub === undefined) return valueOf(record);
  const bytes = await (await blobOf(bytesOf(connection, record, signal))).arrayBuffer();
  if (record.type === "bytes") return new Uint8Array(bytes);
  try {
    const text = new TextDecoder("utf-8", {
      ignoreBOM: record.type !== "json",
      fatal: true,
    }).decode(bytes);
    return record.type === "json" ? parseJson(text) : text;
  } catch (error) {
    throw new Rejected(`cannot read '${record.key}' as ${record.type} (${error}); use getStream()`);
  }
}
