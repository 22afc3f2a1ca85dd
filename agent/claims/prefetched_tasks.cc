#include "agent/claims/prefetched_tasks.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "features/claims/claim_line.h"
#include "features/tasks/limits.h"

namespace waggle {
namespace {

FenceToken token_of_task(const PrefetchedTasks::Task& task) {
  return task.grant.token;
}

auto terms_of(const ClaimRequest& request) {
  return std::tie(request.pattern, request.can, request.ttl_millis, request.label,
                  request.outlives_session);
}

}  // namespace

void PrefetchedTasks::note_work(Millis duration) {
  const std::int64_t fitting =
      duration.count > 0 ? limits::kPrefetchMillis / 2 / duration.count : limits::kTasksPerRequest;
  window_ = static_cast<std::uint32_t>(std::clamp<std::int64_t>(fitting, 1, window_ + 1));
}

void PrefetchedTasks::add(const std::string& pattern, FenceToken token, std::int64_t ttl_millis,
                          Revision since, Instant now) {
  erase(pattern);
  tasks_.insert(std::ranges::upper_bound(tasks_, token, {}, token_of_task),
                {{pattern, token, {}}, ttl_millis, since, now + Millis{limits::kPrefetchMillis}});
}

void PrefetchedTasks::add_grants(const ClaimRequest& request, const ClaimResult& result,
                                 Instant requested_at) {
  for (const PrefetchedTask& grant : result.prefetched) {
    const auto task = std::ranges::find(tasks_, grant.token, token_of_task);
    if (task == tasks_.end()) {
      // It may have ended, or this agent may not read its claim and so would miss that.
      if (std::ranges::none_of(
              tasks_, [&](const Task& one) { return one.grant.pattern == grant.pattern; })) {
        add(grant.pattern, grant.token, result.ttl_millis, result.revision, requested_at);
        invalidate(grant.pattern);
      }
      continue;
    }
    task->grant.document = grant.document;
    task->swarm = result.swarm;
    task->request = request;
    task->requested_at = requested_at;
    // Its work must have time to renew the claim.
    task->return_at = std::min(task->return_at, requested_at + Millis{task->ttl_millis / 3});
  }
}

void PrefetchedTasks::invalidate(std::string_view pattern) {
  for (Task& task : tasks_)
    if (claim_covers(pattern, task.grant.pattern)) task.return_at = {};
}

void PrefetchedTasks::erase(const std::string& pattern) {
  std::erase_if(tasks_, [&](const Task& task) { return task.grant.pattern == pattern; });
}

std::optional<PrefetchedTasks::Task> PrefetchedTasks::take(const ClaimRequest& request,
                                                           Instant now) {
  const auto found = std::ranges::find_if(tasks_, [&](const Task& task) {
    return now < task.return_at && terms_of(task.request) == terms_of(request);
  });
  if (found == tasks_.end()) return std::nullopt;
  Task task = std::move(*found);
  tasks_.erase(found);
  return task;
}

std::vector<PrefetchedTasks::Task> PrefetchedTasks::take_due(Instant now) {
  std::vector<Task> due;
  const auto is_due = [now](const Task& task) { return now >= task.return_at; };
  std::ranges::copy_if(tasks_, std::back_inserter(due), is_due);
  if (std::erase_if(tasks_, is_due) > 0) window_ = 1;
  return due;
}

Instant PrefetchedTasks::next_wake() const {
  Instant wake = Instant::never();
  for (const Task& task : tasks_) wake = std::min(wake, task.return_at);
  return wake;
}

}  // namespace waggle
