#pragma once

// What the parts of TaskBoard share.

#include <chrono>
#include <string>
#include <string_view>

#include <waggle/group.h>
#include <waggle/tasks.h>

#include "base/json/json_document.h"

namespace waggle {

inline constexpr std::chrono::milliseconds kTaskTimeout = std::chrono::seconds(10);

// The write that adds the task. `parent` may be empty.
[[nodiscard]] Expected<WriteGroup> addition_of(const TaskDraft& draft, const std::string& id,
                                               const std::string& parent);
[[nodiscard]] Result<Json> amount_of(std::string_view text);

}  // namespace waggle
