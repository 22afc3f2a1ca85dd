#include "bindings/cpp/agent/agent_warnings.h"

#include <cstdio>
#include <system_error>

#include <fmt/format.h>
#include <waggle/presence_types.h>

#include "base/excerpt.h"
#include "base/text.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/tasks/stop_timer.h"
#include "protocol/calls/link.h"
#include "runtime/agent/agent_runtime.h"
#include "runtime/io/blocked_signals.h"

namespace waggle {
namespace {

constexpr std::chrono::seconds kTimeToAwaitRefusal{5};
constexpr std::chrono::seconds kWarningWindow{10};
constexpr std::chrono::milliseconds kWarningTick{250};
constexpr std::size_t kWarningsPerWindow = 10;
constexpr std::size_t kUnreceivedRefusalsMax = 4'096;  // wait() knows no more outcomes either
constexpr std::size_t kWarningBytesMax = 2'048;

void warn_of_losses(AgentWarnings& warnings, AgentEvents& events) {
  using enum AgentWarnings::Topic;
  const auto by_default = [](auto& callback, auto warn) {
    if (!callback) callback = warn;
  };
  by_default(events.on_writes_lost, [&](const LostWrites& lost) {
    warnings.add(kReplica, fmt::format("{} committed writes were lost: {}", lost.count, lost.text));
  });
  by_default(events.on_link, [&](const LinkStatus& link) {
    if (link.state == LinkState::kEnded && link.code != StatusCode::kCommitted)
      warnings.emit("the agent has ended: " + link.text);
  });
  by_default(events.on_diverged, [&](const DivergedCopy&) {
    warnings.add(kReplica, "the replica differed from the coordinator's state and is reloaded");
  });
  by_default(events.on_subscription_expired, [&](const std::string& name) {
    warnings.add(kReplica, fmt::format("the subscription '{}' expired", name));
  });
  by_default(events.on_offer, [&](const OfferSettlement& offer) {
    if (!offer.reason.empty())
      warnings.add(kRefusal,
                   fmt::format("the offer for '{}' was refused: {}", offer.key, offer.text));
  });
  by_default(events.on_presence, [&](const presence::WatchEvent& event) {
    if (event.kind == presence::EventKind::kLost)
      warnings.add(kEntity,
                   fmt::format("the entity '{}' was lost: {}", event.sighting.entity, event.text));
  });
}

}  // namespace

void AgentWarnings::adapt(AgentEvents& events) {
  const auto guard = [this](const char* name, auto& callback) {
    if (!callback) return;
    // A handler that destroys its agent outlives the desk.
    callback = [self = shared_from_this(), name, call = std::move(callback)](const auto& event) {
      return self->run_callback(name, [&] { return call(event); });
    };
  };
  // The desk guards each delivery as a whole. These callbacks share theirs with other calls, or run
  // on another thread.
  guard("on_change", events.on_change);
  guard("on_leader", events.on_leader);
  guard("on_presence", events.on_presence);
  guard("on_proposal", events.on_proposal);
  guard("on_choice", events.on_choice);
  events.on_warning = [this](const std::string& text) { emit(text); };
  warn_of_losses(*this, events);
}

void AgentWarnings::connect(AgentRuntime* runtime) {
  const MutexLock lock(mutex_);
  runtime_ = runtime;
}

void AgentWarnings::add(Topic topic, const std::string& text) {
  const MutexLock lock(mutex_);
  queue(topic, beginning_of(text, kWarningBytesMax));
  start_timer();
}

void AgentWarnings::add_refusal(RequestId request, const std::string& key,
                                const WriteResult& result, OwnThrough write) {
  const std::string text =
      fmt::format("{} write{} was not applied: {}: {}", request ? "a" : "an earlier",
                  key.empty() ? "" : " to '" + key + "'", name_of(result.code),
                  result.text.empty() ? result.conflict : result.text);
  if (!request) return add(Topic::kRefusal, text);
  const MutexLock lock(mutex_);
  if (refusals_.size() >= kUnreceivedRefusalsMax) queue_oldest_refusal();
  refusals_[request] = {Clock::now() + kTimeToAwaitRefusal, beginning_of(text, kWarningBytesMax),
                        write};
  start_timer();
}

void AgentWarnings::forget_refusal(RequestId request) {
  const MutexLock lock(mutex_);
  refusals_.erase(request);
}

void AgentWarnings::flush() {
  const MutexLock lock(mutex_);
  queue_due(Clock::time_point::max());
}

void AgentWarnings::queue(Topic topic, std::string text) {
  Window& window = windows_.try_emplace(topic, Window{Clock::now() + kWarningWindow}).first->second;
  if (++window.count > kWarningsPerWindow)
    window.last = std::move(text);
  else
    queued_.push_back(std::move(text));
  any_queued_ = !queued_.empty();
}

void AgentWarnings::queue_oldest_refusal() {
  Unreceived oldest = std::move(refusals_.extract(refusals_.begin()).mapped());
  if (oldest.write.seq && runtime_ != nullptr)
    (void)runtime_->post(RefusedCommand{{}, 0, oldest.write});
  queue(Topic::kRefusal, std::move(oldest.text));
}

void AgentWarnings::queue_due(Clock::time_point now) {
  while (!refusals_.empty() && refusals_.begin()->second.due <= now) queue_oldest_refusal();
  for (const auto& [topic, window] : windows_)
    if (window.end <= now && window.count > kWarningsPerWindow)
      queued_.push_back(fmt::format("{} similar warnings were suppressed; the last: {}",
                                    window.count - kWarningsPerWindow, window.last));
  std::erase_if(windows_, [now](const auto& one) { return one.second.end <= now; });
  any_queued_ = !queued_.empty();
}

void AgentWarnings::start_timer() {
  if (std::exchange(timer_runs_, true)) return;
  try {
    const BlockedSignals blocked;
    timer_ = std::jthread([this](const std::stop_token& stop) { run_timer(stop); });
  } catch (const std::system_error&) {
    timer_runs_ = false;  // the next warning tries again, and closing reports the rest
  }
}

void AgentWarnings::run_timer(const std::stop_token& stop) {
  while (sleep_unless_stopped(kWarningTick, stop)) {
    const MutexLock lock(mutex_);
    if (runtime_ == nullptr) continue;             // the agent is opening or closing
    if (queued_.empty()) queue_due(Clock::now());  // the queue must not grow while it is not read
    // Any delivery makes the agent's thread call emit_queued().
    if (!queued_.empty()) (void)runtime_->post(StatusCommand{});
    timer_runs_ = !queued_.empty() || !refusals_.empty() || !windows_.empty();
    if (!timer_runs_) return;
  }
}

void AgentWarnings::emit(const std::string& text) const {
  const InCallback within;
  if (on_warning_ && call_application([&] { on_warning_(text); })) return;
  const std::string line = printable(fmt::format("waggle: warning: {}: {}", agent_, text)) + '\n';
  (void)std::fputs(line.c_str(), stderr);
}

void AgentWarnings::emit_queued() {
  while (any_queued_) {
    MutexLock lock(mutex_);
    if (runtime_ == nullptr || queued_.empty()) return;
    const std::string text = std::move(queued_.front());
    queued_.pop_front();
    any_queued_ = !queued_.empty();
    lock.unlock();
    emit(text);
  }
}

}  // namespace waggle
