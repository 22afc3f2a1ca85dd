// Reads at the coordinator. A swarm that does not exist yet counts as empty.

import { Client, type ClientOptions, type KeyRecord, NotFound, Rejected } from "waggle-swarm";

const KEYS_PER_READ = 256;
const PREFIX_BYTES_MAX = 128;

export interface ScanOptions {
  page?: number;
  after?: string;
  reverse?: boolean;
  keys_only?: boolean;
}

export function ignoreNotFound(error: unknown): undefined {
  if (!(error instanceof NotFound)) throw error;
}

export class Connection {
  readonly client: Client;
  readonly prefix: string;

  constructor(options: ClientOptions, prefix = "langgraph/") {
    if (/^~|[*?]|^\/*$/.test(prefix) || Buffer.byteLength(prefix) > PREFIX_BYTES_MAX)
      throw new Rejected(
        `the prefix must have 1 to ${PREFIX_BYTES_MAX} bytes, no * or ?, and no leading ~; ` +
          `got ${JSON.stringify(prefix.slice(0, 200))}`,
      );
    this.prefix = prefix.replace(/\/?$/, "/");
    this.client = new Client(options);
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

  async page(
    glob: string,
    { page = 64, ...options }: ScanOptions,
  ): Promise<{ records: KeyRecord[]; more?: boolean }> {
    const listing = this.client.listRecords(glob, { ...options, limit: page });
    return (await listing.catch(ignoreNotFound)) ?? { records: [] };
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
