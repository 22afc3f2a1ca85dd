#pragma once

// The durable state of one swarm. Other components can read it, but change it only through this
// class, which keeps memory, the stored rows and the commits to publish consistent.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/state/capacity.h"
#include "coordinator/state/history.h"
#include "coordinator/state/log_encoder.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/swarm_service.h"
#include "coordinator/state/swarm_state.h"
#include "coordinator/state/writers.h"
#include "protocol/storage/side_tables.h"
#include "protocol/values/detached.h"

namespace waggle::coord {

// Shows that the commit gate has admitted changes to so many of the application's keys.
class Permit {
 public:
  Permit() = default;
  Permit& operator+=(Permit other) {
    keys_ += other.keys_;
    return *this;
  }

 private:
  friend class CommitGate;
  friend class Ledger;
  explicit Permit(std::size_t keys) : keys_(keys) {}

  std::size_t keys_ = 0;
};

class Ledger {
 public:
  static constexpr std::size_t kChangesPerChunk = 1'024;

  Ledger(StepContext& step, SwarmRow row, const std::vector<SwarmService*>& observers);

  void restore(RecordTable records);
  void restore_earlier(const Key& key, RecordPtr record) {
    state_.restore_earlier(key, std::move(record));
  }
  // Call it before the services restore their state.
  void commit_migrated_records();
  // Purges and returns the keys that were purged after the snapshot from which the store was
  // restored. Call it before the services restore their state.
  [[nodiscard]] std::vector<Key> repeat_purges();
  [[nodiscard]] SideTables& tables() { return tables_; }
  // Call it at the end of each group.
  void store_tables();

  [[nodiscard]] const SwarmState& state() const { return state_; }
  [[nodiscard]] const SwarmId& id() const { return state_.id(); }
  [[nodiscard]] Revision head() const { return state_.head(); }
  // The result may be null or a tombstone.
  [[nodiscard]] RecordPtr find(const Key& key) const { return state_.find(key); }
  [[nodiscard]] Capacity& capacity() { return capacity_; }
  [[nodiscard]] const Capacity& capacity() const { return capacity_; }
  // These two concern the mutation that is being applied, or else new work.
  [[nodiscard]] bool full() const { return capacity_.is_full(cause_.purpose); }
  [[nodiscard]] std::optional<Outcome> check_room(std::int64_t added_bytes) {
    return capacity_.admit(cause_.purpose, added_bytes);
  }
  [[nodiscard]] std::string state_full_text() const { return capacity_.full_text(); }
  // The newest revision that this history shares with a cursor of any epoch.
  [[nodiscard]] Revision local_revision(const Cursor& cursor) const;
  // True if the cursor names a revision that a restore has undone. The number may be in use again.
  [[nodiscard]] bool was_undone(const Cursor& cursor) const;
  [[nodiscard]] bool is_of_earlier_epoch(const Mutation& write) const;
  // How many earlier versions of the key are kept as merge ancestors.
  [[nodiscard]] std::uint32_t history_depth(const Key& key) const;
  // See SwarmRow::history_cut.
  Revision update_history_cut();
  [[nodiscard]] History& history() { return history_; }
  [[nodiscard]] Writers& writers() { return writers_; }

  // A record for the next commit, without a value yet. It continues the receipt chain of
  // `previous`, which may be null.
  [[nodiscard]] std::shared_ptr<Record> new_record(Hlc hlc, Writer writer,
                                                   const Record* previous) const;
  // A complete record written by the coordinator itself; a tombstone if there is no value.
  [[nodiscard]] RecordPtr system_record(std::optional<Register> value, Metadata metadata,
                                        const Record* previous = nullptr);

  // Names the session and any mutation being applied, for the operation log. Reset it with nulls
  // afterwards.
  void set_cause(const Session* session, const Mutation* mutation, Purpose purpose = {}) {
    cause_ = {session, mutation, purpose};
  }
  // Applies the changes atomically at the next revision. Only the records of claims, tasks,
  // proposals and entities need no permit.
  void commit(std::vector<Change> changes, const Author& author, Permit permit = {});
  void commit(std::vector<Change> changes, Permit permit = {}, RoundId round = {}, Applied by = {});
  // Commits changes that the current session caused without naming them in a mutation. The log
  // shows the session as their writer, so that a revert finds them.
  void commit_for_session(std::vector<Change> changes, Permit permit = {});
  // Commits the change, if any, that `change_of` returns for each item, in commits of a bounded
  // size. A record carries its revision, so it is made only after the previous commit.
  void commit_in_chunks(const auto& items, const auto& change_of) {
    std::vector<Change> changes;
    for (const auto& item : items) {
      if (std::optional<Change> change = change_of(item)) changes.push_back(*std::move(change));
      if (changes.size() == kChangesPerChunk) commit(std::exchange(changes, {}));
    }
    if (!changes.empty()) commit(std::move(changes));
  }
  // Commits a record of the coordinator's own and erases the key's earlier versions.
  void commit_and_purge(Change change);
  // Deletes every key in one commit.
  void clear(Applied by);
  // Stores a receipt after those of `current` and links `next` to it.
  void write_receipt(Receipt receipt, const Record* current, Record& next);
  // Records a decision that left `current` unchanged. Does nothing if it is null.
  void append_receipt(Receipt receipt, const RecordPtr& current);
  // Replaces a record with one of the same version and value. Replicas are not notified.
  void amend(const Key& key, RecordPtr record);
  void store_chunk(const Key& key, std::uint64_t value_id, std::uint32_t index, std::string bytes);
  // One reference to these detached values has gone. ValueService releases them unless it finds
  // another at the end of the group.
  void note_dropped(const Key& key, const Register* value);
  void note_dropped(const Key& key, const Stub& stub) {
    dropped_.push_back({key, stub.id, stub.size});
  }
  [[nodiscard]] std::vector<ReleasedValue> take_dropped() { return std::exchange(dropped_, {}); }
  // Purges about `limit` tombstones at most, and returns their number.
  [[nodiscard]] std::uint64_t raise_floor(Revision floor, std::uint64_t limit);
  // Purges the oldest tombstones of uncounted keys, such as mail, without raising the floor.
  void forget_uncounted_tombstones(std::uint64_t count);
  // Purges all but the newest tombstones of counters that have outlasted the floor.
  void forget_old_counters(std::uint64_t kept);
  // Has the store give back the space of deleted data, and with `history` that of earlier versions.
  void compact_store(bool history);
  void forget_old_writers(bool include_members);
  [[nodiscard]] FenceToken next_token();
  [[nodiscard]] ConflictId next_conflict_id();
  void set_channel(const std::string& channel);
  // Changes are stored with the next commit, or after mark_dirty().
  [[nodiscard]] std::vector<HeadSample>& head_samples() { return state_.row().head_samples; }
  // Marks the row as that of a deleted swarm. The state must have been cleared.
  void mark_deleted();
  // Records that everybody may read every key at the current head.
  void mark_public();
  void mark_dirty() { row_dirty_ = true; }

  // Outcomes at the current head.
  [[nodiscard]] Outcome committed() const;
  [[nodiscard]] Outcome unchanged() const;
  [[nodiscard]] Outcome refusal(const Key& key, Code code, Reason reason, std::string text) const;

  [[nodiscard]] Revision published() const { return published_; }
  // A large group keeps its commits for publishing only while this returns true.
  void set_audience(std::function<bool()> has_audience) { has_audience_ = std::move(has_audience); }
  struct Group {
    std::vector<Commit> commits;
    std::vector<Applied> applied;  // how far each writer advanced
  };
  // Adds the writer rows and the swarm row, and returns what is to be published.
  [[nodiscard]] Group finish_group();

 private:
  enum class Logged : std::uint8_t { kAsWritten, kForSession, kAsPurge };
  // How the operation log shows one change.
  struct Attribution {
    const WriteOriginPtr* origin = nullptr;  // null means the record's writer
    std::string_view verb = {};
    const Op* op = nullptr;  // of the mutation's entry for the key
    bool purge = false;
  };

  void commit(Commit made, Permit permit, Logged logged);
  // Replaces the parts of the value that belong on disk with stubs, and returns them.
  [[nodiscard]] std::vector<DetachedPart> detach_parts(Change& change) const;
  // For a record that has no dates yet.
  void date_changed_parts(Change& change) const;
  void keep_ancestor(const Change& change);
  [[nodiscard]] Attribution attribute(const Commit& made, const Change& change,
                                      Logged logged) const;
  void log(const Change& change, const RecordTable::Replaced& replaced, const Attribution& by);
  // The rows of the group, after any changes that are still in the encoder.
  [[nodiscard]] std::vector<Row>& ordered_rows();
  void keep_for_publishing(Commit made);
  // Erases the copies of a purged key.
  void erase_purged(const Key& key);
  // Estimates the bytes that the change adds to the work of this group.
  [[nodiscard]] std::size_t group_cost(const Change& change, const Record* previous) const;

  StepContext& step_;
  const std::vector<SwarmService*>& observers_;
  SwarmState state_;
  Capacity capacity_{step_, state_};
  Writers writers_;
  History history_;
  LogEncoder encoder_;
  SideTables tables_{id(), [this](const char* counter) { step_.count(counter); }};
  std::vector<Commit> unpublished_;
  std::vector<ReleasedValue> dropped_;
  Revision published_;  // the head when the last group ended
  std::function<bool()> has_audience_;
  struct Cause {
    const Session* session = nullptr;
    const Mutation* mutation = nullptr;
    Purpose purpose = Purpose::kNewWork;
  };
  Cause cause_;
  bool row_dirty_ = false;
};

}  // namespace waggle::coord
