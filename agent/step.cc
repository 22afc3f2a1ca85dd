#include "agent/step.h"

namespace waggle::agent_core {

Step::Step(AgentOptions options, std::vector<AuxRow> stored)
    : options_(std::move(options)),
      random_(options_.seed),
      process_(options_.process ? options_.process : random_.id<Incarnation>()),
      tables_([&] {
        SideTables tables(options_.swarm, [this](const char* counter) { count(counter); });
        for (AuxRow& row : stored) tables.load(std::move(row));
        return tables;
      }()),
      clock_(tables_, options_.boot) {}

void Step::begin(const Now& now, Actions& actions) {
  now_ = now;
  actions_ = &actions;
  clock_.check_step(now);
  first_delivery_ = std::ssize(actions.deliver);
}

void Step::end(Instant wake_at) {
  if (!options_.stored) tables_.erase_tables();
  if (tables_.store(rows(), {})) require_sync();
  if (!options_.stored) actions_->persist = {};
  if (!saved_.empty())
    actions_->deliver.insert(actions_->deliver.begin() + first_delivery_,
                             ResumeChanged{{}, ++saves_, std::exchange(saved_, {})});
  actions_->wake_at = wake_at;
  actions_ = nullptr;
}

std::uint64_t Step::save(ResumeEntry::Kind kind, std::string name, std::string state) {
  if (saved_.empty() || saved_.back().kind != kind || saved_.back().state != state)
    saved_.push_back({kind, {}, std::move(state)});
  saved_.back().names.push_back(std::move(name));
  return saves_ + 1;
}

Instant Step::in_about(std::int64_t millis) {
  return in(std::max<std::int64_t>(random_.between(millis / 2, millis + millis / 2), 1));
}

std::int64_t Step::note_coordinator_clock(std::int64_t wall_millis, Instant asked) {
  coordinator_millis_ = std::min<std::int64_t>(wall_millis, HlcClock::kMillisMax / 2);
  coordinator_heard_ = now();
  const std::int64_t before = clock_.offset();
  clock_.measure(wall_millis, asked, now_);
  return clock_.offset() - before;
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
