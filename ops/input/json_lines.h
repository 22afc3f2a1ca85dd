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

}  // namespace waggle::cli
