#pragma once

// How long the agent core may take to answer a command. Front ends derive their deadlines from it.

#include "base/time.h"
#include "protocol/call.h"

namespace waggle {

// In addition to the time that the application wants to wait.
inline constexpr Millis kAwaitAnswerTime{8'000};

// Both are 0 for a command without a timeout of its own.
struct AnswerTime {
  Millis wait{};   // what the application has asked for
  Millis grace{};  // the core has answered or reported a timeout this much later
};
[[nodiscard]] AnswerTime answer_time(const Command& command);

}  // namespace waggle
