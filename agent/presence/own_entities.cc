#include "agent/presence/own_entities.h"

#include <algorithm>

#include "features/presence/checks.h"
#include "features/presence/limits.h"
#include "features/presence/settings.h"
#include "features/presence/timetable.h"

namespace waggle::presence {
namespace {

Duration age_of(Instant made, Instant now) {
  return Duration(std::clamp(now - made, Millis{}, kLongestWait).count);
}

// Invalid input is never held, so that the caller gets the coordinator's error.
bool is_acceptable(const EntityState& sent, EntityState& next) {
  System system = sent.position.system;
  Position position = next.position;
  if (!adopt_system(position, system, {})) return false;
  next.position = position;
  return next.settings == sent.settings || check_settings(*next.settings).has_value();
}

// A pair keeps the entity's coordinate system, even if the coordinator has forgotten the entity.
Move in_system_of(const Position& previous, Move move) {
  if (move.position.system == System::kPair &&
      (previous.system == System::kWgs84 || previous.system == System::kCartesian2))
    move.position.system = previous.system;
  return move;
}

// The response has the time of the update on the coordinator's clock, which timetables use.
Instant timetable_end(const EntityState& state, const Response& response) {
  if (!state.settings || !state.settings->timetable || is_durable(state.settings))
    return Instant::never();
  const std::int64_t end = end_of(*state.settings->timetable);
  return end == kNever ? Instant::never() : state.at + Millis{end - response.matches.time};
}

}  // namespace

bool OwnEntities::Entity::alive(Instant now) const {
  const Millis lifetime = lifetime_of(latest().settings);
  return sent.position && now < ends && (lifetime == Millis{} || now < latest().at + lifetime);
}

bool OwnEntities::Entity::predicting(Instant now) const {
  if (!predicted || now >= ends || !(predicted->move.position || alive(now))) return false;
  return now < predicted->at + lifetime_of(sent.settings, predicted->prediction);
}

OwnEntities::Entity* OwnEntities::find(const Name& name) {
  const auto space = spaces_.find(name.first);
  return space == spaces_.end() ? nullptr : space->second.find(name.second);
}

void OwnEntities::begin_request(Instant now) {
  ++request_;
  // Expired entities keep their settings for as long as there is room.
  if (added_since_purge_ < limits::kEntities) return;
  added_since_purge_ = 0;
  for (auto& [space, entities] : spaces_)
    for (const auto* entry : entities.entries()) {
      if (entry->second.alive(now) || entry->second.predicting(now)) continue;
      note_change(space, entry->first, true);
      entities.erase(entry->first);
    }
  std::erase_if(spaces_, [](const auto& entry) { return entry.second.size() == 0; });
}

std::optional<OwnEntities::Plan> OwnEntities::plan(const SetCall& call, Instant made, Instant now,
                                                   SetCall& wire, bool may_hold) {
  // A held update is older than the prediction. Sent afterwards, it would replace it.
  if (call.prediction && may_hold && release_held(call, now)) return std::nullopt;
  auto& entities = spaces_[call.space];
  entities.prefetch(call.updates, Update::name_of);
  if (wire.updates.empty()) {
    wire.space = call.space;
    wire.settings = call.settings;
    wire.mode = call.mode;
    if (call.prediction) wire.prediction = call.prediction;
    wire.age = age_of(made, now);
  }
  Plan planned;
  planned.items.reserve(call.updates.size());
  wire.updates.reserve(call.updates.size());
  for (const Update& update : call.updates) {
    const auto [entry, added] = entities.try_emplace(update.move.entity);
    added_since_purge_ += added ? 1 : 0;
    if (entry->second.request == request_) return std::nullopt;
    planned.items.push_back({&entry->second, {}, false});
  }

  std::pair<SettingsPtr, SettingsPtr> last_merge(nullptr, call.settings);
  for (std::size_t i = 0; i < call.updates.size(); ++i) {
    auto& [entity, next, held] = planned.items[i];
    const EntityState& latest = entity->latest();
    Move move = in_system_of(latest.position, call.updates[i].move);
    if (latest.settings != last_merge.first)
      last_merge = {latest.settings, merged(latest.settings, call.settings)};
    next = {move.position ? move.position : latest.position,
            move.position ? move.velocity : latest.velocity, last_merge.second, made};
    const bool coalescing = !entity->durable && coalesces(entity->sent.settings);
    held = may_hold && coalescing && !call.prediction && !entity->predicted &&
           entity->request != request_ && entity->sent.position && now < entity->ends &&
           is_acceptable(entity->sent, next) &&
           now < entity->sent_at + hold_time(entity->sent, next);
    // Plain moves of one entity can share a request, because each replaces the one before.
    if (coalescing || call.prediction || next.settings != latest.settings)
      entity->request = request_;
    if (held) continue;
    if (entity->held) {
      move.position = next.position;
      move.velocity = next.velocity;
    }
    wire.updates.push_back(
        {std::move(move), latest.settings, latest.settings != entity->sent.settings});
  }
  return planned;
}

bool OwnEntities::release_held(const SetCall& call, Instant now) {
  bool any = false;
  for (const Update& update : call.updates) {
    Name name(call.space, update.move.entity);
    Entity* entity = find(name);
    if (entity == nullptr || !entity->held) continue;
    entity->held->due = now;
    due_.emplace(now, std::move(name));
    any = true;
  }
  return any;
}

void OwnEntities::prefetch(const std::vector<const SetCall*>& calls) {
  spaces_[calls.front()->space].prefetch(calls, [](const SetCall* call) -> const std::string& {
    return call->updates.front().move.entity;
  });
}

void OwnEntities::confirm(const SetCall& call, const Plan& plan, const Response& response) {
  for (std::size_t i = 0; resumable_ && i < plan.items.size(); ++i)
    note_change(call.space, call.updates[i].move.entity,
                plan.items[i].state.settings != plan.items[i].entity->latest().settings);
  if (call.prediction) return confirm_prediction(call, plan, response);
  for (std::size_t i = 0; i < plan.items.size(); ++i) {
    const auto& [entity, state, held] = plan.items[i];
    const Move& move = call.updates[i].move;
    if (held) {
      hold(*entity, {call.space, move.entity}, state);
      continue;
    }
    if (move.position || entity->held) {
      entity->sent.position = {response.system, state.position.coordinates};
      entity->sent.velocity = state.velocity;
    }
    entity->sent.settings = state.settings;
    entity->durable = std::ranges::binary_search(response.durable, move.entity);
    entity->sent.at = entity->sent_at = state.at;
    entity->ends = timetable_end(state, response);
    entity->held.reset();
    entity->predicted.reset();
  }
}

void OwnEntities::confirm_prediction(const SetCall& call, const Plan& plan,
                                     const Response& response) {
  for (std::size_t i = 0; i < plan.items.size(); ++i) {
    const auto& [entity, state, held] = plan.items[i];
    Move move = call.updates[i].move;
    if (move.position) move.position.system = response.system;
    entity->held.reset();  // only a blocked entity still has one
    // A longer ttl must not bring back a real state that has already expired.
    if (!entity->alive(state.at)) entity->sent.position = {};
    entity->sent.settings = state.settings;
    entity->ends = timetable_end(state, response);
    entity->predicted =
        std::make_unique<Predicted>(Predicted{std::move(move), *call.prediction, state.at});
  }
}

void OwnEntities::hold(Entity& entity, Name name, const EntityState& state) {
  Instant due = entity.sent_at + hold_time(entity.sent, state);
  if (entity.held && entity.held->due <= due) {
    due = entity.held->due;
  } else {
    due_.emplace(due, std::move(name));
  }
  entity.held = std::make_unique<Held>(Held{state, due});
}

void OwnEntities::forget(const RemoveCall& call) {
  for (const std::string& entity : call.entities) note_change(call.space, entity, true);
  if (const auto space = spaces_.find(call.space); space != spaces_.end())
    for (const std::string& entity : call.entities) space->second.erase(entity);
}

void OwnEntities::begin_session(Instant now) {
  due_.clear();
  session_began_ = now;
  for (auto& [space, entities] : spaces_) {
    for (auto* entry : entities.entries()) {
      auto& [name, entity] = *entry;
      if (!entity.alive(now)) entity.held.reset();
      entity.unrestored = !entity.durable && (entity.alive(now) || entity.predicting(now));
      if (entity.unrestored) due_.emplace(now, Name(space, name));
    }
  }
}

Instant OwnEntities::next_due() const {
  return due_.empty() ? Instant::never() : due_.begin()->first;
}

std::vector<SetCall> OwnEntities::take_due(Instant now,
                                           const std::function<bool(const Name&)>& is_blocked) {
  while (next_due() <= now) {
    const Name name = std::move(due_.extract(due_.begin()).mapped());
    Entity* entity = find(name);
    if (entity == nullptr) continue;
    const bool restore = std::exchange(entity->unrestored, false);
    if (!restore && (!entity->held || entity->held->due > now)) continue;
    if (is_blocked(name)) {
      if (restore && entity->alive(now)) return {restore_call(name, entity->sent, now)};
      continue;
    }
    std::vector<SetCall> calls;
    if (entity->held || entity->alive(now)) calls.push_back(real_state_call(name, *entity, now));
    if (entity->predicting(now)) calls.push_back(prediction_call(name, *entity, now));
    if (!calls.empty()) return calls;
  }
  return {};
}

SetCall OwnEntities::real_state_call(const Name& name, Entity& entity, Instant now) {
  if (entity.held) {
    entity.sent = std::exchange(entity.held, nullptr)->state;
    entity.sent_at = now;
  }
  SetCall call = restore_call(name, entity.sent, now);
  // A held update may have been lost with the previous session, so it is never skipped.
  if (coalesces(entity.sent.settings)) {
    call.mode = SetMode::kCreateOrUpdate;
    call.updates.front().reapply = true;
  }
  return call;
}

SetCall OwnEntities::restore_call(const Name& name, const EntityState& state, Instant now) {
  SetCall call{.space = name.first, .age = age_of(state.at, now), .mode = SetMode::kRestore};
  call.updates.push_back({{name.second, state.position, state.velocity}, state.settings, false});
  return call;
}

// Not kRestore, which would skip the entity that the call before it has just restored.
SetCall OwnEntities::prediction_call(const Name& name, const Entity& entity, Instant now) {
  SetCall call{.space = name.first,
               .age = age_of(entity.predicted->at, now),
               .prediction = entity.predicted->prediction};
  call.updates.push_back({entity.predicted->move, entity.sent.settings, true});
  return call;
}

void OwnEntities::disown(const Name& name) {
  Entity* entity = find(name);
  if (entity == nullptr) return;
  note_change(name.first, name.second, false);
  entity->sent.position = {};
  entity->predicted.reset();
}

}  // namespace waggle::presence
