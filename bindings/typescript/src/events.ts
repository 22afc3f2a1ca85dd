// Hands an agent's events to any number of subscribers.

import { abortable, onAbort, type Signal } from "./cancellation.js";
import { Overloaded } from "./errors.js";
import type { MemberStreamEvent } from "./generated/types.js";
import { sizeOf } from "./json.js";

type Flattened<Event> = Event extends { event: infer Name; data: infer Data }
  ? Data & { event: Name }
  : never;

/** An event of docs/reference/replies.md, or one about the membership. */
export type AgentEvent =
  | Flattened<Exclude<MemberStreamEvent, { event: "reply" | "resume" }>>
  | { event: "membership_lost"; text: string }
  | { event: "rejoined"; agent: string }
  | { event: "ephemeral_lost"; key: string; text: string }
  /** With `storage`: the number of pending writes has changed, or refusedList() has new ones. */
  | { event: "pending"; count: number }
  | { event: "refused"; count: number; text: string }
  | { event: "offline"; text: string }
  | { event: "online" };

const UNREAD_MAX = 100_000;
const UNREAD_BYTES_MAX = 64 * 2 ** 20;

export class EventHub {
  private readonly listeners = new Set<(event: AgentEvent) => boolean | void>();

  /** Returns true if a subscriber wants it. */
  emit(event: AgentEvent): boolean {
    let wanted = false;
    for (const listener of this.listeners) if (listener(event)) wanted = true;
    return wanted;
  }

  listen(listener: (event: AgentEvent) => boolean | void, until: Signal): void {
    this.listeners.add(listener);
    onAbort(until, () => this.listeners.delete(listener));
  }

  /** Starts to collect events at once, before the result is iterated. */
  subscribe(wanted: (event: AgentEvent) => boolean, until: AbortSignal): AsyncIterable<AgentEvent> {
    const unread: AgentEvent[] = [];
    let bytes = 0;
    let overflowed = false;
    let wake: (() => void) | undefined;
    this.listen((event) => {
      if (!wanted(event)) return false;
      overflowed ||= unread.length >= UNREAD_MAX || bytes >= UNREAD_BYTES_MAX;
      if (!overflowed) {
        unread.push(event);
        bytes += sizeOf(event);
      }
      wake?.();
      return true;
    }, until);
    return (async function* () {
      while (true) {
        bytes = 0;
        if (unread.length > 0) yield* unread.splice(0);
        else if (overflowed)
          throw new Overloaded(`over ${UNREAD_MAX} events or 64 MiB were left unread`);
        else await abortable(new Promise<void>((resolve) => (wake = resolve)), until);
      }
    })();
  }
}
