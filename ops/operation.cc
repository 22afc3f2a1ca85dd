#include "ops/operation.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "ops/input/nearest.h"
#include "ops/input/normalize.h"
#include "ops/input/op_fields.h"
#include "ops/presence/dropped_calls.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

std::string suggest_name(std::string_view name, const std::vector<std::string>& known) {
  if (known.empty()) return "; it takes no arguments";
  const std::string hint = did_you_mean(name, known);
  return hint.empty() ? fmt::format("; expected one of {}", fmt::join(known, ", ")) : hint;
}

Status check_argument(const Operation& operation, const std::string& name, const Json& value) {
  for (const Parameter& parameter : operation.parameters) {
    if (parameter.is_cli_only || parameter.name != name) continue;
    if (const Status valid = parameter.check(value); !valid)
      return wrong(fmt::format("\"{}\": {}{}", name, valid.error().text,
                               value.is_null() && !parameter.is_required
                                   ? "; give a value, or leave the field out"
                                   : ""));
    return {};
  }
  std::vector<std::string> known;
  for (const Parameter& parameter : operation.parameters)
    if (!parameter.is_cli_only) known.emplace_back(parameter.name);
  return wrong(fmt::format(R"("{}" has no field "{}"{})", operation.name, printable(name, 64),
                           suggest_name(name, known)));
}

std::unexpected<Error> not_an_object(const Json& value) {
  return wrong(fmt::format("expected a JSON object, found {}", value.kind()));
}

Result<Request> validate_and_build(const Operation& operation, Json arguments,
                                   const AgentId& agent) {
  if (operation.on_failure != nullptr)
    if (const Json* error = arguments.find(kConversionError);
        error != nullptr && error->text() != nullptr)
      return wrong(*error->text());
  std::optional<TaskAttempt> attempt;
  if (const Json* given = arguments.find("attempt")) {
    if (given->text() != nullptr) attempt = parse_attempt(*given->text());
    if (!attempt) return wrong_type("attempt", "the `fence` of a claimed task", *given);
    arguments.erase("attempt");
  }
  for (const auto& [name, value] : arguments.members())
    if (const Status valid = check_argument(operation, name, value); !valid)
      return std::unexpected(valid.error());
  Request request{&operation, Arguments(std::move(arguments)), agent};
  request.attempt = std::move(attempt);
  for (const Parameter& parameter : operation.parameters) {
    if (!parameter.is_required && parameter.default_value.is_null()) continue;
    if (parameter.is_cli_only || request.arguments.has(parameter.name)) continue;
    if (parameter.is_required)
      return wrong(fmt::format("the field \"{}\" is missing", parameter.name));
    request.arguments.set(parameter.name, parameter.default_value);
  }
  if (operation.build == nullptr) return request;
  if (const Status built = operation.build(request); !built) return std::unexpected(built.error());
  return request;
}

}  // namespace

const std::vector<Operation>& operations() {
  static const std::vector<Operation> kTable = [] {
    std::vector<Operation> table;
    for (const auto section :
         {read_rows, write_rows, history_rows, round_rows, schedule_rows, claim_rows, guard_rows,
          task_rows, task_tree_rows, message_rows, proposal_rows, presence_rows, realtime_rows,
          conflict_rows, inspection_rows, subscription_rows, tree_rows, session_rows, admin_rows})
      for (Operation& row : section()) table.push_back(std::move(row));
    for (Operation& row : table)
      if (row.touches == nullptr && row.build != nullptr) row.touches = touches::command;
    return table;
  }();
  return kTable;
}

const Operation* find_operation(std::string_view name) {
  const auto row =
      std::ranges::find(operations(), name == "quit" ? "leave" : name, &Operation::name);
  return row == operations().end() ? nullptr : &*row;
}

Json arguments_schema(const Operation& operation) {
  Json properties = Json::Object{};
  Json required = Json::Array{};
  for (const Parameter& parameter : operation.parameters) {
    if (parameter.is_cli_only) continue;
    properties.set(std::string(parameter.name), parameter.schema());
    if (parameter.is_required) required.push(parameter.name);
  }
  return Json::object({{"type", "object"},
                       {"properties", properties},
                       {"required", required},
                       {"additionalProperties", false}});
}

Result<Request> make_request(const Operation& operation, Json arguments, const AgentId& agent) {
  if (arguments.object() == nullptr) return not_an_object(arguments);
  if (const Json* text = arguments.find(kUnparsedCall); text != nullptr && text->text() != nullptr)
    return refuse_call(*text->text(),
                       {Code::kRejected, Arguments(arguments).text(kConversionError)}, agent);
  if (operation.needs_agent && agent.empty())
    return wrong(fmt::format("only an agent can run \"{}\"; use waggle agent run", operation.name));
  arguments = normalize_arguments(operation, std::move(arguments));
  std::optional<Command> on_failure;
  if (operation.on_failure != nullptr) on_failure = operation.on_failure(arguments);
  std::string private_entries;
  if (const Json* entries = arguments.find("entries"); entries != nullptr && entries->array())
    for (const Json& entry : *entries->array())
      if (entry.find("privacy") != nullptr) private_entries += entry.dump();
  Result<Request> request = validate_and_build(operation, std::move(arguments), agent);
  if (!request && !on_failure) return refuse_call(private_entries, request.error(), agent);
  if (!on_failure) return request;
  if (!request)
    request = Request{
        .operation = &operation, .agent = agent, .command = on_failure, .refusal = request.error()};
  request->on_failure = {*std::move(on_failure)};
  return request;
}

Result<Request> make_request(Json call, const AgentId& agent) {
  if (call.object() == nullptr) return not_an_object(call);
  const Result<std::string> name = text_of(call, "op");
  if (!name) return std::unexpected(name.error());
  call.erase("op");
  if (const Operation* operation = find_operation(*name))
    return make_request(*operation, std::move(call), agent);
  std::vector<std::string> known;
  for (const Operation& operation : operations()) known.emplace_back(operation.name);
  return refuse_call(call.find("privacy") != nullptr ? call.dump() : "",
                     {Code::kRejected, fmt::format("unknown op \"{}\"{}", printable(*name, 64),
                                                   suggest_name(*name, known))},
                     agent);
}

}  // namespace waggle::cli
