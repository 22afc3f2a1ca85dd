#include "gateway/mcp/tool_call.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "ops/op_fields.h"

namespace waggle::cli::mcp {
namespace {

constexpr std::uint64_t kPageSize = 100;
constexpr std::int64_t kWaitMillisMax = 20'000;

Result<const Operation*> select_action(const Tool& tool, const Arguments& arguments) {
  if (tool.actions.size() == 1 && !arguments.has("action")) return tool.actions.front();
  std::vector<std::string_view> names;
  for (const Operation* action : tool.actions) {
    if (action->name == arguments.text("action")) return action;
    names.push_back(action->name);
  }
  return wrong(fmt::format(R"("action" must be one of {})", fmt::join(names, ", ")));
}

Status unwrap_generic(ToolCall& call) {
  const Arguments outer = std::exchange(call.arguments, Arguments());
  for (const auto& [name, value] : *outer.json().object()) {
    if (name == "describe" && value.boolean() != nullptr) {
      call.describe = *value.boolean();
    } else if (name == "arguments" && value.object() != nullptr) {
      call.arguments = Arguments(value);
    } else {
      return wrong(R"(expected only "action", an object "arguments" and a boolean "describe")");
    }
  }
  return {};
}

Status extract_paging(ToolCall& call) {
  for (const Parameter& parameter : gateway_parameters(*call.operation)) {
    const Json* value = call.arguments.find(parameter.name);
    if (value == nullptr) continue;
    if (const Status valid = parameter.check(*value); !valid)
      return wrong(fmt::format(R"("{}": {})", parameter.name, valid.error().text));
    call.paging.set(parameter.name, *value);
    call.arguments.erase(parameter.name);
  }
  return {};
}

void limit_waits(Arguments& arguments) {
  for (const char* name : {"wait", "timeout"})
    if (arguments.millis(name) > kWaitMillisMax)
      arguments.set(name, fmt::format("{}ms", kWaitMillisMax));
}

void add_gateway_defaults(ToolCall& call) {
  const auto set_default = [&](const char* name, const Json& value) {
    if (!call.arguments.has(name)) call.arguments.set(name, value);
  };
  if (call.operation->name == "list") set_default("limit", kPageSize);
  if (call.operation->name == "presence_near") set_default("k", kPageSize);
  if (call.operation->name == "sync") set_default("timeout", "10s");
}

std::uint64_t change_version(const Json& change) {
  std::uint64_t version = 0;
  return change.find("version")->natural(version) ? version : 0;
}

// A cursor cannot point into a commit, so a page always ends with a whole one. A snapshot is not
// cut, because cursors within it may have been compacted away.
Json page_of_changes(const Json& result, std::uint64_t limit) {
  Arguments page(result);
  Json::Array changes = *result.find("changes")->array();
  std::size_t end = page.flag("snapshot") ? changes.size() : limit;
  while (end < changes.size() && change_version(changes[end]) == change_version(changes[end - 1]))
    ++end;
  page.set("more", end < changes.size());
  if (end < changes.size()) {
    changes.resize(end);
    const std::string to = page.text("to");
    page.set("to",
             fmt::format("{}@{}", to.substr(0, to.find('@')), change_version(changes.back())));
    page.set("changes", std::move(changes));
  }
  return page.json();
}

Json page_of_list(const Json& result, std::uint64_t offset, std::uint64_t limit) {
  Arguments page(result);
  for (const auto& [name, value] : *result.object()) {
    const Json::Array* items = value.array();
    if (items == nullptr) continue;
    const std::uint64_t begin = std::min<std::uint64_t>(offset, items->size());
    const std::uint64_t end = begin + std::min<std::uint64_t>(limit, items->size() - begin);
    page.set(name, Json::Array(items->data() + begin, items->data() + end));
    if (end < items->size()) page.set("next_offset", end);
  }
  return page.json();
}

}  // namespace

Result<ToolCall> make_tool_call(const Tool& tool, Arguments arguments, const AgentId& agent) {
  const Result<const Operation*> action = select_action(tool, arguments);
  if (!action) return std::unexpected(action.error());
  arguments.erase("action");
  ToolCall call{*action, std::move(arguments)};
  if (const Status valid = tool.is_generic ? unwrap_generic(call) : Status(); !valid)
    return std::unexpected(valid.error());
  if (call.describe) return call;
  if (const Status valid = extract_paging(call); !valid) return std::unexpected(valid.error());
  if (const auto valid = make_request(**action, call.arguments.json(), agent); !valid)
    return std::unexpected(valid.error());
  add_gateway_defaults(call);
  limit_waits(call.arguments);
  limit_waits(call.paging);
  return call;
}

Json describe_operation(const Operation& operation) {
  Operation extended = operation;
  for (const Parameter& added : gateway_parameters(operation)) extended.parameters.push_back(added);
  return Json::object({{"summary", operation.summary},
                       {"schema", arguments_schema(extended)},
                       {"example", *parse_json(operation.example)}});
}

Json page_of(const ToolCall& call, const Json& result) {
  if (gateway_parameters(*call.operation).empty()) return result;
  const std::uint64_t limit = call.paging.has("limit") ? call.paging.natural("limit") : kPageSize;
  if (call.operation->name == "changes") return page_of_changes(result, limit);
  return page_of_list(result, call.paging.natural("offset"), limit);
}

}  // namespace waggle::cli::mcp
