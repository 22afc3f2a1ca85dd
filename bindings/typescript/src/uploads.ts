// Uploads the value of a put that is too large for a call, in parts.

import { abortable, ignore, Scope } from "./cancellation.js";
import type { Connection } from "./connection.js";
import { Conflict, Rejected, Unavailable } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { Arguments } from "./generated/types.js";
import { type JsonObject, sizeOf, toJson } from "./json.js";
import { type Bytes, send } from "./large_values.js";
import type { Request, Transport } from "./transport.js";
import { uniqueId } from "./unique_id.js";
import { encodeArguments } from "./values.js";

const CALL_BYTES_MAX = 2 ** 20;
const VALUE_BYTES_MAX = 2 ** 30;
const UPLOAD_PART_BYTES = 2 * 2 ** 20; // a multiple of the server's chunks
const BYTES_PER_CHARACTER_MAX = 6; // of an escape in JSON

/** Node's read streams are async iterables. */
export type ByteSource = Blob | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

export function isByteSource(value: unknown): value is ByteSource {
  return (
    value instanceof Blob ||
    value instanceof ReadableStream ||
    Symbol.asyncIterator in Object(value)
  );
}

/** The bytes of a value, and their content type. */
interface Content {
  source: ByteSource;
  type: string;
}

/** Identifies an upload to the server. */
type Query = { key: string; type: string; upload: string };

function binaryContent(value: unknown, type = "bytes"): Content | undefined {
  if (isByteSource(value)) return { source: value, type };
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
  if (source.size <= CALL_BYTES_MAX) return undefined;
  // The Blob has a replacement character in its place.
  if (isText && /\p{Surrogate}/u.test(value))
    throw new Rejected("the text has an unpaired surrogate");
  return { source, type };
}

/** Takes encoded arguments. */
export function mayBeLarge(op: string, { value, base64 }: JsonObject): boolean {
  return op === "put" && sizeOf(base64 ?? value) * BYTES_PER_CHARACTER_MAX > CALL_BYTES_MAX;
}

const usedIterators = new WeakSet<object>();

function readerOf(
  source: ByteSource,
): Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel"> {
  if (source instanceof Blob) return source.stream().getReader();
  if (source instanceof ReadableStream) return source.getReader();
  const pieces = source[Symbol.asyncIterator]();
  // It would look empty, and the put would erase the value.
  if (Object(source).readableEnded || usedIterators.has(pieces))
    throw new Rejected("the stream has already been read; open a new one");
  usedIterators.add(pieces);
  return {
    read: () => pieces.next() as Promise<ReadableStreamReadResult<Uint8Array>>,
    cancel: async () => void (await pieces.return?.()),
  };
}

/** Only the last part is shorter than UPLOAD_PART_BYTES. It may be empty. */
async function* partsOf(source: ByteSource, signal: AbortSignal): AsyncGenerator<Bytes> {
  const reader = readerOf(source);
  let [part, filled] = [new Uint8Array(UPLOAD_PART_BYTES), 0];
  try {
    for (;;) {
      const { done, value } = await abortable(reader.read(), signal);
      if (done) return yield part.subarray(0, filled);
      if (!ArrayBuffer.isView(value) || value.BYTES_PER_ELEMENT !== 1)
        throw new Rejected("the stream must consist of bytes; open it without an encoding");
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

function describe(server: Transport, query: Query, signal: AbortSignal): Promise<JsonObject> {
  return server.exchange({ method: "GET", path: "value/upload", query, fields: ["size"] }, signal);
}

/** Returns the server's description of the upload, once it has the part at that offset. */
async function append(
  connection: Connection,
  query: Query,
  offset: number,
  part: Bytes,
  total: number | "*",
  signal: AbortSignal,
): Promise<JsonObject> {
  const end = offset + part.length;
  const headers = { "Content-Range": `bytes ${offset}-${end - 1}/${total}` };
  const request: Request = {
    method: "PUT",
    path: "value/upload",
    query,
    headers,
    body: part,
    fields: ["size"],
  };
  let attempts = 0;
  const attempt = async (server: Transport, stop: AbortSignal): Promise<JsonObject> => {
    // An attempt without an answer may have delivered some or all of the part. The server would
    // refuse a repetition, but the next cut can come before that refusal.
    const held = attempts++ > 0 && (await describe(server, query, stop));
    return held && Number(held.size) !== offset ? held : server.exchange(request, stop);
  };
  const received = await send(connection, attempt, signal).catch((error) => {
    if (error instanceof Conflict) return error.reply; // an earlier attempt was still being stored
    throw error;
  });
  const size = Number(received.size);
  if (size === end) return received;
  if (size > offset)
    return append(connection, query, size, part.subarray(size - offset), total, signal);
  throw new Unavailable("the server has dropped the upload; put the value again");
}

export class Uploads {
  /** Of failed puts. Only a Blob is known to have the same bytes when it is put again. */
  private readonly unfinished = new WeakMap<ByteSource, Query>();

  constructor(private readonly connection: Connection) {}

  /** Calls `run` at once with the encoded arguments, in which a large value is replaced by its stub. */
  put(
    args: Omit<Arguments["put"], "value"> & { value?: unknown },
    signal: AbortSignal | undefined,
    run: (encoded: JsonObject | Promise<JsonObject>) => Promise<JsonObject>,
  ): Promise<JsonObject> {
    const binary = binaryContent(args.value, args.type);
    const encoded = encodeArguments(
      binary ? { ...args, value: undefined } : args,
      OPERATIONS.put.durations,
    );
    const content = binary ?? textContent(encoded.value, args.type);
    if (!content) return run(encoded);
    delete encoded.value;
    const [{ key }, { source, type }] = [args, content];
    const earlier = this.unfinished.get(source);
    const resumes = earlier?.key === key && earlier.type === type && this.unfinished.delete(source);
    const query = resumes ? earlier : { key, type, upload: uniqueId() };
    const uploaded = this.upload(query, source, resumes, signal);
    return run(uploaded.then((value) => ({ ...encoded, ...value }))).catch((error) => {
      if (source instanceof Blob && source.size > CALL_BYTES_MAX)
        this.unfinished.set(source, query);
      throw error;
    });
  }

  /** Returns the arguments that put the content: its stub, or itself if it turns out to be small. */
  private async upload(
    query: Query,
    source: ByteSource,
    resumes: boolean,
    signal?: AbortSignal,
  ): Promise<JsonObject> {
    const { connection } = this;
    if (source instanceof Blob && source.size > VALUE_BYTES_MAX)
      throw new Rejected("the value is larger than the limit of 1 GiB");
    const total = source instanceof Blob ? source.size : "*";
    let received: JsonObject = { size: 0 };
    if (resumes) {
      received = await send(connection, (server, stop) => describe(server, query, stop), signal);
      source = (source as Blob).slice(Number(received.size));
    }
    const scope = new Scope(connection.closed, signal);
    try {
      for await (const part of partsOf(source, scope.signal)) {
        const offset = Number(received.size);
        if (offset + part.length <= CALL_BYTES_MAX)
          return encodeArguments({ value: part, type: query.type });
        if (part.length > 0)
          received = await append(connection, query, offset, part, total, scope.signal);
      }
      return { stub: received.stub! };
    } finally {
      scope.detach();
    }
  }
}
