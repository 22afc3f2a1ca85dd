#include "features/presence/space.h"

#include <algorithm>

#include "features/presence/codec.h"
#include "features/presence/privacy.h"
#include "features/presence/timetable.h"

namespace waggle::presence {
namespace {

// Alarms are in wall-clock time, which can jump. This bounds how late that makes them.
constexpr std::int64_t kLongestAlarmWaitMillis = 10'000;
constexpr std::int64_t kClockToleranceMillis = 100;

// Members must agree on who may see them, or some reader would see fewer than k.
std::string anonymity_group(const Entity& entity) {
  const Privacy& privacy = *entity.profile->settings->privacy;
  if (privacy.k_anonymity <= 1 || entity.absent()) return {};
  const Privacy shared{.allow = privacy.allow,
                       .deny = privacy.deny,
                       .k_anonymity = privacy.k_anonymity,
                       .rules = privacy.rules};
  return std::to_string(entity.rules()) + (entity.predicted() != nullptr ? "p" : "") +
         region_name({}, entity.position, 0) + encode(Settings{.privacy = shared});
}

Entity::Extras& extras_of(Entity& entity) {
  if (!entity.extras) entity.extras = std::make_unique<Entity::Extras>();
  return *entity.extras;
}

bool needs_extras(const Profile& profile) {
  return !profile.rules().empty() || profile.anonymizer != nullptr || profile.settings->timetable ||
         profile.trail() != Duration();
}

std::uint64_t required_group_size(const Entity& entity) {
  return entity.profile->settings->privacy->k_anonymity;
}

}  // namespace

Entity& Space::find_or_add(const std::string& name) {
  const auto [entry, added] = entities_.try_emplace(name);
  auto& [key, entity] = *entry;
  entity.name = &key;
  if (added) entity.deadline = deadlines_.end();
  return entity;
}

void Space::set_time(const Now& now) {
  if (now.wall_millis + kClockToleranceMillis < now_.wall_millis) clock_stepped_back_ = true;
  now_ = now;
}

void Space::update(Entity& entity, const Move& move, const ProfilePtr& profile, const Now& when) {
  if (entity.predicted() != nullptr) withdraw_prediction(entity);
  apply(entity, move, profile, when, profile->lifetime);
}

void Space::predict(Entity& entity, const Move& move, const ProfilePtr& real,
                    const ProfilePtr& predicted, const Now& when, Millis duration) {
  std::unique_ptr<Entity::Predicted>& state = extras_of(entity).predicted;
  if (!state) state = save_real_state(entity);
  // A longer ttl must not bring back a real state that has already expired.
  if (!state->has_real_state(now_.monotonic)) state->position = {};
  if (state->profile && state->profile->settings->privacy != real->settings->privacy)
    state->obscured.reset();
  state->profile = real;
  state->mark = {predicted->own_details->confidence, {}, when.wall_millis + duration.count};
  apply(entity, move.position ? move : Move{{}, state->position, state->velocity}, predicted, when,
        duration);
}

std::unique_ptr<Entity::Predicted> Space::save_real_state(const Entity& entity) const {
  auto real = std::make_unique<Entity::Predicted>();
  if (!entity.profile) return real;
  real->profile = entity.profile;
  real->position = entity.undisclosed ? entity.undisclosed->position : entity.position;
  real->velocity = entity.undisclosed ? entity.undisclosed->velocity : entity.velocity;
  real->when = {expires(entity) ? entity.deadline->first + Millis{-entity.profile->lifetime.count}
                                : now_.monotonic + Millis{entity.updated - now_.wall_millis},
                entity.updated};
  if (entity.undisclosed) real->obscured.emplace(*entity.undisclosed).group.clear();
  return real;
}

// Puts the real motion back. The caller publishes the entity.
void Space::withdraw_prediction(Entity& entity) {
  const std::unique_ptr<Entity::Predicted> real = std::move(entity.extras->predicted);
  if (!entity.undisclosed) {
    entity.position = real->position;
    entity.velocity = real->velocity;
    return;
  }
  Entity::Undisclosed& exact = *entity.undisclosed;
  std::string group = std::move(exact.group);
  exact = real->obscured.value_or(Entity::Undisclosed{real->position, real->velocity});
  exact.group = std::move(group);
  entity.position = {};
}

void Space::apply(Entity& entity, const Move& move, const ProfilePtr& profile, const Now& when,
                  Millis lifetime) {
  Position position = move.position;
  Vector velocity = move.velocity;
  if (!position) {
    position = entity.undisclosed ? entity.undisclosed->position : entity.position;
    velocity = entity.undisclosed ? entity.undisclosed->velocity : entity.velocity;
  }
  if (entity.profile != profile) change_profile(entity, profile);
  entity.updated = std::max<std::int64_t>(when.wall_millis, 0);
  if (expires(entity)) deadlines_.erase(std::exchange(entity.deadline, deadlines_.end()));
  if (lifetime > Millis{})
    entity.deadline = deadlines_.emplace_hint(deadlines_.end(), when.monotonic + lifetime, &entity);

  if (profile->own_details->accuracy > 0) return disclose_obscured(entity, position, velocity);
  entity.position = position;
  entity.velocity = velocity;
  if (entity.extras) return publish(entity, false);
  show(entity);
}

void Space::change_profile(Entity& entity, const ProfilePtr& profile) {
  // The entity may have no profile yet, so the others are indexed first.
  if (profile->own_details->max_propagation > 0 && !broadcasts_) index_broadcasts();
  if (entity.undisclosed && entity.profile->settings->privacy != profile->settings->privacy) {
    leave_group(entity);
    entity.undisclosed.reset();
  }
  entity.profile = profile;
  trails_.on_profile(*entity.name, *profile);
  if (broadcasts_ || needs_extras(*profile)) extras_of(entity);
}

void Space::index_broadcasts() {
  broadcasts_ = std::make_unique<BroadcastIndex>();
  for (auto* entry : entities_.entries()) {
    Entity& entity = entry->second;
    Entity::Extras& extras = extras_of(entity);
    if (entity.indexed()) broadcasts_->place(extras.broadcast, entity);
  }
}

void Space::disclose_obscured(Entity& entity, const Position& position, const Vector& velocity) {
  const Profile& profile = *entity.profile;
  const Privacy& privacy = *profile.settings->privacy;
  if (!entity.undisclosed) entity.undisclosed = std::make_unique<Entity::Undisclosed>();
  Entity::Undisclosed& exact = *entity.undisclosed;
  // Asking again about the same position would let readers average a random anonymizer's results.
  if (profile.anonymizer != nullptr && (position != exact.position || !exact.anonymized))
    exact.anonymized = anonymize(*profile.anonymizer,
                                 {name_, *entity.name, profile.owner.agent.value(), position});
  exact.position = position;
  exact.velocity = velocity;
  // Integrating the velocity would reveal the path inside the cell.
  entity.velocity = {};
  Position cell = profile.anonymizer != nullptr ? exact.anonymized : position;
  if (cell && accuracy_of(privacy) > 0) cell = privacy_cell(privacy, cell, exact.cell);
  const bool moved = !cell || cell != exact.cell || !entity.position;
  if (moved) {
    exact.cell = cell;
    entity.position = cell ? with_noise(privacy, cell, *entity.name, secret_) : cell;
  }
  publish(entity, moved);
}

bool Space::has_ended(const Entity& entity) const {
  const std::optional<Timetable>& timetable = entity.profile->settings->timetable;
  return timetable && !entity.profile->durable() && end_of(*timetable) <= now_.wall_millis;
}

void Space::evaluate_context(Entity& entity) {
  const Profile& profile = *entity.profile;
  const std::optional<Timetable>& timetable = profile.settings->timetable;
  const std::int64_t now = now_.wall_millis;
  Entity::Extras& extras = *entity.extras;
  extras.rules = entity.position ? rules_in_force(profile, entity.position, now) : 0;
  // A guess about the status must not disclose what the real one hides.
  if (extras.predicted && entity.position)
    extras.rules = strictest(profile, extras.rules,
                             rules_in_force(*extras.predicted->profile, entity.position, now));
  extras.off_timetable = timetable && !is_open(*timetable, now);
  std::int64_t alarm = next_rule_change(profile, now);
  if (timetable) alarm = has_ended(entity) ? now : std::min(alarm, next_change(*timetable, now));
  if (extras.alarm && (*extras.alarm)->first == alarm) return;
  if (extras.alarm) alarms_.erase(*std::exchange(extras.alarm, std::nullopt));
  if (alarm != kNever) extras.alarm = alarms_.emplace(alarm, &entity);
}

void Space::publish(Entity& entity, bool regroup) {
  if (entity.extras) evaluate_context(entity);
  if (entity.undisclosed && (regroup || entity.extras)) {
    if (std::string group = anonymity_group(entity); group != entity.undisclosed->group) {
      leave_group(entity);
      join_group(entity, std::move(group));
    }
  }
  const bool too_few = entity.undisclosed && !entity.undisclosed->group.empty() &&
                       groups_.at(entity.undisclosed->group).size() < required_group_size(entity);
  if (entity.absent() || too_few) {
    hide(entity);
  } else {
    show(entity);
  }
}

void Space::join_group(Entity& entity, std::string group) {
  if (group.empty()) return;
  std::set<std::string>& names = groups_[group];
  if (names.size() + 1 == required_group_size(entity))
    for (const std::string& name : names) show(*find(name));
  names.insert(*entity.name);
  entity.undisclosed->group = std::move(group);
}

void Space::leave_group(Entity& entity) {
  if (!entity.undisclosed || entity.undisclosed->group.empty()) return;
  const auto group = groups_.find(std::exchange(entity.undisclosed->group, {}));
  std::set<std::string>& names = group->second;
  names.erase(*entity.name);
  if (names.size() + 1 == required_group_size(entity))
    for (const std::string& name : names) hide(*find(name));
  if (names.empty()) groups_.erase(group);
}

void Space::show(Entity& entity) {
  const Vector point = point_of(entity.position);
  traces_.push_back({*entity.name, entity.indexed() ? entity.point() : point, point});
  index_.place(entity, point);
  if (!entity.extras) return;
  if (broadcasts_) broadcasts_->place(entity.extras->broadcast, entity);
  if (entity.profile->trail() == Duration()) return;
  if (entity.predicted() != nullptr) {
    trails_.close(*entity.name, now_.wall_millis);
  } else {
    trails_.record(entity, now_.wall_millis);
  }
}

void Space::hide(Entity& entity) {
  // Traced even if it was already withheld, because its owner's watch may follow it.
  const Vector point = entity.indexed() ? entity.point() : point_of(entity.position);
  traces_.push_back({*entity.name, point, point});
  index_.erase(entity);
  if (!entity.extras) return;
  if (broadcasts_) broadcasts_->erase(entity.extras->broadcast);
  trails_.close(*entity.name, now_.wall_millis);
}

void Space::set_blocked(Entity& entity, bool blocked) {
  if (entity.blocked() != blocked) extras_of(entity).blocked = blocked;
}

void Space::erase(Entity& entity) {
  leave_group(entity);
  hide(entity);
  if (expires(entity)) deadlines_.erase(entity.deadline);
  if (entity.extras && entity.extras->alarm) alarms_.erase(*entity.extras->alarm);
  if (entity.profile->durable()) trails_.erase(*entity.name);
  if (entity.extras) may_have_orphaned_trails_ = true;
  entities_.erase(*entity.name);
}

void Space::erase_if(const std::function<bool(const Profile&)>& selected) {
  for (auto* entry : entities_.entries())
    if (selected(*entry->second.profile)) erase(entry->second);
}

void Space::drop_orphaned_trails() {
  if (std::exchange(may_have_orphaned_trails_, false))
    trails_.drop_past([this](const std::string& name) { return find(name) == nullptr; });
}

Instant Space::next_expiry() const {
  const Instant deadline = deadlines_.empty() ? Instant::never() : deadlines_.begin()->first;
  const std::int64_t alarm =
      std::min(alarms_.empty() ? kNever : alarms_.begin()->first, trails_.next_sweep());
  if (alarm == kNever) return deadline;
  const Millis wait{std::clamp<std::int64_t>(alarm - now_.wall_millis, 0, kLongestAlarmWaitMillis)};
  return std::min(deadline, now_.monotonic + wait);
}

void Space::advance(const Now& now) {
  set_time(now);
  while (!deadlines_.empty() && deadlines_.begin()->first <= now.monotonic) {
    Entity& entity = *deadlines_.begin()->second;
    const Entity::Predicted* real = entity.predicted();
    if (real != nullptr && real->has_real_state(now.monotonic)) {
      // Copies, because update() destroys the originals.
      update(entity, {}, ProfilePtr(real->profile), Now(real->when));
    } else {
      erase(entity);
    }
  }
  if (std::exchange(clock_stepped_back_, false))
    for (auto* entry : entities_.entries())
      if (entry->second.extras) publish(entry->second, false);
  while (!alarms_.empty() && alarms_.begin()->first <= now.wall_millis) {
    Entity& entity = *alarms_.begin()->second;
    if (has_ended(entity)) {
      erase(entity);
    } else {
      publish(entity, false);
    }
  }
  trails_.sweep(now.wall_millis);
}

}  // namespace waggle::presence
