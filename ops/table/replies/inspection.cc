// Summaries, pages and administration.

#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view inspection_descriptions() {
  return R"(
Role = 'member'|'observer'|'client': How an agent takes part in a swarm

AgentHealth = 'healthy'|'degraded'|'critical'|'failed': An agent's health

CheckStatus = 'ok'|'warning'|'critical': The result of a health check

SwarmSample: An earlier state of a swarm
  uptime_ms integer: Uptime of the coordinator at that time
  revision integer: Latest revision
  max_lag integer: Largest number of revisions that an agent lagged by

SwarmSummaryReply: The size of a swarm. The optional counts need permission to read every key
  @reply result swarm_summary
  swarm string: Swarm name
  uptime_ms integer: Uptime of the coordinator
  revision integer: Latest revision
  keys integer: Number of keys
  agents {integer}: Number of agents, by health
  max_lag integer: Largest number of revisions that an agent lags by
  state_bytes? integer: Size of the state
  conflicts? integer: Number of parked conflicts
  tasks? integer: Number of open and dead tasks
  claims? integer: Number of held claims
  proposals? integer: Number of open proposals
  history? SwarmSample[]: With `history`, samples of the last five minutes, oldest first

Thing: Something that a finding is about
  type 'task'|'agent'|'claim'|'key'|'mailbox'|'conflict'|'proposal'|'round'|'capability': What it is
  name string: Its id, key or pattern

FindingCause = 'deadlock'|'crashed_worker'|'frozen_worker'|'dead_dependency'|'missing_capability'|'no_worker'|'starved_task'|'full_group'|'parked_conflict'|'missing_voters'|'missing_offers'|'round_timeouts'|'unread_mail'|'dead_task'|'claim_wait'|'task_wait'|'limit_reached'|'stalled_holder'|'refused_requests'|'failing_task'|'delayed_task'|'missing_reply'|'standstill'|'failing_rounds'|'unapplied_proposal'|'paused_group'|'used_budget': Why something is blocked

Finding: Something that is blocked
  cause FindingCause: Why it is blocked
  text string: The finding in words
  blocked Thing[]: The first 8 things that are blocked
  blocked_count integer: Number of blocked things; a lower bound for over 2,000 dependents
  on Thing[]: The first 8 things that they wait for
  since_ms integer: When it began, in Unix milliseconds
  age_ms integer: How long it has lasted
  advice string: What to do
  commands string[]: Shell commands for the advice

SubjectState: One fact about the subject of `why`
  type 'task'|'agent'|'claim'|'key'|'group'|'capability'|'pause': What the name stands for; `capability` if no worker meets the task's needs, `pause` if its group is paused
  text string: Its state in words

WhyReply: What is stuck
  @reply result why
  findings Finding[]: At most 5 of each cause, and 32 KiB in all
  omitted integer: Number of further findings
  short_waits integer: Number of waits that are shorter than `min_age`
  progress? 'recent'|'idle'|'none': Whether work has progressed lately, nothing is open, or neither. With `none`, the team may be stuck even without findings.
  summary? string: With `none`, since when nothing has progressed
  oldest? string[]: Up to 3 of the oldest chains of waits that no other finding explains, in words
  facts? string[]: Up to 8 delays that are no faults, such as a rate limit or a live holder's long claim
  incomplete? boolean: True if the swarm is too large to examine in full, so that causes may be missing
  restricted? boolean: True if the access rules hide keys from the caller, and so may hide causes
  rejoining? boolean: True if absent workers are not reported yet, because the coordinator has just started
  subject? SubjectState[]: The state of the subject

Page: A page of a listing
  @base
  next? string: The `after` of the next page; omitted on the last one

AgentState: An agent as the coordinator sees it
  @base
  agent string: Agent id
  role Role: Its role
  health AgentHealth: Its health
  attached boolean: Whether it has finished joining
  heard_ms_ago integer: Time since its last message
  over_limit integer: Number of its requests that a rate limit refused

AgentItem: An agent on a page
  ...AgentState
  lag integer: Number of revisions that it lags by
  connected boolean: False if it disappeared without leaving
  relay? string: Address of its relay; omitted without permission to read every key
  status? string: The status in its profile
  unread? integer: Number of its unacknowledged messages; omitted if the caller may not open its mailbox

AgentPageReply: A page of agents
  @reply result agent_page
  items AgentItem[]: The agents, the least healthy first
  ...Page

AgentHistoryReply: A page of an agent's writes
  @reply result agent_history
  writer string: The name under which the log lists its writes
  items LogEntry[]: The operations, newest first
  next? integer: The `revision` of the next page; omitted on the last one

ConflictItem: A parked conflict on a page
  conflict string: Conflict id
  key string: Key name
  sides integer: Number of competing values
  parked_ms integer: When it was parked, in Unix milliseconds

ConflictPageReply: A page of parked conflicts
  @reply result conflict_page
  items ConflictItem[]: The conflicts
  ...Page

TaskStage = 'ready'|'held'|'waits'|'later'|'done'|'dead'|'cancelled': A task's place in the queue

TaskItem: A task on a page
  id string: Task id
  title string: Short description
  state TaskStage: Its place in the queue
  held_back? 'paused'|'throttled'|'over_budget': Why this ready task does not start
  added_at? integer: When it was added, in Unix milliseconds
  priority? integer: Higher runs first; omitted if 0
  attempts? integer: Number of attempts that failed or lost their worker
  holder? string: Who holds it
  agent? string: Agent id of the holder
  group? string: Its group
  parent? string: The task that spawned it
  why? string: The beginning of its last failure, unless it is done

TaskPageReply: A page of tasks
  @reply result task_page
  items TaskItem[]: The tasks
  ...Page

TaskLinksReply: The dependencies of a task
  @reply result task_links
  stage TaskStage: Its place in the queue
  held_back? 'paused'|'throttled'|'over_budget': Why this ready task does not start
  after TaskItem[]: Tasks that must finish first
  dependents TaskItem[]: The first unfinished tasks that wait for it
  dependent_count integer: Number of those tasks
  tree_open boolean: True if it has descendants that can be cancelled, or its tree is awaited

TaskAttempt: An attempt at a task
  worker string: Who made it
  outcome 'held'|'failed'|'done'|'cancelled'|'given back'|'handed over'|'lost': How it ended; `held` while it runs
  why? string: Why it failed
  output? string: The end of the work's output; only the last failure has it
  started_ms? integer: When it started, in Unix milliseconds
  ended_ms? integer: When it ended, in Unix milliseconds

TaskAttemptsReply: The latest attempts at a task
  @reply result task_attempts
  items TaskAttempt[]: The attempts

TreeTask: A task in a tree
  ...TaskItem
  depth integer: Levels below the task that was named
  runs TaskAttempt[]: Its latest attempts, without their output
  cost number: What it has spent itself
  spent number: What it has spent together with its descendants
  budget? number: The limit for `spent`
  tasks integer: Number of its descendants, plus one
  ended_at? integer: When it ended, in Unix milliseconds
  tree_cancelled? boolean: True if its descendants were cancelled after it was done
  deleted_tasks? integer: Number of its descendants that are counted, but no longer kept
  has_result? boolean: True if it has reported a result
  result? any: That result, with `results`

TaskTreeReply: A task and its descendants
  @reply result task_tree
  tasks TreeTask[]: Each task is followed by its descendants, oldest first

ClaimItem: A held claim on a page
  pattern string: The claimed pattern or region
  holder string: Who holds it
  agent string: Agent id of the holder
  token integer: Fencing token
  ttl_ms integer: Time to live
  since_ms integer: When it last changed, in Unix milliseconds

ClaimWaiter: A queued request for a claim
  pattern string: The pattern that it asks for
  agent string: Who asks
  place integer: Its place among the overlapping requests, from 1
  waited_ms integer: How long it has waited

ClaimPageReply: A page of held claims
  @reply result claim_page
  items ClaimItem[]: The claims
  ...Page

AgentShowReply: An agent and its claims. The optional fields need a current or recent session
  @reply result agent_show
  ...AgentItem?
  agent string: Agent id
  connected boolean: Whether it has a session
  claims ClaimItem[]: The first of its claims
  claim_count integer: Number of its claims

ProposalItem: A proposal on a page
  id string: Proposal id
  title string: Short description
  state ProposalState: Its state
  by string: Agent that proposed it
  opened_at integer: When it opened, in Unix milliseconds
  applied? boolean: Whether its writes were committed

ProposalPageReply: A page of proposals
  @reply result proposal_page
  items ProposalItem[]: The proposals
  ...Page

TreeItem: A tree on a page
  tree string: Name of the tree
  nodes integer: Number of nodes
  embeddings integer: Number of embeddings
  model? string: Its embedding model

TreePageReply: A page of trees
  @reply result tree_page
  items TreeItem[]: The trees
  ...Page

NodeItem: A node in an outline
  node string: Node id
  depth integer: Its level in the outline
  children integer: Number of its children
  folded boolean: True if the outline omits them
  deleted boolean: Whether it is soft-deleted
  type string: Node type
  preview string: The start of its text

NodePageReply: A page of a tree's outline
  @reply result node_page
  path string[]: The nodes from the top level down to the requested one
  items NodeItem[]: The nodes, depth first
  ...Page

ReceiptItem: A receipt on a page
  key string: Key name
  receipt string: Identifies it among the key's receipts
  rule string: The rule that decided
  version integer: The key's resulting version
  inputs integer: Number of competing values
  decided_ms integer: Time of the decision, in Unix milliseconds
  count? integer: Number of the key's receipts, in a list of keys

ReceiptPageReply: A page of receipts
  @reply result receipt_page
  items ReceiptItem[]: The receipts
  ...Page

RoundItem: A recent sync round
  round string: Round id
  outcome RoundOutcome: How it ended
  ended_ms integer: When it ended, in Unix milliseconds
  elapsed_ms integer: Its duration
  expected integer: Number of members asked
  answered integer: Number of members that answered
  key_count integer: Number of keys
  first_key? string: The first of them
  first_asked? string: The first key or glob that it asked for; `*` for all keys

RoundListReply: Recent sync rounds
  @reply result round_list
  rounds RoundItem[]: The rounds, newest first

AgentSample: A group of agents
  count integer: Number of agents
  names string[]: The first few of them

AnswerGroup: Agents that gave the same answer in a round
  answer 'same'|'behind'|'differs'|'absent'|'offer': What they answered
  agents AgentSample: The agents
  won boolean: Whether their value was committed
  excerpt? string: The start of their value
  offered_ms? integer: Time of the latest offer, in Unix milliseconds

DecidedKey: How a round decided one key
  key string: Key name
  outcome RoundOutcome: Outcome for this key
  rule string: The rule that decided
  winner string: Agent whose offer was taken; empty if none
  version integer: The key's version after the round
  answers AnswerGroup[]: The distinct answers
  omitted_answers integer: Number of distinct answers not listed
  unused_offers UnusedOffer[]: Offers that could not be used

RoundShowReply: Who answered what in a round
  @reply result round_show
  ...RoundItem
  text string: Explanation of the outcome
  scheduled boolean: Whether a schedule started it
  dry_run boolean: True if it committed nothing by design
  missing AgentSample: Members that did not answer
  keys DecidedKey[]: The first of its keys

Space: A space of entities
  space string: Name of the space
  system '2d'|'3d'|'wgs84': Its coordinate system

PresenceSpacesReply: The spaces that have visible entities
  @reply result presence_spaces
  spaces Space[]: The spaces

KeyItem: A key or folder on a page
  key string: Key name, or a folder's prefix
  type ValueType|'folder': Type of the value
  version? integer: The key's version
  preview? string: The start of its value, as text

KeyPageReply: A page of keys and folders
  @reply result key_page
  items KeyItem[]: The keys and folders
  ...Page

KeyHistoryReply: A page of a key's versions
  @reply result key_history
  items LogEntry[]: The operations, newest first
  next? integer: The `version` of the next page; omitted on the last one
  before? KeyRecord: The record before the first item, on request
  after? KeyRecord: The record after the first item, on request

SwarmStatus: A swarm of the coordinator
  swarm string: Swarm name
  revision integer: Latest revision
  floor integer: Oldest revision from which a delta is available
  keys integer: Number of keys
  tombstones integer: Number of deleted keys still remembered
  state_bytes integer: Size of the state; 0 without permission to read every key
  agents integer: Number of agents
  open_rounds integer: Number of rounds in progress
  digest string: Hash of the state; zeros without permission to read every key
  channel string: Name of its publication channel
  shard? integer: Its shard, if there are several

RelayStatus: A relay that is connected, or was lost with agents in the last ten minutes
  name string: The name under which it was accepted
  address string: Where it listens
  connected boolean: False if it was lost
  full boolean: True if it lacked room for a client in the last minute
  agents integer: Number of its agents and commands at its last report
  since_ms integer: When it connected or was lost, in Unix milliseconds

CoordinatorState: A running coordinator
  @base
  version string: Its program version
  epoch string: Epoch of its store, or of the caller's swarm if that was moved here
  writable boolean: Whether it accepts writes
  uptime_ms integer: Its uptime
  counters {integer}: Its counters since startup
  relays? RelayStatus[]: Its relays, if it has any and the caller may read or administer every swarm

ShardStatus: A shard of a cluster
  shard integer: Shard number
  ...CoordinatorState?
  problem? string: Why it did not answer; it then has no other details

CoordinatorStatusReply: The coordinator and its swarms
  @reply result coordinator_status
  endpoint string: The address that was asked
  ...CoordinatorState
  level Level: How safely it stores commits
  swarms SwarmStatus[]: The swarms that the caller may see
  shards? ShardStatus[]: The shards, if there are several

HealthCheck: A health check
  name string: Name of the check
  category string: What it covers
  status CheckStatus: Its result
  evidence string: What was measured
  remedy string: What to do if it fails

HealthReply: The coordinator's health
  @reply result health
  status CheckStatus: The worst result
  checks HealthCheck[]: The checks

AgentProfile: How an agent describes itself
  role string: Its role in the team
  capabilities string[]: What it can do
  status string: What it is doing now

OfflineAgent: An agent that has a profile or mail but no session, such as one that only runs CLI commands
  agent string: Agent id
  profile AgentProfile: Its profile; its fields are empty if it has none
  unread? integer: Number of its unacknowledged messages, if it has any and the caller may open its mailbox

AgentInfo: An agent and its session
  ...AgentState
  cursor string: Cursor of its replica
  session string: Session id
  profile? AgentProfile: Its profile
  unread? integer: Number of its unacknowledged messages, if it has any and the caller may open its mailbox

AgentListReply: The agents of a swarm
  @reply result agent_list
  swarm string: Swarm name
  cursor string: The swarm's latest cursor
  agents AgentInfo[]: The agents
  offline? OfflineAgent[]: The other agents that have a profile or mail
  more? boolean: True if `limit` left agents out

CompactReply: What a compaction did
  @reply result compact
  swarm string: Swarm name
  floor integer: Oldest revision from which a delta is available
  forgotten integer: Number of tombstones discarded
  freed_bytes? integer: With `wait`: by how much the store shrank. Absent in memory, and for a caller who cannot read every swarm.
  store_bytes? integer: Likewise: its size now
  history_bytes? integer: Likewise: the size of the history that remains, in all swarms

SwarmDeleteReply: A deleted swarm
  @reply result swarm_delete
  swarm string: Swarm name
  deleted_keys integer: Number of keys that it had
)";
}

}  // namespace waggle::cli::replies
