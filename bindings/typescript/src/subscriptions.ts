// An agent's subscriptions, so that a new membership can get them again.

import type { JsonObject } from "./json.js";
import { type Duration, durationText, millis } from "./values.js";

export class Subscriptions {
  private readonly calls = new Map<string, { line: JsonObject; until: number }>(); // by name

  /** Takes any call that has succeeded. */
  note(op: string, args: JsonObject): void {
    if (op !== "subscribe" && op !== "unsubscribe") return;
    const name = String(args.name ?? [args.pattern ?? args.patterns].flat()[0]);
    const until = performance.now() + (millis((args.ttl ?? 0) as Duration) || Infinity);
    // Each membership starts with "~proposals".
    if (op === "unsubscribe" && name !== "~proposals") this.forget(name);
    else this.calls.set(name, { line: { ...args, op }, until });
  }

  forget(name: string): void {
    this.calls.delete(name);
  }

  /** The calls that restore them. */
  *lines(): Generator<JsonObject> {
    for (const [name, { line, until }] of this.calls) {
      const left = until - performance.now();
      if (left < 1) this.forget(name);
      else yield left === Infinity ? line : { ...line, ttl: durationText(left) };
    }
  }
}
