#include "ops/presence/dropped_calls.h"

#include <utility>

#include "features/presence/limits.h"
#include "ops/normalize.h"
#include "ops/presence/parameters.h"

namespace waggle::cli {

void DroppedCalls::add(const Json& call, Position position) {
  const Json* name = call.find("op");
  const Operation* row =
      name != nullptr && name->text() != nullptr ? find_operation(*name->text()) : nullptr;
  if (row == nullptr || row->on_failure == nullptr) return;
  const std::optional<presence::BlockCall> block = block_call_from(normalize_arguments(*row, call));
  if (!block) return;
  for (const std::string& entity : block->entities)
    if (entities_.size() < limits::kBlockedEntities)
      entities_.emplace(position, block->space, entity);
}

std::optional<Json> DroppedCalls::take_before(Position position) {
  std::string first_space;
  Json::Array taken;
  while (!entities_.empty() && taken.size() < limits::kEntitiesPerCall) {
    const auto& [dropped_at, space, entity] = *entities_.begin();
    if (taken.empty()) first_space = space;
    if (dropped_at >= position || space != first_space) break;
    taken.push_back(Json::object({{"entity", entity}}));
    entities_.erase(entities_.begin());
  }
  if (taken.empty()) return std::nullopt;
  Json call = Json::object({{"op", "presence_set"}, {"space", first_space}, {"privacy", false}});
  call.set("entities", std::move(taken)).set(std::string(kConversionError), "it was dropped");
  return call;
}

}  // namespace waggle::cli
