// Operations on an agent itself, and the events of an agent.

#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view session_descriptions() {
  return R"(
LinkState = 'joining'|'attached'|'lost'|'behind'|'ended': An agent's connection; it retries
    while `lost`

Subscription: A subscription of a partial replica
  name string: Its name
  patterns string[]: Its keys or globs
  consistency 'eventual'|'strong'|'temporal'|'spatial': Consistency level
  priority integer: 0 to 9; higher goes first
  max_staleness? string: Age limit, as a duration
  max_hz? number: Maximum number of batches per second
  batch? string: How long a change waits for others, as a duration
  bandwidth? integer: Maximum bytes per second
  ttl? string: Its lifetime, as a duration
  cursor string|null: Cursor of its keys; null until they have arrived

SubscriptionsReply: The subscriptions of a partial replica
  @reply subscriptions subscribe unsubscribe subscriptions
  subscriptions Subscription[]: The current subscriptions

DeltaReply: A finished catch-up
  @reply caught_up delta
  from string|null: Cursor of the replica before it
  to string|null: Cursor of the replica after it
  snapshot boolean: True if the whole state was fetched
  changes integer: Number of changes fetched
  bytes integer: Size of the transfer
  state_bytes integer: Size of the whole state

StatusReply: The state of an agent
  @reply * status
  link LinkState: Its connection
  cursor string|null: Cursor of its replica; null before it holds any state
  digest string: Hash of its replica
  keys integer: Number of keys in its replica
  state_bytes integer: Size of its replica
  outbox integer: Number of its unsettled writes
  counters {integer}: Its counters since startup

RefusedOperation: An operation of a refused write
  op string: What it does, such as `put`, `patch` or `incr`
  key string: Key name

RefusedWrite: A refused or lost write that is kept in the agent's data directory
  number integer: Identifies it for `refused_dismiss` and `refused_resend`
  operations RefusedOperation[]: One for each of its keys
  cannot_resend? string: Why it cannot be sent again
  ...WriteReply?

RefusedReply: Kept refusals
  @reply refused refused_list refused_dismiss refused_resend refused_keep
  writes RefusedWrite[]: All of them, oldest first, or those that the call has affected

WatchReply: Confirms that change events are on or off
  @reply watching watch unwatch
  on boolean: Whether they are on

StopWaitingReply: The waits that were told to end; each answers `timeout`, unless it had a result
  @reply stopped_waiting stop_waiting
  stopped integer: Their number

LeaveReply: The agent has left
  @reply left leave
  outbox@agent integer: Number of writes that remain unsettled
  kept@agent boolean: False if any of those writes is, or may be, lost
  ok? boolean: True, over HTTP

Answer: A line that belongs to an operation
  @base
  id? any: The `id` of that operation

HelloEvent: The first line
  @event agent hello
  contract integer: Version of the JSON interface
  version string: Program version
  swarm string: Swarm name
  agent string: Agent id
  role Role: Its role
  coordinator string: Address of the coordinator
  data string|null: Its data directory
  pid integer: Process id

LinkEvent: The connection changed
  @event agent link
  state LinkState: Its new state
  code? Code: Why it ended, or why writes are refused for now
  writes_delayed? boolean: Queued writes wait for the reason in `text`, until the next such event
  text? string: Explanation for people
  cursor string|null: Cursor of the replica; null before it holds any state
  head integer: The coordinator's latest known revision

QueuedEvent: A write is in the outbox, and on disk if the agent has a data directory
  @event agent queued
  ...Answer
  incarnation string: With `seq`, identifies the write across restarts
  seq integer: Sequence number of the write
  task_id? string: Id of the task that it writes
  message_id? string: Id of the message that it sends
  proposal_id? string: Id of the proposal that it writes

SettledEvent: The result of a write that no operation is waiting for
  @event agent settled
  ...Answer
  ...PutReply
  earlier? boolean: True if an earlier process made the write

ResultEvent: Carries the reply to an operation that the coordinator ran
  @event agent result
  ...Answer
  op string: Name of the operation
  ok boolean: Whether it succeeded
  code? Code: Result code of a failure
  text? string: Explanation of a failure
  result any: The reply

ErrorEvent: An operation was refused
  @event agent error
  ...Answer
  code Code: Result code
  text string: Explanation for people
  line? integer: Number of the input line

ChangeEvent: Keys changed. Sent after `watch`
  @event agent change
  from string|null: Cursor before the changes
  to string: Cursor after them
  resume? string: Under access rules, the cursor to save for `changes` instead, which records them
  source 'update'|'delta'|'snapshot': How they arrived
  round? string: The round that made them
  cleared? boolean: True if all earlier keys are gone
  changes KeyChange[]: The changed keys

EphemeralEvent: Ephemeral keys changed. Sent after `watch`
  @event agent ephemeral
  changes KeyChange[]: The changed keys

LaggedEvent: Changes were dropped because they were not read in time
  @event agent lagged
  from string: Cursor before the dropped changes
  to string: Cursor after them
  text string: Explanation for people

CaughtUpEvent: A catch-up finished
  @event agent caught_up
  ...DeltaReply

RecoveryEvent: In interval mode, a step taken after a failed sync
  @event agent recovery
  stage 'retry'|'partial'|'reconcile'|'manual'|'recovered': The step
  text string: Explanation for people
  failures? integer: Number of consecutive failures
  retry_ms? integer: Time until the next attempt
  keys? string[]: The affected keys

SubscriptionExpiredEvent: A subscription reached the end of its lifetime
  @event agent subscription_expired
  name string: Its name

OfferSettledEvent: An offer has its outcome
  @event agent offer_settled
  ...Answer
  key string: Key name
  took boolean: True if the offer won
  outcome? 'taken'|'merged'|'lost'|'parked'|'refused'|'superseded': What became of it; absent if a restored coordinator cannot say
  version integer: The key's version after the round
  round string: Round id; all zeros if no round was involved
  reason? string: Why the offer could not be used
  text? string: Explanation for people

ClaimWaitsEvent: A claim request is queued
  @event agent claim_waits
  ...Answer
  pattern string: The requested pattern
  place integer: Its place in the queue, from 1
  text string: Explanation for people

ClaimGainedEvent: A claim was handed over to this agent
  @event agent claim_gained
  pattern string: The claimed pattern
  token integer: The new fencing token
  from string: The previous holder
  checkpoint? RegisterValue: Progress stored with the claim

ClaimEndCause = 'lost'|'cancelled'|'deadline': Whether a claim was lost, its task was cancelled, or
    the task's deadline passed

ClaimLostEvent: A claim has ended; stop the work that it protected
  @event agent claim_lost
  cause ClaimEndCause: Why it ended
  pattern string: The claimed pattern
  token integer: Its fencing token
  text string: Explanation for people

OverruledEvent: A committed write of this agent was replaced or merged
  @event agent overruled
  key string: Key name
  incarnation string: With `seq`, identifies the write
  seq integer: Sequence number of the write
  version integer: The version that the write had
  rule string: The rule that decided
  now KeyRecord: The current record

LostWrites: Writes of one incarnation
  incarnation string: The incarnation
  seq integer: Sequence number of the last lost write; 0 for a call without one, such as `purge`
  revision? integer: Its revision, if `seq` is 0 or an HTTP member named the write in `acknowledged`

WritesLostEvent: A restore of the coordinator undid committed writes
  @event agent writes_lost
  text string: Explanation for people
  writes LostWrites[]: The writes

ProgressEvent: A catch-up takes long; sent at most once a second
  @event agent progress
  bytes_done integer: Bytes that have arrived
  bytes_expected integer: Estimate for the whole catch-up, which may grow

DigestMismatchEvent: The replica differs from the coordinator's state and is being fetched again
  @event agent digest_mismatch
  revision integer: Revision at which it differs
  text string: Explanation for people

HandlerFailedEvent: The command of --on-change or --on-proposal failed
  @event agent on_change_failed on_proposal_failed
  key string: The changed key, or the proposal id
  revision? integer: Revision of the change
  exit? integer: The command's exit code
  signal? integer: The signal that ended it
  text? string: Any other cause

HandlerLaggedEvent: The command of --on-change or --on-proposal is too slow
  @event agent on_change_lagged on_proposal_lagged
  dropped integer: Number of changes dropped
  text string: Explanation for people

UnsettledEvent: A write or an offer was still unanswered when the agent left
  @event agent unsettled
  ...Answer
  kept boolean: True if it is saved in the data directory
  maybe_kept? boolean: True if it may still apply: it may have been sent, or the directory failed
  offer? string: The key of the offer

LeftEvent: The last line
  @event agent left
  outbox integer: Number of writes that remain unsettled
  kept boolean: False if those writes are lost
)";
}

}  // namespace waggle::cli::replies
