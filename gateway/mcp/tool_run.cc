#include "gateway/mcp/tool_run.h"

#include <algorithm>
#include <utility>

#include "gateway/mcp/results.h"
#include "ops/executor/call_queue.h"

namespace waggle::gateway::mcp {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kChangesPauseMin{50};
constexpr milliseconds kChangesPauseMax{1'000};

// Such an agent reads from the coordinator, like a client. Tools answer as a replica does.
Json as_replica_read(const ToolCall& call, Json result) {
  Arguments read(std::move(result));
  if (!call.operation->reads_replica || !read.has("cursor")) return read.json();
  read.set("at", read.text("cursor"));
  if (read.has("exists") && !read.flag("exists"))
    for (const char* field : {"ok", "code", "text"}) read.erase(field);
  return read.json();
}

}  // namespace

milliseconds ToolRun::age() const {
  return std::chrono::duration_cast<milliseconds>(std::chrono::steady_clock::now() - since_);
}

milliseconds ToolRun::time_left() const {
  const milliseconds due = result_ && repeat_at_ ? *repeat_at_ : steps_.time_limit();
  return std::max(due - age(), milliseconds(1));
}

void ToolRun::start(const AgentId& agent) {
  result_.reset();
  repeat_at_.reset();
  if (steps_.is_action()) observed_ = nullptr;
  slot_ = std::make_shared<Slot>();
  call_ = port_.start(steps_.next_call(agent), [slot = slot_](const Reply& reply) {
    const MutexLock lock(slot->mutex);
    slot->reply = reply;
  });
}

void ToolRun::take_reply() {
  if (!slot_) return;
  MutexLock lock(slot_->mutex);
  std::optional<Reply> reply = std::exchange(slot_->reply, std::nullopt);
  lock.unlock();
  if (!reply) return;
  result_ = std::move(reply->body);
  if (!steps_.is_action()) {
    if (reply->observed) port_.note_received(received_reads(*reply->observed, {}));
    return;
  }
  observed_ = reply->observed;
  if (port_.has_replica) return;
  result_ = as_replica_read(steps_.call(), *std::move(result_));
  repeat_at_ = std::min(milliseconds(steps_.call().paging.millis("wait")),
                        age() + std::clamp(age() / 8, kChangesPauseMin, kChangesPauseMax));
}

bool ToolRun::advance(const AgentId& agent, bool connected, bool may_start) {
  while (!steps_.done()) {
    take_reply();
    if (result_ && steps_.is_action() && steps_.call().keeps_waiting(*result_, age())) {
      if (!repeat_at_ || *repeat_at_ > age() || agent.empty()) return false;
      start(agent);
    } else if (result_ || (steps_.is_optional() && (!connected || age() >= steps_.time_limit()))) {
      end_step({});
    } else if (started()) {
      if (age() < steps_.time_limit()) return false;
      end_step(timeout_result());
    } else {
      if (!may_start && !steps_.is_optional()) return false;
      start(agent);
    }
  }
  return true;
}

void ToolRun::end_step(Json otherwise) {
  take_reply();
  if (started() && !result_) port_.abandon(call_);
  slot_ = nullptr;
  steps_.accept(std::exchange(result_, std::nullopt).value_or(std::move(otherwise)), age());
}

void ToolRun::cancel() {
  if (started() && !result_) port_.abandon(call_);
  if (const Json* grant = steps_.new_grant()) port_.release(*grant);
  if (observed_) port_.note_received(received_reads(*observed_, {}));
}

void ToolRun::note_agent_replaced() {
  take_reply();
  if (steps_.is_action() && steps_.call().takes_claim && result_)
    result_ = failure_json({Code::kUnavailable, "the agent was replaced; claim again"});
}

}  // namespace waggle::gateway::mcp
