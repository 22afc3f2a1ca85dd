// Values, records, writes, history and trees.

#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view key_descriptions() {
  return R"(
Code = 'committed'|'duplicate'|'conflict'|'parked'|'stale'|'gap'|'overloaded'|'unavailable'|
    'unknown'|'rejected'|'denied'|'not_found'|'timeout'|'unsupported'|'corrupt'|'internal': A result
    code

Level = 'durable'|'written'|'memory'|'none': How safely a commit is stored

ValueType = 'text'|'json'|'bytes'|'sealed'|'counter'|'grow-counter'|'resettable-counter'|
    'bounded-counter'|'set'|'grow-set'|'remove-wins-set'|'max'|'min'|'once'|'enable-flag'|
    'disable-flag'|'multi-register'|'map'|'list'|'shared-text': The type of a value

RegisterValue: A text, JSON, binary or sealed value
  type ValueType: Type of the value
  value? any: The content, unless it is binary or sealed, or only its stub is shown
  base64? string: The content, if it is binary
  size? integer: Bytes of a detached value, if only its stub is shown
  hash? string: Checksum of that value
  stub? string: Names that value of this key, to stream it or to put it again
  group_key? string: Fingerprint of the key that a sealed value needs
  why? 'no_key'|'forged'|'not_sealed': Why a sealed value could not be opened

Sibling: One of the concurrent values of a multi-register
  ...RegisterValue
  writer string: Agent that wrote it

TypedValue: A value of any type
  @base
  ...RegisterValue
  value? any: Text, JSON, a number, a boolean, or the elements of a set (sorted) or list
  kind? 'integer'|'natural'|'real'|'bytes': How a max or min compares values
  decimal? string: The exact value of a counter that has a fraction
  free? number: Unreserved units of a bounded counter
  reserved? {number}: Reserved units of a bounded counter, by agent
  values? Sibling[]: The values of a multi-register
  fields? MapField[]: The fields of a map

MapField: A field of a map
  name string: Field name
  ...TypedValue
  writer string: Agent that last changed it

KeyState: A key with its value, which is omitted if the key is absent
  @base
  key string: Key name
  version? integer: Revision of the key's last change; 0 if it is absent
  ...TypedValue?
  writer? string: Agent that last changed the key
  committed_at? string: Timestamp of that commit
  metadata? {string}: Metadata of the write
  ephemeral? boolean: True if the key is kept in memory only

KeyRecord: A key as it was read
  ...KeyState
  exists boolean: False if the key is absent

KeyChange: A key after a change
  ...KeyState
  version integer: Revision of the change
  deleted? boolean: True if the key was deleted

ReadPosition: The state that a read saw
  @base
  cursor@client string: Cursor of that state
  at@agent string|null: Cursor of the replica; null before it holds any state
  pending@agent boolean: True if a value includes the agent's uncommitted writes

GetReply: A record, the map fields at a path, or the records of several keys
  @reply value|values|result get
  ...KeyRecord?
  field? string[]: The requested path; `fields` has what is there
  records? KeyRecord[]: One record for each of `keys`
  ...ReadPosition

ListReply: Records in key order, or in its reverse
  @reply values list
  records KeyRecord[]: The matching records; with `keys_only`, they have only `key` and `exists`
  more? boolean: True if `limit` cut the list short
  ...ReadPosition

ChangesReply: The changes between two cursors
  @reply result changes
  from string: Cursor at which the changes start
  to string: Cursor to continue from
  epoch? string: The swarm's epoch, if access rules make that of the cursors differ from it
  snapshot boolean: True if the changes are the whole state
  reset boolean: True if no delta is available from that cursor
  text? string: Why no delta is available
  bytes integer: Size of the transfer
  changes KeyChange[]: The latest change of each key

Outcome: The result of a write
  @base
  ok boolean: Whether the write succeeded
  code Code: Result code
  level Level: How safely the commit is stored
  revision integer: Revision of the commit; if nothing changed, the latest revision
  changed boolean: Whether the state changed
  reason? string: Detail of the result code
  text? string: Explanation for people
  key? string: The key that was written, or that caused the refusal
  conflict? string: Kind of conflict; with `ok`, the write was merged with losses
  committed? KeyRecord: The current record of the conflicting key
  parked? string: Id of the parked conflict, such as C12
  returned? RegisterValue: The value of a refused write, if its writer may have no other copy

WriteNumber: Identifies a write of an agent
  incarnation string: The incarnation
  seq integer: Sequence number of the write

WriteReply: The result of a write
  @reply settled patch incr reset reserve release handover reclaim add remove max min once on off
    setfield rmfield insert erase append group node_create node_update node_move node_metadata
    node_delete node_undelete node_embed message_ack agent_describe agent_forget
  ...Outcome
  incarnation@agent string: With `seq`, identifies the write across restarts
  seq@agent integer: Sequence number of the write
  queued_as?@agent WriteNumber: The `incarnation` and `seq` of its `queued` event, if they have changed
  merged?@agent boolean: True if the key now includes a change that the writer has not received
  returned_key?@agent string: The key of a binary or sealed `returned`, if a dependency changed

PutReply: The result of a write that may be ephemeral, and then makes no commit
  @reply settled put delete
  ...WriteReply?
  ok boolean: Whether the write succeeded
  code Code: Result code
  ephemeral? boolean: True for an ephemeral write, which has no `level`, `revision` or `changed`

CommitReply: The result of a write that the coordinator runs directly
  @reply result restore purge clear resend_lost
  ...Outcome

DeletePrefixReply: The result of the last commit of a bulk deletion
  @reply result delete_prefix
  ...Outcome
  prefix string: The given prefix
  deleted integer: Number of deleted keys

Failure: A failed request. It may also have fields of the operation's reply
  ...Outcome?
  code Code: Result code
  text string: Explanation for people
  conflict? string|RealtimeConflict: Kind of conflict, or a real-time conflict
  member_gone? boolean: True if the HTTP membership is unknown or has expired
  in_progress? boolean: True if an HTTP request with the same idempotency key is still running
  erased? boolean: True if a numbered call has run, but its reply is no longer available

LogEntry: A past operation on one key
  revision integer: Revision of its commit
  key string: Key name
  op string: Name of the operation
  deleted boolean: Whether it left the key absent
  writer string: Agent that ran it
  user string: User that the writer reported; empty over HTTP
  device string: Device that the writer reported; empty over HTTP
  time string: Timestamp of the commit
  parent_version integer: The version that it replaced; 0 if none
  checksum string: Hash of the resulting value

LogReply: Past operations, oldest first
  @reply result log
  oldest integer: The log is complete after this revision
  until integer: Last revision covered; the `since` of the next page
  more boolean: True if `limit` cut the list short
  operations LogEntry[]: The operations

KeyDifference: A key that differs between two revisions
  key string: Key name
  change 'added'|'modified'|'deleted': What happened to it
  before KeyRecord: The record at the first revision
  after KeyRecord: The record at the second revision

DiffReply: The differences between two revisions
  @reply result diff
  from integer: First revision
  to integer: Second revision
  changes KeyDifference[]: The keys that differ

RevertedKey: A key whose writes were undone
  key string: Key name
  action 'restore'|'delete': How they were undone
  version integer: The restored version; 0 for a deletion

SkippedKey: A key that a revert left alone
  key string: Key name
  reason string: Why it was skipped

LastCommit: Present if a call that can make several commits has made any
  @base
  changed? boolean: Always true
  revision? integer: Revision of the last commit

RevertReply: What a revert did
  @reply result revert
  dry_run boolean: True if nothing was written
  reverted RevertedKey[]: Keys that were reverted
  skipped SkippedKey[]: Keys that were not
  ...LastCommit

ExportedRecord: A key in the form that an import takes
  ...KeyState
  encoded? string: The exact value in base64, if the readable fields do not determine it
  absent? string[]: Keys that this tree node lacks; an import deletes them
  sealed_for? {string}: The `swarm` and `key` under which a sealed value can be opened

ExportReply: A page of an export
  @reply result export
  records ExportedRecord[]: The records, in key order
  more boolean: True if keys follow; pass the last one as `after`
  cursor? string: With `more`: the exported state; pass it as `at`
  omitted? string[]: Kinds of data that cannot be exported

ImportReply: What an import did
  @reply result import
  imported integer: Number of keys written
  ...LastCommit

TreeNode: A node of a tree
  node string: Node id
  parent string|null: Id of its parent; null at the top level
  content string: Its text
  metadata {any}: Its metadata
  deleted boolean: Whether it is soft-deleted
  has_embedding boolean: Whether it has an embedding
  type? string: Node type
  embedding? number[]: Its embedding vector
  depth? integer: Its level in a listing, from 0
  similarity? number: Cosine similarity, in a search

NodeReply: One node
  @reply * node_get
  tree string: Name of the tree
  ...TreeNode

NodesReply: Nodes of a tree
  @reply * tree_show tree_similar
  tree string: Name of the tree
  nodes TreeNode[]: Depth first, or the most similar first

TreeSummary: A tree
  tree string: Name of the tree

TreeListReply: The trees of a swarm
  @reply result tree_list
  trees TreeSummary[]: The trees
)";
}

}  // namespace waggle::cli::replies
