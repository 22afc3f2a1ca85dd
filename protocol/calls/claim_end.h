#pragma once

// Why a claim ended without its holder's doing. The texts are stored in claim records, so they must
// not change.

#include <cstdint>
#include <string_view>

namespace waggle {

inline constexpr const char* kTaskCancelled = "the task was cancelled";
inline constexpr const char* kDeadlinePassed = "its deadline passed";

enum class ClaimEndCause : std::uint8_t { kLost, kCancelled, kDeadline };

// `text` is that of a ClaimLost or of a refused renewal.
[[nodiscard]] constexpr ClaimEndCause claim_end_cause(std::string_view text) {
  if (text.ends_with(kTaskCancelled)) return ClaimEndCause::kCancelled;
  return text.ends_with(kDeadlinePassed) ? ClaimEndCause::kDeadline : ClaimEndCause::kLost;
}

[[nodiscard]] constexpr std::string_view to_text(ClaimEndCause cause) {
  if (cause == ClaimEndCause::kCancelled) return "cancelled";
  return cause == ClaimEndCause::kDeadline ? "deadline" : "lost";
}

}  // namespace waggle
