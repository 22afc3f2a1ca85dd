#include "features/presence/broadcast_index.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "features/presence/entity.h"
#include "features/presence/limits.h"

namespace waggle::presence {
namespace {

constexpr int kUnlimitedLayer = std::numeric_limits<int>::max();
// Radii below about a millimetre share one layer.
constexpr int kLowestLayer = -10;

}  // namespace

void BroadcastIndex::place(Node& node, const Entity& entity) {
  const Details& details = *entity.profile->own_details;
  const double radius = details.broadcast_radius;
  const int number = radius > 0 ? std::max(std::ilogb(radius), kLowestLayer) : kUnlimitedLayer;
  if (node.layer != number || node.max_propagation != details.max_propagation) erase(node);
  const bool added = !node.indexed();
  node.entity = &entity;
  node.layer = number;
  node.max_propagation = static_cast<std::uint8_t>(details.max_propagation);
  if (added) ++counts_.at(node.max_propagation);
  if (number == kUnlimitedLayer) return unlimited_.place(node, entity.point());
  Layer& layer = layers_[number];
  layer.radius = std::max(layer.radius, radius);
  if (added) ++layer.size;
  layer.points.place(node, entity.point());
}

void BroadcastIndex::erase(Node& node) {
  if (!node.indexed()) return;
  --counts_.at(node.max_propagation);
  if (node.layer == kUnlimitedLayer) return unlimited_.erase(node);
  const auto layer = layers_.find(node.layer);
  layer->second.points.erase(node);
  if (--layer->second.size == 0) layers_.erase(layer);
}

std::size_t BroadcastIndex::max_propagation() const {
  std::size_t greatest = limits::kRelays;
  while (greatest > 0 && counts_.at(greatest) == 0) --greatest;
  return greatest;
}

}  // namespace waggle::presence
