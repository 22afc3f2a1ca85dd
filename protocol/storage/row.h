#pragma once

// What a step wants made durable, as typed rows. The rows of all steps that the host joins go into
// one atomic, synced batch; the store (memory/commit_store.h) turns them into bytes, the layout is
// in memory/rows/store_keys.h. A coordinator and an agent use different rows of the same
// vocabulary.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/hash.h"
#include "base/ids.h"
#include "crdt/stub.h"
#include "protocol/message.h"
#include "protocol/queries/history.h"
#include "protocol/values/record.h"
#include "protocol/writes/conflict.h"
#include "protocol/writes/intent.h"
#include "protocol/writes/mutation.h"
#include "protocol/writes/receipt.h"

namespace waggle {

// DO NOT CHANGE the letters. Stores before format 8 also have 'x'.
enum class AuxTable : char {
  kReadRules = 'g',         // "periods" -> the read rules of each period; view_history.cc
  kMembers = 'm',           // agent -> its state; member_entry.cc
  kDeliveries = 'd',        // a message's key -> its delivery count and last receive
  kReports = 'r',           // key -> the base, hash and time of its report
  kRefusedWork = 'f',       // number -> a refused write, 0 -> the last; refused_work.cc
  kAcknowledged = 'a',      // number -> a StoredWrite, 0 -> the last one forgotten
  kResendable = 'F',        // number of a refusal -> its StoredWrite
  kRestores = 'R',          // "latest" -> the last restore and the decisions; restores.cc
  kResendGuard = 'G',       // hash of a resent write or a purged key -> its revision
  kRemoteOutboxes = 'O',    // hash of an outbox -> its unconfirmed outcomes; remote_outboxes.h
  kReceivedVersions = 'k',  // key -> its version; earlier_versions.cc
  kUploads = 'u',           // key, agent, token -> reservation and stub; then "c" -> check
  kCachedValues = 'v',      // hash(16), key -> a detached value
  kSpentOffers = 'o',       // number -> offers and their outcomes; spent_offers.cc
  kEarlyDecisions = 'e',    // timestamp, hash -> keys and members; early_decisions.cc
  kRoundReports = 's',      // agent, process, request -> report; stored_report.cc
  kPresenceMarkers = 'p',   // hash of a marker that has no key -> when it was renewed
  kBlockedEntities = 'b',   // hash of a marker -> when a call with privacy failed
  kTrailGaps = 't',         // space -> longest trail, bitmap of hashed entity names
  kTaskStarts = 'q',        // window in ms, "/", group -> recent starts; rate.cc
  kMigratedRecords = 'n',   // key -> MigratedRecord
  kLaterPurges = 'P',       // key that was purged after the restored snapshot -> "1"
  kLaterPrivacy = 'Q',      // a row of kPresenceMarkers from after the restored snapshot
  kSchedules = 'z',         // name -> progress and last result; schedule_service.cc
  kLastOffers = 'l',        // hash of a key and an agent -> its last report or offer; last_offers.h
  kSignatures = 'x',        // "prefixes" -> Welcome::signed_prefixes; write_client.cc
  kClockOffset = 'c',       // "offset" -> the agent's clock error; corrected_clock.h
  kChangeBacklog = 'h',     // "k", key -> the version that a handler needs; change_backlog.cc
  kEphemeralWriters = 'w'   // hash of a key -> its last writer, and since when
};
// A row of a side table; see protocol/storage/side_tables.h.
struct AuxRow {
  SwarmId swarm;
  AuxTable table;
  std::string key;
  std::string value;  // empty: delete the row
  friend bool operator==(const AuxRow&, const AuxRow&) = default;
};
// Hashes a name into an AuxRow key, so that the name itself is not stored.
[[nodiscard]] std::string hashed_row_key(std::string_view name);

// ---- coordinator -------------------------------------------------------------------------------

// The rhythm and the last result of one schedule.
struct StoredSchedule {
  std::string name;
  SwarmId swarm;
  std::int64_t period_start_wall_millis = 0;  // the next run is the first due time after it
  std::uint64_t runs = 0;
  std::int64_t last_wall_millis = 0;
  std::string last_outcome = {};
  std::string last_text = {};
  std::string rhythm = {};  // the settings that gave the due times
  // What the zone's clock showed at the last due time, or 0. Another node may have other rules.
  std::int64_t served_local_millis = 0;
  Revision served_request = {};  // the last request for a run by hand
  bool partly_decided = false;
  friend bool operator==(const StoredSchedule&, const StoredSchedule&) = default;
};
// The store as a whole.
struct StoreRow {
  Epoch epoch;
  // New swarms start at this revision. A restore raises it above every version issued before.
  Revision revision_base = {};
  std::vector<StoredSchedule> schedules = {};
  friend bool operator==(const StoreRow&, const StoreRow&) = default;
};
// A swarm's head at some time. It dates the revisions up to that head.
struct HeadSample {
  std::int64_t wall_millis = 0;
  Revision head;
  friend bool operator==(const HeadSample&, const HeadSample&) = default;
};
inline constexpr std::size_t kHeadSamplesMax = 32;
struct OwnEpoch {
  Epoch epoch;
  Revision base;
  friend bool operator==(const OwnEpoch&, const OwnEpoch&) = default;
};
// One swarm. Its commits carry the new head in the same batch.
struct SwarmRow {
  SwarmId swarm;
  Lineage lineage;
  Revision head;
  Revision floor;
  std::string channel;  // of its broadcast socket, wanted again after a restart
  // The greatest beyond_heard of a forgotten writer's row, see coordinator/state/writers.h.
  Revision clients_mark;
  Revision members_mark;
  // Of the live records at `head`, checked at loading. None: not known, of an older store.
  std::optional<Hash128> digest;
  ConflictId last_conflict;    // given out
  FenceToken last_token = {};  // given out
  // The row only keeps revisions and tokens from being reused. Storing it drops the receipts.
  bool deleted = false;
  std::vector<HeadSample> head_samples = {};  // oldest first; see coordinator/services/retention.h
  Revision public_through = {};  // the last head at which everybody could read every key
  // These outlast the tombstones. They are zero after an older release has written the row.
  Hlc floor_hlc = {};     // of the latest deletion at or below the floor
  Revision cleared = {};  // the last clear
  Hlc cleared_hlc = {};
  // The row was written by a release that does not maintain all side tables. The migration resets
  // it.
  bool aux_outdated = false;
  std::uint64_t history_depths = 0;  // a hash of the settings for how many versions keys keep
  // Versions before this one may be missing from a key's history although it is not full.
  Revision history_cut = {};
  Revision begins = {};  // earlier revisions belong to a deleted swarm of this name
  std::optional<OwnEpoch> own_epoch = {};  // unset: the store's; see protocol/storage/swarm_epoch.h
  friend bool operator==(const SwarmRow&, const SwarmRow&) = default;
};
// A key's new record, in the place of the one before. The index by revision is made of the records
// when they are loaded.
struct RecordRow {
  SwarmId swarm;
  Key key;
  RecordPtr record;
  // For the operation log:
  RecordPtr previous = {};     // if set, exactly what the store holds for the key
  WriteOriginPtr origin = {};  // null means the record's writer
  std::string_view verb = {};  // has static storage; empty means put or delete
  bool purge = false;          // erase the key's earlier versions and receipts
  Revision parent = {};        // the live version that it replaces, if `previous` is not set
};
// Changes of records that are already encoded for the operation log (protocol/storage/log_ops.h).
// Only for a store that has a log.
struct LogRow {
  SwarmId swarm;
  std::string ops;
  std::size_t count = 0;
  Revision newest;
  std::int64_t wall_millis = 0;     // of the newest
  std::uint64_t removed_bytes = 0;  // by which the operations shrank their values
};
// Asks a store with an operation log to rewrite its files without the deleted data.
struct CompactRow {
  SwarmId swarm;
  bool history = false;  // discards the swarm's history first
};
// A tombstone at or below the floor is forgotten.
struct ForgetRow {
  SwarmId swarm;
  Key key;
  Revision version;  // that it had
  // Set if a clear removed a live key: the deletion to show in the operation log.
  RecordPtr tombstone = {};
  WriteOriginPtr origin = {};
  std::uint64_t removed_bytes = 0;  // of that key's value
};
// A write to a key that did not commit. Its writer's later writes may have counted on it.
struct RefusedWrite {
  std::uint64_t key_hash = 0;  // 0: stands for several refusals, and so for every key
  Incarnation incarnation;
  Seq seq;
  bool moved_positions = false;  // see moves_positions()
  friend bool operator==(const RefusedWrite&, const RefusedWrite&) = default;
};
inline constexpr std::size_t kRefusedWritesMax = 256;  // of a WriterRow
// The last seq that was consumed for a writer.
struct WriterRow {
  SwarmId swarm;
  AgentId agent;
  Incarnation incarnation;
  Seq through;
  Revision beyond_heard;  // 1 + the greatest it had heard of at a commit or parked write; 0: none
  std::int64_t used_wall_millis = 0;
  bool gone = false;                       // delete the row and its outcomes
  std::vector<RefusedWrite> refused = {};  // oldest first
  bool retired = false;   // its agent has all results; kept in case a copy of the outbox returns
  Seq last_refused = {};  // all later writes have committed or were parked
  friend bool operator==(const WriterRow&, const WriterRow&) = default;
};
// Final outcomes that their writer has not confirmed yet, of consecutive seqs: one row for all that
// a group decided for a writer, so that a pipelining writer costs one row and not one a write.
struct OutcomeRow {
  SwarmId swarm;
  AgentId agent;
  Incarnation incarnation;
  Seq seq;                        // of the first
  std::vector<Outcome> outcomes;  // empty: all of that row are confirmed, delete it
  // Only for a store that has a log: for each outcome, how many more follow it at the next
  // revisions (see continues_run()). Empty: none.
  std::vector<std::uint32_t> followers = {};
};
// A conflict that waits; without it: settled, delete the row.
struct ConflictRow {
  SwarmId swarm;
  ConflictId id;
  std::optional<ParkedConflict> conflict;
  friend bool operator==(const ConflictRow&, const ConflictRow&) = default;
};
// An earlier version of a key, kept by policy as what a later merge may begin from. Without a
// record: delete the row.
struct HistoryRow {
  SwarmId swarm;
  Key key;
  Revision version;
  RecordPtr record;
};

// Where a chunk of a detached value is stored.
struct ValuePlace {
  SwarmId swarm;
  Key key;
  std::uint64_t id = 0;  // see Stub
  std::uint32_t index = 0;
  friend auto operator<=>(const ValuePlace&, const ValuePlace&) = default;
};
struct ChunkRow {
  ValuePlace place;
  std::string bytes;
};
struct ReleasedValue {
  Key key;
  std::uint64_t id = 0;
  std::uint64_t size = 0;

  // An upper bound, which also holds for an upload that was abandoned before it became large.
  [[nodiscard]] std::uint32_t chunks() const {
    return static_cast<std::uint32_t>(size / kValueChunkBytes + 1);
  }
};
// Detached values that nothing refers to from this revision on, apart from the history.
struct ReleaseRow {
  SwarmId swarm;
  Revision revision;
  std::vector<ReleasedValue> values;
};
// The error for a chunk that the store does not have.
[[nodiscard]] inline Error value_is_gone(const Key& key) {
  return {Code::kStale, "that value of '" + key.value() +
                            "' was replaced or purged and is no longer kept; read the key again"};
}

// ---- agent -------------------------------------------------------------------------------------

struct IdentityRow {
  SwarmId swarm;
  AgentId agent;
  Token token{};
  friend bool operator==(const IdentityRow&, const IdentityRow&) = default;
};
struct OutboxRow {
  Incarnation incarnation;
  Seq seq;
  std::uint64_t order = 0;           // of the incarnation among the agent's own, rising
  std::optional<Mutation> mutation;  // empty: delete the row
  Revision decided_at = {};          // replicas from this revision on include it; 0: unknown
  bool acknowledged = false;         // committed and reported, but not yet in the stored replica
  Intent intent = {};
  friend bool operator==(const OutboxRow&, const OutboxRow&) = default;
};
// The committed state that the agent holds; not synced, since it can be pulled again.
struct ReplicaRow {
  Key key;
  RecordPtr record;  // null: delete the row (a tombstone is not kept by an agent)
};
struct ReplicaCursorRow {
  Cursor cursor;
  bool wiped = false;          // every ReplicaRow before this one in the store is void
  std::uint64_t view = 0;      // see Welcome: which keys may be in it
  std::uint64_t scope = 0;     // hash of the subscribed patterns; 0: a full replica
  Level level = Level::kNone;  // of the coordinator's store; see Welcome
};
// What is stored of it.
struct HeldState {
  Cursor cursor;
  std::uint64_t view = 0;
  std::uint64_t scope = 0;
  Level level = Level::kNone;
  friend bool operator==(const HeldState&, const HeldState&) = default;
};

using Row = std::variant<StoreRow, SwarmRow, RecordRow, ForgetRow, WriterRow, OutcomeRow,
                         ReceiptRow, ConflictRow, HistoryRow, IdentityRow, OutboxRow, ReplicaRow,
                         ReplicaCursorRow, LogRow, AuxRow, CompactRow, ChunkRow, ReleaseRow>;

// One atomic unit. Rows apply in order.
struct Batch {
  std::vector<Row> rows;
  bool sync = false;        // must be on disk before anything that depends on it leaves
  bool background = false;  // however small, it must not be committed on the host's thread
  [[nodiscard]] bool empty() const { return rows.empty(); }
};

}  // namespace waggle
