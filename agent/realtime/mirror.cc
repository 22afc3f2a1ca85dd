#include "agent/realtime/mirror.h"

#include <algorithm>

#include "realtime/delta.h"
#include "realtime/limits.h"
#include "realtime/ticks.h"

namespace waggle::realtime {

bool Mirror::on_packet(const DownPacket& packet, Instant now) {
  observe_clock(packet.uptime, now);
  if (!packet.frame || packet.frame->tick <= (connected_ ? history_.latest_tick() : 0))
    return false;
  const Frame& frame = *packet.frame;
  if (frame.base != 0 && !connected_) return false;
  const Table empty;
  const Table* base = frame.base == 0 ? &empty : history_.find(frame.base);
  if (base == nullptr) return false;
  Result<Table> table = apply_delta(*base, frame.delta);
  if (!table) return false;

  if (!std::exchange(connected_, true)) history_ = Timeline();
  history_.add(frame.tick, std::make_shared<const Table>(*std::move(table)));
  interpolation_delay_ = frame.interpolation_delay;
  unacknowledged_.erase(unacknowledged_.begin(), unacknowledged_.upper_bound(frame.applied));
  predicted_.reset();
  return true;
}

// Follows the fastest recent packet, so the estimate is steady and not ahead of the coordinator.
// It falls by up to 2% of the elapsed time to follow a slower route or a drifting clock.
void Mirror::observe_clock(Duration uptime, Instant now) {
  constexpr std::int64_t kMillisPerDecay = 50;
  const std::int64_t sample = uptime.count() - now.millis;
  const std::int64_t decay = (now - clock_decayed_).count / kMillisPerDecay;
  if (decay > 0) clock_decayed_ = now;
  clock_offset_ = connected_ ? std::max(sample, clock_offset_ - decay) : sample;
}

void Mirror::disconnect() {
  connected_ = false;
  unacknowledged_.clear();
  predicted_.reset();
}

void Mirror::rejoin(SimulationPtr simulation) {
  simulation_ = std::move(simulation);
  predicted_.reset();
  report_all_ = true;
}

double Mirror::view_tick(Instant now) const {
  if (!connected_) return static_cast<double>(history_.latest_tick());
  return std::max(1.0,
                  fractional_tick_at(server_uptime(now) - Millis{interpolation_delay_.count()}));
}

void Mirror::stamp(Update& update, Instant now) const {
  if (!connected_) return;
  if (update.tick == 0) update.tick = tick_at(server_uptime(now));
  if (update.kind == UpdateKind::kInput && update.view_tick == 0) update.view_tick = view_tick(now);
}

std::optional<Prediction> Mirror::predict(std::uint64_t sequence, const Update& update) {
  const bool predictable = update.kind == UpdateKind::kInput ? simulation_->step != nullptr
                                                             : update.kind <= UpdateKind::kRemove;
  if (!predictable || unacknowledged_.size() >= kPendingUpdates) return std::nullopt;
  replay(update, predicted());
  unacknowledged_.emplace(sequence, update);
  return Prediction{predicted().state_of(update.key)};
}

void Mirror::retract(std::uint64_t sequence) {
  if (unacknowledged_.erase(sequence) > 0) predicted_.reset();
}

Table& Mirror::predicted() {
  if (!predicted_) {
    predicted_ = *history_.latest();
    for (const auto& [sequence, update] : unacknowledged_) replay(update, *predicted_);
  }
  return *predicted_;
}

// An update that fails is predicted to change nothing.
void Mirror::replay(const Update& update, Table& table) const {
  Writes writes;
  if (update.kind != UpdateKind::kInput) {
    writes.emplace(update.key, new_state_of(update));
  } else if (simulation_->step) {
    writes = run_step(*simulation_, {agent_, update.key, update.data, update.tick}, table, history_,
                      {update.view_tick, interpolation_delay_})
                 .writes;
  }
  (void)table.write(writes, {.writer = agent_});
}

View Mirror::view(Instant now) {
  View view{.tick = view_tick(now), .connected = connected_};
  for (const EntityPtr& entity : predicted().entities())
    view.predicted[entity->key] = entity->state;
  for (const EntityPtr& entity : history_.at(view.tick).entities())
    view.interpolated[entity->key] =
        *history_.sample(entity->key, {view.tick, interpolation_delay_}, *simulation_);
  return view;
}

std::optional<Change> Mirror::take_change() {
  if (!connected_ || (reported_ == history_.latest() && !report_all_)) return std::nullopt;
  const TablePtr before = std::exchange(reported_, history_.latest());
  const bool all = std::exchange(report_all_, false);
  Change change{.tick = history_.latest_tick()};
  auto old = before->entities().begin();
  const auto end = before->entities().end();
  for (const EntityPtr& entity : reported_->entities()) {
    for (; old != end && (*old)->key < entity->key; ++old) change.removed.push_back((*old)->key);
    const bool existed = old != end && (*old)->key == entity->key;
    if (all || !existed || (*old != entity && **old != *entity)) change.entities.push_back(entity);
    if (existed) ++old;
  }
  for (; old != end; ++old) change.removed.push_back((*old)->key);
  if (!all && change.entities.empty() && change.removed.empty()) return std::nullopt;
  return change;
}

}  // namespace waggle::realtime
