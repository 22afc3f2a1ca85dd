#include "bindings/python/native/state_requests.h"

#include <utility>

#include "ops/input/reports.h"
#include "ops/json/record_json.h"

namespace waggle::python {

Offers parse_offers(Json list) {
  if (list.array() == nullptr) return failed(Code::kRejected, "expected a list of offers");
  return cli::parse_report(std::move(*list.array()), AgentId("python"));
}

void StateRequests::on_request(std::function<void()> wake) {
  const MutexLock lock(mutex_);
  wake_ = std::move(wake);
}

Offers StateRequests::ask(const StateRequested& request, const std::stop_token& stop) {
  const auto deadline =
      std::chrono::steady_clock::now() + std::chrono::milliseconds(request.remaining_millis);
  MutexLock lock(mutex_);
  const auto open = open_.emplace(++number_, Open{request, deadline}).first;
  if (wake_) wake_();
  answered_.wait_until(lock, stop, deadline, [&] { return open->second.answer.has_value(); });
  return std::move(open_.extract(open).mapped().answer)
      .value_or(failed(Code::kTimeout, "it did not finish before the round timed out"));
}

Json::Array StateRequests::take() {
  const MutexLock lock(mutex_);
  Json::Array events;
  for (auto& [number, open] : open_) {
    if (std::exchange(open.taken, true)) continue;
    const std::int64_t remaining =
        (open.deadline - std::chrono::steady_clock::now()) / std::chrono::milliseconds(1);
    events.push_back(Json::object({{"event", "state_request"},
                                   {"number", number},
                                   {"round", to_hex(open.request.round.value())},
                                   {"keys", cli::names_json(open.request.keys)},
                                   {"remaining_ms", remaining}}));
  }
  return events;
}

void StateRequests::answer(std::uint64_t number, Offers offers) {
  const MutexLock lock(mutex_);
  const auto open = open_.find(number);
  if (open == open_.end()) return;
  open->second.answer.emplace(std::move(offers));
  answered_.notify_all();
}

}  // namespace waggle::python
