// The request and the answer of a state-request handler.

import { abortable, ignore, Scope } from "./cancellation.js";
import { NotFound, Rejected } from "./errors.js";
import type { OfferInput, StateRequestEvent } from "./generated/types.js";
import type { JsonObject } from "./json.js";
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

export function encodeOffers(offers: Offers): JsonObject[] {
  if (offers && typeof offers !== "object")
    throw new Rejected(
      `onStateRequest must return offers or values by key, not a ${typeof offers}`,
    );
  const list = Array.isArray(offers) ? offers : keyedValues(offers ?? {});
  return list.map((offer) => encodeArguments(offer));
}

/** If the handler fails or its offers are invalid, this tells the round not to wait, and throws. */
export async function answerStateRequest(
  { request_id, keys, deadline_millis: remaining }: StateRequestEvent,
  handler: (request: StateRequest) => Offers | Promise<Offers>,
  calls: MemberCalls,
  ended: AbortSignal,
): Promise<void> {
  const round = new Scope(ended).abortAfter(remaining);
  const { signal } = round;
  try {
    const offers = encodeOffers(
      await abortable(Promise.resolve(handler({ keys, remaining, signal })), signal),
    );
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
