// The HTTP API's replies, taken from the types that are generated for the TypeScript client.

import type * as api from "../../../bindings/typescript/src/generated/types.js";

/** The dashboard uses JSON.parse, which makes no bigints. It assumes nothing about user values. */
type Parsed<T> = bigint | boolean | string extends T ? unknown : WithoutBigints<T>;
type WithoutBigints<T> = T extends bigint ? never : { [Name in keyof T]: Parsed<T[Name]> };

declare global {
  interface Replies extends Parsed<api.Replies> {
    whoami: { agent: string; swarm: string; authenticated: boolean; version: string };
    metrics: Metrics;
    // These fields are optional only in calls that the dashboard does not make.
    presence_near: { entities: Entity[] };
    proposal_show: ProposalDetail;
  }

  interface Page<Item> {
    items: Item[];
    next?: string | number;
  }

  interface TypedValue {
    type?: string;
    exists?: boolean;
    value?: unknown;
    base64?: string;
    size?: number;
    hash?: string;
    stub?: string;
    values?: TypedValue[];
    fields?: (TypedValue & { name: unknown })[];
  }

  interface Metric {
    name: string;
    labels: Record<string, string>;
    value?: number;
    count?: number;
    buckets?: [number, number][];
  }

  interface Metrics {
    time_ms: number;
    metrics: Metric[];
    history?: Metrics[];
  }

  type KeyRecord = Parsed<api.GetReply>;
  type SwarmSample = Parsed<api.SwarmSample>;
  type Summary = Parsed<api.SwarmSummaryReply>;
  type HealthCheck = Parsed<api.HealthCheck>;
  type Claim = Parsed<api.ClaimItem>;
  type AgentDetail = Parsed<api.AgentShowReply>;
  type AgentSample = Parsed<api.AgentSample>;
  type Round = Parsed<api.RoundItem>;
  type Answer = Parsed<api.AnswerGroup>;
  type DecidedKey = Parsed<api.DecidedKey>;
  type RoundDetail = Parsed<api.RoundShowReply>;
  type Side = Parsed<api.ConflictSide>;
  type Conflict = Parsed<api.ConflictInfo>;
  type Task = Parsed<api.TaskItem>;
  type TaskDetail = Parsed<api.TaskInfo>;
  type TreeTask = Parsed<api.TreeTask>;
  type Attempt = Parsed<api.TaskAttempt>;
  type Proposal = Parsed<api.ProposalItem>;
  type ProposalDetail = Parsed<api.ProposalInfo & Required<Pick<api.ProposalInfo, "votes">>>;
  type Space = Parsed<api.Space>;
  type Entity = Parsed<api.Entity>;
  type TreeNode = Parsed<api.TreeNode>;
  type Schedule = Parsed<api.Schedule>;
  type ReceiptSummary = Parsed<api.ReceiptItem>;
  type ReceiptInput = Parsed<api.ReceiptInput>;
  type Receipt = Parsed<api.Receipt>;
}
