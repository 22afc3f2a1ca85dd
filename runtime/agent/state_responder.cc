#include "runtime/agent/state_responder.h"

#include <exception>
#include <utility>

#include "base/limits.h"
#include "protocol/calls/rounds.h"

namespace waggle {
namespace {

Result<std::vector<OfferCommand>> call_handler(const StateHandler& handler, StateRequested request,
                                               HandlerPool::Clock::time_point deadline,
                                               const std::stop_token& stop) {
  request.remaining_millis = (deadline - HandlerPool::Clock::now()) / std::chrono::milliseconds(1);
  try {
    Result<std::vector<OfferCommand>> offers = handler(request, stop);
    // A later call may have reported newer values by now.
    if (!offers || HandlerPool::Clock::now() < deadline) return offers;
    return failed(Code::kTimeout, "it did not finish before the round timed out");
  } catch (const std::exception& error) {
    return failed(Code::kInternal, error.what());
  }
}

}  // namespace

StateResponder::StateResponder(StateHandler handler, Reply reply)
    : handler_(std::make_shared<const StateHandler>(std::move(handler))),
      reply_(std::move(reply)),
      pool_({.waiting = limits::kOpenRounds}) {}

void StateResponder::ask(const StateRequested& request) {
  if (pool_.exhausted())
    return reply_({request.round, failed(Code::kOverloaded,
                                         "too many calls for earlier rounds have not returned")});
  const auto deadline =
      HandlerPool::Clock::now() + std::chrono::milliseconds(request.remaining_millis);
  std::size_t bytes = 0;
  for (const Key& key : request.keys) bytes += key.value().size();
  const auto run = [this, handler = handler_, request, deadline](const std::stop_token& stop) {
    StateReplyCommand reply{request.round, call_handler(*handler, request, deadline, stop)};
    return [this, answer = std::move(reply)]() mutable { reply_(std::move(answer)); };
  };
  pool_.add({run, bytes, deadline});
}

void StateResponder::stop(HandlerPool::Clock::time_point deadline) {
  pool_.stop();
  pool_.wait_until_idle(deadline - HandlerPool::Clock::now());
}

}  // namespace waggle
