#include "features/realtime/predicted_table.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "features/realtime/delta.h"

namespace waggle::realtime {
namespace {

Millis expiry_of(const Entity& entity) {
  return {entity.predicted->expires_in.count()};
}

}  // namespace

Result<PredictedTable> PredictedTable::decode(const Table& base, std::string_view delta) {
  Result<Table> table = apply_delta(base, delta);
  if (!table) return std::unexpected(table.error());
  PredictedTable result;
  for (const EntityPtr& entity : table->entities()) {
    if (!entity->predicted) return failed(Code::kRejected, "a predicted state has no mark");
    result.next_expiry_ = std::min(result.next_expiry_, expiry_of(*entity));
  }
  result.table_ = *std::move(table);
  return result;
}

Status PredictedTable::put(const std::string& key, const std::string& state, const Entity& stamp) {
  const Status written = table_.write({{key, state}}, stamp);
  if (written) next_expiry_ = std::min(next_expiry_, expiry_of(stamp));
  return written;
}

void PredictedTable::replace_by(const Writes& writes) {
  if (empty()) return;
  for (const auto& [key, state] : writes)
    if (table_.find(key) != nullptr) std::ignore = table_.write({{key, std::nullopt}}, {});
}

bool PredictedTable::expire(Millis uptime) {
  if (uptime < next_expiry_) return false;
  const Table before = std::exchange(*this, {}).table_;
  for (const EntityPtr& entity : before.entities())
    if (expiry_of(*entity) > uptime && table_.append(entity))
      next_expiry_ = std::min(next_expiry_, expiry_of(*entity));
  return table_.entities().size() < before.entities().size();
}

std::vector<EntityPtr> overlay(const Table& real, const Table& predictions) {
  std::vector<EntityPtr> entities;
  std::ranges::set_union(predictions.entities(), real.entities(), std::back_inserter(entities), {},
                         &Entity::key, &Entity::key);
  return entities;
}

Entity for_reader(Entity entity, Millis uptime) {
  if (entity.predicted)
    entity.predicted->expires_in = Duration(std::max(expiry_of(entity) - uptime, Millis{0}).count);
  return entity;
}

}  // namespace waggle::realtime
