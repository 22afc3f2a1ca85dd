// The HTTP routes that are not operations, and their streams.

#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view http_descriptions() {
  return R"(
Identity: The caller of an HTTP request
  agent string: The agent that it acts as
  swarm string: Its default swarm
  authenticated boolean: Whether it sent a token
  version string: Program version of the server

Metric: One series of a metric
  name string: Metric name
  labels {string}: Labels of the series
  value? number: Value of a counter or gauge
  count? integer: Number of observations in a histogram
  sum? number: Their sum, in seconds
  buckets? number[][]: Pairs of an upper bound in seconds and the count within it

MetricSample: Earlier values of the commit latency and the traffic
  time_ms integer: When they were sampled, in Unix milliseconds
  metrics Metric[]: The series

Metrics: The metrics that the caller may see
  time_ms integer: When they were sampled, in Unix milliseconds
  metrics Metric[]: The series
  history? MetricSample[]: With `history=true`, samples of the last five minutes, oldest first

Probe: The result of a liveness or readiness probe
  ...HealthReply
  checks? HealthCheck[]: The checks, if the caller may see them
  live boolean: False if the process is stuck
  ready boolean: Whether the coordinator can serve

RequestAbandoned: Confirms that a request has ended or will be refused
  ok boolean: Always true

PartAccepted: Confirms a part of an upload
  ok boolean: Always true

StreamPosition: The stream is open (`ready`), has caught up (`synced`) or is idle (`heartbeat`)
  @event changes ready synced heartbeat
  cursor string: Cursor to resume from
  swarm? string: The swarm that the cursors belong to; only in `ready`

StreamChange: A key changed
  @event changes change
  ...KeyChange
  cursor? string: Cursor to resume from; only on the last change of a commit
  consistent? boolean: True if the changes so far give a state that the swarm has had
  edits? any[]: Instead of a text's value, the steps from its last consistent state
  own_through? integer: The last write of the reader's outbox among those edits

StreamReset: Discard the local copy; the whole state follows
  @event changes reset
  text string: Explanation for people
  cursor string: Cursor to resume from

StreamError: The stream ends
  @event changes error
  code Code: Result code
  text string: Explanation for people

AcknowledgedWrite: A committed write of an earlier membership
  epoch string: The swarm's epoch at that time
  revision integer: From the write's reply
  incarnation? string: From the write's reply
  seq? integer: From the write's reply

MemberRequest: The settings of a new membership
  id? string: Agent id, or an instance such as ada~2; by default the token's name, or generated
  exact_id? boolean: Fail if the id is in use; implied if it names an instance
  ttl? string: The membership expires after this time without contact; 30s by default
  observer? boolean: Only read
  answers_state_requests? boolean: Receive a `state_request` event in each sync round
  sequenced? boolean: Send numbered calls; an open stream then does not keep the membership alive
  lost_claims? {integer}: Tokens of an earlier membership by pattern; writes under them are refused
  acknowledged? AcknowledgedWrite[]: Up to 1,024 writes; `writes_lost` reports those that are gone
  run? string: Unique to this run of the client, and the same in all its memberships; a total `since_start` needs it or `resumable`
  resumable? boolean: Receive what a later membership needs to continue this one; needs `sequenced`
  resume? string: The `resume` of the previous membership; rounds wait for the line `resumed`
  tasks? {integer}: With `resume`, the tokens of the client's tasks by pattern; any others are returned

Membership: An open membership
  member string: The secret to send in the header Waggle-Member
  agent string: Agent id
  swarm string: Swarm name
  ttl_millis integer: The membership expires after this time without contact
  body_bytes? integer: The largest request body that the server accepts
  epoch? string: The swarm's epoch
  resume? string: For the next membership, if this one is `resumable`

OutboxOutcome: What became of a numbered write
  number integer: Its number in the outbox
  ...WriteReply?

EpochRange: The revisions of an epoch that the swarm's history contains
  epoch string: The epoch
  first integer: Where a restore made it begin, or 0
  last integer: Its last revision

ResendRange: Lost writes that an operator has asked for
  after integer: Those after this revision
  through integer: Up to this one

OutboxReply: What a client needs to continue with an outbox
  outcomes? OutboxOutcome[]: The unconfirmed ones, if the coordinator knows the outbox
  confirmed? integer: The highest number that the outbox has confirmed
  forgotten? integer: Up to this number, a write without an outcome may have applied
  complete_for_ms? integer: The same holds for writes that are older than this
  history EpochRange[]: The swarm's epochs, ending with the current one
  resend ResendRange[]: From `waggle agent resend`

PolledEvent: An event of a member's stream
  id integer: Event id
  data any: The event, with its name in `event`

CallsAccepted: Confirms a batch of numbered calls
  accepted integer: Number of the last line that the server has
  last_event integer: Id of the member's newest event
  events PolledEvent[]: The next events, if the batch asked for them
  state_requests? PolledEvent[]: The `state_request` events that have been unanswered for a while

MemberReplyEvent: The reply to a numbered call
  @event member reply
  seq integer: Number of the call
  status integer: The HTTP status that a request of its own would have had
  body any: The body of that response
  seen? any[]: For a `resumable` member, what else counts as received with it, as items of `seen`

ResumeEntry: State that a client keeps for its next membership
  kind 'offer'|'unread_offer'|'report'|'entity_settings'|'entity': What it describes
  names string[]: Keys, or entities as SPACE/ENTITY
  state? string: Opaque; replaces the earlier state of each name, or removes it if absent

MemberResumeEvent: The state of a `resumable` member has changed
  @event member resume
  entries ResumeEntry[]: The changes, in order

MemberAcknowledgement: Confirms a request about a membership
  ok boolean: Always true

MemberReadyEvent: The stream is open
  @event member ready
  agent string: Agent id
  swarm string: Swarm name
  ttl_millis integer: The membership expires after this time without contact

MemberHeartbeatEvent: The stream is idle
  @event member heartbeat

MemberLaggedEvent: Events were dropped because they were not read in time
  @event member lagged
  text string: Explanation for people
  from? string: Cursor before the dropped changes, if changes were dropped
  to? string: Cursor after them

MemberErrorEvent: The stream ends
  @event member error
  ...StreamError
  member_gone? boolean: True if the membership has ended

ProposalEvent: The member can vote on a proposal
  @event member proposal
  proposal_id string: Proposal id
  proposal ProposalInfo: The proposal

StateRequestEvent: A sync round asks for the member's state
  @event member state_request
  request_id integer: Identifies the request in the answer
  keys string[]: The requested keys or globs
  deadline_millis integer: Time left to answer
)";
}

}  // namespace waggle::cli::replies
