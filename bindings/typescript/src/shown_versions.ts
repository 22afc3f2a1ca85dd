// The versions that local copies have shown to the application.

import { isBefore, type Position } from "./cursors.js";
import { matchesKey } from "./glob.js";
import type { JsonObject } from "./json.js";
import type { LaggingReads } from "./lagging_reads.js";
import { RecentMap } from "./recent_map.js";

const KEYS_MAX = 1_000_000;
const PATTERNS_MAX = 128;

/** A key's record, or without one its absence. */
export interface Shown {
  at: Position;
  record?: JsonObject | undefined;
}

export class ShownVersions {
  private readonly keys = new RecentMap<Shown>(KEYS_MAX);
  /** By pattern: the application has seen all of its keys. */
  private readonly listings = new RecentMap<Position>(PATTERNS_MAX);

  /** By key: where an own edit began that was refused since the key was last shown. */
  readonly doubts = new Map<string, number>();

  constructor(private readonly lagging?: LaggingReads) {}

  get isEmpty(): boolean {
    return this.keys.size + this.listings.size === 0;
  }

  /** A copy that lags behind another takes nothing back. */
  add(key: string, record: JsonObject | undefined, at: Position): void {
    this.lagging?.noteShown(key, !record, at);
    this.doubts.delete(key);
    const known = this.keys.get(key)?.at;
    if (known === at || isBefore(at, known)) return;
    this.keys.set(key, { at, record });
  }

  /** Follow it with add() for each key that exists. */
  addListing(pattern: string, at: Position): void {
    this.lagging?.noteListing(pattern, at);
    for (const key of this.doubts.keys()) if (matchesKey(pattern, key)) this.doubts.delete(key);
    if (!isBefore(at, this.listings.get(pattern))) this.listings.set(pattern, at);
  }

  /** With `inListings`, a listing that lacked the key has shown its absence. */
  lookUp(key: string, inListings = true): Shown | undefined {
    let shown = this.keys.get(key);
    // A forgotten key must not count as absent.
    for (const [pattern, at] of inListings && (shown || this.keys.size < KEYS_MAX)
      ? this.listings
      : [])
      if ((!shown || isBefore(shown.at, at)) && matchesKey(pattern, key)) shown = { at };
    return shown;
  }

  /** Returns an item of a "seen" line. */
  find(key: string): JsonObject | undefined {
    const shown = this.lookUp(key);
    if (!shown) return undefined;
    const [{ at }, { version, type }] = [shown, shown.record ?? {}];
    return version === undefined
      ? { key, epoch: at.epoch, version: at.revision, deleted: true }
      : { key, epoch: at.epoch, version, type: type! };
  }
}
