// The versions that the application received last. The server follows them too, but must be told
// after a rejoin, after a read from a local copy, and when later reads have overtaken a write.

import type { NewestOf } from "./caller_reads.js";
import { parseCursor, type Position } from "./cursors.js";
import { Conflict, Rejected } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import { inGroups, type JsonObject, toJson } from "./json.js";
import { LaggingReads } from "./lagging_reads.js";
import type { Preface } from "./call_lines.js";
import { RecentMap } from "./recent_map.js";
import { ShownVersions } from "./shown_versions.js";

const KEYS_MAX = 100_000;
const LISTINGS_MAX = 64;
const FIELDS_MAX = 64;
const REGISTERS = new Set(["text", "json", "bytes"]);
// Their effect depends on the version that the application has received.
const POSITIONAL = ["insert", "erase"];
const PARTIAL = ["patch", "setfield", "rmfield", "remove"];
const BASED = new Set([...POSITIONAL, ...PARTIAL, "put", "delete", "offer"]);

interface Version {
  /** An item of a "seen" line. */
  readonly item: JsonObject;
  /** The application's last write of the whole key, and its Basis.number. */
  readonly written: { item: JsonObject; number: number } | undefined;
  /** The read before a direct write. It still says which changes of a subtree were seen. */
  read?: JsonObject | undefined;
  /** The membership that has changed a part of the key since. */
  editedIn?: number;
  /** The server counts another version as received. */
  unsent?: boolean;
  /** Of a read: what counts again if its download fails. */
  before?: Version | undefined;
  /** Of a read of one field: the versions that still count for the other fields, oldest first. */
  others?: Version[];
}

/** What the application had received of a call's keys when it made the call. */
export interface Basis {
  readonly versions: Map<string, Version | undefined>;
  readonly listings: readonly JsonObject[];
  /** The keys that it writes with if_unchanged. */
  readonly conditional: readonly string[];
  /** In the order of the calls. */
  readonly number: number;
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

function positionOf({ epoch, version }: JsonObject): Position {
  return { epoch: String(epoch), revision: Number(version) };
}

export class ReceivedVersions {
  /** The reads from local copies with and without the option `received`. */
  private fromCopies: ShownVersions | undefined;
  /** Exists from the first such copy with `received`, or the first subscription. */
  private lagging: LaggingReads | undefined;
  private readonly uncounted = new ShownVersions();
  /** By key, listed range or own commit. */
  private readonly versions = new RecentMap<Version>(KEYS_MAX);
  /** The items of complete listings, newest first. */
  private listings: readonly JsonObject[] = [];
  private calls = 0;
  private membership = 0;
  private forgotAtRejoin = false;
  private warned = false;

  constructor(
    private readonly currentEpoch: () => string | undefined,
    private readonly onRead: (key: string) => void,
  ) {}

  /** Where a local copy notes its reads. */
  shownBy({ received }: { received?: boolean }): ShownVersions {
    if (!received) return this.uncounted;
    this.lagging ??= new LaggingReads();
    return (this.fromCopies ??= new ShownVersions(this.lagging));
  }

  /** Takes any call that has succeeded, or that has found its key absent. */
  note(
    op: OperationName,
    args: JsonObject,
    reply: JsonObject,
    seen: JsonObject[] = [],
    basis?: Basis,
  ): void {
    const number = basis?.number ?? this.calls;
    const { receives, reads } = OPERATIONS[op];
    for (const item of seen) {
      const before = item.own ? this.versions.get(String(item.key)) : undefined;
      this.add(item, item.own ? number : undefined).read = before?.read ?? before?.item;
    }
    if (receives && !reads && seen.length === 0)
      for (const write of writesOf(op, args)) this.noteWrite(write, reply, number);
    if (!receives || !reads || args.at !== undefined || reply.cursor === undefined) return;
    const { revision } = parseCursor(String(reply.cursor));
    const records = (reply.records as JsonObject[] | undefined) ?? [reply];
    const downloads = records.some(({ stub }) => stub !== undefined);
    for (const record of records) {
      const { key, version, type } = record;
      const before = downloads ? this.versions.get(String(key)) : undefined;
      if (before?.before) before.before.before = undefined;
      if (record.exists === false && args.field === undefined)
        this.add({ key: key!, version: revision, read_at: revision, deleted: true });
      else if (version && !record.ephemeral && record.field !== undefined)
        this.addField({ key, version, read_at: version, field: record.field } as JsonObject);
      else if (version && !record.ephemeral)
        this.add({ key, version, read_at: version, type } as JsonObject).before = before;
    }
  }

  /** `copies` has the reads from local copies that count. */
  newestOf(key: string, copies = this.fromCopies): ReturnType<NewestOf> {
    const known = this.versions.get(key);
    const item = (copies && this.newerIn(copies, key)) ?? known?.item;
    if (!item || Number(item.version) <= Number(known?.written?.item.version)) return undefined;
    return { version: Number(item.version), deleted: item.deleted === true };
  }

  /** The read of these records has failed after all. */
  takeBack(records: JsonObject[]): void {
    for (const { key, version } of records) {
      const { item, before } = this.versions.get(String(key)) ?? {};
      if (!before || item?.version !== version) continue;
      before.unsent = true;
      this.versions.set(String(key), before);
    }
  }

  /** Takes a change that was handed over. `unsent`: its membership has ended. */
  noteChange(item: JsonObject, unsent: boolean): void {
    this.add(item).unsent = unsent;
    this.lagging?.noteTaken(String(item.key), item.deleted === true, positionOf(item));
  }

  /** Calls `run` at once. It gets no basis if the call writes no key. */
  withBasis(
    op: OperationName,
    args: JsonObject,
    run: (basis?: Basis) => Promise<JsonObject>,
  ): Promise<JsonObject> {
    const { reads, receives } = OPERATIONS[op];
    if (op === "subscribe") this.lagging ??= new LaggingReads();
    if (!BASED.has(op) && (reads || !receives)) return run();
    const writes = writesOf(op, args).filter(({ key }) => typeof key === "string");
    const { lagging } = this;
    const namesVersion = args.as_of !== undefined;
    for (const write of writes) {
      if (!this.warned && !this.uncounted.isEmpty && !namesVersion) this.warnIfIgnored(write);
      const hasPosition = POSITIONAL.includes(String(write.op)) && !namesVersion;
      if ((write.if_unchanged || hasPosition) && lagging?.lags(String(write.key), hasPosition))
        throw new Conflict(
          `a local copy or subscription has shown an outdated '${write.key}'; ` +
            "await the copy's catchUp() or the next change, and read it again",
        );
    }
    const keysOf = (some: JsonObject[]) => some.map(({ key }) => String(key));
    const result = run(
      this.basisOf(keysOf(writes), keysOf(writes.filter((one) => one.if_unchanged))),
    );
    for (const key of lagging && receives ? keysOf(writes) : []) {
      const end = lagging!.beginWrite(key);
      const onReply = ({ changed, revision }: JsonObject) =>
        end(
          changed ? { epoch: String(this.currentEpoch()), revision: Number(revision) } : undefined,
        );
      result.then(onReply, () => end());
    }
    return result;
  }

  basisOf(keys: readonly string[], conditional: readonly string[] = []): Basis {
    for (const key of keys) {
      // Of a key that it has not received, the application can know only what a copy has shown.
      const shown =
        (this.fromCopies && this.newerIn(this.fromCopies, key)) ??
        (this.versions.get(key) ? undefined : this.uncounted.find(key));
      if (shown) this.add(shown).unsent = true;
    }
    const versions = new Map(keys.map((key) => [key, this.versions.get(key)]));
    // A forgotten key must not count as absent.
    const listings = this.versions.size < KEYS_MAX ? this.listings : [];
    return { versions, listings, conditional, number: ++this.calls, membership: this.membership };
  }

  /** The server could not tell the calls that were made during the upload from those before it. */
  checkAfterUpload(basis: Basis): void {
    for (const key of basis.conditional) {
      const [base, now] = [this.baseOf(basis, key)?.item, this.versions.get(key)?.item];
      if (!base)
        throw new Rejected(`during an upload, "if_unchanged" needs an earlier read of '${key}'`);
      if (now && now.version !== base.version && !(now.deleted && base.deleted))
        throw new Conflict(`'${key}' has changed during the upload; read it again`);
    }
  }

  /** The version that a write refers to. It includes the writes that were made before it. */
  private baseOf(basis: Basis, key: string): Version | undefined {
    const known = this.versionOf(basis, key);
    const listed =
      !known && basis.listings.find(({ listing }) => matchesKey(Object(listing).glob || "*", key));
    if (!listed) return known;
    return {
      item: { key, epoch: listed.epoch!, version: listed.version!, deleted: true },
      written: undefined,
    };
  }

  /** The line that must precede a call. `held`: the call has waited for an upload. */
  preface(basis: Basis, held = false): Preface | undefined {
    if (basis.sentIn === this.membership) return undefined;
    const overtaken = held || basis.membership !== this.membership;
    const due = [...basis.versions.keys()].flatMap((key) => {
      const now = this.versions.get(key);
      let base = overtaken ? this.baseOf(basis, key) : this.versionOf(basis, key);
      // If the key was first received after the call, or may be forgotten, the condition must fail.
      if ((now ? overtaken : this.forgotAtRejoin) && basis.conditional.includes(key))
        base ??= { item: { key, version: 0 }, written: undefined, unsent: true };
      const differs = overtaken && now && base?.item.version !== now.item.version;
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
    return { line: { seen: due.flatMap(({ base }) => this.itemsOf(base)) }, onSent };
  }

  /** A new membership has begun. Returns the lines that tell it the versions. */
  restore(): JsonObject[] {
    this.membership++;
    this.forgotAtRejoin = this.versions.size >= KEYS_MAX;
    const items = [...this.versions.values()].flatMap((version) =>
      [version.read ?? [], this.itemsOf(version)].flat(),
    );
    return [...inGroups(items)].map((seen) => ({ seen }));
  }

  /** The server has not got these items. Each is sent again before the next write of its key. */
  noteUnsent(items: JsonObject[]): void {
    for (const version of items.map(({ key }) => this.versions.get(String(key))))
      if (version) version.unsent = true;
  }

  private versionOf(basis: Basis, key: string): Version | undefined {
    const [then, now] = [basis.versions.get(key), this.versions.get(key)];
    const written = now?.written;
    if (!written || written === then?.written || written.number > basis.number) return then;
    return now.item === written.item ? now : { item: written.item, written };
  }

  private itemsOf(version: Version): JsonObject[] {
    return [...(version.others ?? []), version].map(({ item, editedIn = Infinity }) =>
      editedIn < this.membership ? { ...item, edited: true } : item,
    );
  }

  private addField(item: JsonObject): void {
    const known = this.versions.get(String(item.key));
    const others = (known ? [...(known.others ?? []), { ...known, others: [] }] : []).filter(
      (one) => toJson(one.item.field ?? []) !== toJson(item.field),
    );
    // The oldest version then stands for the dropped field too, and fails calls that depend on it.
    if (others.length > FIELDS_MAX)
      others.splice(0, 2, { ...others[0]!, item: { ...others[0]!.item, field: [], edited: true } });
    Object.assign(this.add(item), { others, unsent: known?.unsent ?? false });
  }

  private add(given: JsonObject, writtenBy?: number): Version {
    const item = { epoch: this.currentEpoch(), ...given } as JsonObject;
    const name = item.key ? String(item.key) : `\0${toJson(item.listing ?? item.version)}`;
    const written =
      writtenBy === undefined ? this.versions.get(name)?.written : { item, number: writtenBy };
    const version = { item, written };
    this.versions.set(name, version);
    const { after, escaped } = Object(item.listing);
    if (after === "" && !escaped && !item.last)
      this.listings = [item, ...this.listings.slice(0, LISTINGS_MAX)];
    if (item.read_at === undefined) return version;
    this.onRead(name);
    this.lagging?.noteRead(name, item.deleted === true, positionOf(item));
    return version;
  }

  /** Only of a register does the reply say whether the application knows the new version. */
  private noteWrite(
    { op, key, field, beside }: JsonObject,
    reply: JsonObject,
    number: number,
  ): void {
    if (key === undefined || reply.revision === undefined || reply.changed === false) return;
    const known = this.versions.get(String(key));
    const isWhole = (op === "put" || op === "delete") && field === undefined && !beside;
    const version = reply.revision;
    if (known?.item.epoch === this.currentEpoch() && Number(known?.item.version) > Number(version))
      return;
    if (reply.merged || !(isWhole || REGISTERS.has(String(known?.item.type)))) {
      for (const one of known ? [known, ...(known.others ?? [])] : [])
        if (one.item.version !== version) one.editedIn ??= this.membership;
    } else if (isWhole && op === "delete") {
      this.add({ key, version, deleted: true, own: true }, number);
    } else {
      this.add({ key, version, type: "json", ...(isWhole && { own: true }) }, number);
    }
  }

  /** What the copies have shown of the key, if that is newer than the received version. */
  private newerIn(copies: ShownVersions, key: string): JsonObject | undefined {
    const [shown, known] = [copies.find(key), this.versions.get(key)?.item];
    if (!shown || !known) return shown;
    if (known.epoch && shown.epoch !== known.epoch)
      return shown.epoch === this.currentEpoch() ? shown : undefined;
    const ahead = Number(shown.version) - Number(known.version);
    return ahead > 0 || (ahead === 0 && known.field) ? shown : undefined;
  }

  private warnIfIgnored({ op, key, if_version, if_absent, base }: JsonObject): void {
    if (!BASED.has(String(op)) || (if_version ?? base) !== undefined || if_absent) return;
    const shown = this.newerIn(this.uncounted, String(key));
    const known = this.fromCopies?.find(String(key)) ?? this.versions.get(String(key))?.item;
    if (!shown || !known || shown.version === known.version || (shown.deleted && known.deleted))
      return;
    this.warned = true;
    console.warn(
      `waggle: the ${op} of ${JSON.stringify(key)} ignores the newer version that a local copy ` +
        "has shown; to edit what a copy shows, open it with { received: true }",
    );
  }
}
