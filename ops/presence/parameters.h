#pragma once

// The groups of parameters that presence operations share, each with the function that reads it.

#include <optional>
#include <string>
#include <vector>

#include <waggle/presence_types.h>

#include "base/json/json_document.h"
#include "base/status.h"
#include "features/presence/calls.h"
#include "ops/input/arguments.h"
#include "ops/input/parameter.h"

namespace waggle::cli {

[[nodiscard]] std::vector<Parameter> entity_parameters();
[[nodiscard]] Result<presence::SetCall> set_call_from(const Arguments& arguments);
// The entities to block if a presence_set fails. Its arguments may be invalid.
[[nodiscard]] std::optional<presence::BlockCall> block_call_from(const Json& arguments);

// `more` is appended.
[[nodiscard]] std::vector<Parameter> selector_parameters(const std::vector<Parameter>& more);
[[nodiscard]] Result<presence::Selector> selector_from(const Arguments& arguments);

[[nodiscard]] Parameter space_parameter();

// The parameters that describe a region, for claims, rounds and proposals.
[[nodiscard]] std::vector<Parameter> with_region_parameters(std::vector<Parameter> own);
// The region's name; empty if none of its parameters was given.
[[nodiscard]] Result<std::string> region_from(const Arguments& arguments);

// Read timetables and context rules from JSON. features/presence/checks.h checks the values.
// Each takes a list of objects, or a single one.
[[nodiscard]] Result<presence::Timetable> timetable_from(const Json& windows);
[[nodiscard]] Result<std::vector<presence::ContextRule>> context_rules_from(const Json& rules);

}  // namespace waggle::cli
