#pragma once

// Parses one line of the JSON lines protocol: {"op":NAME, "id":ANY, ...arguments}.

#include <string_view>

#include "ops/operation.h"

namespace waggle::cli {

struct ParsedLine {
  Json id;  // null if absent; recovered even from a line that is not valid JSON
  Result<Request> request;
};
[[nodiscard]] ParsedLine parse_line(std::string_view line, const AgentId& agent);

// The text of a member's value in the outer object, or empty. It only counts brackets, so it also
// works if a value is not valid JSON (NaN, a lone surrogate).
[[nodiscard]] std::string_view raw_member(std::string_view line, std::string_view name);

}  // namespace waggle::cli
