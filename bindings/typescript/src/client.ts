import type { CallerReads } from "./caller_reads.js";
import { ACQUIRING, type Calls, type RunOptions, writeName } from "./calls.js";
import { abortable, backOff, ignore, Scope } from "./cancellation.js";
import { type Change, followBatches, FROM_START } from "./changes.js";
import { ClientCalls } from "./client_calls.js";
import { type ClientOptions, Connection } from "./connection.js";
import { Closed, Conflict, NotFound, Rejected, Stale, Timeout } from "./errors.js";
import { Feed } from "./feed.js";
import { currentFence, type Fence, unfenced } from "./fence.js";
import { type CallOptions, OPERATIONS, Operations, type Write } from "./generated/operations.js";
import type { Arguments, OperationName, ProposalInfo, Replies } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import type { JsonObject } from "./json.js";
import { blobOf, bytesOf, loadValue, streamOf } from "./large_values.js";
import { type CopyStorage, LocalCopy, type LocalCopyOptions } from "./local_copy.js";
import { OpenWrites } from "./open_writes.js";
import { PrivacyGuard } from "./privacy_guard.js";
import type { Basis } from "./received_versions.js";
import { type ByteSource, Uploads } from "./uploads.js";
import { encodeArguments, type Input, type Value } from "./values.js";

const READ_ATTEMPTS = 5;
const CLOSE_GRACE = 5_000;
// Without a storage, a write is stored when it is settled.
const AS_SETTLED = {
  get(this: Promise<unknown>) {
    const value = this.then(ignore);
    Object.defineProperty(this, "stored", { value });
    return value;
  },
  configurable: true,
};

// For `await using`, also where the compiler's library lacks the symbol.
declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

export interface ChangesOptions extends CallOptions {
  /** A change's cursor, or 0 to start with the current values. By default, only new changes. */
  since?: string | 0;
}

export type UpdateOptions = Pick<Arguments["put"], "token" | "ttl" | "metadata"> &
  CallOptions & {
    /** How often to try before throwing Conflict. The default is 100. */
    attempts?: number;
  };

export type PutStreamOptions = Omit<Arguments["put"], "key" | "value" | "stub"> & CallOptions;

/** A swarm that nobody has written to or joined does not exist yet, and counts as empty. */
function ignoreMissingSwarm(error: unknown): undefined {
  if (!(error instanceof NotFound)) throw error;
}

/** An update keeps the key's metadata and time to live, unless its options replace them. */
function metadataAfter(
  old: Record<string, string>,
  options: UpdateOptions,
): Record<string, string> {
  const isKept = ([name]: string[]) =>
    name === "~ttl_ms"
      ? options.ttl === undefined
      : name === "~detach" || (!options.metadata && !name!.startsWith("~"));
  return { ...Object.fromEntries(Object.entries(old).filter(isKept)), ...options.metadata };
}

function checkedDecision(proposal: ProposalInfo): ProposalInfo {
  if (proposal.applied !== false) return proposal;
  const text = `proposal '${proposal.id}' was approved, but its writes were not applied`;
  throw new Conflict(`${text}: ${proposal.not_applied}`, Object(proposal));
}

/** Reads, writes and follows a swarm without joining it. */
export class Client extends Operations {
  protected readonly connection: Connection;
  protected calls: Calls;
  /** Only an agent has them. */
  protected callerReads: CallerReads | undefined;
  protected runningHandlers = 0; // of state requests
  private readonly privacyGuard = new PrivacyGuard();
  protected readonly openWrites: OpenWrites;
  protected readonly uploads: Uploads;
  /** Work that makes further calls, which close() waits for. */
  protected readonly longWrites = new Set<Promise<unknown>>();
  private readonly lastUpdateByKey = new Map<string, Promise<unknown>>();
  private lastHeldCall: Promise<void> | undefined; // resolves when it has been started

  constructor(options: ClientOptions) {
    super();
    this.connection = new Connection(options);
    this.calls = new ClientCalls(this.connection);
    this.openWrites = new OpenWrites(
      this.connection.reportLoss,
      (quota) => this.calls.sendLast(quota),
      () => this.calls.unreachable,
    );
    this.uploads = new Uploads(this.connection);
  }

  override async call<Name extends OperationName>(
    name: Name,
    args: Arguments[Name] & CallOptions,
  ): Promise<Replies[Name]> {
    const { signal, ...others } = args ?? {};
    if (!Object.hasOwn(OPERATIONS, name)) throw new Rejected(`unknown operation '${name}'`);
    this.prepare(name, others);
    // What the call sets off, such as a rejoin, is not part of the caller's task.
    const result = unfenced(() => this.startCall(name, others, signal)) as Promise<Replies[Name]>;
    this.calls.claims?.noteCall(name, others as JsonObject, result);
    if (OPERATIONS[name].reads || ACQUIRING.has(name) || name === "sync") return await result;
    return await this.openWrites.track(writeName(name, others), result);
  }

  protected override write<Name extends OperationName>(
    name: Name,
    args: Arguments[Name] & CallOptions,
  ): Write<Replies[Name]> {
    const reply = this.call(name, args) as Write<Replies[Name]>;
    return "stored" in Object(reply) ? reply : Object.defineProperty(reply, "stored", AS_SETTLED);
  }

  /** Throws if the call cannot be made, and makes a write part of the caller's task. */
  protected prepare(name: OperationName, args: object): void {
    if ("0" in args)
      throw new Rejected(`${name} expected an object of options, not text or a list`);
    this.connection.closed.throwIfAborted();
    if (!OPERATIONS[name].reads) Object.assign(args, this.attemptArgument());
  }

  /** Reads a value, or undefined if the key is absent. T is not checked. */
  async get<T = Value>(key: string, options?: CallOptions): Promise<T | undefined> {
    const [, value] = await this.readValue(key, options);
    return value as T | undefined;
  }

  /** Streams the bytes of a text, JSON or binary value. Undefined if the key is absent. */
  async getStream(
    key: string,
    options?: CallOptions,
  ): Promise<ReadableStream<Uint8Array> | undefined> {
    return this.read(key, options, async (record) => {
      if (!record) return undefined;
      const pieces = bytesOf(this.connection, record, options?.signal);
      return streamOf(await pieces.next(), pieces, () => this.calls.received?.takeBack([record]));
    });
  }

  /** Like getStream(), but it collects the bytes. */
  async getBlob(key: string, options?: CallOptions): Promise<Blob | undefined> {
    return this.read(
      key,
      options,
      async (record) => record && blobOf(bytesOf(this.connection, record, options?.signal)),
    );
  }

  /**
   * Writes up to 1 GiB, as bytes unless `type` says otherwise. Unlike put(), it holds up no other
   * call: it takes its place in the order of calls when the upload has ended. It refers to the
   * version and the claim that the agent had at the call. After a failure, the same Blob resumes
   * its upload.
   */
  async putStream(
    key: string,
    source: ByteSource,
    { signal, ...options }: PutStreamOptions = {},
  ): Promise<Replies["put"]> {
    Object.assign(options, this.attemptArgument());
    options.token ??= options.ephemeral ? undefined : this.calls.claims?.tokenFor(key);
    const args = { ...options, key };
    const put = () =>
      this.withBasis("put", args, (basis) =>
        this.uploads.put({ ...args, value: source }, signal, async (encoded) =>
          this.runInOrder("put", await encoded, { signal, basis, held: true }),
        ),
      );
    const result = this.callerReads?.run("put", args as JsonObject, put) ?? put();
    this.longWrites.add(result);
    const reply = this.openWrites.track(key, result).finally(() => this.longWrites.delete(result));
    return reply as Promise<Replies["put"]>;
  }

  /** Reads the values of all matching keys. */
  async getAll<T = Value>(pattern = "*", options?: CallOptions): Promise<Record<string, T>> {
    const listing = await this.listRecords(pattern, options).catch(ignoreMissingSwarm);
    const records = listing?.records.filter(({ key }) => matchesKey(pattern, key)) ?? [];
    const values = [];
    let loading: JsonObject | undefined; // if that fails, it has been taken back
    try {
      for (const record of records as JsonObject[]) {
        loading = record;
        const [, value] = await this.readValue(String(record.key), options, record);
        if (value !== undefined) values.push([record.key, value]);
      }
    } catch (error) {
      this.calls.received?.takeBack((records as JsonObject[]).filter((one) => one !== loading));
      throw error;
    }
    return Object.fromEntries(values);
  }

  /**
   * Replaces a value with `change(value)`, and returns the new one. If another write gets in
   * between, `change` runs again on the newer value. Updates of one key run in call order.
   */
  update<T extends Input = Value>(
    key: string,
    change: (value: T | undefined) => T | Promise<T>,
    options: UpdateOptions = {},
  ): Promise<T> {
    const run = () => this.updateUntilCommitted(key, change, options);
    const earlier = this.lastUpdateByKey.get(key);
    // An earlier update may be waiting for the round that a handler answers.
    const result = earlier && this.runningHandlers === 0 ? earlier.then(run) : run();
    const finished = Promise.allSettled([earlier, result]).then(() => {
      if (this.lastUpdateByKey.get(key) === finished) this.lastUpdateByKey.delete(key);
    });
    this.lastUpdateByKey.set(key, finished);
    return abortable(this.openWrites.track(key, result), options.signal);
  }

  /** Follows the matching keys. The feed continues across reconnects and server restarts. */
  changes<T = Value>(pattern = "*", { since, signal }: ChangesOptions = {}): Feed<Change<T>> {
    // Asking now, and not at the first next(), includes the writes that follow this call.
    const start = since === undefined ? this.currentCursor(pattern) : Promise.resolve(`${since}`);
    start.catch(ignore);
    const { streams, closed } = this.connection;
    async function* produce(stop: AbortSignal): AsyncGenerator<Change<T>> {
      const cursor = await abortable(start, stop);
      for await (const batch of followBatches<T>(streams, pattern, cursor, stop, {
        isCurrent: since === undefined,
      }))
        yield* batch.changes;
    }
    return new Feed(produce, closed, signal);
  }

  /**
   * Returns a copy of the matching keys, once it is complete. It then follows their changes. A saved
   * copy is also returned if the server cannot be reached.
   */
  async localCopy<T = Value>(
    pattern = "*",
    options: LocalCopyOptions<T> = {},
  ): Promise<LocalCopy<T>> {
    const afterWrites = () => this.currentCursor(pattern);
    const { received } = this.calls;
    if (options.received && !received)
      throw new Rejected("a client remembers no versions; use an Agent, or if_version");
    const shown = received ? [received.shownBy(options), this.callerReads!] : [];
    const copy = new LocalCopy(
      this.connection,
      afterWrites,
      pattern,
      options,
      shown,
      this.storageOfCopy?.(pattern),
    );
    await copy.open();
    return copy;
  }

  /** Waits until a proposal closes, and returns it with its `state`. */
  async decision(proposalId: string, { signal }: CallOptions = {}): Promise<ProposalInfo> {
    const proposal = await this.proposalShow(proposalId, { signal });
    if (proposal.state !== "open") return checkedDecision(proposal);
    const key = `~proposal/${proposalId}`;
    for await (const change of this.changes<ProposalInfo>(key, { since: 0, signal }))
      if (change.value?.state !== "open") {
        const latest = await this.proposalShow(proposalId, { signal });
        if (latest.state !== "open") return checkedDecision(latest);
      }
    throw this.connection.closed.reason;
  }

  /** Waits up to 5 s for pending calls, and ends all feeds and copies. */
  async close(): Promise<void> {
    const grace = new Scope().abortAfter(CLOSE_GRACE);
    const updated = Promise.allSettled([...this.lastUpdateByKey.values(), ...this.longWrites]);
    await abortable(
      updated.then(() => this.lastHeldCall).then(() => this.calls.settled()),
      grace.signal,
    ).catch(ignore);
    grace.detach();
    this.connection.close(new Closed("the client is closed"));
  }

  /** Calls close() at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  protected storageOfCopy?(pattern: string): CopyStorage | undefined;

  /** The handle `task.agent` replaces this. */
  protected get fence(): Fence | undefined {
    return currentFence(this.connection);
  }

  private attemptArgument(): { attempt: string } | undefined {
    const attempt = this.fence?.attempt;
    return attempt ? { attempt } : undefined;
  }

  private startCall(name: OperationName, args: object, signal?: AbortSignal): Promise<JsonObject> {
    return this.privacyGuard.run(name, args, signal, (stop) => {
      stop?.throwIfAborted();
      return this.withBasis(name, args, (basis) => {
        const run = (encoded: JsonObject | Promise<JsonObject>) =>
          this.runInOrder(name, encoded, { signal: stop, basis });
        return name === "put"
          ? this.uploads.put(args as Arguments["put"], stop, run)
          : run(encodeArguments(args, OPERATIONS[name].durations));
      });
    });
  }

  private withBasis(
    name: OperationName,
    args: object,
    run: (basis?: Basis) => Promise<JsonObject>,
  ): Promise<JsonObject> {
    return this.calls.received?.withBasis(name, args as JsonObject, run) ?? run();
  }

  /** While a call waits for its arguments, later calls wait behind it. */
  private runInOrder(
    name: OperationName,
    args: JsonObject | Promise<JsonObject>,
    options: RunOptions,
  ): Promise<JsonObject> {
    if (!this.lastHeldCall && !(args instanceof Promise))
      return this.calls.run(name, args, options);
    const ready = Promise.allSettled([this.lastHeldCall, args]).then(() => args);
    const result = ready.then((all) => this.calls.run(name, all, { ...options, held: true }));
    const started = ready.catch(ignore).then(() => {
      if (this.lastHeldCall === started) this.lastHeldCall = undefined;
    });
    this.lastHeldCall = started;
    return abortable(result, options.signal);
  }

  private async findRecord(key: string, options?: CallOptions): Promise<JsonObject | undefined> {
    const record = await this.getRecord(key, options).catch(ignoreMissingSwarm);
    return record?.type === undefined ? undefined : (record as JsonObject);
  }

  /** Starts again if the value is replaced and erased before `load` has it. */
  private async read<T>(
    key: string,
    options: CallOptions | undefined,
    load: (record?: JsonObject) => Promise<T>,
    listed?: JsonObject,
  ): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const record = attempt === 1 && listed ? listed : await this.findRecord(key, options);
      try {
        return await load(record);
      } catch (error) {
        if (record) this.calls.received?.takeBack([record]);
        if (!(error instanceof Stale) || attempt >= READ_ATTEMPTS) throw error;
      }
    }
  }

  private readValue(
    key: string,
    options?: CallOptions,
    listed?: JsonObject,
  ): Promise<readonly [JsonObject | undefined, Value | undefined]> {
    const load = async (record?: JsonObject) =>
      [record, await loadValue(this.connection, record, options?.signal)] as const;
    return this.read(key, options, load, listed);
  }

  protected async currentCursor(pattern: string): Promise<string> {
    const listing = this.runInOrder(
      "list",
      { glob: pattern, limit: 1, keys_only: true },
      { internal: true },
    );
    return String((await listing.catch(ignoreMissingSwarm))?.cursor ?? FROM_START);
  }

  private async updateUntilCommitted<T extends Input>(
    key: string,
    change: (value: T | undefined) => T | Promise<T>,
    { attempts = 100, ...options }: UpdateOptions,
  ): Promise<T> {
    const { signal } = options;
    for (let attempt = 1; ; attempt++) {
      const [found, old] = await this.readValue(key, { signal });
      const record = found as Replies["get"] | undefined;
      const value = await change(old as T | undefined);
      if (value === undefined) throw new Rejected("the function of update() returned no value");
      // Without its type, a JSON string would become text.
      const type = record?.type === "json" && typeof value === "string" ? "json" : undefined;
      try {
        const { code } = await this.put(key, value, {
          ...options,
          metadata: metadataAfter(record?.metadata ?? {}, options),
          type,
          if_version: record?.version ?? 0,
        });
        if (code === "duplicate")
          throw new Timeout("the outcome of the update is no longer known", { code: "unknown" });
        return value;
      } catch (error) {
        const lostRace = error instanceof Conflict && error.reply.conflict === "version_mismatch";
        if (!lostRace || attempt >= attempts) throw error;
      }
      await backOff(Math.min(attempt, 4) - 2, signal);
    }
  }
}
