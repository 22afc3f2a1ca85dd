#include "agent/realtime/mirror.h"

#include <algorithm>

#include "features/realtime/delta.h"
#include "features/realtime/limits.h"
#include "features/realtime/ticks.h"

namespace waggle::realtime {
namespace {

// With `all`, it also lists the unchanged entities.
Change difference(const std::vector<EntityPtr>& before, const std::vector<EntityPtr>& after,
                  bool all) {
  Change change;
  auto old = before.begin();
  const auto end = before.end();
  for (const EntityPtr& entity : after) {
    for (; old != end && (*old)->key < entity->key; ++old) change.removed.push_back((*old)->key);
    const bool existed = old != end && (*old)->key == entity->key;
    if (all || !existed || (*old != entity && **old != *entity)) change.entities.push_back(entity);
    if (existed) ++old;
  }
  for (; old != end; ++old) change.removed.push_back((*old)->key);
  return change;
}

}  // namespace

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
  Result<PredictedTable> marked = marked_states_of(frame);
  if (!table || !marked) return false;

  if (!std::exchange(connected_, true)) history_ = marked_history_ = Timeline();
  marked_ = *std::move(marked);
  const TablePtr& last_marked = marked_history_.latest();
  marked_history_.add(frame.tick, last_marked->entities() == marked_.table().entities()
                                      ? last_marked
                                      : std::make_shared<const Table>(marked_.table()));
  expire(now);
  history_.add(frame.tick, std::make_shared<const Table>(*std::move(table)));
  interpolation_delay_ = frame.interpolation_delay;
  unacknowledged_.erase(unacknowledged_.begin(), unacknowledged_.upper_bound(frame.applied));
  predicted_.reset();
  return true;
}

Result<PredictedTable> Mirror::marked_states_of(const Frame& frame) const {
  if (frame.predictions.empty()) return PredictedTable();
  const Table empty;
  return PredictedTable::decode(frame.base == 0 ? empty : *marked_history_.find(frame.base),
                                frame.predictions);
}

Instant Mirror::next_expiry() const {
  return marked_.empty() ? Instant::never() : Instant{marked_.next_expiry().count - clock_offset_};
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
  marked_ = {};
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

std::optional<Prediction> Mirror::predict(std::uint64_t sequence, const Update& update,
                                          Instant now) {
  const bool predictable = update.kind == UpdateKind::kInput ? simulation_->step != nullptr
                                                             : update.kind <= UpdateKind::kRemove;
  if (!predictable || unacknowledged_.size() >= kPendingUpdates) return std::nullopt;
  replay(update, predicted());
  Update& kept = unacknowledged_.emplace(sequence, update).first->second;
  if (!kept.predicted) return Prediction{predicted().state_of(update.key)};
  kept.predicted->expires_in += Duration(now.millis);
  return Prediction{update.data};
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
  if (update.predicted) return;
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
  show_marked_states(view, now);
  return view;
}

void Mirror::show_marked_states(View& view, Instant now) const {
  std::map<std::string, Entity> shown;
  for (const EntityPtr& entity : marked_.table().entities())
    shown.emplace(entity->key, for_reader(*entity, server_uptime(now)));
  for (const auto& [sequence, update] : unacknowledged_) {
    if (update.predicted) {
      shown[update.key] =
          for_reader({.state = update.data, .predicted = update.predicted}, {now.millis});
    } else if (update.kind <= UpdateKind::kRemove) {
      shown.erase(update.key);
    }
  }
  for (const auto& [key, entity] : shown) {
    if (entity.predicted->expires_in == Duration(0)) continue;
    view.predicted[key] = view.interpolated[key] = entity.state;
    view.marks[key] = *entity.predicted;
  }
}

std::optional<Change> Mirror::take_change(Instant now) {
  const bool marks_changed = reported_marked_.entities() != marked_.table().entities();
  if (!marks_changed && (!connected_ || (reported_ == history_.latest() && !report_all_)))
    return std::nullopt;
  const TablePtr before = std::exchange(reported_, history_.latest());
  const bool all = std::exchange(report_all_, false);
  Change change;
  if (!marks_changed && marked_.empty()) {
    change = difference(before->entities(), reported_->entities(), all);
  } else {
    change =
        difference(overlay(*before, reported_marked_), overlay(*reported_, marked_.table()), all);
    reported_marked_ = marked_.table();
    for (EntityPtr& entity : change.entities)
      if (entity->predicted)
        entity = std::make_shared<const Entity>(for_reader(*entity, server_uptime(now)));
  }
  if (!all && change.entities.empty() && change.removed.empty()) return std::nullopt;
  change.tick = history_.latest_tick();
  return change;
}

}  // namespace waggle::realtime
