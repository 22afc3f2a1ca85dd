// A server forgets an agent's claims when its membership ends. The next membership is told which of
// them the application has not released, so that it refuses the writes under them.

import { ignore } from "./cancellation.js";
import { isTemporary, WaggleError } from "./errors.js";
import type { OperationName } from "./generated/types.js";
import { matchesKey } from "./glob.js";
import type { JsonObject } from "./json.js";
import { RecentMap } from "./recent_map.js";

const CLAIMS_MAX = 10_000;

interface Held {
  token: number;
  releasing?: boolean;
}

export class HeldClaims {
  private readonly claims = new RecentMap<Held>(CLAIMS_MAX); // by pattern
  private readonly changing = new Map<Promise<unknown>, string>(); // the patterns of open calls

  /** By pattern. */
  tokens(): JsonObject {
    return Object.fromEntries([...this.claims].map(([pattern, { token }]) => [pattern, token]));
  }

  /** Takes any call when it is made. */
  noteCall(name: OperationName, { pattern }: JsonObject, result: Promise<unknown>): void {
    if (name !== "claim" && name !== "claim_release" && name !== "claim_handover") return;
    // Another caller waits for a claim that this agent holds, which changes no token yet.
    if (name === "claim" && this.claims.has(String(pattern))) return;
    this.changing.set(result, String(pattern));
    result.finally(() => this.changing.delete(result)).catch(ignore);
  }

  /** The fencing token for a write of this key, unless that depends on an unanswered call. */
  tokenFor(key: string): number | undefined {
    if ([...this.changing.values()].some((pattern) => matchesKey(pattern, key))) return undefined;
    const covering = [...this.claims].filter(
      ([pattern, held]) => !held.releasing && matchesKey(pattern, key),
    );
    return covering.length > 0 ? Math.max(...covering.map(([, held]) => held.token)) : undefined;
  }

  /** `grant` is the reply to a claim, or a claim_gained event. */
  add(grant: JsonObject): void {
    const pattern = String(grant.pattern);
    if (/^~(path|task)\//.test(pattern)) return; // it covers no ordinary keys
    this.claims.set(pattern, { token: Number(grant.token) });
  }

  /** Takes the outcome of any call. */
  note(name: OperationName, args: JsonObject, outcome: JsonObject | WaggleError): void {
    const failed = outcome instanceof WaggleError;
    if (name === "claim" && !failed) this.add(outcome);
    const ends =
      name === "claim_release" ? !isTemporary(outcome) : name === "claim_handover" && !failed;
    if (ends && this.find(args)) this.claims.delete(String(args.pattern));
  }

  /** Returns true the first time that the arguments name a claim of this agent. */
  beginRelease(args: JsonObject): boolean {
    const claim = this.find(args);
    if (!claim || claim.releasing) return false;
    return (claim.releasing = true);
  }

  isReleasing(pattern: string): boolean {
    return this.claims.get(pattern)?.releasing ?? false;
  }

  private find({ pattern, token }: JsonObject): Held | undefined {
    const claim = this.claims.get(String(pattern));
    return !token || claim?.token === Number(token) ? claim : undefined;
  }
}
