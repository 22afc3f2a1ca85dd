#include "features/presence/geometry.h"

#include <algorithm>
#include <numbers>

#include <GeographicLib/Geocentric.hpp>
#include <GeographicLib/Geodesic.hpp>

namespace waggle::presence {
namespace {

constexpr double kRadiansPerDegree = std::numbers::pi / 180;
constexpr double kLongestDegree = 111'700;  // metres
constexpr double kMeanEarthRadius = 6'371'000;
// Up to this length, a circular arc over the chord is within 0.02 mm of the geodesic.
constexpr double kShortChord = 10'000;

bool is_wgs84(const Position& position) {
  return position.system == System::kWgs84;
}
double latitude(const Position& position) {
  return position.coordinates[0];
}
double longitude(const Position& position) {
  return position.coordinates[1];
}

// Degrees eastwards from one longitude to another, below 360.
double degrees_east(const Position& from, const Position& to) {
  const double difference = std::fmod(longitude(to) - longitude(from), 360);
  return difference < 0 ? difference + 360 : difference;
}

double longitude_span(const Box& box) {
  return longitude(box.high) - longitude(box.low) == 360 ? 360 : degrees_east(box.low, box.high);
}

// The middle of the part that holds `angle`, when -limit..limit is divided into equal parts.
double middle_of_part(double angle, double limit, double parts) {
  const double width = 2 * limit / parts;
  return (std::min(std::floor((angle + limit) / width), parts - 1) + 0.5) * width - limit;
}

// Along a meridian the distance has at most one local minimum apart from the two ends.
double distance_to_edge(const Box& box, double edge, const Position& position) {
  constexpr int kSteps = 64;
  const auto distance_at = [&](double lat) {
    return distance(position, Position::lat_lon(lat, edge));
  };
  double south = latitude(box.low);
  double north = latitude(box.high);
  const double corners = std::min(distance_at(south), distance_at(north));
  for (int step = 0; step < kSteps; ++step) {
    const double third = (north - south) / 3;
    if (distance_at(south + third) < distance_at(north - third)) {
      north -= third;
    } else {
      south += third;
    }
  }
  return std::min(corners, distance_at(south));
}

}  // namespace

Vector point_of(const Position& position) {
  if (!is_wgs84(position)) return position.coordinates;
  Vector point{};
  GeographicLib::Geocentric::WGS84().Forward(latitude(position), longitude(position), 0, point[0],
                                             point[1], point[2]);
  return point;
}

double distance(const Position& a, const Position& b) {
  return distance(a, b, std::sqrt(squared_distance(point_of(a), point_of(b))));
}

double distance(const Position& a, const Position& b, double chord) {
  if (!is_wgs84(a)) return chord;
  if (chord <= kShortChord)
    return chord + chord * chord * chord / (24 * kMeanEarthRadius * kMeanEarthRadius);
  double metres = 0;
  GeographicLib::Geodesic::WGS84().Inverse(latitude(a), longitude(a), latitude(b), longitude(b),
                                           metres);
  return metres;
}

Position displaced(const Position& position, const Vector& offset) {
  Position moved = position;
  if (!is_wgs84(position)) {
    for (std::size_t axis = 0; axis < dimensions(position.system); ++axis)
      moved.coordinates[axis] += offset[axis];
  } else if (offset != Vector{}) {
    const double azimuth = std::atan2(offset[1], offset[0]) / kRadiansPerDegree;
    GeographicLib::Geodesic::WGS84().Direct(latitude(position), longitude(position), azimuth,
                                            std::hypot(offset[0], offset[1]), moved.coordinates[0],
                                            moved.coordinates[1]);
  }
  return moved;
}

Position Sighting::extrapolate(Duration elapsed) const {
  const double seconds = static_cast<double>(elapsed.count()) / 1000;
  return displaced(position, {velocity[0] * seconds, velocity[1] * seconds, velocity[2] * seconds});
}

Position cell_center(const Position& position, double size) {
  if (is_wgs84(position)) {
    // Rows nearer to a pole have fewer cells, so that all cells have about the same area.
    const double lat =
        middle_of_part(latitude(position), 90, std::ceil(180 * kLongestDegree / size));
    const double circumference = 360 * kLongestDegree * std::cos(lat * kRadiansPerDegree);
    return Position::lat_lon(
        lat, middle_of_part(longitude(position), 180, std::ceil(circumference / size)));
  }
  Position center = position;
  for (std::size_t axis = 0; axis < dimensions(position.system); ++axis)
    center.coordinates[axis] = (std::floor(position.coordinates[axis] / size) + 0.5) * size;
  return center;
}

bool contains(const Box& box, const Position& position) {
  const auto within = [&](std::size_t axis) {
    return box.low.coordinates[axis] <= position.coordinates[axis] &&
           position.coordinates[axis] <= box.high.coordinates[axis];
  };
  if (!is_wgs84(position)) return within(0) && within(1) && within(2);
  const bool at_pole = std::abs(latitude(position)) == 90;
  return within(0) && (at_pole || degrees_east(box.low, position) <= longitude_span(box));
}

bool overlap(const Box& a, const Box& b) {
  const auto on_axis = [&](std::size_t axis) {
    return a.low.coordinates[axis] < b.high.coordinates[axis] &&
           b.low.coordinates[axis] < a.high.coordinates[axis];
  };
  if (!is_wgs84(a.low))
    return on_axis(0) && on_axis(1) && (dimensions(a.low.system) == 2 || on_axis(2));
  return on_axis(0) && (degrees_east(a.low, b.low) < longitude_span(a) ||
                        degrees_east(b.low, a.low) < longitude_span(b));
}

double distance_to_box(const Box& box, const Position& position) {
  if (is_wgs84(position) && degrees_east(box.low, position) > longitude_span(box)) {
    const bool west_of_box = degrees_east(position, box.low) < degrees_east(box.high, position);
    return distance_to_edge(box, longitude(west_of_box ? box.low : box.high), position);
  }
  Position nearest = position;
  const std::size_t axes = is_wgs84(position) ? 1 : 3;
  for (std::size_t axis = 0; axis < axes; ++axis)
    nearest.coordinates[axis] = std::clamp(position.coordinates[axis], box.low.coordinates[axis],
                                           box.high.coordinates[axis]);
  return distance(position, nearest);
}

Position center_of(const Box& box) {
  Position center = box.low;
  for (std::size_t axis = 0; axis < 3; ++axis)
    center.coordinates[axis] = (box.low.coordinates[axis] + box.high.coordinates[axis]) / 2;
  if (is_wgs84(center))
    center.coordinates[1] = std::remainder(longitude(box.low) + longitude_span(box) / 2, 360);
  return center;
}

double reach_of(const Box& box) {
  if (!is_wgs84(box.low)) return distance(box.low, box.high) / 2;
  // The path along the middle parallel and then along a meridian.
  const double width = longitude_span(box) * std::cos(latitude(center_of(box)) * kRadiansPerDegree);
  return (width + latitude(box.high) - latitude(box.low)) / 2 * kLongestDegree;
}

}  // namespace waggle::presence
