// Reads at the coordinator. A swarm that does not exist yet counts as empty.

import { type Arguments, type CallOptions, Client, type ClientOptions, Denied } from "waggle-swarm";
import { type KeyRecord, NotFound, type OperationName, Rejected, type Replies } from "waggle-swarm";
import { type JsonObject, Stale, Timeout, Unsupported } from "waggle-swarm";

const KEYS_PER_READ = 256;
const PREFIX_BYTES_MAX = 128;
const REPEATABLE = /^(get|list|log|changes|claim|claim_renew|claim_release)$/;
const SILENCE = /^no answer within \d+ ms(;|$)/; // a full swarm would have given an answer
const PROBES = 32; // as many connections as a saver uses at once
const PROBE_TIMEOUT = 1_000;

export type Keys = Iterable<string> | AsyncIterable<string>;

export interface ScanOptions {
  page?: number;
  after?: string;
  reverse?: boolean;
  keys_only?: boolean;
}

export function ignoreNotFound(error: unknown): undefined {
  if (!(error instanceof NotFound)) throw error;
}

/** Repeats a call once if a proxy may have stalled the connections that were open. */
export class RepeatingClient extends Client {
  private readonly urls: string[];
  private probing: Promise<unknown> | undefined;

  /** It serves the graphs of many tasks, whose threads have claims of their own. */
  protected override get fence(): undefined {
    return undefined;
  }

  constructor(options: ClientOptions) {
    super(options);
    this.urls = [options.url].flat();
  }

  override async call<Name extends OperationName>(
    name: Name,
    args: Arguments[Name] & CallOptions,
  ): Promise<Replies[Name]> {
    try {
      return await super.call(name, args);
    } catch (error) {
      if (!(error instanceof Timeout && SILENCE.test(error.message))) throw error;
      await (this.probing ??= this.dropStalled().finally(() => (this.probing = undefined)));
      // A commit with dependencies is safe to repeat, because its late twin conflicts or changes
      // nothing.
      if (!REPEATABLE.test(name) && !Object(args).depends_on) throw error;
      return super.call(name, args).catch((second) => {
        // These would hide that the first may have taken effect.
        throw second instanceof Denied || second?.code === "unavailable" ? error : second;
      });
    }
  }

  /** fetch() hides its pool, but it closes the connection of a request that is aborted. */
  private dropStalled(): Promise<unknown> {
    const probe = async (url: string) => {
      const signal = AbortSignal.timeout(PROBE_TIMEOUT);
      const health = `${url.replace(/\/$/, "")}/healthz`;
      await (await fetch(health, { signal, redirect: "manual" })).text();
    };
    return Promise.allSettled(this.urls.flatMap((url) => Array(PROBES).fill(url).map(probe)));
  }
}

export class Connection {
  readonly client: Client;
  readonly prefix: string;
  private canDetach = true;

  constructor(options: ClientOptions, prefix = "langgraph/") {
    if (/^~|[*?]|^\/*$/.test(prefix) || Buffer.byteLength(prefix) > PREFIX_BYTES_MAX)
      throw new Rejected(
        `the prefix must have 1 to ${PREFIX_BYTES_MAX} bytes, no * or ?, and no leading ~; ` +
          `got ${JSON.stringify(prefix.slice(0, 200))}`,
      );
    this.prefix = prefix.replace(/\/?$/, "/");
    this.client = new RepeatingClient(options);
  }

  /** Gives `write` the puts with detached values, or as they are once a policy refuses that. */
  async detaching<T>(puts: JsonObject[], write: (puts: JsonObject[]) => Promise<T>): Promise<T> {
    try {
      if (this.canDetach) return await write(puts.map((put) => ({ ...put, detach: true })));
    } catch (error) {
      if (!(error instanceof Rejected && /cannot hold a detached value/.test(error.message)))
        throw error;
      this.canDetach = false;
    }
    return write(puts);
  }

  /** A record for each key. */
  async read(keys: string[]): Promise<KeyRecord[]> {
    const records: KeyRecord[] = [];
    for (let start = 0; start < keys.length; start += KEYS_PER_READ) {
      const some = keys.slice(start, start + KEYS_PER_READ);
      const reply = await this.client.call("get", { keys: some }).catch(ignoreNotFound);
      records.push(...(reply?.records ?? some.map((key) => ({ key, exists: false }))));
    }
    return records;
  }

  /** The version of each key, or 0 if it is absent. */
  async versions(...keys: string[]): Promise<number[]> {
    return (await this.read(keys)).map(versionOf);
  }

  /** Who last wrote or deleted the key, if that is still known. */
  async lastWriter(key: string): Promise<string | undefined> {
    function unknown(error: unknown): undefined {
      if (![NotFound, Stale, Denied].some((one) => error instanceof one)) throw error;
    }
    try {
      return (await this.client.call("log", { key })).operations.at(-1)?.writer;
    } catch (error) {
      if (!(error instanceof Unsupported)) return unknown(error);
    }
    // An in-memory coordinator has only tombstones. The lowest floor that works is this swarm's.
    const status = await this.client.call("coordinator_status", {}).catch(unknown);
    for (const since of new Set(status?.swarms.map((one) => one.floor).sort((a, b) => a - b))) {
      const args = { since: since || 1, prefix: key };
      const delta = await this.client.call("changes", args).catch(unknown);
      if (delta) return delta.changes.find((one) => one.key === key)?.writer;
    }
    return undefined;
  }

  async page(glob: string, { page = 64, ...options }: ScanOptions) {
    const listing = this.client.listRecords(glob, { ...options, limit: page });
    return (await listing.catch(ignoreNotFound)) ?? { records: [], more: false };
  }

  async *scan(glob: string, options: ScanOptions = {}): AsyncGenerator<KeyRecord> {
    for (let { after } = options; ;) {
      const { records, more } = await this.page(glob, { ...options, after });
      yield* records;
      if (!more) return;
      after = records.at(-1)!.key;
    }
  }

  async *keys(glob: string, options: ScanOptions = {}): AsyncGenerator<string> {
    for await (const { key } of this.scan(glob, { page: 1024, ...options, keys_only: true }))
      yield key;
  }
}

export function versionOf(record: KeyRecord): number {
  return record.exists ? record.version! : 0;
}
