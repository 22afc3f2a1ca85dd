#pragma once

// Reads tasks together with the claims on them.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "features/claims/claim_record.h"
#include "features/tasks/task.h"
#include "ops/client_executor.h"

namespace waggle::cli {

struct FoundTask {
  Task task;
  Json document;
  std::uint64_t version = 0;
  std::optional<Claim> holder{};
  std::string stage{};  // held, waits, later, ready, or a closed task's state
};

[[nodiscard]] Result<FoundTask> find_task(RequestClient& client, const std::string& id,
                                          const ClientOptions& options);
// In queue order. `all` includes done and cancelled tasks.
[[nodiscard]] Result<std::vector<FoundTask>> list_tasks(RequestClient& client, bool all,
                                                        const ClientOptions& options);

}  // namespace waggle::cli
