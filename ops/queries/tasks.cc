#include "ops/queries/tasks.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "ops/queries/records.h"
#include "runtime/io/system_clock.h"
#include "runtime/patch_key.h"

namespace waggle::cli {
namespace {

Result<std::map<std::string, Claim>> holders_by_task(RequestClient& client,
                                                     const ClientOptions& options) {
  std::map<std::string, Claim> held;
  Status read = each_record(client, fmt::format("{}{}*", kClaimKeys, kTaskKeys), options,
                            [&](const Change& change) {
                              std::optional<Claim> claim = claim_of(change.key, *change.record);
                              if (!claim) return;
                              std::string task(task_id_of(claim->pattern));
                              held.emplace(std::move(task), *std::move(claim));
                            });
  if (!read) return std::unexpected(std::move(read.error()));
  return held;
}

std::string stage_of(const Task& task, bool held, const std::map<std::string, Task>& all) {
  if (task.state != TaskState::kOpen) return std::string(to_text(task.state));
  if (held) return "held";
  for (const std::string& other : task.after) {
    const auto before = all.find(other);
    if (before != all.end() && before->second.state != TaskState::kDone) return "waits";
  }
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

// Like list_tasks(), it ignores unreadable dependencies.
Result<std::string> find_stage(RequestClient& client, const Task& task, bool held,
                               const ClientOptions& options) {
  std::map<std::string, Task> dependencies;
  if (task.state != TaskState::kOpen || held) return stage_of(task, held, dependencies);
  for (const std::string& id : task.after) {
    const auto stored = find_document(client, "task", kTaskKeys, id, options);
    if (stored) {
      if (auto one = recover_task(id, stored->text)) dependencies.emplace(id, *std::move(one));
    } else if (stored.error().code != Code::kNotFound && stored.error().code != Code::kDenied) {
      return std::unexpected(stored.error());
    }
  }
  return stage_of(task, false, dependencies);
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
  const auto stage = find_stage(client, found->task, found->holder.has_value(), options);
  if (!stage) return std::unexpected(stage.error());
  found->stage = *stage;
  return found;
}

Result<std::vector<FoundTask>> list_tasks(RequestClient& client, bool all,
                                          const ClientOptions& options) {
  const auto documents = find_documents(client, kTaskKeys, options);
  if (!documents) return std::unexpected(documents.error());
  const auto holders = holders_by_task(client, options);
  if (!holders) return std::unexpected(holders.error());
  std::map<std::string, Task> by_id;
  std::vector<FoundTask> tasks;
  for (const FoundDocument& stored : *documents) {
    // Ended tasks can far outnumber the others, and hold none of them up.
    if (!all && has_ended(stored.text)) continue;
    Result<FoundTask> found = decode_task(stored);
    if (!found) continue;
    by_id.emplace(stored.id, found->task);
    tasks.push_back(*std::move(found));
  }
  for (FoundTask& one : tasks) {
    one.stage = stage_of(one.task, holders->contains(one.task.id), by_id);
    if (const auto held = holders->find(one.task.id); held != holders->end())
      one.holder = held->second;
  }
  std::ranges::sort(tasks, {}, [](const FoundTask& one) {
    return std::pair(-one.task.priority, one.task.added);
  });
  return tasks;
}

}  // namespace waggle::cli
