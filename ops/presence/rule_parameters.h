#pragma once

// Reads timetables and context rules from JSON. features/presence/checks.h checks the values.

#include <vector>

#include <waggle/presence_types.h>

#include "base/status.h"
#include "ops/json.h"

namespace waggle::cli {

// Each takes a list of objects, or a single one.
[[nodiscard]] Result<presence::Timetable> timetable_from(const Json& windows);
[[nodiscard]] Result<std::vector<presence::ContextRule>> context_rules_from(const Json& rules);

}  // namespace waggle::cli
