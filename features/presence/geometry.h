#pragma once

// Distances, boxes and grids in Cartesian and WGS84 spaces. All arguments of one call must use the
// same coordinate system.
//
// Every position also has a point in three dimensions, which is Earth-centred for WGS84. The
// straight line between two points is never longer than the distance between their positions. One
// Cartesian index therefore serves all systems, with no special case for the poles or the
// antimeridian.

#include <cmath>
#include <cstddef>
#include <limits>

#include <waggle/presence_types.h>

namespace waggle::presence {

inline constexpr double kUnbounded = std::numeric_limits<double>::infinity();
// Widens searches by more than the rounding error of any point.
inline constexpr double kSearchMargin = 1e-5;

[[nodiscard]] inline std::size_t dimensions(System system) {
  return system == System::kCartesian3 ? 3 : 2;
}

[[nodiscard]] inline double squared_distance(const Vector& a, const Vector& b) {
  const double x = a[0] - b[0];
  const double y = a[1] - b[1];
  const double z = a[2] - b[2];
  return x * x + y * y + z * z;
}

struct Ball {
  Vector center{};
  double radius = kUnbounded;

  [[nodiscard]] bool contains(const Vector& point) const {
    return squared_distance(center, point) <= radius * radius;
  }
};

[[nodiscard]] Vector point_of(const Position& position);
// Euclidean, or along the ellipsoid.
[[nodiscard]] double distance(const Position& a, const Position& b);
// Faster if the straight-line distance between their points is known.
[[nodiscard]] double distance(const Position& a, const Position& b, double chord);
// In WGS84 the offset is north, east.
[[nodiscard]] Position displaced(const Position& position, const Vector& offset);
// The centre of the grid cell that holds the position. It is at most `size` away.
[[nodiscard]] Position cell_center(const Position& position, double size);

// Includes the boundary.
[[nodiscard]] bool contains(const Box& box, const Position& position);
// Boxes that only touch do not overlap.
[[nodiscard]] bool overlap(const Box& a, const Box& b);
// Zero inside the box.
[[nodiscard]] double distance_to_box(const Box& box, const Position& position);
[[nodiscard]] Position center_of(const Box& box);
// An upper bound on the distance from the centre to any position in the box.
[[nodiscard]] double reach_of(const Box& box);

}  // namespace waggle::presence
