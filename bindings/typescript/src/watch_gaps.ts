// A restored subscription or real-time watch starts with the current keys. This adds to its first
// event that the others are gone, because they may have been removed between the memberships.

import type { AgentEvent } from "./events.js";
import type { Holdings } from "./holdings.js";

export class WatchGaps {
  private lastCursor: string | undefined; // of a change
  private changesMissed = false;
  private readonly categories = new Map<string, { keys: Set<string>; missed?: boolean }>();

  constructor(private readonly holdings: Holdings) {}

  /** A new membership has begun. */
  begin(): void {
    this.changesMissed = this.holdings.names("subscription").length > 0 && !!this.lastCursor;
    this.forgetUnwatched();
    for (const category of this.categories.values()) category.missed = true;
  }

  /** The subscriptions are restored. Returns an event if they have brought none. */
  end(): AgentEvent | undefined {
    if (!this.changesMissed) return undefined;
    return { event: "change", from: null, to: this.lastCursor!, source: "snapshot", changes: [] };
  }

  amend(event: AgentEvent): void {
    if (event.event === "change") {
      if (this.changesMissed) event.cleared = true;
      [this.lastCursor, this.changesMissed] = [event.to, false];
    } else if (event.event === "realtime") {
      if (!this.categories.has(event.category)) this.forgetUnwatched();
      const { keys, missed } = this.categories.get(event.category) ?? { keys: new Set<string>() };
      const current = new Set(event.entities.map(({ key }) => key));
      if (missed && event.ended === undefined)
        event.removed = [...keys].filter((key) => !current.has(key));
      for (const key of event.removed) keys.delete(key);
      for (const key of current) keys.add(key);
      this.categories.set(event.category, { keys });
    }
  }

  private forgetUnwatched(): void {
    const watched = new Set(this.holdings.names("realtime_watch"));
    for (const name of this.categories.keys()) if (!watched.has(name)) this.categories.delete(name);
  }
}
