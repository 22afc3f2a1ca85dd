// Destroys a SwarmAgent: delivers what it can, gives back claims, and reports the rest.

#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/features/proposal_view.h"
#include "ops/executor/agent_events.h"

namespace waggle {

// NOLINTNEXTLINE(bugprone-exception-escape): the variants that it visits are never valueless
SwarmAgent::~SwarmAgent() {
  if (!parts_->exit_hook.release()) {
    std::ignore = parts_.release();
    return;
  }
  // A handler may use the agent and whatever it has captured until it returns.
  const AgentDesk::Deadline never = deadline_after(std::chrono::milliseconds::max());
  parts_->desk->release_held_calls();
  if (parts_->answers) parts_->answers->calls().stop();
  parts_->runtime->stop_responding(never);
  if (parts_->answers)
    parts_->answers->calls().wait_until_idle(never - std::chrono::steady_clock::now());
  parts_->close(deadline_after(parts_->drain_timeout));
}

void SwarmAgent::Parts::close(AgentDesk::Deadline deadline) {
  for (const ClaimCommand& unstarted : desk->claims().take_prefetched()) desk->release(unstarted);
  desk->drain(deadline);
  desk->await_offers(deadline);
  desk->warnings().flush();
  // Once this request is answered, all earlier writes and kept refusals are stored.
  if (!InCallback::here())
    static_cast<void>(ask(StatusCommand{}, std::chrono::milliseconds::max(), "closing"));
  if (!desk->warnings().has_handler() && desk->would_lose_work()) ExitHook::note_lost_work();
  desk->run_as_callback([&] { desk->close(); });
}

// REQUIRES: the mutex is held.
bool AgentDesk::can_await_answers() const {
  return !closed_ && link_.state != LinkState::kLost && link_.state != LinkState::kEnded &&
         !InCallback::here();
}

void AgentDesk::release(const ClaimCommand& command, Deadline deadline) {
  std::unique_lock lock(mutex_);
  if (closed_ || link_.state == LinkState::kEnded) return;
  const RequestId request = runtime_->next_request();
  releases_[request] = command.pattern;
  lock.unlock();
  const auto finish = [this, request](Code code, const std::string& text) {
    const std::lock_guard finishing(mutex_);
    // A claim whose release is denied has already ended.
    if (code != Code::kCommitted && code != Code::kDenied && link_.state != LinkState::kEnded)
      warnings_->add(
          AgentWarnings::Topic::kClaim,
          fmt::format("the claim on '{}' was not released: {}", releases_[request], text));
    releases_.erase(request);
    changed_.notify_all();
  };
  expect(request, [finish](const Delivery& reply) {
    if (const auto* refused = get_if<CommandFailed>(&reply))
      return finish(refused->error.code, refused->error.text);
    const ClaimResult& result = get_as<ClaimDone>(reply).result;
    finish(result.code, result.text);
  });
  if (const Expected<void> posted = post(request, command); !posted)
    finish(Code::kOverloaded, posted.error().text);
  lock.lock();
  changed_.wait_until(lock, deadline,
                      [&] { return !releases_.contains(request) || !can_await_answers(); });
}

void AgentDesk::release_lost(const ClaimCommand& command) {
  std::unique_lock lock(mutex_);
  if (closed_) return;
  const RequestId request = runtime_->next_request();
  lock.unlock();
  (void)post(request, command);
}

void AgentDesk::drain(Deadline deadline) {
  std::unique_lock lock(mutex_);
  draining_ = true;
  if (batches_ && unanswered_writes() > 0) (void)runtime_->post(CatchUpCommand{});
  changed_.wait_until(lock, deadline, [this] {
    return (unanswered_writes() == 0 && releases_.empty()) || !can_await_answers();
  });
}

void AgentDesk::await_offers(Deadline deadline) {
  std::unique_lock lock(mutex_);
  changed_.wait_until(lock, std::min(deadline, deadline_after(std::chrono::seconds(1))),
                      [this] { return unsettled_offers_.empty() || !can_await_answers(); });
}

bool AgentDesk::would_lose_work() const {
  const std::lock_guard lock(mutex_);
  if (reported_) return false;
  const auto is_offer = [](const auto& call) { return !call.second.second; };
  if (!unsettled_offers_.empty() || std::ranges::any_of(offer_calls_, is_offer)) return true;
  // An agent that is destroyed in a callback stores its last writes afterwards.
  if (keeps_writes()) return !(draining_ && InCallback::here()) && unstored_writes() > 0;
  return unanswered_writes() > 0 || !unreceived_.empty() || older_refusal_;
}

std::set<Key> AgentDesk::report_unsettled() {
  std::unique_lock lock(mutex_);
  reported_ = true;
  std::set<Key> offers = std::exchange(unsettled_offers_, {});
  lock.unlock();
  warnings_->flush();
  warnings_->emit_queued();
  if (!offers.empty()) warnings_->emit(cli::unsettled_offers_text(offers));
  return offers;
}

void AgentDesk::close() {
  std::set<std::string> claims = claims_.end_all();
  std::unique_lock lock(mutex_);
  closed_ = true;
  const std::size_t writes = unanswered_writes();
  const char* const fate =
      !keeps_writes()         ? "possibly lost, because there is no usable `data` directory"
      : unstored_writes() > 0 ? "some are not yet stored in `data`"
                              : "`data` keeps durable writes for the next start";
  for (const auto& [request, pattern] : releases_) claims.insert(pattern);
  // An offer made in a callback may not have reached the agent core yet.
  for (const auto& [request, call] : offer_calls_)
    if (!call.second) unsettled_offers_.insert(call.first);
  lock.unlock();
  changed_.notify_all();
  report_unsettled();
  if (writes > 0)
    warnings_->emit(
        fmt::format("closed with {} unanswered write{}: {}", writes, writes == 1 ? "" : "s", fate));
  if (!claims.empty())
    warnings_->emit(fmt::format(
        "closed without leave(), so the claim on '{}'{} may block other agents until it expires",
        *claims.begin(),
        claims.size() > 1 ? fmt::format(" (and {} more)", claims.size() - 1) : ""));
  warnings_->connect(nullptr);
}

}  // namespace waggle
