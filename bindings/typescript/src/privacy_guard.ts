import { Scope } from "./cancellation.js";
import { Rejected, Timeout, WaggleError } from "./errors.js";
import type { OperationName } from "./generated/types.js";
import { unknownOutcome } from "./retry.js";

const BLOCKED =
  "an earlier call with privacy settings for the entity failed; " +
  "give its privacy settings again, or empty ones to make it public";

type PresenceArguments = Partial<
  Record<"space" | "entity" | "entities" | "privacy" | "force", unknown>
>;

type Send<T> = (signal: AbortSignal | undefined) => Promise<T>;

/** The entities of a call, which may be invalid, as SPACE/ENTITY. */
export function entitiesOf({ space, entity, entities }: PresenceArguments): string[] {
  const listed = Array.isArray(entities) ? entities.map((one) => one?.entity) : [];
  const names = [entity, ...listed].flat().filter((name) => typeof name === "string");
  return names.map((name) => `${String(space)}/${name}`);
}

function isEmptyObject(value: unknown): boolean {
  return value?.constructor === Object && Object.keys(value).length === 0;
}

/**
 * Refuses the updates of an entity after a call with its privacy settings has failed. The server
 * does so too, but never learns of a call that could not be encoded or delivered.
 */
export class PrivacyGuard {
  /** By entity, the latest call that decides its privacy, until it succeeds. A failure aborts it. */
  private readonly attempts = new Map<string, AbortSignal>();

  run<T>(
    name: OperationName,
    args: PresenceArguments,
    signal: AbortSignal | undefined,
    send: Send<T>,
  ): Promise<T> {
    if (name === "presence_remove" && !args.force)
      return this.attempt(entitiesOf(args), false, () => send(signal));
    if (name !== "presence_set") return send(signal);
    if (args.privacy !== undefined && args.privacy !== null)
      return this.attempt(entitiesOf(args), !isEmptyObject(args.privacy), () => send(signal));
    return this.attempts.size === 0 ? send(signal) : this.update(entitiesOf(args), signal, send);
  }

  /** An update that is queued behind an attempt is cancelled if that fails. */
  private async update<T>(
    entities: string[],
    signal: AbortSignal | undefined,
    send: Send<T>,
  ): Promise<T> {
    const earlier = [...new Set(entities.map((one) => this.attempts.get(one)))];
    if (earlier.some((one) => one?.aborted)) throw new Rejected(BLOCKED);
    const scope = new Scope(signal, ...earlier);
    try {
      return await send(scope.signal);
    } catch (error) {
      if (signal?.aborted || !earlier.some((one) => one?.aborted && one.reason === error))
        throw error;
      // If the attempt may have taken effect, so may the update.
      const isDefinite = error instanceof WaggleError && !(error instanceof Timeout);
      throw isDefinite ? new Rejected(BLOCKED) : unknownOutcome(BLOCKED);
    } finally {
      scope.detach();
    }
  }

  private async attempt<T>(
    entities: string[],
    protects: boolean,
    send: () => Promise<T>,
  ): Promise<T> {
    const attempt = new AbortController();
    for (const entity of entities)
      if (protects || this.attempts.has(entity)) this.attempts.set(entity, attempt.signal);
    try {
      const reply = await send();
      for (const entity of entities)
        if (this.attempts.get(entity) === attempt.signal) this.attempts.delete(entity);
      return reply;
    } catch (error) {
      attempt.abort(error);
      throw error;
    }
  }
}
