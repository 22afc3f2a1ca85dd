#include "bindings/python/native/state_requests.h"

#include <utility>

#include "ops/operation.h"

namespace waggle::python {

Offers parse_offers(const cli::Json& calls) {
  std::vector<OfferCommand> offers;
  for (const cli::Json& call : *calls.array()) {
    auto request = cli::make_request(call, AgentId("python"));
    if (!request) return std::unexpected(request.error());
    offers.push_back(std::get<OfferCommand>(request->command.value()));
  }
  return offers;
}

void StateRequests::on_request(std::function<void()> wake) {
  const std::lock_guard lock(mutex_);
  wake_ = std::move(wake);
}

Offers StateRequests::ask(const StateRequested& request, const std::stop_token& stop) {
  cli::Json keys = cli::Json::Array{};
  for (const Key& key : request.keys) keys.push(key.value());
  std::unique_lock lock(mutex_);
  answer_.reset();
  event_ = cli::Json::object({{"event", "state_request"},
                              {"number", ++number_},
                              {"round", to_hex(request.round.value())},
                              {"keys", keys},
                              {"remaining_ms", request.remaining_millis}});
  if (wake_) wake_();
  if (!answered_.wait_for(lock, stop, std::chrono::milliseconds(request.remaining_millis),
                          [this] { return answer_.has_value(); }))
    return failed(Code::kTimeout, "it did not finish before the round timed out");
  return *std::move(answer_);
}

cli::Json StateRequests::take() {
  const std::lock_guard lock(mutex_);
  return std::exchange(event_, cli::Json());
}

void StateRequests::answer(std::uint64_t number, Offers offers) {
  const std::lock_guard lock(mutex_);
  if (number != number_) return;
  answer_.emplace(std::move(offers));
  answered_.notify_one();
}

}  // namespace waggle::python
