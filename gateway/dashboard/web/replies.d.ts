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
  attached: boolean;
  lag: number;
  heard_ms_ago: number;
  over_limit: number;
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
}

interface TaskDetail extends Task {
  by: string;
  label?: string;
  needs?: string[];
  after?: string[];
  body?: unknown;
  result?: unknown;
  failures?: { by: string; why: string }[];
}

interface Proposal {
  id: string;
  title: string;
  state: string;
  by: string;
  opened_at: number;
}

interface ProposalDetail extends Proposal {
  body?: unknown;
  writes?: unknown;
  threshold?: number;
  timeout_ms: number;
  chosen?: string;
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
  updated_ms: number;
  attributes: Record<string, unknown>;
}

interface Version {
  revision: number;
  parent_version: number;
  op: string;
  writer: string;
  time: string;
}

interface Replies {
  whoami: { agent: string; swarm: string; authenticated: boolean; version: string };
  coordinator_status: { swarms: { swarm: string }[] };
  health: { status: string; checks: HealthCheck[] };
  metrics: Metrics;
  swarm_summary: Summary;
  agent_page: Page<Agent>;
  round_list: { rounds: Round[] };
  round_show: RoundDetail;
  get: KeyRecord;
  key_page: Page<{ key: string; type: string; preview?: string }>;
  key_history: Page<Version> & { before?: KeyRecord; after?: KeyRecord };
  conflict_page: Page<{ conflict: string; key: string; sides: number; parked_ms: number }>;
  conflict_show: Conflict;
  task_page: Page<Task>;
  task_show: TaskDetail;
  claim_page: Page<{
    pattern: string;
    holder: string;
    token: number;
    ttl_ms: number;
    since_ms: number;
  }>;
  proposal_page: Page<Proposal>;
  proposal_show: ProposalDetail;
  presence_spaces: { spaces: Space[] };
  presence_near: { entities: Entity[] };
}
