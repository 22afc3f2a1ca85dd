// Compares two versions of a text, for a program that sets all of it, or after a reset of the change
// stream. Indexes count UTF-16 code units, and never split a surrogate pair.

/** Replaces `count` code units at `index` with `text`. */
export interface TextEdit {
  index: number;
  count: number;
  text: string;
}

const PROBES_MAX = 64; // of each length
const ANCHOR_MIN = 16; // a shorter match between two long texts is taken for chance
const SHORT_ANCHOR_MIN = 3; // the same between short ones

export function splitsPair(text: string, index: number): boolean {
  return (text.codePointAt(index - 1) ?? 0) > 0xffff;
}

function commonSuffix(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a.at(-1 - length) === b.at(-1 - length)) length++;
  return splitsPair(a, a.length - length) ? length - 1 : length;
}

/** The one edit that covers all differences. Among equal letters, its text ends at `caret`. */
export function editBetween(before: string, after: string, caret = after.length): TextEdit {
  const end = Math.min(before.length, after.length) - commonSuffix(before, after.slice(caret));
  let index = 0;
  while (index < end && before[index] === after[index]) index++;
  if (splitsPair(before, index)) index--;
  const suffix = commonSuffix(before.slice(index), after.slice(index));
  const text = after.slice(index, after.length - suffix);
  return { index, count: before.length - suffix - index, text };
}

/** Returns where a long piece of `a` starts in both texts. */
function findAnchor(a: string, b: string, mustBeUnique: boolean): [number, number] | undefined {
  const shorter = Math.min(a.length, b.length);
  const least = Math.max(Math.min(ANCHOR_MIN, shorter / PROBES_MAX), SHORT_ANCHOR_MIN);
  for (let length = shorter; length >= least; length >>= 1) {
    const stride = Math.max(length, Math.ceil(a.length / PROBES_MAX));
    for (let at = 0; at + length <= a.length; at += stride) {
      const start = splitsPair(a, at) ? at - 1 : at;
      const piece = a.slice(start, splitsPair(a, at + length) ? at + length + 1 : at + length);
      const repeatsIn = (text: string) => text.indexOf(piece) !== text.lastIndexOf(piece);
      if (mustBeUnique && (repeatsIn(a) || repeatsIn(b))) continue;
      const [nearest] = [b.indexOf(piece, start), b.lastIndexOf(piece, start)]
        .filter((found) => found >= 0)
        .sort((one, other) => Math.abs(one - start) - Math.abs(other - start));
      if (nearest !== undefined) return [start, nearest];
    }
  }
  return undefined;
}

/** The edits that turn `before` into `after`, from the last to the first, so none moves the next. */
export function editsBetween(before: string, after: string): TextEdit[] {
  const edits: TextEdit[] = [];
  const parts = [{ offset: 0, from: before, to: after }];
  for (let part; (part = parts.pop());) {
    const { offset, from, to } = part;
    const { index: prefix, count, text: b } = editBetween(from, to);
    const a = from.slice(prefix, prefix + count);
    const index = offset + prefix;
    const anchor = findAnchor(a, b, true) ?? findAnchor(a, b, false);
    if (anchor) {
      const [inA, inB] = anchor;
      parts.push({ offset: index, from: a.slice(0, inA), to: b.slice(0, inB) });
      parts.push({ offset: index + inA, from: a.slice(inA), to: b.slice(inB) });
    } else if (a || b) {
      edits.push({ index, count, text: b });
    }
  }
  return edits;
}

/** An index stays before what is inserted at it, so that two typists do not interleave. */
export function moveIndex(index: number, edits: readonly TextEdit[]): number {
  for (const { index: start, count, text } of edits)
    if (index > start) index = index < start + count ? start : index - count + text.length;
  return index;
}
