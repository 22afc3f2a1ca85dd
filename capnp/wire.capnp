# What travels between a coordinator and its agents: one Envelope in one frame. The plain structs
# are in protocol/messages/ and have the same names; what each message is for is said there, the steps
# of the protocol are in docs/internals/protocol.md. This page fixes the bytes.
#
# Messages change freely, together with kProtocolVersion. Two things never do:
# - The place of Envelope's `magic` and `protocol`, by which any two releases refuse each other.
# - The ordinals, types and defaults of what records.capnp embeds, because that is stored: the parts
#   from Cursor to Outcome, and MergeState, Receipt and Conflict with theirs.
#
# Conventions:
# - Enumerations are UInt8 with the numbers of base/: those numbers never change. A reader refuses
#   one that it doesn't know.
# - Text is valid UTF-8. Data is any bytes. Times are milliseconds, deadlines are what remains.
# - Revisions, seqs and other numbers that count are at most 2^62.
# - A hash of 128 bits is two numbers, `high` and `low`.
#
# Example: NoSession{session = 7} as a frame of 40 bytes, each line one little-endian word:
#   00 00 00 00 04 00 00 00   segment table: 1 segment of 4 words
#   00 00 00 00 01 00 01 00   pointer to Envelope: 1 word of data, 1 pointer
#   57 61 67 6c 02 00 04 00   magic "Wagl", protocol 2, union member 4: noSession
#   00 00 00 00 01 00 00 00   pointer to NoSession: 1 word of data
#   07 00 00 00 00 00 00 00   session

@0xf15dbac99df90652;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("waggle::wire");

const magic :UInt32 = 0x6c676157;  # the bytes "Wagl"

struct Envelope {
  # magic and protocol are read before anything else and keep their place in every version.
  magic @0 :UInt32;
  protocol @1 :UInt16;
  union {
    # In the order of waggle::Message.
    hello @2 :Hello;
    welcome @3 :Welcome;
    refused @4 :Refused;
    attached @5 :Attached;
    noSession @6 :NoSession;
    fenced @7 :Fenced;
    bye @8 :Bye;
    agentHeartbeat @9 :AgentHeartbeat;
    heartbeatAck @10 :HeartbeatAck;
    heartbeat @11 :Heartbeat;
    submit @12 :Submit;
    submitResult @13 :SubmitResult;
    stateUpdate @14 :StateUpdate;
    deltaRequest @15 :DeltaRequest;
    deltaChunk @16 :DeltaChunk;
    stateRequest @17 :StateRequest;
    stateResponse @18 :StateResponse;
    offerResult @19 :OfferResult;
    syncRequest @20 :SyncRequest;
    syncReport @21 :SyncReport;
    query @22 :Query;
    queryResult @23 :QueryResult;
    compactRequest @24 :CompactRequest;
    compactResult @25 :CompactResult;
    error @26 :ErrorReply;
    ephemeralWrite @27 :EphemeralWrite;
    ephemeralResult @28 :EphemeralResult;
    ephemeralUpdate @29 :EphemeralUpdate;
    ephemeralRequest @30 :EphemeralRequest;
    ephemeralState @31 :EphemeralState;
    claimRequest @32 :ClaimRequest;
    claimResult @33 :ClaimResult;
    deleteSwarmRequest @34 :DeleteSwarmRequest;
    deleteSwarmResult @35 :DeleteSwarmResult;
    relayRequest @36 :RelayRequest;
    subscriptionPoll @37 :SubscriptionPoll;
    subscriptionUpdate @38 :SubscriptionUpdate;
    presenceRequest @39 :PresenceRequest;
    presenceReply @40 :PresenceReply;
    presenceAck @41 :PresenceAck;
    realtimePacket @42 :RealtimePacket;
    withdraw @43 :Withdraw;
    uploadRequest @44 :UploadRequest;
    uploadResult @45 :UploadResult;
    valueRequest @46 :ValueRequest;
    valueResult @47 :ValueResult;
  }
}

# ---- parts ---------------------------------------------------------------------------------------

struct Cursor {
  epoch @0 :UInt64;
  revision @1 :UInt64;
}

struct OwnThrough {
  incarnation @0 :UInt64;
  seq @1 :UInt64;
}

struct EpochEnd {
  epoch @0 :UInt64;
  last @1 :UInt64;
  first @2 :UInt64;
}

struct ResendRange {
  after @0 :UInt64;
  through @1 :UInt64;
}

struct Pair {
  name @0 :Text;
  text @1 :Text;
}

struct Value {
  union {
    register :group {
      content @0 :UInt8;  # ContentType
      bytes @1 :Data;
    }
    counter @2 :Int64;
    set @3 :Data;  # crdt/value_bytes.h
    # Every other type. A reader refuses a type that it doesn't know: what it can't understand it
    # can't keep equal to what others hold.
    typed :group {
      type @4 :UInt8;  # ValueType, above 3
      body @5 :Data;  # crdt/value_bytes.h
    }
  }
  # A counter with a fraction: its ValueType in one byte, then crdt/value_bytes.h. The union is
  # then ignored.
  decimal @6 :Data;
}

struct Origin {
  # Reserved: who is behind a write and what vouches for it. Written as null at present. A reader
  # that doesn't know these may skip all of them but the fence token: a fence that is not looked at
  # gives no protection, so a reader refuses one that isn't 0 where it does not look at it.
  fenceToken @0 :UInt64;
  proposal @1 :UInt64;  # the id of the proposal that it carries out
  signature @2 :Data;  # of a record that is a register: 64 bytes, protocol/writes/signature.h
  user @3 :Text;  # on whose behalf
  device @4 :Text;
  receipt @5 :Data;  # the hash of the receipt that the writer had seen
}

struct Record {
  version @0 :UInt64;
  commitWallMillis @1 :Int64;
  hlc @2 :UInt64;
  writer :group {
    agent @3 :Text;
    incarnation @4 :UInt64;
    seq @5 :UInt64;
  }
  content :group {
    high @6 :UInt64;
    low @7 :UInt64;
  }
  value @8 :Value;  # null: a tombstone
  metadata @9 :List(Pair);  # rising by name
  receipt @10 :Data;  # of the newest, 32 bytes; null: none
  receipts @11 :UInt32;
  # 0 durable, 1 ephemeral. A reader refuses one that it doesn't know, and an ephemeral one in what is
  # stored or counted by revision.
  valueClass @12 :UInt8;
  # Reserved: the level that the writer asked for, see base/status.h; 0: the coordinator's own.
  durability @13 :UInt8;
  origin @14 :Origin;  # reserved
  choice @15 :Choice;  # null: no rule chose between the version that stood and this write
  mergeState @16 :MergeState;  # only in the coordinator's store
}

struct Choice {
  rule @0 :Text;
  over @1 :UInt64;  # the version that stood, below the record's
  writer :group {  # of it
    agent @2 :Text;
    incarnation @3 :UInt64;
    seq @4 :UInt64;
  }
}

struct Change {
  key @0 :Text;
  union {
    absent @1 :Void;
    record @2 :Record;
    # How the value came from the one that the reader holds, where that is smaller. Only to those
    # who are known to hold it.
    delta :group {
      header @3 :Record;  # of the record as it is now, without its value
      from @4 :UInt64;  # the version that is changed; 0: none is needed
      form @5 :UInt8;  # 1: crdt/value_delta.h; 2: a register alone, packed (base/packing.h)
      body @6 :Data;
    }
  }
}

struct Entry {
  key @0 :Text;
  expect :union {
    any @1 :Void;
    version @2 :UInt64;
    mine @3 :UInt64;
    unchanged @14 :Void;
    # With dependencies: protocol/writes/conditions.h. A reader that would ignore them refuses this.
    conditions @18 :Data;
  }
  op :union {
    put :group {
      content @4 :UInt8;  # ContentType
      bytes @5 :Data;
    }
    delete @6 :Void;
    incr @7 :Int64;
    setAdd @8 :List(Data);  # rising
    setRemove @9 :List(Data);  # rising
    clear @10 :Void;
    typed @13 :Data;  # every other operation: crdt/op_bytes.h
  }
  metadata @11 :List(Pair);  # rising by name
  valueClass @12 :UInt8;  # reserved: always 0, durable
  signature @15 :Data;  # of a put: 64 bytes, protocol/writes/signature.h; null: none
  sawAbsent @16 :Bool;
  seen @17 :UInt64;
  # BaseDetails, in protocol/writes/mutation.h.
  countedAt @19 :UInt64;
  ownPut @20 :UInt64;
  online @21 :Bool;
  unused22 @22 :Bool;
  ofDocument @23 :Bool;
  afterOffer @24 :UInt64;
  baseGiven @25 :Bool;
  base @26 :UInt64;
  targets @27 :List(UInt64);
  expires @28 :Bool;
  expiresMillis @29 :Int64;
}

struct TaskAttempt {
  task @0 :Text;
  token @1 :UInt64;
  swarm @2 :UInt64;
}

struct RemoteWrite {
  outbox @0 :UInt64;
  number @1 :UInt64;
  confirmed @2 :UInt64;
  after @3 :UInt64;
  isAuthor @4 :Bool;
  stored @5 :Bool;
}

struct Mutation {
  incarnation @0 :UInt64;
  seq @1 :UInt64;
  hlc @2 :UInt64;
  epoch @3 :UInt64;  # of the context, with `seen` and `ownThrough`
  seen @4 :UInt64;
  ownThrough @5 :List(OwnThrough);
  entries @6 :List(Entry);
  durability @7 :UInt8;  # reserved, see Record
  origin @8 :Origin;  # its fence token: of the claim that the keys are written under; else reserved
  heard @9 :UInt64;  # of the context
  kind @10 :UInt8;  # MutationKind
  resends @11 :Cursor;
  attempt @12 :TaskAttempt;  # null: none
  remote @13 :RemoteWrite;  # null: none
}

struct Outcome {
  code @0 :UInt8;
  level @1 :UInt8;
  reason @2 :UInt8;
  conflict @3 :UInt8;  # ConflictKind
  changed @4 :Bool;
  revision @5 :UInt64;
  expected @6 :UInt64;
  coordinatorWallMillis @7 :UInt64;
  key @8 :Text;
  committed @9 :Record;  # null: the key is absent
  text @10 :Text;
  parked @11 :UInt64;
  retryMillis @12 :Int64;
  returned @13 :RegisterValue;  # null: none
  recipients @14 :UInt16;
  attemptEnd @15 :UInt8;  # AttemptEnd
}

# ---- joining -------------------------------------------------------------------------------------

struct Hello {
  role @0 :UInt8;
  cursor :group {
    epoch @1 :UInt64;
    revision @2 :UInt64;
  }
  swarm @3 :Text;
  agent @4 :Text;
  token @5 :Data;  # 16 bytes
  incarnations @6 :List(UInt64);
  user @7 :Text;
  device @8 :Text;
  actsFor @9 :Text;  # null unless a client's name is too long for its id
  resumes @10 :Resumption;  # null unless the application outlives the agent
  options :group {
    forward @11 :Bool;
    holdsStubs @12 :Bool;
    broadcastResults @13 :Bool;
    assignedName @14 :Bool;
    storedOutbox @15 :Bool;
    interval @16 :Bool;
    compression @17 :UInt8;  # Packing
    run @18 :UInt64;
  }
}

struct Resumption {
  first @0 :UInt64;
  previous @1 :UInt64;
  tasks @2 :List(UInt64);  # fencing tokens
}

struct Welcome {
  session @0 :UInt64;
  nonce @1 :UInt64;
  start @2 :UInt64;
  epoch @3 :UInt64;
  head @4 :UInt64;
  floor @5 :UInt64;
  wallMillis @6 :Int64;
  window @7 :UInt64;
  heartbeatMillis @8 :Int64;
  privateKeys @9 :Bool;
  lineage @10 :List(EpochEnd);
  channel @11 :Text;
  view @12 :UInt64;
  level @13 :UInt8;
  longestRoundMillis @14 :Int64;
  treeMerges @15 :List(Pair);
  revisionBase @16 :UInt64;
  publicThrough @17 :UInt64;
  otherViewThrough @18 :UInt64;
  signedPrefixes @19 :List(Text);
  resend @20 :List(ResendRange);
}

struct Refused {
  code @0 :UInt8;
  retryMillis @1 :Int64;
  text @2 :Text;
  owner @3 :Text;  # a redirect: the endpoint that serves the swarm
  term @4 :UInt64;  # increases with each new owner
  nodes @5 :Text;  # comma-separated endpoints of the cluster's nodes
}

struct Attached {
  session @0 :UInt64;
  head @1 :UInt64;
  broadcast @2 :UInt64;
  ephemeral @3 :UInt64;
}

struct NoSession {
  session @0 :UInt64;
}

struct Fenced {
  session @0 :UInt64;
  text @1 :Text;
}

struct Withdraw {
  session @0 :UInt64;
  request @1 :UInt64;
}

struct Bye {
  session @0 :UInt64;
  parting @1 :UInt8;
}

# ---- beats ---------------------------------------------------------------------------------------

struct AgentHeartbeat {
  session @0 :UInt64;
  number @1 :UInt64;
  cursor :group {
    epoch @2 :UInt64;
    revision @3 :UInt64;
  }
  broadcast @4 :UInt64;
  confirmed @5 :List(OwnThrough);
  incarnations @6 :List(UInt64);
  oldestOffer @7 :UInt64;
  clockOffsetMillis @8 :UInt64;
}

struct HeartbeatAck {
  session @0 :UInt64;
  number @1 :UInt64;
  head @2 :UInt64;
  broadcast @3 :UInt64;
  wallMillis @4 :Int64;  # 0: not told
  digest :group {  # zeros: a heartbeat tells it
    high @5 :UInt64;
    low @6 :UInt64;
  }
  waiting @7 :List(UInt64);  # requests that are in line for a task
  resend @8 :List(ResendRange);
}

struct Heartbeat {
  start @0 :UInt64;
  broadcast @1 :UInt64;
  epoch @2 :UInt64;
  head @3 :UInt64;
  digest :group {
    high @4 :UInt64;
    low @5 :UInt64;
  }
  swarm @6 :Text;
  ephemeral @7 :UInt64;
}

# ---- writing -------------------------------------------------------------------------------------

struct Submit {
  session @0 :UInt64;
  epoch @1 :UInt64;
  confirmed @2 :List(OwnThrough);
  packed @3 :Data;  # protocol/writes/packed_mutations.h
}

struct MutationResult {
  incarnation @0 :UInt64;
  seq @1 :UInt64;
  outcome @2 :Outcome;
  followers @3 :UInt32;
}

struct SubmitResult {
  session @0 :UInt64;
  epoch @1 :UInt64;
  results @2 :List(MutationResult);
}

# ---- updates and catch-up ------------------------------------------------------------------------

struct Applied {
  incarnation @0 :UInt64;
  seqThrough @1 :UInt64;
  agent @2 :Text;
}

struct StateUpdate {
  start @0 :UInt64;
  broadcast @1 :UInt64;
  epoch @2 :UInt64;
  from @3 :UInt64;
  to @4 :UInt64;
  round @5 :UInt64;
  elided @6 :UInt64;
  cleared @7 :Bool;
  swarm @8 :Text;
  applied @9 :List(Applied);
  changes @10 :List(Change);
  settledOffers @11 :List(UInt64);  # offer_tag() of protocol/messages/rounds.h
}

struct DeltaRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  cursor :group {
    epoch @2 :UInt64;
    revision @3 :UInt64;
  }
  base @4 :UInt64;
  bytesMax @5 :UInt32;
  prefix @6 :Text;
  holds @7 :Bool;
  measure @8 :Bool;
}

struct DeltaChunk {
  session @0 :UInt64;
  request @1 :UInt64;
  epoch @2 :UInt64;
  from @3 :UInt64;
  to @4 :UInt64;
  floor @5 :UInt64;
  head @6 :UInt64;
  complete @7 :Bool;
  reset @8 :Bool;
  text @9 :Text;
  changes @10 :List(Change);
  applied @11 :List(OwnThrough);
  compactChanges @12 :Data;  # instead of `changes`; see protocol/values/compact_changes.h
  remaining @13 :UInt64;
}

# ---- ephemeral keys ------------------------------------------------------------------------------

struct EphemeralEntry {
  key @0 :Text;
  value @1 :RegisterValue;  # null: delete
  metadata @2 :List(Pair);  # rising by name
  ageMillis @3 :Int64;
  republished @4 :Bool;  # an earlier session wrote it
  resent @5 :Bool;  # an earlier session sent it, but got no result
}

struct EphemeralWrite {
  session @0 :UInt64;
  number @1 :UInt64;
  entries @2 :List(EphemeralEntry);
}

struct EphemeralRefusal {
  key @0 :Text;
  code @1 :UInt8;
  reason @2 :UInt8;
  text @3 :Text;
}

struct EphemeralResult {
  session @0 :UInt64;
  number @1 :UInt64;
  at @2 :UInt64;
  refused @3 :List(EphemeralRefusal);
}

struct EphemeralUpdate {
  start @0 :UInt64;
  broadcast @1 :UInt64;
  from @2 :UInt64;
  to @3 :UInt64;
  swarm @4 :Text;
  changes @5 :List(Change);
}

struct EphemeralRequest {
  session @0 :UInt64;
  request @1 :UInt64;
}

struct EphemeralState {
  session @0 :UInt64;
  request @1 :UInt64;
  at @2 :UInt64;
  piece @3 :UInt32;
  last @4 :Bool;
  changes @5 :List(Change);
}

# ---- claims --------------------------------------------------------------------------------------

struct ClaimRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  verb @2 :UInt8;
  token @3 :UInt64;
  ttlMillis @4 :Int64;
  waitMillis @5 :Int64;
  pattern @6 :Text;
  label @7 :Text;
  to @8 :Text;
  checkpoint @9 :Value;  # a register; null: none
  can @10 :List(Text);   # to take a task: capabilities
  order @11 :UInt64;
  attended @12 :Bool;
  outlivesSession @13 :Bool;
  keepsCheckpoint @14 :Bool;
  paths @15 :List(Text);
  after @16 :OwnThrough;  # null: none
  count @17 :UInt32;
  unstarted @18 :Bool;
  draining @19 :Bool;
}

struct ClaimResult {
  session @0 :UInt64;
  request @1 :UInt64;
  code @2 :UInt8;
  reason @3 :UInt8;
  place @4 :UInt32;
  token @5 :UInt64;
  ttlMillis @6 :Int64;
  revision @7 :UInt64;
  pattern @8 :Text;
  text @9 :Text;
  checkpoint @10 :Value;  # a register; null: none
  task @11 :Value;        # of a task that was taken: its document, a register; null: none
  results @12 :List(Pair);       # of the tasks that it depends on: id and JSON
  resultsOmitted @13 :List(Text);
  detachedResults @14 :List(DetachedResult);
  prefetched @15 :List(PrefetchedTask);
  heldBack @16 :Bool;
  swarm @17 :UInt64;
  ready @18 :UInt32;
}

struct PrefetchedTask {
  token @0 :UInt64;
  pattern @1 :Text;
  document @2 :Text;
}

struct DetachedResult {
  task @0 :Text;
  stub @1 :Data;
}

# ---- detached values; each stub is encoded as in crdt/stub.h --------------------------------------

struct UploadRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  token @2 :UInt64;
  key @3 :Text;
  before @4 :Data;  # a stub
  bytes @5 :Data;
  total @6 :UInt64;
}

struct UploadResult {
  session @0 :UInt64;
  request @1 :UInt64;
  received @2 :Data;  # a stub
}

struct ValueChunk {
  key @0 :Text;
  stub @1 :Data;
  index @2 :UInt32;
}

struct ValueRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  chunks @2 :List(ValueChunk);
}

struct ValueResult {
  session @0 :UInt64;
  request @1 :UInt64;
  chunks @2 :List(Data);
}

# ---- rounds --------------------------------------------------------------------------------------

struct AskedKey {
  key @0 :Text;
  version @1 :UInt64;
  content :group {
    high @2 :UInt64;
    low @3 :UInt64;
  }
}

struct StateRequest {
  start @0 :UInt64;
  broadcast @1 :UInt64;
  round @2 :UInt64;
  epoch @3 :UInt64;
  head @4 :UInt64;
  digest :group {
    high @5 :UInt64;
    low @6 :UInt64;
  }
  remainingMillis @7 :Int64;
  all @8 :Bool;
  swarm @9 :Text;
  keys @10 :List(AskedKey);
  patterns @11 :List(Text);
  hlc @12 :UInt64;
  full @13 :Bool;
  waits @14 :Bool;
  dryRun @15 :Bool;
}

struct OfferBasis {
  absentAt @0 :UInt64;
  incarnation @1 :UInt64;
  seq @2 :UInt64;
  since @3 :UInt64;
  sinceHead @4 :UInt64;
  serial @5 :UInt64;
  lastWrite @6 :UInt64;
  creates @7 :Bool;
  putSince @8 :Bool;
}

struct Answer {
  key @0 :Text;
  kind @1 :UInt8;  # AnswerKind
  content @2 :UInt8;  # ContentType of the offer; this and the rest only with an offer
  basedOn @3 :UInt64;
  hlc @4 :UInt64;
  bytes @5 :Data;
  crdt @6 :UInt8;  # ValueType; 0: none
  timestamped @7 :Bool;
  timestamp @8 :UInt64;  # in the format of hlc
  clock @9 :List(MergeEntry);
  baseSource @10 :UInt8;  # OfferBasis::Source
  basis @11 :OfferBasis;
  total @12 :UInt8;  # TotalKind
}

struct StateResponse {
  session @0 :UInt64;
  round @1 :UInt64;
  rest @2 :UInt8;  # AnswerKind
  answers @3 :List(Answer);
  delta @4 :AnswerDelta;
  handlerFailed @5 :Bool;
  incomplete @6 :Bool;
}

struct AnswerDelta {
  scope @0 :UInt64;
  base :group {
    high @1 :UInt64;
    low @2 :UInt64;
  }
  digest :group {
    high @3 :UInt64;
    low @4 :UInt64;
  }
  removed @5 :List(Text);
  part @6 :UInt32;
  last @7 :Bool;
}

struct MergedOffers {
  first @0 :UInt32;
  count @1 :UInt32;
  version @2 :UInt64;
}

struct OfferOutcome {
  key @0 :Text;
  hlc @1 :UInt64;
  took @2 :Bool;
  version @3 :UInt64;
  reason @4 :UInt8;  # why no round may take it; with `text`
  text @5 :Text;
  fate @6 :UInt8;  # OfferFate
}

struct OfferResult {
  session @0 :UInt64;
  round @1 :UInt64;
  outcomes @2 :List(OfferOutcome);
  merged @3 :List(MergedOffers);
  digest :group {
    high @4 :UInt64;
    low @5 :UInt64;
  }
}

struct SyncRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  timeoutMillis @2 :Int64;
  all @3 :Bool;
  priorityGiven @4 :Bool;
  priority @5 :UInt8;
  keys @6 :List(Text);  # or globs
  dryRun @7 :Bool;
  area @8 :Text;
  minOffers @9 :UInt32;
}

struct MergeEntry {
  path @0 :UInt64;
  number @1 :UInt64;
  name @2 :Text;
}

struct OfferedTotal {
  path @0 :UInt64;
  total @1 :Int64;
  agent @2 :Text;
  run @3 :UInt64;
  refused @4 :UInt64;
}

struct MergeState {
  shares @0 :List(OfferedTotal);
  stamps @1 :List(MergeEntry);  # path, HLC
  clock @2 :List(MergeEntry);  # name, count
}

struct UnusedOffer {
  agent @0 :Text;
  reason @1 :UInt8;
  text @2 :Text;
}

struct ScheduleInfo {
  name @0 :Text;
  swarm @1 :Text;
  keys @2 :List(Text);
  everyMillis @3 :Int64;
  priority @4 :UInt8;
  running @5 :Bool;
  runs @6 :UInt64;
  nextWallMillis @7 :Int64;
  lastWallMillis @8 :Int64;
  lastOutcome @9 :Text;
  text @10 :Text;
  minOffers @11 :UInt32;
  cron @12 :Text;
  timeZone @13 :Text;
  taskTitle @14 :Text;
  overlap @15 :Bool;
  timeZoneVersion @16 :Text;
  added @17 :Bool;
  paused @18 :Bool;
  stalled @19 :Bool;
  partlyDecided @20 :Bool;
}

struct KeyReport {
  key @0 :Text;
  outcome @1 :UInt8;  # RoundOutcome
  strategy @2 :Text;
  version @3 :UInt64;
  winner @4 :Text;
  offers @5 :UInt32;
  same @6 :UInt32;
  behind @7 :UInt32;
  absent @8 :UInt32;
  differs @9 :UInt32;
  unused @10 :UInt32;
  unusedOffers @11 :List(UnusedOffer);
  preview @12 :Value;
  text @13 :Text;
}

struct SyncReport {
  session @0 :UInt64;
  request @1 :UInt64;
  round @2 :UInt64;
  outcome @3 :UInt8;  # RoundOutcome
  code @4 :UInt8;
  expected @5 :UInt32;
  head @6 :UInt64;
  elapsedMillis @7 :Int64;
  text @8 :Text;
  answered @9 :List(Text);
  missing @10 :List(Text);
  late @11 :List(Text);
  keys @12 :List(KeyReport);
  failed @13 :List(Text);
  # How many members each list leaves out.
  moreAnswered @14 :UInt32;
  moreMissing @15 :UInt32;
  moreLate @16 :UInt32;
  moreFailed @17 :UInt32;
}

# ---- questions -----------------------------------------------------------------------------------

struct GetQuery {
  keys @0 :List(Text);
  atLeast @1 :UInt64;
}

struct ListQuery {
  glob @0 :Text;
  after @1 :Text;
  limit @2 :UInt32;
  atLeast @3 :UInt64;
  withShares @4 :Bool;
  reverse @5 :Bool;
  escaped @6 :Bool;
  keysOnly @7 :Bool;
}

struct InspectQuery {
  view @0 :Text;
  match @1 :Text;
  state @2 :Text;
  after @3 :Text;
  limit @4 :UInt32;
}

struct AwaitQuery {
  subject @0 :UInt8;  # AwaitSubject
  limit @1 :UInt32;
  waitMillis @2 :Int64;
  after @3 :UInt64;
  mailbox @4 :Text;
  replyTo @5 :Text;
  tasks @6 :List(Text);
  trees @7 :Bool;
}

struct Query {
  session @0 :UInt64;
  request @1 :UInt64;
  union {
    get @2 :GetQuery;
    list @3 :ListQuery;
    status @4 :Void;
    agents @5 :Void;
    conflicts @6 :ConflictsQuery;
    receipts @7 :ReceiptsQuery;
    schedules @8 :Void;
    log @9 :LogQuery;
    versions @10 :VersionsQuery;
    inspect @11 :InspectQuery;
    await @12 :AwaitQuery;
  }
  agentsPage @13 :AgentsPage;  # with `agents`
}

struct AgentsPage {
  owner @0 :Text;
  after @1 :Text;
  limit @2 :UInt32;
}

struct LogQuery {
  key @0 :Text;
  prefix @1 :Text;
  by @2 :Text;
  since @3 :UInt64;
  fromOldest @4 :Bool;
  until @5 :UInt64;
  afterRevision @6 :UInt64;
  afterOffset @7 :UInt64;
}

struct LogOperation {
  key @0 :Text;
  revision @1 :UInt64;
  parent @2 :UInt64;
  verb @3 :Text;
  deleted @4 :Bool;
  agent @5 :Text;
  user @6 :Text;
  device @7 :Text;
  wallMillis @8 :Int64;
  checksum :group {
    high @9 :UInt64;
    low @10 :UInt64;
  }
}

struct LogPage {
  oldest @0 :UInt64;
  endRevision @1 :UInt64;
  endOffset @2 :UInt64;
  operations @3 :List(LogOperation);
}

struct KeyVersion {
  key @0 :Text;
  version @1 :UInt64;
}

struct VersionsQuery {
  versions @0 :List(KeyVersion);
}

struct ConflictsQuery {
  glob @0 :Text;
  id @1 :UInt64;
  after @2 :UInt64;
}

struct ReceiptsQuery {
  key @0 :Text;
  limit @1 :UInt32;
  hasAfter @2 :Bool;
  afterKey @3 :Text;
  afterAt @4 :UInt64;
  afterIndex @5 :UInt32;
}

# The next ones are stored in the same form.

struct ReceiptInput {
  agent @0 :Text;
  version @1 :UInt64;
  hlc @2 :UInt64;
  content :group {
    high @3 :UInt64;
    low @4 :UInt64;
  }
  committed @5 :Bool;
  ancestor @6 :Bool;
  weight @7 :UInt32;
  value @8 :RegisterValue;  # null: not retained
  typedValue @9 :Value;
  crdt @10 :UInt8;  # ValueType; 0: none
  mergeState @11 :MergeState;
  mergeStateDropped @12 :Bool;
}

struct RegisterValue {
  content @0 :UInt8;  # ContentType
  bytes @1 :Data;
}

struct Receipt {
  key @0 :Text;
  version @1 :UInt64;
  round @2 :UInt64;
  rule @3 :Text;
  inputs @4 :List(ReceiptInput);
  output :group {
    high @5 :UInt64;
    low @6 :UInt64;
  }
  previous @7 :Data;  # 32 bytes; null: zeros, the first of its key
  wallMillis @8 :Int64;
  electorate @9 :UInt64;
  mergedAt @10 :UInt64;
  ruleVersion @11 :UInt8;
}

struct ConflictSide {
  agent @0 :Text;
  version @1 :UInt64;
  hlc @2 :UInt64;
  wallMillis @3 :Int64;
  value @4 :RegisterValue;  # null: absent
  incarnation @5 :UInt64;
  seq @6 :UInt64;
  metadata @7 :List(Pair);  # rising by name
  removesTtl @8 :Bool;
}

struct Conflict {
  id @0 :UInt64;
  key @1 :Text;
  kind @2 :UInt8;  # ConflictKind
  round @3 :UInt64;
  parkedWallMillis @4 :Int64;
  sides @5 :List(ConflictSide);
  ancestor @6 :RegisterValue;  # null: none is known
}

struct ReceiptAt {
  at @0 :UInt64;
  index @1 :UInt32;
  receipt @2 :Receipt;
}

struct AgentInfo {
  agent @0 :Text;
  role @1 :UInt8;
  health @2 :UInt8;
  attached @3 :Bool;
  cursor :group {
    epoch @4 :UInt64;
    revision @5 :UInt64;
  }
  heardMillisAgo @6 :Int64;
  session @7 :UInt64;
  overLimit @8 :UInt64;
}

struct SwarmInfo {
  swarm @0 :Text;
  head @1 :UInt64;
  floor @2 :UInt64;
  digest :group {
    high @3 :UInt64;
    low @4 :UInt64;
  }
  keys @5 :UInt64;
  tombstones @6 :UInt64;
  stateBytes @7 :UInt64;
  agents @8 :UInt64;
  openRounds @9 :UInt64;
  channel @10 :Text;
}

struct NamedCount {
  name @0 :Text;
  count @1 :UInt64;
}

struct QueryResult {
  session @0 :UInt64;
  request @1 :UInt64;
  code @2 :UInt8;
  level @3 :UInt8;
  more @4 :Bool;
  writable @5 :Bool;
  at :group {
    epoch @6 :UInt64;
    revision @7 :UInt64;
  }
  uptimeMillis @8 :Int64;
  text @9 :Text;
  version @10 :Text;
  changes @11 :List(Change);
  agents @12 :List(AgentInfo);
  swarms @13 :List(SwarmInfo);
  counters @14 :List(NamedCount);
  conflicts @15 :List(Conflict);
  receipts @16 :List(ReceiptAt);
  schedules @17 :List(ScheduleInfo);
  log @18 :LogPage;
  document @19 :Text;
}

struct DeleteSwarmRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  force @2 :Bool;
}

struct DeleteSwarmResult {
  session @0 :UInt64;
  request @1 :UInt64;
  code @2 :UInt8;
  keys @3 :UInt64;
  text @4 :Text;
}

struct CompactRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  floor @2 :UInt64;
  history @3 :Bool;
}

struct CompactResult {
  session @0 :UInt64;
  request @1 :UInt64;
  code @2 :UInt8;
  floor @3 :UInt64;
  forgotten @4 :UInt64;
  text @5 :Text;
}

struct ErrorReply {
  session @0 :UInt64;
  request @1 :UInt64;
  code @2 :UInt8;
  text @3 :Text;
  retryMillis @4 :Int64;
}

# ---- subscriptions -------------------------------------------------------------------------------

struct DeliveryOptions {
  consistency @0 :UInt8;
  priority @1 :UInt8 = 5;
  minIntervalMillis @2 :Int64;
  batchWindowMillis @3 :Int64;
  maxStalenessMillis @4 :Int64;
  ttlMillis @5 :Int64;
  bytesPerSecond @6 :UInt64;
}

struct RelayRequest {
  session @0 :UInt64;
  mode @1 :UInt8;
}

struct SubscriptionPoll {
  session @0 :UInt64;
  request @1 :UInt64;
  stream @2 :UInt64;
  received @3 :UInt64;
  immediate @4 :Bool;
  eager @5 :Bool;
  retry @6 :Bool;
  openStreams @7 :List(UInt64);
  since @8 :UInt64;
  patterns @9 :List(Text);
  options @10 :DeliveryOptions;
  totalBytesPerSecond @11 :UInt64;
  updateBytesMax @12 :UInt32;
  after @13 :Text;
  base @14 :UInt64;
}

struct UnchangedStream {
  stream @0 :UInt64;
  since @1 :UInt64;
}

struct SubscriptionUpdate {
  session @0 :UInt64;
  stream @1 :UInt64;
  sequence @2 :UInt64;
  changes @3 :List(Change);
  last @4 :Bool;
  poll @5 :UInt64;
  at @6 :UInt64;
  ephemeralAt @7 :UInt64;
  snapshot @8 :Bool;
  withDigest @9 :Bool;
  digest :group {
    high @10 :UInt64;
    low @11 :UInt64;
  }
  applied @12 :List(OwnThrough);
  unchanged @13 :List(UnchangedStream);
  remaining @14 :UInt64;
}

struct PresenceRequest {
  session @0 :UInt64;
  request @1 :UInt64;
  writes @2 :UInt64;
  payload @3 :Data;
}

struct PresenceReply {
  session @0 :UInt64;
  request @1 :UInt64;
  number @2 :UInt64;
  payload @3 :Data;
}

struct PresenceAck {
  session @0 :UInt64;
  number @1 :UInt64;
}

struct RealtimePacket {
  session @0 :UInt64;
  request @1 :UInt64;
  writes @2 :UInt64;
  payload @3 :Data;
}
