#include "features/realtime/store.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/ids.h"
#include "features/realtime/checks.h"
#include "features/realtime/limits.h"
#include "features/realtime/ticks.h"
#include "protocol/sessions/actor.h"
#include "resolver/json/json_merge.h"

namespace waggle::realtime {
namespace {

// An agent's own updates arrive in order, so its entry is ignored. That does not hold for a client,
// whose id therefore differs from the name of its entry.
bool counts_more(const VectorClock& one, const VectorClock& other, const std::string& agent) {
  return std::ranges::any_of(one, [&](const auto& entry) {
    if (entry.first == agent && agent != kClientPrefix) return false;
    const auto found = other.find(entry.first);
    return entry.second > (found == other.end() ? 0 : found->second);
  });
}

std::optional<ConflictKind> detect_conflict(const Update& update, const Entity& current,
                                            const std::string& agent) {
  if (update.expected_version && *update.expected_version != current.version)
    return ConflictKind::kVersionMismatch;
  if (!update.clock) return std::nullopt;
  if (counts_more(current.clock, *update.clock, agent)) return ConflictKind::kConcurrentUpdate;
  if (counts_more(*update.clock, current.clock, agent)) return ConflictKind::kClockDivergence;
  return std::nullopt;
}

Strategy strategy_or(const Update& update, Strategy fallback) {
  return update.strategy == Strategy::kDefault ? fallback : update.strategy;
}

std::optional<std::string> merge_states(const Conflict& conflict) {
  const Result<Json> ours = parse_json_document(conflict.old_state.value_or("{}"));
  const Result<Json> theirs = parse_json_document(conflict.new_state.value_or(""));
  if (!ours || !theirs || !ours->object() || !theirs->object()) return std::nullopt;
  return to_json(merge_json({Json::Object{}}, *ours, *theirs, {JsonFavor::kTheirs}).value);
}

}  // namespace

Snapshot Store::snapshot(std::uint64_t tick) const {
  Snapshot result{tick};
  for (const EntityPtr& entity : table_.entities()) result.entities.push_back(*entity);
  for (const auto& [id, conflict] : parked_) result.conflicts.push_back(conflict);
  return result;
}

Answer Store::apply(const Update& update, const std::string& agent, std::uint64_t tick) {
  Entity stamp{
      .tick = tick, .client_tick = update.tick, .writer = actor_name(AgentId(agent)).value()};
  if (update.kind == UpdateKind::kResolve) return resolve(update, std::move(stamp));
  const Entity absent;
  const Entity* found = table_.find(update.key);
  if (found == nullptr && update.kind == UpdateKind::kRemove &&
      predictions_.table().find(update.key) == nullptr)
    return {StatusCode::kNotFound, fmt::format("there is no real-time key '{}'", update.key)};
  const Entity& current = found != nullptr ? *found : absent;
  // The agent's own entry counts only if another agent has removed the key.
  const auto remover = removers_.find(update.key);
  const bool in_order =
      found != nullptr || remover == removers_.end() || remover->second == stamp.writer;
  const std::optional<ConflictKind> kind =
      detect_conflict(update, current, in_order ? agent : std::string());
  if (!kind) return set(update.key, new_state_of(update), std::move(stamp));
  const Strategy strategy = strategy_or(update, Strategy::kKeepOld);
  return settle({++last_conflict_, *kind, strategy, update.key, {}, new_state_of(update)},
                std::move(stamp), update.tick >= current.client_tick);
}

Answer Store::predict(const Update& update, const std::string& agent, Millis uptime) {
  Entity stamp{.tick = std::max(tick_at(uptime), history_.latest_tick() + 1),
               .client_tick = update.tick,
               .writer = actor_name(AgentId(agent)).value(),
               .predicted = update.predicted};
  stamp.predicted->expires_in += Duration(uptime.count);
  if (const Entity* real = table_.find(update.key)) {
    stamp.version = real->version;
    stamp.clock = real->clock;
  }
  if (const Status written = predictions_.put(update.key, update.data, stamp); !written)
    return refusal({written.error().code, "no room for the prediction: " + written.error().text});
  ++version_;
  return {};
}

void Store::expire_predictions(Millis uptime) {
  if (predictions_.expire(uptime)) ++version_;
}

void Store::drop_predictions() {
  if (!std::exchange(predictions_, {}).empty()) ++version_;
}

Answer Store::resolve(const Update& update, Entity stamp) {
  const auto found = parked_.find(update.conflict);
  if (found == parked_.end() || found->second.key != update.key)
    return {StatusCode::kNotFound,
            fmt::format("'{}' has no parked conflict {}", update.key, update.conflict)};
  Conflict conflict = found->second;
  conflict.strategy = strategy_or(update, Strategy::kLastWriteWins);
  Answer answer = settle(std::move(conflict), std::move(stamp), true);
  if (update.strategy == Strategy::kKeepOld) answer = {.conflict = std::move(answer.conflict)};
  if (answer.ok()) parked_.erase(found);
  return answer;
}

Answer Store::settle(Conflict conflict, Entity stamp, bool update_is_newer) {
  conflict.old_state = table_.state_of(conflict.key);
  Answer answer{StatusCode::kConflict, "the key has changed; its current state was kept"};
  if (conflict.strategy == Strategy::kManual) {
    answer = park(conflict);
  } else if (conflict.strategy == Strategy::kLastWriteWins && update_is_newer) {
    answer = set(conflict.key, conflict.new_state, std::move(stamp));
  } else if (conflict.strategy == Strategy::kMerge) {
    if (const std::optional<std::string> merged = merge_states(conflict)) {
      answer = set(conflict.key, merged, std::move(stamp));
    } else {
      conflict.kind = ConflictKind::kDataInconsistency;
      answer.text = "only JSON objects can be merged; the current state was kept";
    }
  }
  answer.conflict = std::move(conflict);
  return answer;
}

Answer Store::park(const Conflict& conflict) {
  if (parked_.size() == kParkedConflicts)
    return {
        StatusCode::kOverloaded,
        fmt::format("the category has {} parked conflicts; resolve some first", kParkedConflicts)};
  parked_.emplace(conflict.id, conflict);
  return {StatusCode::kParked, fmt::format("the update is parked as conflict {}", conflict.id)};
}

Answer Store::set(const std::string& key, const std::optional<std::string>& state, Entity stamp) {
  VectorClock& clock = stamp.clock;
  if (const Entity* current = table_.find(key)) clock = current->clock;
  if (clock.size() == kClockWriters && !clock.contains(stamp.writer)) {
    const auto least = std::ranges::min_element(clock, {}, &VectorClock::value_type::second);
    clock_floor_ = std::max(clock_floor_, clock.extract(least).mapped());
  }
  if (!state) {
    for (const auto& [writer, count] : clock) clock_floor_ = std::max(clock_floor_, count);
    if (removers_.size() >= kKeys) removers_.erase(removers_.begin());
    removers_[key] = stamp.writer;
  }
  ++clock.try_emplace(stamp.writer, clock_floor_).first->second;
  return write({{key, state}}, std::move(stamp));
}

Answer Store::commit(const StepResult& result, const Input& input, std::uint64_t tick) {
  if (result.error) return refusal(*result.error);
  Answer answer =
      write(result.writes, {.tick = tick, .client_tick = input.tick, .writer = input.agent});
  if (answer.ok()) answer.output = result.output;
  return answer;
}

Answer Store::write(const Writes& writes, Entity stamp) {
  if (writes.empty()) return {};
  stamp.version = version_ + 1;
  stamp.tick = std::max(stamp.tick, history_.latest_tick() + 1);
  if (const Status written = table_.write(writes, stamp); !written) return refusal(written.error());
  predictions_.replace_by(writes);
  ++version_;
  return {};
}

void Store::seal(std::uint64_t tick) {
  history_.add(tick,
               has_unsealed_changes() ? std::make_shared<const Table>(table_) : history_.latest());
  const TablePtr& sealed = prediction_history_.latest();
  prediction_history_.add(tick, sealed->entities() == predictions_.table().entities()
                                    ? sealed
                                    : std::make_shared<const Table>(predictions_.table()));
  sealed_version_ = version_;
}

void Store::clear() {
  table_ = {};
  predictions_ = {};
  parked_.clear();
  removers_.clear();
  clock_floor_ = version_;
  ++version_;
}

}  // namespace waggle::realtime
