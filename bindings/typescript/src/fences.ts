// The server forgets an agent's claims when its membership ends. Writes under those claims must
// still be refused, so the tokens are also kept here until the application releases them.

import { keysOf } from "./call_order.js";
import { Denied } from "./errors.js";
import { matchesKey } from "./glob.js";
import type { JsonObject } from "./json.js";

const CLAIMS_MAX = 10_000;

function lostClaim(pattern: string): Denied {
  const text = `the claim on '${pattern}' was lost; release it or take it again first`;
  return new Denied(text, { reason: "stale_token" });
}

export class Fences {
  private readonly claims = new Map<string, { token: number; lost: boolean }>(); // by pattern

  /** `grant` is the reply to a claim, or a claim_gained event. */
  add(grant: JsonObject): void {
    const pattern = String(grant.pattern);
    if (pattern.startsWith("~path/")) return; // it covers files, not keys
    this.claims.delete(pattern);
    this.claims.set(pattern, { token: Number(grant.token), lost: false });
    if (this.claims.size > CLAIMS_MAX) this.claims.delete(this.claims.keys().next().value!);
  }

  /** Takes the arguments of a release or handover. */
  remove({ pattern, token }: JsonObject): void {
    if (token === undefined || this.claims.get(String(pattern))?.token === Number(token))
      this.claims.delete(String(pattern));
  }

  loseAll(): void {
    for (const claim of this.claims.values()) claim.lost = true;
  }

  /** Adds the token of the newest claim that covers the keys of a write. */
  apply(args: JsonObject): JsonObject {
    if (args.token !== undefined || args.task_id !== undefined) return args;
    const keys = keysOf(args);
    const takesToken = keys !== undefined && !args.ephemeral;
    let newest = 0;
    for (const [pattern, { token, lost }] of this.claims) {
      if (keys && !keys.some((key) => matchesKey(pattern, key))) continue;
      if (takesToken) newest = Math.max(newest, token);
      else if (lost) throw lostClaim(pattern);
    }
    return newest ? { ...args, token: newest } : args;
  }
}
