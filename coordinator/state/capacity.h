#pragma once

// Decides what a swarm still admits at its limits of state, memory and disk. Each limit has a
// margin of six steps. The closer a write is to finishing work, the more steps it may use, so
// producers cannot take the room that workers need to drain the queue.

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "coordinator/state/step_context.h"
#include "coordinator/state/swarm_state.h"

namespace waggle::coord {

// The value is the number of steps that the purpose may use. A step is an eighth of a limit.
enum class Purpose : std::uint8_t {
  kNewWork = 0,
  kFollowUp = 3,  // a task that a holder adds; more than ended tasks and tombstones can take
  kStart = 4,     // an assignment, or an agent's profile
  kProgress = 6,  // any other write by the holder of a task
  kFinish = 7,    // needs no bound, because it ends or removes what was admitted before
};

// The bytes by which the purpose may exceed a swarm's limit.
[[nodiscard]] std::uint64_t margin_of(std::uint64_t limit, Purpose purpose);

class Capacity {
 public:
  Capacity(StepContext& step, const SwarmState& state) : step_(step), state_(state) {}

  // False if everything is admitted, so that a write need not be measured.
  [[nodiscard]] bool is_short() const { return !has_room_for(Purpose::kNewWork); }
  [[nodiscard]] bool has_room_for(Purpose purpose) const;
  // True while the state must not grow. A lack of memory may pass within a second.
  [[nodiscard]] bool is_full(Purpose purpose) const;
  [[nodiscard]] std::string full_text() const;
  [[nodiscard]] bool has_disk_for(Purpose purpose) const;
  // Both return a temporary refusal if there is no room.
  [[nodiscard]] std::optional<Outcome> admit(Purpose purpose, std::int64_t added_bytes);
  [[nodiscard]] std::optional<Outcome> check_assignment() const;
  // A task writes data that outlasts it.
  void note_task_data() { tasks_add_data_ = is_short(); }
  void forget_past_shortage() { tasks_add_data_ = tasks_add_data_ && is_short(); }
  // The keys of running tasks; see note_lack_of_room().
  [[nodiscard]] std::set<std::string>& attempts_without_room() { return attempts_without_room_; }

 private:
  [[nodiscard]] Outcome deferral(Reason reason) const;

  StepContext& step_;
  const SwarmState& state_;
  std::set<std::string> attempts_without_room_;
  bool tasks_add_data_ = false;  // seen during this shortage
};

}  // namespace waggle::coord
