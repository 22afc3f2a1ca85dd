// A request that is safe to repeat cannot tell a stalled connection from a slow one. So it stays
// open while repeats are tried beside it.

import { backOff, pause, Scope } from "./cancellation.js";
import { isTemporary } from "./errors.js";
import type { JsonObject } from "./json.js";
import type { Request, Transport } from "./transport.js";

const SLOW_UPLOAD = 64; // bytes per millisecond

export interface Hedging {
  /** Milliseconds of silence until the first repeat, and until the request fails. */
  repeatAfter: number;
  failAfter: number;
  signal?: AbortSignal;
}

/** `make` is called for each attempt. The first answer counts. */
export function sendHedged(
  server: Transport,
  make: () => Request,
  { repeatAfter, failAfter, signal }: Hedging,
): Promise<JsonObject> {
  const first = make();
  const upload = typeof first.body === "string" ? first.body.length / SLOW_UPLOAD : 0;
  const scope = new Scope(signal);
  let heardAt = performance.now() + upload;
  const onData = () => (heardAt = performance.now());
  const repeat = async () => {
    for (let failures = 1; ; failures++) {
      while (!scope.signal.aborted && performance.now() < heardAt + repeatAfter)
        await pause(heardAt + repeatAfter - performance.now(), scope.signal);
      scope.signal.throwIfAborted();
      try {
        const patience = failures * repeatAfter + upload;
        return await server.exchange({ ...make(), patience }, scope.signal);
      } catch (error) {
        if (!isTemporary(error)) throw error;
      }
      await backOff(failures, scope.signal);
    }
  };
  const original = server.exchange(
    { ...first, patience: failAfter + upload, onData },
    scope.signal,
  );
  return Promise.race([original, repeat()]).finally(() => scope.abort(null));
}
