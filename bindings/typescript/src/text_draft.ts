// A shared text as its user sees it, and as the server has it. It does no I/O.
//
// Invariant: the spans that are shown are exactly the server's text at the last reveal(), with all
// own edits. The server reads the position of an edit in that text, so it places each one exactly.
// Others' edits stay hidden while their order with an uncommitted own insertion is unknown.

import type { TextEdit } from "./text_edits.js";

/** See "edits" in docs/clients/http.md. Counts are in Unicode scalar values. */
export type Step = number | string | [number];

export interface Span {
  text: string;
  /** In scalar values. */
  size: number;
  /** It is in the server's text, as of the last apply(). */
  stored?: boolean;
  /** Another writer's, and not shown yet. */
  hidden?: boolean;
  /** The numbers of the own writes that insert it, until that has committed, and that erase it. */
  insert?: number | undefined;
  erase?: number | undefined;
  /** The own write that had inserted the character before it when it was typed. */
  follows?: number | undefined;
  /** The own write that has inserted its last character. */
  committed?: number | undefined;
  /** The apply() that has first found it, or its last character, in the server's text. */
  arrived?: number;
}

const isShown = (span: Span) => !span.hidden && !span.erase;
const isStored = (span: Span) => !!span.stored;
const isPlain = (span: Span) => isStored(span) && isShown(span);

function spanOf(text: string): Span {
  return { text, size: text.length - (text.match(/[\ud800-\udbff]/g)?.length ?? 0) };
}

/** The length in code units of the first scalar values of a span. */
function lengthOf({ text, size }: Span, scalars: number): number {
  if (size === text.length) return scalars;
  let length = 0;
  while (scalars-- > 0) length += text.codePointAt(length)! > 0xffff ? 2 : 1;
  return length;
}

function sizeOfAll(spans: Span[]): number {
  return spans.reduce((sum, { size }) => sum + size, 0);
}

/** Applies the steps of a change to a text without own edits. Undefined if they do not fit it. */
export function applySteps(text: string, steps: Step[]): string | undefined {
  // Without a step over the earlier text, the key has been deleted and written again.
  const draft = TextDraft.of(steps.some((step) => typeof step === "number") ? text : "");
  return draft.apply(steps, 0) && draft.reveal() ? draft.value : undefined;
}

export class TextDraft {
  private text: string | undefined;

  constructor(
    public spans: Span[] = [],
    public applied = 0,
  ) {}

  static of(text: string): TextDraft {
    return new TextDraft(text ? [{ ...spanOf(text), stored: true }] : []);
  }

  get value(): string {
    return (this.text ??= this.join(isShown));
  }

  /** The server's text. */
  get stored(): string {
    return this.join(isStored);
  }

  get isStoredEmpty(): boolean {
    return !this.spans.some(isStored);
  }

  /** The number of the first own insertion that the server's text lacks, or Infinity. */
  get firstUncommitted(): number {
    return this.spans.reduce((first, { insert }) => Math.min(first, insert ?? first), Infinity);
  }

  /** The numbers of the own writes that the server's text may lack, in order. */
  get ownEdits(): number[] {
    const numbers = this.spans.flatMap(({ insert, erase }) => [insert ?? [], erase ?? []].flat());
    return numbers.sort((a, b) => a - b);
  }

  /** Converts an index of the value to scalar values. */
  positionOf(index: number): number {
    return sizeOfAll(this.spans.slice(0, this.split(index, isShown)).filter(isShown));
  }

  /** Like the server, it puts the text directly behind the character before it. */
  insert(index: number, text: string, number: number): void {
    const at = this.split(index, isShown);
    const before = this.spans[at - 1];
    this.spans.splice(at, 0, {
      ...spanOf(text),
      insert: number,
      follows: before?.insert ?? before?.committed,
    });
    this.text = undefined;
  }

  erase(index: number, count: number, number: number): void {
    for (const span of this.range(index, count, isShown)) span.erase = number;
    this.text = undefined;
  }

  /** Takes back the own edits from this number on. */
  undo(first: number): void {
    this.spans = this.spans.filter(({ insert = 0 }) => insert < first);
    for (const span of this.spans) if (span.erase! >= first) span.erase = undefined;
    this.text = undefined;
  }

  /** Takes a change that includes the own writes up to `through`. False if it does not fit. */
  apply(steps: Step[], through: number): boolean {
    const commits = ({ insert }: Span) => insert! <= through;
    this.spans = this.spans.filter((span) => !(commits(span) && span.erase! <= through));
    const sum = (counts: number[]) => counts.reduce((all, one) => all + Math.abs(one), 0);
    if (
      sum(steps.filter((step) => typeof step === "number")) !==
      sizeOfAll(this.spans.filter(isStored))
    )
      return false;
    if (
      sum(steps.filter((step) => Array.isArray(step)).flat()) !==
      sizeOfAll(this.spans.filter(commits))
    )
      return false;

    const arrived = ++this.applied;
    const order = new Map<Span, boolean>(); // the server's spans, and whether each remains
    const passed = { stored: 0, own: 0 };
    for (const step of steps) {
      if (typeof step === "string") {
        order.set({ ...spanOf(step), hidden: true, arrived }, true);
        continue;
      }
      const [side, counts, count] = Array.isArray(step)
        ? (["own", commits, step[0]] as const)
        : (["stored", isStored, step] as const);
      for (const span of this.range(passed[side], Math.abs(count), counts, true))
        order.set(span, count > 0);
      passed[side] += Math.abs(count);
    }
    const merged = this.mergedWith(order);
    if (!merged) return false;
    for (const [span, remains] of order) {
      span.stored = remains;
      if (span.insert) Object.assign(span, { committed: span.insert, insert: undefined, arrived });
    }
    this.spans = merged.filter((span) => span.stored || !span.hidden);
    return true;
  }

  /** Shows others' edits, unless one's place is in doubt. Returns them from the last to the first. */
  reveal(): TextEdit[] | undefined {
    if (this.isInDoubt()) return undefined;
    const [edits, spans]: [TextEdit[], Span[]] = [[], []];
    let index = 0;
    for (const span of this.spans) {
      const isGone = !span.stored && !span.insert;
      const count = isShown(span) ? span.text.length : 0;
      if (span.hidden) edits.push({ index, count: 0, text: span.text });
      else if (isGone && count > 0) edits.push({ index, count, text: "" });
      index += count;
      if (isGone) continue;
      const [last, shown] = [spans.at(-1), { ...span, hidden: false }];
      if (last && isPlain(last) && isPlain(shown))
        spans[spans.length - 1] = {
          ...shown,
          text: last.text + span.text,
          size: last.size + span.size,
        };
      else spans.push(shown);
    }
    this.spans = spans;
    if (edits.length > 0) this.text = undefined;
    return edits.reverse();
  }

  /**
   * True if hidden text and an uncommitted insertion share a gap. But typing on after a character
   * stays ahead of text that was committed before that character.
   */
  private isInDoubt(): boolean {
    let gap = {
      anchor: undefined as Span | undefined,
      hasHidden: false,
      hasOwn: false,
      isCertain: true,
    };
    for (const span of this.spans) {
      const { committed = Infinity, arrived = 0 } = gap.anchor ?? {};
      if (isPlain(span)) {
        gap = { anchor: span, hasHidden: false, hasOwn: false, isCertain: true };
        continue;
      }
      gap.hasHidden ||= !!span.hidden;
      gap.hasOwn ||= !!span.insert;
      gap.isCertain &&= span.hidden
        ? span.arrived! < arrived
        : !!span.insert && span.follows! >= committed;
      if (gap.hasHidden && gap.hasOwn && !gap.isCertain) return true;
    }
    return false;
  }

  /** Orders the hidden spans among the others. Undefined if the server's order contradicts ours. */
  private mergedWith(order: Map<Span, boolean>): Span[] | undefined {
    const [merged, rest]: [Span[], Span[]] = [[], [...order.keys()].reverse()];
    for (const span of this.spans) {
      if (span.hidden) continue;
      while (order.has(span) && rest.at(-1)!.hidden) merged.push(rest.pop()!);
      if (order.has(span) && rest.pop() !== span) return undefined;
      merged.push(span);
    }
    return merged.concat(rest.reverse());
  }

  private join(counts: (span: Span) => boolean): string {
    return this.spans.map((span) => (counts(span) ? span.text : "")).join("");
  }

  private range(
    start: number,
    count: number,
    counts: (span: Span) => boolean,
    inScalars = false,
  ): Span[] {
    const first = this.split(start, counts, inScalars);
    const end = this.split(start + count, counts, inScalars);
    return this.spans.slice(first, end).filter(counts);
  }

  /** Makes the first `units` that count end with a span. Returns the next span's index. */
  private split(units: number, counts: (span: Span) => boolean, inScalars = false): number {
    let next = 0;
    while (units > 0) {
      const span = this.spans[next++]!;
      if (!counts(span)) continue;
      if (units < (inScalars ? span.size : span.text.length)) {
        const text = span.text.slice(0, inScalars ? lengthOf(span, units) : units);
        const size = inScalars || span.size === span.text.length ? units : spanOf(text).size;
        this.spans.splice(next, 0, {
          ...span,
          text: span.text.slice(text.length),
          size: span.size - size,
        });
        Object.assign(span, { text, size, committed: undefined });
      }
      units -= inScalars ? span.size : span.text.length;
    }
    return next;
  }
}
