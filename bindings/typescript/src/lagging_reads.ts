// Notices when the application has last read a key from a local copy or a subscription that lacked
// one of its own writes or reads. A write refers to the newer version, so its condition or position
// would be wrong.

import { isBefore, type Position } from "./cursors.js";
import { matchesKey } from "./glob.js";
import { RecentMap } from "./recent_map.js";

const KEYS_MAX = 100_000;
const PATTERNS_MAX = 128;

interface Sighting {
  /** In the order of the application's reads and writes. */
  turn: number;
  at: Position;
  absent?: boolean | undefined;
}

/** The newest version that the application knows from its calls. */
interface Known extends Sighting {
  openWrites: number;
  /** The last read from a copy. */
  shown?: Sighting;
  /** The last change from a subscription. */
  taken?: Sighting;
}

export class LaggingReads {
  private readonly keys = new RecentMap<Known>(KEYS_MAX);
  private readonly listings = new RecentMap<Sighting>(PATTERNS_MAX); // by pattern
  private turn = 0;

  noteShown(key: string, absent: boolean, at: Position): void {
    const known = this.keys.get(key);
    if (known) known.shown = { turn: ++this.turn, at, absent };
  }

  noteTaken(key: string, absent: boolean, at: Position): void {
    const known = this.keys.get(key);
    if (known) known.taken = { turn: ++this.turn, at, absent };
  }

  /** Precedes noteShown() for the keys that exist. */
  noteListing(pattern: string, at: Position): void {
    this.listings.set(pattern, { turn: ++this.turn, at, absent: true });
  }

  noteRead(key: string, absent: boolean, at: Position): void {
    Object.assign(this.touch(key), { at, absent });
  }

  /** Call the result when the write has ended, with its commit if it has changed the key. */
  beginWrite(key: string): (commit?: Position) => void {
    const known = this.touch(key);
    known.openWrites++;
    return (commit) => {
      known.openWrites--;
      if (commit && !isBefore(commit, known.at)) [known.at, known.absent] = [commit, false];
    };
  }

  /** A subscription's changes count only for a write that has a position. */
  lags(key: string, hasPosition: boolean): boolean {
    const known = this.keys.get(key);
    let shown = known?.shown;
    if (hasPosition && known?.taken && known.taken.turn > (shown?.turn ?? 0)) shown = known.taken;
    for (const [pattern, listing] of known ? this.listings : [])
      if (listing.turn > (shown?.turn ?? 0) && matchesKey(pattern, key)) shown = listing;
    if (!known || !shown || shown.turn < known.turn) return false;
    return (
      known.openWrites > 0 || (isBefore(shown.at, known.at) && !(shown.absent && known.absent))
    );
  }

  private touch(key: string): Known {
    const known = this.keys.get(key) ?? { turn: 0, at: { epoch: "", revision: 0 }, openWrites: 0 };
    known.turn = ++this.turn;
    this.keys.set(key, known);
    return known;
  }
}
