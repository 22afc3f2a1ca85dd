// The shared texts that an agent has open. Their edits go into its outbox.

import type { Position } from "./cursors.js";
import { Rejected, WaggleError } from "./errors.js";
import type { OperationName } from "./generated/types.js";
import type { JsonObject } from "./json.js";
import type { Offline, OfflineOwner } from "./offline.js";
import { Outbox } from "./outbox.js";
import type { QueuedWrite } from "./queued_write.js";
import { type ReceivedVersions, writesOf } from "./received_versions.js";
import { SharedText, type SharedTextOptions, type TextOwner } from "./shared_text.js";

const TEXT_EDITS = new Set<unknown>(["insert", "erase", "append"]);

export interface TextsOwner extends OfflineOwner {
  readonly received: ReceivedVersions;
  withToken(op: OperationName, args: JsonObject): JsonObject;
  afterWrites(key: string): Promise<unknown>;
  warn(error: Error): void;
}

export class OpenTexts {
  private readonly texts = new Map<string, SharedText>(); // by key
  private readonly outbox: Outbox;

  constructor(
    private readonly owner: TextsOwner,
    private readonly offline: Offline | undefined,
  ) {
    const { connection, membership, uploads } = owner;
    this.outbox = offline?.outboxes.own ?? new Outbox({ connection, membership, uploads });
  }

  /** Those with edits that would end with the program. */
  get unsaved(): SharedText[] {
    return this.offline ? [] : [...this.texts.values()].filter(({ pending }) => pending);
  }

  /** The handle's positions would not count such an edit, but the server's would. */
  refusalOf(name: OperationName, args: JsonObject): Rejected | undefined {
    const edited = writesOf(name, args).find(
      ({ op, key }) => TEXT_EDITS.has(op) && this.texts.has(String(key)),
    );
    return edited && new Rejected(`'${edited.key}' is open; edit it through its SharedText`);
  }

  /** `fence` returns the argument that makes an edit part of a task. */
  async open(
    key: string,
    options: SharedTextOptions,
    fence: () => JsonObject | undefined,
  ): Promise<SharedText> {
    for (let earlier; (earlier = this.texts.get(key));)
      if (!(await earlier.closes())) throw new Rejected(`the shared text '${key}' is already open`);
    const { owner, offline, outbox } = this;
    owner.connection.closed.throwIfAborted();
    const textOwner: TextOwner = {
      connection: owner.connection,
      outbox,
      journal: offline?.outboxes.journal("text", key),
      add: (op, args, base) => this.addEdit(op, { ...args, ...fence() }, base),
      afterWrites: () => owner.afterWrites(key),
      isOnline: owner.isOnline,
      // With a storage, the event "refused" reports the others.
      warn: (error) => {
        if (!offline || !(error instanceof WaggleError) || error.reason === "storage")
          owner.warn(error);
      },
      onClose: (at) => this.onClose(key, at),
    };
    const text = new SharedText(key, textOwner, options);
    this.texts.set(key, text);
    try {
      await text.open();
    } catch (error) {
      await text.close();
      throw error;
    }
    return text;
  }

  close(): void {
    if (!this.offline) this.outbox.close();
  }

  private addEdit(op: "insert" | "erase", args: JsonObject, base: JsonObject): QueuedWrite {
    if (this.offline) return this.offline.add(op, this.owner.withToken(op, args), [base]);
    const write = this.outbox.add({ op, args, bases: [base], madeAt: Date.now() });
    write.madeIn = this.owner.membership.latest;
    void this.owner.openWrites.track(String(args.key), write.ended());
    return write;
  }

  /** The agent's later positions count the text's edits, which the server knows as another writer's. */
  private onClose(key: string, at: Position): void {
    this.texts.delete(key);
    const { epoch, revision: version } = at;
    if (version === 0) return;
    this.owner.received.noteChange({ key, epoch, version, type: "shared-text" }, true);
    this.offline?.bases.noteRecord({ key, version, type: "shared-text" }, at);
  }
}
