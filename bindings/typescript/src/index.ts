/// <reference lib="es2022" preserve="true" />

// The public interface. docs/clients/typescript.md describes it.

export { Agent } from "./agent.js";
export type {
  AgentOptions,
  Claimed,
  HoldOptions,
  TaskOptions,
  WatchEvent,
  WorkOptions,
} from "./agent.js";
export type { Outcome } from "./attempt.js";
export type { Change } from "./changes.js";
export type { Claim, Task } from "./claims.js";
export {
  type ChangesOptions,
  Client,
  type PutStreamOptions,
  type UpdateOptions,
} from "./client.js";
export type { ClientOptions } from "./connection.js";
export {
  Conflict,
  Denied,
  MayHaveHappened,
  NotFound,
  Overloaded,
  PermanentFailure,
  Rejected,
  RoundFailed,
  Stale,
  Throttled,
  Timeout,
  Unavailable,
  Unsupported,
  WaggleError,
} from "./errors.js";
export type { AgentEvent } from "./events.js";
export type { Feed } from "./feed.js";
export { unfenced } from "./fence.js";
export type { CallOptions, Write } from "./generated/operations.js";
export * from "./generated/types.js";
export type { Json, JsonObject } from "./json.js";
export type { CopiedRecord, LocalCopy, LocalCopyOptions } from "./local_copy.js";
export type { Offer, Offers, StateRequest } from "./offers.js";
export type { RefusedWrite } from "./refused_writes.js";
export type { SharedText, SharedTextOptions } from "./shared_text.js";
export type { SpawnOptions } from "./task_calls.js";
export type { ByteSource } from "./uploads.js";
export { type Duration, type Input, millis, type Value, valueOf } from "./values.js";
export type { Ballot, ProposalHandler } from "./voter.js";
export { HeldBack, type Outcomes } from "./worker_pool.js";
