#pragma once

// Decides when an agent in interval mode syncs, and how it recovers from failures.
//
//   idle --due--> pushing --the waiting writes are answered--> pulling --complete--> idle
//                    \----------------no progress: back off-------/

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/event.h"
#include "protocol/sessions/interval.h"

namespace waggle {

class IntervalSchedule {
 public:
  // The agent's state at the end of a step.
  struct Situation {
    Instant now;
    bool attached = false;
    bool pulling = false;
    std::size_t unanswered = 0;    // writes
    std::size_t catch_ups = 0;     // that the application waits for
    std::uint64_t chunks = 0;      // received by the current pull
    Instant transfers_until = {};  // see Step::after_transfers()
  };
  enum class Action : std::uint8_t { kNone, kPush, kPull, kReconcile };

  explicit IntervalSchedule(const IntervalOptions& options) : options_(options) {}

  // Call until it returns kNone, performing each action.
  [[nodiscard]] Action advance(const Situation& agent);
  void observe(const Delivery& delivery, Instant now);
  // The replica was replaced with the coordinator's state.
  void note_reload();
  // Syncs as soon as possible, even while backing off.
  void request() { requested_ = true; }

  [[nodiscard]] bool pushing() const { return phase_ == Phase::kPushing; }
  [[nodiscard]] bool backing_off() const { return phase_ == Phase::kIdle && failures_ > 0; }
  [[nodiscard]] Instant next_wake() const;
  [[nodiscard]] std::vector<RecoveryStep> take_steps() { return std::exchange(steps_, {}); }

 private:
  enum class Phase : std::uint8_t { kIdle, kPushing, kPulling };

  Action begin_if_due(const Situation& agent);
  Action fail(const Situation& agent);
  void succeed(Instant now);
  void extend_deadline(Instant now);
  void note_outcome(const Outcome& outcome);

  IntervalOptions options_;
  Phase phase_ = Phase::kIdle;
  Situation previous_;
  bool requested_ = true;
  Instant sync_at_;
  Instant flush_at_ = Instant::never();
  Instant deadline_;
  std::size_t to_push_ = 0;
  std::uint32_t failures_ = 0;
  std::uint32_t stalled_pulls_ = 0;
  bool reconciling_ = false;
  std::string link_error_;
  std::set<Key> refused_;
  std::set<Key> parked_;
  std::vector<RecoveryStep> steps_;
};

}  // namespace waggle
