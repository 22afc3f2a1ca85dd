#include "ops/json_lines.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "ops/op_fields.h"

namespace waggle::cli {
namespace {

// Adds a member such as "name":1 if it identifies the call. A value that does not parse becomes
// `false`, except that an id is then left out.
void recover_member(std::string_view member, Json& call) {
  for (const std::string_view name : {"id", "op", "space", "entity", "entities", "privacy"}) {
    if (!member.starts_with(fmt::format("\"{}\"", name)) || call.find(name) != nullptr) continue;
    const Result<Json> parsed = parse_json(fmt::format("{{{}}}", member));
    if (parsed || name != "id")
      call.set(std::string(name), parsed ? *parsed->find(name) : Json(false));
  }
}

// Splits the outer object into members by counting brackets. After an error in one member (NaN, a
// lone surrogate), the caller still gets its id back, and Operation::on_failure still applies.
Json recover_call(std::string_view line) {
  Json call = Json::Object{};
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
      recover_member(member, call);
    } else if (depth > 1 && (c == '}' || c == ']')) {
      --depth;
    }
  }
  return call;
}

}  // namespace

ParsedLine parse_line(std::string_view line, const AgentId& agent) {
  Result<Json> parsed = parse_json(line);
  Json call = parsed ? std::move(*parsed) : recover_call(line);
  Json id = call.find("id") != nullptr ? *call.find("id") : Json();
  call.erase("id");
  if (parsed) return {std::move(id), make_request(std::move(call), agent)};
  const std::string error =
      R"(expected one JSON object per line, such as {"op":"get","key":"plan"}: )" +
      parsed.error().text;
  call.set(std::string(kConversionError), error);
  Result<Request> refused = make_request(std::move(call), agent);
  if (!refused) return {std::move(id), wrong(error)};
  return {std::move(id), std::move(refused)};
}

}  // namespace waggle::cli
