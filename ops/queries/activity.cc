#include "ops/queries/activity.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "features/claims/claim_record.h"
#include "ops/queries/history.h"
#include "ops/queries/key_browser.h"
#include "ops/queries/tasks.h"
#include "protocol/actor.h"
#include "protocol/instance.h"

namespace waggle::cli {
namespace {

// Numbers of revisions that are searched in turn. A busy agent fills its page from the first.
constexpr std::uint64_t kSearchWindows[] = {256, 2'048, 16'384};
// Of a task's record, or of its claim within one attempt.
constexpr std::size_t kVersionsFollowed = 16;

// Keeps the newest `limit` operations, and the rest of the commit that has the oldest of them.
// Returns true if any were dropped.
bool keep_newest(NewestFirst& operations, std::size_t limit) {
  if (operations.size() <= limit) return false;
  const Revision oldest = operations[limit - 1].revision;
  return std::erase_if(operations, [&](const auto& one) { return one.revision < oldest; }) > 0;
}

// When the claim was granted that is held now, or that ended in the commit `end`.
std::optional<std::int64_t> grant_time(ClientExecutor& executor, const Key& key, Revision end) {
  Result<NewestFirst> chain = follow_parents(executor, key, end, kVersionsFollowed);
  if (!chain || chain->empty()) return std::nullopt;
  if (end) chain->pop_front();
  std::vector<KeyVersion> versions;
  for (const LogOperation& operation : *chain) versions.push_back({key, operation.revision});
  std::vector<FenceToken> tokens;
  const Status read = each_version(executor, versions, [&](std::size_t, const RecordPtr& record) {
    const std::optional<Claim> claim = record ? claim_of(key, *record) : std::nullopt;
    tokens.push_back(claim ? claim->token : FenceToken());
    return Status();
  });
  if (!read || tokens.empty() || !tokens.front()) return std::nullopt;
  // Each checkpoint is a further version with the same token.
  std::size_t grant = 0;
  while (grant + 1 < tokens.size() && tokens[grant + 1] == tokens.front()) ++grant;
  if (grant + 1 == tokens.size() && chain->back().parent) return std::nullopt;
  return (*chain)[grant].wall_millis;
}

}  // namespace

Result<Reply> call_agent_history(ClientExecutor& executor, const Request& request) {
  const std::size_t limit = request.arguments.natural("limit");
  const Result<QueryResult> latest = executor.query(StatusQuery{});
  if (!latest) return std::unexpected(latest.error());
  // The log names the agent, not its instance.
  const AgentId writer = owner_of_instance(AgentId(request.arguments.text("agent")));
  Revision until = latest->at.revision;
  if (request.arguments.has("revision"))
    until = std::min(until, Revision(request.arguments.natural("revision")));

  NewestFirst found;
  for (const std::uint64_t window : kSearchWindows) {
    if (!until || found.size() >= limit) break;
    const Revision since(until.value() - std::min(until.value(), window));
    NewestFirst older;
    bool dropped = false;
    const Result<LogExtent> read = read_log(
        executor, LogQuery{.by = writer, .since = since, .from_oldest = true, .until = until}, 0,
        [&](const std::vector<LogOperation>& operations) {
          older.insert(older.begin(), operations.rbegin(), operations.rend());
          dropped |= keep_newest(older, limit - found.size());
          return true;
        });
    if (!read) return std::unexpected(read.error());
    until = since > read->oldest ? since : Revision();
    if (dropped) until = Revision(older.back().revision.value() - 1);
    found.insert(found.end(), older.begin(), older.end());
  }
  Json::Array items;
  for (const LogOperation& operation : found) items.push_back(operation_json(operation));
  Reply reply{Json::object({{"writer", writer.value()}, {"items", std::move(items)}})};
  if (until) reply.body.set("next", until.value());
  return reply;
}

Result<Reply> call_task_attempts(ClientExecutor& executor, const Request& request) {
  const Result<FoundTask> found =
      find_task(executor.client(), request.arguments.text("task_id"), executor.options());
  if (!found) return std::unexpected(found.error());
  const Task& task = found->task;
  const Key key = task_key(task.id);
  const Key claim = claim_key(key.value());
  // Empty if the coordinator keeps no log. The version that added the task ended no attempt.
  NewestFirst versions = follow_parents(executor, key, Revision(found->version), kVersionsFollowed)
                             .value_or(NewestFirst());
  std::erase_if(versions, [&](const LogOperation& one) { return one.revision <= task.added; });

  Json::Array items;
  const auto add = [&](const std::string& worker, const char* outcome) -> Json& {
    return items.emplace_back(Json::object({{"worker", worker}, {"outcome", outcome}}));
  };
  // An attempt ends in one commit with its claim, which also changes the task.
  const auto add_ended = [&](const AgentId& worker, const char* outcome, std::int64_t at) -> Json& {
    Json& item = add(worker.value(), outcome);
    item.set("ended_ms", at);
    while (!versions.empty() && versions.back().wall_millis < at) versions.pop_back();
    if (versions.empty() || versions.back().wall_millis != at) return item;
    if (const auto start = grant_time(executor, claim, versions.back().revision))
      item.set("started_ms", *start);
    versions.pop_back();
    return item;
  };
  auto stop = task.stops.begin();
  const auto add_stops_before = [&](std::int64_t at) {
    for (; stop != task.stops.end() && stop->wall_millis < at; ++stop)
      add_ended(stop->by, stop->why.c_str(), stop->wall_millis);
  };
  for (const TaskFailure& failure : task.failures) {
    add_stops_before(failure.wall_millis);
    Json& item = add_ended(failure.by, "failed", failure.wall_millis).set("why", failure.why);
    if (!failure.output.empty()) item.set("output", failure.output);
  }
  add_stops_before(INT64_MAX);
  if (task.state == TaskState::kDone) add_ended(task.ended_by, "done", task.ended_wall_millis);
  if (const std::optional<Claim>& held = found->holder) {
    const bool labelled = is_anonymous(held->holder.agent) && !held->label.empty();
    Json& item = add(labelled ? held->label : actor_name(held->holder.agent).value(), "held");
    if (const auto start = grant_time(executor, claim, {})) item.set("started_ms", *start);
  }
  return Reply{Json::object({{"items", std::move(items)}})};
}

}  // namespace waggle::cli
