// The fields of the HTTP API's replies that the dashboard reads.

interface Page<Item> {
  items: Item[];
  next?: string | number;
}

interface TypedValue {
  type?: string;
  exists?: boolean;
  value?: unknown;
  base64?: string;
  values?: TypedValue[];
  fields?: (TypedValue & { name: unknown })[];
}

interface KeyRecord extends TypedValue {
  version?: number;
  writer?: string;
  committed_at?: string;
  ephemeral?: boolean;
  metadata?: Record<string, string>;
}

interface Summary {
  swarm: string;
  uptime_ms: number;
  revision: number;
  keys: number;
  agents: Record<string, number>;
  max_lag: number;
  state_bytes?: number;
  conflicts?: number;
  tasks?: number;
  claims?: number;
  proposals?: number;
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
}

interface HealthCheck {
  name: string;
  status: string;
  evidence: string;
  remedy?: string;
}

interface Agent {
  agent: string;
  role: string;
  health: string;
  connected: boolean;
  attached: boolean;
  lag: number;
  heard_ms_ago: number;
  over_limit: number;
}

interface Claim {
  pattern: string;
  holder: string;
  agent: string;
  token: number;
  ttl_ms: number;
  since_ms: number;
}

interface AgentDetail extends Partial<Agent> {
  agent: string;
  claims: Claim[];
  claim_count: number;
}

interface AgentSample {
  count: number;
  names: string[];
}

interface Round {
  round: string;
  outcome: string;
  ended_ms: number;
  elapsed_ms: number;
  expected: number;
  answered: number;
  key_count: number;
  first_key?: string;
}

interface Answer {
  answer: string;
  agents: AgentSample;
  won: boolean;
  excerpt?: string;
  offered_ms?: number;
}

interface DecidedKey {
  key: string;
  outcome: string;
  rule: string;
  winner: string;
  version: number;
  answers: Answer[];
  omitted_answers: number;
  unused_offers: { agent: string; text: string }[];
}

interface RoundDetail extends Round {
  text: string;
  scheduled: boolean;
  dry_run: boolean;
  missing: AgentSample;
  keys: DecidedKey[];
}

interface Side extends TypedValue {
  side: string;
  committed: boolean;
  agent: string;
  version: number;
  written_at?: string;
}

interface Conflict {
  conflict: string;
  key: string;
  kind: string;
  parked_at: string;
  state: string;
  ancestor?: TypedValue;
  sides: Side[];
}

interface Task {
  id: string;
  title: string;
  state: string;
  priority?: number;
  attempts?: number;
  holder?: string;
  agent?: string;
}

interface TaskDetail extends Task {
  version: number;
  token?: number;
  by: string;
  added_at: number;
  retry_at?: number;
  ended_at?: number;
  ended_by?: string;
  retries: number;
  needs?: string[];
  after?: string[];
  body?: unknown;
  result?: unknown;
  failures?: unknown[];
}

interface Attempt {
  worker: string;
  outcome: string;
  why?: string;
  started_ms?: number;
  ended_ms?: number;
}

interface Proposal {
  id: string;
  title: string;
  state: string;
  by: string;
  opened_at: number;
  applied?: boolean;
}

interface ProposalDetail extends Proposal {
  body?: unknown;
  writes?: unknown;
  threshold?: number;
  timeout_ms: number;
  options?: (string | { name: string; writes: unknown })[];
  chosen?: string;
  not_applied?: string;
  refused?: Record<string, string>;
  equivocators?: Record<string, unknown>;
  electorate: Record<string, { weight?: number }>;
  votes: Record<string, string | string[]>;
}

interface Space {
  space: string;
  system: "2d" | "3d" | "wgs84";
}

interface Entity {
  entity: string;
  position?: number[];
  lat?: number;
  lon?: number;
  velocity: number[];
  type: string;
  status: string;
  owner: string;
  accuracy?: number;
  predicted?: { confidence?: number };
  updated_ms: number;
  attributes: Record<string, unknown>;
}

interface Version {
  key: string;
  revision: number;
  parent_version: number;
  op: string;
  writer: string;
  time: string;
}

interface OutlineNode {
  node: string;
  depth: number;
  children: number;
  folded: boolean;
  deleted: boolean;
  type: string;
  preview: string;
}

interface TreeNode {
  node: string;
  parent: string | null;
  content: string;
  metadata: Record<string, unknown>;
  deleted: boolean;
  has_embedding: boolean;
  type?: string;
}

interface Schedule {
  name: string;
  swarm: string;
  keys: string[];
  every_ms: number;
  priority: string;
  min_offers: number;
  running: boolean;
  runs: number;
  last_run: string | null;
  last_outcome: string | null;
  text: string;
  next_run: string;
}

interface ReceiptSummary {
  key: string;
  receipt: string;
  rule: string;
  decided_ms: number;
  count?: number;
}

interface ReceiptInput extends TypedValue {
  agent: string;
  hash: string;
  committed: boolean;
  ancestor?: boolean;
  votes?: number;
}

interface Receipt {
  key: string;
  at: number;
  number: number;
  version: number;
  rule: string;
  round?: string;
  decided_at: string;
  electorate?: number;
  inputs: ReceiptInput[];
  output: string;
  hash: string;
  previous: string;
}

interface Replies {
  whoami: { agent: string; swarm: string; authenticated: boolean; version: string };
  coordinator_status: { swarms: { swarm: string }[] };
  health: { status: string; checks: HealthCheck[] };
  metrics: Metrics;
  swarm_summary: Summary;
  agent_page: Page<Agent>;
  agent_show: AgentDetail;
  agent_history: Page<Version> & { writer: string };
  round_list: { rounds: Round[] };
  round_show: RoundDetail;
  get: KeyRecord;
  key_page: Page<{ key: string; type: string; preview?: string }>;
  key_history: Page<Version> & { before?: KeyRecord; after?: KeyRecord };
  conflict_page: Page<{ conflict: string; key: string; sides: number; parked_ms: number }>;
  conflict_show: Conflict;
  task_page: Page<Task>;
  task_show: TaskDetail;
  task_links: { stage: string; after: Task[]; dependents: Task[]; dependent_count: number };
  task_attempts: { items: Attempt[] };
  claim_page: Page<Claim>;
  proposal_page: Page<Proposal>;
  proposal_show: ProposalDetail;
  presence_spaces: { spaces: Space[] };
  presence_near: { entities: Entity[] };
  tree_page: Page<{ tree: string; nodes: number; embeddings: number; model?: string }>;
  node_page: Page<OutlineNode> & { path: string[] };
  node_get: TreeNode;
  schedule_list: { schedules: Schedule[] };
  receipt_page: Page<ReceiptSummary>;
  receipt_show: Receipt;
}
