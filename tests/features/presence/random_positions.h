#pragma once

// Seeded positions that favour the hard cases, and a distance that is independent of the product's.

#include <cmath>

#include <GeographicLib/Geodesic.hpp>
#include <waggle/presence_types.h>

#include "base/prng.h"

namespace waggle::presence {

inline constexpr System kAllSystems[] = {System::kCartesian2, System::kCartesian3, System::kWgs84};

inline double uniform(Prng& random, double low, double high) {
  return low + (high - low) * static_cast<double>(random.below(1 << 30)) / (1 << 30);
}

inline Position random_position(Prng& random, System system) {
  const double scale = std::pow(10, random.between(-3, 1));
  if (system == System::kWgs84) {
    const auto near_limit = [&](double limit) {
      return (limit - uniform(random, 0, scale)) * (random.chance(1, 2) ? 1 : -1);
    };
    const double lat = random.chance(1, 2) ? near_limit(90) : uniform(random, -9, 9) * scale;
    return Position::lat_lon(lat,
                             random.chance(1, 2) ? near_limit(180) : uniform(random, -180, 180));
  }
  // Whole numbers give ties, and points on the boundaries of the index.
  const auto coordinate = [&] { return std::round(uniform(random, -1e3, 1e3) * scale); };
  return {system, {coordinate(), coordinate(), system == System::kCartesian3 ? coordinate() : 0}};
}

inline double reference_distance(const Position& a, const Position& b) {
  const Vector& p = a.coordinates;
  const Vector& q = b.coordinates;
  if (a.system != System::kWgs84)
    return std::sqrt(std::pow(p[0] - q[0], 2) + std::pow(p[1] - q[1], 2) +
                     std::pow(p[2] - q[2], 2));
  double metres = 0;
  GeographicLib::Geodesic::WGS84().Inverse(p[0], p[1], q[0], q[1], metres);
  return metres;
}

}  // namespace waggle::presence
