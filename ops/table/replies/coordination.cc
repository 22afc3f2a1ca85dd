// Sync rounds, claims, tasks, proposals, conflicts and receipts.

#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view coordination_descriptions() {
  return R"(
RoundOutcome = 'resolved'|'unchanged'|'moved'|'no_quorum'|'no_agents'|'timeout'|'partial'|'parked'|
    'rejected': How a sync round ended, or what it did with one key

OfferReply: Confirms that an offer was stored or withdrawn
  @reply offered offer
  @reply withdrawn withdraw
  key string: Key name

UnusedOffer: An offer that a round could not use
  agent string: Agent that made it
  reason? string: Why it was not used
  text string: Explanation for people

RoundKey: What a round did with one key. A dry run adds the value that it would write, up to 4 KiB
  key string: Key name
  outcome RoundOutcome: Outcome for this key
  strategy string: Resolution strategy
  version integer: The key's version after the round
  winner? string: Agent whose offer was taken
  offers integer: Number of offers
  same integer: Number of agents that had the committed value
  behind integer: Number of agents that had an older version
  absent integer: Number of agents that lacked the key
  differs integer: Number of agents that had another value
  unused? integer: Number of offers that could not be used
  unused_offers? UnusedOffer[]: Some of those offers
  reason? string: Why the first of them was not used
  text? string: A remark for people, for example that an agent's total fell
  ...TypedValue?

SyncReply: The report of a sync round
  @reply synced sync
  outcome RoundOutcome: The worst outcome of its keys
  code Code: `committed` unless the request itself failed
  text? string: Explanation for people
  round string: Round id
  revision integer: Latest revision after the round
  expected integer: Number of members asked
  answered string[]: Members that answered
  missing string[]: Members that did not answer
  failed? string[]: Those of them whose state-request handler failed
  late string[]: Members that answered the second request
  more_answered? integer: Number of members that `answered` leaves out, in a very large round
  more_missing? integer: Number of members that `missing` leaves out, in a very large round
  more_late? integer: Number of members that `late` leaves out, in a very large round
  more_failed? integer: Number of members that `failed` leaves out, in a very large round
  elapsed_ms integer: Duration of the round
  keys RoundKey[]: The result for each key

Schedule: A periodic sync round or a recurring task
  name string: Name of the schedule
  swarm string: Its swarm
  keys string[]: Keys or globs to synchronize; none for a task
  every_ms integer: Interval, or 0 with a cron expression
  cron string|null: Cron expression
  time_zone string|null: Time zone of that expression
  time_zone_version string|null: Version of the database that the coordinator has that zone from
  task_title string|null: Title of the task that it adds instead of running a round
  overlap boolean: Whether it adds a task while an earlier one is open
  priority 'normal'|'high'|'critical': Priority of its rounds
  min_offers integer: Number of offers that a round waits for
  source 'configuration'|'added': Where it is defined
  paused boolean: Whether it skips its due times until it is resumed
  stalled boolean: Whether it skips them for a task that has been open for an hour or more
  running boolean: Whether a round is in progress
  runs integer: Number of completed runs
  last_run string|null: Timestamp of the last run
  last_outcome string|null: A round's outcome, a task's (added, skipped, refused), or suspended
  text string: Explanation of that outcome
  next_run string|null: Timestamp of the next run; null if the coordinator lacks its time zone

ScheduleListReply: The periodic sync rounds and recurring tasks
  @reply result schedule_list
  schedules Schedule[]: The schedules
  text? string: Says why some are left out: there are over 1,000, or permission is missing

ScheduleWriteReply: The result of changing or running a schedule
  @reply settled schedule_add schedule_remove schedule_pause schedule_resume schedule_run
  ...WriteReply

ClaimReply: The result of changing a claim
  @reply claim_renewed claim_renew
  @reply claim_released claim_release presence_release
  @reply claim_handed_over claim_handover
  pattern string: The claimed pattern or region
  ok boolean: Whether the request succeeded
  code Code: Result code
  reason? string: Detail of the result code
  text? string: Explanation for people
  token? integer: Fencing token
  ttl_ms? integer: Time to live
  checkpoint? RegisterValue: Progress stored with the claim
  task_id? string: Id of the task, if the claim is on one
  task? TaskRecord: That task
  cause? ClaimEndCause: Why the token is no longer valid
  held_back? boolean: True if tasks are ready, and `text` says why this worker got none

GrantReply: A granted claim
  @reply claimed claim presence_claim
  ...ClaimReply
  token integer: Fencing token
  ttl_ms integer: Time to live
  granted@agent boolean: False if an earlier call by the same caller already holds the claim

DependencyOutcome: What became of a dependency of an `always` task
  state 'done'|'dead'|'cancelled'|'blocked'|'open': `open` only in a repeated grant, after a retry
  why? string: The last failure of a dead task, or the dead task that a blocked one waits for

TaskGrantReply: A claimed task
  @reply claimed task_claim
  ...GrantReply
  task_id string: Task id
  task TaskRecord: The task
  attempt integer: Number of this attempt, from 1
  fence string: As the argument `attempt`, it fences a write by this attempt
  outcomes? {DependencyOutcome}: For an `always` task, those of its readable dependencies, by id
  results? {any}: Results of the tasks that it waited for, by id
  results_omitted? string[]: Those whose results are too large to include, or not readable
  prefetched? integer: Number of further tasks that the agent has prefetched with this one
  ready? integer: Set if further tasks are ready for this agent, to at least their number

ClaimHolder: Who holds a claim
  @base
  holder string: The holding agent
  label? string: Name that the holder gave for listings
  token integer: Fencing token

ClaimInfo: A held claim, or an ended one that left a checkpoint or whose worker is stopping
  pattern string: The claimed pattern or region
  held boolean: Whether it is held
  ...ClaimHolder?
  ttl_ms? integer: Time to live
  part_of? string: The pattern of the claim that holds this path together with others
  ended? string: How it ended
  since string: Timestamp of its last change
  checkpoint? RegisterValue: Progress stored with the claim

ClaimListReply: Claims and stored checkpoints
  @reply result claim_list
  claims ClaimInfo[]: The matching claims
  waiters? ClaimWaiter[]: The queued requests, oldest first; omitted if there are none

BlockedPath: A file that another agent has claimed
  path string: Path from the repository's root
  pattern string: The claim that covers it
  ...ClaimHolder

GuardReply: Whether files may be changed
  @reply result guard_check
  ok boolean: False if another agent has claimed one of them
  blocked BlockedPath[]: The claimed files

TaskFailure: A failed attempt at a task
  by string: Agent that made the attempt
  at integer: When it failed, in Unix milliseconds
  why string: The reported reason
  output? string: The end of the work's output; only the last failure has it
  throttled? boolean: True if the worker was throttled, which used no attempt
  repeats? integer: Number of throttled attempts just before it
  token? integer: Fencing token of the attempt
  started_at? integer: When it started, in Unix milliseconds
  lost? boolean: True if its claim expired or its worker was lost

TaskStep: A step that an attempt has stored
  result? any: What it returned
  started? string: Without a result: the id of a run that must not be repeated

TaskRecord: A task as it is stored
  title string: Short description
  body? any: Details
  needs? string[]: Capabilities that a worker must have
  priority? integer: Higher runs first; omitted if 0
  after? string[]: Tasks that must finish first
  after_tree? string[]: Tasks that must finish first with all their descendants
  always? boolean: True if it also runs when those are dead, cancelled or blocked
  retries integer: Maximum number of retries
  backoff_ms integer: Delay before the first retry
  deadline_ms? integer: Time limit of each attempt
  not_before? integer: Earliest start, in Unix milliseconds
  expires_at? integer: From then on no attempt starts, in Unix milliseconds
  group? string: Group that shares a concurrency or rate limit
  concurrency? integer: Number of the group's tasks that may run at once; 10000 if it gave only a rate
  rate? string: Most starts in the group per time, such as `60/m`; stated, or kept from its group
  traceparent? string: W3C trace context of whoever added it
  parent? string: The task that spawned it
  fair? string: The customer, whose tasks take turns with those of others
  budget? number: What it may spend together with its descendants
  by string: Agent that added it
  added_at integer: When it was added, in Unix milliseconds
  added integer: Revision at which it was added
  state 'open'|'done'|'dead'|'cancelled': Its state
  attempts? integer: Number of attempts that failed or lost their worker
  failures? TaskFailure[]: The last five failures
  stops? TaskFailure[]: The last five runs cancelled, given back, handed over or lost without a failure
  reported_under? integer: Fencing token of the last report that it is done or failed
  retry_at? integer: Earliest time of the next attempt, in Unix milliseconds
  retry_after_ms? integer: Delay that the last failure asked for
  ended_at? integer: When it ended, in Unix milliseconds
  ended_by? string: Agent that ended it
  result? any: The reported result
  started_at? integer: When the attempt that completed it started, in Unix milliseconds
  steps? {TaskStep}: Its stored steps by name, until it is done or cancelled
  cost? number: What it has spent itself
  charges? {integer}: The last `number` of a charge, by the token of the attempt
  tree_cancelled? boolean: True if its descendants were cancelled after it was done
  deleted_tasks? integer: Number of its descendants that are no longer kept
  deleted_cost? number: What those have spent

TaskInfo: A task and its holder
  @reply result task_show
  id string: Task id
  version integer: Version of its record
  stage? TaskStage: Its place in the queue
  held_back? 'paused'|'throttled'|'over_budget': Why this ready task does not start
  ...ClaimHolder?
  ...TaskRecord

TaskListReply: Tasks, by default the most urgent first
  @reply result task_list
  tasks TaskInfo[]: The tasks

TaskGroup: A group of tasks
  group string: Its name
  state 'paused'|'throttled'|'full'|'open': The first that applies; `throttled` is by a rate or a worker's report
  running integer: Tasks that are held, or are being stopped
  waiting integer: Its other open tasks
  concurrency? integer: Number of tasks that may run at once
  rates string[]: Its rate limits
  limited? boolean: True if `task_limit` has set limits
  next_start_at? integer: When its pause or throttling ends, in Unix milliseconds

TaskGroupsReply: Groups, by name
  @reply result task_groups
  groups TaskGroup[]: The groups

TaskWorker: A process that holds tasks or asks for them
  worker string: Its agent, or the label of its claims
  state 'busy'|'waiting'|'idle'|'draining'|'lost': `idle` has no request open, and `lost` holds tasks without a connection
  can string[]: The capabilities that it has declared; unknown after a restart until it asks again
  of string[]: The globs of the ids that it asks for
  waits boolean: Whether it waits for a task
  holds string[]: Up to 20 of its tasks
  held_count integer: Number of its tasks

TaskWorkersReply: The workers
  @reply result task_workers
  workers TaskWorker[]: The workers

TaskCountsReply: The number of tasks in each stage
  @reply result task_counts
  waits integer: Waiting for a dependency
  ready integer: Available to workers, or held back by their group
  held integer: Claimed by a worker
  later integer: Waiting for a retry or a start time
  dead integer: Out of retries
  restricted? boolean: True if there may be tasks that the caller may not read

TaskCancelAllReply: The tasks that were cancelled
  @reply result task_cancel_all
  cancelled string[]: Their ids, newest first; without dependents that the filters do not match

TaskGroupWriteReply: The result of pausing, resuming or limiting a group
  @reply settled task_pause task_resume task_limit
  ...WriteReply

TaskRetryAllReply: The dead tasks that are back in the queue
  @reply result task_retry_all
  retried string[]: Their ids, oldest first

TaskResult: A task that has ended, or that cannot start
  id string: Task id
  state 'open'|'done'|'dead'|'cancelled': Its state; `open` only with `blocked_by`
  result? any: The reported result
  why? string: The last failure of a dead task
  blocked_by? string: The dead task that it waits for; `(hidden)` if the caller may not read it
  spent? number: With `tree`: what it has spent together with its descendants

TaskWaitReply: The results of tasks. After a timeout, `pending` names those that are still open
  @reply tasks task_wait
  tasks TaskResult[]: The tasks, in the given order
  all_done boolean: Whether every task is done

TaskWriteReply: The result of adding or changing a task
  @reply settled task_add task_done task_fail task_retry task_change task_cancel task_charge task_budget task_set_step
  ...WriteReply
  id@client string: Task id
  task_id?@agent string: Task id; JSON lines have it in `queued`
  attempt_end? 'done'|'failed'|'throttled'|'cancelled'|'timed out'|'lost'|'given back': If a `final` report is refused: how the attempt has ended instead

TaskSpawnReply: The result of spawning a task. `changed` is false if the child was there already
  @reply settled task_spawn
  ...WriteReply
  id@client string: The child's id
  task_id string: The child's id

KeyWrite: A value that a proposal or a completed task writes
  key string: Key name
  value any: Value to store
  if_version? integer: Write only if the key has this version

ProposalOption: An option with the values that it writes if it wins
  name string: Name of the option
  writes KeyWrite[]: Values to write

Voter: A member of an electorate
  weight? number: Weight of its vote; omitted if 1
  label? string: Its group

Vote = string|string[]: `for`, `against` or `abstain`, or the acceptable options; in a runoff, the best first

SignedVote: A vote with its proof
  vote string: The vote
  incarnation string: With `seq`, identifies the voter's write
  seq integer: Sequence number of that write
  signature string: Signature, in hexadecimal
  metadata? {string}: Signed metadata

Tally: The weights of the votes on a closed proposal
  all number: The whole electorate
  for? number: Votes in favor
  against? number: Votes against
  abstain number: Abstentions
  missing number: Voters that did not vote
  groups? integer: Number of groups in favor
  options? {number}: Score of each option
  runoff? {number}: Scores of the two finalists

ProposalState = 'open'|'approved'|'rejected'|'no_quorum'|'timeout'|'cancelled'|'superseded': The
    state of a proposal

ProposalInfo: A proposal with its votes and outcome
  @reply result proposal_show
  id string: Proposal id
  version integer: Version of its record
  title string: Short description
  body? any: Details
  state ProposalState: Its state
  by string: Agent that proposed it
  opened_at integer: When it opened, in Unix milliseconds
  timeout_ms integer: Voting period
  electorate {Voter}: The voters, by agent
  roles? string[]: Roles that selected the electorate
  area? string: Region that selected the electorate
  threshold? number: Share of the vote needed for approval
  of? 'electorate'|'cast': What the threshold applies to
  algorithm? string: Custom voting algorithm, instead of a threshold
  participation? number: Minimum turnout
  groups? integer: Number of groups that must approve
  cap? number: Maximum share of the vote for one group
  byzantine? integer: Number of faulty voters tolerated
  changes boolean: Whether voters can change their votes
  writes? KeyWrite[]: Values to write on approval
  options? OptionEntry[]: Options to choose between
  method? 'approval'|'runoff': How an option is chosen
  supersedes? string: The earlier proposal that it closed
  depends_on? {integer}: The versions that these keys must have when it is approved
  votes? {Vote}: Votes by agent; a list omits them while the proposal is open
  reasons? {string}: Reasons for the votes, by agent
  refused? {string}: Why a vote was not counted, by agent
  signed_votes? {SignedVote}: Proof of each vote
  equivocators? {SignedVote[]}: Two contradictory votes of each faulty voter
  closed_at? integer: When it closed, in Unix milliseconds
  tally? Tally: The final count
  chosen? string: The winning option
  applied? boolean: Whether its writes were committed
  not_applied? string: Why they were not

OptionEntry = string|ProposalOption: The name of an option, or an option with writes

ProposalListReply: Proposals
  @reply result proposal_list
  proposals ProposalInfo[]: The proposals

VoteReply: The result of voting
  @reply settled vote
  ...WriteReply
  id? string: Proposal id, over HTTP
  proposal_id?@agent string: Proposal id; JSON lines have it in `queued`

ProposalWriteReply: The result of opening or cancelling a proposal
  @reply settled propose cancel
  ...VoteReply
  id@client string: Proposal id

ConflictSide: One of the competing values of a conflict
  side string: Its letter, from A
  committed boolean: True for the value that was committed
  agent string: Agent that wrote it
  version integer: The version that it has or was based on
  written_at? string: Timestamp of the write
  exists boolean: False for a deletion
  ...RegisterValue?

ConflictInfo: A parked conflict
  @reply result conflict_show
  conflict string: Conflict id, such as C12
  key string: Key name
  kind string: Kind of conflict
  parked_at string: Timestamp at which it was parked
  state string: Changes when a side is added or replaced; for `if_state`
  round? string: The round that parked it
  ancestor? RegisterValue: The common ancestor of the sides
  sides ConflictSide[]: The competing values, the committed one first
  current_version? integer: From `conflict_show`, if the key has changed since: its version, or 0
  current_preview? string: The start of the value of that version

ConflictListReply: Parked conflicts
  @reply result conflict_list
  conflicts ConflictInfo[]: The matching conflicts

ConflictResolveReply: The result of resolving a conflict
  @reply result conflict_resolve
  ...Outcome
  conflict string: Conflict id
  key string: Key name

ReceiptInput: A value that took part in a decision
  agent string: Agent that wrote it
  version integer: The version that it had or was based on
  stamp string: Timestamp of the write
  committed boolean: True for the value that was committed before
  ancestor? boolean: True for the common ancestor
  votes? integer: Weight of the votes for it
  ...RegisterValue?
  hash string: Hash of the value

Receipt: The record of how a conflict was resolved
  @reply result receipt_show
  key string: Key name
  number integer: Position among the key's receipts
  at integer: Revision of the decision
  version integer: The key's resulting version
  rule string: The rule that decided
  rule_version? integer: Its version, if its results have ever changed
  round? string: The round that decided
  decided_at string: Timestamp of the decision
  electorate? integer: Total weight of the voters
  inputs ReceiptInput[]: The competing values
  output string: Hash of the resulting value
  hash string: Hash of this receipt
  previous string: Hash of the key's previous receipt

ReceiptListReply: Receipts
  @reply result receipt_list
  receipts Receipt[]: The receipts
)";
}

}  // namespace waggle::cli::replies
