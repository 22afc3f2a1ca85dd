#pragma once

// Reads tasks together with the claims on them.

#include <cstdint>
#include <optional>
#include <string>

#include "features/claims/claim_record.h"
#include "features/tasks/task.h"
#include "ops/executor/client_executor.h"

namespace waggle::cli {

struct FoundTask {
  Task task;
  Json document;
  std::uint64_t version = 0;
  std::optional<Claim> holder{};
};

[[nodiscard]] Result<FoundTask> find_task(RequestClient& client, const std::string& id,
                                          const ClientOptions& options);
// The reply of "task_show".
[[nodiscard]] Result<Json> show_task(ClientExecutor& executor, const std::string& id);
// The JSON of the TaskFilter that the arguments of a listing ask for.
[[nodiscard]] std::string task_filter_text(const Arguments& arguments);
// The tasks that the arguments of "task_list" select, each as show_task() gives it.
[[nodiscard]] Result<Json::Array> list_tasks(ClientExecutor& executor, const Arguments& arguments);

// For the arguments of "task_tree".
[[nodiscard]] Result<Json::Array> list_task_tree(ClientExecutor& executor,
                                                 const Arguments& arguments);

}  // namespace waggle::cli
