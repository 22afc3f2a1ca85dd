// The request and the answer of a state-request handler.

import { Rejected } from "./errors.js";
import type { OfferInput } from "./generated/types.js";
import type { JsonObject } from "./json.js";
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
