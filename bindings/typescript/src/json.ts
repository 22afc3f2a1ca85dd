// JSON that keeps 64-bit integers exact. Those that a number would round are bigints.

import { Rejected } from "./errors.js";
import { uniqueId } from "./unique_id.js";

export type Json = null | boolean | number | bigint | string | Json[] | JsonObject;
export type JsonObject = { [name: string]: Json };

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

function fits64Bits(integer: bigint): boolean {
  return integer >= -(2n ** 63n) && integer < 2n ** 64n;
}

function needsBigInt(token: string): boolean {
  if (!/^-?[1-9]\d{15,19}$/.test(token)) return false;
  return !Number.isSafeInteger(Number(token)) && fits64Bits(BigInt(token));
}

export function parseJson(text: string): Json {
  if (!/(?:^|[:,[\s])-?\d{16}/.test(text)) return JSON.parse(text);
  // Large integers pass through JSON.parse() as strings with a prefix that no data contains.
  const mark = uniqueId();
  const marked = text.replace(STRING_OR_NUMBER, (token) =>
    needsBigInt(token) ? `"${mark}${token}"` : token,
  );
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  );
}

/** Whether JSON.stringify() would silently turn the value into null, {} or nothing. */
function wouldBeLost(value: unknown): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  if (typeof value !== "object") return typeof value === "function" || typeof value === "symbol";
  const types = [Map, Set, Promise, ArrayBuffer];
  return ArrayBuffer.isView(value) || types.some((type) => value instanceof type);
}

/** Throws Rejected for what JSON cannot hold. */
export function toJson(data: unknown): string {
  let mark: string | undefined;
  function replace(this: Record<string, unknown>, name: string, value: unknown): unknown {
    const original = this[name]; // before toJSON()
    if (wouldBeLost(original)) {
      const what = typeof original === "object" ? original?.constructor.name : String(original);
      throw new TypeError(`"${name}" holds ${what}, which is not JSON`);
    }
    if (typeof original !== "bigint") return value;
    if (!fits64Bits(original)) throw new RangeError(`${original} does not fit in 64 bits`);
    mark ??= uniqueId();
    return `${mark}${original}`;
  }
  try {
    const text = JSON.stringify(data, replace);
    return mark ? text.replace(new RegExp(`"${mark}(-?\\d+)"`, "g"), "$1") : text;
  } catch (error) {
    throw new Rejected(`cannot encode the arguments: ${(error as Error).message}`);
  }
}

/** Returns undefined unless the text is a JSON object. */
export function parseObject(text: string): JsonObject | undefined {
  try {
    const value = parseJson(text);
    return value !== null && typeof value === "object" && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Roughly the length of a value's JSON text. */
export function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 8;
  let size = 2;
  for (const [name, member] of Object.entries(value)) size += name.length + sizeOf(member);
  return size;
}
