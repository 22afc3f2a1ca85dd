#include "features/realtime/table.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "features/realtime/checks.h"
#include "features/realtime/limits.h"

namespace waggle::realtime {
namespace {

std::size_t entity_bytes(const Entity& entity) {
  constexpr std::size_t kClockEntryOverhead = 12;
  std::size_t bytes =
      kItemOverhead + entity.key.size() + entity.state.size() + entity.writer.size();
  for (const auto& [agent, count] : entity.clock) bytes += kClockEntryOverhead + agent.size();
  return bytes;
}

}  // namespace

std::vector<EntityPtr>::const_iterator Table::lower_bound(std::string_view key) const {
  return std::partition_point(entities_.begin(), entities_.end(),
                              [&](const EntityPtr& entity) { return entity->key < key; });
}

const Entity* Table::find(std::string_view key) const {
  const auto place = lower_bound(key);
  return place != entities_.end() && (*place)->key == key ? place->get() : nullptr;
}

std::optional<std::string> Table::state_of(std::string_view key) const {
  if (const Entity* entity = find(key)) return entity->state;
  return std::nullopt;
}

Status Table::write(const Writes& writes, const Entity& stamp) {
  std::size_t bytes = bytes_;
  std::size_t keys = entities_.size();
  for (const auto& [key, state] : writes) {
    if (const Entity* old = find(key)) {
      bytes -= entity_bytes(*old);
      --keys;
    }
    if (!state) continue;
    if (Status valid = check_entry(key, *state); !valid) return valid;
    bytes += entity_bytes(stamp) + key.size() + state->size();
    ++keys;
  }
  if (keys > kKeys || bytes > kTableBytes)
    return failed(Code::kOverloaded,
                  fmt::format("the category is full: the limits are {} keys and {} bytes", kKeys,
                              kTableBytes));

  bytes_ = bytes;
  for (const auto& [key, state] : writes) {
    auto place = entities_.begin() + (lower_bound(key) - entities_.cbegin());
    if (place == entities_.end() || (*place)->key != key) place = entities_.emplace(place);
    if (!state) {
      entities_.erase(place);
      continue;
    }
    auto entity = std::make_shared<Entity>(stamp);
    entity->key = key;
    entity->state = *state;
    *place = std::move(entity);
  }
  return {};
}

bool Table::append(EntityPtr entity) {
  const std::size_t bytes = bytes_ + entity_bytes(*entity);
  if (bytes > kTableBytes || entities_.size() == kKeys) return false;
  if (!entities_.empty() && entities_.back()->key >= entity->key) return false;
  bytes_ = bytes;
  entities_.push_back(std::move(entity));
  return true;
}

}  // namespace waggle::realtime
