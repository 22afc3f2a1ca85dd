#include "presence/reach.h"

#include <algorithm>
#include <map>
#include <utility>

namespace waggle::presence {
namespace {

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
    const double radius = entity.profile->own_details->broadcast_radius;
    Ball ball{entity.point(), radius + kSearchMargin};
    bool heard = false;
    index_.search(ball, [&](const PointIndex::Item& item, const Vector& point) {
      const double chord = std::sqrt(squared_distance(point, entity.point()));
      if (distance(static_cast<const Place&>(item).position, entity.position, chord) > radius)
        return;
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

Reach::Reach(const BroadcastIndex& index, const Position& origin, const Visible& visible)
    : extent_{point_of(origin), 0}, depth_(index.max_propagation()) {
  std::vector<Position> frontier{origin};
  for (std::size_t hops = 0; hops <= depth_ && !frontier.empty(); ++hops)
    frontier = advance(index, std::move(frontier), static_cast<std::uint8_t>(hops), visible);
}

std::vector<Position> Reach::advance(const BroadcastIndex& index, std::vector<Position> frontier,
                                     std::uint8_t hops, const Visible& visible) {
  const Frontier listeners(std::move(frontier));
  std::vector<Position> found;
  const auto examine = [&](const PointIndex::Item& node, const Vector& point) {
    ++scanned_;
    const Entity& entity = BroadcastIndex::entity_of(node);
    if (hops_.find(*entity.name) != nullptr || !listeners.hears(entity) || !visible(entity)) return;
    hops_.try_emplace(*entity.name).first->second = hops;
    extent_.radius = std::max(extent_.radius, std::sqrt(squared_distance(extent_.center, point)));
    found.push_back(entity.position);
  };
  for (const auto& [number, layer] : index.layers())
    for (const Ball& ball : listeners.surroundings(layer.radius))
      layer.points.search(ball, examine);
  return found;
}

bool Reach::may_join(const Entity& entity) const {
  const double radius = entity.profile->own_details->broadcast_radius;
  return entity.indexed() && radius > 0 &&
         Ball{extent_.center, extent_.radius + radius + kSearchMargin}.contains(entity.point());
}

std::vector<std::string> Reach::differences(const Reach& other) const {
  std::vector<std::string> names;
  for (const auto* entry : hops_.entries())
    if (const std::uint8_t* hops = other.hops_.find(entry->first);
        hops == nullptr || *hops != entry->second)
      names.push_back(entry->first);
  for (const auto* entry : other.hops_.entries())
    if (hops_.find(entry->first) == nullptr) names.push_back(entry->first);
  return names;
}

}  // namespace waggle::presence
