#pragma once

// One run of a task's work. Each write of that work names it, and is refused once the attempt has
// been lost or replaced.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace waggle {

// Tells a swarm from all others, also from those of its name in unrelated stores. A restored swarm
// gets a new one, and still recognizes its earlier ones.
using SwarmMark = StrongInt<struct SwarmMarkTag>;
[[nodiscard]] SwarmMark swarm_mark(const SwarmId& swarm, Epoch epoch);

struct TaskAttempt {
  std::string task{};  // its id
  FenceToken token{};  // of its claim; 0: the write is not part of a task
  SwarmMark swarm{};   // the task's, and the only one that checks the attempt; 0: the write's

  explicit operator bool() const { return static_cast<bool>(token); }
  friend bool operator==(const TaskAttempt&, const TaskAttempt&) = default;
};

// "TASK@TOKEN@SWARM", where the last part is optional. The empty text stands for no attempt.
[[nodiscard]] std::string to_text(const TaskAttempt& attempt);
[[nodiscard]] std::optional<TaskAttempt> parse_attempt(std::string_view text);

// How an attempt ended. The numbers are stored.
enum class AttemptEnd : std::uint8_t {
  kNone = 0,
  kDone = 1,
  kFailed = 2,
  kThrottled = 3,
  kCancelled = 4,
  kTimedOut = 5,
  kLost = 6,
  kGivenBack = 7,
};
[[nodiscard]] std::string_view to_text(AttemptEnd end);

}  // namespace waggle
