#pragma once

// Keeps the agent's acknowledged writes for a while, so that it can tell which of them a restore
// has lost. Those move to the refused work, except that completions of tasks and acknowledgements
// of messages are sent again at once, as marks, so that the work is not done twice.
//
// Without a data directory, it keeps only the latest marks, and the numbers of the latest writes.

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "agent/writing/refused_work.h"
#include "agent/writing/stored_write.h"

namespace waggle::agent_core {

class AcknowledgedWrites final : public Component, private DeliveryFilter {
 public:
  AcknowledgedWrites(Step& step, const SessionLink& link, const Follower& follower,
                     const Outbox& outbox, Submitter& submitter, RefusedWork& refused);

  void note_direct_commit(const Cursor& at) { keep({.at = at}); }
  void on_ack(const HeartbeatAck& ack);

  void on_welcome(const Welcome& welcome) override;
  void on_rolled_back(Revision head) override;
  void on_epoch_changed(const std::vector<OwnThrough>& applied) override;

 private:
  // The newest revision that the current history shares with a cursor.
  using Shared = std::function<Revision(const Cursor&)>;

  bool filter(Delivery& delivery) override;
  void note_outcome(const Pending& write, const Outcome& outcome);
  void note_spawn(FenceToken attempt);
  [[nodiscard]] bool follows_spawn(const Mutation& write);
  void keep(StoredWrite write);
  void forget(const StoredWrite& write);
  void follow_wall_clock();
  void set_forgotten(const Cursor& at);
  [[nodiscard]] std::vector<StoredWrite> take_lost(const Shared& shared,
                                                   const std::vector<OwnThrough>& applied);
  void check_history(const Shared& shared, const std::vector<OwnThrough>& applied);
  void report(const std::vector<StoredWrite>& lost, bool complete);
  void follow_decisions(const std::vector<ResendRange>& decisions);

  Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  const Outbox& outbox_;
  Submitter& submitter_;
  RefusedWork& refused_;
  std::set<FenceToken> spawners_;    // the attempts that have spawned a task
  WriteTable kept_;                  // oldest first
  std::deque<StoredWrite> numbers_;  // without a data directory: the writes that are no marks
  std::uint64_t last_number_ = 0;
  std::optional<std::int64_t> wall_offset_millis_;  // from the monotonic clock
  Instant ages_from_{0};
  Cursor forgotten_;                    // the newest commit that is no longer kept
  std::vector<ResendRange> decisions_;  // that the refused work has been checked against
};

}  // namespace waggle::agent_core
