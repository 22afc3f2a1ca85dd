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

#include "features/presence/name_table.h"
#include "features/presence/space.h"

namespace waggle::presence {

class Reach {
 public:
  using Visible = std::function<bool(const Entity&)>;

  struct Route {
    std::uint8_t hops = 0;  // the fewest relays, regardless of the entity's own max_propagation
    Position position;
  };

  // Only entities that are `visible` are found or used as relays. REQUIRES: space.broadcasts().
  Reach(const Space& space, const Position& origin, const Visible& visible);

  [[nodiscard]] const NameTable<Route>& routes() const { return routes_; }
  // The number of relays at which the search stopped.
  [[nodiscard]] std::size_t depth() const { return depth_; }
  // The entities examined by the last search or call of follow().
  [[nodiscard]] std::size_t scanned() const { return scanned_; }
  // Takes the space's traces into account, and examines only their neighbours. Returns false if a
  // hop count has changed, or if a new search would be cheaper. The result is then out of date.
  [[nodiscard]] bool follow(const Space& space, const Visible& visible);
  // The entities that only one of the two has, or that have different hop counts.
  [[nodiscard]] std::vector<std::string> differences(const Reach& other) const;

 private:
  // Records the entities that reach one of the positions, and returns their positions.
  std::vector<Position> advance(const BroadcastIndex& index, std::vector<Position> frontier,
                                std::uint8_t hops, const Visible& visible);
  // The hop count that follows from the routes of the entity's neighbours.
  [[nodiscard]] std::optional<std::uint8_t> derive_hops(const BroadcastIndex& index,
                                                        const Entity& entity);
  [[nodiscard]] bool keeps_route(const BroadcastIndex& index, const Entity& entity,
                                 const Visible& visible);
  // Checks the entities whose broadcast gets to only one of a relay's two positions.
  [[nodiscard]] bool neighbours_keep_routes(const BroadcastIndex& index, const Position& before,
                                            const Position& after, const Visible& visible);
  void extend_to(const Vector& point);

  NameTable<Route> routes_;
  Position origin_;
  Ball extent_;  // around the origin; contains everything found
  std::size_t depth_;
  std::size_t scanned_ = 0;
  std::size_t search_cost_ = 0;
};

}  // namespace waggle::presence
