#include "agent/waits/wait_client.h"

#include <algorithm>
#include <utility>

#include "agent/answer_time.h"
#include "features/tasks/task_queue.h"
#include "protocol/calls/waits.h"
#include "protocol/keys/mail_keys.h"

namespace waggle::agent_core {
namespace {

constexpr Millis kRepeatWait{2'000};
constexpr std::size_t kOpenWaitsMax = 1'024;

bool concerns(AwaitSubject subject, const std::string& key) {
  return subject == AwaitSubject::kTasks ? is_task_key(key) : is_mail_key(key);
}

}  // namespace

bool WaitClient::on_command(const Command& command) {
  const auto* wanted = get_if<AwaitCommand>(&command);
  if (wanted == nullptr) return false;
  if (link_.ended()) {
    step_.fail(wanted->request, link_.ended_error());
    return true;
  }
  if (waits_.size() >= kOpenWaitsMax) {
    step_.fail(wanted->request, {Code::kOverloaded, "too many calls are waiting; retry later"});
    return true;
  }
  Wait wait{{wanted->query, step_.now()}, std::nullopt, step_.now()};
  if (const Pending* last = outbox_.last_unanswered([&](const Pending& write) {
        return concerns(wanted->query.subject, write.mutation.entries.front().key.value());
      })) {
    wait.after_write = last->call;
    follower_.sync_soon();
  }
  waits_.emplace(wanted->request, std::move(wait));
  return true;
}

void WaitClient::withdraw(RequestId request) {
  if (waits_.erase(request) == 0) return;
  link_.withdraw(request);
  step_.fail(request, wait_withdrawn());
}

bool WaitClient::on_message(const Message& message) {
  if (const auto* result = get_if<QueryResult>(&message)) {
    // Whatever was committed before a message or a result is readable once it is delivered.
    Revision newest;
    std::size_t bytes = 0;
    for (const Change& change : result->changes) {
      if (!change.record) continue;
      newest = std::max(newest, change.record->version);
      bytes += wire_size(change);
    }
    if (waits_.contains(result->request))
      replies_.after(
          Replies::Lane::kWaits, newest, *result,
          [this](const QueryResult& due) { on_result(due); }, bytes);
    return true;
  }
  const auto* error = get_if<ErrorReply>(&message);
  if (error == nullptr || error->retry_millis > 0 || waits_.erase(error->request) == 0)
    return false;
  step_.fail(error->request, {error->code, error->text});
  return true;
}

void WaitClient::on_result(const QueryResult& result) {
  const auto found = waits_.find(result.request);
  if (found == waits_.end()) return;
  std::optional<QueryResult> last = found->second.progress.take(result, step_.now());
  if (!last) {
    found->second.send_at = step_.now();
    return;
  }
  waits_.erase(found);
  if (last->code != Code::kCommitted && last->code != Code::kTimeout)
    return step_.fail(result.request, {last->code, last->text});
  step_.deliver(AwaitDone{result.request, std::make_shared<const QueryResult>(*std::move(last))});
}

bool WaitClient::awaits_write(Wait& wait) const {
  const Pending* const first = wait.after_write ? outbox_.first_unanswered() : nullptr;
  if (first != nullptr && first->call <= *wait.after_write) return true;
  wait.after_write.reset();
  return false;
}

Instant WaitClient::deadline(const Wait& wait) const {
  if (link_.state() == Link::kLost) return wait.progress.until();
  return step_.after_transfers(wait.progress.until() + kAwaitAnswerTime);
}

Instant WaitClient::next_wake() const {
  Instant wake = Instant::never();
  for (const auto& [request, wait] : waits_) {
    wake = std::min(wake, deadline(wait));
    if (can_send() && !wait.after_write) wake = std::min(wake, wait.send_at);
  }
  return wake;
}

void WaitClient::tick() {
  std::erase_if(waits_, [this](const auto& entry) {
    const auto& [request, wait] = entry;
    if (step_.now() < deadline(wait)) return false;
    const char* const late = wait.after_write
                                 ? "this agent's earlier writes were not answered in time"
                                 : "the coordinator did not answer in time";
    step_.fail(request, link_.attached()
                            ? Error{Code::kTimeout, late}
                            : Error{Code::kUnavailable,
                                    "not connected; messages and results wait at the coordinator"});
    return true;
  });
}

void WaitClient::finish() {
  if (!can_send()) return;
  for (auto& [request, wait] : waits_) {
    const bool was_behind = wait.after_write.has_value();
    if (awaits_write(wait) || step_.now() < wait.send_at) continue;
    if (was_behind) wait.progress.extend_to(step_.now());
    wait.send_at = step_.now() + kRepeatWait;
    link_.send(make_message(Query{link_.session(), request, wait.progress.next(step_.now())}));
  }
}

void WaitClient::on_attached(const Attached& /*attached*/) {
  for (auto& [request, wait] : waits_) wait.send_at = step_.now();
}

void WaitClient::on_ended(const Error& error) {
  for (const auto& [request, wait] : std::exchange(waits_, {})) step_.fail(request, error);
}

void WaitClient::on_rate_limited(RequestId request, Instant retry_at) {
  if (const auto found = waits_.find(request); found != waits_.end())
    found->second.send_at = retry_at;
}

}  // namespace waggle::agent_core
