// Transfers of values that are too large for a call. Each part is a request of its own, so a cut
// connection costs at most that part, and the application sets the pace.

import { abortable, ignore, Scope } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { Conflict, Rejected, Unavailable } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { Arguments } from "./generated/types.js";
import { type JsonObject, parseJson, sizeOf, toJson } from "./json.js";
import { retry } from "./retry.js";
import type { Request, Transport } from "./transport.js";
import { uniqueId } from "./unique_id.js";
import { encodeArguments, type Value, valueOf } from "./values.js";

type Bytes = Uint8Array<ArrayBuffer>;

const CALL_BYTES_MAX = 2 ** 20;
const VALUE_BYTES_MAX = 2 ** 30;
const UPLOAD_PART_BYTES = 2 * 2 ** 20; // a multiple of the server's chunks
const DOWNLOAD_PART_BYTES = 8 * 2 ** 20;
const BYTES_PER_CHARACTER_MAX = 6; // of an escape in JSON

/** The bytes of a value, and their content type. */
interface Content {
  source: Blob | ReadableStream<Uint8Array>;
  type: string;
}

/** Encodes the arguments of a put. A large value is uploaded first, and replaced by its stub. */
export function encodePut(
  connection: Connection,
  args: Arguments["put"],
  signal?: AbortSignal,
): JsonObject | Promise<JsonObject> {
  const binary = binaryContent(args.value, args.type);
  const encoded = encodeArguments(
    binary ? { ...args, value: undefined } : args,
    OPERATIONS.put.durations,
  );
  const content = binary ?? textContent(encoded.value, args.type);
  if (!content) return encoded;
  delete encoded.value;
  return upload(connection, args.key, content, signal).then((value) => ({ ...encoded, ...value }));
}

function binaryContent(value: unknown, type = "bytes"): Content | undefined {
  if (value instanceof Blob || value instanceof ReadableStream) return { source: value, type };
  const isLarge = value instanceof Uint8Array && value.length > CALL_BYTES_MAX;
  return isLarge ? { source: new Blob([value as Bytes]), type } : undefined;
}

function textContent(
  value: unknown,
  type = typeof value === "string" ? "text" : "json",
): Content | undefined {
  if (sizeOf(value) * BYTES_PER_CHARACTER_MAX <= CALL_BYTES_MAX) return undefined;
  const isText = type === "text" && typeof value === "string";
  if (!isText && type !== "json") return undefined;
  const source = new Blob([isText ? value : toJson(value)]);
  return source.size > CALL_BYTES_MAX ? { source, type } : undefined;
}

async function send<T>(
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

/** Only the last part is shorter than UPLOAD_PART_BYTES. It may be empty. */
async function* partsOf(source: Content["source"], signal: AbortSignal): AsyncGenerator<Bytes> {
  const reader = (source instanceof Blob ? source.stream() : source).getReader();
  let [part, filled] = [new Uint8Array(UPLOAD_PART_BYTES), 0];
  try {
    for (;;) {
      const { done, value } = await abortable(reader.read(), signal);
      if (done) return yield part.subarray(0, filled);
      if (!ArrayBuffer.isView(value)) throw new Rejected("the stream must consist of bytes");
      for (let rest = value; rest.length > 0;) {
        const taken = rest.subarray(0, part.length - filled);
        part.set(taken, filled);
        [rest, filled] = [rest.subarray(taken.length), filled + taken.length];
        if (filled < part.length) continue;
        yield part;
        [part, filled] = [new Uint8Array(UPLOAD_PART_BYTES), 0];
      }
    }
  } finally {
    reader.cancel().catch(ignore);
  }
}

/** Returns the server's description of the upload, once it has the part at that offset. */
async function append(
  connection: Connection,
  query: Record<string, string>,
  offset: number,
  part: Bytes,
  signal: AbortSignal,
): Promise<JsonObject> {
  const end = offset + part.length;
  const headers = { "Content-Range": `bytes ${offset}-${end - 1}/*` };
  const request: Request = {
    method: "PUT",
    path: "value/upload",
    query,
    headers,
    body: part,
    fields: ["size"],
  };
  try {
    return await send(connection, (server, stop) => server.exchange(request, stop), signal);
  } catch (error) {
    if (!(error instanceof Conflict)) throw error;
    // An attempt without an answer has delivered some or all of the part.
    const size = Number(error.reply.size);
    if (size === end) return error.reply;
    if (size > offset) return append(connection, query, size, part.subarray(size - offset), signal);
    throw new Unavailable("the server has dropped the upload; put the value again");
  }
}

/** Returns the arguments that put the content: its stub, or itself if it turns out to be small. */
async function upload(
  connection: Connection,
  key: string,
  { source, type }: Content,
  signal?: AbortSignal,
): Promise<JsonObject> {
  if (source instanceof Blob && source.size > VALUE_BYTES_MAX)
    throw new Rejected("the value is larger than the limit of 1 GiB");
  const query = { key, type, upload: uniqueId() };
  const scope = new Scope(connection.closed, signal);
  let received: JsonObject = { size: 0 };
  try {
    for await (const part of partsOf(source, scope.signal)) {
      const offset = Number(received.size);
      if (offset + part.length <= CALL_BYTES_MAX) return encodeArguments({ value: part, type });
      if (part.length > 0) received = await append(connection, query, offset, part, scope.signal);
    }
    return { stub: received.stub! };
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

export function streamOf(pieces: AsyncGenerator<Bytes>): ReadableStream<Bytes> {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await pieces.next();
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
    const text = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true }).decode(bytes);
    return record.type === "json" ? parseJson(text) : text;
  } catch (error) {
    throw new Rejected(`cannot read '${record.key}' as ${record.type} (${error}); use getStream()`);
  }
}
