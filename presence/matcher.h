#pragma once

// Evaluates a selector for one reader. Queries, watches, rounds and proposals all use it, which is
// why they agree.

#include <cstdint>
#include <optional>

#include "presence/space.h"
#include "protocol/access.h"

namespace waggle::presence {

struct Viewer {
  AgentId agent;
  RightsPtr rights = Rights::all();
};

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
  [[nodiscard]] Sighting sighting(const Entity& entity, double metres) const;

  // Calls `visit(entity)` for every match.
  template <typename Visit>
  void for_each(std::int64_t now, const Visit& visit) const {
    space_->index().search(bounds_, [&](const PointIndex::Item& item, const Vector&) {
      const auto& entity = static_cast<const Entity&>(item);
      if (match(entity, now)) visit(entity);
    });
  }
  // The `count` nearest matches, or all that fit in a reply if it is 0. Adds the number of entities
  // examined to `scanned`.
  [[nodiscard]] Matches nearest(std::size_t count, std::int64_t now, std::size_t& scanned) const;

 private:
  Matcher(const Space& space, Selector selector, Viewer viewer);

  [[nodiscard]] bool visible(const Entity& entity) const;
  [[nodiscard]] const std::shared_ptr<const Details>& details_of(const Entity& entity) const;
  [[nodiscard]] bool passes_filters(const Entity& entity, std::int64_t now) const;

  const Space* space_;
  Selector selector_;
  Viewer viewer_;
  bool reads_whole_space_;
  bool limit_by_broadcast_ = true;
  Position origin_;
  Vector origin_point_{};
  Ball bounds_;
};

// The same error for an entity that is absent and one that is hidden.
[[nodiscard]] std::unexpected<Error> no_such_entity(std::string_view space,
                                                    std::string_view entity);

}  // namespace waggle::presence
