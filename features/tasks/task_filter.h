#pragma once

// Selects the tasks of a listing. It travels to the coordinator as a JSON object with these fields.

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "features/tasks/task.h"

namespace waggle {

// An empty field matches every task. Searches for text ignore the case of ASCII letters.
struct TaskFilter {
  std::vector<std::string> stage;  // any of these, or of the sets "open", "active" and "ended"
  std::string of;                  // a glob for the id
  std::string title;               // text in the title
  std::string search;              // text in the id or the title
  std::string why;                 // text in the reason or the output of the last failure
  std::string group;
  std::string needs;  // one of the task's capabilities
  std::string by;     // also matches the agent's instances
  bool newest_first = false;
  bool by_priority = false;  // highest first, and then oldest first
  bool bodies = true;        // whether to list bodies, results and the output of failures

  [[nodiscard]] bool wants_stage(std::string_view name) const;
  [[nodiscard]] bool matches(const Task& task, std::string_view its_stage) const;
};

// Errors: kRejected, with the field and what was expected.
[[nodiscard]] Result<TaskFilter> read_task_filter(std::string_view json);
// The task's document, for a listing without bodies.
[[nodiscard]] std::string to_brief_json(Task task);

}  // namespace waggle
