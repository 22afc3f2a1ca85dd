// Finds the base of a queued write: the version of its key that the application had seen. It follows
// the table in docs/internals/writes.md, as a replica does.

import { isBefore, parseCursor, type Position } from "./cursors.js";
import { Conflict, Rejected } from "./errors.js";
import { OPERATIONS } from "./generated/operations.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import { cloneJson, type Json, type JsonObject, sameJson, sizeOf } from "./json.js";
import type { OpenCopy } from "./local_copy.js";
import type { OfflineOwner } from "./offline.js";
import type { Outboxes } from "./outboxes.js";
import type { PendingView } from "./pending_view.js";
import { hasPosition, type QueuedWrite, type StoredWrite } from "./queued_write.js";
import { fieldOf, membersNamed, replay, startsSequence, type Typed } from "./replay.js";
import { type Shown, ShownVersions } from "./shown_versions.js";
import { valueOf } from "./values.js";

const READ_DOCUMENT_MAX = 2 ** 16;

function fieldKey(key: string, args: JsonObject): string {
  return `${key}\0${JSON.stringify(fieldOf(args))}`;
}

/** Whether the write removes a part of a set, map or flag that this version lacks. */
function removesNothing(entry: JsonObject, record: JsonObject | undefined): boolean {
  const op = String(entry.op);
  if (!/^(remove|rmfield|on|off)$/.test(op) && !(op === "delete" && entry.field !== undefined))
    return false;
  if (!record) return true;
  // The state that wins is an addition.
  if (record.type === (op === "on" ? "enable-flag" : "disable-flag")) return false;
  if (record.type === "json" || (record.value ?? record.fields) === undefined) return false;
  const held = { type: String(record.type), value: valueOf(record)! };
  return sameJson(replay(held, op, entry)?.value, held.value);
}

/** Whether the write means the same in the newest version as in the one that was seen. */
function actsOnView(entry: JsonObject, seen: Shown, view: Shown, knowsOnlyOwn: boolean): boolean {
  const op = String(entry.op);
  if (!view.record)
    return (
      !/^(put|setfield|delete|insert|erase)$/.test(op) || (knowsOnlyOwn && !hasPosition(entry))
    );
  return (
    op === "append" ||
    (op === "add" && view.record.type === "remove-wins-set") ||
    removesNothing(entry, seen.record)
  );
}

/** The part of a document that a JSON Patch names. */
function partNamed(document: Json, patch: Json[]): Json {
  const names = membersNamed(patch);
  if (!names || Object(document) !== document || Array.isArray(document)) return document;
  return Object.fromEntries(Object.entries(document!).filter(([name]) => names.includes(name)));
}

export class WriteBases {
  /** What the application has last seen of each key. Its own writes count without being noted. */
  readonly seen = new ShownVersions();
  readonly copies = new Set<OpenCopy>();

  constructor(
    private readonly owner: Pick<OfflineOwner, "membership" | "isOnline" | "isReplacing">,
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
    const isSequence = /^(shared-text|list)$/.test(String(type)) && value !== undefined;
    const length = isSequence ? { length: [...(value as string)].length } : {};
    const document = isKept ? cloneJson(parts) : length;
    const kept = !version || deleted ? undefined : ({ version, type, ...document } as JsonObject);
    this.seen.add(field === undefined ? key : fieldKey(key, record), kept, at);
    this.notePosition(at);
  }

  notePosition(at: Position): void {
    const { state } = this.outboxes.own;
    if (at.epoch === state.latest?.epoch && at.revision > state.latest.revision) state.latest = at;
  }

  /** The application's next positions may or may not count on this write. */
  noteRefusal({ op, args, keys, outbox }: QueuedWrite): void {
    const [key, { doubts }] = [keys[0]!, this.seen];
    if (outbox !== this.outboxes.own || !/^(insert|erase|append)$/.test(op)) return;
    const isAlone = !doubts.has(key) && outbox.writesOf(key).every(({ result }) => result);
    doubts.set(key, isAlone ? Number(args.at ?? 0) : 0);
  }

  /** The base of a queued write; see docs/clients/http-members.md. */
  of(entry: JsonObject): JsonObject {
    this.checkDoubt(entry);
    const seen = this.lastSeen(entry);
    const at = seen?.at ?? this.outboxes.own.state.latest;
    const base: JsonObject = at?.revision ? { cursor: `${at.epoch}@${at.revision}` } : {};
    if (!seen) {
      const namesVersion = (entry.base ?? entry.as_of) !== undefined;
      const needsRead = entry.if_unchanged || (hasPosition(entry) && !this.owner.isOnline());
      if (needsRead && !namesVersion)
        throw new Rejected(
          `this ${entry.op} needs a local copy or an earlier read of '${entry.key}'`,
        );
      base.unread = true;
    } else if (!seen.record) {
      base.absent = true;
    }
    if (hasPosition(entry) && seen && this.countsUnits(entry, seen)) base.counted = true;
    const document = this.documentOf(entry, seen ?? { at: at ?? { epoch: "", revision: 0 } });
    return document === undefined ? base : { ...base, document };
  }

  /** The version whose length rebuilt_edits.ts may need for this write, if that is known. */
  countedIn(entry: JsonObject): StoredWrite["counted"] {
    const counts = hasPosition(entry) || (entry.op === "delete" && entry.field === undefined);
    if (!counts || (entry.base ?? entry.as_of) !== undefined) return undefined;
    const seen = this.lastSeen(entry);
    if (!seen?.record) return seen && { version: seen.at.revision, length: 0 };
    const { version, length, value: kept, fields } = seen.record;
    const value = fieldOf(entry).reduce(
      (outer, name) => Object(outer)[name],
      (kept ?? fields) === undefined ? undefined : valueOf(seen.record),
    );
    const units = typeof value === "string" || Array.isArray(value) ? [...value].length : length;
    return units === undefined ? undefined : { version: Number(version), length: Number(units) };
  }

  /** It refuses only once, because not every read of a local copy is known. */
  private checkDoubt(entry: JsonObject): void {
    const [key, { doubts }] = [entry.key as string, this.seen];
    if (entry.op === "put" || entry.op === "delete") doubts.delete(key);
    if (!hasPosition(entry) || (entry.base ?? entry.as_of) !== undefined) return;
    const end = Number(entry.at) + (entry.op === "erase" ? Number(entry.count ?? 1) : 0);
    if (end > (doubts.get(key) ?? Infinity) && doubts.delete(key))
      throw new Conflict(`an earlier edit of '${key}' has failed; read it and write again`);
  }

  private lastSeen(entry: JsonObject): Shown | undefined {
    const key = entry.key as string;
    const [read, view] = [this.seen.lookUp(key), this.copyOf(key)?.confirmed(key)];
    // It follows that call, whose version is not known yet.
    if (!entry.if_unchanged && this.owner.isReplacing(key, !!read)) return undefined;
    const own = this.ownOverwrite(key, read, read ?? view);
    const whole = own?.base ?? read ?? view;
    if (view && !entry.if_unchanged && isBefore(whole!.at, view.at)) {
      const knowsOnlyOwn = !!own && (own.committed ? view.at.revision >= own.committed : !read);
      // The write builds on the agent's own queued value, which hides the newer one.
      const isHidden =
        own && !own.committed && (entry.op === "append" || (own.op === "put" && !read));
      if (!(isHidden && view.record) && actsOnView(entry, whole!, view, knowsOnlyOwn)) return view;
    }
    const field =
      entry.field === undefined ? undefined : this.seen.lookUp(fieldKey(key, entry), false);
    return field && field.at.revision > (whole?.at.revision ?? -1) ? field : whole;
  }

  /** Later writes share the base of an own put or deletion, until a read has followed its commit. */
  private ownOverwrite(key: string, read: Shown | undefined, known: Shown | undefined) {
    const write = this.outboxes.own.lastOverwriteOf(key);
    const committed = write?.result?.revision;
    if (!write || (committed && !(write.isSettledHere && committed > (read?.at.revision ?? 0))))
      return undefined;
    const index = write.keys.indexOf(key);
    const { cursor = "", absent: sawAbsent } = write.bases[index]!;
    const named = read ? undefined : (write.entries[index]!.base as number | undefined);
    const absent = named === undefined ? sawAbsent : named === 0;
    const at = { ...parseCursor(String(cursor)), ...(named ? { revision: named } : {}) };
    // The write replaces the value, so any will do.
    const any = { version: at.revision, type: "json", value: null };
    const unknown = absent ? undefined : { ...any, ...write.counted };
    const record = Number(known?.record?.version) <= at.revision ? known!.record : unknown;
    return { op: write.entries[index]!.op, committed, base: { at, record } };
  }

  /** Whether the positions count units of the version that was seen, and not only own ones. */
  private countsUnits(entry: JsonObject, { at, record }: Shown): boolean {
    const replaces = ({ op, result }: QueuedWrite) =>
      (result?.revision ?? Infinity) > at.revision && !/^(insert|erase|append)$/.test(op);
    return (
      /^(shared-text|list)$/.test(String(record?.type)) &&
      !this.outboxes.own.writesOf(entry.key as string).some(replaces)
    );
  }

  /** Undefined unless the write changes a part of a document. Only positions need its members. */
  private documentOf(entry: JsonObject, seen: Shown): Json | undefined {
    const { op, field, patch } = entry;
    if (op === "put" && field === undefined) return undefined;
    const key = entry.key as string;
    const shownAt = ({ record, at }: Shown) => this.view.of(key, record, at.revision);
    const view = this.copyOf(key)?.confirmed(key);
    const newest = view && isBefore(seen.at, view.at) ? view : seen;
    if (startsSequence(newest.record as Typed | undefined, String(op), entry)) return undefined;
    const type = shownAt(newest)?.type;
    // An own append can turn an empty array into a list, but only if that append commits.
    if (type !== "json" && !(type === "list" && newest.record?.type === "json")) return undefined;
    if (!Array.isArray(patch)) return newest.record?.type === "json" ? {} : undefined;
    // A large document is not kept, and the coordinator then tells from its dates.
    const shown = !seen.record || "value" in seen.record ? shownAt(seen) : undefined;
    return shown?.type === "json" ? cloneJson(partNamed(shown.value!, patch)) : undefined;
  }
}
