#pragma once

// The keys of claims and tasks: "~claim/PATTERN" and "~task/ID".

#include <string_view>

namespace waggle {

inline constexpr std::string_view kClaimKeys = "~claim/";
inline constexpr std::string_view kTaskKeys = "~task/";
// Followed by the name of a group or a schedule. No task id contains a slash. Schedules are below
// kTaskKeys because every release reserves those keys, so none takes one for ordinary data.
inline constexpr std::string_view kTaskGroupKeys = "~task/group/";
inline constexpr std::string_view kScheduleKeys = "~task/schedule/";

// What a task's id may have besides letters and digits.
inline constexpr std::string_view kTaskIdMarks = "._:-";

// Written to the key of a group or a schedule.
inline constexpr const char* kPauseReport = R"({"state":"paused"})";
inline constexpr const char* kResumeReport = R"({"state":"resumed"})";

// In the metadata of a task's deletion: also cancel the tasks that depend on it.
inline constexpr const char* kDependentsMetadata = "dependents";
// In the metadata of a task's retry: if the task is not dead, end its backoff.
inline constexpr const char* kEndBackoffMetadata = "end_backoff";
// In the metadata of a worker's report: its work is over, so a refusal ends the attempt too.
inline constexpr const char* kFinalMetadata = "final";

[[nodiscard]] inline bool is_claim_key(std::string_view key) {
  return key.starts_with(kClaimKeys);
}
[[nodiscard]] inline bool is_task_key(std::string_view key) {
  return key.starts_with(kTaskKeys);
}

}  // namespace waggle
