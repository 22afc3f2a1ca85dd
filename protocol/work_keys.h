#pragma once

// The keys of claims and tasks: "~claim/PATTERN" and "~task/ID".

#include <string_view>

namespace waggle {

inline constexpr std::string_view kClaimKeys = "~claim/";
inline constexpr std::string_view kTaskKeys = "~task/";

// In the metadata of a task's deletion: also cancel the tasks that depend on it.
inline constexpr const char* kDependentsMetadata = "dependents";

[[nodiscard]] inline bool is_claim_key(std::string_view key) {
  return key.starts_with(kClaimKeys);
}
[[nodiscard]] inline bool is_task_key(std::string_view key) {
  return key.starts_with(kTaskKeys);
}

}  // namespace waggle
