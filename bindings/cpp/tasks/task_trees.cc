// TaskBoard: trees, costs and steps.

#include <utility>

#include <waggle/agent.h>
#include <waggle/tasks.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/tasks/running_tasks.h"
#include "bindings/cpp/tasks/stop_timer.h"
#include "bindings/cpp/tasks/task_drafts.h"
#include "features/tasks/task.h"
#include "ops/builders.h"
#include "ops/queries/tasks.h"
#include "ops/workers/worker_times.h"
#include "runtime/io/random.h"

namespace waggle {
namespace {

Result<std::string> amount_report(const char* kind, std::string_view amount) {
  return amount_of(amount).and_then(
      [&](const Json& number) { return cli::task_amendment(kind, {{"amount", number}}); });
}

std::unexpected<WorkFailure> step_failure(const std::string& name, const std::string& problem) {
  return std::unexpected(WorkFailure{"the step '" + name + "' " + problem, /*retry=*/false});
}

}  // namespace

Expected<void> TaskBoard::commit_for(const HeldTask& task, const WriteGroup& write) {
  const std::stop_token stop = agent_.running_tasks().stop_token(task.token);
  std::stop_source give_up;
  const StopTimer limit(stop, limits::kLastAnswer, [&] { give_up.request_stop(); });
  const TaskScope scope(agent_, task);
  return without_value(agent_.parts_->commit(
      write, stop.stop_possible() ? std::chrono::milliseconds::max() : kTaskTimeout,
      give_up.get_token()));
}

Expected<std::string> TaskBoard::spawn(const HeldTask& parent, std::string_view name,
                                       const TaskDraft& child) {
  if (name.empty() || !child.id.empty() || !child.fair.empty())
    return failure(StatusCode::kRejected, "a child needs a name, and has no `id` or `fair`");
  std::string id = child_id(parent.id, name);
  return addition_of(child, id, parent.id)
      .and_then([&](const WriteGroup& write) { return commit_for(parent, write); })
      .transform([&] { return id; });
}

Expected<void> TaskBoard::charge(const HeldTask& task, std::string_view amount) {
  const Result<std::string> report = amount_report("charge", amount);
  if (!report) return failure_of(report);
  return commit_for(task, WriteGroup().put_json(task_key(task.id).value(), *report));
}

Expected<void> TaskBoard::set_budget(std::string_view id, std::string_view amount) {
  const Result<std::string> report = amount_report("budget", amount);
  if (!report) return failure_of(report);
  return put(id, *report);
}

std::expected<std::string, WorkFailure> TaskBoard::step(const HeldTask& task,
                                                        const std::string& name,
                                                        const StepWork& work, StepRuns runs) {
  if (!task.used_steps) return step_failure(name, "needs a task from claim() or run_next()");
  if (!task.used_steps->enter(name))
    return step_failure(name, "is used twice; give each step its own name");
  // After a failure or an exception, the work may try the step again.
  try {
    std::expected<std::string, WorkFailure> result = run_step(task, name, work, runs);
    if (!result) task.used_steps->forget(name);
    return result;
  } catch (...) {
    task.used_steps->forget(name);
    throw;
  }
}

std::expected<std::string, WorkFailure> TaskBoard::run_step(const HeldTask& task,
                                                            const std::string& name,
                                                            const StepWork& work, StepRuns runs) {
  if (const auto stored = task.steps_json.find(name); stored != task.steps_json.end())
    return stored->second;
  const auto store = [&](Json::Object fields) -> std::expected<void, WorkFailure> {
    const bool starts = fields.contains("started");
    fields["name"] = name;
    const Result<std::string> report = cli::task_amendment("step", std::move(fields));
    if (!report) return std::unexpected(WorkFailure{report.error().text, /*retry=*/false});
    const Expected<void> stored =
        commit_for(task, WriteGroup().put_json(task_key(task.id).value(), *report));
    if (stored) return {};
    const StatusCode code = stored.error().code;
    return std::unexpected(
        WorkFailure{.why = stored.error().text,
                    .retry = code != StatusCode::kConflict && code != StatusCode::kRejected,
                    .may_have_happened = starts && code == StatusCode::kConflict});
  };
  if (agent_.running_tasks().stop_token(task.token).stop_requested())
    return std::unexpected(WorkFailure{"the work has to stop"});
  // Either write also verifies that the attempt has not ended.
  if (auto begun =
          runs == StepRuns::kOnce ? store({{"started", to_hex(random_seed())}}) : store({});
      !begun)
    return std::unexpected(std::move(begun.error()));
  std::expected<std::string, WorkFailure> result = work();
  if (!result) {
    if (runs == StepRuns::kOnce && result.error().throttled) (void)store({});
    return result;
  }
  const Result<Json> value = result->empty() ? Json() : parse_json_document(*result);
  if (!value) return step_failure(name, "must return JSON: " + value.error().text);
  return store({{"result", *value}}).transform([&] { return to_json(*value); });
}

Expected<std::vector<TreeTask>> TaskBoard::tree(std::string_view id, bool with_results) const {
  if (const Expected<void> may = may_block("tree()"); !may) return std::unexpected(may.error());
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  const cli::ClientOptions& options = agent_.parts_->direct;
  const auto client = cli::connect_client(options);
  if (!client) return failure_of(client);
  cli::ClientExecutor executor(**client, options);
  const Result<Json::Array> items = cli::list_task_tree(
      executor, cli::Arguments(Json::object({{"task_id", id}, {"results", with_results}})));
  if (!items) return failure_of(items);
  std::vector<TreeTask> tasks;
  for (const Json& item : *items) {
    const cli::Arguments task(item);
    tasks.push_back({.id = task.text("id"),
                     .title = task.text("title"),
                     .parent = task.text("parent"),
                     .depth = static_cast<unsigned>(task.natural("depth")),
                     .stage = task.text(task.has("held_back") ? "held_back" : "state"),
                     .cost = task.text("cost"),
                     .spent = task.text("spent"),
                     .budget = task.text("budget"),
                     .result_json = task.has("result") ? to_json(*task.find("result")) : ""});
  }
  return tasks;
}

}  // namespace waggle
