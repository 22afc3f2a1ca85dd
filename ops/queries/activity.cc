#include "ops/queries/activity.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "ops/queries/history.h"
#include "ops/queries/key_browser.h"
#include "ops/queries/tasks.h"
#include "protocol/sessions/actor.h"
#include "protocol/sessions/instance.h"

namespace waggle::cli {
namespace {

// Numbers of revisions that are searched in turn. A busy agent fills its page from the first.
constexpr std::uint64_t kSearchWindows[] = {256, 2'048, 16'384};

// Keeps the newest `limit` operations, and the rest of the commit that has the oldest of them.
// Returns true if any were dropped.
bool keep_newest(NewestFirst& operations, std::size_t limit) {
  if (operations.size() <= limit) return false;
  const Revision oldest = operations[limit - 1].revision;
  return std::erase_if(operations, [&](const auto& one) { return one.revision < oldest; }) > 0;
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
  Json::Array items = attempts_json(found->task);
  if (const std::optional<Claim>& held = found->holder) {
    const bool labelled = is_anonymous(held->holder.agent) && !held->label.empty();
    Json& item = items.emplace_back(
        Json::object({{"worker", labelled ? held->label : actor_name(held->holder.agent).value()},
                      {"outcome", "held"}}));
    if (held->started_wall_millis > 0) item.set("started_ms", held->started_wall_millis);
  }
  return Reply{Json::object({{"items", std::move(items)}})};
}

}  // namespace waggle::cli
