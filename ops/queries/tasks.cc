#include "ops/queries/tasks.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <ranges>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/patch_key.h"
#include "features/tasks/task_filter.h"
#include "ops/json/record_json.h"
#include "ops/queries/inspection.h"
#include "ops/queries/records.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

std::string_view stage_of(const FoundTask& found) {
  const Task& task = found.task;
  if (task.state != TaskState::kOpen) return to_text(task.state);
  if (found.holder) return "held";
  const std::int64_t wall = SystemClock().now().wall_millis;
  return std::max(task.retry_wall_millis, task.not_before_wall_millis) > wall ? "later" : "ready";
}

Result<FoundTask> decode_task(const FoundDocument& stored) {
  auto task = recover_task(stored.id, stored.text);
  if (!task) return std::unexpected(task.error());
  auto document = parse_json(stored.text);
  if (!document) return std::unexpected(document.error());
  return FoundTask{*std::move(task), *std::move(document), stored.version};
}

Json task_json(const FoundTask& found, std::string_view stage) {
  Json out = Json::object({{"id", found.task.id}, {"version", found.version}, {"stage", stage}});
  if (found.holder) add_holder(out, *found.holder);
  return out.add_all(found.document);
}

Result<Json::Array> filter_at_coordinator(ClientExecutor& executor, const std::string& filter,
                                          std::size_t limit) {
  Result<ViewPage> page = read_view(executor, {.view = "task_list", .state = filter}, limit);
  if (!page) return std::unexpected(page.error());
  for (Json& item : page->items) {
    Result<Json> document = parse_json(Arguments(item).text("document"));
    if (!document || document->object() == nullptr)
      return failed(Code::kInternal, "the coordinator's reply contains an invalid task");
    item.erase("document");
    // These come first, as in task_json().
    Json task = Json::object({{"id", nullptr}, {"version", nullptr}, {"stage", nullptr}});
    task.add_all(item).add_all(*std::move(document));
    item = std::move(task);
  }
  return std::move(page->items);
}

// Neither a body nor a result ever changes, so a later version of the task has the same ones.
void copy_members(const Record* from, Json& task) {
  const Json whole = parse_json(register_of(from).value_or(Register{}).bytes).value_or(Json());
  for (const char* name : {"body", "result"}) {
    const std::string stub = fmt::format("{}_detached", name);
    const bool existed =
        std::string_view(name) == "body" || Arguments(task).text("stage") == "done";
    if (existed && whole.find(name) != nullptr) task.set(name, *whole.find(name));
    task.erase(stub);
  }
}

// Fetches the bodies and results that are detached.
Status fetch_members(ClientExecutor& executor, Json::Array& tasks) {
  std::map<Key, Json*> incomplete;
  for (Json& task : tasks)
    if (task.find("body_detached") != nullptr || task.find("result_detached") != nullptr)
      incomplete.emplace(task_key(Arguments(task).text("id")), &task);
  while (!incomplete.empty()) {
    GetQuery query;
    for (const auto& [key, task] : incomplete | std::views::take(kMaxInspectionItems))
      query.keys.push_back(key);
    const auto read = get_records(executor.client(), query, executor.options().timeout_millis);
    if (!read) return std::unexpected(read.error());
    for (const Change& change : read->changes)
      if (const auto task = incomplete.extract(change.key))
        copy_members(change.record.get(), *task.mapped());
  }
  return {};
}

std::int64_t task_number(const Json& task, std::string_view name) {
  std::int64_t number = 0;
  const Json* const value = task.find(name);
  return value != nullptr && value->integer(number) ? number : 0;
}

}  // namespace

Result<FoundTask> find_task(RequestClient& client, const std::string& id,
                            const ClientOptions& options) {
  const auto stored = find_document(client, "task", kTaskKeys, id, options);
  if (!stored) return std::unexpected(stored.error());
  const Key key = claim_key(task_key(id).value());
  const auto claim = read_key(client, key, options.timeout_millis);
  if (!claim) return std::unexpected(claim.error());
  Result<FoundTask> found = decode_task(*stored);
  if (!found) return found;
  if (claim->record) found->holder = claim_of(key, *claim->record);
  return found;
}

Result<Json> show_task(ClientExecutor& executor, const std::string& id) {
  const Result<FoundTask> found = find_task(executor.client(), id, executor.options());
  if (!found) return std::unexpected(found.error());
  if (found->task.state == TaskState::kOpen && !found->holder &&
      (!found->task.after.empty() || !found->task.group.empty() || !found->task.parent.empty() ||
       found->task.budget)) {
    const Result<Json> links = inspect_swarm(executor, {.view = "task_links", .match = id});
    if (!links) return std::unexpected(links.error());
    if (const Json* reason = links->find("held_back"))
      return task_json(*found, "ready").set("held_back", *reason);
    // Any other stage than these and "ready" belongs to a later version of the task.
    if (const std::string stage = Arguments(*links).text("stage");
        stage == "waits" || stage == "later")
      return task_json(*found, stage);
  }
  return task_json(*found, stage_of(*found));
}

Result<Json::Array> list_task_tree(ClientExecutor& executor, const Arguments& arguments) {
  Result<ViewPage> page =
      read_view(executor, {.view = "task_tree", .match = arguments.text("task_id")},
                arguments.has("limit") ? arguments.natural("limit") : SIZE_MAX);
  if (!page) return std::unexpected(page.error());
  std::map<std::string, Json*> missing;
  for (Json& task : page->items)
    if (arguments.flag("results") && task.find("has_result") != nullptr)
      missing.emplace(*task.find("id")->text(), &task);
  // Results that a wait has fetched count as read.
  for (const auto part : missing | std::views::keys | std::views::chunk(limits::kTasksPerWait)) {
    const Result<QueryResult> ended = executor.client().await(
        {.subject = AwaitSubject::kTasks, .tasks = std::ranges::to<std::vector>(part)},
        executor.options().timeout_millis);
    if (!ended) return std::unexpected(ended.error());
    for (const Change& change : ended->changes) {
      const std::string document = register_of(change.record.get()).value_or(Register{}).bytes;
      missing.at(std::string(task_id_of(change.key.value())))
          ->set("result", parse_json(member_text(document, "result")).value_or(Json()));
    }
  }
  return std::move(page->items);
}

std::string task_filter_text(const Arguments& arguments) {
  Json filter = Json::object({{"newest_first", arguments.text("order") == "newest"},
                              {"bodies", arguments.flag("bodies")}});
  // A task whose priority changes between two pages can be missed, so a whole list goes by age.
  if (arguments.text("order") == "priority" && arguments.has("limit"))
    filter.set("by_priority", true);
  // "task_page" calls the stage "state".
  const std::vector<std::string> stages =
      arguments.texts(arguments.has("state") ? "state" : "stage");
  filter.set("stage", Json::Array(stages.begin(), stages.end()));
  for (const char* name : {"of", "title", "search", "why", "group", "needs", "by"})
    if (!arguments.text(name).empty()) filter.set(name, arguments.text(name));
  return filter.canonical();
}

Result<Json::Array> list_tasks(ClientExecutor& executor, const Arguments& arguments) {
  const bool by_priority = arguments.text("order") == "priority";
  const std::string text = task_filter_text(arguments);
  const Result<TaskFilter> filter = read_task_filter(text);
  if (!filter) return std::unexpected(filter.error());
  const std::size_t limit = arguments.has("limit") ? arguments.natural("limit") : SIZE_MAX;
  Result<Json::Array> tasks = filter_at_coordinator(executor, text, limit);
  // A swarm that does not exist has no tasks.
  if (!tasks) return tasks.error().code == Code::kNotFound ? Json::Array() : tasks;
  std::ranges::sort(*tasks, {}, [&](const Json& task) {
    return std::pair(by_priority ? -task_number(task, "priority") : 0, task_number(task, "added"));
  });
  if (filter->newest_first) std::ranges::reverse(*tasks);
  if (Status fetched = fetch_members(executor, *tasks); !fetched)
    return std::unexpected(fetched.error());
  return tasks;
}

}  // namespace waggle::cli
