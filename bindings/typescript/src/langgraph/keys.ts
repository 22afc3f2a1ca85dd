// Turns ids, which are any text of any length, into parts of keys.

import { createHash } from "node:crypto";
import { unescape } from "node:querystring";

import { Rejected } from "waggle-swarm";

const NAME_BYTES_MAX = 96;
const ORDERED_BYTES_MAX = 128;
/** In the result of ordered(), it precedes the digest of a long id. */
export const SHORTENED = "~~";

function utf8(text: string): Buffer {
  if (/\p{Surrogate}/u.test(text))
    throw new Rejected(`the id ${JSON.stringify(text.slice(0, 200))} has a lone surrogate`);
  return Buffer.from(text);
}

function hex(character: string): string {
  return character.charCodeAt(0).toString(16).padStart(2, "0");
}

export function digest(...parts: string[]): string {
  const hash = createHash("sha256");
  for (const bytes of parts.map(utf8)) hash.update(`${bytes.length}:`).update(bytes);
  return hash.digest("hex").slice(0, 32);
}

/** Readable, unique, and without slashes or wildcards. */
export function keyName(text: string): string {
  const bytes = utf8(text).toString("latin1");
  const quoted = bytes.replace(/[^\w.~-]/g, (byte) => `%${hex(byte).toUpperCase()}`);
  return quoted.length <= NAME_BYTES_MAX ? quoted : `${quoted.slice(0, 63)}#${digest(text)}`;
}

/** The inverse of keyName(), or undefined if that has shortened the text. */
export function textOf(name: string): string | undefined {
  return name.includes("#") ? undefined : unescape(name);
}

/** Sorts as the text does, except among long texts that agree up to SHORTENED. */
export function ordered(text: string): string {
  const bytes = utf8(text);
  const escaped = bytes
    .toString("latin1", 0, ORDERED_BYTES_MAX)
    .replace(/[^-.-}]/g, (byte) => (byte < "-" ? "," : "~") + hex(byte));
  return bytes.length <= ORDERED_BYTES_MAX ? escaped : escaped + SHORTENED + digest(text);
}

/** By code point, as keys are. */
export function compareText(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
