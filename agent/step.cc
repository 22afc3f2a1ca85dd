#include "agent/step.h"

namespace waggle::agent_core {

Step::Step(AgentOptions options)
    : options_(std::move(options)), random_(options_.seed), process_(random_.id<Incarnation>()) {}

void Step::begin(const Now& now, Actions& actions) {
  now_ = now;
  actions_ = &actions;
}

void Step::end(Instant wake_at) {
  if (!options_.stored) actions_->persist = {};
  actions_->wake_at = wake_at;
  actions_ = nullptr;
}

Instant Step::in_about(std::int64_t millis) {
  return in(std::max<std::int64_t>(random_.between(millis / 2, millis + millis / 2), 1));
}

void Step::shift_clock(std::int64_t millis) {
  clock_shift_ = millis;
  hlc_ = HlcClock(Hlc{});
}

void Step::deliver(Delivery delivery) {
  for (DeliveryFilter* filter : filters_)
    if (!filter->filter(delivery)) return;
  actions_->deliver.push_back(std::move(delivery));
}

void Step::deliver_all(std::vector<Delivery> deliveries) {
  for (Delivery& delivery : deliveries) deliver(std::move(delivery));
}

}  // namespace waggle::agent_core
