// The versions that the application received last. The server follows them too, but must be told
// after a rejoin, after a read from a local copy, and when later reads have overtaken a write.

import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { inGroups, type JsonObject, toJson } from "./json.js";
import type { Preface } from "./outbox.js";
import { RecentMap } from "./recent_map.js";
import { parseCursor, ShownVersions } from "./shown_versions.js";

const KEYS_MAX = 100_000;
const REGISTERS = new Set(["text", "json", "bytes"]);
// Their effect depends on the version that the application has received.
const BASED = new Set(["put", "delete", "insert", "erase", "remove", "rmfield", "offer"]);

interface Version {
  /** An item of a "seen" line. */
  readonly item: JsonObject;
  /** The item of the application's last write of the whole key. */
  readonly written: JsonObject | undefined;
  /** The read before a direct write. It still says which changes of a subtree were seen. */
  read?: JsonObject | undefined;
  /** The membership that has changed a part of the key since. */
  editedIn?: number;
  /** The server counts another version as received. */
  unsent?: boolean;
}

/** What the application had received of a call's keys when it made the call. */
export interface Basis {
  readonly versions: Map<string, Version | undefined>;
  readonly membership: number;
  sentIn?: number;
}

/** The writes of a group, those of a task's result, or the call itself. */
export function writesOf(op: string, args: JsonObject): JsonObject[] {
  const list = args.entries ?? args.writes;
  return Array.isArray(list)
    ? list.map((one) => ({ op: "put", ...Object(one) }))
    : [{ ...args, op }];
}

export class ReceivedVersions {
  /** The reads from local copies with and without the option `received`. */
  readonly fromCopies = new ShownVersions();
  readonly uncounted = new ShownVersions();
  private readonly versions = new RecentMap<Version>(KEYS_MAX); // by key, listed range or own commit
  private membership = 0;

  constructor(
    private readonly currentEpoch: () => string | undefined,
    private readonly onRead: (key: string) => void,
  ) {}

  /** Takes any call that has succeeded, or that has found its key absent. */
  note(op: OperationName, args: JsonObject, reply: JsonObject, seen: JsonObject[] = []): void {
    const { receives, reads } = OPERATIONS[op];
    for (const item of seen) {
      const before = item.own ? this.versions.get(String(item.key)) : undefined;
      this.add(item, item.own === true).read = before?.read ?? before?.item;
    }
    if (receives && !reads && seen.length === 0)
      for (const write of writesOf(op, args)) this.noteWrite(write, reply);
    if (!receives || !reads || args.at !== undefined || reply.cursor === undefined) return;
    const { revision } = parseCursor(String(reply.cursor));
    for (const record of (reply.records as JsonObject[] | undefined) ?? [reply]) {
      const { key, version, type } = record;
      if (record.exists === false && args.field === undefined)
        this.add({ key: key!, version: revision, read_at: revision, deleted: true });
      else if (version !== undefined && !record.ephemeral)
        this.add({ key, version, read_at: version, type } as JsonObject);
    }
  }

  /** Takes a change that was handed over. `unsent`: its membership has ended. */
  noteChange(item: JsonObject, unsent: boolean): void {
    this.add(item).unsent = unsent;
  }

  /** Call it when the application makes the call. Undefined if that writes no key. */
  basisOf(op: OperationName, args: JsonObject): Basis | undefined {
    if (!BASED.has(op) && (OPERATIONS[op].reads || !OPERATIONS[op].receives)) return undefined;
    const writes = writesOf(op, args).filter(({ key }) => typeof key === "string");
    if (!this.uncounted.isEmpty) writes.forEach((write) => this.warnIfIgnored(write));
    return this.basisOfKeys(writes.map(({ key }) => String(key)));
  }

  basisOfKeys(keys: readonly string[]): Basis {
    for (const key of keys) {
      const shown = this.newerIn(this.fromCopies, key);
      if (shown) this.noteChange(shown, true);
    }
    const versions = new Map(keys.map((key) => [key, this.versions.get(key)]));
    return { versions, membership: this.membership };
  }

  /** The version that a write refers to. It includes the writes that were made before it. */
  baseOf(basis: Basis, key: string): Version | undefined {
    const [then, now] = [basis.versions.get(key), this.versions.get(key)];
    if (!now?.written || now.written === then?.written) return then;
    return now.item === now.written ? now : { item: now.written, written: now.written };
  }

  /** The line that must precede a call. `held`: the call has waited for an upload. */
  preface(basis: Basis, held = false): Preface | undefined {
    if (basis.sentIn === this.membership) return undefined;
    const overtaken = held || basis.membership !== this.membership;
    const due = [...basis.versions.keys()].flatMap((key) => {
      const [base, now] = [this.baseOf(basis, key), this.versions.get(key)];
      const differs = overtaken && base?.item.version !== now?.item.version;
      return base && (base.unsent || differs) ? [{ base, now }] : [];
    });
    if (due.length === 0) return undefined;
    const onSent = () => {
      basis.sentIn = this.membership;
      for (const { base, now } of due) {
        if (now) now.unsent = true;
        base.unsent = false;
      }
    };
    return { line: { seen: due.map(({ base }) => this.itemOf(base)) }, onSent };
  }

  /** A new membership has begun. Returns the lines that tell it the versions. */
  restore(): JsonObject[] {
    this.membership++;
    const items = [...this.versions.values()].flatMap((version) =>
      [version.read ?? [], this.itemOf(version)].flat(),
    );
    return [...inGroups(items)].map((seen) => ({ seen }));
  }

  private itemOf({ item, editedIn = Infinity }: Version): JsonObject {
    return editedIn < this.membership ? { ...item, edited: true } : item;
  }

  private add(given: JsonObject, isWritten = false): Version {
    const item = { epoch: this.currentEpoch(), ...given } as JsonObject;
    const name = item.key ? String(item.key) : `\0${toJson(item.listing ?? item.version)}`;
    const version = { item, written: isWritten ? item : this.versions.get(name)?.written };
    this.versions.set(name, version);
    if (item.read_at !== undefined) this.onRead(name);
    return version;
  }

  /** Only of a register does the reply say whether the application knows the new version. */
  private noteWrite({ op, key, field, beside }: JsonObject, reply: JsonObject): void {
    if (key === undefined || reply.revision === undefined || reply.changed === false) return;
    const known = this.versions.get(String(key));
    const isWhole = (op === "put" || op === "delete") && field === undefined && !beside;
    const version = reply.revision;
    if (known?.item.epoch === this.currentEpoch() && Number(known?.item.version) > Number(version))
      return;
    if (reply.merged || !(isWhole || REGISTERS.has(String(known?.item.type)))) {
      if (known && known.item.version !== version) known.editedIn ??= this.membership;
    } else if (isWhole && op === "delete") {
      this.add({ key, version, deleted: true, own: true }, true);
    } else {
      this.add({ key, version, type: "json", ...(isWhole && { own: true }) }, true);
    }
  }

  /** What the copies have shown of the key, if that is newer than the received version. */
  private newerIn(copies: ShownVersions, key: string): JsonObject | undefined {
    const [shown, known] = [copies.find(key), this.versions.get(key)?.item];
    if (!shown || !known) return shown;
    if (known.epoch && shown.epoch !== known.epoch)
      return shown.epoch === this.currentEpoch() ? shown : undefined;
    return Number(shown.version) > Number(known.version) ? shown : undefined;
  }

  private warnIfIgnored({ op, key, if_version, if_absent, base }: JsonObject): void {
    if (!BASED.has(String(op)) || (if_version ?? base) !== undefined || if_absent) return;
    const shown = this.newerIn(this.uncounted, String(key));
    const known = this.fromCopies.find(String(key)) ?? this.versions.get(String(key))?.item;
    if (!shown || shown.version === known?.version || (shown.deleted && (!known || known.deleted)))
      return;
    this.uncounted.stop();
    console.warn(
      `waggle: the ${op} of ${JSON.stringify(key)} ignores the newer version that a local copy ` +
        "has shown; to edit what a copy shows, open it with { received: true }",
    );
  }
}
