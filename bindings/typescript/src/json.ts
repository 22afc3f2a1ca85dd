// JSON that keeps 64-bit integers exact. Those that a number would round are bigints.

import { Rejected } from "./errors.js";

export type Json = null | boolean | number | bigint | string | Json[] | JsonObject;
export type JsonObject = { [name: string]: Json };

const GROUP_SIZE = 2_048;
// These are as valid as the primitive that they wrap.
const WRAPPERS = ["Boolean", "Date", "Number", "String"];
// Even if these have properties, their contents are elsewhere.
const OPAQUE = ["ArrayBuffer", "Blob", "Error", "File", "Map", "Promise", "RegExp", "Set"];

function fits64Bits(integer: bigint): boolean {
  return integer >= -(2n ** 63n) && integer < 2n ** 64n;
}

function keepIntegerExact(_name: string, value: unknown, { source }: { source?: string }): unknown {
  if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
  const integer = /^-?\d{16,20}$/.test(source!) && BigInt(source!);
  return integer && fits64Bits(integer) ? integer : value;
}

export function parseJson(text: string): Json {
  // A reviver makes parsing several times slower. Integers below 9e15 do not need it.
  const mayRound = /(?:^|[:,[\s])-?(?:9|\d\d)\d{15}/.test(text);
  return mayRound ? JSON.parse(text, keepIntegerExact) : JSON.parse(text);
}

/** Unlike instanceof, this also recognizes the objects of another frame or VM context. */
function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** Whether a class exposes data that is not in its instances' properties. */
function hasAccessors(prototype: object | null): boolean {
  const base = prototype && Object.getPrototypeOf(prototype);
  if (!prototype || !base) return false;
  const members = Object.values(Object.getOwnPropertyDescriptors(prototype));
  return Symbol.iterator in prototype || members.some(({ get }) => get) || hasAccessors(base);
}

/** Whether JSON.stringify() would silently drop the value or its contents. */
function wouldBeLost(value: unknown): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  if (typeof value !== "object") return typeof value === "function" || typeof value === "symbol";
  if (value === null || Array.isArray(value)) return false;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return false;
  const tag = tagOf(value);
  if (WRAPPERS.includes(tag)) return wouldBeLost(value.valueOf());
  if (ArrayBuffer.isView(value)) return true;
  if (typeof (value as { toJSON?: unknown }).toJSON === "function") return false;
  if (value instanceof Error || OPAQUE.includes(tag)) return true;
  return Object.keys(value).length === 0 && (tag !== "Object" || hasAccessors(prototype));
}

function checkEncodable(name: string, value: unknown): void {
  if (typeof value === "string" && !value.isWellFormed())
    throw new TypeError(
      `"${name.toWellFormed()}" has half of a surrogate pair, such as a cut emoji`,
    );
  if (!wouldBeLost(value)) return;
  const isObject = typeof value === "object" && !WRAPPERS.includes(tagOf(value));
  const what = isObject ? value?.constructor?.name || tagOf(value) : String(value);
  throw new TypeError(`"${name}" holds ${what}, which is not JSON`);
}

/** True for a plain object of scalars that need no check or conversion, as most calls are. */
function isSimple(data: unknown): boolean {
  if (!data || Object.getPrototypeOf(data) !== Object.prototype) return false;
  const isScalar = (value: unknown) =>
    typeof value === "string"
      ? value.isWellFormed()
      : value === undefined || typeof value === "boolean" || Number.isFinite(value);
  return Object.keys(data).every((name) => isScalar(name) && isScalar((data as JsonObject)[name]));
}

function checkAndEncode(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const original = this[name]; // before toJSON()
  checkEncodable(name, name);
  checkEncodable(name, original);
  if (value !== original) checkEncodable(name, value);
  if (typeof original !== "bigint") return value;
  if (!fits64Bits(original)) throw new RangeError(`${original} does not fit in 64 bits`);
  return JSON.rawJSON(String(original));
}

/** Throws Rejected for what JSON cannot hold. */
export function toJson(data: unknown): string {
  try {
    return isSimple(data) ? JSON.stringify(data) : JSON.stringify(data, checkAndEncode);
  } catch (error) {
    throw new Rejected(`cannot encode the arguments: ${(error as Error).message}`);
  }
}

/** A faster toJson() for data that has passed it before. */
export function stringify(data: unknown): string {
  try {
    return JSON.stringify(data);
  } catch {
    return toJson(data); // it has a bigint
  }
}

export function cloneJson<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(cloneJson) as T;
  if (value instanceof Uint8Array) return value.slice() as T;
  const copy = { ...value };
  for (const name in copy) copy[name] = cloneJson(copy[name]);
  return copy;
}

export function sameJson(a: unknown, b: unknown): boolean {
  if (Object(a) !== a || Object(b) !== b) return a === b;
  const [names, one, other] = [Object.keys(a as object), a as JsonObject, b as JsonObject];
  const isAlike =
    Array.isArray(a) === Array.isArray(b) && names.length === Object.keys(other).length;
  return (
    isAlike && names.every((name) => Object.hasOwn(other, name) && sameJson(one[name], other[name]))
  );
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
  for (const name of Object.keys(value)) size += name.length + sizeOf((value as JsonObject)[name]);
  return size;
}

/** Splits a list into parts that each fit well into a request. */
export function* inGroups<T>(items: Iterable<T>): Generator<T[]> {
  let [group, size]: [T[], number] = [[], 0];
  for (const item of items) {
    group.push(item);
    size += sizeOf(item);
    if (size < GROUP_SIZE) continue;
    yield group;
    [group, size] = [[], 0];
  }
  if (group.length > 0) yield group;
}
