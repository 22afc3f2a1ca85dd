#include "presence/space.h"

#include "presence/codec.h"
#include "presence/privacy.h"

namespace waggle::presence {
namespace {

// Members must agree on who may see them, or some reader would see fewer than k.
std::string anonymity_group(const Privacy& privacy, const Position& disclosed) {
  if (privacy.k_anonymity <= 1) return {};
  const Privacy shared{
      .allow = privacy.allow, .deny = privacy.deny, .k_anonymity = privacy.k_anonymity};
  return region_name({}, disclosed, 0) + encode(Settings{.privacy = shared});
}

std::uint64_t required_group_size(const Entity& entity) {
  return entity.profile->settings->privacy->k_anonymity;
}

}  // namespace

Entity& Space::find_or_add(const std::string& name) {
  auto& [key, entity] = *entities_.try_emplace(name).first;
  entity.name = &key;
  return entity;
}

void Space::update(Entity& entity, const Move& move, const ProfilePtr& profile, const Now& when) {
  Position position = move.position;
  Vector velocity = move.velocity;
  if (!position) {
    position = entity.undisclosed ? entity.undisclosed->position : entity.position;
    velocity = entity.undisclosed ? entity.undisclosed->velocity : entity.velocity;
  }
  if (entity.profile != profile) {
    if (entity.undisclosed && entity.profile->settings->privacy != profile->settings->privacy) {
      leave_group(entity);
      entity.undisclosed.reset();
    }
    entity.profile = profile;
  }
  entity.updated = std::max<std::int64_t>(when.wall_millis, 0);
  if (entity.deadline) deadlines_.erase(*std::exchange(entity.deadline, std::nullopt));
  if (profile->lifetime > Millis{})
    entity.deadline =
        deadlines_.emplace_hint(deadlines_.end(), when.monotonic + profile->lifetime, &entity);

  if (profile->own_details->accuracy > 0) return disclose_obscured(entity, position, velocity);
  entity.position = position;
  entity.velocity = velocity;
  show(entity);
}

void Space::disclose_obscured(Entity& entity, const Position& position, const Vector& velocity) {
  const Privacy& privacy = *entity.profile->settings->privacy;
  if (!entity.undisclosed) entity.undisclosed = std::make_unique<Entity::Undisclosed>();
  Entity::Undisclosed& exact = *entity.undisclosed;
  exact.position = position;
  exact.velocity = velocity;
  // Integrating the velocity would reveal the path inside the cell.
  entity.velocity = {};
  if (const Position cell = privacy_cell(privacy, position, exact.cell); cell != exact.cell) {
    exact.cell = cell;
    entity.position = with_noise(privacy, cell, *entity.name, secret_);
    leave_group(entity);
    join_group(entity, anonymity_group(privacy, entity.position));
  }
  if (exact.group.empty() || groups_.at(exact.group).size() >= privacy.k_anonymity) {
    show(entity);
  } else {
    hide(entity);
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
}

void Space::hide(Entity& entity) {
  // Traced even if it was already withheld, because its owner's watch may follow it.
  const Vector point = entity.indexed() ? entity.point() : point_of(entity.position);
  traces_.push_back({*entity.name, point, point});
  index_.erase(entity);
}

void Space::erase(Entity& entity) {
  leave_group(entity);
  hide(entity);
  if (entity.deadline) deadlines_.erase(*entity.deadline);
  entities_.erase(*entity.name);
}

void Space::erase_if(const std::function<bool(const Profile&)>& selected) {
  for (auto* entry : entities_.entries())
    if (selected(*entry->second.profile)) erase(entry->second);
}

Instant Space::next_expiry() const {
  return deadlines_.empty() ? Instant::never() : deadlines_.begin()->first;
}

void Space::expire(Instant now) {
  while (next_expiry() <= now) erase(*deadlines_.begin()->second);
}

}  // namespace waggle::presence
