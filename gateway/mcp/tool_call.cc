#include "gateway/mcp/tool_call.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "gateway/mcp/paging.h"
#include "gateway/mcp/sessionless.h"
#include "ops/executor/call_queue.h"
#include "ops/input/normalize.h"
#include "ops/input/op_fields.h"
#include "protocol/calls/claims.h"
#include "runtime/io/random.h"

namespace waggle::gateway::mcp {
namespace {

Result<const Operation*> select_action(const Tool& tool, Arguments& arguments) {
  if (tool.actions.size() == 1 && !is_given(arguments, "action")) return tool.actions.front();
  std::vector<std::string_view> names;
  for (const Operation* action : tool.actions) {
    if (action->name == arguments.text("action")) return action;
    names.push_back(action->name);
  }
  std::string error = fmt::format(R"("action" must be one of {})", fmt::join(names, ", "));
  if (const Tool* other = tool_with(arguments.text("action"));
      other != nullptr && other->name != tool.name)
    error +=
        fmt::format("; {} is an action of the tool `{}`", arguments.text("action"), other->name);
  // If later calls depend on this failure, it must happen in the agent.
  for (const Operation* action : tool.actions) {
    if (action->on_failure == nullptr || arguments.flag("describe") ||
        !action->on_failure(arguments.json()))
      continue;
    arguments.set(kConversionError, error);
    return action;
  }
  return wrong(error);
}

// Removes these parameters from the call's arguments, and returns their validated values.
Result<Arguments> extract(ToolCall& call, std::vector<Parameter> parameters) {
  const Operation own{
      .name = call.operation->name, .summary = {}, .parameters = std::move(parameters)};
  Json given = Json::Object{};
  for (const Parameter& parameter : own.parameters) {
    if (const Json* value = call.arguments.find(parameter.name))
      given.set(std::string(parameter.name), *value);
    call.arguments.erase(parameter.name);
  }
  Result<Request> valid = make_request(own, std::move(given));
  if (!valid) return std::unexpected(valid.error());
  return std::move(valid->arguments);
}

Status extract_own_arguments(const Tool& tool, ToolCall& call) {
  const Result<Arguments> own = extract(call, own_parameters(tool));
  if (!own) return std::unexpected(own.error());
  call.describe = own->flag("describe");
  if (!tool.is_generic) return {};
  for (const auto& [name, value] : call.arguments.json().members())
    if (!value.is_null())
      return wrong(fmt::format(R"(put "{}" inside "arguments")", printable(name, 64)));
  call.arguments = own->has("arguments") ? Arguments(*own->find("arguments")) : Arguments();
  return {};
}

// The table refuses a duration without a unit. Here a wait has a short limit, so little is lost if
// the model meant milliseconds.
void read_waits_as_seconds(Arguments& arguments) {
  for (const std::string_view name : kWaitParameters)
    if (const Result<Json> number = parse_json(arguments.text(name)); number && number->is_number())
      arguments.set(name, number->dump() + "s");
}

// Without one, a query for the nearest entities is refused.
bool has_origin(const Arguments& arguments) {
  for (const char* name : {"at", "position", "lat", "around", "box"})
    if (is_given(arguments, name)) return true;
  return false;
}

void add_gateway_defaults(ToolCall& call) {
  const auto set_default = [&](std::string_view name, const Json& value) {
    if (!is_given(call.arguments, name)) call.arguments.set(name, value);
  };
  const Operation& row = *call.operation;
  if (!row.size_limit.empty() && (!row.limit_needs_origin || has_origin(call.arguments)))
    set_default(row.size_limit, kPageSize);
  if (row.runs_round) set_default("timeout", "10s");
}

void limit_waits(const Arguments& validated, Arguments& arguments, std::string_view& shortened) {
  for (const std::string_view name : kWaitParameters) {
    if (validated.millis(name) <= kWaitMillisMax) continue;
    arguments.set(name, fmt::format("{}ms", kWaitMillisMax));
    shortened = name;
  }
}

// The tools leave administration out, and so must the entries of a group.
Status check_group_entries(const Request& request) {
  if (!request.arguments.has("entries")) return {};
  for (const Json& entry : *request.arguments.find("entries")->array())
    for (const char* field : {"op", "action"})
      if (const Operation* row = find_operation(Arguments(entry).text(field));
          row != nullptr && row->effect == Effect::kAdmin)
        return wrong(fmt::format(R"("{}" is administration, which MCP does not offer)", row->name));
  return {};
}

Status extract_paging(ToolCall& call) {
  const Result<Arguments> paging = extract(call, gateway_parameters(*call.operation));
  if (!paging) return std::unexpected(paging.error());
  call.paging = *paging;
  limit_waits(*paging, call.paging, call.shortened);
  // One item beyond the page shows whether another page follows.
  if (call.operation->paged_by_offset && !call.operation->size_limit.empty()) {
    const std::uint64_t size = paging->has("limit") ? paging->natural("limit") : kPageSize;
    const std::uint64_t most = UINT32_MAX;
    call.arguments.set(call.operation->size_limit,
                       std::min(paging->natural("offset"), most) + std::min(size, most) + 1);
  }
  return {};
}

// A path that cannot be resolved stays as it is, and validation then asks for a relative one.
Json relative_paths(const Json& given, const PathResolver& resolve) {
  if (const std::string* path = given.text())
    return resolve ? resolve(*path).value_or(*path) : *path;
  if (given.array() == nullptr) return given;
  Json::Array paths;
  for (const Json& path : *given.array()) paths.push_back(relative_paths(path, resolve));
  return paths;
}

void normalize_names(Arguments& arguments, const PathResolver& resolve) {
  for (const char* name : {"path", "paths"})
    if (const Json* given = arguments.find(name))
      arguments.set(name, relative_paths(*given, resolve));
}

// Some clients send a union's value as its JSON text. "[1]" can be a name or a pattern.
void unquote_lists(ToolCall& call) {
  for (const Parameter& parameter : call.operation->parameters) {
    const std::string_view name = parameter.name;
    if (parameter.type != ParameterType::kNames && parameter.type != ParameterType::kFieldPath &&
        name != "paths" && name != "vote")
      continue;
    const std::string text = call.arguments.text(name);
    if (const Result<Json> list = parse_json(text);
        list && list->array() != nullptr && text.contains('"'))
      call.arguments.set(name, *list);
  }
}

// The actions of a tool share one schema, so a model may use the name that another action has.
Status rename_synonym(ToolCall& call, std::string_view synonym, std::string_view name) {
  const std::vector<Parameter>& parameters = call.operation->parameters;
  const auto meant = std::ranges::find(parameters, name, &Parameter::name);
  if (meant == parameters.end() || has_parameter(*call.operation, synonym) ||
      !is_given(call.arguments, synonym))
    return {};
  if (is_given(call.arguments, name))
    return wrong(fmt::format(R"(here "{0}" is another name for "{1}"; put everything in "{1}")",
                             synonym, name));
  const Json value = *call.arguments.find(synonym);
  const bool wraps = meant->type == ParameterType::kKeys && value.text() != nullptr;
  call.arguments.set(name, wraps ? Json(Json::Array{value}) : value);
  call.arguments.erase(synonym);
  return {};
}

// Repeats the validation with the tool's parameters, so that the error lists those.
Error refusal_in_tool(const ToolCall& call, const AgentId& agent, Error error) {
  Operation in_tool = *call.operation;
  in_tool.parameters = action_parameters(in_tool);
  if (const auto request = make_request(in_tool, call.arguments.json(), agent); !request)
    error = request.error();
  error.text += R"( ("describe":true shows help))";
  return error;
}

}  // namespace

bool is_given(const Arguments& arguments, std::string_view name) {
  return arguments.has(name) && !arguments.find(name)->is_null();
}

std::string new_caller() {
  return "caller-" + to_hex(random_seed());
}

Json ToolCall::json() const {
  Json call = arguments.json();
  call.set("op", operation->name);
  return call;
}

bool ToolCall::keeps_waiting(const Json& result, std::chrono::nanoseconds age) const {
  return !is_failure(result) && !resumed &&
         age < std::chrono::milliseconds(paging.millis("wait")) &&
         result.find("changes")->array()->empty();
}

Result<ToolCall> make_tool_call(const Tool& tool, Arguments arguments, const Client& client) {
  const Result<const Operation*> action = select_action(tool, arguments);
  if (!action) return std::unexpected(action.error());
  arguments.erase("action");
  ToolCall call{*action, std::move(arguments)};
  if (const Status valid = extract_own_arguments(tool, call); !valid)
    return std::unexpected(valid.error());
  if (call.describe) return call;
  // A client in strict mode must send every option, and can omit a condition only with null.
  for (const Parameter& parameter : call.operation->parameters)
    if (is_condition(**action, parameter.name) && !is_given(call.arguments, parameter.name))
      call.arguments.erase(parameter.name);
  read_waits_as_seconds(call.arguments);
  if (const Status valid = extract_paging(call); !valid) return std::unexpected(valid.error());
  for (const Status& valid :
       {rename_synonym(call, "key", "keys"), rename_synonym(call, "output", "result")})
    if (!valid) return std::unexpected(valid.error());
  if (has_parameter(**action, "caller")) call.arguments.erase("caller");
  unquote_lists(call);
  normalize_names(call.arguments, client.resolve_path);
  add_gateway_defaults(call);
  if (const Status valid =
          call.operation->paging == Paging::kChanges ? resume_changes(call) : Status();
      !valid)
    return std::unexpected(valid.error());
  // Validation needs only some agent's id. The agent validates the call again under its own.
  const AgentId agent = client.agent.empty() ? AgentId("agent") : client.agent;
  const Result<Request> request = make_request(**action, call.arguments.json(), agent);
  if (!request) return std::unexpected(refusal_in_tool(call, agent, request.error()));
  if (const Status valid = check_group_entries(*request); !valid)
    return std::unexpected(valid.error());
  const auto* claim = request->command ? get_if<ClaimCommand>(&*request->command) : nullptr;
  call.takes_claim = claim != nullptr && claim->verb == ClaimVerb::kTake;
  // Sub-agents share their client's connection, and two models can choose the same name.
  if (call.takes_claim) call.arguments.set("caller", new_caller());
  if (call.takes_claim && client.resolve_path && !claim->pattern.starts_with('~')) {
    const std::string top = claim->pattern.substr(0, claim->pattern.find('/'));
    call.pattern_in_worktree = client.resolve_path(top).value_or(top) != top;
  }
  if (client.sessionless_ttl)
    if (const Status valid = make_sessionless(call, *request, client); !valid)
      return std::unexpected(valid.error());
  limit_waits(request->arguments, call.arguments, call.shortened);
  if (call.operation == &result_read_operation()) call.arguments = request->arguments;
  return call;
}

Json timeout_result() {
  return failure_json(
      {Code::kTimeout, "no answer in time; a write may still apply, so read before you retry"});
}

}  // namespace waggle::gateway::mcp
