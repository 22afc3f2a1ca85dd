#include "runtime/state_responder.h"

#include <exception>
#include <utility>

#include "base/limits.h"

namespace waggle {

StateResponder::StateResponder(StateHandler handler, Reply reply)
    : handler_(std::move(handler)),
      reply_(std::move(reply)),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void StateResponder::ask(const StateRequested& request) {
  const std::lock_guard lock(mutex_);
  if (queue_.size() == limits::kOpenRounds) queue_.pop_front();
  queue_.push_back({request, std::chrono::steady_clock::now()});
  queued_.notify_one();
}

void StateResponder::stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

void StateResponder::run(const std::stop_token& stop) {
  while (true) {
    std::unique_lock lock(mutex_);
    queued_.wait(lock, stop, [this] { return !queue_.empty(); });
    if (stop.stop_requested()) return;
    auto [request, since] = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();

    const auto waited = std::chrono::steady_clock::now() - since;
    request.remaining_millis -= waited / std::chrono::milliseconds(1);
    if (request.remaining_millis <= 0) continue;
    Result<std::vector<OfferCommand>> offers;
    try {
      offers = handler_(request, stop);
    } catch (const std::exception& error) {
      offers = failed(Code::kInternal, error.what());
    }
    if (!stop.stop_requested()) reply_({request.round, std::move(offers)});
  }
}

}  // namespace waggle
