// The versions that the application received last, so that a new membership can learn them again.

import type { JsonObject } from "./json.js";

const KEYS_MAX = 10_000;
const KEYS_PER_LINE = 32;
const REGISTERS = new Set(["text", "json", "bytes"]);

export class ReceivedVersions {
  private readonly versions = new Map<string, JsonObject>(); // by key, oldest first

  constructor(private readonly currentEpoch: () => string | undefined) {}

  /** Takes any call that has succeeded, or that has found its key absent. */
  note(op: string, args: JsonObject, reads: boolean, reply: JsonObject): void {
    if (!reads) {
      for (const write of (args.entries as JsonObject[] | undefined) ?? [{ ...args, op }])
        this.noteWrite(write, reply);
    } else if ((op === "get" || op === "list") && args.at === undefined) {
      const revision = Number(String(reply.cursor).split("@")[1]);
      for (const record of (reply.records as JsonObject[] | undefined) ?? [reply])
        if (record.exists === false)
          this.add({ key: record.key!, version: revision, deleted: true });
        else if (record.version !== undefined && !record.ephemeral) this.add(record);
    }
  }

  /** Takes a record or a change. */
  add({ key, version, deleted, type }: JsonObject): void {
    this.versions.delete(String(key));
    this.versions.set(String(key), {
      key,
      version,
      deleted,
      type,
      epoch: this.currentEpoch(),
    } as JsonObject);
    if (this.versions.size > KEYS_MAX) this.versions.delete(this.versions.keys().next().value!);
  }

  /** The lines that restore them. */
  *lines(): Generator<JsonObject> {
    const all = [...this.versions.values()];
    while (all.length > 0) yield { seen: all.splice(0, KEYS_PER_LINE) };
  }

  /** Only of a register does the reply say whether the application knows the new version. */
  private noteWrite({ op, key, field, beside }: JsonObject, reply: JsonObject): void {
    if (key === undefined || reply.revision === undefined || reply.changed === false) return;
    const known = this.versions.get(String(key));
    const isWhole = (op === "put" || op === "delete") && field === undefined && !beside;
    const version = reply.revision;
    if (reply.merged || !(isWhole || REGISTERS.has(String(known?.type)))) {
      if (known) known.edited = true;
    } else if (isWhole && op === "delete") {
      this.add({ key, version, deleted: true });
    } else {
      this.add({ key, version, type: "json" });
    }
  }
}
