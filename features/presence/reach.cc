#include "features/presence/reach.h"

#include <algorithm>
#include <map>
#include <utility>

namespace waggle::presence {
namespace {

// follow() may always examine this many entities, even if the search examined fewer.
constexpr std::size_t kSmallestFollowBudget = 256;

double radius_of(const Entity& entity) {
  return entity.profile->own_details->broadcast_radius;
}

// `point` is that of the position.
bool reaches(const Entity& entity, const Position& position, const Vector& point) {
  const double chord = std::sqrt(squared_distance(point, entity.point()));
  return chord <= radius_of(entity) + kSearchMargin &&
         distance(position, entity.position, chord) <= radius_of(entity);
}

// The positions that the previous hop found.
class Frontier {
 public:
  explicit Frontier(std::vector<Position> positions) {
    // Obscured entities often coincide, and the index cannot separate equal points.
    std::ranges::sort(positions, {}, &Position::coordinates);
    positions.erase(std::unique(positions.begin(), positions.end()), positions.end());
    places_.resize(positions.size());
    for (std::size_t i = 0; i < positions.size(); ++i) {
      places_[i].position = positions[i];
      index_.place(places_[i], point_of(positions[i]));
    }
  }

  // Balls that contain everything within `radius` of a position. Neighbouring positions share one,
  // so that a crowd is not searched once for each of its members.
  [[nodiscard]] std::vector<Ball> surroundings(double radius) const {
    const double size = radius + kSearchMargin;
    std::vector<Ball> balls;
    std::map<Vector, std::size_t> by_cell;
    for (const Place& place : places_) {
      Vector cell = place.point();
      for (double& coordinate : cell) coordinate = std::floor(coordinate / size);
      const auto [entry, added] = by_cell.try_emplace(cell, balls.size());
      if (added) balls.push_back({place.point(), 0});
      Ball& ball = balls[entry->second];
      ball.radius =
          std::max(ball.radius, size + std::sqrt(squared_distance(ball.center, place.point())));
    }
    return balls;
  }

  [[nodiscard]] bool hears(const Entity& entity) const {
    Ball ball{entity.point(), radius_of(entity) + kSearchMargin};
    bool heard = false;
    index_.search(ball, [&](const PointIndex::Item& item, const Vector& point) {
      if (!reaches(entity, static_cast<const Place&>(item).position, point)) return;
      heard = true;
      ball.radius = 0;
    });
    return heard;
  }

 private:
  struct Place : PointIndex::Item {
    Position position;
  };

  std::vector<Place> places_;
  PointIndex index_;
};

}  // namespace

Reach::Reach(const Space& space, const Position& origin, const Visible& visible)
    : origin_(origin), extent_{point_of(origin), 0}, depth_(space.broadcasts()->max_propagation()) {
  const BroadcastIndex& index = *space.broadcasts();
  std::vector<Position> frontier{origin};
  for (std::size_t hops = 0; hops <= depth_ && !frontier.empty(); ++hops)
    frontier = advance(index, std::move(frontier), static_cast<std::uint8_t>(hops), visible);
  search_cost_ = std::max(scanned_, kSmallestFollowBudget);
}

std::vector<Position> Reach::advance(const BroadcastIndex& index, std::vector<Position> frontier,
                                     std::uint8_t hops, const Visible& visible) {
  const Frontier listeners(std::move(frontier));
  std::vector<Position> found;
  const auto examine = [&](const PointIndex::Item& node, const Vector& point) {
    ++scanned_;
    const Entity& entity = BroadcastIndex::entity_of(node);
    if (routes_.find(*entity.name) != nullptr || !listeners.hears(entity) || !visible(entity))
      return;
    routes_.try_emplace(*entity.name).first->second = {hops, entity.position};
    extend_to(point);
    found.push_back(entity.position);
  };
  for (const auto& [number, layer] : index.layers())
    for (const Ball& ball : listeners.surroundings(layer.radius))
      layer.points.search(ball, examine);
  return found;
}

void Reach::extend_to(const Vector& point) {
  extent_.radius = std::max(extent_.radius, std::sqrt(squared_distance(extent_.center, point)));
}

// The hop counts are right exactly if each follows from those of the entity's neighbours. That can
// have stopped being true only for a changed entity, or for one that gained or lost it as a relay.
bool Reach::follow(const Space& space, const Visible& visible) {
  const BroadcastIndex& index = *space.broadcasts();
  scanned_ = 0;
  if (depth_ != index.max_propagation()) return false;
  // All changes have already happened, so the extent must cover them before it is used.
  for (const Trace& trace : space.traces())
    if (routes_.find(trace.entity) != nullptr) extend_to(trace.to);
  return std::ranges::all_of(space.traces(), [&](const Trace& trace) {
    const Entity* entity = space.find(trace.entity);
    Route* route = routes_.find(trace.entity);
    if (entity == nullptr) return route == nullptr;
    if (!keeps_route(index, *entity, visible)) return false;
    if (route == nullptr) return true;
    const Position before = std::exchange(route->position, entity->position);
    return route->hops == depth_ || before == entity->position ||
           neighbours_keep_routes(index, before, entity->position, visible);
  });
}

std::optional<std::uint8_t> Reach::derive_hops(const BroadcastIndex& index, const Entity& entity) {
  const Ball range{entity.point(), radius_of(entity) + kSearchMargin};
  if (!Ball{extent_.center, extent_.radius + range.radius}.contains(range.center))
    return std::nullopt;
  if (reaches(entity, origin_, extent_.center)) return 0;
  std::size_t nearest = depth_;  // an entity at this depth relays for nobody
  for (const auto& [number, layer] : index.layers())
    layer.points.search(range, [&](const PointIndex::Item& node, const Vector& point) {
      ++scanned_;
      const Entity& relay = BroadcastIndex::entity_of(node);
      const Route* route = routes_.find(*relay.name);
      if (route != nullptr && route->hops < nearest && reaches(entity, relay.position, point))
        nearest = route->hops;
    });
  if (nearest == depth_) return std::nullopt;
  return static_cast<std::uint8_t>(nearest + 1);
}

bool Reach::keeps_route(const BroadcastIndex& index, const Entity& entity, const Visible& visible) {
  if (scanned_ > search_cost_) return false;
  const Route* route = routes_.find(*entity.name);
  const bool takes_part = entity.indexed() && radius_of(entity) > 0 && visible(entity);
  const std::optional<std::uint8_t> hops = takes_part ? derive_hops(index, entity) : std::nullopt;
  return route != nullptr ? hops == route->hops : !hops;
}

bool Reach::neighbours_keep_routes(const BroadcastIndex& index, const Position& before,
                                   const Position& after, const Visible& visible) {
  bool kept = true;
  const auto check = [&](const Position& heard, const Position& unheard) {
    const Vector here = point_of(heard);
    const Vector there = point_of(unheard);
    for (const auto& [number, layer] : index.layers())
      layer.points.search(
          {here, layer.radius + kSearchMargin}, [&](const PointIndex::Item& node, const Vector&) {
            ++scanned_;
            const Entity& sender = BroadcastIndex::entity_of(node);
            if (kept && reaches(sender, heard, here) && !reaches(sender, unheard, there))
              kept = keeps_route(index, sender, visible);
          });
  };
  check(before, after);
  check(after, before);
  return kept;
}

std::vector<std::string> Reach::differences(const Reach& other) const {
  std::vector<std::string> names;
  for (const auto* entry : routes_.entries())
    if (const Route* route = other.routes_.find(entry->first);
        route == nullptr || route->hops != entry->second.hops)
      names.push_back(entry->first);
  for (const auto* entry : other.routes_.entries())
    if (routes_.find(entry->first) == nullptr) names.push_back(entry->first);
  return names;
}

}  // namespace waggle::presence
