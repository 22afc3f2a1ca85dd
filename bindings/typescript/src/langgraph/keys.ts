// Turns ids, which are any text of any length, into parts of keys.

import { createHash } from "node:crypto";
import { unescape } from "node:querystring";

import { Rejected } from "waggle-swarm";

const NAME_BYTES_MAX = 96;
const ORDERED_BYTES_MAX = 128;
/** In the result of ordered(), it precedes the digest of a long id. */
export const SHORTENED = "~~";

function wellFormed(text: string): string {
  if (/\p{Surrogate}/u.test(text))
    throw new Rejected(`the id ${JSON.stringify(text.slice(0, 200))} has a lone surrogate`);
  return text;
}

function hex(character: string): string {
  return character.charCodeAt(0).toString(16).padStart(2, "0");
}

export function digest(...parts: string[]): string {
  const framed = parts.map((part) => `${Buffer.byteLength(wellFormed(part))}:${part}`).join("");
  return createHash("sha256").update(framed).digest("hex").slice(0, 32);
}

/** Readable, unique, and without slashes or wildcards. */
export function keyName(text: string): string {
  const bytes = Buffer.from(wellFormed(text)).toString("latin1");
  const quoted = bytes.replace(/[^\w.~-]/g, (byte) => `%${hex(byte).toUpperCase()}`);
  return quoted.length <= NAME_BYTES_MAX ? quoted : `${quoted.slice(0, 63)}#${digest(text)}`;
}

/** The inverse of keyName(), or undefined if that has shortened the text. */
export function textOf(name: string): string | undefined {
  return name.includes("#") ? undefined : unescape(name);
}

/** Sorts as the text does, except among long texts that agree up to SHORTENED. */
export function ordered(text: string): string {
  const bytes = Buffer.from(wellFormed(text));
  const escaped = bytes
    .toString("latin1", 0, ORDERED_BYTES_MAX)
    .replace(/[^-.-}]/g, (byte) => (byte < "-" ? "," : "~") + hex(byte));
  return bytes.length <= ORDERED_BYTES_MAX ? escaped : escaped + SHORTENED + digest(text);
}

/** By code point, as keys are. */
export function compareText(a: string, b: string): number {
  return a === b ? 0 : Buffer.compare(Buffer.from(a), Buffer.from(b));
}
