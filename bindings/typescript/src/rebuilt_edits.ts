// Gives queued edits the positions that their characters or elements have without a refused write.

import type { JsonObject } from "./json.js";
import type { QueuedWrite, StoredWrite } from "./queued_write.js";
import { fieldOf } from "./replay.js";

export type Rebuilt = Pick<StoredWrite, "args" | "bases">;

/** Whether a unit exists as its writer believed, really, or both. */
type Side = "believed" | "actual" | "both";

/** The index of the unit that follows this many believed ones, or -1 if there are fewer. */
function indexAfter(units: Side[], count: number): number {
  let index = 0;
  for (; count > 0 && index < units.length; index++) if (units[index] !== "actual") count--;
  return count > 0 ? -1 : index;
}

function actualBefore(units: Side[], end: number): number {
  return units.slice(0, end).filter((side) => side !== "believed").length;
}

/** Follows one text or list from the version that its edits count in. */
class EditedSequence {
  readonly version: number;
  private units: Side[];

  constructor(
    { version, length }: NonNullable<StoredWrite["counted"]>,
    private readonly field: string[],
  ) {
    this.version = version;
    this.units = Array<Side>(length).fill("both");
  }

  /**
   * Applies the next write of its key. Returns that write with its real positions, or undefined if
   * it has none.
   */
  apply(entry: JsonObject, isRefused: boolean): JsonObject | undefined {
    const { op, text, elements } = entry;
    const path = fieldOf(entry);
    if (path.some((name, depth) => name !== this.field[depth])) return entry;
    if (!/^(insert|erase|append)$/.test(String(op))) {
      if (!/^(put|setfield|delete|rmfield)$/.test(String(op))) return entry;
      if (isRefused) this.erase(0, Infinity, true);
      else this.units = [];
      return entry;
    }
    const start = op === "append" ? this.units.length : indexAfter(this.units, Number(entry.at));
    if (start < 0) return undefined;
    const at = actualBefore(this.units, start);
    if (op !== "erase") {
      const added = Array.from((elements ?? text ?? "") as string, (): Side =>
        isRefused ? "believed" : "both",
      );
      this.units = this.units.slice(0, start).concat(added, this.units.slice(start));
      return op === "append" ? entry : { ...entry, at };
    }
    const end = indexAfter(this.units, Number(entry.at) + Number(entry.count ?? 1));
    if (end < 0) return undefined;
    const range = this.units.slice(start, end);
    const [first, last] = [range.indexOf("both"), range.lastIndexOf("both")];
    // One call erases one range.
    const fits = first >= 0 && !range.slice(first, last).includes("actual");
    const erased = {
      at: actualBefore(this.units, start + first),
      count: range.filter((side) => side === "both").length,
    };
    this.erase(start, end, isRefused || !fits);
    return fits ? { ...entry, ...erased } : undefined;
  }

  private erase(start: number, end: number, isRefused: boolean): void {
    this.units = this.units.flatMap((side, index) => {
      if (index < start || index >= end || side === "actual") return [side];
      return isRefused && side === "both" ? ["actual"] : [];
    });
  }
}

/**
 * The `edits` as they would have been made without the `refused` writes. Those that it leaves out
 * must be refused too. `writes` are all of their key, in order.
 */
export function rebuildEdits(
  key: string,
  writes: readonly QueuedWrite[],
  refused: ReadonlySet<QueuedWrite>,
  edits: ReadonlySet<QueuedWrite>,
): Map<QueuedWrite, Rebuilt> {
  const sequences = new Map<string, EditedSequence>();
  const sequenceOf = new Map<QueuedWrite, EditedSequence>();
  for (const edit of edits) {
    const [counted, field] = [edit.counted, fieldOf(edit.args)];
    if (!counted) continue;
    const name = JSON.stringify([counted.version, field]);
    if (!sequences.has(name)) sequences.set(name, new EditedSequence(counted, field));
    sequenceOf.set(edit, sequences.get(name)!);
  }
  const rebuilt = new Map<QueuedWrite, Rebuilt>();
  for (const write of writes) {
    const [entry, own] = [write.entries[write.keys.indexOf(key)]!, sequenceOf.get(write)];
    const moved = own?.apply(entry, false);
    const isRefused = refused.has(write) || (edits.has(write) && !moved);
    for (const other of sequences.values())
      if (other !== own && (write.result?.revision ?? Infinity) > other.version)
        other.apply(entry, isRefused);
    if (!moved) continue;
    const { op: _, ...args } = moved;
    const passesUnits = write.counted!.length > 0 && Number(args.at) > Number(entry.at);
    const countsUnits: JsonObject = passesUnits ? { counted: true } : {};
    rebuilt.set(write, { args, bases: [{ ...write.bases[0], ...countsUnits }] });
  }
  return rebuilt;
}
