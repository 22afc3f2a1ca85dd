#include "protocol/queries/await_progress.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace waggle {

AwaitProgress::AwaitProgress(AwaitQuery query, Instant now)
    : query_(std::move(query)),
      until_(now +
             Millis{std::clamp<std::int64_t>(query_.wait_millis, 0, limits::kWaitMillisMax)}) {}

AwaitQuery AwaitProgress::next(Instant now) const {
  AwaitQuery query = query_;
  query.wait_millis = std::max<std::int64_t>((until_ - now).count, 0);
  return query;
}

std::optional<QueryResult> AwaitProgress::take(QueryResult result, Instant now) {
  const bool timed_out = result.code == Code::kTimeout;
  if (!timed_out && result.code != Code::kCommitted) return result;
  if (query_.subject != AwaitSubject::kTasks) {
    if (timed_out && now < until_) return std::nullopt;
    result.code = Code::kCommitted;
    return result;
  }
  for (Change& change : std::exchange(result.changes, {})) {
    std::string id = change.key.value().substr(change.key.value().find('/') + 1);
    settled_tasks_.insert_or_assign(std::move(id), std::move(change));
  }
  std::erase_if(query_.tasks, [&](const std::string& id) { return settled_tasks_.contains(id); });
  if (!query_.tasks.empty() && (result.more || now < until_)) return std::nullopt;
  result.code = query_.tasks.empty() ? Code::kCommitted : Code::kTimeout;
  for (auto& [id, change] : settled_tasks_) result.changes.push_back(std::move(change));
  return result;
}

}  // namespace waggle
