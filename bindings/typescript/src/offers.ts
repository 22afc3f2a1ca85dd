// The request and the answer of a state-request handler.

import { abortable, ignore, Scope } from "./cancellation.js";
import { NotFound, Rejected } from "./errors.js";
import type { OfferInput, StateRequestEvent } from "./generated/types.js";
import { isPlainKey, matchesKey } from "./glob.js";
import { type JsonObject, toJson } from "./json.js";
import type { MemberCalls } from "./member_calls.js";
import { encodeArguments, type Input, keyedValues } from "./values.js";

export interface StateRequest {
  /** Keys or globs. Offers for other keys are ignored. */
  keys: string[];
  /** Milliseconds until the round stops waiting. */
  remaining: number;
  /** Aborted when an answer would be too late. */
  signal: AbortSignal;
}

/** An agent's local value. A counter offer is its own running total. */
export type Offer = Omit<OfferInput, "value" | "timestamp"> & {
  value: Input;
  timestamp?: Date | string;
};

/** Offers, or values by key. */
export type Offers = readonly Offer[] | { readonly [key: string]: Input } | undefined;

/** Matches the server's warning about an invalid offer for a key that the round asked for. */
export const INVALID_OFFER = /state-request handler (was left out|failed: offer)/;
const ENVELOPE_BYTES = 200; // of the request around the offers
const OFFER_LEVELS = 61; // the server's limit on nesting, less the request around an offer

function isDeeperThan(levels: number, value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((inner) => isDeeperThan(levels - 1, inner));
}

function invalidOffer(key: unknown, cause: string): JsonObject {
  return {
    key: typeof key === "string" ? key.toWellFormed() : null,
    conversion_error: cause.toWellFormed(),
  };
}

/** Replaces the largest offers until the rest fit in one request. */
function fitted(offers: JsonObject[], bodyBytes: number): JsonObject[] {
  const bytesOf = (data: unknown) => new TextEncoder().encode(toJson(data)).length;
  let excess = bytesOf(offers) + ENVELOPE_BYTES - bodyBytes;
  if (excess <= 0) return offers;
  const sizes = offers.map((offer, index) => ({ key: offer.key, index, bytes: bytesOf(offer) }));
  for (const { key, index, bytes } of sizes.sort((a, b) => b.bytes - a.bytes)) {
    offers[index] = invalidOffer(
      key,
      `its ${bytes} bytes do not fit in the answer (http.body_bytes)`,
    );
    excess -= bytes - bytesOf(offers[index]);
    if (excess <= 0) return offers;
  }
  throw new Rejected(`the offers exceed ${bodyBytes} bytes (http.body_bytes); sync fewer keys`);
}

/** Leaves out the offers for other keys. One that cannot be encoded is replaced by the cause. */
export function encodeOffers(offers: Offers, keys: string[] = ["*"]): JsonObject[] {
  if (offers && typeof offers !== "object")
    throw new Rejected(
      `onStateRequest must return offers or values by key, not a ${typeof offers}`,
    );
  const list = Array.isArray(offers) ? offers : keyedValues(offers ?? {});
  const [named, globs] = [new Set(keys), keys.filter((key) => !isPlainKey(key))];
  const isAsked = (key: string) => named.has(key) || globs.some((glob) => matchesKey(glob, key));
  return list.flatMap<JsonObject>((offer) => {
    if (typeof offer?.key === "string" && !isAsked(offer.key)) return [];
    try {
      const encoded = encodeArguments(offer);
      if (isDeeperThan(OFFER_LEVELS, encoded)) throw new Rejected("it is nested too deeply");
      return encoded;
    } catch (error) {
      return invalidOffer(offer?.key, error instanceof Error ? error.message : String(error));
    }
  });
}

/** If the handler fails, this tells the round not to wait, and throws. */
export async function answerStateRequest(
  { request_id, keys, deadline_millis: remaining }: StateRequestEvent,
  handler: (request: StateRequest) => Offers | Promise<Offers>,
  calls: MemberCalls,
  ended: AbortSignal,
  bodyBytes: number,
): Promise<void> {
  const round = new Scope(ended).abortAfter(remaining);
  const { signal } = round;
  try {
    const report = await abortable(Promise.resolve(handler({ keys, remaining, signal })), signal);
    const offers = fitted(encodeOffers(report, keys), bodyBytes);
    const concerned = [...keys, ...offers.map(({ key }) => String(key))];
    await calls.answer({ request_id, offers }, signal, concerned).catch((error) => {
      if (!(error instanceof NotFound)) throw error; // otherwise the round has stopped waiting
    });
  } catch (error) {
    if (signal.aborted) return;
    calls.answer({ request_id, failed: true }, ended).catch(ignore);
    throw error;
  } finally {
    round.detach();
  }
}
