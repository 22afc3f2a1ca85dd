#pragma once

// The environment that all components share: the time, the options, the sessions, and the output of
// the current group of steps.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/hlc.h"
#include "base/metrics.h"
#include "base/prng.h"
#include "coordinator/options.h"
#include "memory/commit_store.h"
#include "protocol/event.h"
#include "protocol/messages/writes.h"

namespace waggle::coord {

class StepContext {
 public:
  // Starts a new epoch if the store is new or restored, and adds it to the lineage in `recovered`.
  StepContext(CoordinatorOptions options, CoordinatorState& recovered);

  // Sets the time and the output for one call into the coordinator.
  void begin(const Now& now, Actions& actions);
  // Adds the store row if it changed, and sends the queued results.
  void finish_group();

  [[nodiscard]] Instant now() const { return now_.monotonic; }
  [[nodiscard]] std::int64_t wall_millis() const { return now_.wall_millis; }
  [[nodiscard]] Millis uptime() const { return now() - started_at_.value_or(now()); }
  // True during the first `period` after a start that recovered the swarm.
  [[nodiscard]] bool restarted_within(const SwarmId& swarm, Millis period) const;
  // Not stored: at a start it is raised to the newest timestamp among the records.
  [[nodiscard]] HlcClock& clock() { return hlc_; }
  // For a timestamp that was accepted. It can be far ahead if the wall clock was set back.
  void advance_clock(Hlc time) { hlc_ = HlcClock(std::max(hlc_.last(), time)); }
  [[nodiscard]] Prng& random() { return random_; }

  [[nodiscard]] const CoordinatorOptions& options() const { return options_; }
  [[nodiscard]] const Policy& policy(std::string_view key) const {
    return options_.policies.of(key);
  }
  // True if the key's policy or the write's metadata asks to detach its register.
  [[nodiscard]] bool detaches(std::string_view key, const Metadata& metadata) const;
  [[nodiscard]] Sessions& sessions() { return sessions_; }
  // See protocol/storage/swarm_epoch.h. The swarm need not exist yet.
  [[nodiscard]] Epoch epoch(const SwarmId& swarm) const;
  [[nodiscard]] const StoreRow& store() const { return store_; }
  // Stores them with the current group.
  void store_schedules(std::vector<StoredSchedule> schedules);
  // True until the first group has stored a newly started epoch.
  [[nodiscard]] bool epoch_is_new() const { return store_dirty_; }
  // False if this coordinator is the first to use its store.
  [[nodiscard]] bool has_predecessor() const { return has_predecessor_; }
  [[nodiscard]] StartId start_id() const { return start_; }
  // The author of records that the coordinator writes itself.
  [[nodiscard]] Writer system_writer(Seq seq = {}) const {
    return {AgentId(kCoordinatorName), Incarnation(start_.value()), seq};
  }

  [[nodiscard]] bool writable() const { return space_.writable; }
  [[nodiscard]] const std::string& read_only_reason() const { return space_.text; }
  [[nodiscard]] bool may_delete() const { return space_.writable || space_.may_delete; }
  void set_space(const SpaceChanged& space) { space_ = space; }

  // The swarms whose records of schedules the scheduler has yet to read.
  [[nodiscard]] std::set<SwarmId>& changed_schedules() { return changed_schedules_; }

  // Memory is measured once a second. In between, the room shrinks by an estimate.
  [[nodiscard]] bool memory_is_short() const { return memory_room_ < 0; }
  [[nodiscard]] std::uint64_t history_room() const { return history_room_; }
  [[nodiscard]] std::uint64_t disk_room() const { return disk_room_; }
  [[nodiscard]] std::int64_t memory_room() const { return memory_room_; }
  [[nodiscard]] std::uint64_t start_room() const { return start_room_; }
  [[nodiscard]] std::uint64_t progress_room() const { return progress_room_; }
  void set_room(const Measured& measured) {
    memory_room_ = measured.memory_room;
    history_room_ = measured.history_room;
    disk_room_ = measured.disk_room;
    start_room_ = measured.start_room;
    progress_room_ = measured.progress_room;
  }
  void note_state_growth(std::uint64_t bytes) {
    memory_room_ -= kMemoryPerStateByte * static_cast<std::int64_t>(bytes);
  }

  // Output. The host sends and delivers nothing before the rows are durable.
  [[nodiscard]] std::vector<Row>& rows() { return actions_->persist.rows; }
  void emit(Send action);
  // Makes room for about this many actions at once. They are large, so growing by steps is costly.
  void expect_sends(std::size_t count);
  void deliver(Delivery delivery);
  void keep_for_group(std::shared_ptr<const PreparedDelta> delta) {
    actions_->deltas.push_back(std::move(delta));
  }
  void start(JobPtr job) { actions_->jobs.push_back(std::move(job)); }
  void send(const PeerId& peer, MessagePtr message);
  void send_error(const Session& session, RequestId request, Code code, std::string text);
  void refuse_hello(const PeerId& peer, Code code, std::string text, std::int64_t retry_millis = 0);
  // Tells a peer to join again. Rate-limited per peer.
  void send_no_session(const PeerId& peer, SessionId session);
  // Applies the same limit to replies to malformed frames.
  [[nodiscard]] bool may_send_error_reply(const PeerId& peer);
  void sweep();
  // Sets the compression that each key's policy asks for.
  void choose_packing(std::vector<Change>& changes) const;

  // Mutation results are collected per session and sent when the group ends.
  [[nodiscard]] std::vector<MutationResult>& results_for(const Session& session);
  void discard_results(SessionId session) { results_.erase(session); }

  [[nodiscard]] std::size_t group_bytes() const { return group_bytes_; }
  [[nodiscard]] std::size_t group_writers() const { return results_.size(); }
  void add_group_bytes(std::size_t bytes) { group_bytes_ += bytes; }
  void count(const char* name, std::uint64_t amount = 1);
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counters() const { return counters_; }
  // The RecordRows that purged a key since the start, and the CompactRows. The store counts their
  // sum.
  void note_purge() { ++purges_; }
  void note_compaction() { ++compactions_; }
  [[nodiscard]] std::uint64_t purges() const { return purges_; }
  [[nodiscard]] std::uint64_t compactions() const { return compactions_; }
  [[nodiscard]] DurationHistogram& round_durations() { return round_durations_; }

 private:
  static constexpr std::int64_t kMemoryPerStateByte = 2;

  struct PendingResults {
    PeerId peer;
    Epoch epoch;
    std::vector<MutationResult> results;
  };

  struct Recovered {
    Epoch epoch;
    bool deleted = false;
  };

  void send_results(SessionId session, PendingResults& pending);

  const CoordinatorOptions options_;
  Prng random_;
  StartId start_;
  StoreRow store_;
  const bool has_predecessor_ = static_cast<bool>(store_.epoch);
  bool store_dirty_;
  bool schedules_dirty_ = false;
  HlcClock hlc_;
  SpaceChanged space_;
  std::set<SwarmId> changed_schedules_;
  std::int64_t memory_room_ = INT64_MAX;
  std::uint64_t history_room_ = UINT64_MAX;
  std::uint64_t disk_room_ = UINT64_MAX;
  std::uint64_t start_room_ = UINT64_MAX;
  std::uint64_t progress_room_ = UINT64_MAX;
  Sessions sessions_;
  std::map<PeerId, Instant> last_error_reply_;
  std::map<std::string, std::uint64_t> counters_;
  std::string counter_name_;  // reused, so that counting does not allocate
  DurationHistogram round_durations_;
  std::uint64_t purges_ = 0;
  std::uint64_t compactions_ = 0;
  std::optional<Instant> started_at_;
  std::map<SwarmId, Recovered> recovered_;
  mutable std::pair<SwarmId, Epoch> last_own_epoch_;  // each write needs it, and it costs a hash

  Now now_;
  Actions* actions_ = nullptr;
  std::map<SessionId, PendingResults> results_;
  std::size_t group_bytes_ = 0;
};

}  // namespace waggle::coord
