// A browser opens at most six HTTP/1.1 connections to a server, for all its tabs together. If
// streams and waits took them all, the write or release that they wait for could never be sent.

import { ignore, pause } from "./cancellation.js";

export type Release = () => void;

export const POLL_INTERVAL = 250;

const usedInThisPage = new Set<string>();

/** Web Locks span the tabs of an origin, but exist only in secure contexts. */
function tryLock(name: string): Promise<Release | undefined> {
  const lockInThisPage = () =>
    usedInThisPage.has(name)
      ? undefined
      : (usedInThisPage.add(name), () => void usedInThisPage.delete(name));
  const locks = globalThis.navigator?.locks;
  if (!locks) return Promise.resolve(lockInThisPage());
  return new Promise((resolve) => {
    const hold = (lock: Lock | null) =>
      lock ? new Promise<void>((release) => resolve(release)) : resolve(undefined);
    locks.request(name, { ifAvailable: true }, hold).catch(() => resolve(lockInThisPage()));
  });
}

/** Limits the requests that stay open. Whoever gets no slot polls instead. */
export class LongRequests {
  private overflow: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly server: { readonly origin: string },
    private readonly limit: number,
  ) {}

  async tryAcquire(): Promise<Release | undefined> {
    if (this.limit === Infinity) return ignore;
    for (let slot = 0; slot < this.limit; slot++) {
      const release = await tryLock(`waggle ${this.server.origin} ${slot}`);
      if (release) return release;
    }
    return undefined;
  }

  /** For requests that cannot poll. Without a slot, they take turns on one spare connection. */
  async run<T>(request: () => Promise<T>, closed: AbortSignal): Promise<T> {
    const release = await this.tryAcquire();
    if (release) return request().finally(release);
    const result = this.overflow.then(async () => {
      let spare: Release | undefined;
      while (!(spare = await tryLock(`waggle ${this.server.origin} spare`))) {
        closed.throwIfAborted();
        await pause(POLL_INTERVAL, closed);
      }
      return request().finally(spare);
    });
    this.overflow = result.catch(ignore);
    return result;
  }
}
