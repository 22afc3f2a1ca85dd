// Operations on trees of tasks, their costs and their steps.

#include <string>
#include <utility>

#include "features/tasks/task.h"
#include "ops/builders.h"
#include "ops/input/op_fields.h"
#include "ops/queries/tasks.h"
#include "ops/table/rows.h"
#include "ops/table/tasks.h"
#include "protocol/calls/writes.h"

namespace waggle::cli {
namespace {

void name_attempt(Request& request, const std::string& task) {
  if (request.arguments.has("token"))
    request.attempt = {task, FenceToken(request.arguments.natural("token"))};
}

Status build_task_spawn(Request& request) {
  Arguments& arguments = request.arguments;
  const std::string parent = arguments.text("parent");
  if (Status valid = check_task_id(parent); !valid) return valid;
  if (arguments.text("name").empty()) return wrong(R"("name" must not be empty)");
  arguments.set("task_id", child_id(parent, arguments.text("name")));
  name_attempt(request, parent);
  return build_task_add(request);
}

void add_child_id(Json& reply, const Arguments& arguments, const Outcome& /*outcome*/) {
  reply.set("task_id", arguments.text("task_id"));
}

Status set_amendment(Request& request, const char* kind, Json::Object fields) {
  const Result<std::string> report = task_amendment(kind, std::move(fields));
  return report ? set_task_write(request, PutOp{ContentType::kJson, *report}) : to_status(report);
}

Status build_task_charge(Request& request) {
  const Arguments& arguments = request.arguments;
  Json::Object fields{{"amount", *arguments.find("amount")}};
  if (const Json* number = arguments.find("number")) {
    if (!arguments.has("token")) return wrong(R"("number" needs "token")");
    fields["number"] = *number;
  }
  name_attempt(request, arguments.text("task_id"));
  return set_amendment(request, "charge", std::move(fields));
}

Status build_task_budget(Request& request) {
  return set_amendment(request, "budget", {{"amount", *request.arguments.find("amount")}});
}

Status build_task_set_step(Request& request) {
  const Arguments& arguments = request.arguments;
  Json::Object fields{{"name", arguments.text("name")}};
  if (arguments.has("started") && arguments.text("started").empty())
    return wrong(R"("started" must not be empty)");
  for (const char* name : {"started", "result"})
    if (const Json* value = arguments.find(name)) fields[name] = *value;
  if (arguments.flag("forget") && fields.size() > 1)
    return wrong(R"("forget" excludes "result" and "started")");
  if (!arguments.flag("forget") && fields.size() == 1) fields["result"] = Json();
  name_attempt(request, arguments.text("task_id"));
  return set_amendment(request, "step", std::move(fields));
}

Result<Reply> call_task_tree(ClientExecutor& executor, const Request& request) {
  Result<Json::Array> tasks = list_task_tree(executor, request.arguments);
  if (!tasks) return std::unexpected(tasks.error());
  return Reply{Json::object({{"tasks", *std::move(tasks)}})};
}

}  // namespace

std::vector<Operation> task_tree_rows() {
  using enum ParameterType;
  const Parameter id = Parameter{"task_id", kString, "TASK", "Task id"}.required();
  const Parameter own =
      Parameter{"task_id", kString, "--task ID", "Task id"}.required().enclosing();
  std::vector<Parameter> spawn = new_task_parameters();
  spawn.front() = spawn.front().required();
  spawn.insert(
      spawn.begin(),
      Parameter{"parent", kString, "--parent ID", "The running task"}.required().enclosing());
  spawn.insert(spawn.begin() + 2, Parameter{"name", kString, "--name NAME",
                                            "Names the child among those of its parent"}
                                      .required());
  spawn.push_back(token_parameter());
  return {
      {.name = "task_spawn",
       .command = "task spawn",
       .summary = "Add a child to a running task, unless it has one of that name",
       .effect = Effect::kWrite,
       .parameters = spawn,
       .example = R"({"parent":"plan","title":"search","name":"0","token":7})",
       .cli_example = "search --parent plan --name 0 --token 7",
       .cli_help = "Prints the child's id. It inherits the priority and the customer.",
       .build = build_task_spawn,
       .add_outcome = add_child_id},
      {.name = "task_charge",
       .command = "task charge",
       .summary = "Add to what a task has spent",
       .effect = Effect::kWrite,
       .parameters = {own,
                      Parameter{"amount", kAmount, "AMOUNT", "An exact decimal"}.required(),
                      token_parameter(),
                      {"number", kPositive, "",
                       "Counts the attempt's charges; one that does not rise is ignored"}},
       .example = R"({"task_id":"plan","amount":0.03})",
       .cli_example = "0.03 --task plan",
       .build = build_task_charge,
       .call = write_existing_task},
      {.name = "task_budget",
       .command = "task budget",
       .summary = "Set the budget of a task and its descendants",
       .effect = Effect::kWrite,
       .parameters = {id, Parameter{"amount", kAmount, "AMOUNT", "The new total"}.required()},
       .example = R"({"task_id":"plan","amount":2.5})",
       .cli_example = "plan 2.50",
       .build = build_task_budget,
       .call = write_existing_task},
      {.name = "task_set_step",
       .command = "task set-step",
       .summary = "Store the result of a task's step, or forget the step",
       .effect = Effect::kWrite,
       .parameters =
           {own,
            Parameter{"name", kString, "NAME", "Name of the step"}.required(),
            Parameter{"result", kJson, "--result TEXT", "Its result, as JSON or text [null]"}
                .free_text()
                .may_be_empty(),
            {"started", kString, "",
             "Store only that a run with this unique id begins; a conflict if another has"},
            {"forget", kFlag, "--forget", "Remove the step, so that it runs again"},
            token_parameter()},
       .example = R"({"task_id":"plan","name":"outline","result":["bees"]})",
       .cli_example = "mail --task plan --forget",
       .build = build_task_set_step,
       .call = write_existing_task},
      {.name = "task_tree",
       .command = "task tree",
       .summary = "Show a task and its descendants, with their attempts and costs",
       .parameters = {id,
                      {"results", kFlag, "--results", "Include their results"},
                      {"limit", kPositive, "--limit N", "Only the first N tasks"}},
       .example = R"({"task_id":"plan"})",
       .cli_example = "plan",
       .build = check_task_argument,
       .call = call_task_tree,
       .touches = touches::tasks,
       .size_limit = "limit",
       .paged_by_offset = true},
  };
}

}  // namespace waggle::cli
