#include "agent/claims/task_reports.h"

#include <utility>
#include <variant>

#include "base/json/json_document.h"

namespace waggle {
namespace {

// Adds a task, or puts a dead one back to be open: of one that nobody holds.
bool opens(const Mutation& mutation) {
  const auto* put = std::get_if<PutOp>(&mutation.entries.front().op);
  if (put == nullptr) return false;
  const Result<Json> document = parse_json_document(put->bytes);
  if (!document || document->object() == nullptr) return false;
  const Json* const state = document->find("state");
  return state == nullptr || *state == Json("open");
}

}  // namespace

bool cancels_task(const Mutation& mutation) {
  return std::holds_alternative<DeleteOp>(mutation.entries.front().op);
}

bool ends_task_claim(const Mutation& mutation, const Outcome& outcome, FenceToken token,
                     Revision since) {
  return (outcome.code == Code::kCommitted && outcome.revision > since) ||
         (outcome.attempt_end == AttemptEnd::kFailed && mutation.fence == token);
}

bool is_report_under(const Mutation& mutation, FenceToken token) {
  return mutation.fence == token && !opens(mutation);
}

void TaskReports::defer_loss(const std::string& pattern, Loss loss) {
  deferred_.insert_or_assign(pattern, std::move(loss));
}

bool TaskReports::defers_loss(const std::string& pattern, FenceToken token) const {
  const auto found = deferred_.find(pattern);
  return found != deferred_.end() && found->second.token == token;
}

std::optional<TaskReports::Loss> TaskReports::on_outcome(const Mutation& mutation,
                                                         const Outcome& outcome) {
  const auto found = deferred_.find(mutation.entries.front().key.value());
  if (found == deferred_.end()) return std::nullopt;
  Loss& loss = found->second;
  if (!ends_task_claim(mutation, outcome, loss.token, loss.since)) {
    if (loss.token != mutation.fence || --loss.reports > 0) return std::nullopt;
  } else if (is_report_under(mutation, loss.token)) {
    deferred_.erase(found);
    return std::nullopt;
  }
  return std::move(deferred_.extract(found).mapped());
}

std::optional<TaskReports::Loss> TaskReports::take(const std::string& pattern, FenceToken token) {
  if (!defers_loss(pattern, token)) return std::nullopt;
  return std::move(deferred_.extract(pattern).mapped());
}

}  // namespace waggle
