// Conversions between JavaScript values and the JSON of the operation table.

import { Denied, Rejected } from "./errors.js";
import { type Json, type JsonObject, parseJson, toJson } from "./json.js";
import { maskSecrets } from "./secret_masking.js";

/** Milliseconds, or text such as "5m". */
export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;

/** What a key holds. Sets and lists are arrays, and maps are objects. */
export type Value = Json | Uint8Array | Value[] | { [name: string]: Value };

/** JSON data to write. It admits any object, because interfaces have no index signature. */
export type Input = null | boolean | number | bigint | string | object;

const UNIT_MILLIS = { ms: 1, s: 1e3, m: 60e3, h: 3600e3, d: 86400e3 };

/** Converts a duration to whole milliseconds. */
export function millis(duration: Duration): number {
  const [, amount, unit] = /^([\d.]+)(ms|s|m|h|d)$/.exec(String(duration)) ?? [];
  const result =
    typeof duration === "number"
      ? duration
      : Number(amount) * UNIT_MILLIS[unit as keyof typeof UNIT_MILLIS];
  if (!Number.isFinite(result) || result < 0)
    throw new Rejected(`'${duration}' is not a duration: expected milliseconds, or text like "5s"`);
  return Math.round(result);
}

export function durationText(duration: Duration): string {
  return `${millis(duration)}ms`;
}

/**
 * A number holds 15 decimal digits, so 0.1 + 0.2 counts as 0.3. An amount that would round to zero
 * stays as it is, so that the counter refuses it.
 */
export function withoutRoundingError(amount: number): number {
  if (Number.isInteger(amount)) return amount;
  return Number(Number(amount.toPrecision(15)).toFixed(18)) || amount;
}

/** Converts the durations inside presence settings. */
function withDurationsAsText(value: Json, name = ""): Json {
  if (typeof value === "number" && ["every", "for", "retention", "min_interval"].includes(name))
    return durationText(value);
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((one) => withDurationsAsText(one));
  const members = Object.entries(value).map(([key, one]) => [key, withDurationsAsText(one, key)]);
  return Object.fromEntries(members);
}

function convert(args: object, durations: readonly string[]): object {
  const { crdt, total } = args as JsonObject;
  const isCounter = crdt === "counter" || total !== undefined;
  const converted = Object.entries(args).map(([name, value]) => {
    if (value === undefined || value === null) return [name, value];
    if (durations.includes(name)) return [name, durationText(value)];
    // JSON would omit it, and the write would lose that condition.
    if (name === "depends_on" && Object.values(value).includes(undefined))
      throw new Rejected("a version in depends_on is undefined; pass 0 for an absent key");
    // A failure must be reported even if its text was cut within a character.
    if ((name === "why" || name === "output") && typeof value === "string")
      return [name, maskSecrets(value).toWellFormed()];
    if (name === "value" && value instanceof Uint8Array) return ["base64", value.toBase64()];
    if (typeof value === "number" && (name === "amount" || (name === "value" && isCounter)))
      return [name, withoutRoundingError(value)];
    if ((name === "not_before" || name === "retry_after") && typeof value === "number")
      return [name, durationText(value)];
    if (name === "privacy" || name === "timetable" || name === "coalesce")
      return [name, withDurationsAsText(parseJson(toJson(value)))];
    if (name === "entries" && Array.isArray(value))
      return [name, value.map((entry) => convert(Object(entry), ["ttl"]))];
    if (name === "elements" && Array.isArray(value))
      return [
        name,
        value.map((one) => (one instanceof Uint8Array ? { base64: one.toBase64() } : one)),
      ];
    return [name, value];
  });
  return Object.fromEntries(converted);
}

/** Returns a deep copy, so that the caller may change its objects while the call is queued. */
export function encodeArguments(args: object, durations: readonly string[] = []): JsonObject {
  return parseJson(toJson(convert(args, durations))) as JsonObject;
}

/** Turns values by key into a list. Throws Rejected for an object such as a Map. */
export function keyedValues(values: object): { key: string; value: Input }[] {
  const entries = Object.entries(values);
  if (entries.length === 0) toJson({ values });
  return entries.map(([key, value]) => ({ key, value }));
}

function elementOf(element: string | JsonObject): Value {
  if (typeof element === "string" || typeof element.base64 !== "string") return element;
  return Object.keys(element).length === 1 ? Uint8Array.fromBase64(element.base64) : element;
}

/**
 * The value of a record, or undefined if its key is absent. Throws Denied if it is sealed, and
 * Rejected if it is too large to be in the record.
 */
export function valueOf(record: object): Value | undefined {
  const {
    key,
    type,
    value,
    base64,
    fields,
    values,
    why = "no_key",
    stub,
    size,
  } = record as JsonObject;
  if (typeof type !== "string") return undefined;
  if ("replayed" in record) return value; // see PendingView
  if (typeof base64 === "string") return Uint8Array.fromBase64(base64);
  if (type === "sealed")
    throw new Denied(`the value is sealed (${why}), and the HTTP server has no group keys`);
  if (stub !== undefined)
    throw new Rejected(`'${key}' has a large value of ${size} bytes; use get() or getStream()`);
  if (type === "map")
    return Object.fromEntries((fields as JsonObject[]).map((one) => [one.name, valueOf(one)]));
  if (type === "multi-register") return (values as JsonObject[]).map(valueOf) as Value[];
  if (type === "list" || type.endsWith("set"))
    return (value as (string | JsonObject)[]).map(elementOf);
  return value;
}
