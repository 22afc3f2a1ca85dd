// Splits values into chunks that are named by their content, and joins them again.

import { createHash } from "node:crypto";

import { WaggleError } from "waggle-swarm";

const HASH_BYTES = 16;
const HASH_IN_HEX = /.{1,32}/g;
// Each chunk's key costs the coordinator memory, but bytes cost only disk space.
const INLINE_BYTES_MAX = 4096;
const WHOLE_BYTES_MAX = 32 * 1024; // a value up to this size is a single chunk
// The boundaries are those of bindings/python/native/chunking.cc.
const CHUNK_BYTES_MIN = 1024;
const CHUNK_BYTES_MAX = 16_384;
const BOUNDARY_BITS = 11;

/** A record or chunk of a thread is missing, or is not what was written. */
export class DamagedCheckpoint extends WaggleError {
  protected static override readonly defaultCode = "corrupt";
  override readonly name = "DamagedCheckpoint";
}

/** A serialized value. */
export type Typed = [type: string, data: Uint8Array];
/** By hash, in hexadecimal. */
export type Chunks = Map<string, Uint8Array>;
export type Fetch = (hashes: string[]) => Promise<Chunks>;

/**
 * `data` is the value in base64. If `depth` is above 0, it is a list of chunk hashes instead, whose
 * chunks make up the data of the next smaller depth.
 */
export interface Reference {
  type: string;
  depth: number;
  data: string;
}

const GEAR = new Int32Array(256);
for (let at = 0, state = 1; at < GEAR.length; at++) {
  state ^= state << 13;
  state ^= state >>> 17;
  GEAR[at] = state ^= state << 5;
}

function chunkEnd(data: Uint8Array, start: number): number {
  if (data.length <= WHOLE_BYTES_MAX) return data.length;
  const limit = Math.min(start + CHUNK_BYTES_MAX, data.length);
  for (let at = start + CHUNK_BYTES_MIN, hash = 0; at < limit;) {
    hash = ((hash << 1) + GEAR[data[at++]!]!) | 0;
    if (hash >>> (32 - BOUNDARY_BITS) === 0) return at;
  }
  return limit;
}

export function chunkHash(chunk: Uint8Array): string {
  return createHash("sha256").update(chunk).digest().toString("hex", 0, HASH_BYTES);
}

/** Adds the value's chunks to `chunks`. */
export function split([type, value]: Typed, chunks: Chunks): Reference {
  let [data, depth] = [typeof value === "string" ? Buffer.from(value) : value, 0];
  for (; data.length > INLINE_BYTES_MAX; depth++) {
    let hashes = "";
    for (let start = 0; start < data.length;) {
      const chunk = data.subarray(start, chunkEnd(data, start));
      const hash = chunkHash(chunk);
      chunks.set(hash, chunk);
      hashes += hash;
      start += chunk.length;
    }
    data = Buffer.from(hashes, "hex");
  }
  return { type, depth, data: data.toBase64() };
}

function hashesIn(data: Buffer): string[] {
  return data.toHex().match(HASH_IN_HEX) ?? [];
}

function concatenate(hashes: string[], chunks: Chunks): Buffer {
  return Buffer.concat(hashes.map((hash) => chunks.get(hash)!));
}

/** Fetches the chunks of all values together, one level at a time. */
export async function join(references: Reference[], fetch: Fetch): Promise<Typed[]> {
  let values: Buffer[] = references.map(({ data }) => Buffer.from(data, "base64"));
  for (let depth = references.reduce((most, one) => Math.max(most, one.depth), 0); depth; depth--) {
    const isList = (at: number) => references[at]!.depth >= depth;
    const lists = values.map((value, at) => (isList(at) ? hashesIn(value) : []));
    const chunks = await fetch([...new Set(lists.flat())]);
    values = values.map((value, at) => (isList(at) ? concatenate(lists[at]!, chunks) : value));
  }
  // A serializer may hand the bytes to the application, which did not store a Buffer.
  return values.map((value, at) => [references[at]!.type, new Uint8Array(value)]);
}

/** Reads only the lists of hashes, and not the value. */
export async function addUsedChunks(used: Set<string>, reference: Reference, fetch: Fetch) {
  let data: Buffer = Buffer.from(reference.data, "base64");
  for (let depth = reference.depth; depth > 0; depth--) {
    const hashes = hashesIn(data);
    for (const hash of hashes) used.add(hash);
    if (depth > 1) data = concatenate(hashes, await fetch(hashes));
  }
}
