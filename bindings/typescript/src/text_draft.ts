// A shared text with the edits that the server has not confirmed. It does no I/O.

import { commonSuffix, editsBetween, type TextEdit } from "./text_edits.js";

/** An operation with its arguments. `at` and `count` are in Unicode scalar values. */
export type Step =
  { op: "insert"; at: number; text: string } | { op: "erase"; at: number; count: number };

/** A piece of the text, and the unconfirmed edits that insert and erase it. */
interface Span {
  text: string;
  insert?: Step | "queued" | undefined;
  erase?: Step | "queued" | undefined;
}

const isShown = (span: Span) => !span.erase;
const isConfirmed = (span: Span) => !span.insert;
const isEdited = (span: Span) => span.insert || span.erase;

export class TextDraft {
  private spans: Span[] = [];

  get value(): string {
    return this.join(isShown);
  }

  get hasEdits(): boolean {
    return this.spans.some(isEdited);
  }

  edit({ index, count, text }: TextEdit): void {
    const start = this.split(index, isShown);
    const end = this.split(index + count, isShown);
    for (const span of this.spans.slice(start, end)) span.erase ??= "queued";
    this.spans.splice(end, 0, { text, insert: "queued" });
    this.tidy();
  }

  /**
   * Returns the queued edits, which then count as sent. They run from the end of the text to its
   * start, so each position is right even if the server refuses another of them. Unless this
   * `isLast`, text that is replaced stays until the server has accepted its replacement.
   */
  takeSteps(isLast: boolean): Step[] {
    const held = isLast ? [] : this.replacedBy((span) => !isConfirmed(span));
    const steps: Step[] = [];
    let at = 0; // in the text with all edits that were sent before
    for (const span of this.spans) {
      if (span.insert === "queued") {
        steps.push((span.insert = { op: "insert", at, text: span.text }));
      } else if (!span.erase || span.erase === "queued") {
        const count = [...span.text].length;
        if (span.erase && !held.includes(span))
          steps.push((span.erase = { op: "erase", at, count }));
        at += count;
      }
    }
    return steps.reverse();
  }

  /** Takes what has become of a step that was sent. */
  settle(step: Step, fate: "applied" | "refused" | "queued"): void {
    if (fate === "refused")
      for (const span of this.replacedBy(({ insert }) => insert === step)) span.erase = undefined;
    const removes = fate === (step.op === "insert" ? "refused" : "applied");
    for (const span of this.spans.filter((one) => one[step.op] === step)) {
      span[step.op] = fate === "queued" ? fate : undefined;
      if (removes) span.text = "";
    }
    this.tidy();
  }

  /** Whether comparing with a newer text leaves no doubt about the place of any queued edit. */
  canRebase(newer: string): boolean {
    const old = this.join(isConfirmed);
    return editsBetween(old, newer, false).every(({ index, count, text }) => {
      // Repeated text may have been changed further left, with the same result.
      const slide = commonSuffix(old.slice(0, index + count), old.slice(0, index) + text);
      const [from, to] = [index - slide, index + count + Math.sign(slide)];
      let end = 0;
      return this.spans.every((span) => {
        const start = end;
        if (isConfirmed(span)) end += span.text.length;
        return !isEdited(span) || end <= from || start >= to;
      });
    });
  }

  /** Moves the queued edits onto a newer text, which has all confirmed ones. None may be in flight. */
  rebase(newer: string): void {
    for (const { index, count, text } of editsBetween(this.join(isConfirmed), newer)) {
      const start = this.split(index, isConfirmed);
      let end = this.split(index + count, isConfirmed);
      for (const span of this.spans.slice(start, end).filter(isConfirmed)) span.text = "";
      while (this.spans[end]?.insert) end++; // typing stays with the text before it
      this.spans.splice(end, 0, { text });
    }
    this.tidy();
  }

  /** The queued erases directly before those inserts. Only a replacement inserts after an erase. */
  private replacedBy(isInsert: (span: Span) => boolean): Span[] {
    let isReplaced = false;
    return [...this.spans].reverse().filter((span) => {
      if (span.erase !== "queued") isReplaced = isInsert(span);
      return isReplaced && span.erase === "queued";
    });
  }

  private join(counts: (span: Span) => boolean): string {
    return this.spans.map((span) => (counts(span) ? span.text : "")).join("");
  }

  /** Makes the first `length` code units that count end with a span. Returns the next span's index. */
  private split(length: number, counts: (span: Span) => boolean): number {
    let next = 0;
    while (length > 0) {
      const span = this.spans[next++]!;
      if (!counts(span)) continue;
      if (length < span.text.length) {
        this.spans.splice(next, 0, { ...span, text: span.text.slice(length) });
        span.text = span.text.slice(0, length);
      }
      length -= span.text.length;
    }
    return next;
  }

  /** Drops what was erased before it was sent, and joins neighbours that one step can cover. */
  private tidy(): void {
    const spans: Span[] = [];
    for (const span of this.spans) {
      if (!span.text || (span.insert === "queued" && span.erase)) continue;
      const last = spans.at(-1);
      if (last && last.insert === span.insert && last.erase === span.erase) last.text += span.text;
      else spans.push(span);
    }
    this.spans = spans;
  }
}
