#pragma once

// The entities whose broadcast gets to one origin, directly or through relays. The search runs
// outwards from the origin one hop at a time, so it examines only the surroundings of what it
// finds. The result holds names, and stays safe to read after the space has changed.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "presence/entity.h"
#include "presence/name_table.h"

namespace waggle::presence {

class Reach {
 public:
  using Visible = std::function<bool(const Entity&)>;

  // Only entities that are `visible` are found or used as relays.
  Reach(const BroadcastIndex& index, const Position& origin, const Visible& visible);

  // The fewest relays that each entity needs, regardless of its own max_propagation.
  [[nodiscard]] const NameTable<std::uint8_t>& hops() const { return hops_; }
  // The number of relays at which the search stopped.
  [[nodiscard]] std::size_t depth() const { return depth_; }
  [[nodiscard]] std::size_t scanned() const { return scanned_; }
  // False if the entity's broadcast certainly gets to neither the origin nor anything found.
  [[nodiscard]] bool may_join(const Entity& entity) const;
  // The entities that only one of the two has, or that have different hop counts.
  [[nodiscard]] std::vector<std::string> differences(const Reach& other) const;

 private:
  // Records the entities that reach one of the positions, and returns their positions.
  std::vector<Position> advance(const BroadcastIndex& index, std::vector<Position> frontier,
                                std::uint8_t hops, const Visible& visible);

  NameTable<std::uint8_t> hops_;
  Ball extent_;  // around the origin; contains everything found
  std::size_t depth_;
  std::size_t scanned_ = 0;
};

}  // namespace waggle::presence
