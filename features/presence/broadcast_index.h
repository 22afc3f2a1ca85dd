#pragma once

// Finds the entities whose broadcast reaches a place. Radii that are within a factor of two share a
// layer, so one entity with a huge radius does not widen the search for all others.

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>

#include "features/presence/limits.h"
#include "features/presence/point_index.h"

namespace waggle::presence {

struct Entity;

class BroadcastIndex {
 public:
  struct Layer {
    PointIndex points;  // of Nodes
    double radius = 0;  // no member has a greater one
    std::size_t size = 0;
  };
  // One entity's place in the index. It must keep its address while it is indexed.
  struct Node : PointIndex::Item {
    const Entity* entity = nullptr;
    int layer = 0;
    std::uint8_t max_propagation = 0;
  };

  // Inserts or moves the node. REQUIRES: the entity is in the index of its space.
  void place(Node& node, const Entity& entity);
  // Does nothing if the node is not indexed.
  void erase(Node& node);

  // The entities that have a broadcast radius.
  [[nodiscard]] const std::map<int, Layer>& layers() const { return layers_; }
  // Those that have none.
  [[nodiscard]] const PointIndex& unlimited() const { return unlimited_; }
  // The greatest max_propagation of any entity.
  [[nodiscard]] std::size_t max_propagation() const;

  [[nodiscard]] static const Entity& entity_of(const PointIndex::Item& node) {
    return *static_cast<const Node&>(node).entity;
  }

 private:
  std::map<int, Layer> layers_;
  PointIndex unlimited_;
  std::array<std::size_t, limits::kRelays + 1> counts_{};  // of entities, by max_propagation
};

}  // namespace waggle::presence
