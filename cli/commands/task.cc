// Output of `waggle task ls`, `groups`, `workers`, `retry`, `cancel`, `show` and `wait`.

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "features/tasks/limits.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "ops/queries/tasks.h"

namespace waggle::cli {
namespace {

std::string worker_cell(const Arguments& task) {
  if (task.has("holder")) return holder_cell(task);
  const std::string state = task.text("state");
  return state == "done" || state == "cancelled" ? writer_word(AgentId(task.text("ended_by")))
                                                 : "-";
}

std::string stage_cell(const Arguments& task) {
  return task.text(task.has("held_back") ? "held_back" : "stage");
}

// The record counts only the attempts that failed. A running or successful one is an attempt too.
std::string attempts_cell(const Arguments& task) {
  const bool one_more = task.text("stage") == "held" || task.text("state") == "done";
  return fmt::format("{} of {}", task.natural("attempts") + (one_more ? 1 : 0),
                     task.natural("retries") + 1);
}

std::string output_lines(std::string_view output) {
  std::string text = output.empty() ? "" : "last output:\n";
  while (!output.empty()) {
    const std::string_view line = output.substr(0, output.find('\n'));
    text += fmt::format("  {}\n", printable(line));
    output.remove_prefix(std::min(line.size() + 1, output.size()));
  }
  return text;
}

}  // namespace

int print_tasks(const Invocation& call) {
  Request request = call.request;
  request.arguments.set("bodies", false);
  Result<Reply> listed = call.executor.execute(request);
  if (!listed) return fail(listed.error(), false);
  const Arguments reply(std::move(listed->body));
  TableRows rows = {{"TASK", "STATE", "PRIORITY", "NEEDS", "ATTEMPTS", "WORKER", "TITLE"}};
  for (const Arguments& task : items_of(reply, "tasks")) {
    const std::string needs = fmt::format("{}", fmt::join(task.texts("needs"), ","));
    rows.push_back({task.text("id"), stage_cell(task), std::to_string(task.integer("priority")),
                    needs.empty() ? "-" : printable(needs, 40), attempts_cell(task),
                    worker_cell(task), printable(task.text("title"), 60)});
  }
  const bool all = call.arguments.flag("all");
  const bool filtered = call.line.arguments.json().members().size() > (all ? 1U : 0U);
  const char* const unfiltered = all ? "exists" : "is open or dead";
  return print_table(rows, fmt::format("no task {} in swarm '{}'",
                                       filtered ? "matches" : unfiltered, call.options.swarm));
}

int print_task_groups(const Invocation& call, const Arguments& reply) {
  TableRows rows = {{"GROUP", "STATE", "RUNNING", "WAITING", "CONCURRENCY", "RATE"}};
  for (const Arguments& group : items_of(reply, "groups")) {
    const std::string rates = fmt::format("{}", fmt::join(group.texts("rates"), ","));
    rows.push_back({printable(group.text("group")), group.text("state"), group.text("running"),
                    group.text("waiting"),
                    group.has("concurrency") ? group.text("concurrency") : "-",
                    rates.empty() ? "-" : rates});
  }
  return print_table(
      rows,
      fmt::format("no group that you may read is paused, limited or has open tasks in swarm '{}'",
                  call.options.swarm));
}

int print_task_workers(const Invocation& call, const Arguments& reply) {
  const auto cell = [](const std::vector<std::string>& names) {
    return names.empty() ? "-" : printable(fmt::format("{}", fmt::join(names, ",")), 60);
  };
  TableRows rows = {{"WORKER", "STATE", "CAN", "WAITS FOR", "HOLDS"}};
  for (const Arguments& worker : items_of(reply, "workers"))
    rows.push_back(
        {printable(worker.text("worker")), worker.text("state"), cell(worker.texts("can")),
         worker.flag("waits") ? cell(worker.texts("of")) : "-", cell(worker.texts("holds"))});
  return print_table(
      rows, fmt::format("no worker holds or asks for tasks in swarm '{}'", call.options.swarm));
}

int print_changed_tasks(const Invocation& call, const Arguments& reply) {
  std::string lines;
  const bool retried = reply.has("retried");
  for (const std::string& id : reply.texts(retried ? "retried" : "cancelled")) lines += id + '\n';
  if (lines.empty())
    say(fmt::format("no {}dead task matches in swarm '{}'", retried ? "" : "open or ",
                    call.options.swarm));
  return print(lines) ? kExitDone : kExitFailure;
}

int print_task(const Invocation&, const Arguments& reply) {
  const auto found = recover_task(reply.text("id"), reply.json().canonical());
  if (!found) return fail(found.error(), false);
  const Task& task = *found;
  std::string text =
      fmt::format("{}: {}\n{}\n", task.id, stage_cell(reply), printable(task.title, 1024));
  Json shown = reply.json();
  if (task.concurrency == limits::kAnyConcurrency) shown.erase("concurrency");
  for (const char* name :
       {"body", "needs", "after", "after_tree", "always", "parent", "fair", "budget", "cost",
        "steps", "group", "concurrency", "rate", "traceparent", "result"})
    if (const Json* value = shown.find(name))
      text += fmt::format("{}: {}\n", name, printable(value->dump(), 2000));
  text +=
      fmt::format("priority {}, added by {} {}, attempts {}\n", task.priority, writer_word(task.by),
                  wall_text(task.added_wall_millis), attempts_cell(reply));
  if (task.deadline_millis > 0)
    text += fmt::format("deadline {} per attempt\n", duration_text(task.deadline_millis));
  if (task.not_before_wall_millis > 0)
    text += fmt::format("not before {}\n", wall_text(task.not_before_wall_millis));
  if (reply.text("stage") == "later" && task.retry_wall_millis > task.not_before_wall_millis)
    text += fmt::format("backoff ends {}\n", wall_text(task.retry_wall_millis));
  if (reply.has("holder"))
    text += fmt::format("held by {} under token {}\n", holder_cell(reply), reply.text("token"));
  for (const TaskFailure& failure : task.failures)
    text += fmt::format("{} {} on worker {}: {}\n", failure.throttled ? "throttled" : "failed",
                        wall_text(failure.wall_millis), writer_word(failure.by),
                        printable(failure.why));
  if (!task.failures.empty()) text += output_lines(task.failures.back().output);
  if (task.ended_wall_millis > 0)
    text += fmt::format("ended {} by {}\n", wall_text(task.ended_wall_millis),
                        writer_word(task.ended_by));
  return print(text) ? kExitDone : kExitFailure;
}

int run_task_wait(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply) return fail(reply.error(), call.line.json);
  const int code = !reply->ok()                                  ? exit_code(reply->code)
                   : *reply->body.find("all_done") == Json(true) ? kExitDone
                                                                 : kExitFailure;
  if (call.line.json) return print_json(reply->body) ? code : kExitFailure;
  const bool several = call.arguments.texts("task_id").size() > 1;
  std::string lines;
  std::vector<std::string> without_result;
  for (const Json& item : *reply->body.find("tasks")->array()) {
    const Arguments task(item);
    const std::string id = task.text("id");
    if (task.text("state") == "done" && !task.has("result")) without_result.push_back(id);
    if (task.has("blocked_by")) {
      say(fmt::format("task '{}' cannot start, because '{}' is dead", id, task.text("blocked_by")));
    } else if (task.text("state") != "done") {
      say(fmt::format("task '{}' is {}{}{}", id, task.text("state"), task.has("why") ? ": " : "",
                      task.text("why")));
    } else if (several) {
      lines += fmt::format("{}\t{}\n", id, printable(task.text("result")));
    } else if (task.has("result")) {
      lines = task.text("result") + '\n';
    }
  }
  if (!without_result.empty())
    say(fmt::format(
        "{} done without a result; `waggle task run --keep-output` stores a command's "
        "output as the result",
        without_result.size() == 1 ? fmt::format("task '{}' is", without_result.front())
                                   : fmt::format("{} tasks are", without_result.size())));
  if (!reply->ok()) say(reply->message);
  return print(lines) ? code : kExitFailure;
}

}  // namespace waggle::cli
