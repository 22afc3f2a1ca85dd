#include "ops/input/json_lines.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "ops/presence/dropped_calls.h"

namespace waggle::cli {
namespace {

// The text of a member's value in the outer object, or empty. It only counts brackets, so it also
// works if a value is not valid JSON (NaN, a lone surrogate).
std::string_view raw_member(std::string_view line, std::string_view name) {
  const std::string quoted = fmt::format("\"{}\"", name);
  std::size_t depth = 0;
  std::size_t start = 0;
  bool in_string = false;
  for (std::size_t i = 0; i <= line.size(); ++i) {
    const char c = i < line.size() ? line[i] : '}';
    if (in_string) {
      if (c == '\\') ++i;
      in_string = c != '"';
    } else if (c == '"') {
      in_string = true;
    } else if (c == '{' || c == '[') {
      if (++depth == 1) start = i + 1;
    } else if (depth == 1 && (c == ',' || c == '}')) {
      std::string_view member = line.substr(start, i - start);
      member.remove_prefix(std::min(member.find('"'), member.size()));
      start = i + 1;
      if (member.starts_with(quoted) && member.contains(':'))
        return member.substr(member.find(':') + 1);
    } else if (depth > 1 && (c == '}' || c == ']')) {
      --depth;
    }
  }
  return {};
}

}  // namespace

ParsedLine parse_line(std::string_view line, const AgentId& agent) {
  Result<Json> call = parse_json(line);
  if (!call) {
    std::string text = R"(expected one JSON object per line, such as {"op":"get","key":"plan"}: )";
    return {parse_json(raw_member(line, "id")).value_or(Json()),
            refuse_call(line, {Code::kRejected, text + call.error().text}, agent)};
  }
  Json id = call->find("id") != nullptr ? *call->find("id") : Json();
  call->erase("id");
  return {std::move(id), make_request(*std::move(call), agent)};
}

}  // namespace waggle::cli
