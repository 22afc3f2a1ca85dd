#pragma once

// Evaluates a selector for one reader. Queries, watches, rounds and proposals all use it, which is
// why they agree.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "features/presence/reach.h"
#include "features/presence/space.h"
#include "features/presence/visibility.h"

namespace waggle::presence {

class Matcher {
 public:
  // Borrows the space. Fails with kRejected if the selector uses another coordinate system, and
  // with kNotFound if the viewer cannot see the entity `around`.
  [[nodiscard]] static Result<Matcher> make(const Space& space, Selector selector, Viewer viewer);

  [[nodiscard]] const Space& space() const { return *space_; }
  // Contains the point of every match.
  [[nodiscard]] const Ball& bounds() const { return bounds_; }
  void ignore_broadcast_radius() { limit_by_broadcast_ = false; }

  // The entity's distance if it matches at wall-clock time `now`.
  [[nodiscard]] std::optional<double> match(const Entity& entity, std::int64_t now) const;
  // REQUIRES: the entity matches, at that distance.
  [[nodiscard]] Sighting sighting(const Entity& entity, double metres, std::int64_t now) const;
  // Must be called before the space's traces are cleared, if the matcher is used afterwards.
  // Returns the entities whose route to the origin has changed.
  [[nodiscard]] std::vector<std::string> follow_relays();
  // The number of entities examined to find routes since the last call.
  [[nodiscard]] std::size_t take_routing_cost() const { return std::exchange(routing_cost_, 0); }

  // In no particular order.
  [[nodiscard]] std::vector<const Entity*> all(std::int64_t now) const;
  // The `count` nearest matches, or all that fit in a reply if it is 0. Adds the number of entities
  // examined to `scanned`.
  [[nodiscard]] Matches nearest(std::size_t count, std::int64_t now, std::size_t& scanned) const;

  // In history.cc. The same as nearest() for Selector::past: each entity is returned at its last
  // matching position.
  [[nodiscard]] Matches visitors(std::size_t count, std::int64_t now, std::size_t& scanned) const;
  // The entity's positions in the selector's period; only the latest `limit`, unless that is 0.
  [[nodiscard]] Result<Trail> trail(const std::string& entity, std::size_t limit, std::int64_t now,
                                    std::size_t& scanned) const;

 private:
  Matcher(const Space& space, Selector selector, Viewer viewer);

  [[nodiscard]] bool visible(const Entity& entity) const;
  [[nodiscard]] bool visible(const TrailLog::Track& track, const std::string& name,
                             std::int64_t now) const;
  [[nodiscard]] bool may_read(const std::string& entity) const;
  // Since when the viewer has had access to the entity without a break; 0 if it always had.
  [[nodiscard]] std::int64_t readable_since(const std::string& entity,
                                            const Profile& profile) const;
  [[nodiscard]] const std::shared_ptr<const Details>& details_of(const Profile& profile) const;
  [[nodiscard]] bool passes_filters(const Profile& profile) const;
  [[nodiscard]] bool is_recent(std::int64_t updated, std::int64_t now) const;
  // The distance from the origin, if the position is in the area.
  [[nodiscard]] std::optional<double> locate(const Position& position, const Vector& point) const;
  // Empty if the entity's broadcast does not get to the origin.
  [[nodiscard]] std::optional<std::uint8_t> hops(const Entity& entity, double metres) const;
  [[nodiscard]] const Reach& reach() const;
  // Both call `visit(entity)` for a superset of the matches. The first searches the ball, and
  // returns false if it gave up because the second is cheaper.
  template <typename Visit>
  bool scan_area(Ball& ball, const Visit& visit) const;
  template <typename Visit>
  void scan_reach(const Ball& ball, const Visit& visit) const;
  void round(Sighting& seen) const;

  const Space* space_;
  Selector selector_;
  Viewer viewer_;
  bool reads_whole_space_;
  bool limit_by_broadcast_ = true;
  Position origin_;
  Vector origin_point_{};
  Ball bounds_;
  mutable std::optional<Reach> reach_;  // computed when it is first needed
  mutable std::size_t routing_cost_ = 0;
};

// Appends the sighting. If the reply is full, marks it as truncated and returns false instead.
// `bytes` accumulates its size.
bool add_match(Matches& matches, std::size_t& bytes, Sighting sighting);

// The same error for an entity that is absent and one that is hidden.
[[nodiscard]] std::unexpected<Error> no_such_entity(std::string_view space,
                                                    std::string_view entity);

}  // namespace waggle::presence
