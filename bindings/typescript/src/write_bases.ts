// Finds the base of a queued write: the version of its key that the application had seen. The rules
// are those of a replica, which tests/guarantees/offline_parity_test.py checks.

import { isBefore, parseCursor, type Position } from "./cursors.js";
import { Rejected } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import { cloneJson, type Json, type JsonObject, sameJson, sizeOf } from "./json.js";
import type { OpenCopy } from "./local_copy.js";
import type { Membership } from "./membership.js";
import type { Outboxes } from "./outboxes.js";
import type { PendingView } from "./pending_view.js";
import { hasPosition } from "./queued_write.js";
import { fieldOf, membersReplaced, replay } from "./replay.js";
import { type Shown, ShownVersions } from "./shown_versions.js";
import { valueOf } from "./values.js";

const READ_DOCUMENT_MAX = 2 ** 16;

function fieldKey(key: string, args: JsonObject): string {
  return `${key}\0${JSON.stringify(fieldOf(args))}`;
}

/** Whether the write removes a part of a set, map or flag that this version lacks. */
function removesNothing(entry: JsonObject, record: JsonObject | undefined): boolean {
  const op = String(entry.op);
  if (!/^(remove|rmfield|off)$/.test(op) && !(op === "delete" && entry.field !== undefined))
    return false;
  if (!record) return true;
  if (record.type === "json" || (record.value ?? record.fields) === undefined) return false;
  const held = { type: String(record.type), value: valueOf(record)! };
  return sameJson(replay(held, op, entry)?.value, held.value);
}

/** Undefined unless the document is an object. */
function membersOf(document: Json, names: string[] | undefined): [string, Json][] | undefined {
  if (Object(document) !== document || Array.isArray(document)) return undefined;
  const object = document as JsonObject;
  return names?.filter((name) => Object.hasOwn(object, name)).map((name) => [name, object[name]!]);
}

export class WriteBases {
  /** What the application has last seen of each key. Its own writes count without being noted. */
  readonly seen = new ShownVersions();
  readonly copies = new Set<OpenCopy>();

  constructor(
    private readonly owner: { membership: Membership; isOnline(): boolean },
    private readonly outboxes: Outboxes,
    private readonly view: PendingView,
  ) {}

  /** Of the open copies with that key, the one that is furthest. */
  copyOf(key: string): OpenCopy | undefined {
    const revisionOf = (copy: OpenCopy) => copy.confirmed(key).at.revision;
    const matching = [...this.copies].filter(({ pattern }) => matchesKey(pattern, key));
    return matching.sort((a, b) => revisionOf(b) - revisionOf(a))[0];
  }

  /** Takes the reply to a call that was not queued. `written` are the versions that it has made. */
  noteRead(
    op: OperationName,
    args: JsonObject,
    reply: JsonObject,
    written: JsonObject[] = [],
  ): void {
    const { receives, reads } = OPERATIONS[op];
    const epoch = this.owner.membership.writes.epoch ?? "";
    if (op === "put" && reply.revision && !reply.merged && !args.ephemeral)
      written = [{ key: args.key!, version: reply.revision, own: true }];
    for (const one of written)
      if (one.own) this.noteRecord(one, { epoch, revision: Number(one.version) });
    if (!receives || !reads || args.at !== undefined || args.keys_only || !reply.cursor) return;
    const at = parseCursor(String(reply.cursor));
    const isWhole = reply.records && !reply.more && !args.after;
    if (isWhole && op === "list") this.seen.addListing(String(args.glob ?? "*"), at);
    for (const record of (reply.records as JsonObject[] | undefined) ?? [reply])
      this.noteRecord(record, at);
  }

  noteRecord(record: JsonObject, at: Position): void {
    const { key, version, type, value, fields, field, ephemeral, deleted } = record;
    if (ephemeral || typeof key !== "string") return;
    // The application may change the value that it has got.
    const parts: JsonObject = fields ? { fields } : value === undefined ? {} : { value };
    const isKept =
      /^(json|map)$|(set|flag)$/.test(String(type)) && sizeOf(parts) <= READ_DOCUMENT_MAX;
    const document = isKept ? cloneJson(parts) : {};
    const kept =
      version === undefined || deleted ? undefined : ({ version, type, ...document } as JsonObject);
    this.seen.add(field === undefined ? key : fieldKey(key, record), kept, at);
    this.notePosition(at);
  }

  notePosition(at: Position): void {
    const { state } = this.outboxes.own;
    if (at.epoch === state.latest?.epoch && at.revision > state.latest.revision) state.latest = at;
  }

  private lastSeen(entry: JsonObject): Shown | undefined {
    const key = entry.key as string;
    const [read, copied] = [this.seen.lookUp(key), this.copyOf(key)?.confirmed(key)];
    let whole = read ?? copied;
    // An own put or deletion keeps its base, until a read has followed its commit.
    const own = this.outboxes.own.lastOverwriteOf(key);
    const committed = own?.result?.revision;
    const isOwn =
      own && (!committed || (own.isSettledHere && committed > (read?.at.revision ?? 0)));
    if (isOwn) {
      const { cursor = "", absent } = own.bases[own.keys.indexOf(key)]!;
      const at = parseCursor(String(cursor));
      // The write replaces the value, so any will do.
      const unknown = absent ? undefined : { version: at.revision, type: "json", value: null };
      whole = {
        at,
        record: Number(whole?.record?.version) <= at.revision ? whole!.record : unknown,
      };
    }
    // As in a replica, the newest version is the base if the write cannot overwrite a concurrent change.
    if (copied && !entry.if_unchanged && isBefore(whole!.at, copied.at)) {
      const { op } = entry;
      const needsRead = /^(put|setfield|delete|insert|erase)$/.test(String(op));
      const knowsOnlyOwn = isOwn && (committed ? copied.at.revision >= committed : !read);
      const takesNewest = copied.record
        ? op === "append" ||
          (op === "add" && copied.record.type === "remove-wins-set") ||
          (op === "patch" && knowsOnlyOwn && committed) ||
          removesNothing(entry, whole!.record)
        : !needsRead || (knowsOnlyOwn && !hasPosition(entry));
      if (takesNewest) return copied;
    }
    const field =
      entry.field === undefined ? undefined : this.seen.lookUp(fieldKey(key, entry), false);
    return field && field.at.revision > (whole?.at.revision ?? -1) ? field : whole;
  }

  of(entry: JsonObject): JsonObject {
    const [key, { op }, { own }] = [entry.key as string, entry, this.outboxes];
    const seen = this.lastSeen(entry);
    const at = seen?.at ?? own.state.latest;
    const base: JsonObject = at?.revision ? { cursor: `${at.epoch}@${at.revision}` } : {};
    if (!seen) {
      const namesVersion = (entry.base ?? entry.as_of) !== undefined;
      const needsRead = entry.if_unchanged || (hasPosition(entry) && !this.owner.isOnline());
      if (needsRead && !namesVersion)
        throw new Rejected(`this ${op} needs a local copy or an earlier read of '${key}'`);
      // It has seen the members that its own writes have set.
      const [written, names] = [
        this.view.of(key, undefined, at?.revision ?? 0),
        membersReplaced(entry),
      ];
      const members = written?.type === "json" ? membersOf(written.value!, names) : undefined;
      if (members?.length && members.length === names!.length)
        base.document = cloneJson(Object.fromEntries(members));
      return { ...base, unread: true };
    }
    const { record } = seen;
    if (!record) base.absent = true;
    if (hasPosition(entry)) {
      const isReplaced = own
        .writesOf(key)
        .some(
          (one) =>
            (one.result?.revision ?? Infinity) > at!.revision &&
            !/^(insert|erase|append)$/.test(one.op),
        );
      if (/^(shared-text|list)$/.test(String(record?.type)) && !isReplaced) base.counted = true;
    }
    if (op === "put" && entry.field === undefined) return base;
    let shown =
      !record || (record.type === "json" && "value" in record)
        ? this.view.of(key, record, at!.revision)
        : undefined;
    // A copy that is further tells whether the key holds a document.
    const copied = this.copyOf(key)?.confirmed(key);
    if (copied && isBefore(at!, copied.at) && copied.record?.version !== record?.version) {
      const current = this.view.of(key, copied.record, copied.at.revision);
      if (current?.type !== "json") return base;
      if (shown?.type !== "json") shown = op === "patch" ? { type: "json", value: {} } : current;
    }
    // An own append can turn an empty array into a list, but only if that append commits.
    if (shown?.type === "list" && record?.type === "json") shown = record;
    if (shown?.type !== "json") return base;
    const document = shown.value!;
    const members = membersOf(document, membersReplaced(entry));
    return { ...base, document: cloneJson(members ? Object.fromEntries(members) : document) };
  }
}
